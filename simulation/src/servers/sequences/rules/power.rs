//! Rule 5: a stopped, suspended or deleted server never starts by itself, and a server that should
//! run does run.

use std::time::Duration;

use log_format::event::{Step, TaskKind};
use log_format::ids::{HostId, ServerId};
use projections::inventory::{Server, Task};

use super::Guest;
use crate::servers::sequences::cluster::Power;
use crate::servers::sequences::link::counterpart_id;
use crate::servers::sequences::world::{ServerKey, Side, World};
use crate::servers::sequences::{Check, Exemption};

/// How long a start that was ordered before a stop may be on its way.
const MAX_START_IN_FLIGHT: Duration = Duration::from_secs(3);
/// How long a host waits for the others before it starts servers alone, as the manual says.
const ALONE_AFTER: Duration = Duration::from_secs(30);
/// How long source and site take to agree once they reach each other: two polls and a stop.
const AGREE_WITHIN: Duration = Duration::from_secs(14);

/// The power state that users want for a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::servers::sequences) enum DesiredPower {
    On,
    Off,
    /// Both on and off are correct, until the cluster has come to rest.
    Unknown,
}

impl World {
    pub(in crate::servers::sequences) fn desired_power_of(
        &self,
        server: ServerKey,
    ) -> DesiredPower {
        self.judge
            .desired_powers
            .get(&server)
            .map_or(DesiredPower::Unknown, |(desired_power, _)| *desired_power)
    }

    pub(in crate::servers::sequences) fn set_desired_power(
        &mut self,
        server: ServerKey,
        desired_power: DesiredPower,
    ) {
        let (side, id) = server;
        let at_source = (Side::Source, counterpart_id(id));
        // A user at the site may overrule the source, but cannot stop a failback.
        let is_returning = self
            .source
            .state()
            .inventory()
            .open_tasks()
            .any(|task| task.is_failback() && task.server() == Some(at_source.1));
        let is_overruled = desired_power != DesiredPower::Off
            && (self.is_suspended(at_source) || self.is_deleted(at_source));
        let is_undetermined = side == Side::Site && (is_returning || is_overruled);
        if side == Side::Site && is_overruled {
            self.judge.barred_at_site.remove(&id);
            self.give_own_trunk(server);
        }
        self.judge.desired_powers.insert(
            server,
            (
                if is_undetermined {
                    DesiredPower::Unknown
                } else {
                    desired_power
                },
                self.now,
            ),
        );
        self.note_change(server);
    }

    pub(in crate::servers::sequences) fn note_change(&mut self, key: ServerKey) {
        let (side, id) = key;
        if side == Side::Source {
            self.judge.changed_at.insert(id, self.now);
        }
    }

    pub(in crate::servers::sequences) fn is_deleted(&self, server: ServerKey) -> bool {
        self.judge.deleted.contains(&server)
    }

    pub(in crate::servers::sequences) fn is_suspended(&self, server: ServerKey) -> bool {
        server.0 == Side::Source
            && self
                .server(server)
                .is_some_and(|server| self.judge.suspended.contains(&server.profile.customer))
    }

    /// Whether a server belongs to a customer that a user has removed.
    pub(super) fn is_of_removed_customer(&self, server: ServerKey) -> bool {
        self.judge.of_removed_customers.contains(&server)
    }

    pub(in crate::servers::sequences) fn note_deletion(&mut self, server: ServerKey) {
        self.judge.deleted.insert(server);
        self.set_desired_power(server, DesiredPower::Off);
        self.give_up_with_server(server, false);
        if server.0 == Side::Source {
            self.bar_at_site(counterpart_id(server.1));
            if self
                .site
                .state()
                .inventory()
                .server(counterpart_id(server.1))
                .is_some()
                || self
                    .source
                    .state()
                    .sites()
                    .taken_over_by(server.1)
                    .is_some()
            {
                self.note_deletion_at_site(server);
            }
        } else if self
            .judge
            .taken_by_site
            .remove(&counterpart_id(server.1))
            .is_some()
            || self
                .source
                .state()
                .sites()
                .taken_over_by(counterpart_id(server.1))
                .is_some()
        {
            self.set_desired_power(
                (Side::Source, counterpart_id(server.1)),
                DesiredPower::Unknown,
            );
        }
    }

