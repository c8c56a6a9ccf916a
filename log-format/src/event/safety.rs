//! Settings for replication, failover and backups: the cluster's defaults, and a server's own.

use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{FailoverMode, Fields, ListFields};
use crate::ids::ServerId;

const MINUTES_PER_DAY: u16 = 24 * 60;

/// How often a server is copied to another host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename = "CopyEvery")]
pub enum ReplicationInterval {
    /// As the cluster's defaults say.
    #[default]
    Default,
    /// Only by a job that names a target.
    Off,
    /// At this interval, in minutes.
    Minutes(u16),
}

impl ReplicationInterval {
    /// Reads `default`, `off`, or a time such as `5m` or `1h`.
    pub fn parse(text: &str) -> Option<Self> {
        let minutes_in_unit = |unit, minutes_per_unit: u16| {
            text.strip_suffix(unit)?
                .parse::<u16>()
                .ok()?
                .checked_mul(minutes_per_unit)
        };
        match text {
            "default" => Some(Self::Default),
            "off" => Some(Self::Off),
            _ => minutes_in_unit('m', 1)
                .or_else(|| minutes_in_unit('h', 60))
                .or_else(|| minutes_in_unit('d', MINUTES_PER_DAY))
                .map(Self::Minutes),
        }
    }
}

impl Display for ReplicationInterval {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Default => out.write_str("default"),
            Self::Off => out.write_str("off"),
            Self::Minutes(minutes @ 2_880..) if minutes.is_multiple_of(MINUTES_PER_DAY) => {
                write!(out, "{}d", minutes / MINUTES_PER_DAY)
            }
            Self::Minutes(minutes @ 60..) if minutes.is_multiple_of(60) => {
                write!(out, "{}h", minutes / 60)
            }
            Self::Minutes(minutes) => write!(out, "{minutes}m"),
        }
    }
}

named! {
    /// Whether a server fails over.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
    pub enum OwnFailover {
        /// As its job says, or else the cluster's defaults.
        #[default]
        Default = "default",
        /// The cluster takes the server over automatically.
        Automatic = "automatic",
        /// A user starts the takeover.
        Manual = "manual",
    }
}

impl OwnFailover {
    /// The corresponding mode; `None` for the default.
    pub const fn mode(self) -> Option<FailoverMode> {
        match self {
            Self::Default => None,
            Self::Automatic => Some(FailoverMode::Automatic),
            Self::Manual => Some(FailoverMode::Manual),
        }
    }
}

impl Display for OwnFailover {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(self.name())
    }
}

/// Where a server is backed up every day.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename = "BackupTo")]
pub enum BackupTarget {
    /// As the cluster's defaults say. In the defaults themselves: not chosen yet.
    #[default]
    Default,
    /// Only by a job of its own.
    Off,
    /// In the dataset with this name.
    Dataset(String),
}

impl BackupTarget {
    /// Reads `default`, `off`, or the name of a dataset.
    pub fn parse(text: &str) -> Self {
        match text {
            "default" => Self::Default,
            "off" => Self::Off,
            name => Self::Dataset(name.to_owned()),
        }
    }

    /// The dataset's name, if one is chosen.
    pub const fn dataset(&self) -> Option<&String> {
        if let Self::Dataset(name) = self {
            Some(name)
        } else {
            None
        }
    }
}

impl Display for BackupTarget {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Default => "default",
            Self::Off => "off",
            Self::Dataset(name) => name,
        })
    }
}

/// Other servers that an option names, sorted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct OtherServers(pub Vec<ServerId>);

impl OtherServers {
    /// The most servers that an option names.
    pub const MAX: usize = 16;
}

impl Display for OtherServers {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(&Vec::from_iter(self.0.iter().map(ServerId::to_string)).join("+"))
    }
}

/// What a server gets unless its own settings or a job say otherwise.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Defaults {
    /// The minutes between two copies to another host; `None`: there are none.
    pub copy_minutes: Option<u16>,
    /// Who takes a server over when its host is down.
    pub failover: FailoverMode,
    /// Where servers are backed up every day.
    pub backup: BackupTarget,
    /// The minutes between two restore tests of a server's backups; `None`: there are none, and no
    /// repository is checked.
    #[serde(rename = "proof_minutes")]
    pub restore_test_minutes: Option<u16>,
}

impl Defaults {
    /// The minutes between two copies in a new cluster.
    pub const COPY_MINUTES: u16 = 5;
    /// The defaults of a new cluster.
    pub const NEW_CLUSTER: Self = Self {
        copy_minutes: Some(Self::COPY_MINUTES),
        failover: FailoverMode::Automatic,
        backup: BackupTarget::Default,
        restore_test_minutes: Some(30 * MINUTES_PER_DAY),
    };

    /// How often backups get a restore test.
    pub fn restore_test_every(&self) -> ReplicationInterval {
        self.restore_test_minutes
            .map_or(ReplicationInterval::Off, ReplicationInterval::Minutes)
    }

    /// How often servers are copied.
    pub fn copy_every(&self) -> ReplicationInterval {
        self.copy_minutes
            .map_or(ReplicationInterval::Off, ReplicationInterval::Minutes)
    }
}

/// The cluster's defaults have changed, and with them the jobs that follow them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct DefaultsSet {
    #[field(with = list_defaults)]
    pub defaults: Defaults,
}

fn list_defaults(defaults: &Defaults, out: &mut Fields) {
    out.word("copy_every", defaults.copy_every());
    out.word("failover", defaults.failover.name());
    out.string("backup", &defaults.backup.to_string());
    out.word("prove_every", defaults.restore_test_every());
}

/// A job follows the cluster's defaults, or no longer does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct DefaultsFollowed {
    /// The job's name.
    pub schedule: String,
    #[field(name = "follows")]
    pub is_following: bool,
}

/// The choices that were made before the state recorded them, as the leader has found them in the
/// log. An upgrade leaves these settings as they are.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
pub struct ChoicesFound {
    /// Whether the scope of blocks was set.
    #[field(name = "block_scope")]
    pub has_block_scope: bool,
    /// The servers for which a user has set `restart_when_silent`, at most [`Self::MAX_SERVERS`].
    pub servers: Vec<ServerId>,
}

impl ChoicesFound {
    /// The most servers in one event.
    pub const MAX_SERVERS: usize = 1_000;
}
