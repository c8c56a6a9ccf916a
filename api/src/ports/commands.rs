//! Arguments and results of [`Submit`](super::Submit).

use log_format::event::SharedFile;
use log_format::ids::{HostId, LogIndex};
use log_format::time::Timestamp;
use projections::common::Refusal;
use thiserror::Error;

/// The requested action on a protection self-test.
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
    /// Refuse the database, and report how many addresses would move.
    Refuse,
    /// Accept the database, since an administrator has confirmed it.
    Accept,
}

/// A country database that every host can fetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GeoDatabase {
    pub file: SharedFile,
    /// When the publisher built the database.
    pub built_at: Timestamp,
}

/// A command that took effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Accepted {
    /// The log entry with the command's events. This host has applied it.
    pub index: LogIndex,
}

/// Why a command did not take effect, or may not have.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SubmitError {
    /// A rule refused the command, so it did not take effect.
    #[error("refused by a rule")]
    Rejected(Refusal),
    /// There is no leader, so the command did not take effect.
    #[error("no leader")]
    NoLeader {
        /// The host that may be leader, if one is known.
        hint: Option<HostId>,
    },
    /// The command may or may not have taken effect. It is safe to submit the same id again.
    #[error("outcome unknown")]
    Unknown,
    /// The command did not take effect because of overload.
    #[error("busy")]
    Busy,
}
