//! Applies events to the state of servers. No decisions are made here.

use std::net::IpAddr;

use log_format::event::{
    AccountEvent, ComputeEvent, Condition, Destination, EngineKind, Event, Feature,
    HostCapabilitiesReported, HostEvent, MailEvent, MembershipEvent, NetworkServicesSet, Output,
    Pool, PoolRef, Selection, ServerAdded, ServerChanged, ServerMoved, ServerObserved,
    ServerOption, ServerPowerSet, ServerSpec, Step, TaskKind, TaskStepDone,
};
use log_format::ids::{CommandId, Epoch, Level, ServerId};
use log_format::time::Timestamp;

use super::copies::History;
use super::defaults::EffectiveDefaults;
use super::derived::Derived;
use super::task::StepResult;
use super::{Compute, EngineHost, ScheduleState, Server};
use crate::alert_kinds::AlertKind;

/// The most former server addresses that the state keeps.
const MAX_RETIRED_ADDRESSES: usize = 4_096;
/// Since 0.2.0, a log has at least this level when its first host is enrolled. Old logs must fold
/// as before, so it does not follow `OLDEST_LEVEL`.
const FIRST_LEVEL_OF_NEW_LOGS: Level = Level::new(15);

impl Compute {
    /// Applies one event. `command` and `at` are those of the log entry that holds it.
    pub(crate) fn evolve(&mut self, event: &Event, command: CommandId, at: Timestamp) {
        self.choices.record_choice_in(event);
        if let Event::Compute(event) = event {
            // A user's access to a guest must not make every host plan its actions again.
            self.revision += u64::from(!matches!(
                **event,
                ComputeEvent::ServerEntered(_) | ComputeEvent::CallsRead(_)
            ));
            self.update_outages_before(event, at);
            self.evolve_compute_event(event, command, at);
            self.update_outages_after(event, at);
            self.update_defaults_after(event);
            self.update_holders(event);
        } else if let Event::Host(HostEvent::Enrolled(enrolled)) = event {
            self.is_new
                .get_or_insert(self.level >= FIRST_LEVEL_OF_NEW_LOGS);
            if self.has(Feature::Returns) {
                self.revision += 1;
                self.adopt_forwards_at_addresses(enrolled.host, &enrolled.addresses);
            }
        } else if let Event::Host(HostEvent::Renumbered(renumbered)) = event {
            self.revision += 1;
            self.apply_renumbered(renumbered);
        } else if let Event::Host(HostEvent::Removed(removed)) = event {
            self.revision += 1;
            self.forget_host(removed.host);
        } else if let Event::Host(HostEvent::Inactive(inactive)) = event {
            self.revision += 1;
            self.silent.insert(inactive.host, inactive.last_heard);
            self.update_outages_of_host(inactive.host, at);
        } else if let Event::Host(HostEvent::Active(active)) = event {
            self.revision += 1;
            self.silent.remove(&active.host);
            self.update_outages_of_host(active.host, at);
        } else if let Event::Membership(MembershipEvent::LevelRaised(raised)) = event {
            self.revision += 1;
            let had_customer_limits = self.has(Feature::CustomerLimits);
            let had_displacing_schedules = !self.has(Feature::SchedulesOnlyAdd);
            let had_choices = self.has(Feature::ChosenSettings);
            let had_open_hosts = !self.has(Feature::GuardedHosts);
            self.level = self.level.max(raised.level);
            if had_open_hosts && self.has(Feature::GuardedHosts) {
                self.keep_paths_of_calls();
            }
            if had_displacing_schedules && self.has(Feature::SchedulesOnlyAdd) {
                self.end_displacement_by_schedules();
            }
            if !had_choices && self.has(Feature::ChosenSettings) {
                let servers = self
                    .servers
                    .values()
                    .filter(|server| server.is_template_without_restart());
                self.choices
                    .begin(servers.map(|server| server.id).collect());
            }
            self.fence_first_networks(had_customer_limits);
            if !had_customer_limits && self.has(Feature::CustomerLimits) {
                for id in Vec::from_iter(self.servers.keys().copied()) {
                    self.treat_limits_as_imposed(id);
                }
            }
        } else if let Event::Account(event) = event {
            // A suspension disconnects servers from the network.
            let is_suspension_change = matches!(
                **event,
                AccountEvent::CustomerSuspended(_) | AccountEvent::CustomerResumed(_)
            );
            self.revision += u64::from(is_suspension_change);
            self.evolve_customer(event);
        } else if let Event::Mail(event) = event {
            self.apply_mail_event(event);
        }
        self.derived = Derived::default();
    }

