// node:sqlite or better-sqlite3, as the argument says. The protocol is in ../driver_client.py.
const { writeSync } = require('node:fs');
const { createInterface } = require('node:readline');

const better = process.argv[2] === 'better-sqlite3';
const Database = better ? require('better-sqlite3') : require('node:sqlite').DatabaseSync;
const { DATABASE, EXTENSION, START } = process.env;

if (EXTENSION) {
  globalThis.boot = new Database(':memory:', { allowExtension: true });
  globalThis.boot.loadExtension(EXTENSION);
  globalThis.boot.exec(START);
}
const db = new Database(DATABASE, { timeout: 5000 });
const reader = new Database(DATABASE, { timeout: 5000 });

const INSERT = 'INSERT INTO entries (token, part, counted) VALUES (?, ?, ?)';
const NEWEST = 'SELECT id, token, part FROM entries ORDER BY id DESC LIMIT 4';
const BUSY = 5;
const IOERR = 10;
const CONSTRAINT = 19;

const say = (message) => writeSync(1, JSON.stringify(message) + '\n');
const sleep = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
const add = (token, part, counted = null) => db.prepare(INSERT).run(token, part, counted).lastInsertRowid;
const newest = (from) => ({ rows: from.prepare(NEWEST).all().map(Object.values) });

function work(token, ms) {
  say({ working: token });
  sleep(ms);
  return token;
}
db.function('work', work);

// better-sqlite3 names only SQLite's own codes. Any other one is UNKNOWN_SQLITE_ERROR_<number>.
function codeOf(error) {
  if (!better) return error.errcode ?? 0;
  const name = String(error.code);
  if (name.startsWith('SQLITE_BUSY')) return BUSY;
  if (name.startsWith('SQLITE_IOERR')) return IOERR;
  if (name.startsWith('SQLITE_CONSTRAINT')) return CONSTRAINT;
  return Number(name.match(/^UNKNOWN_SQLITE_ERROR_(\d+)$/)?.[1] ?? 0);
}
const isBusy = (error) => (codeOf(error) & 0xff) === BUSY;

function rollBack() {
  if (better ? db.inTransaction : db.isTransaction) db.exec('ROLLBACK');
}

// Inside another transaction it is a savepoint.
function transaction(body, kind = 'deferred') {
  if (better) return db.transaction(body)[kind]();
  const nested = db.isTransaction;
  db.exec(nested ? 'SAVEPOINT nested' : `BEGIN ${kind}`);
  try {
    const result = body();
    db.exec(nested ? 'RELEASE nested' : 'COMMIT');
    return result;
  } catch (error) {
    if (db.isTransaction) db.exec(nested ? 'ROLLBACK TO nested; RELEASE nested' : 'ROLLBACK');
    throw error;
  }
}

function addTwo({ token, work_ms }) {
  const ids = [add(token, 1), add(token, 2)];
  work(token, work_ms);
  return { ids };
}

function repeatingWhileBusy(request, begin, commit) {
  db.exec(begin);
  const result = addTwo(request);
  for (;;) {
    try {
      db.exec(commit);
      return result;
    } catch (error) {
      if (!isBusy(error)) throw error;
    }
    sleep(50);
  }
}

class Undo extends Error {}

const idioms = {
  insert: ({ token }) => ({ ids: [add(token, 1)] }),
  returning: ({ token, work_ms }) => ({
    ids: [db.prepare('INSERT INTO entries (token, part) VALUES (work(?, ?), 1) RETURNING id').get(token, work_ms).id],
  }),
  transaction: (request) => transaction(() => addTwo(request)),
  commit_again: (request) => repeatingWhileBusy(request, 'BEGIN', 'COMMIT'),
  release_again: (request) => repeatingWhileBusy(request, 'SAVEPOINT outer', 'RELEASE outer'),
  savepoints: ({ token, work_ms }) => transaction(() => {
    const first = transaction(() => add(token, 1));
    try {
      transaction(() => {
        add(token, 0);
        work(token, work_ms);
        throw new Undo();
      });
    } catch (error) {
      if (!(error instanceof Undo)) throw error;
    }
    return { ids: [first, add(token, 2)] };
  }),
  increment: ({ token, work_ms }) => transaction(() => {
    const counted = reader.prepare('SELECT n FROM counter').get().n + 1;
    work(token, work_ms);
    db.prepare('UPDATE counter SET n = ?').run(counted);
    return { ids: [add(token, 1, counted)], counted };
  }, 'immediate'),
  read: () => newest(reader),
  read_and_roll_back: () => {
    db.exec('BEGIN IMMEDIATE');
    const result = newest(db);
    db.exec('ROLLBACK');
    return result;
  },
};

function answer(request) {
  for (let attempt = 1; ; attempt++) {
    try {
      return idioms[request.idiom](request);
    } catch (error) {
      try {
        rollBack();
      } catch (second) {
        return { error: second.message, code: codeOf(second), in_rollback: true };
      }
      if (attempt === request.attempts || !isBusy(error)) return { error: error.message, code: codeOf(error) };
    }
  }
}

say({ idioms: Object.keys(idioms), concurrency: 1 });
createInterface({ input: process.stdin }).on('line', (line) => {
  const request = JSON.parse(line);
  say({ token: request.token, ...answer(request) });
});
