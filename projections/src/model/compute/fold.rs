//! Hands each event to the subject that owns it. No decisions are made here.

use log_format::event::{
    AccountEvent, ComputeEvent, Event, Feature, HostEvent, MailEvent, MembershipEvent,
};
use log_format::ids::{CommandId, Level};
use log_format::time::Timestamp;

use super::state::Compute;
use crate::common::AlertKind;

impl Compute {
    /// Applies one event. `command` and `at` are those of the log entry that holds it.
    pub(crate) fn evolve(&mut self, event: &Event, command: CommandId, at: Timestamp) {
        self.copies_mut().record_choice_in(event);
        if let Event::Compute(event) = event {
            // A user's access to a guest must not make every host plan its actions again.
            if !matches!(
                **event,
                ComputeEvent::ServerEntered(_) | ComputeEvent::CallsRead(_)
            ) {
                self.inventory_mut().raise_revision();
            }
            self.servers_mut().update_outages_before(event, at);
            self.evolve_compute_event(event, command, at);
            self.failover_mut().update_outages_after(event, at);
            self.copies_mut().update_defaults_after(event);
            self.networks_mut().update_holders(event);
        } else if let Event::Host(event) = event {
            self.apply_host_event(event, at);
        } else if let Event::Membership(MembershipEvent::LevelRaised(raised)) = event {
            self.raise_level(raised.level);
        } else if let Event::Account(event) = event {
            // A suspension disconnects servers from the network.
            if matches!(
                **event,
                AccountEvent::CustomerSuspended(_) | AccountEvent::CustomerResumed(_)
            ) {
                self.inventory_mut().raise_revision();
            }
            self.customers_mut().evolve_customer(event);
        } else if let Event::Mail(event) = event {
            self.apply_mail_event(event);
        }
        self.customers_mut().follow_point_changes(at);
        self.inventory_mut().drop_indexes();
        self.networks_mut().drop_indexes();
        self.failover_mut().drop_stages_due();
    }

    fn apply_host_event(&mut self, event: &HostEvent, at: Timestamp) {
        if let HostEvent::Enrolled(enrolled) = event {
            self.inventory_mut().record_age_of_log();
            if self.inventory().has(Feature::Returns) {
                self.inventory_mut().raise_revision();
                self.servers_mut()
                    .adopt_forwards_at_addresses(enrolled.host, &enrolled.addresses);
            }
        } else if let HostEvent::Renumbered(renumbered) = event {
            self.inventory_mut().raise_revision();
            self.servers_mut().apply_renumbered(renumbered);
        } else if let HostEvent::Removed(removed) = event {
            self.inventory_mut().raise_revision();
            self.failover_mut().forget_host(removed.host);
        } else if let HostEvent::Inactive(inactive) = event {
            self.inventory_mut().raise_revision();
            self.inventory_mut()
                .mark_silent(inactive.host, inactive.last_heard);
            self.failover_mut()
                .update_outages_of_host(inactive.host, at);
        } else if let HostEvent::Active(active) = event {
            self.inventory_mut().raise_revision();
            self.inventory_mut().mark_active(active.host);
            self.failover_mut().update_outages_of_host(active.host, at);
        }
    }

    /// Raises the log's level, and prepares the state for each feature that begins with it.
    fn raise_level(&mut self, level: Level) {
        let had_customer_limits = self.inventory().has(Feature::CustomerLimits);
        let had_displacing_schedules = !self.inventory().has(Feature::SchedulesOnlyAdd);
        let had_choices = self.inventory().has(Feature::ChosenSettings);
        let had_open_hosts = !self.inventory().has(Feature::GuardedHosts);
        self.inventory_mut().raise_revision();
        self.inventory_mut().raise_level(level);
        if had_open_hosts && self.inventory().has(Feature::GuardedHosts) {
            self.networks_mut().keep_paths_of_calls();
        }
        if had_displacing_schedules && self.inventory().has(Feature::SchedulesOnlyAdd) {
            self.copies_mut().end_displacement_by_schedules();
        }
        if !had_choices && self.inventory().has(Feature::ChosenSettings) {
            self.copies_mut().begin_tracking_choices();
        }
        self.networks_mut()
            .fence_first_networks(had_customer_limits);
        if !had_customer_limits && self.inventory().has(Feature::CustomerLimits) {
            self.customers_mut().treat_all_limits_as_imposed();
        }
    }

