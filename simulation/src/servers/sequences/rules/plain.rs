//! Rule 9: no worse than plain LXC. A server whose host, pool and path to the phones are healthy
//! answers, and loses no write.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::HostFault;
use log_format::ids::{HostId, ServerId};
use projections::inventory::{Server, Task};

use super::{DesiredPower, Guest};
use crate::servers::engine::HOST_WAIT;
use crate::servers::phones::{Freeze, PathFault};
use crate::servers::sequences::cluster::Power;
use crate::servers::sequences::world::{AFTERMATH, Side, World};
use crate::servers::sequences::{Check, Exemption};

/// How long a host listens before it reconnects a server, plus a margin.
const REOPENS_WITHIN: Duration = Duration::from_secs(5);
/// How long hosts need a majority to test the path of their claims, and to let the gateway fence a
/// server.
const ARMS_WITHIN: Duration = Duration::from_secs(15);
/// How long a new agent whose probes are dropped takes to report that its uplink works.
const UPLINK_KNOWN_WITHIN: Duration = Duration::from_secs(15);

/// What the judge knows of the hosts' paths to the phones.
#[derive(Default)]
pub(in crate::servers::sequences) struct Paths {
    pub(in crate::servers::sequences) is_judged: bool,
    /// Whether this is the control run, in which no host runs a fence agent.
    pub(in crate::servers::sequences) is_without_agents: bool,
    /// Since when the network has a router that is to fence its servers.
    pub(in crate::servers::sequences) gateway_since: Option<Duration>,
    /// Since when each host has power, its pools, and a path to the phones.
    healthy_since: BTreeMap<HostId, Duration>,
    /// Since when the whole cluster is without a fault.
    calm_since: Option<Duration>,
    /// Since when each running server has been on its host, and whether its gateway must fence it
    /// by now.
    placements: BTreeMap<(HostId, ServerId), (Duration, bool)>,
    /// When the switch was last split, and when each host's bridge was last intact.
    split_at: Option<Duration>,
    unfiltered_at: BTreeMap<HostId, Duration>,
    /// Since when each host has been healthy, has followed the leader, and has had a server that
    /// phones reach.
    serving_since: BTreeMap<HostId, Duration>,
    /// The servers that have just hung, and that their standbys must find silent.
    pub(in crate::servers::sequences) hung: Vec<ServerId>,
}

impl World {
    pub(in crate::servers::sequences) fn exempt_guest(
        &mut self,
        guest: Guest,
        exemption: Exemption,
    ) {
        self.judge.guests.insert(guest, Some(exemption));
    }

    /// Whether hosts cannot receive each other's claims, or could not a moment ago.
    pub(super) fn is_split(&self) -> bool {
        self.judge
            .plain
            .split_at
            .is_some_and(|at| self.now <= at + Duration::from_secs(1))
    }

    fn update_paths(&mut self) {
        let cluster = &self.source;
        let now = self.now;
        let paths = &mut self.judge.plain;
        let phones = &cluster.site.phones;
        for (host, machine) in &cluster.machines {
            let is_filtered = phones.has_fault(*host, PathFault::Filtered);
            match machine.power == Power::On
                && machine.faults.is_empty()
                && phones.reaches_router(*host, now)
                && !is_filtered
                && !phones.frozen.contains_key(host)
            {
                true => drop(paths.healthy_since.entry(*host).or_insert(now)),
                false => drop(paths.healthy_since.remove(host)),
            }
            let has_server = cluster
                .site
                .engines
                .get(host)
                .is_some_and(|engine| engine.has_server_on_network(now));
            if has_server
                && cluster.is_following_leader(*host)
                && paths.healthy_since.contains_key(host)
            {
                paths.serving_since.entry(*host).or_insert(now);
            } else {
                paths.serving_since.remove(host);
            }
            // Only a host that follows the leader can report its filter.
            if !is_filtered || !cluster.is_following_leader(*host) {
                paths.unfiltered_at.insert(*host, now);
            }
        }
        paths.split_at = phones
            .path_faults
            .values()
            .any(|path_fault| *path_fault == PathFault::Split)
            .then_some(now)
            .or(paths.split_at);
        let members = cluster.members();
        let is_calm = phones.path_faults.is_empty()
            && members.len() >= 3
            && members.iter().all(|host| {
                cluster.is_following_leader(*host) && paths.healthy_since.contains_key(host)
            });
        paths.calm_since = is_calm.then(|| paths.calm_since.unwrap_or(now));
        // The hosts go back to the majority's lease while their test fails, and a majority knows
        // that.
        let is_tested = phones.router_back_at <= now
            && phones.path_faults.values().all(|path_fault| {
                !matches!(path_fault, PathFault::Split | PathFault::ProbesDropped)
            });
        let placement = |(_, host, id): &Guest| {
            let (since, was_due) = paths
                .placements
                .get(&(*host, *id))
                .copied()
                .unwrap_or((now, false));
            let server = cluster
                .state()
                .inventory()
                .server(*id)
                .filter(|server| !server.profile.nics.is_empty());
            let is_leased =
                server.is_some_and(|server| cluster.state().failover().is_leased(server));
            let since = if is_leased { since } else { now };
            let ready_since = paths
                .calm_since
                .zip(paths.gateway_since)
                .map(|(calm, gateway_set_at)| calm.max(gateway_set_at).max(since));
            let is_fencing_possible = is_tested
                && paths.gateway_since.is_some()
                && members.len() >= 3
                && paths.healthy_since.contains_key(host);
            let is_due = ready_since.is_some_and(|ready_since| ready_since + ARMS_WITHIN <= now);
            // Without the gateway's answers no agent opens a lease that has ended.
            let may_stay_due = is_leased && !phones.has_fault(*host, PathFault::ProbesDropped);
            (
                (*host, *id),
                (
                    since,
                    is_due
                        || (was_due
                            && (is_fencing_possible || !cluster.is_following_leader(*host))
                            && may_stay_due),
                ),
            )
        };
        paths.placements = self
            .judge
            .guests
            .keys()
            .filter(|guest| guest.0 == Side::Source)
            .map(placement)
            .collect();
    }

