//! A user of the crate, as node 1 of three. tests/packages/languages.py of the repository runs it.
use std::collections::BTreeMap;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::time::Duration;

use libhiqlite::rusqlite::{self, ffi, Connection, Error, Result};
use libhiqlite::{params, txn_params, Client, ClientOptions, Code, ErrorExt, LockOptions, Outcome, Params, Row, StmtIndex};
use serde::Deserialize;

#[derive(rust_embed::Embed)]
#[folder = "tests/cluster/migrations"]
struct Migrations;

#[derive(Debug, Deserialize, PartialEq)]
struct Item {
    id: i64,
    name: String,
    note: Option<String>,
}

impl From<&mut Row<'_>> for Item {
    fn from(row: &mut Row<'_>) -> Self {
        Self { id: row.get("id"), name: row.get("name"), note: row.get("note") }
    }
}

const INSERT: &str = "INSERT INTO item(id, name) VALUES ($1, $2)";
const ALL: &str = "SELECT * FROM item ORDER BY id";
const ONE: &str = "SELECT * FROM item WHERE id = $1";

fn item(id: i64, name: &str) -> Item {
    Item { id, name: name.into(), note: None }
}

fn ask(request: &str) -> String {
    println!("? {request}");
    std::io::stdin().lines().next().unwrap().unwrap()
}

fn code<T: std::fmt::Debug>(result: Result<T>) -> Option<Code> {
    result.unwrap_err().hql_code()
}

fn counts(results: Vec<Result<usize>>) -> Vec<usize> {
    results.into_iter().map(Result::unwrap).collect()
}

