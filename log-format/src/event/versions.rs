//! The schema in which an event is written, and the level that a cluster needs for it. Both follow
//! from the event's value. See docs/internals/versions.md.

use super::spec_v1::SchemaOne;
use super::{
    Abuse, AttackEvent, BatchAction, BlockScope, ComputeEvent, DenylistEvent, Destination, Event,
    GuestAccess, HostEvent, HostRole, JobKind, Kind, LeftoverKind, MailEvent, MembershipEvent, NoteKind,
    Output, PoolChange, PoolSite, RuleMode, SettingChange, SettingsEvent, SnapshotPurpose, Source, Step,
    StoreKind, Topic, Virtualization, VpsSpec,
};
use crate::codec::{CodecError, ERASED};
use crate::ids::Level;

/// The level of this version. A host stops at an event that it cannot read, so the leader writes an
/// event only once all members have reported its level. All new kinds, schemas and variants of one
/// release share the next level.
pub const LEVEL: Level = Level::new(18);

/// The lowest level of a host with which this version shares a cluster: that of the release before.
/// A leader raises a log to it before it decides anything else, so rules take it for granted.
pub const OLDEST_LEVEL: Level = Level::new(17);

/// What a host below [`OLDEST_LEVEL`] is refused with. The page on upgrades has the same words.
pub const TOO_OLD: &str = "A rolling upgrade works from version 0.3.0 on. With an older version, upgrade to \
    0.3.0 first, or stop all hosts, upgrade them, and start them again.";

/// A behaviour that begins where a log reaches a level. A fold asks for it for ever, because the
/// entries before that must fold as they always did. Rules, plans and tasks ask only for those
/// above [`OLDEST_LEVEL`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Feature {
    /// The webhook's messages wait in the outbox.
    Outbox,
    /// A running container gets a new size of memory at once.
    LiveMemory,
    /// A running machine gets its network's new NAT at once.
    LiveNat,
    /// A move leaves a recovery point on the host that the server has left.
    PointAfterMove,
    /// A repository's dataset goes to another host when its own is removed.
    RepositoryOutlivesHost,
    /// The log records the provider's limits, and what a customer's volumes and tasks take.
    CustomerTerms,
    /// The log records that a test mail was refused.
    RefusedTestMails,
    /// The log records what is known of a repository: its damage, and that it refuses removals.
    RepositoryChecks,
    /// Hosts probe the guests' networks, gateways renew leases, and a failover gives way to a source
    /// that is back.
    GatewayFencing,
    /// A deletion can be undone, a reinstalled machine takes its former place, and the log follows the
    /// hosts' addresses.
    Returns,
    /// Hosts agree on saved states; routine and automatic blocks expire.
    Expiry,
    /// Hosts report the ends of outages, later counts of phones, and what proves a webhook or a
    /// repository's place.
    Observations,
    /// A repository is tidied once a night, and the cluster's backups follow its time zone.
    NightWork,
    /// Forwards and names go where their server's address goes, and the log has the limits of hooks
    /// and the renewals that an authority asks for.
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
    JobsOnlyAdd,
    /// Hosts ask the wire before a server claims an address.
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
    /// Hosts prove the service of a server with a call to its echo.
    TestCalls,
    /// Hosts encrypt their tunnels.
    EncryptedTunnels,
    /// Moves and restore tests know whether a server has answered on the phones' way.
    PhonesWay,
    /// The log has home countries and the formats of trunks, and a burst of calls is stopped.
    TollStops,
    /// A failed update that has changed nothing is not rolled back.
    UnchangedUpdates,
}

impl Feature {
    /// Whether a log of this level has it.
    pub fn is_in(self, level: Level) -> bool {
        let first = match self {
            Self::Outbox => 3,
            Self::LiveMemory | Self::LiveNat => 9,
            Self::PointAfterMove
            | Self::RepositoryOutlivesHost
            | Self::CustomerTerms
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
            | Self::JobsOnlyAdd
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
            | Self::ChosenSettings => 18,
        };
        Level::new(first) <= level
    }
}

impl Kind {
    /// The level that a cluster needs before this schema is written.
    pub fn level_of(self, schema: u16) -> Level {
        let newer_schemas = usize::from(self.schema().saturating_sub(schema));
        self.levels().iter().rev().nth(newer_schemas).map_or(self.level(), |level| Level::new(*level))
    }
}

impl Event {
    /// The schema in which it is written: the oldest one that holds its value. So a new field holds
    /// up only the events that use it while a cluster is upgraded.
    pub fn schema(&self) -> u16 {
        if matches!(self, Self::Erased(_)) {
            return ERASED;
        }
        SchemaOne::of(self).map_or(self.kind().schema(), |_| 1)
    }

    /// The level that every host needs to read it.
    pub fn level(&self) -> Level {
        self.kind().level_of(self.schema()).max(self.level_of_variants().unwrap_or_default())
    }

    /// Encodes the payload in [`Self::schema`].
    pub(crate) fn encode(&self) -> Result<Vec<u8>, CodecError> {
        SchemaOne::of(self).map_or_else(|| self.encode_newest(), |old| old.encode())
    }

