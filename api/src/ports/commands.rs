//! Arguments and results of [`Submit`](super::Submit).

use log_format::event::SharedFile;
use log_format::ids::{HostId, LogIndex};
use log_format::time::Timestamp;
use projections::decide::Refusal;
use thiserror::Error;

/// What to do about a test of protection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TestStep {
    Start,
    /// Show the running test, or the last one.
    Show,
}

/// The origin of a new country database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GeoSource {
    /// A file from the client, plain or gzip.
    Upload(Vec<u8>),
    /// The URL in the host's configuration.
    Configured,
}

/// What to do if a new database moves many addresses to other countries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnSuspiciousDatabase {
    /// Refuse it, with the numbers.
    Refuse,
    /// Accept it: an administrator has confirmed it.
    Accept,
}

/// A country database that every host can fetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GeoDatabase {
    pub file: SharedFile,
    /// When its publisher built it.
    pub built_at: Timestamp,
}

/// A command that took effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Accepted {
    /// The entry with its events, which this host has applied.
    pub index: LogIndex,
}

/// Why a command did not take effect, or may not have.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SubmitError {
    /// A rule refused it. It did not take effect.
    #[error("refused by a rule")]
    Rejected(Refusal),
    /// There is no leader. It did not take effect.
    #[error("no leader")]
    NoLeader {
        /// The host that may be leader, if one is known.
        hint: Option<HostId>,
    },
    /// It may or may not have taken effect; the same id may be submitted again.
    #[error("outcome unknown")]
    Unknown,
    /// Overload. It did not take effect.
    #[error("busy")]
    Busy,
}