    fn bar_at_site(&mut self, id: ServerId) {
        if !self.judge.kept_by_site.contains(&id) {
            self.judge.barred_at_site.insert(id);
        }
    }

    /// The cluster deletes the servers of a customer who is being removed.
    pub(super) fn on_deletion_started(&mut self, server: ServerKey) {
        if self.is_of_removed_customer(server) {
            self.note_deletion(server);
        }
    }

    fn servers_of(&self, customer: &str) -> Vec<ServerId> {
        self.source
            .state()
            .inventory()
            .servers()
            .filter(|server| server.profile.customer == customer)
            .map(|server| server.id)
            .collect()
    }

    pub(in crate::servers::sequences) fn note_suspension(
        &mut self,
        customer: &str,
        is_suspended: bool,
    ) {
        let was_suspended = match is_suspended {
            true => !self.judge.suspended.insert(customer.to_owned()),
            false => self.judge.suspended.remove(customer),
        };
        let changed = if was_suspended == is_suspended {
            Vec::new()
        } else {
            self.servers_of(customer)
        };
        for id in changed {
            self.judge
                .desired_powers
                .entry((Side::Source, id))
                .and_modify(|(_, since)| *since = self.now);
            self.note_change((Side::Source, id));
            if is_suspended {
                self.bar_at_site(counterpart_id(id));
            } else if !self.is_deleted((Side::Source, id)) {
                self.judge.barred_at_site.remove(&counterpart_id(id));
                self.judge.of_removed_customers.remove(&(Side::Source, id));
            }
        }
    }

    pub(in crate::servers::sequences) fn note_removal_of_customer(&mut self, customer: &str) {
        self.note_suspension(customer, true);
        let state = self.source.state();
        let of_points = state
            .inventory()
            .points()
            .filter(|point| point.profile.customer == customer)
            .map(|point| point.server);
        let of_tasks = state
            .inventory()
            .tasks()
            .filter_map(|task| task.subject.as_ref())
            .filter(|subject| subject.customer == customer);
        let former = of_points
            .chain(of_tasks.map(|subject| subject.id))
            .filter(|id| state.inventory().server(*id).is_none());
        for id in [self.servers_of(customer), former.collect()].concat() {
            self.judge.of_removed_customers.insert((Side::Source, id));
            self.give_up_with_server((Side::Source, id), true);
        }
    }

    pub(in crate::servers::sequences) fn record_change_of_customer(&mut self, id: ServerId) {
        self.set_desired_power((Side::Source, id), DesiredPower::Unknown);
        self.judge
            .desired_powers
            .remove(&(Side::Site, counterpart_id(id)));
        self.judge.barred_at_site.remove(&counterpart_id(id));
        self.judge.of_removed_customers.remove(&(Side::Source, id));
        let customer = self
            .server((Side::Source, id))
            .map(|server| server.profile.customer.as_str());
        if customer
            .and_then(|customer| self.source.model.accounts().suspension(customer))
            .is_some_and(|suspension| suspension.is_removed)
        {
            self.judge.of_removed_customers.insert((Side::Source, id));
        }
    }

    pub(in crate::servers::sequences) fn note_takeover_at_site(&mut self, id: ServerId) {
        self.judge.deleted.remove(&(Side::Site, id));
        self.judge.kept_by_site.remove(&id);
        self.note_twin_at_site(id);
        self.set_desired_power((Side::Site, id), DesiredPower::On);
    }

    /// Once a pairing has ended, the site's servers are its own.
    pub(in crate::servers::sequences) fn record_pairing_change(&mut self) {
        if self.is_paired() {
            return;
        }
        self.judge.barred_at_site.clear();
        self.judge.taken_by_site.clear();
        for id in Vec::from_iter(
            self.site
                .state()
                .inventory()
                .servers()
                .map(|server| server.id),
        ) {
            if self.site.state().sites().source_server(id).is_none() {
                self.judge.kept_by_site.insert(id);
            }
            self.give_own_trunk((Side::Site, id));
            self.judge.desired_powers.remove(&(Side::Site, id));
            self.judge
                .desired_powers
                .remove(&(Side::Source, counterpart_id(id)));
        }
    }

