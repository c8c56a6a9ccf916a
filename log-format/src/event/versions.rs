//! The level that a cluster needs for an event, which follows from the event's value. See
//! docs/internals/versions.md.

use super::{
    ComputeEvent, Event, Output, RuleMode, ServerSpec, SettingChange, SettingsEvent, Step,
};
use crate::codec::ERASED;
use crate::ids::Level;

/// The level of this version. A host stops at an event that it cannot read, so the leader writes an
/// event only once all members have reported its level. All new kinds, schemas and variants of one
/// release share the next level.
pub const LEVEL: Level = Level::new(18);

/// The lowest level of a host that can share a cluster with this version: that of the previous
/// release. A leader raises the log to this level before it decides anything else, so rules can
/// assume it.
pub const OLDEST_LEVEL: Level = Level::new(17);

/// The error message for a host below [`OLDEST_LEVEL`]. The page on upgrades has the same words.
pub const TOO_OLD: &str = "A rolling upgrade works from version 0.3.0 on. With an older version, upgrade to \
    0.3.0 first, or stop all hosts, upgrade them, and start them again.";

/// A behaviour that begins when a log reaches a level. The code that applies events must check for
/// it for ever, because earlier entries must have the same effect as they always had. Rules, plans
/// and tasks check only for features above [`OLDEST_LEVEL`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Feature {
    /// A running container gets a new size of memory at once.
    LiveMemory,
    /// A running machine gets its network's new NAT at once.
    LiveNat,
    /// A move leaves a recovery point on the host that the server has left.
    PointAfterMove,
    /// A repository's dataset goes to another host when its own is removed.
    RepositoryOutlivesHost,
    /// The log records the provider's limits, and what a customer's volumes and tasks take.
    CustomerLimits,
    /// The log records that a test mail was refused.
    RefusedTestMails,
    /// The log records what is known of a repository: its damage, and that it refuses removals.
    RepositoryChecks,
    /// Hosts probe the guests' networks, gateways renew leases, and a failover gives way to a
    /// source that is back.
    GatewayFencing,
    /// A deletion can be undone, a reinstalled machine replaces its former host, and the log tracks
    /// the hosts' addresses.
    Returns,
    /// Hosts agree on saved states; routine and automatic blocks expire.
    Expiry,
    /// Hosts report the ends of outages, later counts of phones, the tests of a webhook, and where
    /// a repository is mounted.
    Observations,
    /// A repository is tidied once a night, and the cluster's backups follow its time zone.
    NightWork,
    /// Forwards and names follow their server's address, and the log records the limits of hooks
    /// and the renewals that a CA asks for.
    Reachability,
    /// A takeover sends the last changes, and a disk that has gone back in time displaces nothing.
    NewerDataWins,
    /// Backups are kept by their age, and those of a deleted server expire.
    RetentionByTime,
    /// A recovered cluster resumes its jobs.
    WholeState,
    /// An undo brings back all that a removal has taken.
    WholeUndo,
    /// A customer's new server has a disk limit, and kept data stays until its date.
    ReservedRoom,
    /// Jobs only add protection, and only a server that fails over by itself has a lease.
    SchedulesOnlyAdd,
    /// Hosts probe the network before a server claims an address.
    AddressProbes,
    /// Restarts and moves wait for a gap between calls, and a cancelled failover changes nothing.
    CallsSpared,
    /// A certificate whose key has left its server is replaced and revoked.
    Revocation,
    /// The log records who chose a setting, and an upgrade applies the defaults to the others.
    ChosenSettings,
    /// Guests reach the hosts, and private networks through NAT, only where that is opened.
    GuardedHosts,
    /// Servers have rules for their inbound ports, and the telephone templates begin closed.
    InboundPorts,
    /// Hosts test the service of a server with a call to its echo.
    TestCalls,
    /// Hosts encrypt their tunnels.
    EncryptedTunnels,
    /// Moves and restore tests know whether a server has answered on the route that phones use.
    PhonesWay,
    /// The log has home countries and the formats of trunks, and a burst of calls is stopped.
    TollStops,
    /// A failed update that has changed nothing is not rolled back.
    UnchangedUpdates,
    /// An edit of a fence or a route conflicts only with edits of the same network.
    EditsByNetwork,
}