    fn apply_mail_event(&mut self, event: &MailEvent) {
        if let MailEvent::AlertDismissed(dismissed) = event {
            self.apply_dismissal(AlertKind::from_name(&dismissed.kind), &dismissed.alert);
        } else if let MailEvent::AlertsRaised(raised) = event {
            for alert in &raised.alerts {
                self.servers_mut().begin_outage_for_alert(alert);
            }
        } else if let MailEvent::NotificationsSet(set) = event {
            self.copies_mut().apply_time_zone(&set.after.time_zone);
        }
    }

    fn apply_dismissal(&mut self, kind: Option<AlertKind>, alert: &str) {
        if kind == Some(AlertKind::CephOrphans) {
            self.inventory_mut().raise_revision();
            self.copies_mut().forget_orphans();
        } else if let Some(kind @ (AlertKind::ForwardsLost | AlertKind::CertificateNameLost)) = kind
        {
            self.servers_mut().give_up_lost(kind, alert);
        }
    }

    fn evolve_compute_event(&mut self, event: &ComputeEvent, command: CommandId, at: Timestamp) {
        match event {
            ComputeEvent::HostCapabilitiesReported(reported) => {
                self.customers_mut().apply_host_capabilities(reported, at)
            }
            ComputeEvent::CustomerListed(listed) => self.customers_mut().apply_listed(listed, at),
            ComputeEvent::CustomerDelisted(delisted) => {
                self.customers_mut().apply_delisted(delisted, at)
            }
            ComputeEvent::CustomerUnblocked(unblocked) => {
                self.customers_mut().apply_unblocked(unblocked, at)
            }
            ComputeEvent::UnblockEnded(ended) => {
                self.customers_mut().apply_unblock_ended(ended, at)
            }
            ComputeEvent::CustomerCountriesSet(set) => {
                self.customers_mut().apply_countries(set, at)
            }
            ComputeEvent::NetworkOffered(offered) => {
                self.networks_mut().apply_network_offered(offered)
            }
            ComputeEvent::UsageRecorded(recorded) => {
                self.customers_mut().apply_usage_recorded(recorded)
            }
            ComputeEvent::BillingZoneSet(set) => self.customers_mut().apply_billing_zone(set),
            ComputeEvent::LimitsImposed(imposed) => {
                self.customers_mut().apply_limits_imposed(imposed)
            }
            ComputeEvent::TaskCharged(charged) => self.inventory_mut().apply_task_charged(charged),
            ComputeEvent::PhonesCounted(counted) => {
                self.inventory_mut().apply_phones_counted(counted)
            }
            ComputeEvent::VolumeMeasured(measured) => {
                self.customers_mut().apply_volume_measured(measured)
            }
            ComputeEvent::ServerRemembered(known) => {
                self.copies_mut().apply_server_remembered(known)
            }
            ComputeEvent::FaultObserved(observed) => self.networks_mut().apply_fault(observed, at),
            ComputeEvent::LeasePolicySet(set) => self.inventory_mut().apply_lease_policy(set, at),
            ComputeEvent::LeasesWaived(waived) => {
                self.failover_mut().apply_leases_waived(waived, at)
            }
            ComputeEvent::FailoverSet(set) => self.copies_mut().apply_failover_set(set),
            ComputeEvent::TaskDeadlineSet(set) => self.inventory_mut().apply_deadline(set, at),
            ComputeEvent::DrainSet(set) => self.failover_mut().apply_drain_set(set, at),
            ComputeEvent::RepositoryDefined(defined) => {
                self.copies_mut().apply_repository_defined(defined)
            }
            ComputeEvent::StateBackedUp(done) => {
                self.copies_mut().apply_state_backed_up(&done.dataset, at)
            }
            ComputeEvent::RepositoryRemovalSet(set) => {
                self.copies_mut().apply_repository_removal_set(set)
            }
            ComputeEvent::RepositoryCheckBegun(begun) => {
                self.copies_mut().apply_repository_check_begun(begun, at)
            }
            ComputeEvent::RepositoryLocated(found) => {
                self.copies_mut().apply_repository_located(found)
            }
            ComputeEvent::RepositoryExamined(found) => {
                self.copies_mut().apply_repository_examined(found, at)
            }
            ComputeEvent::StateRestored(_) => self.copies_mut().apply_recovery(at),
            ComputeEvent::RecordCarried(_) => {}
            ComputeEvent::ServerAdopted(adopted) => {
                self.inventory_mut().apply_server_adopted(adopted)
            }
            ComputeEvent::SiteDefined(defined) => {
                self.sites_mut().apply_site_defined(&defined.site)
            }
            ComputeEvent::SiteRemoved(removed) => {
                self.sites_mut().apply_site_removed(&removed.site)
            }
            ComputeEvent::SiteJudged(judged) => self.sites_mut().apply_site_judged(judged, at),
            ComputeEvent::SiteAllowlistSet(set) => self.sites_mut().apply_allowlist_set(set),
            ComputeEvent::SitePointExpected(expected) => {
                self.sites_mut().apply_point_expected(expected, at)
            }
            ComputeEvent::SitePointReceived(received) => {
                self.copies_mut().apply_point_received(received)
            }
            ComputeEvent::ServerLocationSet(set) => {
                self.copies_mut().apply_server_location(set, at)
            }
            ComputeEvent::SourceServerSet(set) => self.sites_mut().apply_source_server_set(set),
            ComputeEvent::PowerAtSiteSet(set) => self.sites_mut().apply_power_at_site(set),
            ComputeEvent::ServerImported(imported) => self
                .servers_mut()
                .record_ancestor(imported.subject.id, imported.original),
            ComputeEvent::NetworkDefined(defined) => {
                self.networks_mut().apply_network_defined(&defined.network)
            }
            ComputeEvent::NetworkRemoved(removed) => {
                self.networks_mut().apply_network_removed(&removed.name)
            }
            ComputeEvent::NetworkFenceSet(set) => self.networks_mut().apply_network_fence(set),
            ComputeEvent::FenceKeySet(set) => self.networks_mut().apply_fence_key(set),
            ComputeEvent::PathProbed(probed) => self.networks_mut().apply_path_probed(probed),
            ComputeEvent::FenceStageSet(set) => self.networks_mut().apply_fence_stage(set, at),
            ComputeEvent::ServersAsked(asked) => self.networks_mut().apply_servers_asked(asked, at),
            ComputeEvent::ServerRanAlone(ran) => self.inventory_mut().apply_server_ran_alone(ran),
            ComputeEvent::ServerKept(kept) => self.customers_mut().apply_server_kept(kept, at),
            ComputeEvent::ServerUndeleted(undeleted) => {
                self.customers_mut().apply_server_undeleted(undeleted)
            }
            ComputeEvent::ServerPurged(purged) => {
                self.copies_mut().forget_kept_server(purged.subject.id)
            }
            ComputeEvent::CustomerKept(kept) => self.customers_mut().apply_customer_kept(kept, at),
            ComputeEvent::CustomerUndeleted(undeleted) => {
                self.customers_mut().apply_customer_undeleted(undeleted)
            }
            ComputeEvent::CustomerPurged(purged) => self
                .customers_mut()
                .apply_customer_purged(purged.removed_at),
            ComputeEvent::HostReplaced(replaced) => {
                self.failover_mut().apply_host_replaced(replaced, at)
            }
            ComputeEvent::NetworkRoutingSet(set) => self.networks_mut().apply_routing(set),
            ComputeEvent::AddressRouted(routed) => self.networks_mut().apply_address_routed(routed),
            ComputeEvent::ForwardSet(set) => self.servers_mut().apply_forward(set),
            ComputeEvent::ReachabilityLost(lost) => self.servers_mut().apply_lost(lost),
            ComputeEvent::HookLimitFound(found) => self.networks_mut().apply_hook_limit(found),
            ComputeEvent::EncryptionSet(set) => self.networks_mut().apply_encryption_set(set),
            ComputeEvent::EncryptionObserved(observed) => {
                self.networks_mut().apply_encryption(observed, at)
            }
            ComputeEvent::CallBaselineLearned(learned) => {
                self.servers_mut().apply_baseline(learned)
            }
            ComputeEvent::TestCallSet(set) => self.servers_mut().apply_test_call_set(set, at),
            ComputeEvent::TestCallMade(made) => self.servers_mut().apply_test_call_made(made, at),
            ComputeEvent::CustomerTollFraudSet(set) => {
                self.servers_mut().apply_toll_fraud_settings(set)
            }
            ComputeEvent::DiallingLearned(learned) => self.servers_mut().apply_dialling(learned),
            ComputeEvent::HomeCountrySet(set) => self.servers_mut().apply_home(set),
            ComputeEvent::TollCallsAllowed(allowed) => {
                self.servers_mut().apply_toll_calls_allowed(allowed, at)
            }
            ComputeEvent::NetworkServicesSet(set) => {
                self.networks_mut().apply_network_services(set)
            }
            ComputeEvent::NetworkReachSet(set) => self.networks_mut().apply_network_reach(set),
            ComputeEvent::PublicAddressesFound(found) => {
                self.networks_mut().apply_public_addresses(found)
            }
            ComputeEvent::NetworkPolicySet(set) => self.networks_mut().apply_network_policy(set),
            ComputeEvent::QuotasSet(set) => self.customers_mut().apply_quotas_set(set),
            ComputeEvent::CapacityMeasured(measured) => {
                self.inventory_mut().apply_capacity_measured(measured)
            }
            ComputeEvent::PoolJudged(judged) => self.inventory_mut().apply_pool_judged(judged, at),
            ComputeEvent::OverbookingSet(set) => self.inventory_mut().apply_overbooking_set(set),
            ComputeEvent::PacketsFiltered(filtered) => {
                self.networks_mut().apply_packets_filtered(filtered, at)
            }
            ComputeEvent::ImageDefined(defined) => {
                self.inventory_mut().apply_image_defined(&defined.image)
            }
            ComputeEvent::ImageUnpacked(unpacked) => {
                self.inventory_mut().apply_image_unpacked(unpacked)
            }
            ComputeEvent::ImageRemoved(removed) => {
                self.inventory_mut().apply_image_removed(&removed.name)
            }
            ComputeEvent::GuestSetupSealed(sealed) => {
                self.inventory_mut().apply_guest_setup_sealed(sealed)
            }
            ComputeEvent::ServerEntered(entered) => {
                self.copies_mut().mark_examined_by_access(&entered.access)
            }
            ComputeEvent::SnapshotRemoved(_) => {}
            ComputeEvent::BridgeObserved(observed) => {
                self.networks_mut().apply_bridge_observed(observed)
            }
            ComputeEvent::NetworkClassified(found) => {
                self.networks_mut().apply_network_classified(found)
            }
            ComputeEvent::ServerAdded(added) => self.servers_mut().apply_server_added(added, at),
            ComputeEvent::ServerChanged(changed) => {
                self.servers_mut().apply_server_changed(changed, at)
            }
            ComputeEvent::ServerPowerSet(set) => self.servers_mut().apply_power_set(set),
            ComputeEvent::ServerObserved(observed) => {
                self.inventory_mut().apply_server_observed(observed, at)
            }
            ComputeEvent::ServerMoved(moved) => self.failover_mut().apply_server_moved(moved, at),
            ComputeEvent::ServerRemoved(removed) => self
                .servers_mut()
                .apply_server_removed(removed.subject.id, at),
            ComputeEvent::SipAnswered(answered) => self.servers_mut().apply_sip_answered(answered),
            ComputeEvent::TaskStarted(started) => {
                self.tasks_mut().apply_task_started(started, command, at)
            }
            ComputeEvent::TaskPlanned(planned) => self.inventory_mut().apply_task_plan(planned),
            ComputeEvent::TaskStepDone(done) => self.inventory_mut().apply_step_done(done, at),
            ComputeEvent::TaskStepFailed(failed) => self.inventory_mut().apply_step_failed(failed),
            ComputeEvent::TaskHandedOver(handed) => {
                self.inventory_mut().apply_task_handed_over(handed)
            }
            ComputeEvent::TaskEnded(ended) => self.tasks_mut().apply_task_ended(ended, at),
            ComputeEvent::LeftoversNoted(noted) => {
                self.tasks_mut().apply_leftovers_noted(noted, at)
            }
            ComputeEvent::LeftoverRemoved(removed) => {
                self.copies_mut().forget_leftover(&removed.leftover)
            }
            ComputeEvent::RecoveryPointKept(kept) => {
                self.copies_mut().apply_point_kept(&kept.point, at)
            }
            ComputeEvent::RecoveryPointLost(lost) => self.copies_mut().apply_point_lost(lost),
            ComputeEvent::RecoveryPointMeasured(measured) => {
                self.copies_mut().apply_point_measured(measured)
            }
            ComputeEvent::RecoveryPointTested(checked) => {
                self.copies_mut().apply_restore_test(checked, at)
            }
            ComputeEvent::DatasetDefined(defined) => {
                self.copies_mut().apply_dataset_defined(&defined.dataset)
            }
            ComputeEvent::DatasetRemoved(removed) => {
                self.copies_mut().apply_dataset_removed(removed)
            }
            ComputeEvent::ScheduleDefined(defined) => self
                .copies_mut()
                .apply_schedule_defined(&defined.schedule, at),
            ComputeEvent::ScheduleRemoved(removed) => {
                self.copies_mut().apply_schedule_removed(removed)
            }
            ComputeEvent::SlotsReset(reset) => self.copies_mut().apply_slots_reset(reset),
            ComputeEvent::RunClaimed(claimed) => {
                self.copies_mut().apply_run_claimed(claimed, command, at)
            }
            ComputeEvent::DefaultsSet(set) => {
                self.copies_mut().apply_defaults_set(&set.defaults, at)
            }
            ComputeEvent::CallRecordsSet(set) => self.customers_mut().apply_call_records_set(set),
            ComputeEvent::AcmeSet(set) => self.networks_mut().apply_acme_set(set),
            ComputeEvent::CertificateNamesGiven(given) => {
                self.networks_mut().apply_names_given(given)
            }
            ComputeEvent::CertificateChanged(changed) => {
                self.servers_mut().apply_certificate_changed(changed, at)
            }
            ComputeEvent::RenewalRescheduled(new) => {
                self.networks_mut().apply_renewal_rescheduled(new)
            }
            ComputeEvent::CertificateNoted(noted) => {
                self.networks_mut().apply_certificate_noted(noted, at)
            }
            ComputeEvent::KeysExposed(exposed) => {
                self.networks_mut().apply_keys_exposed(exposed, at)
            }
            ComputeEvent::CertificateRevoked(revoked) => {
                self.networks_mut().apply_certificate_revoked(revoked)
            }
            ComputeEvent::CertificateIssued(issued) => {
                self.networks_mut().apply_certificate_issued(issued)
            }
            ComputeEvent::CertificateFailed(failed) => {
                self.networks_mut().apply_certificate_failed(failed)
            }
            ComputeEvent::CertificateInstalled(installed) => {
                self.networks_mut().apply_certificate_installed(installed)
            }
            ComputeEvent::CallsRead(_) | ComputeEvent::OutageEnded(_) => {}
            ComputeEvent::CustomerDescribed(new) => self.customers_mut().apply_description(new),
            ComputeEvent::BatchOrdered(order) => {
                self.inventory_mut().apply_batch_ordered(order, command, at)
            }
            ComputeEvent::BatchAdvanced(advanced) => {
                self.inventory_mut().apply_batch_advanced(advanced, at)
            }
            ComputeEvent::UpdateDefined(defined) => {
                self.inventory_mut().apply_update_defined(defined, at)
            }
            ComputeEvent::BatchCancelled(cancelled) => {
                self.inventory_mut().apply_batch_cancelled(cancelled, at)
            }
            ComputeEvent::ChoicesFound(found) => self.copies_mut().apply_choices_found(found),
            ComputeEvent::DefaultsFollowed(followed) => {
                self.copies_mut().apply_defaults_followed(followed)
            }
            ComputeEvent::RoundClaimed(round) => {
                self.copies_mut().apply_round_claimed(round, command, at)
            }
            ComputeEvent::RoutinesBegun(begun) => self.copies_mut().apply_routines_begun(begun),
            ComputeEvent::RoutinesAdvanced(advanced) => {
                self.copies_mut().apply_routines_advanced(advanced, at)
            }
            ComputeEvent::SpentPointsRemoved(removed) => {
                self.copies_mut().apply_spent_points_removed(removed)
            }
            ComputeEvent::LinkJudged(judged) => self.copies_mut().apply_link_judged(judged, at),
        }
    }
}