    pub(super) fn update_desired_power_after(&mut self, side: Side, task: &Task, id: ServerId) {
        if side == Side::Site
            && matches!(task.work, TaskKind::Restore { of, .. } if of == id)
            && self.is_paired()
        {
            self.judge
                .taken_by_site
                .insert(counterpart_id(id), self.now);
            let twins = self
                .judge
                .guests
                .iter_mut()
                .filter(|((side, _, server), _)| {
                    (*side, *server) == (Side::Source, counterpart_id(id))
                });
            for (_, exemption) in twins {
                *exemption = Some(Exemption::SiteUnheard);
            }
        } else if task.is_failback() {
            self.judge.taken_by_site.remove(&id);
            let desired_power = self.desired_power_of((Side::Site, counterpart_id(id)));
            self.set_desired_power((side, id), desired_power);
            self.judge
                .desired_powers
                .remove(&(Side::Site, counterpart_id(id)));
        } else if task.work == TaskKind::Delete && task.result_of(Step::Stop).is_none() {
            // The command and the alert both ask for this, since the server may still run on that
            // host.
            self.power_off_if_cut_off(side, task.at.host);
        }
    }

    fn power_off_if_cut_off(&mut self, side: Side, host: HostId) {
        if !self.cluster(side).is_following_leader(host) {
            self.set_power(side, host, Power::Off);
        }
    }

    /// Whether the source has spoken to the site since a server of the source last changed.
    pub(super) fn site_could_know(&self, id: ServerId) -> bool {
        self.judge
            .changed_at
            .get(&id)
            .is_none_or(|at| *at < self.link.poll_times.0)
    }

    /// Whether source and site have had the time to agree after `since`.
    pub(super) fn has_heard_site_since(&self, since: Duration) -> bool {
        let led_since = self
            .source
            .machines
            .values()
            .filter_map(|machine| machine.in_majority_since)
            .min();
        self.link
            .up_since
            .zip(led_since)
            .is_some_and(|(up, in_majority_since)| {
                up.max(in_majority_since).max(since) + AGREE_WITHIN <= self.now
            })
    }

    /// Whether a host could know at time `at` of a takeover that the site made at time `since`.
    pub(super) fn could_know_of_takeover(
        &self,
        host: HostId,
        since: Duration,
        at: Duration,
    ) -> bool {
        let (Some(machine), Some(up)) = (self.source.machines.get(&host), self.link.up_since)
        else {
            return false;
        };
        let has_asked = since.max(up) < machine.booted_at
            && machine.booted_at <= at
            && machine.connected_since <= machine.booted_at;
        machine.is_connected()
            && (has_asked
                || machine.in_majority_since.is_some_and(|in_majority_since| {
                    in_majority_since.max(up).max(since) + AGREE_WITHIN <= at
                }))
    }

    pub(in crate::servers::sequences) fn check_takeover_of_all(
        &mut self,
        id: ServerId,
        present: &[ServerId],
    ) {
        let server = (Side::Source, counterpart_id(id));
        let was_at_site = self
            .source
            .state()
            .sites()
            .taken_over_by(server.1)
            .is_some();
        let is_off =
            self.desired_power_of(server) == DesiredPower::Off || self.is_suspended(server);
        let is_up_to_site = was_at_site && !self.is_suspended(server);
        if is_off {
            self.record_violation_unless_exempt(
                Check::SiteStartsOff,
                &[
                    (!self.site_could_know(server.1), Exemption::SiteUnheard),
                    (is_up_to_site, Exemption::AtSite),
                ],
                format!("the site starts {}", self.name((Side::Site, id))),
            );
        }
        if !is_off || is_up_to_site {
            self.check_addresses_at_site(id, present);
        }
    }

