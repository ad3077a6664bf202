//! Caches and counters. These calls act at once, also inside a transaction.
use rusqlite::types::FromSql;
use rusqlite::{Result, ToSql};

use crate::Client;

impl Client {
    /// Stores a value in a cache; `ttl_ms` 0: it stays.
    pub fn put(&self, cache: &str, key: &str, value: impl ToSql, ttl_ms: i64) -> Result<()> {
        self.boot.query_row("SELECT hql_cache_put(?1, ?2, ?3, nullif(?4, 0))", (cache, key, value, ttl_ms), |_| Ok(()))
    }

    /// The value, or `None`.
    pub fn get<T: FromSql>(&self, cache: &str, key: &str) -> Result<Option<T>> {
        self.boot.query_row("SELECT hql_cache_get(?1, ?2)", (cache, key), |row| row.get(0))
    }

    /// Stores a value as [`put`](Self::put) does, also for an absent key; returns the old value.
    pub fn replace<T: FromSql>(&self, cache: &str, key: &str, value: impl ToSql, ttl_ms: i64) -> Result<Option<T>> {
        self.boot.query_row("SELECT hql_cache_swap(?1, ?2, ?3, nullif(?4, 0))", (cache, key, value, ttl_ms), |row| row.get(0))
    }

    /// Removes a value and returns it. Of several callers, one gets it.
    pub fn get_remove<T: FromSql>(&self, cache: &str, key: &str) -> Result<Option<T>> {
        self.boot.query_row("SELECT hql_cache_take(?1, ?2)", (cache, key), |row| row.get(0))
    }

    /// Removes a value, if there is one.
    pub fn delete(&self, cache: &str, key: &str) -> Result<()> {
        self.boot.query_row("SELECT hql_cache_del(?1, ?2)", (cache, key), |_| Ok(()))
    }

    /// Removes all values of a cache.
    pub fn clear_cache(&self, cache: &str) -> Result<()> {
        self.boot.query_row("SELECT hql_cache_clear(?1)", [cache], |_| Ok(()))
    }

    /// Removes the values of all caches, and then all counters.
    pub fn clear_cache_all(&self) -> Result<()> {
        self.boot.query_row("SELECT hql_cache_clear(), hql_counter_clear()", [], |_| Ok(()))
    }

    /// The value of a counter, or `None`.
    pub fn counter_get(&self, name: &str) -> Result<Option<i64>> {
        self.boot.query_row("SELECT hql_counter_get(?1)", [name], |row| row.get(0))
    }

    /// Sets a counter.
    pub fn counter_set(&self, name: &str, value: i64) -> Result<()> {
        self.boot.query_row("SELECT hql_counter_set(?1, ?2)", (name, value), |_| Ok(()))
    }

    /// Adds to a counter, which begins at 0; returns the new value.
    pub fn counter_add(&self, name: &str, amount: i64) -> Result<i64> {
        self.boot.query_row("SELECT hql_counter_add(?1, ?2)", (name, amount), |row| row.get(0))
    }

    /// Removes a counter, if there is one.
    pub fn counter_del(&self, name: &str) -> Result<()> {
        self.boot.query_row("SELECT hql_counter_del(?1)", [name], |_| Ok(()))
    }

    /// Removes each counter whose name matches a GLOB pattern, such as `"visits/*"`. It is not atomic.
    pub fn clear_counters(&self, glob: &str) -> Result<()> {
        self.boot.query_row("SELECT hql_counter_clear(?1)", [glob], |_| Ok(()))
    }
}