    fn apply_mail_event(&mut self, event: &MailEvent) {
        if let MailEvent::AlertDismissed(dismissed) = event {
            self.apply_dismissal(AlertKind::from_name(&dismissed.kind), &dismissed.alert);
        } else if let MailEvent::AlertsRaised(raised) = event {
            for alert in &raised.alerts {
                self.begin_outage_for_alert(alert);
            }
        } else if let MailEvent::NotificationsSet(set) = event {
            self.apply_time_zone(&set.after.time_zone);
        }
    }

    fn apply_dismissal(&mut self, kind: Option<AlertKind>, alert: &str) {
        if kind == Some(AlertKind::CephOrphans) {
            self.revision += 1;
            self.forget_orphans();
        } else if let Some(kind @ (AlertKind::ForwardsLost | AlertKind::CertificateNameLost)) = kind
        {
            self.give_up_lost(kind, alert);
        }
    }

    /// Recomputes what follows from the defaults, if this event affects that.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few events change that")]
    fn update_defaults_after(&mut self, event: &ComputeEvent) {
        match event {
            ComputeEvent::ServerAdded(ServerAdded { server, .. })
            | ComputeEvent::ServerChanged(ServerChanged { server, .. }) => {
                self.update_effective_defaults(*server)
            }
            ComputeEvent::ServerMoved(moved) => self.update_effective_defaults(moved.subject.id),
            ComputeEvent::TaskHandedOver(_)
            | ComputeEvent::ScheduleDefined(_)
            | ComputeEvent::ScheduleRemoved(_)
            | ComputeEvent::FailoverSet(_)
            | ComputeEvent::DatasetDefined(_)
            | ComputeEvent::DatasetRemoved(_) => self.reapply_defaults(),
            _ => {}
        }
    }

