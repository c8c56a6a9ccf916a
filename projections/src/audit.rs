//! The audit log: entries of the log, read as who did what to which target, and with what result.
//!
//! It is no store and no fold. [`Record::of`] makes a record of one entry, from its events of the
//! classes `Audit` and `Control`, so erasing attacks changes no record. [`Index`] finds records.

mod carried;
mod change;
mod filter;
mod record;
mod search;
mod summary;
#[cfg(test)]
mod tests;
mod values;
mod who;

pub use crate::action::Target;
pub(crate) use carried::Carried;
pub use change::Change;
pub use filter::{Filter, Reader, SearchTerm, kept_since};
pub use record::{Outcome, Record, Request};
pub use search::{Entry, Found, Index, Log, Query, Span};
pub use values::Values;
pub use who::{Who, WhoKind};
