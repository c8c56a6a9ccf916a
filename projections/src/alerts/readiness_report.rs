//! The answer to "would we survive?": for each host, for the backups, and for the alerts.

mod memory;
mod words;

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{
    BackupExclusion, HostFault, RecoveryPoint, ServerNetwork, SnapshotPurpose,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;

use super::hosting::{Hosting, hosts_for_servers};
use crate::cluster::cluster_view::ClusterView;
use crate::copies::is_late;
use crate::failover::{FailoverHold, MajorityReason, ManualReason, Survival};
use crate::inventory::Server;
use crate::mail::Channel;
use crate::model::Compute;
use crate::networks::AddressFailover;

pub use self::memory::{HostMemory, MemoryInUse};

/// With fewer voters, the cluster has no leases and does not survive the loss of its first host.
const VOTERS_FOR_FAILOVER: usize = 3;

/// A reason why the cluster would not survive a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum GapKind {
    /// No other host has a pool for a server's copies.
    NoOtherHost,
    /// Phones do not reach the hosts that could take a server over.
    StandbyUnreached,
    /// The hosts with a VM's data have no KVM, or lack its processor model.
    StandbyUnfit,
    /// No other host can use a server's shared pool.
    PoolNotShared,
    /// No job copies a server to another host.
    NotReplicated,
    /// A job copies the server, but no other host could start it yet.
    NoReplica,
    /// The cluster has fewer than three hosts that vote.
    TooFewHosts,
    /// Another host is out of service, so that the rest would have no majority.
    NoMajority,
    /// The server's failover is not automatic.
    Manual,
    /// The server's host gives it no lease.
    NoLease,
    /// The server's recovery point is too old, or predates a replacement of its data.
    OldReplica,
    /// The hosts with the server's recovery points lack the capacity to run it.
    NoRoom,
    /// The server's failover would be held because of recent events.
    Held,
    /// The server's address would not follow it to another host.
    AddressStays,
    /// The server's forwards are at an address of a host, and end with that host.
    ForwardAtHost,
    /// The server's host has more addresses than the provider behind a hook switches in an hour.
    HookLimit,
    /// The server is not apart from another one, or together with one, as its settings ask.
    Misplaced,
    /// No job backs the server up.
    NotBackedUp,
    /// A job backs the server up, but it has no backup, or none that is fresh.
    NoFreshBackup,
    /// The server's backups would be lost with the cluster.
    BackupInside,
    /// The server's backups get no restore tests.
    NotRestoreTested,
    /// A restore test of the server's backups is late.
    RestoreTestLate,
    /// A restore test has failed, or the repository with the server's backups is damaged.
    RestoreTestFailed,
    /// There is neither a mail server nor a webhook.
    NoMailServer,
    /// No address gets mails about alerts.
    NoRecipient,
    /// The mail server has accepted no mail yet, or has failed since.
    MailUnproven,
    /// The webhook has accepted no message yet, or has failed since.
    WebhookUnproven,
}

impl GapKind {
    /// The name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::NoOtherHost => "no_other_host",
            Self::StandbyUnreached => "standby_unreached",
            Self::StandbyUnfit => "standby_unfit",
            Self::PoolNotShared => "pool_not_shared",
            Self::NotReplicated => "not_copied",
            Self::NoReplica => "no_copy",
            Self::TooFewHosts => "too_few_hosts",
            Self::NoMajority => "no_majority",
            Self::Manual => "manual",
            Self::NoLease => "no_lease",
            Self::OldReplica => "old_copy",
            Self::NoRoom => "no_room",
            Self::Held => "held",
            Self::AddressStays => "address_stays",
            Self::ForwardAtHost => "forward_at_host",
            Self::HookLimit => "hook_limit",
            Self::Misplaced => "misplaced",
            Self::NotBackedUp => "not_backed_up",
            Self::NoFreshBackup => "no_fresh_backup",
            Self::BackupInside => "backup_inside",
            Self::NotRestoreTested => "not_proven",
            Self::RestoreTestLate => "proof_late",
            Self::RestoreTestFailed => "proof_failed",
            Self::NoMailServer => "no_mail_server",
            Self::NoRecipient => "no_recipient",
            Self::MailUnproven => "mail_unproven",
            Self::WebhookUnproven => "webhook_unproven",
        }
    }
}

