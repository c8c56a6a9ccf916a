//! API responses about tasks on servers.

use api_types::Time;
use api_types::compute::{
    IdleWait, NewSipAccount, PhonesBack, ServerCreated, ServerName, ServerStop, StartedTask,
    SyncKind, Task, TaskKind, TaskState, TaskWait, TransferRate, WaitCode,
};
use engine_protocol::{ECHO_NUMBER, FallbackSentence, SipAccount};
use log_format::event::{self, Limiter, Output, PoolChange, Rate, Step, TaskOutcome};
use projections::common::actor_name;
use projections::copies::{SLOW_LINK_MBPS, describe_bottleneck, link_mbps, mbps};

use super::server::server_stop;
use super::{ComputeView, cause, escape_for_display, server_problem};

/// The warning shown for a transfer whose rate is low.
const LOW_RATE_WARNING: &str = "Replication transfer rate low.";
/// Transfers shorter than this get no low-rate warning, since they delay nothing.
const MIN_MILLIS_FOR_RATE_WARNING: u64 = 2_000;

pub(crate) fn server_created(started: StartedTask, accounts: Vec<SipAccount>) -> ServerCreated {
    let echo_number = accounts.first().map(|_| ECHO_NUMBER.to_owned());
    let to_response = |SipAccount { number, password }| NewSipAccount {
        number,
        password: password.0,
    };
    ServerCreated {
        started,
        accounts: accounts.into_iter().map(to_response).collect(),
        echo_number,
    }
}

pub(crate) fn transfer_rate(rate: Rate) -> TransferRate {
    let average = mbps(rate.bytes, rate.millis);
    // A backup within one pool transfers no bytes, so it gets no warning.
    let is_judged = rate.bytes > 0
        && rate.millis >= MIN_MILLIS_FOR_RATE_WARNING
        && rate.limiter != Limiter::TooLittleData;
    let is_low = is_judged && average < SLOW_LINK_MBPS;
    TransferRate {
        bytes: rate.bytes,
        duration_ms: rate.millis,
        mbps: average,
        link_mbps: link_mbps(&rate),
        limiter: rate.limiter.name().into(),
        warning: is_low.then(|| LOW_RATE_WARNING.to_owned()),
        cause: is_low.then(|| describe_bottleneck(&rate)),
    }
}

