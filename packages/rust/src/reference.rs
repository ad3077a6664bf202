//! Parameters that take their value from an earlier statement of [`Client::txn`](crate::Client::txn).
//! A reference is no `ToSql`: that trait gets no context, and its method differs between the versions of `rusqlite`.
use rusqlite::types::Value;
use rusqlite::{params_from_iter, Error, Result, ToSql};

use crate::{Param, Params, Row};

/// A statement of [`Client::txn`](crate::Client::txn), counted from 0.
#[derive(Clone, Copy, Debug)]
pub struct StmtIndex(pub usize);

impl StmtIndex {
    /// A column of that statement's first row, by its index from 0 or by its name. Pass it to [`txn_params!`](crate::txn_params!).
    pub fn column<C>(self, column: C) -> StmtColumn<C> {
        StmtColumn { statement: self.0, column }
    }
}

/// What [`StmtIndex::column`] makes. If there is no such value, the transaction fails and is rolled back.
#[derive(Clone, Copy, Debug)]
pub struct StmtColumn<C> {
    statement: usize,
    column: C,
}

impl<C: std::fmt::Debug> StmtColumn<C> {
    fn find(&self, first_rows: &[Option<Row<'_>>], is_wanted: impl Fn(usize, &str) -> bool) -> Result<Value> {
        let wrong = |why: &str| {
            Error::ToSqlConversionFailure(format!("column {:?} of StmtIndex({}): that statement {why}", self.column, self.statement).into())
        };
        let row = first_rows.get(self.statement).ok_or_else(|| wrong("is no earlier statement; statements count from 0"))?;
        let row = row.as_ref().ok_or_else(|| wrong("returned no row; it must be a SELECT or have RETURNING, and find a row"))?;
        let mut found = (0..row.names.len()).filter(|&index| is_wanted(index, &row.names[index]));
        match (found.next(), found.next()) {
            (Some(index), None) => Ok(row.values[index].clone()),
            (None, _) => Err(wrong("has no such column; columns count from 0")),
            _ => Err(wrong("has several columns of that name; give an index")),
        }
    }
}

/// One element of [`TxnParams`].
pub enum TxnParam<'a> {
    /// An ordinary value.
    Value(Param<'a>),
    /// A returned value, by the index of its column.
    ByIndex(StmtColumn<usize>),
    /// A returned value, by the name of its column in any letter case.
    ByName(StmtColumn<&'a str>),
}

impl<'a, T: ToSql + Send + 'a> From<T> for TxnParam<'a> {
    fn from(value: T) -> Self {
        Self::Value(Box::new(value))
    }
}

impl From<StmtColumn<usize>> for TxnParam<'_> {
    fn from(reference: StmtColumn<usize>) -> Self {
        Self::ByIndex(reference)
    }
}

impl<'a> From<StmtColumn<&'a str>> for TxnParam<'a> {
    fn from(reference: StmtColumn<&'a str>) -> Self {
        Self::ByName(reference)
    }
}

/// What [`txn_params!`](crate::txn_params!) makes.
pub struct TxnParams<'a>(pub Vec<TxnParam<'a>>);

/// As [`params!`](crate::params!), with references: `txn_params!(StmtIndex(0).column("id"), "Rex")`. Use it for all statements of that `txn`.
#[macro_export]
macro_rules! txn_params {
    ($($value:expr),* $(,)?) => {
        $crate::TxnParams(::std::vec![$($crate::TxnParam::from($value)),*])
    };
}

/// The parameters that [`Client::txn`](crate::Client::txn) takes: [`TxnParams`], or any `rusqlite::Params`.
pub trait ResolveParams {
    /// The parameters without references.
    type Values: rusqlite::Params;
    /// Replaces each reference by its value. `first_rows` has an element for each earlier statement.
    fn resolve_params(self, first_rows: &[Option<Row<'_>>]) -> Result<Self::Values>;
}

impl<P: rusqlite::Params> ResolveParams for P {
    type Values = P;
    fn resolve_params(self, _: &[Option<Row<'_>>]) -> Result<P> {
        Ok(self)
    }
}

impl<'a> ResolveParams for TxnParams<'a> {
    type Values = Params<'a>;
    fn resolve_params(self, first_rows: &[Option<Row<'_>>]) -> Result<Params<'a>> {
        let resolve = |param: TxnParam<'a>| -> Result<Param<'a>> {
            Ok(match param {
                TxnParam::Value(value) => value,
                TxnParam::ByIndex(it) => Box::new(it.find(first_rows, |index, _| index == it.column)?),
                TxnParam::ByName(it) => Box::new(it.find(first_rows, |_, name| name.eq_ignore_ascii_case(it.column))?),
            })
        };
        self.0.into_iter().map(resolve).collect::<Result<Vec<_>>>().map(params_from_iter)
    }
}