/// One kind of gap, with the servers that it concerns, by name.
#[derive(Debug, Clone)]
pub struct Gap<'a> {
    pub kind: GapKind,
    /// The affected servers; empty for a gap in the delivery of alerts.
    pub servers: Vec<&'a Server>,
}

/// What the death of a host would mean.
#[derive(Debug, Clone)]
pub struct HostForecast<'a> {
    pub host: HostId,
    /// Whether the other hosts would still have a majority.
    pub keeps_majority: bool,
    /// The host's servers, in the order of a failover.
    pub outcomes: Vec<(&'a Server, Survival<'a>)>,
    /// The servers that would fail over to a host that lacks the memory which they use.
    pub short_of_memory: Vec<ServerId>,
}

impl HostForecast<'_> {
    /// Why one of the host's servers would not come back automatically, or would not work then.
    pub fn gap_of(
        &self,
        hosting: Hosting<'_>,
        cluster: &ClusterView,
        server: &Server,
        outcome: Survival<'_>,
    ) -> Option<GapKind> {
        let lacks_memory = || {
            self.short_of_memory
                .contains(&server.id)
                .then_some(GapKind::NoRoom)
        };
        gap_of_outcome(hosting, cluster, server, outcome).or_else(lacks_memory)
    }
}

/// How a server is backed up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupState {
    None,
    /// The newest backup is older than the server's jobs allow, or no job makes another.
    Late,
    Fresh,
}

/// A server's backups.
#[derive(Debug, Clone, Copy)]
pub struct BackupSummary<'a> {
    pub server: &'a Server,
    pub state: BackupState,
    /// Whether a site or a repository on another machine has a copy, and gets the next ones.
    pub has_offsite_copy: bool,
    /// What is wrong with the restore tests of the backups.
    pub restore_test_gap: Option<GapKind>,
}

/// Where alerts go.
#[derive(Debug, Clone, Default)]
pub struct AlertDelivery {
    /// The provider's addresses that get alerts.
    pub addresses: Vec<String>,
    pub has_mail_server: bool,
    /// When the mail server last accepted a mail, unless one has failed since.
    pub accepted_at: Option<Timestamp>,
    pub has_webhook: bool,
    /// When the webhook last accepted a message, unless one has failed since.
    pub webhook_accepted_at: Option<Timestamp>,
    /// The number of messages that wait because the mail server or the webhook accepts none.
    pub waiting: usize,
}

impl AlertDelivery {
    pub fn of(hosting: Hosting<'_>) -> Self {
        let views = hosting.views;
        let mail = &hosting.views.mail;
        Self {
            addresses: views.recipients().alert_addresses(),
            has_mail_server: mail.server.is_some(),
            accepted_at: mail.proven_at(),
            has_webhook: !views.settings.current().webhook.is_empty(),
            webhook_accepted_at: mail.webhook_proven_at(),
            waiting: Channel::ALL
                .iter()
                .map(|channel| mail.outbox.queue(*channel).held_up_count())
                .sum(),
        }
    }

    /// Why alerts would not reach anyone.
    pub const fn gap(&self) -> Option<GapKind> {
        match self {
            Self {
                has_webhook: true,
                webhook_accepted_at: Some(_),
                ..
            } => None,
            Self {
                has_mail_server: true,
                accepted_at: Some(_),
                addresses,
                ..
            } if !addresses.is_empty() => None,
            Self {
                has_webhook: true, ..
            } => Some(GapKind::WebhookUnproven),
            Self {
                has_mail_server: false,
                ..
            } => Some(GapKind::NoMailServer),
            Self { addresses, .. } if addresses.is_empty() => Some(GapKind::NoRecipient),
            Self { .. } => Some(GapKind::MailUnproven),
        }
    }
}

