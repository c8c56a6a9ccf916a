//! The entries that have made the cluster act by itself, such as the drain behind a move.

use std::collections::BTreeMap;

use log_format::envelope::Envelope;
use log_format::event::{
    AccountEvent, ComputeEvent, Event, HostEvent, Kind, MailEvent, TaskKind, TaskStarted,
};
use log_format::ids::{BatchId, HostId, LogIndex, ServerId, TaskId};
use serde::{Deserialize, Serialize};

use crate::common::AlertKind;
use crate::failover::Failover;

/// The maximum number of entries whose cause is kept: some years of monthly drains of 1,000
/// servers.
const MAX_CAUSES: usize = 131_072;
/// The maximum number of triggers that are kept as possible causes.
const MAX_TRIGGERS: usize = 4_096;

/// Something that can make the cluster act by itself.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Source {
    Fault(HostId),
    Drain(HostId),
    Batch(BatchId),
    Removal(String),
    Alert(ServerId),
    Task(TaskId),
}

/// The causes of entries.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Causes {
    of_entries: BTreeMap<LogIndex, LogIndex>,
    /// The last entry of each trigger.
    sources: BTreeMap<Source, LogIndex>,
}

impl Causes {
    /// The entry that has caused this one; `None` if a user, a schedule or an observation did.
    pub fn of(&self, entry: LogIndex) -> Option<LogIndex> {
        self.of_entries.get(&entry).copied()
    }

    /// Folds an entry. `compute` is the state before it.
    pub(crate) fn evolve(&mut self, index: LogIndex, envelope: &Envelope, failover: Failover<'_>) {
        let events = || envelope.events.iter().map(|recorded| &recorded.event);
        let cause = events()
            .flat_map(|event| triggers_behind(event, failover))
            .find_map(|trigger| self.sources.get(&trigger));
        if let Some(cause) = cause.copied()
            && events().all(|event| event.kind() != Kind::ChangeRequested)
        {
            self.of_entries.insert(index, cause);
            if self.of_entries.len() > MAX_CAUSES {
                self.of_entries.pop_first();
            }
        }
        self.sources.extend(
            events()
                .flat_map(triggers_in)
                .map(|trigger| (trigger, index)),
        );
        // Forgets the older half of the triggers, but never a host's fault or drain.
        if self.sources.len() > MAX_TRIGGERS {
            let mut entries = Vec::from_iter(self.sources.values().copied());
            let (_, middle, _) = entries.select_nth_unstable(MAX_TRIGGERS / 2);
            self.sources.retain(|trigger, last_entry| {
                *middle < *last_entry || matches!(trigger, Source::Fault(_) | Source::Drain(_))
            });
        }
    }
}

/// The triggers in an event that can cause later entries.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "few events make the cluster act"
)]
fn triggers_in(event: &Event) -> Vec<Source> {
    let trigger = match event {
        Event::Host(HostEvent::Inactive(event)) => Source::Fault(event.host),
        Event::Account(event) => match &**event {
            AccountEvent::CustomerSuspended(event) if event.is_removed => {
                Source::Removal(event.customer.clone())
            }
            _ => return Vec::new(),
        },
        Event::Mail(event) => {
            let MailEvent::AlertsRaised(raised) = &**event else {
                return Vec::new();
            };
            let outages = raised
                .alerts
                .iter()
                .filter(|alert| AlertKind::of(alert).and_then(AlertKind::outage).is_some());
            return outages
                .filter_map(|alert| Some(Source::Alert(alert.servers.first()?.id)))
                .collect();
        }
        Event::Compute(event) => match &**event {
            ComputeEvent::FaultObserved(event) if event.seconds.is_some() => {
                Source::Fault(event.host)
            }
            ComputeEvent::HostCapabilitiesReported(event) if event.capabilities.is_none() => {
                Source::Fault(event.host)
            }
            ComputeEvent::DrainSet(event) => Source::Drain(event.host),
            ComputeEvent::BatchOrdered(event) => Source::Batch(event.batch),
            ComputeEvent::TaskStarted(event) if interrupts_service(&event.work) => {
                Source::Task(event.task)
            }
            _ => return Vec::new(),
        },
        _ => return Vec::new(),
    };
    vec![trigger]
}

const fn interrupts_service(work: &TaskKind) -> bool {
    matches!(
        work,
        TaskKind::Move { .. }
            | TaskKind::Takeover { .. }
            | TaskKind::Restart
            | TaskKind::Rollback { .. }
    )
}

/// What may have caused an event, the likeliest first.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "few events have a cause in the log"
)]
fn triggers_behind(event: &Event, failover: Failover<'_>) -> Vec<Source> {
    let task_trigger = |task: TaskId| {
        failover
            .inventory()
            .task(task)
            .filter(|task| interrupts_service(&task.work))
            .map(|task| Source::Task(task.id))
    };
    let trigger = match event {
        Event::Mail(event) => {
            let MailEvent::AlertsRaised(raised) = &**event else {
                return Vec::new();
            };
            let hosts = raised.alerts.iter().filter_map(|alert| alert.host);
            return hosts
                .filter(|host| failover.inventory().down_since(*host).is_some())
                .map(Source::Fault)
                .collect();
        }
        Event::Compute(event) => match &**event {
            ComputeEvent::BatchAdvanced(event) => Some(Source::Batch(event.batch)),
            ComputeEvent::TaskStarted(started) => trigger_of_task(started, failover),
            ComputeEvent::TaskEnded(event) => task_trigger(event.task),
            ComputeEvent::PhonesCounted(event) => task_trigger(event.task),
            ComputeEvent::TestCallMade(event) => event.task.and_then(task_trigger),
            ComputeEvent::OutageEnded(event) => match (event.outage.task, event.outage.cause) {
                (Some(task), _) => task_trigger(task),
                (None, log_format::event::OutageCause::HostDown) => failover
                    .servers()
                    .outages()
                    .open_of(event.outage.subject.id)
                    .map(|open| Source::Fault(open.host)),
                (None, _) => None,
            },
            _ => None,
        },
        _ => None,
    };
    trigger.into_iter().collect()
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the other tasks follow a schedule"
)]
fn trigger_of_task(started: &TaskStarted, failover: Failover<'_>) -> Option<Source> {
    if started.by != log_format::event::Actor::System {
        return None;
    }
    let server = failover.inventory().server(started.subject.as_ref()?.id)?;
    let host = server.place.host;
    Some(match &started.work {
        TaskKind::Takeover { .. } => Source::Fault(host),
        TaskKind::Move { .. } if failover.networks().outage_of(server).is_some() => {
            Source::Fault(host)
        }
        TaskKind::Move { .. } if failover.inventory().is_draining(host) => Source::Drain(host),
        TaskKind::Move { to } => Source::Drain(to.host),
        TaskKind::Restart => Source::Alert(server.id),
        TaskKind::Delete => Source::Removal(server.profile.customer.clone()),
        _ => return None,
    })
}
