//! Parameters that own their values, so that statements can be collected for [`Client::txn`](crate::Client::txn).
use rusqlite::{ParamsFromIter, ToSql};

/// One value of [`Params`].
pub type Param<'a> = Box<dyn ToSql + Send + 'a>;

/// What [`params!`](crate::params!) makes. Any other `rusqlite::Params` works as well.
pub type Params<'a> = ParamsFromIter<Vec<Param<'a>>>;

/// The parameters of a statement: `params!()`, `params!("a", 1, None::<i64>)`. It moves its arguments.
#[macro_export]
macro_rules! params {
    ($($value:expr),* $(,)?) => {
        $crate::rusqlite::params_from_iter(::std::vec::Vec::<$crate::Param<'_>>::from([$(::std::boxed::Box::new($value) as $crate::Param<'_>),*]))
    };
}
