// A web service that keeps notes in SQLite and knows nothing of replication. test_applications.py runs it.
//   notes.cjs migrate    creates the table
//   notes.cjs PORT       POST /notes adds the form field "text"; GET /notes lists the notes, GET /version gives SQLite's version
const http = require('node:http');
const { text: bodyOf } = require('node:stream/consumers');
const Database = require('better-sqlite3');

const db = new Database('notes.db');
db.pragma('journal_mode = WAL');

function serve(port) {
  // One connection and its statements live as long as the process, as better-sqlite3 recommends.
  const insert = db.prepare('INSERT INTO notes (text) VALUES (?)');
  const queries = { '/notes': db.prepare('SELECT text FROM notes').pluck(), '/version': db.prepare('SELECT sqlite_version()').pluck() };
  http.createServer(async (request, response) => {
    try {
      if (request.method === 'POST') {
        insert.run(new URLSearchParams(await bodyOf(request)).get('text'));
        response.writeHead(201).end();
      } else {
        response.end(JSON.stringify(queries[request.url].all()));
      }
    } catch (error) {
      response.writeHead(500).end(`${error.code}: ${error.message}`);
    }
  }).listen(port, '127.0.0.1');
}

if (process.argv[2] === 'migrate') {
  db.exec('CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL)');
} else {
  serve(Number(process.argv[2]));
}
