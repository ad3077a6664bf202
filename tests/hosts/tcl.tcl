# apt install libsqlite3-tcl
package require sqlite3

sqlite3 boot :memory:
boot enable_load_extension 1
boot eval {SELECT load_extension('./libhiqlite')}
boot eval {SELECT hql_start()}

sqlite3 db file:app.db?vfs=hiqlite -uri 1
db eval {CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, name TEXT)}
set name "from Tcl"
db eval {INSERT INTO t(name) VALUES ($name)}
db eval {SELECT sqlite_version() AS version, count(*) AS rows FROM t} {puts "SQLite $version, rows $rows"}

# Each line of the input is a query. Print its value, or its error.
while {[gets stdin sql] >= 0} {
  catch {db onecolumn $sql} result
  puts $result
}