/// Whether the cluster would survive a failure, and what is missing for that.
#[derive(Debug, Clone)]
pub struct Readiness<'a> {
    /// Each host that may run servers.
    pub hosts: Vec<HostForecast<'a>>,
    /// Each server that is not permanently excluded from backups.
    pub backups: Vec<BackupSummary<'a>>,
    pub alerts: AlertDelivery,
    /// What is missing, in the order of [`GapKind`].
    pub gaps: Vec<Gap<'a>>,
}

impl<'a> Readiness<'a> {
    /// The readiness according to the log alone. `is_visible` selects the servers that the reader
    /// may see.
    pub fn of(
        hosting: Hosting<'a>,
        cluster: &ClusterView,
        is_visible: impl Fn(&Server) -> bool,
    ) -> Self {
        Self::with_memory_in_use(hosting, cluster, &MemoryInUse::new(), is_visible)
    }

    /// The readiness as from [`Self::of`], but each failover is also judged by the memory in use.
    pub fn with_memory_in_use(
        hosting: Hosting<'a>,
        cluster: &ClusterView,
        memory: &MemoryInUse,
        is_visible: impl Fn(&Server) -> bool,
    ) -> Self {
        let mut hosts = Vec::from_iter(
            hosts_for_servers(hosting.views).map(|host| forecast(hosting, cluster, host)),
        );
        for host in &mut hosts {
            host.short_of_memory = memory::short_of_memory(host, memory);
            host.outcomes.retain(|(server, _)| is_visible(server));
        }
        let is_backed_up = |server: &&Server| {
            is_visible(server)
                && server.profile.exclusion != BackupExclusion::Always
                && hosting.compute.sites().taken_over_by(server.id).is_none()
                && hosting.compute.sites().source_server(server.id).is_none()
        };
        let backups = Vec::from_iter(
            hosting
                .compute
                .inventory()
                .servers()
                .filter(is_backed_up)
                .map(|server| backup_summary(hosting, server)),
        );
        let alerts = AlertDelivery::of(hosting);

        let outcomes = hosts.iter().flat_map(|host| {
            host.outcomes
                .iter()
                .map(move |(server, outcome)| (host, *server, *outcome))
        });
        let server_gaps = outcomes
            .filter_map(|(host, server, outcome)| {
                Some((host.gap_of(hosting, cluster, server, outcome)?, server))
            })
            .chain(
                hosting
                    .compute
                    .failover()
                    .misplaced_servers()
                    .into_iter()
                    .filter(|server| is_visible(server))
                    .map(|server| (GapKind::Misplaced, server)),
            )
            .chain(gaps_of_forwards(hosting, &hosts))
            .chain(
                hosts
                    .iter()
                    .flat_map(|host| beyond_hook_limits(hosting.compute, host)),
            )
            .chain(backups.iter().filter_map(|backed_up| {
                Some((gap_of_backups(hosting, backed_up)?, backed_up.server))
            }))
            .chain(
                backups
                    .iter()
                    .filter_map(|backed_up| Some((backed_up.restore_test_gap?, backed_up.server))),
            );
        let mut by_kind = BTreeMap::from_iter(alerts.gap().map(|kind| (kind, Vec::new())));
        server_gaps.for_each(|(kind, server)| by_kind.entry(kind).or_default().push(server));
        by_kind.values_mut().for_each(|servers| {
            servers.sort_by_key(|server| &server.profile.name);
            servers.dedup_by_key(|server| server.id);
        });
        let gaps = by_kind
            .into_iter()
            .map(|(kind, servers)| Gap { kind, servers })
            .collect();
        Self {
            hosts,
            backups,
            alerts,
            gaps,
        }
    }
}