    /// Follows which servers run, and judges each start.
    pub(super) fn watch_starts(&mut self) {
        self.record_volume_contents();
        let engines_of = |side| {
            self.cluster(side)
                .site
                .engines
                .iter()
                .map(move |(host, engine)| (side, *host, engine))
        };
        let guests = Side::BOTH.into_iter().flat_map(engines_of);
        let guests = guests
            .flat_map(|(side, host, engine)| engine.guests.keys().map(move |id| (side, host, *id)));
        let guests = Vec::from_iter(guests);
        self.judge.guests.retain(|guest, _| guests.contains(guest));
        for guest in guests {
            if !self.judge.guests.contains_key(&guest) {
                let exemption = self.judge_start(guest);
                self.judge.guests.insert(guest, exemption);
            }
        }
    }

    fn judge_start(&mut self, guest: Guest) -> Option<Exemption> {
        let (side, host, id) = guest;
        let machine = self.cluster(side).machines.get(&host)?;
        let server = (side, id);
        // The engine service starts only servers that no other host has, so this exempts no
        // duplicate.
        let is_by_service = machine.is_crashed;
        let has_waited = machine.is_confirmed || machine.booted_at + ALONE_AFTER <= self.now;
        let has_waited = has_waited || is_by_service;
        let knows_of_removal = self
            .cluster(side)
            .site
            .external_requests
            .removed
            .contains(&host)
            && machine.connected_since + MAX_START_IN_FLIGHT <= self.now;
        let is_alone = has_waited
            && !knows_of_removal
            && machine
                .in_majority_since
                .is_none_or(|since| self.now < since + MAX_START_IN_FLIGHT);
        let since = self
            .judge
            .desired_powers
            .get(&server)
            .map_or(self.now, |(_, since)| *since);
        let is_off =
            self.desired_power_of(server) == DesiredPower::Off || self.is_suspended(server);
        let taken_at = if side == Side::Source {
            self.judge.taken_by_site.get(&id).copied()
        } else {
            None
        };
        let definition = self
            .cluster(side)
            .site
            .engines
            .get(&host)?
            .definitions
            .get(&id)?;
        let detail = format!("{}h{host} starts {}", side.prefix(), definition.name);
        let is_moved = self
            .state(side)
            .inventory()
            .open_tasks()
            .any(|task| task.server() == Some(id) && task.is_live());
        if let Some(since) = taken_at {
            let is_unheard = !self.could_know_of_takeover(host, since, self.now);
            let exemptions = [
                (is_unheard, Exemption::SiteUnheard),
                (is_moved, Exemption::LiveMove),
            ];
            self.record_violation_unless_exempt(
                Check::StartedBesideSite,
                &exemptions,
                detail.clone(),
            );
        }
        if is_off {
            let exemptions = [
                (
                    self.now <= since + MAX_START_IN_FLIGHT,
                    Exemption::StartInFlight,
                ),
                (is_alone, Exemption::Alone),
                (is_moved, Exemption::LiveMove),
            ];
            self.record_violation_unless_exempt(Check::StartedByItself, &exemptions, detail);
        }
        (is_alone && !is_by_service)
            .then_some(Exemption::Alone)
            .or(taken_at.map(|_| Exemption::SiteUnheard))
    }

    pub(super) fn check_power(&mut self) {
        let has_agreed = self.has_agreed_with_site();
        for (side, host, id) in Vec::from_iter(self.judge.guests.keys().copied()) {
            let cluster = self.cluster(side);
            let server = (side, id);
            let is_reached = cluster.is_following_leader(host)
                || cluster.site.external_requests.removed.contains(&host);
            let is_elsewhere = match side {
                Side::Source => self.judge.taken_by_site.contains_key(&id),
                Side::Site => self.judge.barred_at_site.contains(&id),
            };
            let is_off =
                self.desired_power_of(server) == DesiredPower::Off || self.is_suspended(server);
            let is_on_own_host = self
                .server(server)
                .is_some_and(|server| server.place.host == host);
            if is_off || !is_on_own_host || is_elsewhere {
                let exemptions = [
                    (!is_reached, Exemption::HostAway),
                    (
                        !is_off && is_on_own_host && !has_agreed,
                        Exemption::SiteUnheard,
                    ),
                    (self.has_open_task(server), Exemption::TaskOpen),
                ];
                let detail = format!("{}{} runs on h{host}", side.prefix(), self.name(server));
                self.record_violation_unless_exempt(Check::RunsOn, &exemptions, detail);
            }
        }
        for side in Side::BOTH {
            for server in Vec::from_iter(self.state(side).inventory().servers().cloned()) {
                self.check_running(side, &server);
            }
        }
    }