    /// The highest level among the variants in it that are younger than its schema.
    #[expect(clippy::wildcard_enum_match_arm, reason = "a test compares all events with golden/levels.txt")]
    fn level_of_variants(&self) -> Option<Level> {
        match self {
            Self::Compute(event) => match &**event {
                ComputeEvent::VpsAdded(added) => added.profile.level(),
                ComputeEvent::ServerRemembered(known) => known.profile.level(),
                ComputeEvent::VpsChanged(changed) => changed.before.level().max(changed.after.level()),
                ComputeEvent::PointKept(kept) => kept.point.profile.level().max(kept.point.keeper.level()),
                ComputeEvent::PartitionTollsSet(set) => set.mode?.level(),
                ComputeEvent::PointLost(lost) => lost.keeper.level(),
                ComputeEvent::PointChecked(checked) => checked.keeper.level(),
                ComputeEvent::JobStarted(started) => started.work.level(),
                ComputeEvent::JobPlanned(planned) => planned.steps.iter().map(|step| step.level()).max(),
                ComputeEvent::JobStepDone(done) => Some(done.step.level()).max(match done.output {
                    Output::Arrived(_) | Output::Cancelled(_) => Some(Level::new(14)),
                    Output::Measured(_) | Output::Fenced(_) => Some(Level::new(16)),
                    Output::Ran(_) | Output::UnpackedExport(_) => Some(Level::new(17)),
                    Output::Reached | Output::Unchanged(_) => Some(Level::new(18)),
                    _ => None,
                }),
                ComputeEvent::BatchOrdered(order) => {
                    (order.work.action == BatchAction::Update).then_some(Level::new(17))
                }
                ComputeEvent::JobStepFailed(failed) => Some(failed.step.level()),
                ComputeEvent::ScheduleDefined(defined) => match defined.schedule.destination {
                    Destination::Site(..) => Some(Level::new(12)),
                    Destination::AnyHost(_) => Some(Level::new(16)),
                    Destination::Host(..) | Destination::Dataset(_) => None,
                },
                ComputeEvent::VpsEntered(entered) => entered.access.level(),
                ComputeEvent::HostSurveyed(surveyed) => {
                    let mut pools = surveyed.survey.iter().flat_map(|survey| &survey.pools);
                    let mut results = surveyed.survey.iter().map(|survey| &survey.virtualization);
                    let has_models = results.any(|result| matches!(result, Virtualization::ActiveUpTo(_)));
                    let has_ceph = pools.any(|pool| pool.kind == StoreKind::Rbd);
                    has_models.then_some(Level::new(17)).or(has_ceph.then_some(Level::new(16)))
                }
                ComputeEvent::LeftoversNoted(noted) => {
                    noted.leftovers.iter().filter_map(|own| own.remains.level()).max()
                }
                ComputeEvent::PacketsFiltered(filtered) => {
                    filtered.packets.iter().any(|packet| packet.is_of_guard()).then_some(Level::new(18))
                }
                ComputeEvent::LeftoverRemoved(removed) => removed.leftover.remains.level(),
                _ => None,
            },
            Self::Attack(AttackEvent::Observed(attack)) => {
                attack.scope.is_at_system().then_some(Level::new(16))
            }
            Self::Attack(AttackEvent::Noted(noted)) => {
                (noted.kind == NoteKind::TooManyPhones).then_some(Level::new(16))
            }
            Self::Denylist(DenylistEvent::AddressBlocked(blocked)) => {
                blocked.scope.is_at_system().then_some(Level::new(16))
            }
            Self::Settings(SettingsEvent::Changed(changed)) => {
                changed.changes.iter().filter_map(SettingChange::level).max()
            }
            Self::Host(HostEvent::Enrolled(enrolled)) => enrolled.role.level(),
            Self::Membership(MembershipEvent::JoinTokenIssued(issued)) => issued.role.level(),
            Self::Mail(event) => match &**event {
                MailEvent::Queued(queued) => queued.topics.iter().filter_map(Topic::level).max(),
                _ => None,
            },
            _ => None,
        }
    }
}

impl VpsSpec {
    /// The highest level among its options and the modes of its rules.
    fn level(&self) -> Option<Level> {
        let of_modes = self.rules.modes.iter().filter_map(|(_, mode)| mode.level());
        self.options.iter().map(|option| option.level()).chain(of_modes).max()
    }
}

impl SettingChange {
    /// The level of a value that is younger than `SettingsChanged`.
    fn level(&self) -> Option<Level> {
        if let Self::RuleMode { mode, .. } = self {
            return mode.level();
        }
        (*self == Self::BlockScope(BlockScope::Servers)).then_some(Level::new(17))
    }
}

impl RuleMode {
    /// The level of a mode that is younger than the events that carry it.
    const fn level(self) -> Option<Level> {
        match self {
            Self::Off | Self::Observe | Self::Enforce => None,
            Self::StopNew => Some(Level::new(18)),
        }
    }
}

