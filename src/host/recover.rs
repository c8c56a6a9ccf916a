//! Offline recovery of one host when the cluster cannot help. Each recovery names the loss and
//! records it in the log.
//!
//! ```text
//!  accept tail loss     the log of a cluster of one host is damaged at its end: cut off the end
//!  force new cluster    the majority is gone for good: this host continues alone, as a new cluster
//!  from state           all hosts are gone: a new host takes the state from a repository
//! ```
//!
//! A running host never does this by itself: at its start it fetches missing entries from the
//! others.

mod alone;
mod replayed;
mod state;
pub mod state_file;
mod tail;

use std::path::{Path, PathBuf};

pub use alone::{Forced, force_new_cluster};
use log_format::disk::DiskError;
use log_format::ids::HostId;
use log_format::recover::RecoverError as LogError;
use log_format::repair::RepairError;
pub use state::{Restored, from_state};
pub use tail::{AcceptedTailLoss, Others, accept_tail_loss, has_unfinished_recovery};
use thiserror::Error;

/// Why a recovery did not happen. The log is unchanged, unless the disk failed.
#[derive(Debug, Error)]
pub enum RecoverError {
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error(transparent)]
    Failed(#[from] anyhow::Error),
}

/// Why a recovery is refused.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum Refusal {
    #[error("{} is in use: stop the host first", .0.display())]
    Running(PathBuf),
    #[error(
        "this host is one of {members}, and the others may have the damaged entries. Start it while it can reach them, so \
         that it fetches the entries; or remove it from the cluster and let it join as a new host; or, if the others are \
         gone for good, add --force-new-cluster"
    )]
    NotAlone {
        /// Number of hosts in the log.
        members: usize,
    },
    #[error("the log is not damaged, so there is no loss to accept")]
    NotDamaged,
    #[error(
        "the log is damaged ({0}). Start the host while it can reach another one, so that it fetches the missing entries; \
         if all others are gone, add --accept-tail-loss, which cuts off the log from there on"
    )]
    Damaged(String),
    #[error("host {0} was removed from the cluster, so it cannot continue that cluster")]
    Removed(HostId),
    /// The state of another cluster cannot be restored on this host.
    #[error("{0}")]
    Unfit(String),
}

impl From<LogError> for RecoverError {
    fn from(error: LogError) -> Self {
        match error {
            LogError::InUse { path } => Self::Refused(Refusal::Running(path)),
            LogError::Corrupt(damage) | LogError::Suspect(damage) => {
                Self::Refused(Refusal::Damaged(damage.to_string()))
            }
            other @ (LogError::Missing { .. }
            | LogError::Exists { .. }
            | LogError::WrongIdentity { .. }
            | LogError::Version { .. }
            | LogError::Options { .. }
            | LogError::Members
            | LogError::Disk(_)) => Self::Failed(other.into()),
        }
    }
}

impl From<RepairError> for RecoverError {
    fn from(error: RepairError) -> Self {
        match error {
            RepairError::Sound => Self::Refused(Refusal::NotDamaged),
            RepairError::Recover(error) => error.into(),
            other @ (RepairError::Stale { .. }
            | RepairError::Entries { .. }
            | RepairError::NotReproduced { .. }
            | RepairError::NothingLeft(_)
            | RepairError::TooManyCopies { .. }
            | RepairError::Disk(_)) => Self::Failed(other.into()),
        }
    }
}

impl From<DiskError> for RecoverError {
    fn from(error: DiskError) -> Self {
        Self::Failed(error.into())
    }
}

/// Appends a suffix to a path.
fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    PathBuf::from(name)
}

#[cfg(test)]
mod tests;
