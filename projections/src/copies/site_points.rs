//! The site's rules for a source's recovery points: which it accepts, and which it keeps.
//!
//! The source may be compromised. So the site counts by its own clock, and *holds* the first point
//! of each hour and day: no later point can displace a held one.

use std::collections::BTreeSet;
use std::time::Duration;

use engine_protocol::format_bytes;
use log_format::event::{
    Feature, Leftover, LeftoverKind, PoolRef, RecoveryPoint, RecoveryPointKept, SourcePolicy,
    StoreKind,
};
use log_format::ids::{RecoveryPointId, ServerId, TaskId};
use log_format::time::Timestamp;

use super::schedules::MAX_KEPT_POINTS;
use super::{Copies, Fold, Rules};
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, MAX_FOUND_POINTS, MAX_SERVERS, snapshot_leftover};

/// The most recovery points of one source that are in transit, or incomplete in a pool.
pub const MAX_OFFERS: usize = 8;

/// The most points of one server that are held because later ones do not build on them.
const MAX_BYPASSED: usize = 8;

/// The fewest days for which a point is held that later ones do not build on.
const BYPASSED_DAYS: u16 = 7;

pub(crate) const HOUR: Duration = Duration::from_secs(3_600);

pub(super) const DAY: Duration = Duration::from_secs(86_400);

/// Until when the site holds each of a server's points, given their arrival times, oldest first.
fn hold_deadlines(arrivals: &[Timestamp], keep_days: u16) -> Vec<Timestamp> {
    let rules = [
        (HOUR, DAY * u32::from(keep_days > 0)),
        (DAY, DAY * u32::from(keep_days)),
    ];
    let mut seen = BTreeSet::new();
    let held_until = |at: &Timestamp| {
        let period = |length: Duration| at.since(Timestamp::ZERO).as_secs() / length.as_secs();
        let rules_where_first = rules
            .into_iter()
            .filter(|(length, _)| seen.insert((*length, period(*length))));
        at.after(
            rules_where_first
                .map(|(_, hold)| hold)
                .max()
                .unwrap_or_default(),
        )
    };
    arrivals.iter().map(held_until).collect()
}

impl<'a> Copies<'a> {
    /// When a source's point arrived, and the bytes that it counts against the quota.
    fn arrival_of(self, point: &RecoveryPoint) -> (Timestamp, u64) {
        self.facts(point)
            .and_then(|facts| facts.arrival)
            .unwrap_or((point.taken_at, 0))
    }

    /// The recovery points of a source's server, the oldest first, each with the time before which
    /// the source cannot displace it.
    pub fn held_points(
        self,
        server: ServerId,
        policy: &SourcePolicy,
    ) -> Vec<(&'a RecoveryPoint, Timestamp)> {
        let arrivals = Vec::from_iter(
            self.sites()
                .points_from_site(server)
                .map(|point| self.arrival_of(point).0),
        );
        let bypassed_hold = DAY * u32::from(policy.keep_days.max(BYPASSED_DAYS));
        let held = self
            .sites()
            .points_from_site(server)
            .zip(hold_deadlines(&arrivals, policy.keep_days));
        held.map(|(point, until)| {
            (
                point,
                self.bypassed_at(point)
                    .map_or(until, |at| until.max(at.after(bypassed_hold))),
            )
        })
        .collect()
    }

    pub(super) fn bypassed_at(self, point: &RecoveryPoint) -> Option<Timestamp> {
        self.facts(point)?.bypassed_at
    }