    fn evolve_compute_event(&mut self, event: &ComputeEvent, command: CommandId, at: Timestamp) {
        match event {
            ComputeEvent::HostCapabilitiesReported(reported) => {
                self.apply_host_capabilities(reported, at)
            }
            ComputeEvent::CustomerListed(listed) => self.lists.apply_listed(listed, at),
            ComputeEvent::CustomerDelisted(delisted) => self.lists.apply_delisted(delisted, at),
            ComputeEvent::CustomerUnblocked(unblocked) => self.lists.apply_unblocked(unblocked, at),
            ComputeEvent::UnblockEnded(ended) => self.lists.apply_unblock_ended(ended, at),
            ComputeEvent::CustomerCountriesSet(set) => self.lists.apply_countries(set, at),
            ComputeEvent::NetworkOffered(offered) => self.apply_network_offered(offered),
            ComputeEvent::UsageRecorded(recorded) => self.usage.apply(recorded),
            ComputeEvent::BillingZoneSet(set) => self.usage.set_zone(&set.time_zone),
            ComputeEvent::LimitsImposed(imposed) => self.apply_limits_imposed(imposed),
            ComputeEvent::TaskCharged(charged) => {
                self.tasks
                    .entry(charged.task)
                    .and_modify(|task| task.is_charged = true);
            }
            ComputeEvent::PhonesCounted(counted) => {
                self.tasks
                    .entry(counted.task)
                    .and_modify(|task| task.phones = Some(counted.count.clone()));
            }
            ComputeEvent::VolumeMeasured(measured) => {
                self.customer_limits
                    .volumes
                    .insert(measured.subject.id, measured.bytes);
            }
            ComputeEvent::ServerRemembered(known) => {
                self.customer_limits
                    .remembered
                    .insert(known.server, known.profile.clone());
            }
            ComputeEvent::FaultObserved(observed) => self.apply_fault(observed, at),
            ComputeEvent::LeasePolicySet(set) => self.apply_lease_policy(set, at),
            ComputeEvent::LeasesWaived(waived) => self.apply_leases_waived(waived, at),
            ComputeEvent::FailoverSet(set) => {
                self.plans
                    .entry(set.schedule.clone())
                    .and_modify(|plan| plan.failover = set.policy);
            }
            ComputeEvent::TaskDeadlineSet(set) => self.apply_deadline(set, at),
            ComputeEvent::DrainSet(set) => self.apply_drain_set(set, at),
            ComputeEvent::RepositoryDefined(defined) => self.apply_repository_defined(defined),
            ComputeEvent::StateBackedUp(done) => self.apply_state_backed_up(&done.dataset, at),
            ComputeEvent::RepositoryRemovalSet(set) => self
                .change_repository(&set.dataset, |state| {
                    state.never_deletes = set.never_deletes
                }),
            ComputeEvent::RepositoryCheckBegun(begun) => {
                self.change_repository(&begun.dataset, |state| state.checks.begin(begun.share, at))
            }
            ComputeEvent::RepositoryLocated(found) => {
                self.change_repository(&found.dataset, |state| {
                    state.mounted_at.retain(|host| *host != found.host);
                    if found.is_remote {
                        state.mounted_at.push(found.host);
                    }
                })
            }
            ComputeEvent::RepositoryExamined(found) => self.apply_repository_examined(found, at),
            ComputeEvent::StateRestored(_) => {
                self.apply_state_restored();
                self.record_recovery(at);
            }
            ComputeEvent::RecordCarried(_) => {}
            ComputeEvent::ServerAdopted(adopted) => {
                self.servers
                    .entry(adopted.subject.id)
                    .and_modify(|server| server.epoch = adopted.epoch);
            }
            ComputeEvent::SiteDefined(defined) => self.apply_site_defined(&defined.site),
            ComputeEvent::SiteRemoved(removed) => self.apply_site_removed(&removed.site),
            ComputeEvent::SiteJudged(judged) => self.change_site(&judged.site, |state| {
                let since = state.problem.as_ref().map_or(at, |(since, _)| *since);
                state.problem = judged.problem.clone().map(|problem| (since, problem));
            }),
            ComputeEvent::SiteAllowlistSet(set) => {
                self.change_site(&set.site, |state| state.allowlist.clone_from(&set.networks));
            }
            ComputeEvent::SitePointExpected(expected) => self.apply_point_expected(expected, at),
            ComputeEvent::SitePointReceived(received) => self.apply_point_received(received),
            ComputeEvent::ServerLocationSet(set) => self.apply_server_location(set, at),
            ComputeEvent::SourceServerSet(set) => self.apply_source_server_set(set),
            ComputeEvent::PowerAtSiteSet(set) => {
                self.sites
                    .away
                    .entry(set.subject.id)
                    .and_modify(|away| away.is_off = !set.is_on);
                self.servers
                    .entry(set.subject.id)
                    .and_modify(|server| server.was_stopped_at_site = !set.is_on);
            }
            ComputeEvent::ServerImported(imported) => {
                self.record_ancestor(imported.subject.id, imported.original)
            }
            ComputeEvent::NetworkDefined(defined) => {
                self.set_fence_of_new_network(&defined.network.name);
                self.networks.insert(
                    defined.network.name.to_ascii_lowercase(),
                    defined.network.clone(),
                );
            }
            ComputeEvent::NetworkRemoved(removed) => {
                self.networks.remove(&removed.name.to_ascii_lowercase());
                self.bridges.remove(&removed.name.to_ascii_lowercase());
                self.services.remove(&removed.name.to_ascii_lowercase());
                self.policies.remove(&removed.name.to_ascii_lowercase());
                self.reaches.remove(&removed.name.to_ascii_lowercase());
                self.offers.remove(&removed.name.to_ascii_lowercase());
                self.routes
                    .networks
                    .remove(&removed.name.to_ascii_lowercase());
                self.forget_uplinks(&removed.name);
                self.fencing
                    .networks
                    .remove(&removed.name.to_ascii_lowercase());
            }
            ComputeEvent::NetworkFenceSet(set) => self.fencing.apply_choice(set),
            ComputeEvent::FenceKeySet(set) => self.fencing.key = Some(set.key.clone()),
            ComputeEvent::PathProbed(probed) => self.fencing.apply_path(probed),
            ComputeEvent::FenceStageSet(set) => self.apply_fence_stage(set, at),
            ComputeEvent::ServersAsked(asked) => self.fencing.apply_asked(asked, at),
            ComputeEvent::ServerRanAlone(ran) => {
                self.change_desired_state(ran.subject.id, |server| server.epoch = ran.epoch);
            }
            ComputeEvent::ServerKept(kept) => self.apply_server_kept(kept, at),
            ComputeEvent::ServerUndeleted(undeleted) => self.apply_server_undeleted(undeleted),
            ComputeEvent::ServerPurged(purged) => {
                self.kept.servers.remove(&purged.subject.id);
            }
            ComputeEvent::CustomerKept(kept) => self.apply_customer_kept(kept, at),
            ComputeEvent::CustomerUndeleted(undeleted) => self.apply_customer_undeleted(undeleted),
            ComputeEvent::CustomerPurged(purged) => self.apply_customer_purged(purged.removed_at),
            ComputeEvent::HostReplaced(replaced) => self.apply_host_replaced(replaced, at),
            ComputeEvent::NetworkRoutingSet(set) => self.apply_routing(set),
            ComputeEvent::AddressRouted(routed) => self.apply_address_routed(routed),
            ComputeEvent::ForwardSet(set) => self.apply_forward(set),
            ComputeEvent::ReachabilityLost(lost) => self.apply_lost(lost),
            ComputeEvent::HookLimitFound(found) => self.apply_hook_limit(found),
            ComputeEvent::EncryptionSet(set) => self.routes.encryption = *set,
            ComputeEvent::EncryptionObserved(observed) => self.apply_encryption(observed, at),
            ComputeEvent::CallBaselineLearned(learned) => self.apply_baseline(learned),
            ComputeEvent::TestCallSet(set) => self.apply_test_call_set(set, at),
            ComputeEvent::TestCallMade(made) => self.apply_test_call_made(made, at),
            ComputeEvent::CustomerTollFraudSet(set) => self.apply_toll_fraud_settings(set),
            ComputeEvent::DiallingLearned(learned) => self.apply_dialling(learned),
            ComputeEvent::HomeCountrySet(set) => self.apply_home(set),
            ComputeEvent::TollCallsAllowed(allowed) => self.apply_toll_calls_allowed(allowed, at),
            ComputeEvent::NetworkServicesSet(set) => self.apply_network_services(set),
            ComputeEvent::NetworkReachSet(set) => {
                self.reaches
                    .insert(set.name.to_ascii_lowercase(), set.reaches.clone());
            }
            ComputeEvent::PublicAddressesFound(found) => self.apply_public_addresses(found),
            ComputeEvent::NetworkPolicySet(set) => {
                self.policies
                    .insert(set.name.to_ascii_lowercase(), set.policy.clone());
            }
            ComputeEvent::QuotasSet(set) => self.apply_quotas_set(set),
            ComputeEvent::CapacityMeasured(measured) => self.capacities.apply_measured(measured),
            ComputeEvent::PoolJudged(judged) => self.capacities.apply_pool_judged(judged, at),
            ComputeEvent::OverbookingSet(set) => {
                self.capacities.memory_percent = Some(set.memory_percent)
            }
            ComputeEvent::PacketsFiltered(filtered) => {
                self.filtered
                    .insert(filtered.subject.id, (at, filtered.packets.clone()));
            }
            ComputeEvent::ImageDefined(defined) => self.apply_image_defined(&defined.image),
            ComputeEvent::ImageUnpacked(unpacked) => self.apply_image_unpacked(unpacked),
            ComputeEvent::ImageRemoved(removed) => drop(self.images.remove(&removed.name)),
            ComputeEvent::GuestSetupSealed(sealed) => {
                self.tasks
                    .entry(sealed.task)
                    .and_modify(|task| task.setup = Some(sealed.setup.clone()));
            }
            ComputeEvent::ServerEntered(entered) => self.mark_examined_by_access(&entered.access),
            ComputeEvent::SnapshotRemoved(_) => {}
            ComputeEvent::BridgeObserved(observed) => {
                self.bridges_mut(&observed.network)
                    .states
                    .insert(observed.host, observed.state);
            }
            ComputeEvent::NetworkClassified(found) => {
                self.bridges_mut(&found.network).is_own = Some(found.is_own)
            }
            ComputeEvent::ServerAdded(added) => self.apply_server_added(added, at),
            ComputeEvent::ServerChanged(changed) => {
                self.update_address_holders(changed.server, Some(&changed.after), at);
                self.hand_over_copies(changed);
                self.apply_server_changed(changed);
                if changed.before.customer != changed.after.customer {
                    self.usage
                        .record_ownership(&changed.after.customer, changed.server, at);
                    self.treat_limits_as_imposed(changed.server);
                }
            }
            ComputeEvent::ServerPowerSet(set) => {
                self.overrule_batches(&[set.subject.id], set.is_on);
                self.apply_power_set(set);
            }
            ComputeEvent::ServerObserved(observed) => self.apply_server_observed(observed, at),
            ComputeEvent::ServerMoved(moved) => self.apply_server_moved(moved, at),
            ComputeEvent::ServerRemoved(removed) => {
                self.apply_server_removed(removed.subject.id, at)
            }
            ComputeEvent::SipAnswered(answered) => self.apply_sip_answered(answered),
            ComputeEvent::TaskStarted(started) => self.apply_task_started(started, command, at),
            ComputeEvent::TaskPlanned(planned) => self.apply_task_plan(planned),
            ComputeEvent::TaskStepDone(done) => self.apply_step_done(done, at),
            ComputeEvent::TaskStepFailed(failed) => {
                if let Some(task) = self.tasks.get_mut(&failed.task) {
                    task.failures = task.failures.saturating_add(1);
                    task.problem = Some(failed.problem.clone());
                }
            }
            ComputeEvent::TaskHandedOver(handed) => {
                let Some(task) = self.tasks.get_mut(&handed.task) else {
                    return;
                };
                task.at = handed.to.clone();
                task.epoch = task.epoch.next();
                task.failures = 0;
                if let Some(server) = task.server().and_then(|id| self.servers.get_mut(&id)) {
                    server.place = task.at.clone();
                    server.epoch = task.epoch;
                }
            }
            ComputeEvent::TaskEnded(ended) => self.apply_task_ended(ended, at),
            ComputeEvent::LeftoversNoted(noted) => self.apply_leftovers_noted(noted, at),
            ComputeEvent::LeftoverRemoved(removed) => self.forget_leftover(&removed.leftover),
            ComputeEvent::RecoveryPointKept(kept) => self.apply_point_kept(&kept.point, at),
            ComputeEvent::RecoveryPointLost(lost) => {
                self.forget_points(lost.subject.id, |point| {
                    point.id == lost.point && point.place == lost.place
                });
            }
            ComputeEvent::RecoveryPointMeasured(measured) => {
                self.facts.entry(measured.point).and_modify(|facts| {
                    facts.bytes = Some(measured.bytes);
                    facts.arrival = facts
                        .arrival
                        .map(|(at, bytes)| (at, bytes.min(measured.bytes)));
                });
            }
            ComputeEvent::RecoveryPointTested(checked) => self.apply_restore_test(checked, at),
            ComputeEvent::DatasetDefined(defined) => self.apply_dataset_defined(&defined.dataset),
            ComputeEvent::DatasetRemoved(removed) => {
                self.forget_repository(&removed.name);
                self.datasets.remove(&removed.name);
                self.meant_retentions.remove(&removed.name);
            }
            ComputeEvent::ScheduleDefined(defined) => {
                self.apply_schedule_defined(&defined.schedule, at)
            }
            ComputeEvent::ScheduleRemoved(removed) => {
                self.plans.remove(&removed.schedule);
                for deleted in self.deleted.values_mut() {
                    deleted
                        .schedules
                        .retain(|schedule| *schedule != removed.schedule);
                }
            }
            ComputeEvent::SlotsReset(reset) => {
                if let Some(plan) = self.plans.get_mut(&reset.schedule) {
                    plan.claimed_until = reset.after;
                    plan.first_slot = reset.first;
                }
            }
            ComputeEvent::RunClaimed(claimed) => self.apply_run_claimed(claimed, command, at),
            ComputeEvent::DefaultsSet(set) => self.apply_defaults_set(&set.defaults, at),
            ComputeEvent::CallRecordsSet(set) => {
                self.call_records.insert(set.customer.clone(), set.clone());
            }
            ComputeEvent::AcmeSet(set) => self.certificates.apply_account(set),
            ComputeEvent::CertificateNamesGiven(given) => self.certificates.apply_given(given),
            ComputeEvent::CertificateChanged(changed) => {
                self.apply_certificate_changed(changed, at)
            }
            ComputeEvent::RenewalRescheduled(new) => self.certificates.apply_rescheduled(new),
            ComputeEvent::CertificateNoted(noted) => self.certificates.apply_noted(noted, at),
            ComputeEvent::KeysExposed(exposed) => self.certificates.apply_exposed(exposed, at),
            ComputeEvent::CertificateRevoked(revoked) => self.certificates.apply_revoked(revoked),
            ComputeEvent::CertificateIssued(issued) => self.certificates.apply_issued(issued),
            ComputeEvent::CertificateFailed(failed) => self.certificates.apply_failed(failed),
            ComputeEvent::CertificateInstalled(installed) => {
                self.certificates.apply_installed(installed)
            }
            ComputeEvent::CallsRead(_) | ComputeEvent::OutageEnded(_) => {}
            ComputeEvent::CustomerDescribed(new) if new.is_masked() => {}
            ComputeEvent::CustomerDescribed(new) => {
                self.descriptions.insert(new.customer.clone(), new.clone());
            }
            ComputeEvent::BatchOrdered(order) => self.apply_batch_ordered(order, command, at),
            ComputeEvent::BatchAdvanced(advanced) => self.apply_batch_advanced(advanced, at),
            ComputeEvent::UpdateDefined(defined) => self.change_batch(defined.batch, at, |batch| {
                batch.update = Some(defined.command.clone())
            }),
            ComputeEvent::BatchCancelled(cancelled) => {
                self.change_batch(cancelled.batch, at, |batch| batch.is_cancelled = true)
            }
            ComputeEvent::ChoicesFound(found) => self.choices.apply_found(found),
            ComputeEvent::DefaultsFollowed(followed) => self.apply_defaults_followed(followed),
            ComputeEvent::RoundClaimed(round) => self.apply_round_claimed(round, command, at),
            ComputeEvent::RoutinesBegun(begun) => self.apply_routines_begun(begun),
            ComputeEvent::RoutinesAdvanced(advanced) => self.apply_routines_advanced(advanced, at),
            ComputeEvent::SpentPointsRemoved(removed) => self.apply_spent_points_removed(removed),
            ComputeEvent::LinkJudged(judged) => {
                if let Some(plan) = self.plans.get_mut(&judged.schedule) {
                    plan.is_slow = judged.is_slow;
                    plan.slow_at = if judged.is_slow { at } else { plan.slow_at };
                }
            }
        }
    }

