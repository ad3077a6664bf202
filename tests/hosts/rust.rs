// cargo add rusqlite --features bundled,load_extension
use rusqlite::{Connection, LoadExtensionGuard, Result};

fn main() -> Result<()> {
    let boot = Connection::open_in_memory()?;
    unsafe {
        let _guard = LoadExtensionGuard::new(&boot)?;
        boot.load_extension("./libhiqlite", None::<&str>)?;
    }
    boot.query_row("SELECT hql_start()", [], |_| Ok(()))?;

    let db = Connection::open("file:app.db?vfs=hiqlite")?;
    db.execute("CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, name TEXT)", [])?;
    db.execute("INSERT INTO t(name) VALUES (?1)", ["from Rust"])?;
    let (version, rows): (String, i64) =
        db.query_row("SELECT sqlite_version(), count(*) FROM t", [], |row| Ok((row.get(0)?, row.get(1)?)))?;
    println!("SQLite {version}, rows {rows}");

    // Each line of the input is a query. Print its text, or its error.
    for sql in std::io::stdin().lines().map_while(|line| line.ok()) {
        println!("{}", db.query_row(&sql, [], |row| row.get(0)).unwrap_or_else(|error| error.to_string()));
    }
    Ok(())
}