impl HostRole {
    /// The level of a role that is younger than the events that carry it.
    const fn level(self) -> Option<Level> {
        match self {
            Self::VoterCapable | Self::SensorOnly => None,
            Self::Witness => Some(Level::new(17)),
        }
    }
}

impl Topic {
    /// The level of a topic that is younger than `MessagesQueued`.
    const fn level(&self) -> Option<Level> {
        match self {
            Self::Attack { .. }
            | Self::Summary { .. }
            | Self::TokenCreated { .. }
            | Self::TokenEnds { .. }
            | Self::Login { .. }
            | Self::Security { .. }
            | Self::ReplicationFailed { .. }
            | Self::ReplicationRecovered { .. }
            | Self::Incident { .. }
            | Self::FirewallFailing { .. } => None,
            Self::Abuse { kind: Abuse::TooManyPhones, .. }
            | Self::ForgottenLines { .. }
            | Self::PartitionAlerts { .. } => Some(Level::new(16)),
            Self::Abuse { .. } => Some(Level::new(6)),
            Self::Alerts { .. } => Some(Level::new(10)),
            Self::PartitionAttack { .. } | Self::PartitionSummary { .. } => Some(Level::new(13)),
        }
    }
}

impl GuestAccess {
    /// The level of a kind of access that is younger than `VpsEntered`.
    const fn level(&self) -> Option<Level> {
        match self {
            Self::Command { .. }
            | Self::Shell { .. }
            | Self::Output
            | Self::Download { .. }
            | Self::Upload { .. } => None,
            Self::Export(_) => Some(Level::new(12)),
            Self::Console => Some(Level::new(13)),
            Self::Screen | Self::Password => Some(Level::new(14)),
        }
    }
}

impl Step {
    const fn level(self) -> Level {
        Level::new(match self {
            Self::MakePool
            | Self::Snapshot
            | Self::Send
            | Self::Stop
            | Self::LastSnapshot
            | Self::LastSend
            | Self::MakeVolume
            | Self::Try
            | Self::Wipe => 4,
            Self::CheckTarget
            | Self::SecondSnapshot
            | Self::SecondSend
            | Self::RecheckTarget
            | Self::Start
            | Self::StopAtTarget => 5,
            Self::Unpack | Self::ReplaceVolume | Self::RecoverVolume => 8,
            Self::ChangePool => 9,
            Self::AwaitIdle => 11,
            Self::Receive
            | Self::AdoptPool
            | Self::Upload
            | Self::Tidy
            | Self::SendToSite
            | Self::Fetch
            | Self::LastFetch => 12,
            Self::CheckHardware | Self::Migrate | Self::CheckArrival => 14,
            Self::Fence | Self::Attach | Self::Detach => 16,
            Self::AwaitIdleAgain | Self::RunCommand | Self::AwaitService | Self::AwaitRollback => 17,
            Self::CheckService => 18,
        })
    }
}

impl LeftoverKind {
    const fn level(self) -> Option<Level> {
        match self {
            Self::Volume(_) | Self::Diverged(..) | Self::Snapshot(_) => None,
            Self::Attachment(_) | Self::SecondVolume(_) | Self::Image(..) => Some(Level::new(16)),
        }
    }
}

impl SnapshotPurpose {
    /// The level of a purpose that is younger than the events that carry it.
    const fn level(&self) -> Option<Level> {
        match self {
            Self::Replica(_) | Self::Backup(_) | Self::Base(_) | Self::Diverged => None,
            Self::Labelled(_) => Some(Level::new(8)),
            Self::SentToSite(_) | Self::FromSite(_) => Some(Level::new(12)),
            Self::Deleted => Some(Level::new(17)),
        }
    }
}

impl JobKind {
    /// The level of a kind of job that is younger than `JobStarted`.
    const fn level(&self) -> Option<Level> {
        match self {
            Self::MakePool { kind: StoreKind::Rbd, .. } | Self::MakePool { site: PoolSite::Ceph(_), .. } => {
                Some(Level::new(16))
            }
            Self::MakePool { .. }
            | Self::Create { source: Source::Template(_) | Source::Image(_), .. }
            | Self::Clone { .. }
            | Self::Restore { .. }
            | Self::Delete
            | Self::Move { .. }
            | Self::Takeover { .. }
            | Self::Drill { .. } => None,
            Self::Copy { keeper, .. } => keeper.level(),
            Self::Create { source: Source::Added(_), .. }
            | Self::AddImage { .. }
            | Self::Snapshot { .. }
            | Self::Rollback { .. }
            | Self::Restart => Some(Level::new(8)),
            Self::ChangePool(PoolChange::Grow(_) | PoolChange::Remove) => Some(Level::new(9)),
            Self::ChangePool(PoolChange::Scrub | PoolChange::Replace { .. }) => Some(Level::new(17)),
            Self::Stop { .. } => Some(Level::new(11)),
            Self::Update { .. } => Some(Level::new(17)),
            Self::Import | Self::AdoptPool(_) | Self::Tidy(_) => Some(Level::new(12)),
        }
    }
}
