// npm install deno
import { DatabaseSync } from 'node:sqlite';
import { createInterface } from 'node:readline';

const boot = new DatabaseSync(':memory:', { allowExtension: true });
boot.loadExtension('./libhiqlite');
boot.prepare('SELECT hql_start()').get();

const db = new DatabaseSync('file:app.db?vfs=hiqlite');
db.exec('CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, name TEXT)');
db.prepare('INSERT INTO t(name) VALUES (?)').run('from Deno');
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
