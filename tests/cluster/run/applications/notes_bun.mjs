// A web service that keeps notes in SQLite through bun:sqlite, and knows nothing of replication. It has the commands and URLs of notes.cjs.
/* global Bun */
import { Database } from 'bun:sqlite';

const QUERIES = { '/notes': 'SELECT text FROM notes', '/version': 'SELECT sqlite_version()' };

const db = new Database('notes.db');
db.run('PRAGMA busy_timeout = 5000');
db.run('PRAGMA journal_mode = WAL');

const add = db.transaction((text) => db.query('INSERT INTO notes (text) VALUES (?)').run(text));

async function answer(request) {
  try {
    if (request.method === 'POST') {
      add(new URLSearchParams(await request.text()).get('text'));
      return new Response(null, { status: 201 });
    }
    return Response.json(db.query(QUERIES[new URL(request.url).pathname]).values().flat());
  } catch (error) {
    return new Response(`${error.code}: ${error.message}`, { status: 500 });
  }
}

if (process.argv[2] === 'migrate') {
  db.run('CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL)');
} else {
  // By default Bun closes a connection whose answer takes ten seconds.
  Bun.serve({ hostname: '127.0.0.1', port: Number(process.argv[2]), idleTimeout: 0, fetch: answer });
}
