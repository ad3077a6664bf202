// SQLite, replicated: every process is a node. The driver stays the one that you have.
'use strict';
const fs = require('node:fs');
const path = require('node:path');
const { HiqliteError, codes, find, outcome } = require('./errors.js');
const { acquire } = require('./lock.js');

/** Path of the SQLite extension. */
const extension = path.join(__dirname, 'lib', 'libhiqlite.so');

/** The class of the connection that start() got. */
let Driver;

const value = (db, sql, ...values) => Object.values(db.prepare(sql).get(...values))[0];

const RETURNING = /\b(?:INSERT|REPLACE|UPDATE|DELETE)\b.*\bRETURNING\b/is;
const COMPLETES_WRITES = Symbol.for('hiqlite.completesWrites');

/**
 * Outside a transaction, a write with RETURNING commits after its last row. Drivers ignore a failure when they stop before that, as get() does.
 * So get() and iterate() of such a statement fetch all rows.
 */
function completeWrites(prototype) {
  const { prepare } = prototype;
  if (prepare[COMPLETES_WRITES]) return;
  prototype.prepare = function (sql, ...more) {
    const statement = prepare.call(this, sql, ...more);
    if (!/returning/i.test(sql) || !RETURNING.test(sql)) return statement;
    const noRow = process.versions.bun ? null : undefined;
    const get = (...values) => {
      const rows = statement.all(...values);
      return rows.length > 0 ? rows[0] : noRow;
    };
    const iterate = (...values) => statement.all(...values).values();
    return Object.defineProperties(statement, {
      get: { value: get, writable: true, configurable: true },
      iterate: { value: iterate, writable: true, configurable: true },
    });
  };
  prototype.prepare[COMPLETES_WRITES] = true;
}

/** The package installs on every system, so that an application which depends on it does. Only a node needs Linux. */
function load(boot) {
  const refuse = (why, options) => new HiqliteError('HQL_REFUSED', `hiqlite: HQL_REFUSED: ${why}`, options);
  if (process.platform !== 'linux') throw refuse(`Linux only: no node starts on ${process.platform}. Open a plain SQLite file here, or use a Linux container`);
  if (!fs.existsSync(extension)) throw refuse(`${extension} is missing. If the package was installed on another system, install it again here`);
  try {
    boot.loadExtension(extension);
  } catch (error) {
    const cpu = require('./package.json').config?.cpu ?? process.arch; // scripts/packages sets it
    const hasGlibc = process.report?.getReport().header?.glibcVersionRuntime !== undefined || process.versions.bun !== undefined;
    if (cpu !== process.arch) throw refuse(`this package is for ${cpu}, not ${process.arch}. Install that for ${process.arch}, or the source`, { cause: error });
    throw hasGlibc ? error : refuse(`Linux with glibc only, not Alpine: ${error.message}`, { cause: error });
  }
}

/**
 * Makes this process a node. `boot` is any open connection of your driver that may load extensions. `config` is the path of a TOML file or an
 * object of its keys; without it: $HQL_CONFIG, ./hiqlite.toml, else a single node. `plain` names the databases that are replicated although the
 * driver takes no URI (better-sqlite3). Returns the number of the node.
 */
function start(boot, config, plain = []) {
  load(boot);
  Driver = boot.constructor;
  completeWrites(Driver.prototype);
  const all = (sql, ...values) => value(boot, sql, ...values);
  const text = config !== undefined && typeof config !== 'string' ? JSON.stringify(config) : config;
  const node = text === undefined ? all('SELECT hql_start()') : all('SELECT hql_start(?)', text);
  if (plain.length > 0) all(`SELECT hql_default_vfs(1${', ?'.repeat(plain.length)})`, ...plain);
  return node;
}

/** The name under which drivers that know URIs open the replicated database `name`. */
function uri(name, options = {}) {
  const extra = Object.entries(options).map(([key, given]) => (given === undefined ? '' : `&${key}=${encodeURIComponent(given)}`));
  return `file:${encodeURIComponent(name)}?vfs=hiqlite${extra.join('')}`;
}

function lastError() {
  if (Driver === undefined) return undefined;
  const db = new Driver(':memory:');
  try {
    return value(db, 'SELECT hql_last_error()');
  } finally {
    db.close();
  }
}

function errorOf(error) {
  return find(error, lastError);
}

async function lock(key, options) {
  if (Driver === undefined) throw new HiqliteError('HQL_NOT_STARTED', 'hiqlite: HQL_NOT_STARTED: call start() on this thread before lock()');
  const db = new Driver(':memory:');
  const ask = (sql, ...values) => {
    try {
      return value(db, sql, ...values);
    } catch (error) {
      throw errorOf(error) ?? error;
    }
  };
  return acquire({ value: ask, close: () => db.close() }, key, options);
}

async function withLock(key, work, options) {
  const held = await lock(key, options);
  let result;
  try {
    result = await work(held);
  } catch (error) {
    // The error of the work says what was applied, so it takes precedence.
    try {
      held.release();
    } catch (lost) {
      process.emitWarning(lost);
    }
    throw error;
  }
  held.release();
  return result;
}

module.exports = { HiqliteError, codes, errorOf, extension, lock, outcome, start, uri, withLock };