    fn apply_power_set(&mut self, set: &ServerPowerSet) {
        let id = set.subject.id;
        if set.is_on {
            self.change_source_server(id, |server| server.returning = None);
            self.sites
                .reported
                .entry(id)
                .and_modify(|reported| reported.is_stopped_here = false);
            self.servers
                .entry(id)
                .and_modify(|server| server.was_stopped_at_site = false);
        }
        for task in &self.open {
            if let Some(task) = self
                .tasks
                .get_mut(task)
                .filter(|task| task.server() == Some(id))
            {
                task.is_switched_off = !set.is_on;
            }
        }
        self.change_desired_state(id, |server| {
            server.is_on = set.is_on;
            server.stop_grace = set.grace_seconds;
            server.longest_grace = server.longest_grace.max(set.grace_seconds);
        });
    }

    /// Applies a network's name servers and NAT. Running containers get the new name servers
    /// immediately. VMs are marked as changed too, since a host updates its NAT only when it starts
    /// or reconfigures a server.
    fn apply_network_services(
        &mut self,
        NetworkServicesSet { name, services }: &NetworkServicesSet,
    ) {
        self.services
            .insert(name.to_ascii_lowercase(), services.clone());
        let is_affected = |server: &&Server| {
            server.is_on
                && (server.profile.engine == EngineKind::Lxc
                    || Feature::LiveNat.is_enabled_at(self.level))
                && server
                    .profile
                    .addresses()
                    .any(|address| address.network == *name)
        };
        for id in Vec::from_iter(self.servers().filter(is_affected).map(|server| server.id)) {
            self.change_desired_state(id, |server| server.is_outdated = true);
        }
    }