    fn has_agreed_with_site(&self) -> bool {
        self.has_heard_site_since(
            self.last_entry_at
                .min(self.now.saturating_sub(AGREE_WITHIN)),
        )
    }

    fn check_running(&mut self, side: Side, server: &Server) {
        let key = (side, server.id);
        let cluster = self.cluster(side);
        if self.is_suspended(key)
            || (side == Side::Site && self.judge.barred_at_site.contains(&server.id))
        {
            return;
        }
        let is_at_site = self
            .site
            .state()
            .inventory()
            .server(counterpart_id(server.id))
            .is_some()
            || self
                .source
                .state()
                .sites()
                .taken_over_by(server.id)
                .is_some();
        let unsettled = [
            (side == Side::Source && is_at_site, Exemption::AtSite),
            (
                !cluster.is_following_leader(server.place.host),
                Exemption::HostAway,
            ),
            (self.has_open_task(key), Exemption::TaskOpen),
            (
                side == Side::Site && self.is_paired() && !self.has_agreed_with_site(),
                Exemption::SiteUnheard,
            ),
        ];
        let runs = cluster
            .site
            .engines
            .get(&server.place.host)
            .is_some_and(|engine| engine.is_plugged_in(server.id, self.now));
        match self.desired_power_of(key) {
            DesiredPower::Unknown => {
                self.note_exemption(
                    if runs { Check::RunsOn } else { Check::StaysOff },
                    Exemption::DesiredPowerUnknown,
                );
                if unsettled.iter().all(|(applies, _)| !applies) {
                    self.desire_current_power(key, server.is_on);
                }
            }
            DesiredPower::On if !runs => {
                let faults = [
                    (
                        self.waits_for_ceph(side, &server.place),
                        Exemption::CephStalled,
                    ),
                    (
                        self.volume_contents(key, server.place.host).is_none(),
                        Exemption::NoVolume,
                    ),
                ];
                let detail = format!("{}{} does not run", side.prefix(), server.profile.name);
                self.record_violation_unless_exempt(
                    Check::StaysOff,
                    &[unsettled.as_slice(), &faults].concat(),
                    detail,
                );
            }
            DesiredPower::On | DesiredPower::Off => {}
        }
    }

    fn desire_current_power(&mut self, server: ServerKey, is_on: bool) {
        let at_source = (Side::Source, counterpart_id(server.1));
        // Only the source can end a stop that it has caused, once the clusters are paired again.
        let is_stopped_by_source = self
            .site
            .state()
            .sites()
            .reported_state_of(server.1)
            .is_some_and(|reported| reported.is_stopped_here);
        if server.0 == Side::Source
            || !(is_stopped_by_source || self.is_suspended(at_source) || self.is_deleted(at_source))
        {
            self.judge.desired_powers.insert(
                server,
                (
                    if is_on {
                        DesiredPower::On
                    } else {
                        DesiredPower::Off
                    },
                    self.now,
                ),
            );
            self.note_change(server);
        }
    }

    pub(super) fn has_open_task(&self, key: ServerKey) -> bool {
        let (side, id) = key;
        let is_returning = side == Side::Site
            && self
                .site
                .state()
                .sites()
                .source_server(id)
                .is_some_and(|server| server.returning.is_some());
        is_returning
            || self
                .state(side)
                .inventory()
                .open_tasks()
                .any(|task| task.server() == Some(id))
    }
}
