//! The source's rules for servers that a site has taken over.
//!
//! ```text
//! fetch ─ the site stops it, fetch again ─ snapshot ─ replace the volume ─ start ─ tell the site
//!                                             └─> kept as left-behind-…
//! ```
//! A failback is a rollback to a snapshot that is fetched first, so it fails and recovers like one.
//! On another host than the server's there is nothing to stop or to keep. That host gets the server
//! only when the failback completes, and the former one keeps its volume as data left behind.

use log_format::event::{
    Event, Leftover, LeftoverKind, PoolRef, Privilege, Problem, RecoveryPoint, RecoveryPointKept,
    ServerLocation, ServerLocationSet, ServerPowerSet, SiteJudged, SnapshotPurpose, Step, TaskKind,
    TaskOutcome, TaskPlanned,
};
use log_format::ids::{HostId, RecoveryPointId, ServerId};

use super::moves::server_moved_event;
use super::{Failover, Rules};
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, Requirements, Server, Task, leftover_in, snapshot_leftover};

pub(super) const STEPS: [Step; 5] = [
    Step::Fetch,
    Step::LastFetch,
    Step::Stop,
    Step::LastSnapshot,
    Step::ReplaceVolume,
];

const STEPS_ON_ANOTHER_HOST: [Step; 3] = [Step::Fetch, Step::LastFetch, Step::ReplaceVolume];

/// The most servers whose takeover one log entry records; the next answer brings the rest.
const MAX_TAKEOVERS_PER_ENTRY: usize = 256;

/// How many snapshots of a server stay as bases for the next copy to one site.
const BASES_PER_SITE: usize = 2;

impl Failover<'_> {
    /// The servers that tasks are fetching back from a site.
    pub fn failbacks_from(self, site: &str) -> Vec<ServerId> {
        let failbacks = self
            .inventory()
            .open_tasks()
            .filter(|task| task.is_failback() && task.site.as_deref() == Some(site));
        failbacks.filter_map(Task::server).collect()
    }
}

