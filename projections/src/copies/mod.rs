//! Snapshots, recovery points and backups, and the schedules that make them.
//!
//! A schedule (a *job* in the manual) starts a *run* at each of its times, called *slots*. The run
//! copies each selected server, in a task or as a *routine copy* without one. Every snapshot is
//! listed as a `RecoveryPoint`, whose purpose says why it is kept. A *base* is the snapshot that
//! the source keeps so that the next copy can be incremental. *Data left behind* is a snapshot of a
//! volume on a server's former host, which stays for a person to examine.

pub(crate) mod alerts;
mod backup_tests;
mod choices;
mod command;
mod concurrency;
mod defaults;
mod effective_defaults;
pub(crate) mod event_text;
mod following;
mod freshness;
mod gap_words;
mod kept;
mod left_behind;
mod nics;
mod older_disks;
mod on_request;
mod orphans;
mod outdated;
mod owners;
mod points;
mod protection;
mod rate;
mod reachability;
mod repositories;
mod repository_checks;
mod restore_tests;
mod retention;
mod routine;
mod routine_state;
mod run_state;
mod runs;
mod schedule_fold;
mod schedule_state;
mod schedules;
mod site_points;
mod sites;
mod slots;
mod snapshots;
mod state;
mod steps;
mod targets;

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{Dataset, Defaults, ServerSpec};
use log_format::ids::{HostId, RecoveryPointId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use self::choices::Choices;
use self::kept::{KeptServers, RememberedSettings};
use self::points::PointChanges;
use self::routine_state::Routines;
use self::state::Deleted;
use crate::inventory::{self, Inventory};
use crate::networks::{self, Networks};
use crate::sites::Sites;

pub use command::{DefaultsChange, ScheduleDefinition};
pub use defaults::DEFAULT_POINTS_KEPT;
pub use effective_defaults::{DEFAULT_BACKUPS, DEFAULT_COPIES};
pub use freshness::site_of;
pub(crate) use freshness::{is_in_the_future, is_late};
pub(crate) use gap_words::gap_text;
pub use kept::KeptServer;
pub use protection::ProtectionGap;
pub use rate::{SLOW_LINK_MBPS, describe_bottleneck, link_mbps, mbps};
pub use repositories::check_repository_location;
pub(crate) use routine::MAX_RESULTS_PER_REPORT;
pub(crate) use routine_state::BASE_SNAPSHOTS_PER_TARGET;
pub use routine_state::Routine;
pub use run_state::{Run, RunState, Tally};
pub use schedule_state::ScheduleState;
pub(crate) use schedules::{MAX_KEPT_POINTS, MAX_SCHEDULES};
pub use site_points::{MAX_OFFERS, quota_text};
pub use slots::{MIN_CYCLE_WITH_START_TIME, Slots};
pub(crate) use snapshots::{MAX_SNAPSHOTS, failed_rollback_outcome, temporary_snapshots_of};
pub use state::{RecoveryPointFacts, RepositoryChecks, RepositoryState, RestoreTestResult};

/// The part of the state that only this folder reads and changes directly.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct State {
    /// The deleted servers that still have snapshots.
    deleted: BTreeMap<ServerId, Deleted>,
    #[serde(rename = "kept")]
    kept_servers: KeptServers,
    #[serde(rename = "terms")]
    remembered: RememberedSettings,
    /// The settings for each volume that a host has yet to keep as data left behind, under the id
    /// that its snapshot gets. They outlast the server.
    abandoned: BTreeMap<RecoveryPointId, (ServerId, ServerSpec)>,
    /// The order, size and last check of each snapshot; copies in several pools share one entry.
    facts: BTreeMap<RecoveryPointId, RecoveryPointFacts>,
    datasets: BTreeMap<String, Dataset>,
    /// The datasets defined after retention by time was introduced. Their retention is a deliberate
    /// choice.
    #[serde(default)]
    meant_retentions: BTreeSet<String>,
    /// The repositories of the datasets that have one, under the keys of `datasets`.
    repositories: BTreeMap<String, RepositoryState>,
    plans: BTreeMap<String, ScheduleState>,
    defaults: Option<Defaults>,
    /// When the default interval between restore tests last changed.
    #[serde(rename = "proof_cycle_set_at")]
    restore_test_cycle_set_at: Timestamp,
    /// Until when each host rests after a restore test.
    rests_until: BTreeMap<HostId, Timestamp>,
    routines: Routines,
    /// When the cluster was recovered from the state of a lost cluster.
    #[serde(default)]
    recovered_at: Timestamp,
    #[serde(default)]
    choices: Choices,
    #[serde(skip)]
    point_changes: PointChanges,
}

/// Answers questions from this subject's state, and from the subjects that it builds on.
#[derive(Debug, Clone, Copy)]
pub struct Copies<'a> {
    state: &'a State,
    networks: Networks<'a>,
}

/// Applies events to this subject's state, and to the subjects that it builds on.
pub(crate) struct Fold<'a> {
    state: &'a mut State,
    networks: networks::Fold<'a>,
}

/// Decides this subject's commands.
#[derive(Clone, Copy)]
pub(crate) struct Rules<'a> {
    pub(crate) base: &'a inventory::Rules<'a>,
    pub(crate) copies: Copies<'a>,
}

impl<'a> Copies<'a> {
    pub(crate) fn new(state: &'a State, networks: Networks<'a>) -> Self {
        Self { state, networks }
    }

    pub fn inventory(self) -> &'a Inventory {
        self.networks.inventory()
    }

    pub fn sites(self) -> Sites<'a> {
        self.networks.sites()
    }

    pub fn networks(self) -> Networks<'a> {
        self.networks
    }
}

impl<'a> Fold<'a> {
    pub(crate) fn new(state: &'a mut State, networks: networks::Fold<'a>) -> Self {
        Self { state, networks }
    }

    pub(crate) fn copies(&self) -> Copies<'_> {
        Copies::new(self.state, self.networks())
    }

    pub(crate) fn inventory(&self) -> &Inventory {
        self.networks.inventory()
    }

    pub(crate) fn inventory_mut(&mut self) -> &mut Inventory {
        self.networks.inventory_mut()
    }

    pub(crate) fn sites(&self) -> Sites<'_> {
        self.networks.sites()
    }

    pub(crate) fn sites_mut(&mut self) -> &mut crate::sites::Fold<'a> {
        self.networks.sites_mut()
    }

    pub(crate) fn networks(&self) -> Networks<'_> {
        self.networks.networks()
    }

    pub(crate) fn networks_mut(&mut self) -> &mut networks::Fold<'a> {
        &mut self.networks
    }
}

impl<'a> Rules<'a> {
    pub(crate) fn copies(self) -> Copies<'a> {
        self.copies
    }

    pub(crate) fn inventory(self) -> &'a Inventory {
        self.copies.inventory()
    }

    pub(crate) fn sites(self) -> Sites<'a> {
        self.copies.sites()
    }

    pub(crate) fn site_rules(self) -> crate::sites::Rules<'a> {
        crate::sites::Rules {
            base: self.base,
            sites: self.sites(),
        }
    }

    pub(crate) fn networks(self) -> Networks<'a> {
        self.copies.networks()
    }

    pub(crate) fn network_rules(self) -> networks::Rules<'a> {
        networks::Rules {
            base: self.base,
            networks: self.networks(),
        }
    }
}
