// A lock of the cluster. Each has its own connection, so tasks of one process exclude each other, and closing the connection frees the lock.
'use strict';
const { setTimeout: sleep } = require('node:timers/promises');
const { HiqliteError } = require('./errors.js');

// The drivers are synchronous: hql_lock() would block the event loop, and with it the task that holds the lock. So a wait polls.
const POLL_MS_MIN = 5;
const POLL_MS_MAX = 100;

/** The drivers bind a number as REAL. */
const integer = (number) => (number === undefined ? null : BigInt(Math.ceil(number)));

class Lock {
  #connection;

  constructor(connection, key, token) {
    this.#connection = connection;
    this.key = key;
    this.token = token;
  }

  #ask(sql, ...more) {
    if (this.#connection === undefined) throw this.#lost('was released');
    return this.#connection.value(sql, this.key, integer(this.token), ...more);
  }

  #lost(what, options) {
    return new HiqliteError('HQL_LOCK_LOST', `hiqlite: HQL_LOCK_LOST: lock "${this.key}" with token ${this.token} ${what}`, options);
  }

  fence(db) {
    db.prepare('SELECT hql_fence(?, ?)').all(this.key, integer(this.token));
  }

  renew(ttlMs) {
    this.#ask('SELECT hql_lock_renew(?, ?, ?)', integer(ttlMs));
  }

  isHeld() {
    return this.#connection !== undefined && this.#ask('SELECT hql_lock_check(?, ?)') === 1;
  }

  // Every failure is HQL_LOCK_LOST. A code such as HQL_NO_QUORUM would tell the caller that its work was not applied.
  release() {
    if (this.#connection === undefined) return;
    let held;
    try {
      held = this.#ask('SELECT hql_unlock(?, ?)');
    } catch (cause) {
      throw this.#lost(`may have been lost: its release failed (${cause.message})`, { cause });
    } finally {
      this.#connection.close();
      this.#connection = undefined;
    }
    if (!held) throw this.#lost('was lost before its release');
  }

  [Symbol.dispose ?? Symbol.for('nodejs.dispose')]() {
    this.release();
  }
}

/** Owns `connection`, which has value(sql, ...values) and close(). */
async function acquire(connection, key, { ttlMs, timeoutMs = Infinity, signal } = {}) {
  try {
    if (!(timeoutMs >= 0)) throw new RangeError(`hiqlite: timeoutMs ${timeoutMs}: expected milliseconds from 0`);
    const deadline = performance.now() + timeoutMs;
    for (let pause = POLL_MS_MIN; ; pause = Math.min(2 * pause, POLL_MS_MAX)) {
      signal?.throwIfAborted();
      const token = connection.value('SELECT hql_try_lock(?, ?)', key, integer(ttlMs));
      if (token !== null) return new Lock(connection, key, token);
      const left = deadline - performance.now();
      if (left <= 0) throw new HiqliteError('HQL_TIMEOUT', `hiqlite: HQL_TIMEOUT: others held lock "${key}" for all of ${timeoutMs} ms`);
      await sleep(Math.min(pause, left));
    }
  } catch (error) {
    connection.close();
    throw error;
  }
}

module.exports = { acquire };
