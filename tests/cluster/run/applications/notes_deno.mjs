// A web service that keeps notes in SQLite through Deno's node:sqlite, and knows nothing of replication. It has the commands and URLs of notes.cjs.
/* global Deno */
import { DatabaseSync } from 'node:sqlite';

const db = new DatabaseSync('notes.db');
db.exec('PRAGMA busy_timeout = 5000');
db.exec('PRAGMA journal_mode = WAL');

function serve(port) {
  const insert = db.prepare('INSERT INTO notes (text) VALUES (?)');
  const queries = { '/notes': db.prepare('SELECT text FROM notes'), '/version': db.prepare('SELECT sqlite_version() AS text') };
  Deno.serve({ hostname: '127.0.0.1', port }, async (request) => {
    try {
      if (request.method === 'POST') {
        insert.run(new URLSearchParams(await request.text()).get('text'));
        return new Response(null, { status: 201 });
      }
      return Response.json(queries[new URL(request.url).pathname].all().map((row) => row.text));
    } catch (error) {
      return new Response(`${error.code}: ${error.message}`, { status: 500 });
    }
  });
}

if (Deno.args[0] === 'migrate') {
  db.exec('CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL)');
} else {
  serve(Number(Deno.args[0]));
}
