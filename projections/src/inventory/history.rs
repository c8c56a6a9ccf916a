//! What a server's record says about its copies: its ancestry, the times of its restore tests, and
//! the defaults that apply to it. The subject `copies` keeps these up to date.

use std::time::Duration;

use log_format::event::FailoverMode;
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::server::Server;

pub(crate) const DAY: Duration = Duration::from_secs(86_400);

/// The delay before a first restore test, so that it does not disturb a setup or a recovery.
const FIRST_DELAY: Duration = Duration::from_secs(3_600);

/// The server from which a server was restored, and whether it ever had schedules and copies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct History {
    /// The id that the server had before any restore.
    pub(crate) original: ServerId,
    /// The first server that had this one's data, before any restore or import.
    pub(crate) ancestor: ServerId,
    /// The server from whose backup this one was restored, if this one can replace it.
    pub(crate) restored_from: Option<ServerId>,
    #[serde(rename = "had_job")]
    pub(crate) had_schedule: bool,
    pub(crate) had_replica: bool,
    pub(crate) had_backup: bool,
}

/// When a server's backups in one dataset, or a repository, were last tested.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename = "Proofs")]
pub struct TestTimes {
    /// Since when there has been something to test.
    pub(crate) since: Timestamp,
    pub(crate) tried_at: Option<Timestamp>,
    #[serde(rename = "proven_at")]
    pub passed_at: Option<Timestamp>,
}

/// The protection that follows from the defaults and a server's own settings. The jobs may not
/// exist yet.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename = "Safety")]
pub struct EffectiveDefaults {
    /// The job that replicates the server to another host, and the minutes between two copies.
    pub copies: Option<(String, u16)>,
    /// The failover mode, unless the server's own setting overrides it.
    pub failover: FailoverMode,
    /// The job that backs the server up.
    pub backups: Option<String>,
}

impl TestTimes {
    pub(crate) fn due_at(&self, cycle: Duration) -> Timestamp {
        self.passed_at
            .map_or(self.since.after(cycle.min(FIRST_DELAY)), |at| {
                at.after(cycle)
            })
    }

    /// When the next attempt is due. A failed attempt is repeated after a day.
    pub(crate) fn next_attempt(&self, cycle: Duration) -> Timestamp {
        let has_failed = self.passed_at < self.tried_at;
        let failed_at = if has_failed { self.tried_at } else { None };
        failed_at.map_or_else(|| self.due_at(cycle), |at| at.after(cycle.min(DAY)))
    }
}

impl Server {
    /// When one of the server's backups was last restored and booted.
    pub fn backup_tested_at(&self) -> Option<Timestamp> {
        self.backup_tests
            .values()
            .filter_map(|times| times.passed_at)
            .max()
    }
}

impl History {
    pub(crate) const fn new(id: ServerId) -> Self {
        Self {
            original: id,
            ancestor: id,
            restored_from: None,
            had_schedule: false,
            had_replica: false,
            had_backup: false,
        }
    }

    pub(crate) fn inherit_protection_from(&mut self, predecessor: Self) {
        self.had_schedule |= predecessor.had_schedule;
        self.had_replica |= predecessor.had_replica;
    }
}

impl EffectiveDefaults {
    pub(crate) fn copy_schedule(&self) -> Option<&String> {
        self.copies.as_ref().map(|(schedule, _)| schedule)
    }

    pub(crate) fn has_schedule(&self, name: &String) -> bool {
        self.copy_schedule() == Some(name) || self.backups.as_ref() == Some(name)
    }
}
