//! Call records: the calls of each telephone system, with their messages and audio quality. None of
//! this is in the log; docs/internals/calls.md gives the reasons.
//!
//! A [`Ledger`] takes the SIP messages and the counted audio of one telephone system, and produces
//! the records of its calls. A [`Store`] keeps those in files, and copies their summaries.
//! [`CapturedCalls`] feeds ledgers from a capture file, and [`TollFraudDetector`] looks for fraud
//! in a ledger.
//!
//! A *leg* is the part of a call between the system and one peer. A *reading* is one periodic
//! sample of the RTP counters. A *stretch* is a period of one direction's audio. A long call gets a
//! *preliminary record* while it is in progress, which its *final record* replaces.

mod accounts;
mod blame;
mod call;
mod capture;
mod copies;
mod counter;
mod explanations;
mod failure;
#[doc(hidden)]
pub mod fuzzing;
mod index;
mod ledger;
mod leg;
mod leg_audio;
mod rating;
mod rtcp;
mod search;
mod store;
mod stream;
mod test_call;
#[cfg(test)]
mod tests;
mod timeline;
mod toll_fraud;
mod trend;

pub use accounts::Accounts;
pub use capture::CapturedCalls;
pub use copies::{Held, MissingCalls, Part};
pub use ledger::{Ledger, PendingRecords, enforce_host_leg_limit, mark_bad_uplink};
pub use search::Search;
pub use store::{Folder, Losses, Store};
pub use test_call::rate_test_call;
pub use toll_fraud::{TollActions, TollFraudDetector, TollPolicy};
pub use trend::{Streak, Trend};

fn rounded(number: f64, decimals: i32) -> f64 {
    (number * 10_f64.powi(decimals)).round() / 10_f64.powi(decimals)
}

/// The whole seconds between two times.
fn seconds_between(from: log_format::time::Timestamp, until: log_format::time::Timestamp) -> u32 {
    until.since(from).as_secs_f64().round() as u32
}

const fn micros(at: log_format::time::Timestamp) -> u64 {
    at.nanos() / 1_000
}

const fn from_micros(micros: u64) -> log_format::time::Timestamp {
    log_format::time::Timestamp::from_nanos(micros.saturating_mul(1_000))
}