    /// The newest point of a source's server, if a stream with this base does not build on it and
    /// it can be held. The source's disk may then have gone back to a time before that point.
    pub fn point_bypassed_by(
        self,
        server: ServerId,
        base: Option<RecoveryPointId>,
    ) -> Option<&'a RecoveryPoint> {
        let newest = self.sites().points_from_site(server).next_back()?;
        let held = self
            .sites()
            .points_from_site(server)
            .filter(|point| self.bypassed_at(point).is_some());
        let can_hold = self.inventory().has(Feature::NewerDataWins)
            && self.bypassed_at(newest).is_none()
            && held.count() < MAX_BYPASSED;
        (can_hold && base != Some(newest.id)).then_some(newest)
    }

    /// An upper bound on the bytes that a source's points use: for each server the full size of its
    /// oldest point, plus the streams of the later ones.
    pub fn bytes_of_source(self, site: &str) -> u64 {
        let sizes_of_server = |(server, _)| {
            self.sites()
                .points_from_site(server)
                .enumerate()
                .map(|(position, point)| {
                    let full_size = if position == 0 {
                        self.facts(point).and_then(|facts| facts.bytes)
                    } else {
                        None
                    };
                    self.arrival_of(point).1.max(full_size.unwrap_or(0))
                })
        };
        self.sites()
            .servers_of_source(site)
            .flat_map(sizes_of_server)
            .fold(0, u64::saturating_add)
    }

    /// The bytes that a source's quota has left; `None`: it has no quota.
    pub fn quota_left_of_source(self, site: &str) -> Option<u64> {
        let quota = self.sites().site(site)?.site.policy()?.quota_bytes?;
        Some(quota.saturating_sub(self.bytes_of_source(site)))
    }

    /// Whether an id is that of a snapshot or a task of another server, or of an image.
    pub(crate) fn is_point_of_another(self, id: RecoveryPointId, server: ServerId) -> bool {
        let is_own = self
            .inventory()
            .points_of(server)
            .iter()
            .any(|point| point.id == id);
        (self.state.facts.contains_key(&id) && !is_own)
            || self
                .inventory()
                .task(TaskId::new(id.get()))
                .is_some_and(|task| task.server() != Some(server))
    }
}

impl Fold<'_> {
    /// Adds a dropped point's bytes to the next point, which may share all of that data. The
    /// estimate is corrected only when the oldest point is measured.
    pub(crate) fn charge_bytes_to_next_point(&mut self, dropped: &RecoveryPoint) {
        let mut later = self
            .sites()
            .points_from_site(dropped.server)
            .skip_while(|point| point.id != dropped.id)
            .skip(1);
        let Some(next) = later.next().map(|point| point.id) else {
            return;
        };
        drop(later);
        let is_oldest = self
            .sites()
            .points_from_site(dropped.server)
            .next()
            .is_some_and(|point| point.id == dropped.id);
        let full_size = if is_oldest {
            self.copies().facts(dropped).and_then(|facts| facts.bytes)
        } else {
            None
        };
        let bytes = self
            .copies()
            .arrival_of(dropped)
            .1
            .max(full_size.unwrap_or(0));
        if let Some(facts) = self.state.facts.get_mut(&next)
            && let Some((_, charged_bytes)) = &mut facts.arrival
        {
            *charged_bytes = charged_bytes
                .saturating_add(bytes)
                .min(facts.bytes.unwrap_or(u64::MAX).max(*charged_bytes));
        }
    }
}

