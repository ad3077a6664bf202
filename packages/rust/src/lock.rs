//! A lock of the cluster as a guard. Each has its own connection, so it can move to another thread, and closing the connection frees the lock.
use std::io::Write;
use std::time::{Duration, Instant};

use rusqlite::{ffi, Connection, Result};

use crate::error::{explained, failure};
use crate::{Client, Code};

/// A longer wait is repeated; `hql_lock()` takes a day at most.
const WAIT_MAX: Duration = Duration::from_secs(3600);

/// For [`Client::lock_guard_with`]. The default sets no limits.
#[derive(Clone, Copy, Debug, Default)]
pub struct LockOptions {
    /// The lock ends by itself after this time.
    pub ttl: Option<Duration>,
    /// [`Code::Timeout`] if others hold the lock for all of this time. Zero tries once.
    pub timeout: Option<Duration>,
}

/// A held lock; it is not reentrant. Dropping it releases it, and can only print that it was lost. [`release`](Self::release) returns that.
#[derive(Debug)]
#[must_use = "the lock is released when this is dropped"]
pub struct Lock {
    connection: Connection,
    key: String,
    token: i64,
    released: bool,
}

/// Rounds up, because a time to live of 0 means no limit.
fn milliseconds(duration: Duration) -> i64 {
    duration.as_nanos().div_ceil(1_000_000).try_into().unwrap_or(i64::MAX)
}

pub(crate) fn timed_out(key: &str) -> rusqlite::Error {
    failure(ffi::SQLITE_BUSY, Code::Timeout, format_args!("others held lock \"{key}\" for the whole wait"))
}

impl Client {
    /// Waits for a lock without a time limit. The crate `hiqlite` calls this `lock`; here that one returns a token.
    pub fn lock_guard(&self, key: impl Into<String>) -> Result<Lock> {
        self.lock_guard_with(key, LockOptions::default())
    }

    /// [`lock_guard`](Self::lock_guard) with limits.
    pub fn lock_guard_with(&self, key: impl Into<String>, options: LockOptions) -> Result<Lock> {
        let (connection, key, began) = (Connection::open_in_memory()?, key.into(), Instant::now());
        let left = || options.timeout.unwrap_or(Duration::MAX).saturating_sub(began.elapsed());
        loop {
            let arguments = (&key, options.ttl.map(milliseconds), milliseconds(left().min(WAIT_MAX)));
            if let Some(token) = connection.query_row("SELECT hql_lock(?1, ?2, ?3)", arguments, |row| row.get(0))? {
                return Ok(Lock { connection, key, token, released: false });
            }
            if left().is_zero() {
                return Err(timed_out(&key));
            }
        }
    }
}

impl Lock {
    /// The name of the lock.
    pub fn key(&self) -> &str {
        &self.key
    }

    /// The fencing token, which grows with each grant.
    pub fn token(&self) -> i64 {
        self.token
    }

    /// Makes an open transaction commit only while this lock is held; else its commit fails with [`Code::Fenced`].
    pub fn fence(&self, transaction: &Connection) -> Result<()> {
        transaction.query_row("SELECT hql_fence(?1, ?2)", (&self.key, self.token), |_| Ok(())).map_err(explained)
    }

    /// Restarts the time to live, or sets a new one. Fails with [`Code::LockLost`].
    pub fn renew(&self, ttl: Option<Duration>) -> Result<()> {
        self.connection.query_row("SELECT hql_lock_renew(?1, ?2, ?3)", (&self.key, self.token, ttl.map(milliseconds)), |_| Ok(()))
    }

    /// Asks a quorum.
    pub fn is_held(&self) -> Result<bool> {
        self.connection.query_row("SELECT hql_lock_check(?1, ?2)", (&self.key, self.token), |row| row.get(0))
    }

    /// Frees the lock. Fails with [`Code::LockLost`] if it was not held until now.
    pub fn release(mut self) -> Result<()> {
        self.unlock()
    }

    /// Every failure is `LockLost`. A code such as `NoQuorum` would tell the caller that its work was not applied.
    fn unlock(&mut self) -> Result<()> {
        if std::mem::replace(&mut self.released, true) {
            return Ok(());
        }
        let what = match self.connection.query_row("SELECT hql_unlock(?1, ?2)", (&self.key, self.token), |row| row.get(0)) {
            Ok(true) => return Ok(()),
            Ok(false) => "was lost before its release".to_string(),
            Err(error) => format!("may have been lost: its release failed ({error})"),
        };
        Err(failure(ffi::SQLITE_CONSTRAINT, Code::LockLost, format_args!("lock \"{}\" with token {} {what}", self.key, self.token)))
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        if let Err(error) = self.unlock() {
            let _ = writeln!(std::io::stderr(), "{error}"); // eprintln! can panic
        }
    }
}
