//! API responses about readiness for a host's failure, and about safety settings and their
//! defaults.

use api_types::Time;
use api_types::compute::{
    AlertReadiness, BackupReadiness, DefaultsEffect, HostReadiness, LeftToMajority, Readiness,
    ReadinessGap, SafetyDefaults, ServerProof, ServerSafety, ServerSurvival, SurvivalFate,
};
use log_format::event::{
    BackupExclusion, Defaults, Destination, FailoverMode, PhonesBack, Privilege,
};
use log_format::ids::ServerId;
use projections::access::Rights;
use projections::alerts::readiness_report as readiness;
use projections::alerts::readiness_report::{
    BackupState, BackupSummary, Gap, GapKind, HostForecast, MemoryInUse, forecast, gap_of_outcome,
};
use projections::cluster::cluster_view::ClusterView;
use projections::copies::DefaultsChange;
use projections::failover::Survival;
use projections::inventory::{EffectiveDefaults, Server};

use super::ComputeView;

/// Whether a caller may see a server.
pub(crate) fn may_see_server(rights: &Rights, server: &Server) -> bool {
    rights.has(Privilege::ServerRead) && rights.has_access_to(&server.profile.customer)
}

fn sorted_names<'a>(servers: impl Iterator<Item = &'a Server>) -> Vec<String> {
    let mut names = Vec::from_iter(servers.map(|server| server.profile.name.clone()));
    names.sort();
    names
}

fn defaults_response(defaults: &Defaults, chosen: bool) -> SafetyDefaults {
    SafetyDefaults {
        chosen,
        copy_every: defaults.copy_every().to_string(),
        failover: defaults.failover.name().into(),
        backup: defaults.backup.dataset().cloned(),
        prove_every: defaults.restore_test_every().to_string(),
    }
}