    fn apply_step_done(
        &mut self,
        TaskStepDone {
            task: id,
            step,
            output,
        }: &TaskStepDone,
        at: Timestamp,
    ) {
        let Some(task) = self.tasks.get_mut(id) else {
            return;
        };
        task.done.push(StepResult {
            step: *step,
            at,
            output: output.clone(),
        });
        task.failures = 0;
        task.problem = None;
        // The server stays on its host, and must not be shown as running until it runs again.
        if *step == Step::Stop
            && matches!(task.work, TaskKind::Restart | TaskKind::Rollback { .. })
            && let Some(server) = task.server()
        {
            let stop = if let Output::Stopped(stop) = output {
                Some(*stop)
            } else {
                None
            };
            self.change_desired_state(server, |server| {
                server.condition = (Condition::Stopped(stop), at);
                server.last_stop = stop.or(server.last_stop);
                server.former_addresses.clear();
            });
        }
        self.give_task_epoch_to_server(*id);
    }

    fn apply_host_capabilities(&mut self, reported: &HostCapabilitiesReported, at: Timestamp) {
        let HostCapabilitiesReported {
            host,
            capabilities,
            lease_seconds,
        } = reported.clone();
        if let Some(capabilities) = capabilities {
            self.usage.expect(host);
            let is_missing = |awaited: &Pool| {
                capabilities
                    .pools
                    .iter()
                    .all(|pool| pool.name != awaited.name)
            };
            self.awaited_pools
                .entry(host)
                .and_modify(|awaited| awaited.retain(is_missing));
            let failed_at = Timestamp::ZERO;
            self.hosts.insert(
                host,
                EngineHost {
                    capabilities,
                    is_answering: true,
                    failed_at,
                    lease_seconds,
                },
            );
            self.pass_images_on();
        } else if let Some(known) = self.hosts.get_mut(&host) {
            known.is_answering = false;
            known.failed_at = at;
        }
    }

