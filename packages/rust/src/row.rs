//! A row that outlives its statement.
use std::marker::PhantomData;
use std::sync::Arc;

use rusqlite::types::{FromSql, FromSqlError, Value};
use rusqlite::{Connection, Error, Params, Result};

use crate::error::explained;

/// A row with its column names. It borrows nothing: the lifetime is there so that `impl From<&mut Row<'_>>` reads as with the crate `hiqlite`.
#[derive(Clone, Debug)]
pub struct Row<'a> {
    pub(crate) names: Arc<[String]>,
    pub(crate) values: Vec<Value>,
    lifetime: PhantomData<&'a ()>,
}

impl Row<'_> {
    /// The value of a column.
    ///
    /// # Panics
    /// Where [`try_get`](Self::try_get) fails.
    #[track_caller]
    pub fn get<T: FromSql>(&self, column: &str) -> T {
        match self.try_get(column) {
            Ok(value) => value,
            Err(error) => panic!("column \"{column}\": {error}"),
        }
    }

    /// The value of a column. Fails if there is no such column, or if its value is no `T`.
    pub fn try_get<T: FromSql>(&self, column: &str) -> Result<T> {
        let index = self.names.iter().position(|name| name.eq_ignore_ascii_case(column)).ok_or_else(|| Error::InvalidColumnName(column.into()))?;
        let value = &self.values[index];
        T::column_result(value.into()).map_err(|error| match error {
            FromSqlError::InvalidType => Error::InvalidColumnType(index, column.into(), value.data_type()),
            other => Error::FromSqlConversionFailure(index, value.data_type(), other.into()),
        })
    }
}

/// Runs a statement to its end. Only the last step commits an `INSERT ... RETURNING`, and reports a failed commit.
pub(crate) fn rows(db: &Connection, sql: &str, params: impl Params) -> Result<Vec<Row<'static>>> {
    let mut statement = db.prepare_cached(sql).map_err(explained)?;
    let mut names: Option<Arc<[String]>> = None;
    let copy = |row: &rusqlite::Row<'_>| {
        // Not before the first step, which prepares the statement again after a change of the schema.
        #[allow(clippy::useless_conversion)] // a Vec in older versions of rusqlite
        let names = names.get_or_insert_with(|| row.as_ref().column_names().into_iter().map(String::from).collect()).clone();
        let values = (0..names.len()).map(|index| row.get(index)).collect::<Result<_>>()?;
        Ok(Row { names, values, lifetime: PhantomData })
    };
    let all = statement.query_map(params, copy).and_then(Iterator::collect);
    all.map_err(explained)
}

/// The only element.
pub(crate) fn one<T>(mut all: Vec<T>) -> Result<T> {
    match all.len() {
        0 => Err(Error::QueryReturnedNoRows),
        1 => Ok(all.remove(0)),
        count => Err(Error::SqliteFailure(
            rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_ERROR),
            Some(format!("the statement ran and returned {count} rows; expected one")),
        )),
    }
}