impl<'a> ComputeView<'a> {
    pub(crate) fn task(self, task: &projections::inventory::Task) -> Task {
        let progress = self
            .progress
            .iter()
            .find(|(id, _)| *id == task.id && task.end.is_none());
        let progress = progress.map(|(_, progress)| progress);
        let profile = task.profile.as_ref();
        let transfer = task.transfers().max_by_key(|transfer| transfer.rate.bytes);
        let live_transfer =
            progress.and_then(|progress| Some((progress.is_incremental, progress.rate?)));
        let current_transfer =
            live_transfer.or(transfer.map(|transfer| (transfer.base.is_some(), transfer.rate)));
        let (failure, cancelled_by) = failure_and_canceller(task);
        let addresses = || {
            profile
                .into_iter()
                .flat_map(|spec| spec.addresses())
                .map(|address| address.address.to_string())
        };
        let leaves_cluster = task.site.is_some() || task.repository.is_some();
        let (wait, waits_for) = self.waiting_reason(task).unzip();
        let fallback_reason = transfer
            .and_then(|transfer| transfer.fallback.as_deref())
            .map(escape_for_display);
        Task {
            id: task.id.to_string(),
            kind: if task.is_failback() {
                TaskKind::SiteFailback
            } else {
                task.work.name().into()
            },
            state: task
                .end
                .as_ref()
                .map_or(TaskState::Running, |(_, ending)| ending.name().into()),
            cleaning_up: self
                .compute
                .inventory()
                .leftovers()
                .any(|(_, left_by)| left_by == Some(task.id)),
            can_cancel: can_cancel(task),
            automatic: task.is_failover(),
            leaves_volume: leaves_volume(task),
            kept_until: self.kept_until(task),
            server: self.task_server(task),
            image: task.image_name().map(str::to_owned),
            label: task.label().map(str::to_owned),
            address: addresses().next(),
            addresses: addresses().collect(),
            memory_bytes: profile.map(|profile| profile.memory_bytes),
            template: profile.map(|profile| escape_for_display(&profile.origin)),
            host: self.host(task.at.host),
            pool: task.at.pool.clone(),
            to: if leaves_cluster {
                None
            } else {
                task.work.target().map(|place| self.host(place.host))
            },
            site: task.site.clone(),
            repository: task.repository.clone(),
            run: task.run().map(|run| run.to_string()),
            steps: task.steps().iter().map(|step| step.name().into()).collect(),
            steps_done: task.done.len(),
            attempt: u16::from(task.failures) + 1,
            waits_for,
            wait,
            idle: self.idle_wait(task),
            overdue: is_overdue(task),
            awaits_phones: self.compute.servers().awaits_phones(task, self.now),
            phones_back: self.phones_back(task),
            done_bytes: progress
                .map(|progress| progress.done_bytes)
                .or_else(|| uploaded_bytes(task)),
            total_bytes: progress.and_then(|progress| progress.total_bytes),
            sync: current_transfer.map(|(has_base, _)| {
                if has_base {
                    SyncKind::Incremental
                } else {
                    SyncKind::Full
                }
            }),
            rate: current_transfer.map(|(_, rate)| transfer_rate(rate)),
            fallback: fallback_reason
                .as_deref()
                .and_then(FallbackSentence::recognise)
                .map(cause),
            fallback_reason,
            resumed_from: transfer.map_or(0, |transfer| transfer.resumed_from),
            stop: task.done.iter().find_map(|done| stop_result(&done.output)),
            live: task.is_live(),
            keeps_volume: task.keeps_volume(),
            fenced: fenced_clients(task),
            pause_ms: task.pause_millis_on_arrival().filter(|millis| *millis != 0),
            answers_sip: task.output_of(Step::Try).map(Output::has_answered),
            answers_strangers: if self.compute.inventory().all_hosts_know_phone_route() {
                answers_unknown_sources(task)
            } else {
                None
            },
            check: self
                .point_made_by(task)
                .and_then(|point| self.restore_test_result(point)),
            mac_held_by: task.mac_held_by.clone(),
            problem: failure.map(server_problem),
            by: actor_name(&task.by),
            cancelled_by,
            started_at: task.started_at.into(),
            ended_at: task.end.as_ref().map(|(at, _)| Time::from(*at)),
            duration_ms: u64::try_from(task.duration(self.now).as_millis()).unwrap_or(u64::MAX),
        }
    }

    /// The recovery point or backup that a scheduled job's task has made.
    fn point_made_by(
        self,
        task: &projections::inventory::Task,
    ) -> Option<&'a event::RecoveryPoint> {
        task.run().and_then(|_| match task.repository {
            Some(_) => self
                .compute
                .inventory()
                .points_of(task.server()?)
                .iter()
                .find(|point| point.id == task.point()),
            None => {
                self.compute
                    .inventory()
                    .point(task.server()?, task.point(), task.work.target()?)
            }
        })
    }

    /// The server that a task works on, under its current name if the server still exists.
    fn task_server(self, task: &projections::inventory::Task) -> Option<ServerName> {
        let subject = task.subject.as_ref()?;
        let name = self
            .compute
            .inventory()
            .server(subject.id)
            .map_or(&subject.name, |server| &server.profile.name);
        Some(ServerName::new(subject.id, name))
    }

    /// Why a running task makes no progress, if the cluster's state shows a reason.
    fn waiting_reason(self, task: &projections::inventory::Task) -> Option<(TaskWait, String)> {
        task.step()?;
        if let Some(host) = self.compute.inventory().host_with_blocking_leftover(task) {
            return Some(describe_wait_for_host(
                WaitCode::OlderCopy,
                self.host_name(host),
            ));
        }
        let silent = (!self.is_active(task.host()))
            .then(|| describe_wait_for_host(WaitCode::HostSilent, self.host_name(task.host())));
        if task.host() == task.at.host {
            self.lease_wait(task).or(silent)
        } else {
            silent.or_else(|| self.lease_wait(task))
        }
    }

    /// How many phones have registered again: the count in the log, or the host's live count while
    /// the task waits for them.
    pub(super) fn phones_back(self, task: &projections::inventory::Task) -> Option<PhonesBack> {
        let live_count = || {
            let server = self.compute.inventory().server(task.server()?)?;
            if !self.compute.servers().awaits_phones(task, self.now) {
                return None;
            }
            self.health_of(server)
                .filter(|health| health.log_since == server.condition.1)?
                .service
                .phones_back
                .clone()
        };
        task.phones
            .as_ref()
            .map(PhonesBack::from)
            .or_else(live_count)
            .filter(|count| count.phones > 0)
    }

    pub(super) fn idle_wait(self, task: &projections::inventory::Task) -> Option<IdleWait> {
        if !task.awaits_idle() {
            return None;
        }
        let deadline = task.deadline?.into();
        let health = task
            .server()
            .and_then(|id| self.health_of(self.compute.inventory().server(id)?));
        Some(IdleWait {
            deadline,
            calls: health.and_then(|health| health.service.calls),
        })
    }
}

