//! The rules for what hosts report. A report is repeated until its effect is in the log, so one
//! that does not fit the state is no error: it changes nothing.

use log_format::event::{
    Condition, Event, HostCapabilities, HostCapabilitiesReported, Leftover, LeftoverKind,
    LeftoverRemoved, ServerObserved,
};
use log_format::ids::ServerId;

use super::Rules;
use crate::inventory::Report;

impl Rules<'_> {
    /// The events that follow from a host's report.
    pub(crate) fn decide_report(self, report: Report) -> Vec<Event> {
        match report {
            Report::Capabilities {
                capabilities,
                lease_seconds,
            } => self.record_capabilities(capabilities, lease_seconds),
            Report::Condition {
                server,
                generation,
                condition,
            } => self.record_condition(server, generation, condition),
            Report::Step {
                task,
                step,
                failures,
                result,
            } => {
                let task = self
                    .inventory()
                    .task(task)
                    .filter(|task| task.step() == Some(step) && task.failures == failures);
                task.and_then(|task| self.record_step_result(task, step, result))
            }
            Report::Cleared { leftover, is_kept } => {
                self.record_leftover_removed(leftover, is_kept)
            }
            Report::Bridges(seen) => Some(self.network_rules().observe_bridges(seen)),
            Report::Lost {
                server,
                pool,
                points,
            } => Some(self.copy_rules().record_lost_points(server, &pool, &points)),
            Report::Measured {
                server,
                point,
                bytes,
            } => self.copy_rules().record_point_size(server, point, bytes),
            Report::Capacity(capacity) => Some(self.base.record_capacity(capacity)),
            Report::Filtered(reports) => Some(self.network_rules().record_filtered(reports)),
            Report::SipAnswered { server, port } => {
                self.server_rules().record_sip_answer(server, port)
            }
            Report::Silent { server, since } => {
                self.server_rules().restart_silent_server(server, since)
            }
            Report::LeasePolicy {
                replaces_since: replaced,
                policy,
            } => self.failover_rules().set_lease_policy(replaced, policy),
            Report::Waive(servers) => Some(self.failover_rules().waive_leases(&servers)),
            Report::Leased(servers) => Some(self.failover_rules().end_waivers(&servers)),
            Report::Lapsed(task) => self
                .inventory()
                .task(task)
                .and_then(|task| self.record_lease_end(task)),
            Report::FailOver(server) => self.failover_rules().fail_over(server),
            Report::Fault(observed) => self.failover_rules().record_fault(observed),
            Report::Hook(result) => self.network_rules().record_hook(result),
            Report::HookLimit {
                hook,
                requests_per_hour: limit,
            } => self.network_rules().record_hook_limit(hook, limit),
            Report::Encryption(seen) => self.network_rules().record_encryption(seen),
            Report::CallBaseline { server, baseline } => {
                self.server_rules().record_baseline(server, *baseline)
            }
            Report::TestCall {
                server,
                occasion,
                task,
                call,
            } => self
                .server_rules()
                .record_test_call(server, occasion, task, call),
            Report::Fraud(server) => self.server_rules().stop_fraud(server),
            Report::Dialling { server, dialling } => {
                self.server_rules().record_dialling(server, *dialling)
            }
            Report::TollStop { server, stop } => self.server_rules().stop_burst(server, *stop),
            Report::Fencing(report) => self.failover_rules().record_fencing(report),
            Report::PhonesBack {
                task,
                phones: count,
            } => self.server_rules().record_phones_back(task, count),
            Report::Serves { server, report } => self.server_rules().record_service(server, report),
            Report::Mounted {
                dataset,
                is_mounted: is_remote,
            } => self.copy_rules().record_mount(dataset, is_remote),
            Report::PublicAddresses {
                addresses,
                services_in_use: in_use,
            } => self
                .network_rules()
                .record_public_addresses(addresses, in_use),
            Report::Usage(report) => self.customer_rules().record_usage(report),
            Report::VolumeSize { server, bytes } => {
                self.customer_rules().record_volume_size(server, bytes)
            }
            Report::FirstDefaults => self.server_rules().apply_next_safe_default(),
            Report::EarlierChoices(made) => self.copy_rules().record_earlier_choices(&made),
            Report::Routines(results) => self.copy_rules().record_routines(results),
            Report::SpentRemoved(removed) => Some(self.copy_rules().record_spent_removed(removed)),
            Report::LastCopies => Some(self.copy_rules().start_shutdown_copies()),
            Report::Due => self.take_due_step(),
        }
        .unwrap_or_default()
    }

    fn record_capabilities(
        self,
        capabilities: Option<HostCapabilities>,
        lease_seconds: u32,
    ) -> Option<Vec<Event>> {
        let host = self.base.origin;
        // Without reported capabilities a host gets no pool, and so no server.
        let is_new = !self.base.hosts.is_witness(host)
            && !self
                .inventory()
                .has_capabilities(host, capabilities.as_ref(), lease_seconds);
        is_new.then(|| {
            vec![
                HostCapabilitiesReported {
                    host,
                    capabilities,
                    lease_seconds,
                }
                .into(),
            ]
        })
    }

    fn record_condition(
        self,
        id: ServerId,
        generation: u64,
        condition: Condition,
    ) -> Option<Vec<Event>> {
        let server = self.inventory().server(id).filter(|server| {
            server.place.host == self.base.origin && server.generation == generation
        })?;
        let is_same = match (&server.condition.0, &condition) {
            // Compare only the codes: the text may differ at every attempt, and each new log entry
            // would trigger another attempt.
            (Condition::Failed(known), Condition::Failed(reported)) => known.code == reported.code,
            (known, reported) => known == reported,
        };
        let should_record = !server.is_reconciled || !is_same;
        should_record.then(|| {
            vec![
                ServerObserved {
                    subject: server.subject(),
                    condition,
                }
                .into(),
            ]
        })
    }

    fn record_leftover_removed(self, leftover: Leftover, is_kept: bool) -> Option<Vec<Event>> {
        if leftover.place.host != self.base.origin {
            return None;
        }
        let task = self.inventory().origin_of_leftover(&leftover)?;
        let mut events = vec![
            LeftoverRemoved {
                leftover: leftover.clone(),
            }
            .into(),
        ];
        if let Some(id) = leftover.remains.rescue_snapshot() {
            let mut still_to_remove = Vec::new();
            if let LeftoverKind::Diverged(epoch, _) = leftover.remains {
                still_to_remove.push(LeftoverKind::Volume(epoch));
            }
            let kept_event = if is_kept {
                self.copy_rules().keep_left_behind(&leftover, id, task)
            } else {
                None
            };
            match kept_event {
                Some(kept_event) => events.push(kept_event),
                None => still_to_remove.push(LeftoverKind::Snapshot(id)),
            }
            events.extend(
                self.base.mark_for_removal(
                    task,
                    still_to_remove
                        .into_iter()
                        .map(|remains| Leftover {
                            remains,
                            ..leftover.clone()
                        })
                        .collect(),
                ),
            );
        }
        Some(events)
    }
}
