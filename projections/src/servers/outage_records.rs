//! One record for each outage of a server, and the sums of each month.
//!
//! The log shows when most outages begin: a host falls silent, or a task stops a server. Only the
//! server's host sees that it answers again, and reports that. See `docs/internals/log.md`.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use log_format::event::{
    Alert, ComputeEvent, Condition, Event, Feature, OutageCause, OutageEnded, Output, PhonesBack,
    ServerLocation, ServerOutage, Step, TaskKind, TaskOutcome, TaskStarted, TaskStepDone,
};
use log_format::ids::{ServerId, TaskId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Fold, Servers};
use crate::access::Accounts;
use crate::common::AlertKind;
use crate::customers::{MAX_MONTHS, Month, UsageBook};
use crate::inventory::{OutageReason, Server, Task};

/// The most ended outages that the state keeps. The monthly sums still include dropped ones.
const MAX_ENDED_OUTAGES: usize = 20_000;

/// The most ended outages of one server, so that a guest cannot push out the records of others.
const MAX_OUTAGES_OF_A_SERVER: usize = 200;

/// Phones do not notice a shorter pause of a live move.
const NOTICED_PAUSE: Duration = Duration::from_secs(1);

/// An outage, with what became known after its end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutageRecord {
    pub outage: ServerOutage,
    /// When the outage ended; `None`: it is ongoing.
    pub until: Option<Timestamp>,
    /// The number of calls that the outage cut; `None`: not known.
    pub calls_cut: Option<u32>,
    /// The last count of the phones that came back after the outage.
    pub phones: Option<PhonesBack>,
}

impl OutageRecord {
    /// How long it lasted, or has lasted until now.
    pub fn length(&self, now: Timestamp) -> Duration {
        self.until.unwrap_or(now).since(self.outage.from)
    }
}

/// The outages of a month, by what they mean for availability.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Downtime {
    /// The outages that no task had planned.
    pub unplanned: Duration,
    /// Moves, restarts and the like.
    pub planned: Duration,
    /// The time in which the server was switched off.
    pub stopped: Duration,
    /// The time in which no host saw the server.
    pub unknown: Duration,
    /// The part of `unplanned` in which the server ran.
    pub while_running: Duration,
}

