//! SQLite, replicated: every process is a node. The names are those of the crate `hiqlite`, the connections those of `rusqlite`.
//!
//! The extension `libhiqlite.so` is built with this crate; see [`extension`].
mod cache;
mod deserialize;
mod error;
pub mod extension;
mod lock;
mod migrate;
mod params;
mod query;
mod reference;
mod row;
mod write;

pub use error::{Code, ErrorExt, Outcome};
pub use lock::{Lock, LockOptions};
pub use params::{Param, Params};
pub use query::FromRow;
pub use reference::{ResolveParams, StmtColumn, StmtIndex, TxnParam, TxnParams};
pub use row::Row;
pub use rusqlite;

use error::explained;
use rusqlite::{Connection, LoadExtensionGuard, Result};

/// A node of a cluster, in this process, and a connection to one database. Calls block. Give each thread its own: [`try_clone`](Self::try_clone).
pub struct Client {
    boot: Connection,
    db: Connection,
    uri: String,
}

/// The settings of a [`Client`] and its clones.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClientOptions<'a> {
    /// Group commit: `"safe"`, `"full"` or `"off"`; `None`: the node's key `pipeline`. With `"full"`, what a transaction reads counts only once it
    /// has committed.
    pub pipeline: Option<&'a str>,
}

/// Unescaped, a name with `?` or `#` would open a plain file.
fn escaped(text: &str) -> String {
    let escape = |byte: u8| if byte.is_ascii_alphanumeric() { char::from(byte).to_string() } else { format!("%{byte:02X}") };
    text.bytes().map(escape).collect()
}

fn uri_of(database: &str, options: ClientOptions<'_>) -> String {
    let pipeline = options.pipeline.map(|mode| format!("&pipeline={}", escaped(mode))).unwrap_or_default();
    format!("file:{}?vfs=hiqlite{pipeline}", escaped(database))
}

impl Client {
    /// Makes this process a node and opens a replicated database. `config`: the path of a TOML file or JSON text with its keys; `None`:
    /// `$HQL_CONFIG`, `./hiqlite.toml`, else a single node.
    pub fn start(config: Option<&str>, database: &str) -> Result<Self> {
        Self::start_with(config, database, ClientOptions::default())
    }

    /// [`start`](Self::start) with options.
    pub fn start_with(config: Option<&str>, database: &str, options: ClientOptions<'_>) -> Result<Self> {
        let boot = Connection::open_in_memory()?;
        let extension = extension::path()?;
        unsafe {
            let _guard = LoadExtensionGuard::new(&boot)?;
            boot.load_extension(extension, None::<&str>)?;
        }
        match config {
            Some(text) => boot.query_row("SELECT hql_start(?1)", [text], |_| Ok(()))?,
            None => boot.query_row("SELECT hql_start()", [], |_| Ok(()))?,
        }
        Self::open(boot, uri_of(database, options))
    }

    /// Another client of the same node and database, with its own connections.
    pub fn try_clone(&self) -> Result<Self> {
        Self::open(Connection::open_in_memory()?, self.uri.clone())
    }

    /// A clone whose reads of rows, caches and counters have this read consistency: `"local"`, `"bounded:500"`, `"current"` or
    /// `"linearizable"`. Its own clones keep the level.
    pub fn with_consistency(&self, level: &str) -> Result<Self> {
        let rest = self.uri.split("&consistency=").next().unwrap_or_default();
        Self::open(Connection::open_in_memory()?, format!("{rest}&consistency={}", escaped(level)))
    }

    fn open(boot: Connection, uri: String) -> Result<Self> {
        let db = Connection::open(&uri).map_err(explained)?;
        if uri.contains("&consistency=") {
            // `boot` reads the caches.
            let level: String = db.query_row("SELECT hql_consistency()", [], |row| row.get(0))?;
            boot.query_row("SELECT hql_consistency(?1)", [level], |_| Ok(()))?;
        }
        Ok(Self { boot, db, uri })
    }

    /// Waits until the node has a leader and has caught up. After 30 s it fails with the cause.
    pub fn wait_until_healthy_db(&self) -> Result<()> {
        self.boot.query_row("SELECT hql_wait_healthy()", [], |_| Ok(()))
    }

    /// Stops the node cleanly, for all clients. The end of the process does it as well.
    pub fn shutdown(&self) -> Result<()> {
        self.boot.query_row("SELECT hql_stop()", [], |_| Ok(()))
    }

    /// The replicated database itself, for transactions and everything else that rusqlite offers.
    pub fn connection(&mut self) -> &mut Connection {
        &mut self.db
    }

    /// Runs one statement; returns how many rows changed.
    pub fn execute(&self, sql: &str, params: impl rusqlite::Params) -> Result<usize> {
        self.db.execute(sql, params).map_err(explained)
    }

    /// Makes something of each row.
    pub fn query_map<T>(&self, sql: &str, params: impl rusqlite::Params, each: impl FnMut(&rusqlite::Row<'_>) -> Result<T>) -> Result<Vec<T>> {
        self.db.prepare(sql).and_then(|mut statement| statement.query_map(params, each)?.collect()).map_err(explained)
    }

    /// Waits for a lock of the cluster; returns its fencing token. [`Code::Timeout`] after `commit_timeout_ms`. See [`lock_guard`](Self::lock_guard).
    pub fn lock(&self, key: &str) -> Result<i64> {
        self.boot.query_row("SELECT hql_lock(?1)", [key], |row| row.get::<_, Option<i64>>(0))?.ok_or_else(|| lock::timed_out(key))
    }

    /// Whether it was held with this token.
    pub fn unlock(&self, key: &str, token: i64) -> Result<bool> {
        self.boot.query_row("SELECT hql_unlock(?1, ?2)", (key, token), |row| row.get(0))
    }

    /// Tells all that listen to the topic.
    pub fn notify(&self, topic: &str, payload: &str) -> Result<i64> {
        self.boot.query_row("SELECT hql_notify(?1, ?2)", (topic, payload), |row| row.get(0))
    }

    /// From now on poll() returns the messages of this topic.
    pub fn listen(&self, topic: &str) -> Result<()> {
        self.boot.query_row("SELECT hql_listen(?1)", [topic], |_| Ok(()))
    }

    /// The next message as JSON; `None`: none came in time.
    pub fn poll(&self, wait_ms: i64) -> Result<Option<String>> {
        self.boot.query_row("SELECT hql_poll(?1)", [wait_ms], |row| row.get(0))
    }
}
