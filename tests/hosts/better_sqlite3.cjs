// npm install better-sqlite3
const Database = require('better-sqlite3');
const { createInterface } = require('node:readline');

const boot = new Database(':memory:');
boot.loadExtension('./libhiqlite');
boot.prepare("SELECT hql_start(), hql_default_vfs(1, 'app.db')").get(); // it takes no URI: the file name app.db means the database

const db = new Database('./app.db');
db.exec('CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, name TEXT)');
db.prepare('INSERT INTO t(name) VALUES (?)').run('from better-sqlite3');
const row = db.prepare('SELECT sqlite_version() AS version, count(*) AS rows FROM t').get();
console.log(`SQLite ${row.version}, rows ${row.rows}`);

// Each line of the input is a query. Print its value, or its error.
createInterface({ input: process.stdin }).on('line', (sql) => {
  try {
    console.log(String(Object.values(db.prepare(sql).get())[0]));
  } catch (error) {
    console.log(error.message);
  }
});
