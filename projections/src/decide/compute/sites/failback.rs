//! The source's rules for servers that a site has taken over.
//!
//! ```text
//! fetch ─ the site stops it, fetch again ─ snapshot ─ replace the volume ─ start ─ tell the site
//!                                             └─> kept as left-behind-…
//! ```
//! A failback is a rollback to a snapshot that is fetched first, so it fails and recovers like one.

use log_format::event::{
    Event, JobKind, JobOutcome, JobPlanned, Leftover, LeftoverKind, Point, PointKept, Privilege, Problem,
    SiteJudged, SnapshotPurpose, Step, VpsPowerSet, Whereabouts, WhereaboutsSet,
};
use log_format::ids::{PointId, VpsId};

use crate::decide::Refused;
use crate::decide::compute::leftovers::{leftover_in, snapshot};
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::job::Job;
use crate::decide::compute::state::{Compute, Vps};

const STEPS: [Step; 5] = [Step::Fetch, Step::LastFetch, Step::Stop, Step::LastSnapshot, Step::ReplaceVolume];
/// The most servers whose takeover one log entry records; the next answer brings the rest.
const MAX_TAKEOVERS_PER_ENTRY: usize = 256;
/// How many snapshots of a server stay as bases for the next copy to one site.
const BASES_PER_SITE: usize = 2;

impl Job {
    /// Whether the job fetches its server back from a site.
    pub fn is_failback(&self) -> bool {
        matches!(self.work, JobKind::Rollback { .. }) && self.steps().contains(&Step::Fetch)
    }
}

impl Compute {
    /// The servers that jobs are fetching back from a site.
    pub fn failbacks_from(&self, site: &str) -> Vec<VpsId> {
        let own = self.open_jobs().filter(|job| job.is_failback() && job.site.as_deref() == Some(site));
        own.filter_map(Job::vps).collect()
    }

    /// The site with which a new job may have to speak.
    pub(in crate::decide::compute) fn site_used_by(&self, job: &Job) -> Option<String> {
        if let JobKind::Copy { keeper: SnapshotPurpose::SentToSite(site), .. } = &job.work {
            return Some(site.clone());
        }
        let away = self.taken_over_by(job.vps()?).filter(|_| matches!(job.work, JobKind::Rollback { .. }));
        away.map(|away| away.site.clone())
    }
}

