//! The description of a readiness gap, and the command that closes it.

use std::collections::BTreeMap;

use log_format::event::{BackupTarget, CpuModel, FailoverMode, OwnFailover, ReplicationInterval};

use super::{Gap, GapKind, unfit_standby, unreached_standby};
use crate::alerts::hosting::Hosting;
use crate::inventory::Server;
use crate::model::Compute;
use crate::networks::AddressFailover;

impl GapKind {
    /// What is wrong, as the end of a sentence that names no server.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::NoOtherHost => "no replica, since no other host has a pool of the same kind",
            Self::StandbyUnreached => "phones do not reach the hosts that could take over",
            Self::StandbyUnfit => "the standby has no KVM, or lacks the VM's processor model",
            Self::PoolNotShared => "no other host can use the shared pool now",
            Self::NotReplicated => "not replicated to another host",
            Self::NoReplica => "no recovery point yet that another host could start",
            Self::TooFewHosts => "no failover with fewer than three hosts",
            Self::NoMajority => {
                "no failover while another host is down, since the rest would have no majority"
            }
            Self::Manual => "the failover is manual",
            Self::NoLease => {
                "no failover without a lease; set vps.lease_seconds in the host's configuration"
            }
            Self::OldReplica => "the newest recovery point is too old for a failover",
            Self::NoRoom => {
                "the hosts with the replicas lack memory or disk space; move servers, or add a host"
            }
            Self::Held => "no further failover for up to an hour, after the recent failures",
            Self::AddressStays => "the address would not follow to another host",
            Self::ForwardAtHost => {
                "the forwards are at a host's own address, and do not survive that host"
            }
            Self::HookLimit => {
                "the host has more addresses than the provider switches in an hour; spread them, or have the limit raised"
            }
            Self::Misplaced => "its host does not satisfy --apart-from or --together-with",
            Self::NotBackedUp => "not backed up",
            Self::NoFreshBackup => "no fresh backup",
            Self::BackupInside => "all backups are inside the cluster",
            Self::NotRestoreTested => "the backups get no restore test",
            Self::RestoreTestLate => "the restore test or the repository check is late",
            Self::RestoreTestFailed => {
                "a backup has failed its restore test, or its repository is damaged"
            }
            Self::NoMailServer => "alerts reach nobody: there is no mail server and no webhook",
            Self::NoRecipient => "alerts reach nobody: mails are off or have no recipient",
            Self::MailUnproven => {
                "the mail server has accepted no mail yet, or none since one failed"
            }
            Self::WebhookUnproven => {
                "the webhook has accepted no message yet, or none since one failed"
            }
        }
    }
}