    fn is_host_healthy(&self, host: HostId) -> bool {
        self.judge
            .plain
            .healthy_since
            .get(&host)
            .is_some_and(|since| *since + REOPENS_WITHIN <= self.now)
    }

    fn must_be_fenced(&self, host: HostId, id: ServerId) -> bool {
        self.judge
            .plain
            .placements
            .get(&(host, id))
            .is_some_and(|(_, is_due)| *is_due)
    }

    pub(super) fn check_no_worse_than_plain(&mut self) {
        if !self.judge.plain.is_judged {
            return;
        }
        self.update_paths();
        self.check_uplinks();
        let is_unplugged = |(host, id): &&(HostId, ServerId)| {
            let belongs_here = self
                .source
                .state()
                .inventory()
                .server(*id)
                .is_some_and(|server| server.place.host == *host && server.is_on);
            let engine = self.source.site.engines.get(host);
            belongs_here
                && self.is_host_healthy(*host)
                && engine.is_some_and(|engine| !engine.is_plugged_in(*id, self.now))
        };
        // The first claim that passes ends the lease, and the host then listens as after any fault.
        let was_split = self
            .judge
            .plain
            .split_at
            .is_some_and(|at| self.now < at + REOPENS_WITHIN);
        for (host, id) in Vec::from_iter(
            self.judge
                .plain
                .placements
                .keys()
                .filter(is_unplugged)
                .copied(),
        ) {
            let state = self.source.state();
            let is_asked_for = |task: &Task| {
                task.server() == Some(id)
                    && task.controls_start_and_stop()
                    && !state.failover().yields_to_source(task)
            };
            let exemptions = [
                (
                    state.inventory().open_tasks().any(is_asked_for),
                    Exemption::TaskOpen,
                ),
                (!self.must_be_fenced(host, id), Exemption::MajorityLease),
                (was_split, Exemption::SplitSwitch),
            ];
            let detail = format!(
                "{} is unplugged on h{host}, where phones could reach it",
                self.name((Side::Source, id))
            );
            self.record_violation_unless_exempt(Check::WorseThanPlain, &exemptions, detail);
        }
    }

    fn check_uplinks(&mut self) {
        let is_falsely_reported = |(host, since): &(&HostId, &Duration)| {
            let mut faults = self.source.state().inventory().faults_of(**host);
            **since + UPLINK_KNOWN_WITHIN <= self.now
                && faults.any(|(fault, _)| matches!(fault, HostFault::Uplink(_)))
        };
        if let Some((host, _)) = self
            .judge
            .plain
            .serving_since
            .iter()
            .find(is_falsely_reported)
        {
            self.record_violation(
                Check::FalseOutage,
                format!("h{host} is said to have lost its uplink, and serves phones"),
            );
        }
    }

    /// The telephone systems of a host whose standbys have had the time to check them by SIP.
    pub(in crate::servers::sequences) fn servers_that_standbys_know(
        &self,
        host: HostId,
    ) -> impl Iterator<Item = ServerId> {
        let state = self.source.state();
        let is_settled = self.last_fault_at + AFTERMATH <= self.now
            && self.last_entry_at + ARMS_WITHIN <= self.now;
        let is_known = move |server: &&Server| {
            is_settled
                && self.judge.plain.calm_since.is_some()
                && state.servers().is_telephone_system(server)
                && self.must_be_fenced(host, server.id)
                // Only a server with a lease has the classifier that finds it mute.
                && self.source.site.engines.get(&host).is_some_and(|engine| engine.gates.contains_key(&server.id))
        };
        state
            .inventory()
            .servers_at(host)
            .filter(is_known)
            .map(|server| server.id)
    }