/// What the death of this host would mean now.
pub fn forecast<'a>(hosting: Hosting<'a>, cluster: &ClusterView, host: HostId) -> HostForecast<'a> {
    let is_unavailable = |host_id| {
        host_id == host
            || hosting
                .compute
                .inventory()
                .fault_since(host_id, &HostFault::Stalled)
                .is_some()
    };
    let keeps_majority = cluster.keeps_majority_without(is_unavailable);
    let outcomes = hosting
        .compute
        .failover()
        .forecast(host, keeps_majority, hosting.now);
    HostForecast {
        host,
        keeps_majority,
        outcomes,
        short_of_memory: Vec::new(),
    }
}

/// Why a server with this failover outcome would not come back automatically.
pub fn gap_of_outcome(
    hosting: Hosting<'_>,
    cluster: &ClusterView,
    server: &Server,
    outcome: Survival<'_>,
) -> Option<GapKind> {
    let compute = hosting.compute;
    let is_copied = || {
        compute.copies().plans_of(server).any(|plan| {
            plan.schedule.destination.is_host()
                && plan.schedule.is_enabled
                && compute.copies().schedule_copies(plan, server)
        })
    };
    Some(match outcome {
        Survival::FailsOver(_) => return gap_of_address(hosting, server),
        Survival::SwitchedOff(_) => return None,
        Survival::NoReplica
        | Survival::NeedsPerson(_, ManualReason::Held(FailoverHold::NoTarget))
            if unreached_standby(compute, server).is_some() =>
        {
            GapKind::StandbyUnreached
        }
        Survival::NoReplica
        | Survival::NeedsPerson(_, ManualReason::Held(FailoverHold::NoTarget))
            if unfit_standby(compute, server).is_some() =>
        {
            GapKind::StandbyUnfit
        }
        Survival::NoReplica
        | Survival::NeedsPerson(_, ManualReason::Held(FailoverHold::NoTarget))
            if compute.inventory().is_shared(&server.place) =>
        {
            GapKind::PoolNotShared
        }
        Survival::NoReplica if is_copied() => GapKind::NoReplica,
        // With this setting a user declares that the server needs no copy of any kind.
        Survival::NoReplica
            if server.profile.exclusion == BackupExclusion::Always
                && server.safety.copies.is_none() =>
        {
            return None;
        }
        Survival::NoReplica if !compute.copies().has_host_for_copies(server) => {
            GapKind::NoOtherHost
        }
        Survival::NoReplica if server.safety.copies.is_some() => GapKind::NoReplica,
        Survival::NoReplica => GapKind::NotReplicated,
        Survival::NeedsPerson(..) if cluster.voters.len() < VOTERS_FOR_FAILOVER => {
            GapKind::TooFewHosts
        }
        Survival::NeedsPerson(_, ManualReason::NoMajority) => GapKind::NoMajority,
        Survival::NeedsPerson(_, ManualReason::Manual) => GapKind::Manual,
        Survival::NeedsPerson(_, ManualReason::Held(hold)) => match hold {
            FailoverHold::NoLease => GapKind::NoLease,
            FailoverHold::ManyHosts | FailoverHold::Repeated => GapKind::Held,
            FailoverHold::NoTarget => GapKind::NoReplica,
            FailoverHold::TooOld { .. } | FailoverHold::Outdated => GapKind::OldReplica,
            FailoverHold::NoRoom => GapKind::NoRoom,
            FailoverHold::AddressStays if compute.networks().is_tied_to_host(server) => {
                gap_of_address(hosting, server).unwrap_or(GapKind::AddressStays)
            }
            FailoverHold::AddressStays => GapKind::AddressStays,
        },
    })
}

/// A host with a server's data that does not reach one of its networks, and that network.
fn unreached_standby<'a>(
    compute: &'a Compute,
    server: &Server,
) -> Option<(HostId, &'a ServerNetwork)> {
    compute.inventory().recoveries(server).find_map(|recovery| {
        let (network, _) = compute
            .inventory()
            .lost_uplink(recovery.host, &server.profile.nics)?;
        Some((recovery.host, compute.networks().network(network)?))
    })
}