impl Rules<'_> {
    /// Refuses to run a server that a site runs.
    pub(in crate::decide::compute) fn refuse_if_at_site(&self, vps: &Vps) -> Result<(), Refused> {
        let Some(away) = self.compute.taken_over_by(vps.id) else { return Ok(()) };
        let (name, site) = (&vps.profile.name, &away.site);
        let detail = format!(
            "the site {site} has taken {name} over; fetch it back with `palisade site failback {site} {name}`"
        );
        Err(Refused::Conflict("taken_over", detail))
    }

    /// Records whether a site answers, and which servers it runs. These are killed here at once.
    pub(in crate::decide::compute) fn record_site_answer(
        &self,
        site: &str,
        told: &[(VpsId, PointId)],
        taken_over: Result<Vec<VpsId>, Problem>,
    ) -> Decided {
        self.target_site(site)?;
        let problem = taken_over.as_ref().err().map(|problem| Problem::new(problem.code, &problem.detail));
        let known = self.compute.site(site).and_then(|state| state.problem.as_ref());
        let is_news = known.map(|(_, known)| known.code) != problem.as_ref().map(|problem| problem.code);
        let mut events =
            Vec::from_iter(is_news.then(|| SiteJudged { site: site.to_owned(), problem }.into()));
        if let Ok(taken_over) = taken_over {
            let changes = self.compute.servers().map(|vps| self.follow_site(site, vps, told, &taken_over));
            events.extend(changes.filter(|own| !own.is_empty()).take(MAX_TAKEOVERS_PER_ENTRY).flatten());
        }
        Ok(events)
    }

    fn follow_site(
        &self,
        site: &str,
        vps: &Vps,
        told: &[(VpsId, PointId)],
        taken_over: &[VpsId],
    ) -> Vec<Event> {
        let away = self.compute.sites.away.get(&vps.id);
        // A site can name only the servers that were sent to it. An answer says nothing about a
        // failback that its question did not name.
        let is_concerned = match away {
            Some(away) => {
                away.site == site && away.returned.is_none_or(|last| told.contains(&(vps.id, last)))
            }
            None => self.compute.last_sent_to(site, vps.id).is_some() || self.is_sent_to(site, vps),
        };
        if !is_concerned || self.compute.failbacks_from(site).contains(&vps.id) {
            return Vec::new();
        }
        let set = |whereabouts| {
            WhereaboutsSet { site: site.to_owned(), subject: vps.subject(), whereabouts }.into()
        };
        if !taken_over.contains(&vps.id) {
            return Vec::from_iter(away.map(|_| set(Whereabouts::AtSource)));
        }
        let is_news = self.compute.taken_over_by(vps.id).is_none();
        let stop =
            vps.is_on.then(|| VpsPowerSet { subject: vps.subject(), is_on: false, grace_seconds: 0 }.into());
        is_news.then(|| set(Whereabouts::AtSite)).into_iter().chain(stop).collect()
    }

    fn is_sent_to(&self, site: &str, vps: &Vps) -> bool {
        self.compute.plans().any(|plan| {
            matches!(&plan.schedule.destination, log_format::event::Destination::Site(to, _) if to == site)
                && plan.selects(vps)
        })
    }

    pub(in crate::decide::compute) fn fail_back_from_site(&self, id: VpsId) -> Decided {
        let vps = self.vps(id, Privilege::VpsTakeover)?;
        self.need_all_partitions()?;
        if self.compute.taken_over_by(id).is_none() {
            let detail = format!("no site has taken {} over; see `palisade site list`", vps.profile.name);
            return Err(Refused::Conflict("not_taken_over", detail));
        }
        self.survey_of_active_host(vps.place.host)?;
        let (job, label) = (self.new_job_id(), self.label_for_replaced_data(vps, "left-behind-")?);
        let point = PointId::new(self.unique_bytes(b"failback"));
        let mut events = self.end_jobs_or_refuse(vps, |job| job.run().is_some())?;
        let work = JobKind::Rollback { point, from: vps.place.clone(), label };
        events.extend(self.start(Some(vps.subject()), vps.place.clone(), work)?);
        events.push(JobPlanned { job, steps: STEPS.to_vec(), cause: None }.into());
        Ok(events)
    }

    /// Adds what follows from the end of a failback. Its last snapshot is the base of the next copy.
    pub(in crate::decide::compute) fn end_failback(
        &self,
        job: &Job,
        ending: &JobOutcome,
        events: &mut Vec<Event>,
        leftovers: &mut Vec<Leftover>,
    ) {
        let vps = job.vps().and_then(|id| self.compute.vps(id)).filter(|_| job.is_failback());
        let (Some(vps), Some(site), Some(last)) = (vps, job.site.clone(), job.source_point()) else { return };
        let fetched = |point| leftover_in(&job.at, vps.id, LeftoverKind::Snapshot(point));
        leftovers.push(fetched(job.second_point()));
        if *ending != JobOutcome::Completed {
            return leftovers.push(fetched(last));
        }
        let (subject, keeper) = (vps.subject(), SnapshotPurpose::SentToSite(site.clone()));
        let taken_at = self.to_clock_time(self.now.log);
        let point = Point {
            vps: vps.id,
            id: last,
            place: job.at.clone(),
            keeper,
            taken_at,
            profile: vps.profile.clone(),
        };
        leftovers.extend(self.bases_displaced_by(&point));
        events.push(PointKept { point }.into());
        events.push(
            WhereaboutsSet { site, subject: subject.clone(), whereabouts: Whereabouts::Returning(last) }
                .into(),
        );
        events.push(VpsPowerSet { subject, is_on: true, grace_seconds: vps.profile.grace_seconds }.into());
    }

    /// The bases for a site that a new one makes needless, also on the server's former hosts.
    pub(in crate::decide::compute) fn bases_displaced_by(&self, new: &Point) -> Vec<Leftover> {
        let older = self.compute.points_of(new.vps).iter().rev().filter(|point| point.keeper == new.keeper);
        older
            .skip(BASES_PER_SITE - 1)
            .filter(|point| !self.is_used_by_open_job(point))
            .map(snapshot)
            .collect()
    }
}