impl Feature {
    /// Whether a log of this level has the feature.
    pub fn is_enabled_at(self, level: Level) -> bool {
        let first_level = match self {
            Self::LiveMemory | Self::LiveNat => 9,
            Self::PointAfterMove
            | Self::RepositoryOutlivesHost
            | Self::CustomerLimits
            | Self::RepositoryChecks => 16,
            Self::GatewayFencing
            | Self::Returns
            | Self::Expiry
            | Self::Observations
            | Self::NightWork
            | Self::Reachability => 17,
            Self::NewerDataWins
            | Self::RetentionByTime
            | Self::RefusedTestMails
            | Self::WholeState
            | Self::WholeUndo
            | Self::ReservedRoom
            | Self::SchedulesOnlyAdd
            | Self::AddressProbes
            | Self::Revocation
            | Self::CallsSpared
            | Self::GuardedHosts
            | Self::InboundPorts
            | Self::TestCalls
            | Self::EncryptedTunnels
            | Self::PhonesWay
            | Self::TollStops
            | Self::UnchangedUpdates
            | Self::EditsByNetwork
            | Self::ChosenSettings => 18,
        };
        Level::new(first_level) <= level
    }
}

impl Event {
    /// The schema in which the event is written: the newest one of its kind, unless it is erased.
    pub fn schema(&self) -> u16 {
        if matches!(self, Self::Erased(_)) {
            ERASED
        } else {
            self.kind().schema()
        }
    }

    /// The level that every host needs to read the event. It is exact only above [`OLDEST_LEVEL`],
    /// which every host has.
    pub fn level(&self) -> Level {
        self.kind()
            .level()
            .max(self.level_of_variants().unwrap_or_default())
    }

    /// The highest level among the event's variants that were added after its schema.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "a test compares all events with golden/levels.txt"
    )]
    fn level_of_variants(&self) -> Option<Level> {
        match self {
            Self::Compute(event) => match &**event {
                ComputeEvent::ServerAdded(added) => added.profile.level(),
                ComputeEvent::ServerRemembered(known) => known.profile.level(),
                ComputeEvent::ServerChanged(changed) => {
                    changed.before.level().max(changed.after.level())
                }
                ComputeEvent::RecoveryPointKept(kept) => kept.point.profile.level(),
                ComputeEvent::CustomerTollFraudSet(set) => set.mode?.level(),
                ComputeEvent::TaskPlanned(planned) => {
                    planned.steps.iter().filter_map(|step| step.level()).max()
                }
                ComputeEvent::TaskStepDone(done) => done.step.level().max(done.output.level()),
                ComputeEvent::TaskStepFailed(failed) => failed.step.level(),
                ComputeEvent::PacketsFiltered(filtered) => filtered
                    .packets
                    .iter()
                    .any(|packet| packet.is_caught_by_host_rules())
                    .then_some(Level::new(18)),
                _ => None,
            },
            Self::Settings(SettingsEvent::Changed(changed)) => changed
                .changes
                .iter()
                .filter_map(SettingChange::level)
                .max(),
            _ => None,
        }
    }
}

impl ServerSpec {
    /// The highest level among the server's options and the modes of its rules.
    fn level(&self) -> Option<Level> {
        let mode_levels = self.rules.modes.iter().filter_map(|(_, mode)| mode.level());
        self.options
            .iter()
            .map(|option| option.level())
            .chain(mode_levels)
            .max()
    }
}

impl SettingChange {
    /// The level of a value that was added after `SettingsChanged`.
    fn level(&self) -> Option<Level> {
        let Self::RuleMode { mode, .. } = self else {
            return None;
        };
        mode.level()
    }
}

impl RuleMode {
    /// The level of a mode that was added after the events that carry it.
    fn level(self) -> Option<Level> {
        (self == Self::StopNew).then_some(Level::new(18))
    }
}

impl Step {
    /// The level of a step that was added after the events that carry it.
    fn level(self) -> Option<Level> {
        (self == Self::CheckService).then_some(Level::new(18))
    }
}

impl Output {
    /// The level of a result that was added after `TaskStepDone`.
    fn level(&self) -> Option<Level> {
        matches!(self, Self::Reached | Self::Unchanged(_)).then_some(Level::new(18))
    }
}
