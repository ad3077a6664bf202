// npm install bun
import { Database, constants } from 'bun:sqlite';
import { createInterface } from 'node:readline';

const boot = new Database(':memory:');
boot.loadExtension('./libhiqlite');
boot.query('SELECT hql_start()').get();

const flags = constants.SQLITE_OPEN_URI | constants.SQLITE_OPEN_READWRITE | constants.SQLITE_OPEN_CREATE;
const db = new Database('file:app.db?vfs=hiqlite', flags);
db.run('CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, name TEXT)');
db.run('INSERT INTO t(name) VALUES (?)', ['from Bun']);
const row = db.query('SELECT sqlite_version() AS version, count(*) AS rows FROM t').get();
console.log(`SQLite ${row.version}, rows ${row.rows}`);

// Each line of the input is a query. Print its value, or its error.
createInterface({ input: process.stdin }).on('line', (sql) => {
  try {
    console.log(String(Object.values(db.prepare(sql).get())[0]));
  } catch (error) {
    console.log(error.message);
  }
});