/// A wait for a host, as data and as a sentence.
pub(super) fn describe_wait_for_host(code: WaitCode, host: String) -> (TaskWait, String) {
    let sentence = match code {
        WaitCode::OlderCopy => format!("host {host} removes an older recovery point first"),
        WaitCode::HostSilent | WaitCode::Other(_) => format!("host {host} does not answer"),
        WaitCode::EnginesSilent => format!("the engine service of host {host} does not answer"),
        WaitCode::LongLease => {
            format!("Palisade has stopped on host {host}, which has taken a long lease")
        }
    };
    (
        TaskWait {
            code,
            host,
            ..TaskWait::default()
        },
        sentence,
    )
}

/// Whether a deletion has completed without stopping the server, so that its volume is still on the
/// host.
fn leaves_volume(task: &projections::inventory::Task) -> bool {
    task.work == event::TaskKind::Delete
        && matches!(task.end, Some((_, TaskOutcome::Completed)))
        && task.result_of(Step::Stop).is_none()
}

pub(super) fn is_overdue(task: &projections::inventory::Task) -> bool {
    task.output_of(Step::AwaitIdle) == Some(&Output::Overdue)
}

fn can_cancel(task: &projections::inventory::Task) -> bool {
    task.end.is_none()
        && !task.target_owns_server()
        && task.step() != Some(Step::CheckArrival)
        && !task.is_replacing_volume()
        && (task.awaits_idle()
            || task.work == event::TaskKind::ChangePool(PoolChange::Scrub)
            || !matches!(
                task.work,
                event::TaskKind::Delete
                    | event::TaskKind::MakePool { .. }
                    | event::TaskKind::AdoptPool(_)
                    | event::TaskKind::ChangePool(_)
                    | event::TaskKind::Restart
            ))
}

fn uploaded_bytes(task: &projections::inventory::Task) -> Option<u64> {
    if let Output::Uploaded(bytes) = task.output_of(Step::Upload)? {
        Some(*bytes)
    } else {
        None
    }
}

fn stop_result(output: &Output) -> Option<ServerStop> {
    if let Output::Stopped(stop) = output {
        Some(server_stop(*stop))
    } else {
        None
    }
}

fn fenced_clients(task: &projections::inventory::Task) -> Vec<String> {
    let Some(Output::Fenced(clients)) = task.output_of(Step::Fence) else {
        return Vec::new();
    };
    clients
        .iter()
        .map(|client| escape_for_display(client))
        .collect()
}

fn failure_and_canceller(
    task: &projections::inventory::Task,
) -> (Option<&event::Problem>, Option<String>) {
    match &task.end {
        None => (task.problem.as_ref(), None),
        Some((_, TaskOutcome::Completed)) => (None, None),
        Some((_, TaskOutcome::Failed(problem))) => (Some(problem), None),
        Some((_, TaskOutcome::Cancelled(by))) => (None, Some(actor_name(by))),
    }
}

fn answers_unknown_sources(task: &projections::inventory::Task) -> Option<bool> {
    task.output_of(Step::Try)
        .filter(|output| output.has_answered())
        .map(|output| *output == Output::Reached)
}
