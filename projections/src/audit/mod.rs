//! The audit log: entries of the log, read as who did what to which target, and with what result.
//!
//! The audit log has no storage or folded state of its own. [`Record::of`] makes a record from one
//! entry's events of the classes `Audit` and `Control`, so erasing attacks changes no record.
//! [`Index`] finds records. `event_text` puts any event into words.
//!
//! The log is stored in *chapters*: runs of entries, each closed by a *seal* that holds its hash
//! and its times.

mod action;
mod carried;
mod change;
mod compute_text;
mod entry_filter;
mod event_text;
mod filter;
mod record;
mod search;
pub mod subjects;
mod summary;
#[cfg(test)]
mod tests;
mod values;
mod who;

pub use action::Target;
pub(crate) use action::main_target;
pub(crate) use carried::CarriedEntry;
pub use change::Change;
pub use entry_filter::EntryFilter;
pub use event_text::describe_event;
pub use filter::{Filter, Reader, SearchTerm, kept_since};
pub use record::{Outcome, Record, Request};
pub use search::{Entry, Found, Index, Log, Query, Span};
pub use values::SettingHistory;
pub use who::{Who, WhoKind};