    fn apply_server_added(
        &mut self,
        ServerAdded {
            server: id,
            profile,
            place,
            is_on,
        }: &ServerAdded,
        at: Timestamp,
    ) {
        let mut server = Server {
            id: *id,
            profile: profile.clone(),
            place: place.clone(),
            epoch: self
                .source_server(*id)
                .map_or(Epoch::new(1), |source_server| source_server.epoch),
            former_place: None,
            created_at: at,
            is_on: *is_on,
            stop_grace: profile.grace_seconds,
            longest_grace: profile.grace_seconds,
            is_mac_live: false,
            is_outdated: false,
            generation: 0,
            is_reconciled: !is_on,
            condition: (Condition::Stopped(None), at),
            last_stop: None,
            replica_tested_at: None,
            backup_tests: Default::default(),
            history: History {
                ancestor: self.ancestor_of(*id),
                ..History::new(*id)
            },
            waived_at: None,
            was_stopped_at_site: false,
            failovers: Vec::new(),
            former_addresses: Vec::new(),
            safety: EffectiveDefaults::default(),
            schedules: Vec::new(),
            lost: Default::default(),
        };
        server.history.had_schedule = self.plans().any(|plan| plan.copies_to_destination(&server));
        self.retired
            .retain(|address| !profile.has_address(*address));
        self.deleted.remove(id);
        self.update_address_holders(*id, Some(profile), at);
        self.usage.record_ownership(&profile.customer, *id, at);
        self.customer_limits.remembered.remove(id);
        self.servers.insert(*id, server);
    }

