// better-sqlite3 with RETURNING and get(), and without any retry. The protocol is in ../brief_client.py.
const { writeSync } = require('node:fs');
const { createInterface } = require('node:readline');
const Database = require('better-sqlite3');

const say = (message) => writeSync(1, JSON.stringify(message) + '\n');
const db = new Database(process.argv[2], { timeout: 10000 });
db.function('work', (token, ms) => {
  say({ token, open: true });
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  return token;
});

const get = (sql, ...values) => db.prepare(sql).pluck().get(...values);
const add = (token, ms) => get('INSERT INTO entries (token) VALUES (work(?, ?)) RETURNING id', token, ms);
const idioms = {
  autocommit: (token, ms) => [add(token, ms)],
  transaction: db.transaction((token, ms) => [add(token, ms), add(token, 0)]).immediate,
  read: () => [get('SELECT coalesce(max(id), 0) FROM entries')],
};

// The mount has no hql_* functions.
function lastError() {
  try {
    return get('SELECT hql_last_error()');
  } catch (error) {
    return error.message;
  }
}

say({ started: process.pid });
createInterface({ input: process.stdin }).on('line', (line) => {
  const [idiom, token, ms] = JSON.parse(line);
  try {
    say({ token, ids: idioms[idiom](token, ms) });
  } catch (error) {
    const reason = lastError();
    say({ token, error: `${error.message} (${error.code}); ${reason}`, busy: String(error.code).startsWith('SQLITE_BUSY') });
  }
});