impl Downtime {
    pub(crate) fn add(&mut self, outage: &ServerOutage, length: Duration) {
        let ran = outage.is_observed
            && matches!(outage.cause, OutageCause::Silent | OutageCause::Network);
        self.while_running += if ran { length } else { Duration::ZERO };
        let sum = match (outage.is_observed, outage.cause.is_planned()) {
            (false, _) => &mut self.unknown,
            (true, true) if outage.cause == OutageCause::Stopped => &mut self.stopped,
            (true, true) => &mut self.planned,
            (true, false) => &mut self.unplanned,
        };
        *sum += length;
    }

    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self {
            unplanned: self.unplanned + other.unplanned,
            planned: self.planned + other.planned,
            stopped: self.stopped + other.stopped,
            unknown: self.unknown + other.unknown,
            while_running: self.while_running + other.while_running,
        }
    }

    /// The share of time in service, given these outages; `None` if the server was never meant to
    /// serve.
    pub fn availability(self, served: Duration) -> Option<f64> {
        let total = served + self.unplanned + self.planned;
        (!total.is_zero()).then(|| served.div_duration_f64(total))
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Outages {
    pub(crate) open: BTreeMap<ServerId, OutageRecord>,
    /// In the order of their end.
    pub(crate) ended: VecDeque<OutageRecord>,
    /// The end of each server's last outage.
    pub(crate) ends: BTreeMap<ServerId, Timestamp>,
    months: BTreeMap<Month, BTreeMap<(String, ServerId), Downtime>>,
}

impl Outages {
    /// The open outages, and then the ended ones, the newest first.
    pub fn all(&self) -> impl Iterator<Item = &OutageRecord> {
        self.open.values().chain(self.ended.iter().rev())
    }

    /// A server's open outage.
    pub fn open_of(&self, server: ServerId) -> Option<&ServerOutage> {
        self.open.get(&server).map(|record| &record.outage)
    }

    /// The outage in which a task has stopped its server.
    pub fn of_task(&self, task: TaskId) -> Option<&OutageRecord> {
        self.all().find(|record| record.outage.task == Some(task))
    }

    /// The end of a server's last outage.
    pub fn last_end(&self, server: ServerId) -> Timestamp {
        self.ends.get(&server).copied().unwrap_or_default()
    }

    /// Moves an undeleted customer's sums to its new name, which its bills use too.
    fn rename_customer(&mut self, id: u32, name: &str, usage: &UsageBook) {
        let belongs_to_customer = |(customer, server): &(String, ServerId), _: &mut Downtime| {
            usage
                .payer_for(customer, *server)
                .is_some_and(|payer| payer.id == id)
        };
        for sums in self.months.values_mut() {
            for ((_, server), downtime) in Vec::from_iter(sums.extract_if(.., belongs_to_customer))
            {
                let sum = sums.entry((name.to_owned(), server)).or_default();
                *sum = sum.plus(downtime);
            }
        }
    }

    /// Forgets the planned outages of a server that is gone for good. Only its unplanned ones are
    /// still of interest.
    fn forget_planned(&mut self, id: ServerId) {
        self.ended
            .retain(|record| record.outage.subject.id != id || !record.outage.cause.is_planned());
    }

    fn end(&mut self, id: ServerId, until: Timestamp, usage: &UsageBook) {
        let Some(record) = self.open.remove(&id) else {
            return;
        };
        self.record_ended(
            OutageRecord {
                until: Some(until),
                ..record
            },
            usage,
        );
    }

    fn record_ended(&mut self, record: OutageRecord, usage: &UsageBook) {
        let outage = &record.outage;
        let until = record.until.unwrap_or_default();
        let id = outage.subject.id;
        self.ends.insert(id, until);
        if until <= outage.from {
            return;
        }
        let first = usage.month_at(outage.from).0;
        let last = usage.month_at(until).0;
        for month in (first..=last).rev().take(MAX_MONTHS).map(Month) {
            let sums = self
                .months
                .entry(month)
                .or_default()
                .entry((outage.subject.customer.clone(), id));
            sums.or_default()
                .add(outage, usage.part_in(month, outage.from, until));
        }
        while self.months.len() > MAX_MONTHS {
            self.months.pop_first();
        }
        self.ended.push_back(record);
        let is_own = |record: &OutageRecord| record.outage.subject.id == id;
        if self.ended.iter().filter(|record| is_own(record)).count() > MAX_OUTAGES_OF_A_SERVER
            && let Some(oldest) = self.ended.iter().position(is_own)
        {
            self.ended.remove(oldest);
        }
        self.ended
            .drain(..self.ended.len().saturating_sub(MAX_ENDED_OUTAGES));
    }
}

impl<'a> Servers<'a> {
    pub const fn outages(self) -> &'a Outages {
        &self.state.outages
    }

    /// A server's downtime in a month while this customer owned it, including an ongoing outage.
    pub fn downtime(
        self,
        month: Month,
        customer: &str,
        server: ServerId,
        now: Timestamp,
    ) -> Downtime {
        let recorded = self
            .state
            .outages
            .months
            .get(&month)
            .and_then(|by_server| by_server.get(&(customer.to_owned(), server)));
        let mut sums = recorded.copied().unwrap_or_default();
        if let Some(open) = self
            .state
            .outages
            .open_of(server)
            .filter(|open| open.subject.customer == customer)
        {
            sums.add(
                open,
                self.customers().usage().part_in(month, open.from, now),
            );
        }
        sums
    }

    fn cause_of_stop(self, task: &Task, server: &Server) -> Option<OutageCause> {
        let fault = self
            .networks()
            .outage_of(server)
            .map(|(outage, _)| cause_of(outage));
        if matches!(task.work, TaskKind::Takeover { .. }) {
            Some(fault.unwrap_or(OutageCause::Takeover))
        } else if matches!(task.work, TaskKind::Rollback { .. }) {
            Some(OutageCause::Rollback)
        } else if task.work == TaskKind::Restart {
            Some(OutageCause::Restart)
        } else {
            task.changes_host().then_some(OutageCause::Move)
        }
    }
}