/// A host that has a VM's data, but whose processor could not run the VM.
fn unfit_standby(compute: &Compute, server: &Server) -> Option<HostId> {
    compute
        .inventory()
        .recoveries(server)
        .map(|recovery| recovery.host)
        .find(|host| {
            compute
                .inventory()
                .lacks_processor_for(*host, &server.profile)
        })
}

/// The running servers that leave the network when their host loses the majority and its standbys,
/// by reason. That is not a gap: they fail over as well as any others, and many networks allow
/// nothing else.
pub fn servers_fenced_by_majority<'a>(
    hosting: Hosting<'a>,
    is_visible: impl Fn(&Server) -> bool,
) -> BTreeMap<MajorityReason, Vec<&'a Server>> {
    let mut by_reason: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let running = hosting
        .compute
        .inventory()
        .servers()
        .filter(|server| server.is_on && is_visible(server));
    for (reason, server) in
        running.filter_map(|server| Some((hosting.why_fenced_by_majority(server)?, server)))
    {
        by_reason.entry(reason).or_default().push(server);
    }
    by_reason
}

/// Why a server would not be reached after its failover.
fn gap_of_address(Hosting { compute, .. }: Hosting<'_>, server: &Server) -> Option<GapKind> {
    if compute
        .networks()
        .forwards_of(server.id)
        .is_some_and(|forwards| forwards.host.is_some())
    {
        return Some(GapKind::ForwardAtHost);
    }
    let stays = compute
        .networks()
        .move_warnings(server)
        .iter()
        .any(|(_, network)| compute.networks().address_failover_of(network) == AddressFailover::No);
    stays.then_some(GapKind::AddressStays)
}

/// A shared address stays at a dead host as long as one of its servers does.
fn gaps_of_forwards<'a>(
    hosting: Hosting<'a>,
    hosts: &[HostForecast<'a>],
) -> Vec<(GapKind, &'a Server)> {
    let servers_with_forwards = || {
        hosts
            .iter()
            .flat_map(|host| &host.outcomes)
            .filter_map(|(server, outcome)| {
                Some((
                    *server,
                    outcome,
                    hosting.compute.networks().forwards_of(server.id)?,
                ))
            })
    };
    let staying_server_by_address = BTreeMap::from_iter(servers_with_forwards().filter_map(
        |(server, outcome, forwards)| {
            let stays = server.is_on && !matches!(outcome, Survival::FailsOver(_));
            (stays
                && hosting.compute.networks().forwarding_host(forwards) == Some(server.place.host))
            .then_some((forwards.outside.address, server.id))
        },
    ));
    let gaps = servers_with_forwards().filter_map(|(server, _, forwards)| match forwards.host {
        Some(_) => Some((GapKind::ForwardAtHost, server)),
        None => (*staying_server_by_address.get(&forwards.outside.address)? != server.id)
            .then_some((GapKind::AddressStays, server)),
    });
    gaps.collect()
}

/// The servers of a host whose addresses would exceed a hook's hourly limit, and so be switched
/// only after the first hour.
fn beyond_hook_limits<'a>(
    compute: &Compute,
    host: &HostForecast<'a>,
) -> Vec<(GapKind, &'a Server)> {
    let mut switched_by_hook = BTreeMap::<String, BTreeSet<_>>::new();
    let mut exceeds_limit = |address| {
        compute
            .networks()
            .network_with(address)
            .and_then(|network| compute.networks().routing_of(network).on_move)
            .is_some_and(|hook| {
                let limit = compute.networks().hook_limit(&hook);
                let addresses = switched_by_hook.entry(hook).or_default();
                let has_room = limit.is_none_or(|limit| addresses.len() < limit as usize);
                !(addresses.contains(&address) || (has_room && addresses.insert(address)))
            })
    };
    let failing_over = host
        .outcomes
        .iter()
        .filter(|(_, outcome)| matches!(outcome, Survival::FailsOver(_)));
    let late = failing_over.map(|(server, _)| *server).filter(|server| {
        let outside = server
            .forwards()
            .filter(|forwards| forwards.host.is_none())
            .map(|forwards| forwards.outside.address);
        server
            .profile
            .addresses()
            .map(|address| address.address)
            .chain(outside)
            .any(&mut exceeds_limit)
    });
    late.map(|server| (GapKind::HookLimit, server)).collect()
}