    pub(super) fn check_hung_servers(&mut self) {
        for id in std::mem::take(&mut self.judge.plain.hung) {
            if self.source.state().networks().is_answering(id) {
                let name = self.name((Side::Source, id));
                self.record_violation(
                    Check::HungServerKept,
                    format!("{name} hangs, and counts as answering"),
                );
            }
        }
    }

    /// Checks that a server which serves its phones does not fail over, even if neither an agent
    /// nor an answer to its standby shows that it is alive.
    pub(super) fn check_failover_from_frozen_agent(&mut self, task: &Task, id: ServerId) {
        let site = &self.source.site;
        let from = task.at.host;
        let serves = site.phones.frozen.get(&from) == Some(&Freeze::Agent)
            && site.phones.reaches_router(from, self.now)
            && site.engines.get(&from).is_some_and(|engine| {
                engine.gates.contains_key(&id) && engine.is_plugged_in(id, self.now)
            });
        if serves && task.is_failover() && self.source.state().failover().is_gateway_fence_armed(id)
        {
            let was_split = self
                .judge
                .plain
                .split_at
                .is_some_and(|at| self.now < at + REOPENS_WITHIN);
            let detail = format!(
                "{} fails over from h{from}, where it serves",
                self.name((Side::Source, id))
            );
            self.record_violation_unless_exempt(
                Check::NeedlessFailover,
                &[(was_split, Exemption::SplitSwitch)],
                detail,
            );
        }
    }

    /// Judges a failover that has given a server older data on another host.
    pub(super) fn check_failover(&mut self, task: &Task, id: ServerId) {
        if !self.judge.plain.is_judged || !task.is_failover() {
            return;
        }
        let Some(to) = task.work.target() else {
            return;
        };
        let from = task.at.host;
        let name = self.name((Side::Source, id));
        if self
            .judge
            .plain
            .unfiltered_at
            .get(&to.host)
            .is_some_and(|at| *at + AFTERMATH < self.now)
        {
            let is_usable = |host: &HostId| {
                self.source.is_following_leader(*host) && self.is_host_healthy(*host)
            };
            let exemptions = [(
                !self.source.members().iter().any(is_usable),
                Exemption::HostAway,
            )];
            let detail = format!("{name} fails over to h{}, which no phone reaches", to.host);
            self.record_violation_unless_exempt(Check::FailoverToNowhere, &exemptions, detail);
        }
        let has_run = self.judge.plain.placements.contains_key(&(from, id));
        let is_back = self.source.machine_matches(from, |machine| {
            machine
                .in_majority_since
                .is_some_and(|since| since + REOPENS_WITHIN <= self.now)
        });
        if self.is_host_healthy(from) && (has_run || is_back) {
            let exemptions = [
                (
                    !is_back && !self.must_be_fenced(from, id),
                    Exemption::MajorityLease,
                ),
                (!is_back && self.is_split(), Exemption::SplitSwitch),
            ];
            self.record_violation_unless_exempt(
                Check::NeedlessFailover,
                &exemptions,
                format!("{name} fails over from h{from}, which serves it"),
            );
        }
    }

    /// Checks that a host on which Palisade does not start runs the servers that no other host
    /// could have.
    pub(super) fn check_boots(&mut self) {
        let is_due = |server: &&Server| {
            let host = server.place.host;
            let state = self.source.state_at(server.place.host);
            let has_waited = self.source.machine_matches(host, |machine| {
                machine.is_crashed && machine.booted_at + HOST_WAIT < self.now
            });
            let is_sent = state.sites().all().any(|site| {
                state
                    .sites()
                    .servers_sent_to(&site.site.name)
                    .contains(&server.id)
            });
            let is_sole = state.inventory().server(server.id).is_some_and(|known| {
                known.is_on
                    && known.is_reconciled
                    && known.place.host == host
                    && !state.failover().is_leased(known)
                    && !is_sent
            });
            let is_busy = state
                .inventory()
                .open_tasks()
                .any(|task| task.server() == Some(server.id));
            has_waited
                && is_sole
                && !is_busy
                && self.is_host_healthy(host)
                && self.desired_power_of((Side::Source, server.id)) == DesiredPower::On
        };
        let is_off = |server: &&Server| {
            !self
                .judge
                .guests
                .contains_key(&(Side::Source, server.place.host, server.id))
        };
        let off = self
            .source
            .state()
            .inventory()
            .servers()
            .filter(is_due)
            .find(is_off);
        if let Some(detail) =
            off.map(|server| format!("{} does not boot without Palisade", server.profile.name))
        {
            self.record_violation(Check::WorseThanPlain, detail);
        }
    }
}
