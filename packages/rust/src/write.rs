//! Writes and transactions. Where the crate `hiqlite` returns a `Result` for each row or statement, so do these; here all of them are `Ok`.
use rusqlite::{Params, Result, Transaction, TransactionBehavior};

use crate::error::explained;
use crate::query::mapped;
use crate::row::rows;
use crate::{Client, FromRow, ResolveParams, Row};

impl Client {
    /// Runs one statement with `RETURNING`.
    pub fn execute_returning<S: AsRef<str>>(&self, sql: S, params: impl Params) -> Result<Vec<Result<Row<'static>>>> {
        Ok(self.query_raw(sql, params)?.into_iter().map(Ok).collect())
    }

    /// The same for exactly one row. Another number of rows is an error, but the statement is committed.
    pub fn execute_returning_one<S: AsRef<str>>(&self, sql: S, params: impl Params) -> Result<Row<'static>> {
        self.query_raw_one(sql, params)
    }

    /// Converts each row of [`execute_returning`](Self::execute_returning).
    pub fn execute_returning_map<S: AsRef<str>, T: FromRow>(&self, sql: S, params: impl Params) -> Result<Vec<Result<T>>> {
        Ok(self.query_raw(sql, params)?.into_iter().map(mapped).map(Ok).collect())
    }

    /// Converts the row of [`execute_returning_one`](Self::execute_returning_one).
    pub fn execute_returning_map_one<S: AsRef<str>, T: FromRow>(&self, sql: S, params: impl Params) -> Result<T> {
        self.query_map_one(sql, params)
    }

    /// Runs `work` in one write transaction, and commits if it returns `Ok`. An error or a panic rolls it back. Calls of this client's
    /// `execute*` and `query*` in `work` are part of the transaction; those for caches and messages act at once.
    pub fn transaction<T, E: From<rusqlite::Error>>(
        &self,
        work: impl FnOnce(&Transaction<'_>) -> std::result::Result<T, E>,
    ) -> std::result::Result<T, E> {
        let transaction = Transaction::new_unchecked(&self.db, TransactionBehavior::Immediate).map_err(explained)?;
        let result = work(&transaction)?;
        transaction.commit().map_err(explained)?;
        Ok(result)
    }

    /// Runs statements in one transaction; returns how many rows each changed. The first error rolls back all of them.
    /// With [`txn_params!`](crate::txn_params!), a parameter can be a value that an earlier statement returned.
    pub fn txn<S: AsRef<str>, Q: IntoIterator<Item = (S, P)>, P: ResolveParams>(&self, statements: Q) -> Result<Vec<Result<usize>>> {
        self.transaction(|db| {
            let mut first_rows = Vec::new();
            let run = |(sql, params): (S, P)| {
                // changes() keeps its value over a statement such as CREATE or SELECT.
                let before = db.total_changes();
                let values = params.resolve_params(&first_rows)?;
                first_rows.push(rows(db, sql.as_ref(), values)?.into_iter().next());
                Ok(Ok(if db.total_changes() == before { 0 } else { db.changes() as usize }))
            };
            statements.into_iter().map(run).collect()
        })
    }

    /// Runs a script on the leader, all or nothing; returns how many rows each statement changed.
    pub fn batch<S: AsRef<str>>(&self, sql: S) -> Result<Vec<Result<usize>>> {
        let results: String = self.db.query_row("SELECT hql_batch(?1)", [sql.as_ref()], |row| row.get(0)).map_err(explained)?;
        let counts = rows(&self.boot, "SELECT json_extract(value, '$.rows_changed') AS count FROM json_each(?1)", [results])?;
        Ok(counts.iter().map(|row| row.try_get::<i64>("count").map(|count| count as usize)).collect())
    }
}