    fn apply_server_changed(
        &mut self,
        ServerChanged {
            server: id,
            after,
            before,
            is_live,
        }: &ServerChanged,
    ) {
        let applies_at_once = self.applies_while_running(before, after);
        let Some(server) = self.servers.get_mut(id) else {
            return;
        };
        let primary_mac = |spec: &ServerSpec| spec.nics.first().map(|nic| nic.mac);
        server.remember_former_addresses(after);
        let granted = ServerOption::Reachability(server.profile.reachability().clone());
        server.profile = after.clone();
        server.profile.set(granted);
        server.longest_grace = server.longest_grace.max(after.grace_seconds);
        server.is_mac_live =
            *is_live || (server.is_mac_live && primary_mac(after) == primary_mac(before));
        server.is_outdated |= applies_at_once;
        if *is_live || (applies_at_once && server.is_on) {
            self.change_desired_state(*id, |_| {});
        }
        self.retired.retain(|address| !after.has_address(*address));
        self.retire_addresses(before.addresses_not_in(after));
    }

    /// Whether a running server has to be reconfigured for a change.
    fn applies_while_running(&self, before: &ServerSpec, after: &ServerSpec) -> bool {
        let is_of_port_or_disk = |option: &&ServerOption| !matches!(option, ServerOption::Cpus(_));
        match after.engine {
            EngineKind::Lxc => {
                after.engine_options().ne(before.engine_options())
                    || after.addresses().ne(before.addresses())
                    || (Feature::LiveMemory.is_enabled_at(self.level)
                        && after.memory_bytes != before.memory_bytes)
            }
            EngineKind::Qemu => after
                .engine_options()
                .filter(is_of_port_or_disk)
                .ne(before.engine_options().filter(is_of_port_or_disk)),
        }
    }

    fn retire_addresses(&mut self, addresses: impl Iterator<Item = IpAddr>) {
        self.retired.extend(addresses);
        self.retired
            .drain(..self.retired.len().saturating_sub(MAX_RETIRED_ADDRESSES));
    }