/// The methods of the first release, with their types.
fn first_release(client: &mut Client) -> Result<()> {
    let db: &mut Connection = client.connection();
    db.execute_batch("CREATE TABLE t(v)")?;
    let changed: usize = client.execute("INSERT INTO t VALUES (?1)", ["a"])?;
    let values: Vec<String> = client.query_map("SELECT v FROM t", [], |row: &rusqlite::Row<'_>| row.get(0))?;
    assert_eq!((changed, values), (1, vec!["a".to_string()]));
    client.put("cache", "key", "value", 0)?;
    assert_eq!(client.get::<String>("cache", "key")?.as_deref(), Some("value"));
    let token: i64 = client.lock("old")?;
    assert_eq!(code(client.try_clone()?.lock("old")), Some(Code::Timeout));
    assert!(client.unlock("old", token)?);
    client.listen("topic")?;
    let _number: i64 = client.notify("topic", "hello")?;
    assert!(client.poll(30_000)?.unwrap().contains("hello"));
    Ok(())
}

fn migrations(client: &Client) -> Result<()> {
    client.migrate::<Migrations>()?;
    client.migrate::<Migrations>()?;
    assert_eq!(client.query_as::<(i64, String), _>("SELECT id, name FROM _migrations", params!())?, [(1, "init".into()), (2, "add_note".into())]);
    assert_eq!(
        client.migrate_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/migrations"))?,
        0,
        "the files have the hashes of the embedded ones"
    );
    assert_eq!(code(client.migrate_dir("missing")), Some(Code::NotFound));
    Ok(())
}

fn writes(client: &Client) -> Result<()> {
    let statements: Vec<(&str, Params)> = (1..=2).map(|id| (INSERT, params!(id, format!("n{id}")))).collect();
    assert_eq!(counts(client.txn(statements)?), [1, 1]);
    assert_eq!(counts(client.txn([("UPDATE item SET note = NULL", params!()), ("SELECT 1", params!())])?), [2, 0]);
    let twice = client.txn([(INSERT, params!(3, "n3")), (INSERT, params!(4, "n1"))]).unwrap_err();
    assert_eq!((twice.sqlite_error_code(), twice.hql_code(), twice.outcome()), (Some(ffi::ErrorCode::ConstraintViolation), None, None));
    assert!(client.batch("INSERT INTO item(id, name) VALUES (3, 'n3'); INSERT INTO missing VALUES (1)").is_err());
    let panicked = catch_unwind(AssertUnwindSafe(|| {
        client.transaction(|_| -> Result<()> {
            client.execute(INSERT, params!(3, "n3"))?;
            panic!("on purpose")
        })
    }));
    assert!(panicked.is_err());
    assert_eq!(client.query_as_one::<i64, _>("SELECT count(*) FROM item", params!())?, 2, "all three were rolled back");

    assert_eq!(counts(client.batch("INSERT INTO item(id, name) VALUES (3, 'n3'), (4, 'n4'); DELETE FROM item WHERE id = 4")?), [2, 1]);
    let row = client.execute_returning_one("INSERT INTO item(name) VALUES ($1) RETURNING *", params!("n4"))?;
    assert_eq!(row.get::<i64>("id"), 4);
    assert!(matches!(row.try_get::<i64>("name"), Err(Error::InvalidColumnType(1, ..))));
    assert!(matches!(row.try_get::<i64>("missing"), Err(Error::InvalidColumnName(_))));
    let touch = "UPDATE item SET note = NULL WHERE id = 4 RETURNING *";
    assert_eq!(client.execute_returning(touch, params!())?.len(), 1);
    assert_eq!(client.execute_returning_map::<_, Item>(touch, params!())?.remove(0)?, item(4, "n4"));
    assert_eq!(client.execute_returning_map_one::<_, Item>("DELETE FROM item WHERE id = 4 RETURNING *", params!())?, item(4, "n4"));
    assert_eq!(ask("sql SELECT count(*) FROM item"), "3");
    Ok(())
}

fn references(client: &Client) -> Result<()> {
    client.txn([("CREATE TABLE pair(a, b)", [])])?;
    let parent = || ("INSERT INTO pair VALUES (7, 'x') RETURNING a, b, b", txn_params!());
    let child = "INSERT INTO pair VALUES ($1, $2)";
    client.txn([parent(), (child, txn_params!(StmtIndex(0).column(1), StmtIndex(0).column("A")))])?;
    for (wrong, why) in [
        (txn_params!(0, StmtIndex(0).column(3)), "no such column"),
        (txn_params!(0, StmtIndex(0).column("b")), "several columns"),
        (txn_params!(0, StmtIndex(1).column(0)), "no row"),
        (txn_params!(0, StmtIndex(2).column(0)), "no earlier statement"),
    ] {
        let error = client.txn([parent(), ("SELECT 1 WHERE 0", txn_params!()), (child, wrong)]).unwrap_err();
        assert!(error.to_string().contains(why), "{error}");
    }
    assert_eq!(client.query_as::<String, _>("SELECT a || b FROM pair", params!())?, ["7x", "x7"]);
    Ok(())
}

fn caches(client: &Client) -> Result<()> {
    assert_eq!([client.replace("c", "k", 1, 0)?, client.replace("c", "k", 2, 0)?, client.get_remove("c", "k")?], [None, Some(1), Some(2)]);
    let names = ["a", "b", "c"];
    for name in names {
        client.put(name, "k", 1, 0)?;
        client.counter_set(name, 5)?;
    }
    assert_eq!(client.counter_add("c", 2)?, 7);
    let left = || names.map(|name| (client.get::<i64>(name, "k").unwrap(), client.counter_get(name).unwrap()));
    client.delete("a", "k")?;
    client.counter_del("a")?;
    client.clear_cache("b")?;
    client.clear_counters("b*")?;
    assert_eq!(left(), [(None, None), (None, None), (Some(1), Some(7))]);
    client.clear_cache_all()?;
    assert_eq!(left(), [(None, None); 3]);
    Ok(())
}

fn reads(client: &Client) -> Result<()> {
    let all = [item(1, "n1"), item(2, "n2"), item(3, "n3")];
    assert_eq!(client.query_as::<Item, _>(ALL, params!())?, all);
    assert_eq!(client.query_map_all::<Item, _>(ALL, params!())?, all);
    assert_eq!(client.query_as_one::<Item, _>(ONE, params!(2))?, all[1]);
    assert_eq!(client.query_map_one::<Item, _>(ONE, [2])?, all[1]);
    assert_eq!(client.query_as_optional::<Item, _>(ONE, params!(9))?, None);
    assert_eq!(client.query_map_optional(ALL, params!())?, Some(item(1, "n1")));
    assert!(matches!(client.query_as_one::<Item, _>(ONE, params!(9)), Err(Error::QueryReturnedNoRows)));
    assert!(client.query_as_one::<Item, _>(ALL, params!()).unwrap_err().to_string().contains("3 rows"));

    #[derive(Debug, Deserialize, PartialEq)]
    enum Role {
        Admin,
    }
    #[derive(Debug, Deserialize, PartialEq)]
    struct Id(u8);
    type Kinds = (bool, f64, f64, Vec<u8>, [u8; 2], Role, Id, Option<i64>, i64);
    let values = params!(true, 0.1, 2, vec![0u8, 255], [1u8, 2], "Admin", 7, None::<i64>, i64::MIN);
    let kinds: Kinds = client.query_as_one("SELECT ?, ?, ?, ?, ?, ?, ?, ?, ?", values)?;
    assert_eq!(kinds, (true, 0.1, 2.0, vec![0, 255], [1, 2], Role::Admin, Id(7), None, i64::MIN));
    assert_eq!(client.query_as_one::<BTreeMap<String, i64>, _>("SELECT 1 AS a", ())?, BTreeMap::from([("a".into(), 1)]));
    assert_eq!(client.query_as_one::<Option<String>, _>("SELECT NULL", ())?, None);
    assert!(client.query_as_one::<Id, _>("SELECT 256", ()).is_err());
    let wrong = client.query_as_one::<Item, _>("SELECT 1 AS id, NULL AS name", ()).unwrap_err();
    assert!(matches!(wrong, Error::FromSqlConversionFailure(1, ..)) && wrong.to_string().contains("column \"name\""), "{wrong}");
    assert!(client.query_as_one::<Item, _>("SELECT 1 AS id", ()).unwrap_err().to_string().contains("missing field `name`"));

    ask("sql INSERT INTO item(id, name) VALUES (5, 'n5')");
    assert_eq!(client.query_consistent_map::<Item, _>(ONE, params!(5))?, [item(5, "n5")]);
    assert_eq!(code(client.transaction(|_| client.query_consistent(ALL, params!()))), Some(Code::Misuse));
    ask("sql ALTER TABLE item ADD COLUMN later DEFAULT 7");
    assert_eq!(client.query_consistent(ONE, params!(5))?[0].get::<i64>("later"), 7, "a cached statement has the new columns");
    Ok(())
}

fn locks(client: &Client) -> Result<()> {
    let once = LockOptions { timeout: Some(Duration::ZERO), ..Default::default() };
    let lock = client.lock_guard("a")?;
    let first = lock.token();
    assert_eq!(ask("sql SELECT hql_try_lock('a')"), "null");
    assert_eq!(code(client.lock_guard_with("a", once)), Some(Code::Timeout));
    lock.renew(None)?;
    assert!(lock.is_held()?);
    client.transaction(|transaction| lock.fence(transaction).and_then(|()| client.execute("INSERT INTO t VALUES ('fenced')", ())))?;
    let other = client.try_clone()?;
    let waiter = std::thread::spawn(move || other.lock_guard("a"));
    ask("until SELECT waiting FROM hql_locks WHERE key = 'a'");
    lock.release()?;
    let next = waiter.join().unwrap()?;
    assert!(next.token() > first);
    assert!(catch_unwind(AssertUnwindSafe(move || panic!("on purpose, with {}", { next }.key()))).is_err());
    client.lock_guard_with("a", once)?.release()?;

    let brief = LockOptions { ttl: Some(Duration::from_nanos(1)), ..Default::default() };
    let (lost, dropped) = (client.lock_guard_with("b", brief)?, client.lock_guard_with("dropped", brief)?);
    ask("until SELECT count(*) = 0 FROM hql_locks");
    drop(dropped);
    assert!(!lost.is_held()?);
    assert_eq!(code(lost.renew(None)), Some(Code::LockLost));
    let fenced = client.transaction(|transaction| lost.fence(transaction).and_then(|()| client.execute("INSERT INTO t VALUES ('late')", ())));
    let fenced = fenced.unwrap_err();
    assert_eq!((fenced.hql_code(), fenced.outcome()), (Some(Code::Fenced), Some(Outcome::NotApplied)));
    assert!(fenced.to_string().contains("lock \"b\" is not held"), "{fenced}");
    assert_eq!(code(lost.release()), Some(Code::LockLost));
    assert_eq!(ask("sql SELECT group_concat(v) FROM t"), "\"a,fenced\"");
    Ok(())
}

fn without_a_quorum(client: &Client) -> Result<()> {
    let current = client.with_consistency("linearizable")?.with_consistency("current")?.try_clone()?;
    assert_eq!(current.query_as::<(String,), _>("SELECT hql_consistency()", params!())?, [("current".into(),)]);
    assert_eq!(current.query_as::<Item, _>(ALL, params!())?.len(), 4);
    assert!(client.with_consistency("strong").map(drop).unwrap_err().to_string().contains("current, or linearizable"));
    let lock = client.lock_guard("c")?;
    let commit = client.transaction(|_| client.execute("INSERT INTO t VALUES ('in doubt')", ()).map(|_| ask("cut"))).unwrap_err();
    assert_eq!((commit.hql_code(), commit.outcome()), (Some(Code::UnknownOutcome), Some(Outcome::Unknown)), "{commit}");
    assert_eq!(client.execute("INSERT INTO t VALUES ('refused')", ()).unwrap_err().outcome(), Some(Outcome::NotApplied));
    assert_eq!(client.query_as::<Item, _>(ALL, params!())?.len(), 4);
    assert_eq!(code(client.query_consistent(ALL, params!())), Some(Code::NoQuorum));
    assert_eq!(code(current.get::<String>("cache", "key")), Some(Code::NoQuorum));
    let release = lock.release().unwrap_err();
    assert_eq!((release.hql_code(), release.outcome()), (Some(Code::LockLost), None));
    ask("heal");
    Ok(())
}

fn main() -> Result<()> {
    let config = std::env::args().nth(1);
    let mut client = Client::start(config.as_deref(), "app.db")?;
    client.wait_until_healthy_db()?;
    assert_eq!(code(Client::start(config.as_deref(), "plain#.db").map(drop)), Some(Code::Argument));
    let wrong = Client::start_with(config.as_deref(), "app.db", ClientOptions { pipeline: Some("fast") }).map(drop).unwrap_err();
    assert!(wrong.to_string().contains("safe, full or off"), "{wrong}");
    let committed = Error::SqliteFailure(ffi::Error::new(19978), None);
    assert_eq!((committed.hql_code().map(Code::name), committed.outcome()), (Some("HQL_COMMITTED"), Some(Outcome::Committed)));
    first_release(&mut client)?;
    migrations(&client)?;
    writes(&client)?;
    references(&client)?;
    reads(&client)?;
    caches(&client)?;
    locks(&client)?;
    without_a_quorum(&client)?;
    client.shutdown()?;
    assert!(client.execute("INSERT INTO t VALUES (1)", ()).is_err());
    Ok(())
}
