//! What a host reports about itself with every ping. It is in no log; the node, the process and the
//! API share these types.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use log_format::event::{Country, FileDigest, TestOutcome};
use log_format::ids::{HostId, Level, LogIndex};
use log_format::time::Timestamp;

use crate::common::AlertKind;

/// What a host reports about itself.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct HostStatus {
    /// Palisade's version; empty if the host has not reported yet.
    pub version: String,
    /// The kernel's release.
    pub kernel: String,
    /// The log index up to which the host's kernel agrees with the log.
    pub enforced: LogIndex,
    pub firewall: FirewallStatus,
    pub sensor: SensorStatus,
    /// The state of HEP mirroring; `None` if the host does not receive HEP.
    pub reports: Option<ReportsStatus>,
    /// How soon the host drops attackers that it sees itself; `None` if it has dropped none since
    /// its start.
    pub drop_delay: Option<DropDelay>,
    pub geo: GeoStatus,
    /// Whether the host's disk has space for the log.
    pub disk: DiskState,
    /// SHA-256 of the key of the CA that signed the host's certificate.
    pub authority: Option<[u8; 32]>,
    /// Which kinds of events the host can read.
    pub level: Level,
    pub is_disk_filling: bool,
    /// Whether the renewal of the host's leases has been overdue for some seconds.
    pub misses_renewals: bool,
    pub dangers: Vec<Danger>,
}

/// A problem that only an administrator can fix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Danger {
    /// The affected host, which may differ from the one that noticed the danger.
    pub host: HostId,
    /// The kind of alert that the danger causes.
    pub kind: AlertKind,
    /// What is wrong.
    pub trouble: String,
    /// What to do; empty if `trouble` already says so.
    pub remedy: String,
}

impl Danger {
    /// The maximum number of dangers that one host reports: one about each other member, and its
    /// own.
    pub const MAX_PER_HOST: usize = 40;

    /// The problem, followed by the remedy.
    pub fn detail(&self) -> String {
        if self.remedy.is_empty() {
            self.trouble.clone()
        } else {
            format!("{}. {}", self.trouble, self.remedy)
        }
    }
}

/// What a host's firewall does.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FirewallStatus {
    /// Whether blocks reach the kernel.
    pub mode: FirewallMode,
    /// The reason for the mode, as a sentence; may be empty.
    pub reason: String,
    /// The number of provisional blocks in force.
    pub provisional: u64,
}

/// Whether a host's blocks reach its kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum FirewallMode {
    /// Switched off in the start-up configuration.
    #[default]
    Off,
    /// Blocked addresses are dropped.
    Enforcing,
    /// Nothing is dropped, on purpose or because a privilege is missing.
    WatchOnly,
    /// The kernel refused the last change.
    Failing,
}

impl FirewallMode {
    /// The name in API, console and command line. A firewall that is off is shown as watching only.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Enforcing => "enforcing",
            Self::Off | Self::WatchOnly => "watch-only",
            Self::Failing => "failing",
        }
    }
}

/// What a host's sensor has counted since its start.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SensorStatus {
    /// Where packets come from: an interface or a file.
    pub source: String,
    /// The number of packets seen.
    pub packets: u64,
    /// The number of packets that were SIP messages.
    pub sip_messages: u64,
    /// Packets that looked like SIP and could not be read.
    pub malformed: u64,
    /// Packets and observations dropped for overload.
    pub dropped: u64,
}

/// The reports that telephone systems have sent to a host over HEP since its start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportsStatus {
    pub listen: SocketAddr,
    /// The number of accepted reports.
    pub received: u64,
    /// When the last report arrived.
    pub last_at: Option<Timestamp>,
    /// Systems with recent reports of requests over a connection. Another host may see their
    /// packets.
    pub systems: Vec<IpAddr>,
}

impl ReportsStatus {
    /// Maximum number of systems that a host lists.
    pub const MAX_SYSTEMS: usize = 256;
}

/// Upper bounds for the time from the packet that triggered a rule until the kernel dropped its
/// source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DropDelay {
    pub p50: Duration,
    pub p99: Duration,
}

/// The state of a host's GeoIP lookups.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GeoStatus {
    /// The database in use, and when its publisher built it. With `None`, no country is known.
    pub database: Option<(FileDigest, Timestamp)>,
    /// Why the host does not use the database that the cluster chose; empty if it does.
    pub problem: String,
    /// The number of sources that recently registered at the host's telephone systems, by country.
    pub registered: BTreeMap<Country, u32>,
}

/// Whether a host's disk has space for the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum DiskState {
    #[default]
    Ample,
    /// The disk is nearly full, so a leader accepts only necessary commands.
    Low,
}

/// Whether a host answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    /// The host's pings arrive.
    Active,
    /// No ping arrived for fifteen seconds.
    Inactive,
    /// No ping arrives, and the host that answers has no leader or started a moment ago.
    Unknown,
}

impl Presence {
    /// The name in API, console and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Inactive => "inactive",
            Self::Unknown => "unknown",
        }
    }
}

/// A host's test of its own protection.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ProtectionTest {
    pub is_running: bool,
    /// When the test began; `None` if there was none since the host's start.
    pub started: Option<Timestamp>,
    /// The host that sends the test requests.
    pub tester: Option<HostId>,
    /// Why the test ended early; empty if it did not.
    pub failure: String,
    /// The systems whose test has finished.
    pub systems: Vec<TestedSystem>,
}

/// One telephone system of a test.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TestedSystem {
    pub system: SocketAddr,
    /// The result; `None` if the system's packets do not pass this host, so that another host
    /// protects it.
    pub outcome: Option<TestOutcome>,
    /// What an administrator needs to know beside the outcome.
    pub detail: String,
}