impl ComputeView<'_> {
    pub(crate) fn readiness(
        self,
        cluster: &ClusterView,
        memory: &MemoryInUse,
        rights: &Rights,
    ) -> Readiness {
        let measured =
            readiness::Readiness::with_memory_in_use(self.hosting, cluster, memory, |server| {
                may_see_server(rights, server)
            });
        let left_to_majority = readiness::servers_fenced_by_majority(self.hosting, |server| {
            may_see_server(rights, server)
        });
        let left_to_majority =
            left_to_majority
                .into_iter()
                .map(|(reason, servers)| LeftToMajority {
                    reason: reason.name.into(),
                    servers: sorted_names(servers.into_iter()),
                    detail: reason.detail,
                    command: reason.command,
                });
        let has_long_registrations = |server: &&Server| {
            let longest = self
                .health_of(server)
                .and_then(|health| health.service.longest_registration_seconds);
            may_see_server(rights, server)
                && longest
                    .is_some_and(|seconds| u64::from(seconds) > PhonesBack::MAX_WAIT.as_secs())
                && self.compute.inventory().replicas(server).next().is_some()
        };
        let long_registrations = sorted_names(
            self.compute
                .inventory()
                .servers()
                .filter(has_long_registrations),
        );
        Readiness {
            left_to_majority: left_to_majority.collect(),
            long_registrations,
            open_to_fraud: self.open_to_fraud(|server| may_see_server(rights, server)),
            ..self.readiness_response(measured, cluster, rights)
        }
    }

    pub(super) fn readiness_response(
        self,
        measured: readiness::Readiness<'_>,
        cluster: &ClusterView,
        rights: &Rights,
    ) -> Readiness {
        let readiness::Readiness {
            hosts,
            backups,
            alerts,
            gaps,
        } = measured;
        let names_where = |predicate: fn(&BackupSummary<'_>) -> bool| {
            sorted_names(
                backups
                    .iter()
                    .filter(|backed_up| predicate(backed_up))
                    .map(|backed_up| backed_up.server),
            )
        };
        let gap = |gap: &Gap<'_>| ReadinessGap {
            kind: gap.kind.name().into(),
            servers: sorted_names(gap.servers.iter().copied()),
            reason: gap.reason(self.hosting),
            command: gap.command(self.compute),
        };
        let mut hosts = Vec::from_iter(hosts.iter().map(|host| self.host_readiness(host, cluster)));
        hosts.sort_by(|one, other| one.name.cmp(&other.name));
        let proof = |backed_up: &BackupSummary<'_>| ServerProof {
            name: backed_up.server.profile.name.clone(),
            proven_at: backed_up.server.backup_tested_at().map(Time::from),
        };
        let mut proofs = Vec::from_iter(
            backups
                .iter()
                .filter(|backed_up| backed_up.state != BackupState::None)
                .map(proof),
        );
        proofs.sort_by(|one, other| one.name.cmp(&other.name));
        Readiness {
            ok: gaps.is_empty(),
            hosts,
            backups: BackupReadiness {
                ok: backups.iter().all(|backed_up| {
                    backed_up.state == BackupState::Fresh
                        && backed_up.has_offsite_copy
                        && backed_up.restore_test_gap.is_none()
                }),
                fresh: names_where(|backed_up| backed_up.state == BackupState::Fresh),
                late: names_where(|backed_up| backed_up.state == BackupState::Late),
                no_backup: names_where(|backed_up| backed_up.state == BackupState::None),
                outside: names_where(|backed_up| backed_up.has_offsite_copy),
                proofs,
            },
            alerts: AlertReadiness {
                ok: alerts.gap().is_none(),
                has_mail_server: alerts.has_mail_server,
                mail_accepted_at: alerts.accepted_at.map(Time::from),
                has_webhook: alerts.has_webhook,
                waiting: alerts.waiting,
                webhook_accepted_at: alerts.webhook_accepted_at.map(Time::from),
                addresses: if rights.has(Privilege::SipRead) {
                    alerts.addresses
                } else {
                    Vec::new()
                },
            },
            gaps: gaps.iter().map(gap).collect(),
            left_to_majority: Vec::new(),
            long_registrations: Vec::new(),
            open_to_fraud: Vec::new(),
            defaults: self.defaults(),
        }
    }

    pub(super) fn host_readiness(
        self,
        host: &HostForecast<'_>,
        cluster: &ClusterView,
    ) -> HostReadiness {
        let servers = Vec::from_iter(host.outcomes.iter().map(|(server, outcome)| {
            self.survival(
                server,
                *outcome,
                host.gap_of(self.hosting, cluster, server, *outcome),
            )
        }));
        let names_with_fate = |outcome: SurvivalFate| {
            let with_outcome = host
                .outcomes
                .iter()
                .zip(&servers)
                .filter(|(_, survival)| survival.fate == outcome);
            sorted_names(with_outcome.map(|((server, _), _)| *server))
        };
        HostReadiness {
            id: host.host.to_string(),
            name: self.host_name(host.host),
            keeps_majority: host.keeps_majority,
            fail_over: names_with_fate(SurvivalFate::FailsOver),
            require_person: names_with_fate(SurvivalFate::NeedsPerson),
            no_copy: names_with_fate(SurvivalFate::NoCopy),
            switched_off: names_with_fate(SurvivalFate::SwitchedOff),
            loss_seconds: servers
                .iter()
                .filter_map(|server| server.loss_seconds)
                .max(),
            servers,
        }
    }

    pub(crate) fn survival_of(
        self,
        server: &Server,
        cluster: &ClusterView,
    ) -> Option<ServerSurvival> {
        let outcomes = forecast(self.hosting, cluster, server.place.host).outcomes;
        let (_, outcome) = outcomes
            .into_iter()
            .find(|(other, _)| other.id == server.id)?;
        Some(self.survival(
            server,
            outcome,
            gap_of_outcome(self.hosting, cluster, server, outcome),
        ))
    }

    fn survival(
        self,
        server: &Server,
        outcome: Survival<'_>,
        gap: Option<GapKind>,
    ) -> ServerSurvival {
        ServerSurvival {
            name: server.profile.name.clone(),
            fate: match outcome {
                Survival::FailsOver(_) => SurvivalFate::FailsOver,
                Survival::NeedsPerson(..) => SurvivalFate::NeedsPerson,
                Survival::NoReplica => SurvivalFate::NoCopy,
                Survival::SwitchedOff(_) => SurvivalFate::SwitchedOff,
            },
            to: outcome.recovery().map(|recovery| self.host(recovery.host)),
            loss_seconds: outcome.recovery().map(|recovery| {
                recovery
                    .point
                    .map_or(0, |point| self.now.since(point.taken_at).as_secs().max(1))
            }),
            gap: gap.map(|gap| gap.name().into()),
            reason: gap.map(|gap| gap.reason().to_owned()),
        }
    }

    pub(crate) fn defaults(self) -> SafetyDefaults {
        let is_chosen =
            self.compute.copies().defaults().is_some() || self.compute.copies().awaits_defaults();
        defaults_response(
            &self
                .compute
                .copies()
                .defaults_after(&DefaultsChange::default()),
            is_chosen,
        )
    }

    pub(crate) fn defaults_effect(
        self,
        change: &DefaultsChange,
        rights: &Rights,
    ) -> DefaultsEffect {
        let new_defaults = self.compute.copies().defaults_after(change);
        let is_chosen = self.defaults().chosen;
        let visible = self
            .compute
            .inventory()
            .servers()
            .filter(|server| may_see_server(rights, server));
        let servers = Vec::from_iter(visible.map(|server| {
            (
                server,
                self.compute
                    .copies()
                    .effective_defaults_under(&new_defaults, server),
            )
        }));
        let servers_whose_feature_changes =
            |has_feature: fn(&Server, &EffectiveDefaults) -> bool, gains: bool| {
                let changed = servers.iter().filter(|(server, new)| {
                    has_feature(server, new) == gains
                        && has_feature(server, &server.safety) != gains
                });
                sorted_names(changed.map(|(server, _)| *server))
            };
        let is_copied = |_: &Server, safety: &EffectiveDefaults| safety.copies.is_some();
        let fails_over = |server: &Server, safety: &EffectiveDefaults| {
            safety.copies.is_some()
                && server.profile.failover().mode().unwrap_or(safety.failover)
                    == FailoverMode::Automatic
        };
        let is_backed_up = |server: &Server, safety: &EffectiveDefaults| {
            safety.backups.is_some() && server.profile.exclusion != BackupExclusion::Always
        };
        let servers_whose_tests_change = |gains: bool| {
            let is_changing = new_defaults.restore_test_minutes.is_some() == gains
                && self.compute.copies().restore_test_cycle().is_some() != gains;
            sorted_names(
                servers
                    .iter()
                    .map(|(server, _)| *server)
                    .filter(|server| is_changing && !server.backup_tests.is_empty()),
            )
        };
        DefaultsEffect {
            log_index: None,
            defaults: defaults_response(&new_defaults, is_chosen),
            copied: servers_whose_feature_changes(is_copied, true),
            no_longer_copied: servers_whose_feature_changes(is_copied, false),
            failing_over: servers_whose_feature_changes(fails_over, true),
            no_longer_failing_over: servers_whose_feature_changes(fails_over, false),
            backed_up: servers_whose_feature_changes(is_backed_up, true),
            no_longer_backed_up: servers_whose_feature_changes(is_backed_up, false),
            proven: servers_whose_tests_change(true),
            no_longer_proven: servers_whose_tests_change(false),
            mails_administrators: !is_chosen && *change != DefaultsChange::default(),
        }
    }

    /// A server's safety settings. Other customers' servers are named only if `reaches_all` is set.
    pub(crate) fn safety(self, server: &Server, reaches_all: bool) -> ServerSafety {
        let is_visible =
            |other: &&Server| reaches_all || other.profile.customer == server.profile.customer;
        let visible_names = |ids: &[ServerId]| {
            sorted_names(
                ids.iter()
                    .filter_map(|id| self.compute.inventory().server(*id))
                    .filter(is_visible),
            )
        };
        let plans = Vec::from_iter(self.compute.copies().plans_of(server).filter(|plan| {
            plan.schedule.is_enabled && self.compute.copies().schedule_copies(plan, server)
        }));
        let plans_to_hosts = || {
            plans
                .iter()
                .filter(|plan| plan.schedule.destination.is_host())
        };
        let mode = plans_to_hosts()
            .map(|plan| plan.failover_of(server))
            .min_by_key(|mode| *mode != FailoverMode::Automatic);
        let dataset = |to: &Destination| {
            if let Destination::Dataset(name) = to {
                Some(name.clone())
            } else {
                None
            }
        };
        ServerSafety {
            copy_every: server.profile.copy_every().to_string(),
            failover: server.profile.failover().name().into(),
            backup: server.profile.backup().to_string(),
            apart_from: visible_names(server.profile.apart_from()),
            together_with: visible_names(server.profile.together_with()),
            copied_every_minutes: plans_to_hosts().map(|plan| plan.cycle_of(server)).min(),
            taken_over: self
                .compute
                .inventory()
                .is_shared(&server.place)
                .then(|| server.shared_failover())
                .or(mode)
                .map(|mode| mode.name().into()),
            backed_up_in: plans
                .iter()
                .filter_map(|plan| dataset(&plan.schedule.destination))
                .collect(),
            backup_proven_at: server.backup_tested_at().map(Time::from),
        }
    }
}
