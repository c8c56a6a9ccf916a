//! The rules for what hosts report. A report is repeated until its effect is in the log, so one
//! that does not fit the state is no error: it changes nothing.

use std::time::Duration;

use engine_protocol::VOLUME_IN_THE_WAY;
use log_format::event::{
    Condition, Event, HostCapabilities, HostCapabilitiesReported, Leftover, LeftoverKind,
    LeftoverRemoved, Output, Problem, ProblemCode, ServerObserved, Step, TaskHandedOver, TaskKind,
    TaskOutcome, TaskStepDone, TaskStepFailed,
};
use log_format::ids::{Epoch, HostId, ServerId};

use crate::decide::compute::command::Report;
use crate::decide::compute::copies::snapshots::failed_rollback_outcome;
use crate::decide::compute::rules::Rules;
use crate::decide::compute::servers::placement::Requirements;
use crate::decide::compute::state::Compute;
use crate::decide::compute::state::task::{StepResult, Task};

/// How often a step is retried after a transient failure.
const RETRIES: u8 = 3;
/// How long a task waits for a host that does not answer. A host that merely restarts resumes the
/// task.
const INACTIVE_HOST_TIMEOUT: Duration = Duration::from_secs(30);

impl Rules<'_> {
    /// The events that follow from a host's report. `Report::Due` takes the first piece of the
    /// leader's periodic work that is due.
    pub(in crate::decide::compute) fn decide_report(&self, report: Report) -> Vec<Event> {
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
                    .compute
                    .task(task)
                    .filter(|task| task.step() == Some(step) && task.failures == failures);
                task.and_then(|task| self.record_step_result(task, step, result))
            }
            Report::Cleared { leftover, is_kept } => {
                self.record_leftover_removed(leftover, is_kept)
            }
            Report::Bridges(seen) => Some(self.observe_bridges(seen)),
            Report::Lost {
                server,
                pool,
                points,
            } => Some(self.record_lost_points(server, &pool, &points)),
            Report::Measured {
                server,
                point,
                bytes,
            } => self.record_point_size(server, point, bytes),
            Report::Capacity(capacity) => Some(self.record_capacity(capacity)),
            Report::Filtered(reports) => Some(self.record_filtered(reports)),
            Report::SipAnswered { server, port } => self.record_sip_answer(server, port),
            Report::Silent { server, since } => self.restart_silent_server(server, since),
            Report::LeasePolicy {
                replaces_since: replaced,
                policy,
            } => self.set_lease_policy(replaced, policy),
            Report::Waive(servers) => Some(self.waive_leases(&servers)),
            Report::Leased(servers) => Some(self.end_waivers(&servers)),
            Report::Lapsed(task) => self
                .compute
                .task(task)
                .and_then(|task| self.record_lease_end(task)),
            Report::FailOver(server) => self.fail_over(server),
            Report::Fault(observed) => self.record_fault(observed),
            Report::Hook(result) => self.record_hook(result),
            Report::HookLimit {
                hook,
                requests_per_hour: limit,
            } => self.record_hook_limit(hook, limit),
            Report::Encryption(seen) => self.record_encryption(seen),
            Report::CallBaseline { server, baseline } => self.record_baseline(server, *baseline),
            Report::TestCall {
                server,
                occasion,
                task,
                call,
            } => self.record_test_call(server, occasion, task, call),
            Report::Fraud(server) => self.stop_fraud(server),
            Report::Dialling { server, dialling } => self.record_dialling(server, *dialling),
            Report::TollStop { server, stop } => self.stop_burst(server, *stop),
            Report::Fencing(report) => self.record_fencing(report),
            Report::PhonesBack {
                task,
                phones: count,
            } => self.record_phones_back(task, count),
            Report::Serves { server, report } => self.record_service(server, report),
            Report::Mounted {
                dataset,
                is_mounted: is_remote,
            } => self.record_mount(dataset, is_remote),
            Report::PublicAddresses {
                addresses,
                services_in_use: in_use,
            } => self.record_public_addresses(addresses, in_use),
            Report::Usage(report) => self.record_usage(report),
            Report::VolumeSize { server, bytes } => self.record_volume_size(server, bytes),
            Report::FirstDefaults => self.apply_next_safe_default(),
            Report::EarlierChoices(made) => self.record_earlier_choices(&made),
            Report::Routines(results) => self.record_routines(results),
            Report::SpentRemoved(removed) => Some(self.record_spent_removed(removed)),
            Report::LastCopies => Some(self.start_shutdown_copies()),
            Report::Due => self
                .compute
                .open_tasks()
                .find_map(|task| {
                    self.cancel_needless_task(task)
                        .or_else(|| self.go_on_without_source(task))
                        .or_else(|| self.hand_over_or_end_stuck_task(task))
                        .or_else(|| self.end_overdue_wait(task))
                })
                .or_else(|| self.abandon_invalid_routines())
                .or_else(|| self.begin_stages())
                .or_else(|| self.advance_drains())
                .or_else(|| self.advance_removals())
                .or_else(|| self.advance_kept_customers())
                .or_else(|| self.purge_due_server())
                .or_else(|| self.advance_batches())
                .or_else(|| self.remove_expired_snapshot())
                .or_else(|| self.advance_runs())
                .or_else(|| self.remove_expired_backups())
                .or_else(|| self.tidy_repository())
                .or_else(|| self.start_backup_test()),
        }
        .unwrap_or_default()
    }

    fn record_capabilities(
        &self,
        capabilities: Option<HostCapabilities>,
        lease_seconds: u32,
    ) -> Option<Vec<Event>> {
        let host = self.command.origin.host;
        // Without reported capabilities a host gets no pool, and so no server.
        let is_new = !self.model.is_witness(host)
            && !self
                .compute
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
        &self,
        id: ServerId,
        generation: u64,
        condition: Condition,
    ) -> Option<Vec<Event>> {
        let server = self.compute.server(id).filter(|server| {
            server.place.host == self.command.origin.host && server.generation == generation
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

    fn record_step_result(
        &self,
        task: &Task,
        step: Step,
        result: Result<Output, Problem>,
    ) -> Option<Vec<Event>> {
        let reporter = self.command.origin.host;
        if let Some(cancelled) = self.cancel_needless_task(task) {
            return Some(cancelled);
        }
        // The host repeats the step after the failover. Only an update's command cannot be
        // repeated.
        if self.compute.waits_for_failover(task) && step != Step::RunCommand {
            return None;
        }
        if task.may_have_arrived() {
            return self.record_live_step(task, step, result);
        }
        if result == Ok(Output::Lapsed) {
            let is_from_target = task.work.target().is_some_and(|to| to.host == reporter);
            return if is_from_target {
                self.record_lease_end(task)
            } else {
                None
            };
        }
        // The kernel disconnects a server that its engine service fails to stop, so the takeover
        // waits for the end of the lease instead.
        let waits_for_lease_end = self.compute.may_proceed_at_lease_end(task)
            && self.compute.leases_of(task.at.host).policy.unplugs;
        if reporter != task.host()
            || self.removed_target(task).is_some()
            || (waits_for_lease_end && result.is_err())
        {
            return None;
        }
        if let Err(problem) = &result
            && problem.detail.contains(VOLUME_IN_THE_WAY)
            && matches!(step, Step::CheckTarget | Step::RecheckTarget)
            && task.failures < RETRIES
        {
            return self.set_old_volume_aside(task, step, problem.clone());
        }
        Some(
            match result.and_then(|output| self.require_output_within_quota(task, output)) {
                Ok(output) => self.step_done_events(task, step, output),
                Err(Problem { code, detail }) => {
                    let problem = Problem::new(code, detail);
                    let is_retryable =
                        is_transient(code) || self.compute.is_overtaken_by_failover(task, code);
                    match task.failures < RETRIES && is_retryable && step != Step::RunCommand {
                        true => vec![
                            TaskStepFailed {
                                task: task.id,
                                step,
                                problem,
                            }
                            .into(),
                        ],
                        // The server's data is partly deleted, so the deletion cannot be rolled
                        // back.
                        false if step == Step::Wipe => self.end_task(task, TaskOutcome::Completed),
                        false if step == Step::Snapshot && task.keeps_deleted() => {
                            self.after_failed_deletion_snapshot(task, &problem)
                        }
                        false if step == Step::CheckHardware && !is_transient(problem.code) => {
                            self.after_incompatible_target(task, &problem)
                        }
                        false
                            if matches!(step, Step::RunCommand | Step::AwaitService)
                                && !task.target_owns_server() =>
                        {
                            self.abandon_update(task, problem)
                        }
                        false if task.target_owns_server() => {
                            self.after_failed_start(task, problem)
                        }
                        false => self.after_failed_step(task, problem),
                    }
                }
            },
        )
    }

    /// Handles a task whose target is suitable but has an old volume of the server. That volume is
    /// first saved as data left behind.
    fn set_old_volume_aside(
        &self,
        task: &Task,
        step: Step,
        problem: Problem,
    ) -> Option<Vec<Event>> {
        let Some(to) = task.work.target().filter(|to| to.host != task.at.host) else {
            return Some(self.step_done_events(task, step, Output::Done));
        };
        #[cfg(bug = "old_volume_fails_failover")]
        if log_format::planted::is_on("old_volume_fails_failover") {
            return Some(self.after_failed_step(task, problem));
        }
        // The target refuses an epoch once it has wiped in it, so the wipe must not use the task's
        // epoch.
        let earlier = Epoch::new(task.epoch.get().saturating_sub(1));
        let failed = TaskStepFailed {
            task: task.id,
            step,
            problem,
        };
        Some(
            [
                vec![failed.into()],
                self.set_aside(to, task.server()?, earlier),
            ]
            .concat(),
        )
    }

    /// Cancels a task that has become pointless: the copy of a server that a site turns out to run,
    /// a failover whose source or uplink is back, a full copy whose former target is back, a
    /// repository's tidying for which a restore waits, or an update that waits for a server which
    /// was switched off.
    fn cancel_needless_task(&self, task: &Task) -> Option<Vec<Event>> {
        ((task.run().is_some() && self.compute.has_outdated_volume(task.server()?))
            || self.compute.is_source_back(task)
            || self.compute.is_uplink_back(task)
            || self.compute.is_needless_copy(task) == Some(true)
            || self.compute.is_blocking_restore(task)
            || self.compute.awaits_stopped_server(task))
        .then(|| self.end_task(task, TaskOutcome::Cancelled(self.actor())))
    }

    fn record_lease_end(&self, task: &Task) -> Option<Vec<Event>> {
        let has_lapsed =
            self.compute.may_proceed_at_lease_end(task) && self.removed_target(task).is_none();
        has_lapsed.then(|| {
            self.cancel_needless_task(task)
                .unwrap_or_else(|| self.step_done_events(task, Step::Stop, Output::Lapsed))
        })
    }

    pub(super) fn step_done_events(&self, task: &Task, step: Step, output: Output) -> Vec<Event> {
        let mut done = task.clone();
        done.done.push(StepResult {
            step,
            at: self.now.log,
            output: output.clone(),
        });
        let size = self.size_event(task, &output);
        let mut events = vec![
            TaskStepDone {
                task: task.id,
                step,
                output,
            }
            .into(),
        ];
        events.extend(
            self.keep_labelled_snapshot(task, step)
                .into_iter()
                .chain(size),
        );
        events.extend(self.end_waiting_tasks(task, step));
        match self.outcome_after_step(&done, step) {
            Some(ending) => events.extend(self.end_task(&done, ending)),
            None => events.extend(
                self.after_failed_command(&done, step)
                    .unwrap_or_else(|| self.events_after_move_step(&done, step)),
            ),
        }
        events
    }

    /// Ends a task whose step has failed permanently. A rollback may instead continue with other
    /// steps.
    fn after_failed_step(&self, task: &Task, problem: Problem) -> Vec<Event> {
        if let Some(planned) = self.replan_rollback(task, &problem) {
            return vec![planned];
        }
        if let Some(events) = self.after_failed_sending(task, &problem) {
            return events;
        }
        let ending = failed_rollback_outcome(task, Err(&problem));
        self.end_task(
            task,
            ending
                .unwrap_or_else(|| TaskOutcome::Failed(self.explain_target_problem(task, problem))),
        )
    }

    /// How a task ends now that this step is done; `None`: it goes on.
    fn outcome_after_step(&self, task: &Task, step: Step) -> Option<TaskOutcome> {
        let problem = self
            .missing_sip_answer(task)
            .or_else(|| self.reason_to_undo_move(task, step))
            .or_else(|| self.reason_to_end_update(task, step));
        problem
            .map(TaskOutcome::Failed)
            .or_else(|| failed_rollback_outcome(task, Ok(())))
            .or_else(|| self.outcome_without_arrival(task))
            .or(task.step().is_none().then_some(TaskOutcome::Completed))
    }

    fn record_leftover_removed(&self, leftover: Leftover, is_kept: bool) -> Option<Vec<Event>> {
        if leftover.place.host != self.command.origin.host {
            return None;
        }
        let task = *self.compute.leftovers.get(&leftover)?;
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
                self.keep_left_behind(&leftover, id, task)
            } else {
                None
            };
            match kept_event {
                Some(kept_event) => events.push(kept_event),
                None => still_to_remove.push(LeftoverKind::Snapshot(id)),
            }
            events.extend(
                self.mark_for_removal(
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

    /// The target host of a task, if that host has been removed from the cluster.
    fn removed_target(&self, task: &Task) -> Option<HostId> {
        task.work
            .target()
            .map(|to| to.host)
            .filter(|host| self.model.host_is_active(*host).is_none())
    }

    /// Why a task cannot continue: a host that it needs has not answered for too long.
    fn reason_task_is_stuck(&self, task: &Task) -> Option<Problem> {
        // The source host fell silent after the takeover was accepted, and has no lease to wait
        // for.
        if task.ends_lease()
            && task.step() == Some(Step::Stop)
            && task.failures == 0
            && !self.compute.may_proceed_at_lease_end(task)
            && self.silent_since(task.at.host).is_some()
        {
            let detail = self.advice_to_force(task.at.host, &task.subject.as_ref()?.name);
            return Some(Problem::new(ProblemCode::HostInactive, detail));
        }
        if self
            .compute
            .claims_due_by(task)
            .is_some_and(|end| end <= self.now.log)
        {
            let detail = format!(
                "host {} cannot claim the server, since the gateway or its fence agent does not answer; {}",
                self.host_name(task.work.target()?.host),
                "if the source is off, add --force --i-know-the-source-is-off"
            );
            return Some(Problem::new(ProblemCode::TargetUnreachable, detail));
        }
        let takeover_target = if matches!(task.work, TaskKind::Takeover { .. }) {
            task.work.target()
        } else {
            None
        };
        let (to, performing_host) = match takeover_target {
            // A takeover does not need its source host, unless that host has reported a failed
            // stop.
            Some(to) => (Some(to.host), (task.failures > 0).then(|| task.host())),
            None => (self.removed_target(task), Some(task.host())),
        };
        let is_long_ago = |since| self.now.log.since(since) >= INACTIVE_HOST_TIMEOUT;
        let blocking_host = self.compute.host_with_blocking_leftover(task);
        let mut needed = [to, performing_host, blocking_host].into_iter().flatten();
        if let Some(lost) = needed.find(|host| self.silent_since(*host).is_some_and(is_long_ago)) {
            return Some(self.host_inactive_problem(lost));
        }
        if !is_long_ago(task.started_at) {
            return None;
        }
        let host = blocking_host?;
        let missing = self.compute.capabilities_of(host).err()?;
        Some(Problem::new(
            ProblemCode::EnginesUnreachable,
            self.host_not_ready_error(host, &missing),
        ))
    }

    /// Handles a task that is stuck on an unresponsive host: hands it to another host, or ends it.
    fn hand_over_or_end_stuck_task(&self, task: &Task) -> Option<Vec<Event>> {
        // The server may have no volume now, so the task waits for its host while that is a member.
        if task.is_replacing_volume() && self.model.host_is_active(task.at.host).is_some() {
            return None;
        }
        let problem = self.reason_task_is_stuck(task)?;
        if task.may_have_arrived() {
            return self.after_silent_target(task, problem);
        }
        // Skip hosts that still have to remove an earlier attempt's volume: once they have seen a
        // later epoch, they would refuse that removal.
        let is_clean = |host| {
            let mut leftovers = self.compute.leftovers.keys();
            !leftovers.any(|leftover| {
                (Some(leftover.server), leftover.place.host) == (task.server(), host)
            })
        };
        if let (
            TaskKind::Create {
                source,
                may_move: true,
                ..
            },
            Some(profile),
        ) = (&task.work, &task.profile)
            && let Some(to) = self.place_anywhere(
                Requirements {
                    source: Some(source),
                    ..Requirements::with_capacity(profile)
                },
                is_clean,
            )
            && !self.compute.is_shared(&to)
        {
            let volume = Leftover {
                place: task.at.clone(),
                server: task.server()?,
                remains: LeftoverKind::Volume(task.epoch),
            };
            return Some(
                [
                    vec![TaskHandedOver { task: task.id, to }.into()],
                    self.mark_for_removal(Some(task.id), vec![volume]),
                ]
                .concat(),
            );
        }
        // A move is not rolled back once the target owns the server, which may be running there.
        let has_no_way_back = task.work == TaskKind::Delete || task.target_owns_server();
        Some(self.end_task(
            task,
            if has_no_way_back {
                TaskOutcome::Completed
            } else {
                TaskOutcome::Failed(problem)
            },
        ))
    }

    pub(in crate::decide::compute) fn host_inactive_problem(&self, host: HostId) -> Problem {
        Problem::new(
            ProblemCode::HostInactive,
            format!("host {} does not answer", self.host_name(host)),
        )
    }
}

impl Compute {
    /// Whether the log already records these capabilities and this lease time for the host.
    pub fn has_capabilities(
        &self,
        host: HostId,
        capabilities: Option<&HostCapabilities>,
        lease_seconds: u32,
    ) -> bool {
        let known = self.host(host).filter(|known| known.is_answering);
        known.map(|known| (&known.capabilities, known.lease_seconds))
            == capabilities.map(|capabilities| (capabilities, lease_seconds))
    }
}

pub(super) const fn is_transient(code: ProblemCode) -> bool {
    use ProblemCode::{CopyTimeout, CorruptStream, EnginesUnreachable, TargetUnreachable};
    matches!(
        code,
        EnginesUnreachable | TargetUnreachable | CopyTimeout | CorruptStream
    )
}