    fn apply_server_moved(
        &mut self,
        ServerMoved {
            subject,
            to,
            mac_held_by,
        }: &ServerMoved,
        at: Timestamp,
    ) {
        self.record_move_in_drains(subject.id, to.host);
        self.move_image(subject.id, to);
        self.move_fence(subject.id, to.host, at);
        self.set_new_host(subject.id, to, at);
        // Only a takeover sets `mac_held_by`, and its task has just ended, so it is the last ended
        // task.
        if mac_held_by.is_some()
            && let Some(task) = self.ended.back().and_then(|task| self.tasks.get_mut(task))
        {
            task.mac_held_by.clone_from(mac_held_by);
        }
    }

    /// Changes a server's desired state, and marks it as not yet confirmed by its host.
    pub(in crate::decide::compute) fn change_desired_state(
        &mut self,
        id: ServerId,
        change: impl FnOnce(&mut Server),
    ) {
        if let Some(server) = self.servers.get_mut(&id) {
            change(server);
            server.generation += 1;
            server.is_reconciled = false;
        }
    }

    fn apply_server_observed(
        &mut self,
        ServerObserved { subject, condition }: &ServerObserved,
        at: Timestamp,
    ) {
        let Some(server) = self.servers.get_mut(&subject.id) else {
            return;
        };
        let is_same =
            std::mem::discriminant(&server.condition.0) == std::mem::discriminant(condition);
        server.condition = (
            condition.clone(),
            if is_same { server.condition.1 } else { at },
        );
        // A host applies new addresses first, and a new MAC address in a second request.
        server.is_mac_live &= server.is_outdated && !matches!(condition, Condition::Stopped(_));
        server.is_outdated &= matches!(condition, Condition::Failed(_));
        server.is_reconciled = true;
        // A VM keeps its addresses until its next start.
        let is_applied =
            matches!(condition, Condition::Running(_)) && server.profile.engine == EngineKind::Lxc;
        if is_applied || matches!(condition, Condition::Stopped(_)) {
            server.former_addresses.clear();
        }
        if server.is_mac_live && !server.is_outdated {
            server.generation += 1;
            server.is_reconciled = false;
        }
        if let Condition::Stopped(stop) = condition {
            server.last_stop = stop.or(server.last_stop);
            server.longest_grace = server.profile.grace_seconds;
        }
    }

    fn set_new_host(&mut self, id: ServerId, to: &PoolRef, at: Timestamp) {
        self.change_desired_state(id, |server| {
            let former = std::mem::replace(&mut server.place, to.clone());
            if former.host != to.host {
                server.former_place = Some(former);
            }
            server.condition = (Condition::Stopped(None), at);
            server.is_outdated = false;
            server.waived_at = None;
            server.former_addresses.clear();
        });
        for plan in self.plans.values_mut() {
            plan.copied_to.remove(&id);
        }
        // No server is replicated to its own host.
        let targets_new_host = |plan: &&mut ScheduleState| matches!(plan.schedule.destination, Destination::Host(host, _) if host == to.host);
        for plan in self.plans.values_mut().filter(targets_new_host) {
            plan.remove_server_from_runs(id, at);
        }
    }

    fn apply_server_removed(&mut self, id: ServerId, at: Timestamp) {
        self.update_address_holders(id, None, at);
        self.remember_deleted(id);
        self.record_removed_server(id);
        self.keep_limits_of_deleted(id);
        self.customer_limits.volumes.remove(&id);
        self.fencing.forget_server(id);
        self.filtered.remove(&id);
        self.service_facts.remove(&id);
        for drain in self.drains.values_mut() {
            drain.forget_server(id);
        }
        let removed_server = self.servers.remove(&id);
        self.forget_tasks_of_gone_servers();
        if let Some(server) = &removed_server {
            self.forget_certificate(server);
            self.pass_image_on(id, &server.place);
            self.forget_server_in_sites(id, server.epoch);
        }
        self.retire_addresses(
            removed_server
                .iter()
                .flat_map(|server| server.profile.addresses())
                .map(|address| address.address),
        );
        for plan in self.plans.values_mut() {
            if let Selection::Listed(servers) = &mut plan.schedule.selection {
                servers.retain(|listed| *listed != id);
            }
            plan.copied_to.remove(&id);
            plan.replaced.remove(&id);
            plan.remove_server_from_runs(id, at);
        }
    }
}

impl ScheduleState {
    fn remove_server_from_runs(&mut self, id: ServerId, at: Timestamp) {
        self.failing.remove(&id);
        for run in &mut self.runs {
            run.waiting.retain(|waiting| *waiting != id);
            run.end_if_done(at);
        }
    }
}