impl Rules<'_> {
    /// Records whether a site answers, and which servers it runs. Those servers are killed here
    /// immediately.
    pub(crate) fn record_site_answer(
        self,
        site: &str,
        reported: &[(ServerId, RecoveryPointId)],
        taken_over: Result<Vec<ServerId>, Problem>,
    ) -> Decided {
        self.site_rules().target_site(site)?;
        let problem = taken_over
            .as_ref()
            .err()
            .map(|problem| Problem::new(problem.code, &problem.detail));
        let known_problem = self
            .sites()
            .site(site)
            .and_then(|state| state.problem.as_ref());
        let has_problem_changed = known_problem.map(|(_, known_problem)| known_problem.code)
            != problem.as_ref().map(|problem| problem.code);
        let mut events = Vec::from_iter(has_problem_changed.then(|| {
            SiteJudged {
                site: site.to_owned(),
                problem,
            }
            .into()
        }));
        if let Ok(taken_over) = taken_over {
            let changes = self
                .inventory()
                .servers()
                .map(|server| self.events_for_site_answer(site, server, reported, &taken_over));
            events.extend(
                changes
                    .filter(|change| !change.is_empty())
                    .take(MAX_TAKEOVERS_PER_ENTRY)
                    .flatten(),
            );
            let deleted = taken_over
                .iter()
                .filter(|id| self.customers().keeps_id_on_undelete(**id));
            let at_site = deleted
                .filter_map(|id| self.copies().kept_server(*id))
                .map(|kept| {
                    let site = site.to_owned();
                    let subject = kept.server.subject();
                    ServerLocationSet {
                        site,
                        subject,
                        location: ServerLocation::AtSite,
                    }
                    .into()
                });
            events.extend(at_site.take(1));
        }
        Ok(events)
    }

    /// The events that bring a server's location and power in line with what a site has answered.
    fn events_for_site_answer(
        self,
        site: &str,
        server: &Server,
        reported: &[(ServerId, RecoveryPointId)],
        taken_over: &[ServerId],
    ) -> Vec<Event> {
        let away = self.sites().stay_at_site(server.id);
        // A site can name only the servers that were sent to it. An answer says nothing about a
        // failback that the request did not name.
        let is_concerned = match away {
            Some(away) => {
                away.site == site
                    && away
                        .returned
                        .is_none_or(|last| reported.contains(&(server.id, last)))
            }
            None => {
                self.sites().servers_sent_to(site).contains(&server.id)
                    || self.is_sent_to(site, server)
            }
        };
        if !is_concerned || self.failover().failbacks_from(site).contains(&server.id) {
            return Vec::new();
        }
        let location_event = |location| {
            ServerLocationSet {
                site: site.to_owned(),
                subject: server.subject(),
                location,
            }
            .into()
        };
        if !taken_over.contains(&server.id) {
            return Vec::from_iter(away.map(|_| location_event(ServerLocation::AtSource)));
        }
        let is_new_takeover = self.sites().taken_over_by(server.id).is_none();
        let stop = server.is_on.then(|| {
            ServerPowerSet {
                subject: server.subject(),
                is_on: false,
                grace_seconds: 0,
            }
            .into()
        });
        is_new_takeover
            .then(|| location_event(ServerLocation::AtSite))
            .into_iter()
            .chain(stop)
            .collect()
    }

    fn is_sent_to(self, site: &str, server: &Server) -> bool {
        self.copies().plans().any(|plan| {
            matches!(&plan.schedule.destination, log_format::event::Destination::Site(to, _) if to == site)
                && plan.selects(server)
        })
    }

    pub(crate) fn fail_back_from_site(self, id: ServerId, to: Option<HostId>) -> Decided {
        let server = self.base.server(id, Privilege::ServerTakeover)?;
        self.site_rules().require_all_customers()?;
        if self.sites().taken_over_by(id).is_none() {
            let detail = RefusalText::advised(
                format!("no site has taken {} over", server.profile.name),
                "see `palisade site list`",
            );
            return Err(Refused::conflict("not_taken_over", detail));
        }
        let place = self.place_for_failback(server, to)?;
        let steps = if place == server.place {
            STEPS.to_vec()
        } else {
            STEPS_ON_ANOTHER_HOST.to_vec()
        };
        let task = self.base.new_task_id();
        let label = self
            .copy_rules()
            .label_for_replaced_data(server, "left-behind-")?;
        let point = RecoveryPointId::new(self.base.unique_bytes(b"failback"));
        let mut events = self.server_rules().end_tasks_or_refuse(server, |task| {
            task.run().is_some() || self.server_rules().waits_for_silent_host(task)
        })?;
        let work = TaskKind::Rollback {
            point,
            from: place.clone(),
            label,
        };
        events.extend(self.base.start_task(Some(server.subject()), place, work)?);
        events.push(
            TaskPlanned {
                task,
                steps,
                cause: None,
            }
            .into(),
        );
        Ok(events)
    }

    /// The pool to which a server fails back: its own, unless another host is named or its own host
    /// does not answer. In that case a host with recovery points of the server is preferred.
    fn place_for_failback(self, server: &Server, to: Option<HostId>) -> Result<PoolRef, Refused> {
        let present_place = self
            .base
            .capabilities_of_active_host(server.place.host)
            .map(|_| server.place.clone());
        let stays_on_host = to.map_or(present_place.is_ok(), |to| to == server.place.host);
        #[cfg(bug = "failback_needs_its_host")]
        let stays_on_host = stays_on_host || log_format::planted::is_on("failback_needs_its_host");
        if stays_on_host {
            return present_place;
        }
        let store = self.inventory().store_of(server);
        let with_capacity = Requirements {
            store,
            ..Requirements::with_capacity(&server.profile)
        };
        let without_capacity = Requirements {
            store,
            ..Requirements::of(&server.profile)
        };
        if let Some(to) = to {
            return self.network_rules().place_on(to, with_capacity);
        }
        let has_points = |host| {
            self.inventory()
                .replicas(server)
                .any(|point| point.place.host == host)
        };
        let other_place = self
            .network_rules()
            .place_anywhere(with_capacity, has_points)
            .or_else(|| self.network_rules().place_anywhere(with_capacity, |_| true));
        other_place
            .or_else(|| {
                self.network_rules()
                    .place_anywhere(without_capacity, |_| true)
            })
            .map_or(present_place, Ok)
    }

    /// Adds the events that follow the end of a failback. Its last snapshot is the base of the next
    /// copy.
    pub(crate) fn end_failback(
        self,
        task: &Task,
        ending: &TaskOutcome,
        events: &mut Vec<Event>,
        leftovers: &mut Vec<Leftover>,
    ) {
        if !task.is_failback() {
            return;
        }
        let server = task.server().and_then(|id| self.inventory().server(id));
        let (Some(server), Some(site), Some(last_point)) =
            (server, task.site.clone(), task.source_point())
        else {
            return;
        };
        let fetched = |point| leftover_in(&task.at, server.id, LeftoverKind::Snapshot(point));
        leftovers.push(fetched(task.second_snapshot_id()));
        if *ending != TaskOutcome::Completed {
            let may_have_volume = task.is_failback_to_another_host()
                && self.inventory().host_with_blocking_leftover(task).is_none();
            leftovers.extend(
                may_have_volume
                    .then(|| leftover_in(&task.at, server.id, LeftoverKind::Volume(task.epoch))),
            );
            return leftovers.push(fetched(last_point));
        }
        if task.is_failback_to_another_host() {
            events.push(server_moved_event(server, &task.at));
            leftovers.push(leftover_in(
                &server.place,
                server.id,
                LeftoverKind::Diverged(task.epoch, task.point()),
            ));
        }
        let subject = server.subject();
        let purpose = SnapshotPurpose::SentToSite(site.clone());
        let taken_at = self.base.to_clock_time(self.base.now.log);
        let point = RecoveryPoint {
            server: server.id,
            id: last_point,
            place: task.at.clone(),
            purpose,
            taken_at,
            profile: server.profile.clone(),
        };
        leftovers.extend(self.bases_displaced_by(&point));
        events.push(RecoveryPointKept { point }.into());
        events.push(
            ServerLocationSet {
                site,
                subject: subject.clone(),
                location: ServerLocation::Returning(last_point),
            }
            .into(),
        );
        if self
            .sites()
            .taken_over_by(server.id)
            .is_none_or(|away| !away.is_off)
        {
            events.push(
                ServerPowerSet {
                    subject,
                    is_on: true,
                    grace_seconds: server.profile.grace_seconds,
                }
                .into(),
            );
        }
    }

    /// The incremental bases for a site that a new base replaces, including those on the server's
    /// former hosts.
    pub(crate) fn bases_displaced_by(self, new: &RecoveryPoint) -> Vec<Leftover> {
        let older = self
            .inventory()
            .points_of(new.server)
            .iter()
            .rev()
            .filter(|point| point.purpose == new.purpose);
        older
            .skip(BASES_PER_SITE - 1)
            .filter(|point| !self.base.is_used_by_open_task(point))
            .map(snapshot_leftover)
            .collect()
    }
}