impl Rules<'_> {
    /// Refuses a server that is not this source's, and one that runs here.
    pub(crate) fn check_source_server(
        self,
        site: &str,
        server: ServerId,
        name: &str,
    ) -> Result<(), Refused> {
        let is_known = self.inventory().server(server).is_some()
            || !self.inventory().points_of(server).is_empty()
            || self.inventory().task(TaskId::new(server.get())).is_some()
            || self
                .inventory()
                .images()
                .any(|added| added.image.id.snapshot().0 == server);
        match self.sites().source_server(server) {
            Some(source_server) if source_server.site != site => {
                Err(Refused::Exists("virtual server", server.to_string()))
            }
            None if is_known => Err(Refused::Exists("virtual server", server.to_string())),
            None if self.sites().servers_of_source(site).count() >= MAX_SERVERS => {
                Err(Refused::Full("servers of one source", MAX_SERVERS))
            }
            Some(_)
                if self.inventory().server(server).is_some()
                    || self.has_volume_to_remove(server) =>
            {
                let detail = format!(
                    "the site has taken {name} over, and takes no copy of it until its failback"
                );
                Err(Refused::conflict("taken_over", detail))
            }
            Some(_) | None => Ok(()),
        }
    }

    pub(crate) fn has_volume_to_remove(self, server: ServerId) -> bool {
        let mut leftovers = self.inventory().leftovers().map(|(leftover, _)| leftover);
        leftovers.any(|leftover| {
            leftover.server == server && !matches!(leftover.remains, LeftoverKind::Snapshot(_))
        })
    }

    pub(crate) fn require_room_for_point(
        self,
        name: &str,
        policy: &SourcePolicy,
        server: ServerId,
    ) -> Result<(), Refused> {
        if self.inventory().points_of(server).len() >= MAX_FOUND_POINTS {
            return Err(Refused::Full(
                "recovery points of one server",
                MAX_FOUND_POINTS,
            ));
        }
        match policy.quota_bytes {
            Some(quota) if self.copies().quota_left_of_source(name) == Some(0) => {
                Err(Refused::conflict("quota_exceeded", quota_text(name, quota)))
            }
            _ => Ok(()),
        }
    }

    /// The pool that has the server's newest point, so that the copy is incremental, or else any
    /// pool.
    pub(crate) fn pool_for_source(
        self,
        policy: &SourcePolicy,
        server: ServerId,
        store: StoreKind,
    ) -> Result<PoolRef, Refused> {
        let suits = |place: &&PoolRef| {
            place.host == policy.host
                && self
                    .inventory()
                    .pool(place)
                    .is_some_and(|pool| pool.kind == store)
        };
        if let Some(place) = self
            .sites()
            .points_from_site(server)
            .rev()
            .map(|point| &point.place)
            .find(suits)
        {
            return Ok(place.clone());
        }
        let pool = self
            .inventory()
            .pool_of(policy.host, store)
            .map_err(|missing| self.base.host_not_ready_error(policy.host, &missing))?;
        Ok(PoolRef {
            host: policy.host,
            pool: pool.name.clone(),
        })
    }

    /// Holds the point that a stream does not build on. The log records that by keeping the point a
    /// second time.
    pub(crate) fn hold_bypassed_point(
        self,
        name: &str,
        server_id: ServerId,
        base: Option<RecoveryPointId>,
    ) -> Decided {
        self.site_rules().source_site(name)?;
        if self
            .sites()
            .source_server(server_id)
            .is_none_or(|server| server.site != name)
        {
            return Err(Refused::NotFound("virtual server", server_id.to_string()));
        }
        let bypassed = self.copies().point_bypassed_by(server_id, base);
        Ok(Vec::from_iter(bypassed.map(|point| {
            RecoveryPointKept {
                point: point.clone(),
            }
            .into()
        })))
    }

    /// The points of a server that the site holds no longer, apart from the `newest` ones.
    pub(crate) fn surplus_of_source(
        self,
        server: ServerId,
        policy: &SourcePolicy,
        kept_count: usize,
    ) -> Vec<Leftover> {
        let kept_count = kept_count.min(MAX_KEPT_POINTS as usize);
        let older = self
            .copies()
            .held_points(server, policy)
            .into_iter()
            .rev()
            .skip(kept_count);
        let expired = older.filter(|(point, until)| {
            *until <= self.base.now.clock && !self.base.is_used_by_open_task(point)
        });
        expired.map(|(point, _)| snapshot_leftover(point)).collect()
    }
}

/// The error for a source that has used its quota up.
pub fn quota_text(site: &str, quota: u64) -> RefusalText {
    RefusalText::advised(
        format!(
            "the quota of {} at the site is used up",
            format_bytes(quota)
        ),
        format!(
            "raise it there with `palisade site set {site} --quota SIZE`, or keep fewer points"
        ),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_point_of_an_hour_is_held_for_a_day_and_that_of_a_day_for_the_set_days() {
        let start = Timestamp::parse("2027-01-04T22:10:00Z").unwrap();
        let arrivals =
            [0, 1, 50, 51, 110].map(|minutes| start.after(Duration::from_secs(minutes * 60)));
        let hours = |days| {
            let held = hold_deadlines(&arrivals, days).into_iter().zip(arrivals);
            Vec::from_iter(held.map(|(until, at)| until.since(at).as_secs() / 3_600))
        };
        assert_eq!(hours(7), [168, 0, 24, 0, 168]);
        assert_eq!(hours(0), [0; 5]);
    }
}
