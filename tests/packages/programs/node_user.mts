// A user of the npm package, as node 1 of three. tsc --strict compiles it. See tests/packages/languages.py.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { HiqliteError, codes, errorOf, lock, outcome, start, uri, withLock, type ErrorCode, type Lock } from 'hiqlite';

type Database = Pick<import('node:sqlite').DatabaseSync, 'exec' | 'prepare'>;

const [config, driver] = process.argv.slice(2);
const lines = createInterface({ input: process.stdin });
const answers = lines[Symbol.asyncIterator]();

async function ask(request: string): Promise<string> {
  console.log(`? ${request}`);
  return (await answers.next()).value;
}

/** As the package's README says for each driver. */
function open(): Database {
  const module = createRequire(import.meta.url)(driver);
  if (driver === 'better-sqlite3') {
    start(new module(':memory:'), config, ['app.db']);
    return new module('./app.db');
  }
  if (driver === 'bun:sqlite') {
    const { Database, constants } = module;
    start(new Database(':memory:'), config);
    return new Database(uri('app.db'), constants.SQLITE_OPEN_URI | constants.SQLITE_OPEN_READWRITE | constants.SQLITE_OPEN_CREATE);
  }
  assert.equal(start(new module.DatabaseSync(':memory:', { allowExtension: true }), config), 1);
  return new module.DatabaseSync(uri('app.db', { consistency: undefined }));
}

const is = (code: ErrorCode | undefined, result?: ReturnType<typeof outcome>) => (error: unknown) => {
  assert.deepEqual([errorOf(error)?.code, outcome(error)], [code, result], String(error));
  return true;
};

function insertFenced(held: Lock, value: string): void {
  db.exec('BEGIN');
  held.fence(db);
  db.prepare('INSERT INTO t VALUES (?)').run(value);
  db.exec('COMMIT');
}

await assert.rejects(lock('a'), is('HQL_NOT_STARTED'));
const db = open();
db.exec('PRAGMA busy_timeout = 30000; SELECT hql_wait_healthy(); CREATE TABLE t(v UNIQUE)');

assert.throws(() => db.exec('SELECT hql_lock()'), is('HQL_ARGUMENT'));
if (driver === 'node:sqlite') {
  const { DatabaseSync } = await import('node:sqlite');
  // @ts-expect-error: there is no such mode
  const wrong = uri('app.db', { pipeline: 'fast' });
  assert.throws(() => new DatabaseSync(wrong), (error) => /safe, full or off/.test(errorOf(error)?.message ?? ''));
}
assert.throws(() => db.exec('INSERT INTO t VALUES (1), (1)'), is(undefined));
const committed = Object.assign(new Error('disk I/O error'), { code: 'ERR_SQLITE_ERROR', errcode: 10 | (codes.HQL_COMMITTED << 8) });
is('HQL_COMMITTED', 'committed')(new Error('of an ORM', { cause: committed }));
is(undefined)('not an error');
// @ts-expect-error: there is no such code
assert.ok(errorOf(committed)?.code !== 'HQL_COMITTED');

// A deferred foreign key makes the commit fail after the rows.
db.exec('PRAGMA foreign_keys = ON; CREATE TABLE late(v REFERENCES t(v) DEFERRABLE INITIALLY DEFERRED)');
assert.throws(() => db.prepare('INSERT INTO late VALUES (?) RETURNING v').get('orphan'), /FOREIGN KEY/);
assert.equal(db.prepare('INSERT INTO late VALUES (NULL), (NULL) RETURNING rowid AS id').get()?.id, 1);
assert.equal(db.prepare('DELETE FROM late WHERE 0 RETURNING v').get() ?? undefined, undefined);

const first = await lock('a');
assert.equal(await ask("sql SELECT hql_try_lock('a')"), 'null');
await assert.rejects(lock('a', { timeoutMs: 20 }), is('HQL_TIMEOUT', 'not_applied'));
await assert.rejects(lock('a', { signal: AbortSignal.timeout(20) }), { name: 'TimeoutError' });
const second: Promise<number> = withLock('a', async (held) => held.token);
first.renew();
assert.ok(first.isHeld());
insertFenced(first, 'fenced');
first.release();
first.release();
assert.ok((await second) > first.token);
await assert.rejects(withLock('a', () => Promise.reject(new RangeError())), RangeError);
{
  using held = await lock('a', { timeoutMs: 0 });
  assert.equal(held.key, 'a');
}
assert.equal(await ask('sql SELECT count(*) FROM hql_locks'), '0');

const expire = () => ask('until SELECT count(*) = 0 FROM hql_locks');
await assert.rejects(withLock('b', expire, { ttlMs: 0.1 }), (error) => error instanceof HiqliteError && is('HQL_LOCK_LOST')(error));
const warning = new Promise((resolve) => process.on('warning', (each) => each instanceof HiqliteError && resolve(each)));
const late = withLock('b', async (held) => {
  await expire();
  assert.ok(!held.isHeld());
  assert.throws(() => held.renew(1000), is('HQL_LOCK_LOST'));
  insertFenced(held, 'late');
}, { ttlMs: 1 });
await assert.rejects(late, (error) => is('HQL_FENCED', 'not_applied')(error) && /lock "b" is not held/.test(errorOf(error)!.message));
is('HQL_LOCK_LOST')(await warning);
assert.equal(await ask('sql SELECT group_concat(v) FROM t'), '"fenced"');

const held = await lock('c');
db.exec("BEGIN; INSERT INTO t VALUES ('in doubt')");
await ask('cut');
assert.throws(() => db.exec('COMMIT'), is('HQL_UNKNOWN_OUTCOME', 'unknown'));
db.exec('PRAGMA busy_timeout = 0');
assert.throws(() => db.exec("INSERT INTO t VALUES ('refused')"), (error) => outcome(error) === 'not_applied');
assert.throws(() => held.release(), is('HQL_LOCK_LOST'));
await ask('heal');
lines.close();