fn has_backup_schedule(hosting: Hosting<'_>, server: &Server) -> bool {
    hosting
        .compute
        .copies()
        .plans_of(server)
        .any(|plan| !plan.is_replication() && plan.schedule.is_enabled)
}

/// Whether a server's backups are fresh. One job that is on time is enough, so that a further job
/// with a shorter cycle makes them no worse.
pub fn backup_state(hosting: Hosting<'_>, server: &Server) -> BackupState {
    let Some(newest) = hosting.backups(server).next_back() else {
        return BackupState::None;
    };
    let age = hosting.now.since(newest.taken_at);
    let mut schedules = hosting
        .compute
        .copies()
        .plans_of(server)
        .filter(|plan| !plan.is_replication() && plan.schedule.is_enabled);
    let is_fresh = schedules.any(|plan| {
        !hosting.compute.copies().schedule_copies(plan, server)
            || age <= plan.max_fresh_age(server, hosting.now)
    });
    if is_fresh {
        BackupState::Fresh
    } else {
        BackupState::Late
    }
}

fn backup_summary<'a>(hosting: Hosting<'a>, server: &'a Server) -> BackupSummary<'a> {
    let state = backup_state(hosting, server);
    let is_outside = |point: &&RecoveryPoint| {
        let repository = hosting
            .compute
            .copies()
            .repository_of(point)
            .and_then(|name| hosting.compute.copies().repository(name));
        repository.is_some_and(|repository| repository.is_outside_of(server.place.host))
            || matches!(point.purpose, SnapshotPurpose::SentToSite(_))
    };
    let is_refreshed_on_time = |point: &RecoveryPoint| {
        let mut plans = hosting
            .compute
            .copies()
            .plans_of(server)
            .filter(|plan| plan.schedule.is_enabled);
        plans.any(|plan| {
            plan.purpose() == point.purpose
                && !is_late(point, plan.max_fresh_age(server, hosting.now), hosting.now)
        })
    };
    BackupSummary {
        server,
        state,
        restore_test_gap: gap_of_restore_tests(hosting, server),
        has_offsite_copy: hosting
            .compute
            .inventory()
            .points_of(server.id)
            .iter()
            .rev()
            .filter(is_outside)
            .any(is_refreshed_on_time),
    }
}

fn gap_of_backups(hosting: Hosting<'_>, backed_up: &BackupSummary<'_>) -> Option<GapKind> {
    match backed_up.state {
        BackupState::Fresh => (!backed_up.has_offsite_copy).then_some(GapKind::BackupInside),
        BackupState::None | BackupState::Late if has_backup_schedule(hosting, backed_up.server) => {
            Some(GapKind::NoFreshBackup)
        }
        BackupState::None | BackupState::Late => Some(GapKind::NotBackedUp),
    }
}

fn gap_of_restore_tests(
    Hosting { compute, now, .. }: Hosting<'_>,
    server: &Server,
) -> Option<GapKind> {
    let is_unchecked = |name: &String| {
        compute
            .copies()
            .dataset(name)
            .is_some_and(|dataset| !dataset.tests_each_backup)
    };
    if compute.copies().has_failed_restore_test(server) {
        Some(GapKind::RestoreTestFailed)
    } else if compute.copies().restore_test_cycle().is_none()
        && server.backup_tests.keys().any(is_unchecked)
    {
        Some(GapKind::NotRestoreTested)
    } else {
        compute
            .copies()
            .has_late_restore_test(server, now)
            .then_some(GapKind::RestoreTestLate)
    }
}