impl Gap<'_> {
    /// What is wrong, with the cause that a host has found.
    pub fn reason(&self, hosting: Hosting<'_>) -> String {
        let compute = hosting.compute;
        let reason = self.kind.reason();
        if self.kind != GapKind::StandbyUnreached {
            return reason.to_owned();
        }
        let standbys = self
            .servers
            .iter()
            .filter_map(|server| unreached_standby(compute, server));
        let causes = BTreeMap::from_iter(standbys)
            .into_iter()
            .map(|(host, network)| {
                format!(
                    "; at {}, {}",
                    hosting.host_name(host),
                    compute.networks().uplink_advice(host, network)
                )
            });
        reason.to_owned() + &String::from_iter(causes)
    }

    /// The command that closes the gap. `NAME` is a placeholder for each of several servers, and
    /// other words in capitals are values that the user has to choose.
    pub fn command(&self, compute: &Compute) -> String {
        let name = if let [only] = self.servers.as_slice() {
            &only.profile.name
        } else {
            "NAME"
        };
        let defaults = compute.copies().defaults().cloned().unwrap_or_default();
        let all_servers = |predicate: &dyn Fn(&Server) -> bool| {
            self.servers.iter().all(|server| predicate(server))
        };
        let outside_repository = compute
            .copies()
            .repositories()
            .find(|(_, state)| {
                state.is_open && all_servers(&|server| state.is_outside_of(server.place.host))
            })
            .map(|(name, _)| name);
        let any_dataset = outside_repository.or_else(|| {
            compute
                .copies()
                .datasets()
                .next()
                .map(|dataset| &dataset.name)
        });
        let paused_job = |is_backup: bool| {
            let mut plans = compute.copies().plans().filter(|plan| {
                !plan.schedule.is_enabled
                    && if is_backup {
                        !plan.is_replication()
                    } else {
                        plan.schedule.destination.is_host()
                    }
            });
            plans
                .find(|plan| self.servers.iter().any(|server| plan.selects(server)))
                .map(|plan| &plan.schedule.name)
        };
        let line = match self.kind {
            GapKind::NotReplicated | GapKind::NoReplica | GapKind::OldReplica
                if let Some(schedule) = paused_job(false) =>
            {
                format!("replication resume {schedule}")
            }
            GapKind::NotBackedUp if let Some(schedule) = paused_job(true) => {
                format!("backup job resume {schedule}")
            }
            GapKind::NoRoom if compute.failover().balancing_moves().is_empty() => {
                "cluster token add".to_owned()
            }
            GapKind::NoOtherHost if compute.inventory().engine_hosts().nth(1).is_some() => {
                "storage init --host HOST".to_owned()
            }
            GapKind::NoOtherHost | GapKind::TooFewHosts => "cluster token add".to_owned(),
            GapKind::NotReplicated
                if defaults.copy_minutes.is_none()
                    && all_servers(&|server| {
                        server.profile.copy_every() == ReplicationInterval::Default
                    }) =>
            {
                "readiness defaults --copy-every 5m --failover automatic".to_owned()
            }
            GapKind::NotReplicated => format!("server set {name} --copy-every 5m"),
            GapKind::NoReplica | GapKind::OldReplica => format!("server copy {name}"),
            GapKind::NoMajority => "cluster status".to_owned(),
            GapKind::Manual
                if defaults.failover != FailoverMode::Automatic
                    && all_servers(&|server| server.profile.failover() == OwnFailover::Default) =>
            {
                "readiness defaults --failover automatic".to_owned()
            }
            GapKind::Manual => format!("server set {name} --failover automatic"),
            GapKind::NoLease => "doctor".to_owned(),
            GapKind::StandbyUnreached => "network list".to_owned(),
            GapKind::StandbyUnfit => self.unfit_standby_command(compute, name),
            GapKind::PoolNotShared => "storage list".to_owned(),
            GapKind::HookLimit => format!("server move {name} --to HOST"),
            GapKind::NoRoom | GapKind::Misplaced => "host balance --apply".to_owned(),
            GapKind::AddressStays => self.address_stays_command(compute),
            GapKind::ForwardAtHost => {
                "network add PUBLIC ADDRESS/32 --routed --on-move HOOK".to_owned()
            }
            GapKind::Held => format!("tasks --servers {name}"),
            GapKind::NotBackedUp => self.backup_command(name, any_dataset),
            GapKind::NoFreshBackup => format!("server backup {name}"),
            GapKind::BackupInside => self.backup_command(name, outside_repository),
            GapKind::NotRestoreTested => "readiness defaults --prove-every 30d".to_owned(),
            GapKind::RestoreTestLate | GapKind::RestoreTestFailed => {
                self.restore_test_command(compute, name)
            }
            GapKind::NoMailServer => "mail set --host SERVER --from ADDRESS".to_owned(),
            GapKind::NoRecipient => {
                "notifications set --enabled on --recipients ADDRESS".to_owned()
            }
            GapKind::MailUnproven => "mail test".to_owned(),
            GapKind::WebhookUnproven => "settings webhook --test".to_owned(),
        };
        format!("palisade {line}")
    }

    /// Names the newest processor model that all unfit standbys have, unless one has no KVM.
    fn unfit_standby_command(&self, compute: &Compute, name: &str) -> String {
        let newest = |host| {
            compute
                .inventory()
                .capabilities_of(host)
                .ok()?
                .virtualization
                .newest_model_below(CpuModel::V3)
        };
        let model = self
            .servers
            .iter()
            .map(|server| newest(unfit_standby(compute, server)?))
            .min()
            .flatten();
        model.map_or_else(
            || "storage list".to_owned(),
            |model| format!("server set {name} --cpu-model {model}"),
        )
    }

    fn address_stays_command(&self, compute: &Compute) -> String {
        let mut networks = self
            .servers
            .iter()
            .flat_map(|server| compute.networks().move_warnings(server))
            .map(|(_, network)| network);
        match networks
            .find(|network| compute.networks().address_failover_of(network) == AddressFailover::No)
        {
            Some(network)
                if compute.networks().routing_of(network).is_routed
                    || compute.networks().awaits_bridge(network) =>
            {
                format!("network set {} --on-move HOOK", network.name)
            }
            Some(network) => format!("network set {} --span on", network.name),
            // The address is shared with a server that would not fail over.
            None => "server set NAME --failover automatic".to_owned(),
        }
    }

    fn restore_test_command(&self, compute: &Compute, name: &str) -> String {
        let has_trouble = |dataset: &&String| {
            compute
                .copies()
                .repository(dataset)
                .is_some_and(|repository| {
                    repository
                        .checks
                        .damage()
                        .or(repository.problem.as_ref())
                        .is_some()
                })
        };
        let dataset = self
            .servers
            .iter()
            .flat_map(|server| server.backup_tests.keys())
            .find(has_trouble);
        dataset.map_or_else(
            || format!("backup check {name}"),
            |dataset| format!("backup dataset check {dataset}"),
        )
    }

    fn backup_command(&self, name: &str, dataset: Option<&String>) -> String {
        let follows_defaults = |server: &&Server| *server.profile.backup() == BackupTarget::Default;
        match dataset {
            None => "backup dataset add NAME --restic LOCATION".to_owned(),
            Some(dataset) if self.servers.iter().all(follows_defaults) => {
                format!("readiness defaults --backup {dataset}")
            }
            Some(dataset) => format!("server set {name} --backup {dataset}"),
        }
    }
}