impl Fold<'_> {
    /// Begins an outage. A server has one outage at a time, which keeps its original cause.
    pub(crate) fn begin_outage(
        &mut self,
        id: ServerId,
        cause: OutageCause,
        from: Timestamp,
    ) -> Option<&mut ServerOutage> {
        let server = self.inventory().server(id)?;
        let from = from.max(self.state.outages.last_end(id));
        let subject = server.subject();
        let host = server.place.host;
        let outage = ServerOutage {
            subject,
            host,
            cause,
            is_observed: false,
            from,
            task: None,
            lost_since: None,
        };
        let record = OutageRecord {
            outage,
            until: None,
            calls_cut: None,
            phones: None,
        };
        Some(&mut self.state.outages.open.entry(id).or_insert(record).outage)
    }

    pub(crate) fn end_outage(&mut self, id: ServerId, until: Timestamp) {
        self.state
            .outages
            .end(id, until, self.customers.customers().usage());
    }

    fn observe_outage(
        &mut self,
        id: ServerId,
        cause: OutageCause,
        from: Timestamp,
        task: Option<TaskId>,
    ) {
        if let Some(outage) = self.begin_outage(id, cause, from) {
            outage.is_observed = true;
            outage.task = task.or(outage.task);
        }
    }

    /// Updates the outages for an event, before that event changes the rest of the state.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "few events begin or end an outage"
    )]
    pub(crate) fn update_outages_before(&mut self, event: &ComputeEvent, at: Timestamp) {
        match event {
            ComputeEvent::TaskStarted(started) => {
                self.begin_outage_at_site_takeover(started, at);
            }
            ComputeEvent::TaskStepDone(done) => {
                self.update_outage_at_step(done, at);
            }
            ComputeEvent::TaskEnded(ended) if ended.ending == TaskOutcome::Completed => {
                self.record_lost_writes(ended.task);
            }
            ComputeEvent::ServerPowerSet(set) if !set.is_on => {
                self.begin_outage_at_stop(set.subject.id, at)
            }
            ComputeEvent::ServerObserved(observed)
                if matches!(observed.condition, Condition::Running(_))
                    && !self.inventory().has(Feature::Observations)
                    && self
                        .inventory()
                        .server(observed.subject.id)
                        .is_some_and(|server| server.is_on) =>
            {
                self.end_outage(observed.subject.id, at);
            }
            ComputeEvent::OutageEnded(OutageEnded {
                outage,
                until,
                calls_cut,
            }) => {
                let phones = self
                    .state
                    .outages
                    .open
                    .remove(&outage.subject.id)
                    .and_then(|open| open.phones);
                let record = OutageRecord {
                    outage: outage.clone(),
                    until: Some(*until),
                    calls_cut: *calls_cut,
                    phones,
                };
                self.state
                    .outages
                    .record_ended(record, self.customers.customers().usage());
            }
            ComputeEvent::PhonesCounted(counted) => {
                let mut records = self
                    .state
                    .outages
                    .open
                    .values_mut()
                    .chain(self.state.outages.ended.iter_mut().rev());
                if let Some(record) =
                    records.find(|record| record.outage.task == Some(counted.task))
                {
                    record.phones = Some(counted.count.clone());
                }
            }
            // From here on the site records the outages. A server that is switched off stays off
            // there.
            ComputeEvent::ServerLocationSet(set) if set.location == ServerLocation::AtSite => {
                let is_on = |open: &ServerOutage| open.cause != OutageCause::Stopped;
                self.state
                    .outages
                    .open
                    .retain(|id, open| *id != set.subject.id || !is_on(&open.outage));
            }
            ComputeEvent::PowerAtSiteSet(set) if set.is_on => self.end_outage(set.subject.id, at),
            ComputeEvent::ServerChanged(changed)
                if changed.before.customer != changed.after.customer =>
            {
                self.split_outage_at_transfer(changed.server, &changed.after.customer, at);
            }
            ComputeEvent::ServerRemoved(removed) => {
                let id = removed.subject.id;
                self.end_outage(id, at);
                self.state.outages.ends.remove(&id);
                if !(self.inventory().has(Feature::WholeUndo)
                    && self.copies().kept_record(id).is_some())
                {
                    self.state.outages.forget_planned(id);
                }
            }
            ComputeEvent::ServerPurged(purged) if self.inventory().has(Feature::WholeUndo) => {
                self.state.outages.forget_planned(purged.subject.id);
            }
            _ => {}
        }
    }

    /// Begins a separate outage at a requested stop, because that time does not count against
    /// availability.
    fn begin_outage_at_stop(&mut self, id: ServerId, at: Timestamp) {
        if self
            .inventory()
            .server(id)
            .is_some_and(|server| server.is_on && self.sites().taken_over_by(id).is_none())
        {
            self.end_outage(id, at);
            self.observe_outage(id, OutageCause::Stopped, at, None);
        }
    }

    /// Splits an open outage when its server changes owner, so that each customer has the part in
    /// which it owned the server.
    fn split_outage_at_transfer(&mut self, id: ServerId, customer: &str, at: Timestamp) {
        let Some(mut record) = self.state.outages.open.get(&id).cloned() else {
            return;
        };
        self.end_outage(id, at);
        record.outage.from = at;
        record.outage.subject.customer = customer.to_owned();
        self.state.outages.open.insert(id, record);
    }

    /// Updates the outages when this site takes over a source's server, which it restores under the
    /// same id.
    fn begin_outage_at_site_takeover(
        &mut self,
        started: &TaskStarted,
        at: Timestamp,
    ) -> Option<()> {
        let TaskKind::Restore { of, .. } = started.work else {
            return None;
        };
        started.subject.as_ref().filter(|subject| {
            subject.id == of
                && self
                    .inventory()
                    .server(of)
                    .is_some_and(|server| server.is_on)
        })?;
        let source = self.sites().site(&self.sites().source_server(of)?.site)?;
        let from = source.problem.as_ref().map_or(at, |(since, _)| *since);
        self.observe_outage(of, OutageCause::SiteTakeover, from, Some(started.task));
        Some(())
    }

    fn update_outage_at_step(
        &mut self,
        TaskStepDone {
            task: task_id,
            step,
            output,
        }: &TaskStepDone,
        at: Timestamp,
    ) -> Option<()> {
        let task = self.inventory().task(*task_id)?;
        let server = self.inventory().server(task.server()?)?;
        let task_id = Some(task.id);
        let id = server.id;
        let is_running = server.is_on && matches!(server.condition.0, Condition::Running(_));
        if let Output::Arrived(millis) = output {
            let pause = Duration::from_millis((*millis).into());
            if pause >= NOTICED_PAUSE && self.state.outages.open_of(id).is_none() {
                self.observe_outage(id, OutageCause::Move, at.before(pause), task_id);
                self.end_outage(id, at);
            }
        } else if *step == Step::LastFetch {
            // The site has stopped the server when this step began.
            let from = task.done.last().map_or(task.started_at, |before| before.at);
            self.observe_outage(id, OutageCause::Move, from, task_id);
        } else if *step == Step::Stop && (is_running || self.state.outages.open_of(id).is_some()) {
            let cause = self.servers().cause_of_stop(task, server)?;
            let stop_millis = if let Output::Stopped(stop) = output {
                stop.took_millis
            } else {
                0
            };
            self.observe_outage(
                id,
                cause,
                at.before(Duration::from_millis(stop_millis)),
                task_id,
            );
        }
        Some(())
    }

    /// Records the writes that a takeover has lost. A failback brings all writes along.
    fn record_lost_writes(&mut self, task: TaskId) -> Option<()> {
        let task = self
            .inventory()
            .task(task)
            .filter(|task| task.result_of(Step::LastFetch).is_none())?;
        let id = task.server()?;
        let point = task.source_point()?;
        let task_id = task.id;
        let taken_at = self
            .inventory()
            .points_of(task.server_read_from()?)
            .iter()
            .find(|recovery_point| recovery_point.id == point)?
            .taken_at;
        let open = self
            .state
            .outages
            .open
            .get_mut(&id)
            .filter(|open| open.outage.task == Some(task_id))?;
        open.outage.lost_since = Some(taken_at);
        Some(())
    }

    /// Treats an alert from a server's host as an outage for as long as the alert is open.
    pub(crate) fn begin_outage_for_alert(&mut self, alert: &Alert) -> Option<()> {
        if !self.inventory().has(Feature::Observations) {
            return None;
        }
        let cause = AlertKind::of(alert)?.outage()?;
        let id = self
            .inventory()
            .server(alert.servers.first()?.id)
            .filter(|server| server.is_on)?
            .id;
        self.observe_outage(id, cause, alert.since, None);
        Some(())
    }

    /// Updates the owners of records for an event that was applied to this state, but not yet to
    /// `accounts`. The sums of an undeleted customer's outages follow it to its new name.
    pub(crate) fn update_owners(&mut self, event: &Event, accounts: &mut Accounts, at: Timestamp) {
        let customers = self.customers.customers();
        if let Event::Compute(event) = event
            && let ComputeEvent::CustomerUndeleted(undeleted) = &**event
            && !undeleted.is_complete
            && let Some(id) = customers.billing_id_of_removed(undeleted.removed_at)
        {
            self.state
                .outages
                .rename_customer(id, &undeleted.customer, customers.usage());
        }
        self.customers_mut().update_owners(event, accounts, at);
    }
}

pub(crate) const fn cause_of(outage: OutageReason) -> OutageCause {
    match outage {
        OutageReason::Host => OutageCause::HostDown,
        OutageReason::Pool => OutageCause::PoolFailed,
        OutageReason::Uplink => OutageCause::Network,
    }
}
