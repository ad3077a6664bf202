//! Reads. The type parameters are in the order of the crate `hiqlite`, so that `query_as::<T, _>` compiles.
use rusqlite::{ffi, Params, Result};
use serde::de::DeserializeOwned;

use crate::deserialize::from_row;
use crate::error::failure;
use crate::row::{one, rows};
use crate::{Client, Code, Row};

/// A type with `impl From<&mut Row<'_>>`.
pub trait FromRow: for<'a, 'r> From<&'a mut Row<'r>> {}

impl<T: for<'a, 'r> From<&'a mut Row<'r>>> FromRow for T {}

pub(crate) fn mapped<T: FromRow>(mut row: Row<'_>) -> T {
    T::from(&mut row)
}

impl Client {
    /// Deserializes each row: a struct or a map by column names, a tuple by position, any other type from the first column.
    pub fn query_as<T: DeserializeOwned, S: AsRef<str>>(&self, sql: S, params: impl Params) -> Result<Vec<T>> {
        self.query_raw(sql, params)?.into_iter().map(from_row).collect()
    }

    /// [`query_as`](Self::query_as) for exactly one row.
    pub fn query_as_one<T: DeserializeOwned, S: AsRef<str>>(&self, sql: S, params: impl Params) -> Result<T> {
        from_row(self.query_raw_one(sql, params)?)
    }

    /// [`query_as`](Self::query_as) for the first row, if there is one.
    pub fn query_as_optional<T: DeserializeOwned, S: AsRef<str>>(&self, sql: S, params: impl Params) -> Result<Option<T>> {
        self.query_raw(sql, params)?.into_iter().next().map(from_row).transpose()
    }

    /// Converts each row. The crate `hiqlite` calls this `query_map`; here that one takes a closure.
    pub fn query_map_all<T: FromRow, S: AsRef<str>>(&self, sql: S, params: impl Params) -> Result<Vec<T>> {
        Ok(self.query_raw(sql, params)?.into_iter().map(mapped).collect())
    }

    /// Converts exactly one row.
    pub fn query_map_one<T: FromRow, S: AsRef<str>>(&self, sql: S, params: impl Params) -> Result<T> {
        self.query_raw_one(sql, params).map(mapped)
    }

    /// Converts the first row, if there is one.
    pub fn query_map_optional<T: FromRow, S: AsRef<str>>(&self, sql: S, params: impl Params) -> Result<Option<T>> {
        Ok(self.query_raw(sql, params)?.into_iter().next().map(mapped))
    }

    /// All rows.
    pub fn query_raw<S: AsRef<str>>(&self, sql: S, params: impl Params) -> Result<Vec<Row<'static>>> {
        rows(&self.db, sql.as_ref(), params)
    }

    /// Exactly one row.
    pub fn query_raw_one<S: AsRef<str>>(&self, sql: S, params: impl Params) -> Result<Row<'static>> {
        one(self.query_raw(sql, params)?)
    }

    /// A linearizable read: it sees every write that was acknowledged before, on any node. It needs a quorum.
    pub fn query_consistent<S: AsRef<str>>(&self, sql: S, params: impl Params) -> Result<Vec<Row<'static>>> {
        if !self.db.is_autocommit() || self.db.is_busy() {
            let text = "query_consistent() would read the snapshot of an open transaction or query; end that first";
            return Err(failure(ffi::SQLITE_MISUSE, Code::Misuse, text));
        }
        self.db.query_row("SELECT hql_barrier('linearizable')", [], |_| Ok(()))?;
        self.query_raw(sql, params)
    }

    /// Converts each row of [`query_consistent`](Self::query_consistent).
    pub fn query_consistent_map<T: FromRow, S: AsRef<str>>(&self, sql: S, params: impl Params) -> Result<Vec<T>> {
        Ok(self.query_consistent(sql, params)?.into_iter().map(mapped).collect())
    }
}
