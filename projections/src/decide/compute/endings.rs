//! What follows from the end of a job. All of it is in one entry, so a job is done or undone at
//! once; what hosts then have to remove is noted as leftovers.

use log_format::event::{
    Actor, Destination, Ending, EndpointUnnamed, Event, JobEnded, Keeper, Leftover, Place, Point, PointKept,
    Privilege, Remains, VpsChanged, VpsMoved, VpsPowerSet, VpsRemoved, Work,
};
use log_format::ids::{Epoch, JobId, PointId, VpsId};

use super::job::Job;
use super::retention;
use super::rules::{Decided, Rules};
use super::servers::name_endpoint;
use super::state::Vps;
use crate::decide::{Calendar, Refused, SYSTEM};

/// Snapshots that a source keeps for each target. The second serves when the newest is lost.
const BASES: usize = 2;

pub(super) fn snapshot(point: &Point) -> Leftover {
    left(&point.place, point.vps, Remains::Snapshot(point.id))
}

fn left(place: &Place, vps: VpsId, remains: Remains) -> Leftover {
    Leftover { place: place.clone(), vps, remains }
}

impl Rules<'_> {
    pub(super) fn cancel(&self, id: JobId) -> Decided {
        let reaches = |job: &&Job| {
            self.rights.reaches(job.subject.as_ref().map_or(SYSTEM, |subject| &subject.partition))
        };
        let job =
            self.compute.job(id).filter(reaches).ok_or_else(|| Refused::NotFound("task", id.to_string()))?;
        let refuse = |why: &str| Err(Refused::Conflict("cannot_cancel", format!("this task {why}")));
        self.rights.need(match job.work {
            Work::Move { .. } | Work::Takeover { .. } => Privilege::VpsTakeover,
            Work::Copy { .. } => Privilege::ReplicationEdit,
            Work::Create { .. } | Work::Clone { .. } | Work::Restore { .. } | Work::Drill { .. } => {
                Privilege::VpsEdit
            }
            Work::MakePool { .. } | Work::Delete => return refuse("cannot be undone; wait for its end"),
        })?;
        match &job.end {
            None => Ok(self.end(job, Ending::Cancelled(self.by()))),
            Some((_, Ending::Cancelled(_))) => Ok(Vec::new()),
            Some((_, ending)) => refuse(&format!("has {} already", ending.name())),
        }
    }

    /// Ends a job.
    pub(super) fn end(&self, job: &Job, ending: Ending) -> Vec<Event> {
        let mut events =
            vec![JobEnded { job: job.id, subject: job.subject.clone(), ending: ending.clone() }.into()];
        let mut leftovers = scaffolding(job);
        if let Some(vps) = job.vps().and_then(|id| self.compute.vps(id)) {
            match ending {
                Ending::Completed => self.complete(job, vps, &mut events, &mut leftovers),
                Ending::Failed(_) | Ending::Cancelled(_) => self.undo(job, vps, &mut events, &mut leftovers),
            }
        }
        events.extend(self.note(Some(job.id), leftovers));
        self.tell_of_copy(job, &ending, &mut events);
        events
    }

    fn complete(&self, job: &Job, vps: &Vps, events: &mut Vec<Event>, leftovers: &mut Vec<Leftover>) {
        let points = self.compute.points_of(vps.id).iter();
        match &job.work {
            Work::MakePool { .. } | Work::Drill { .. } => {}
            Work::Create { .. } | Work::Clone { .. } | Work::Restore { .. } => {
                events.extend(name_endpoint(&vps.profile))
            }
            Work::Delete => {
                events.push(VpsRemoved { subject: vps.subject() }.into());
                let address = vps.profile.nic.as_ref().map(|nic| nic.address);
                let named = address.filter(|address| self.model.endpoints.of(*address).is_some());
                events
                    .extend(named.map(|address| {
                        EndpointUnnamed { network: address.into(), by: Actor::System }.into()
                    }));
                leftovers
                    .extend(points.filter(|point| !matches!(point.keeper, Keeper::Backup(_))).map(snapshot));
                if job.step().is_some() {
                    leftovers.push(left(&job.at, vps.id, Remains::Volume(job.epoch)));
                }
            }
            Work::Copy { to, keeper, .. } => {
                let copies = [(to, keeper.clone()), (&job.at, Keeper::Base(to.clone()))];
                for (place, keeper) in copies.into_iter().take(if *to == job.at { 1 } else { 2 }) {
                    let (id, place, profile) = (job.point(), place.clone(), vps.profile.clone());
                    let taken_at = job.done.first().map_or(job.started_at, |(at, _)| *at);
                    let point = Point { vps: vps.id, id, place, keeper, taken_at, profile };
                    leftovers.extend(self.displaced(job, &point));
                    let is_checked = matches!(&point.keeper, Keeper::Backup(name)
                        if self.compute.dataset(name).is_some_and(|dataset| dataset.is_checked));
                    let check = is_checked.then(|| self.try_point(&point).ok()).flatten();
                    events.push(PointKept { point }.into());
                    events.extend(check.into_iter().flatten());
                }
            }
            Work::Move { to } => {
                events.push(VpsMoved { subject: vps.subject(), to: to.clone(), mac_held_by: None }.into());
                leftovers.push(left(&job.at, vps.id, Remains::Volume(job.epoch)));
                // Only a base in common with the new host is of use at the former one.
                let is_spent = |point: &&Point| matches!(&point.keeper, Keeper::Base(of) if of != to);
                leftovers.extend(points.filter(|point| point.place == job.at).filter(is_spent).map(snapshot));
            }
            Work::Takeover { to, point, .. } => {
                events.extend(self.continue_from(vps, to, *point));
                // Stopping a server is the way to prepare its takeover.
                let (subject, grace_seconds) = (vps.subject(), vps.profile.grace_seconds);
                events
                    .extend((!vps.is_on).then(|| VpsPowerSet { subject, is_on: true, grace_seconds }.into()));
                leftovers.push(left(&job.at, vps.id, Remains::Diverged(job.epoch, job.point())));
            }
        }
    }

    /// The server gets the MAC address of its recovery point, to which licences inside are bound,
    /// unless another server has taken it.
    fn continue_from(&self, vps: &Vps, to: &Place, point: PointId) -> Vec<Event> {
        let (before, mut after) = (vps.profile.clone(), vps.profile.clone());
        let then = self.compute.point(vps.id, point, to).and_then(|point| point.profile.nic.as_ref());
        let holder = then.and_then(|nic| self.compute.other_holder(nic.mac, Some(vps.id)));
        if let (Some(nic), Some(then)) = (&mut after.nic, then) {
            nic.mac = if holder.is_some() { self.new_mac() } else { then.mac };
        }
        let mac_held_by = holder.map(|holder| holder.profile.name.clone());
        let changed =
            (after != before).then(|| VpsChanged { vps: vps.id, after, before, is_live: false }.into());
        [VpsMoved { subject: vps.subject(), to: to.clone(), mac_held_by }.into()]
            .into_iter()
            .chain(changed)
            .collect()
    }

    fn undo(&self, job: &Job, vps: &Vps, events: &mut Vec<Event>, leftovers: &mut Vec<Leftover>) {
        match &job.work {
            Work::MakePool { .. } | Work::Drill { .. } | Work::Delete => {}
            Work::Create { .. } | Work::Clone { .. } | Work::Restore { .. } => {
                events.push(VpsRemoved { subject: vps.subject() }.into());
                leftovers.push(left(&job.at, vps.id, Remains::Volume(job.epoch)));
            }
            // No host has seen a job that ends in the entry of its start.
            Work::Copy { .. } if self.compute.job(job.id).is_none() => {}
            Work::Copy { to, .. } => {
                let places = [&job.at, to].into_iter().take(job.done.len() + 1);
                leftovers.extend(places.map(|place| left(place, vps.id, Remains::Snapshot(job.point()))));
            }
            Work::Move { to } | Work::Takeover { to, .. } => {
                // While an older volume is in the way, the job has made none.
                if self.compute.awaited_by(job).is_none() {
                    leftovers.push(left(to, vps.id, Remains::Volume(job.epoch)));
                }
            }
        }
    }

    /// The snapshots for which a new one leaves no room. They go only now that it is whole.
    fn displaced(&self, job: &Job, new: &Point) -> Vec<Leftover> {
        let is_peer = |point: &&Point| point.keeper == new.keeper && point.place == new.place;
        let all: Vec<&Point> =
            [new].into_iter().chain(self.compute.points_of(new.vps).iter().rev().filter(is_peer)).collect();
        let destination = job.run().and_then(|run| self.compute.run(run)).map(|(_, run)| &run.settings.0);
        let dataset = if let Keeper::Backup(name) = &new.keeper { self.compute.dataset(name) } else { None };
        let kept = match (&new.keeper, destination, dataset) {
            (Keeper::Base(_), ..) => (0..BASES).collect(),
            (_, _, Some(dataset)) => {
                let times: Vec<_> = all.iter().map(|point| point.taken_at).collect();
                retention::kept(&times, dataset.retention, Calendar::of(&self.model.mail.notifications))
            }
            (_, Some(Destination::Host(_, keep)), None) => (0..usize::from(*keep)).collect(),
            (_, Some(Destination::Dataset(_)) | None, None) => return Vec::new(),
        };
        let surplus = all
            .into_iter()
            .enumerate()
            .filter(|(place, point)| !kept.contains(place) && !self.is_held(point));
        surplus.map(|(_, point)| snapshot(point)).collect()
    }
}

/// What a job needs only while it is at work.
fn scaffolding(job: &Job) -> Vec<Leftover> {
    let Some(vps) = job.reads() else { return Vec::new() };
    match &job.work {
        Work::Clone { .. } => vec![left(&job.at, vps, Remains::Snapshot(job.point()))],
        Work::Move { to } => {
            let points = [job.point(), job.last_point()].map(Remains::Snapshot);
            [&job.at, to]
                .into_iter()
                .flat_map(|place| points.map(|remains| left(place, vps, remains)))
                .collect()
        }
        Work::Drill { .. } => vec![left(&job.at, job.stand_in(), Remains::Volume(Epoch::new(1)))],
        Work::MakePool { .. }
        | Work::Create { .. }
        | Work::Restore { .. }
        | Work::Delete
        | Work::Copy { .. }
        | Work::Takeover { .. } => Vec::new(),
    }
}
