//! The records of calls. None of this is in the log; docs/internals/calls.md gives the reasons.
//!
//! A [`Ledger`] takes the SIP messages and the counted audio of one telephone system, and gives
//! the records of its calls. A [`Store`] keeps those in files, and is the only shell of this crate.
//! [`CapturedCalls`] feeds ledgers from a capture file.

mod accounts;
mod blame;
mod call;
mod capture;
mod counter;
#[doc(hidden)]
pub mod fuzzing;
mod index;
mod ledger;
mod leg;
mod rtcp;
mod search;
mod sentences;
mod store;
mod stream;
#[cfg(test)]
mod tests;
mod trend;

pub use accounts::Accounts;
pub use capture::CapturedCalls;
pub use ledger::{Harvest, Ledger, mark_bad_uplink};
pub use search::Search;
pub use store::{Folder, Losses, Store};
pub use trend::{Streak, Trend};

fn rounded(number: f64, decimals: i32) -> f64 {
    (number * 10_f64.powi(decimals)).round() / 10_f64.powi(decimals)
}

const fn micros(at: log_format::time::Timestamp) -> u64 {
    at.nanos() / 1_000
}

const fn from_micros(micros: u64) -> log_format::time::Timestamp {
    log_format::time::Timestamp::from_nanos(micros.saturating_mul(1_000))
}
