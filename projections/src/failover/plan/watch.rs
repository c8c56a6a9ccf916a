//! What a host orders its fence agent to do, and which of the agent's findings it reports to the
//! cluster. This module does no IO, and its times are those of the machine's boot clock. See
//! docs/internals/fencing.md.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use engine_protocol::fencing::{
    FenceKey, Findings, MAX_PROBED_NETWORKS, MAX_WATCHED_SERVERS, Orders, ProbedNetwork, SipTarget,
    WatchMode, WatchedServer,
};
use ipnet::IpNet;
use log_format::event::{
    Condition, FenceStageSet, GuestPath, HealthCheckSetting, HostFault, LeftoverKind, Mac, Output,
    ServerNetwork, Step, TaskKind,
};
use log_format::ids::{Epoch, HostId, TaskId};

use crate::failover::Failover;
use crate::inventory::{FencingReport, Report, Server, Task};
use crate::networks::{Networks, ProbeVerdict};

/// After this long without a ping, a standby probes the servers of a host. The time can be short,
/// since probing is harmless.
pub const SUSPECT_AFTER: Duration = Duration::from_millis(1_200);
/// After this long without a ping, the leader considers a host dead if its servers are silent too.
pub const VANISHED_AFTER: Duration = Duration::from_secs(3);
/// How long a source host that still answers may take to stop its server, before a takeover claims
/// it.
const ORDERLY_STOP: Duration = Duration::from_secs(8);

/// The state that one host's process keeps for its fence agent.
#[derive(Debug, Clone)]
pub struct Watch {
    host: HostId,
    /// When this process first saw each takeover to this host waiting for the source host.
    waiting: BTreeMap<TaskId, Duration>,
    /// The agent's last verdict about each network of the orders, by name.
    verdicts: BTreeMap<String, ProbeVerdict>,
}

impl Watch {
    pub const fn new(host: HostId) -> Self {
        Self {
            host,
            waiting: BTreeMap::new(),
            verdicts: BTreeMap::new(),
        }
    }

    /// The orders for the fence agent, without their key. `overdue_hosts` lists the hosts whose
    /// pings are overdue.
    pub fn orders(
        &mut self,
        failover: Failover<'_>,
        overdue_hosts: &[HostId],
        now: Duration,
    ) -> Orders {
        let is_own = |task: &&Task| {
            task.ends_lease() && task.work.target().is_some_and(|to| to.host == self.host)
        };
        let takeovers = Vec::from_iter(failover.inventory().open_tasks().filter(is_own));
        let since = |task: &&Task| (task.id, self.waiting.get(&task.id).copied().unwrap_or(now));
        self.waiting = takeovers.iter().map(since).collect();
        let is_suspect = |host: &HostId| {
            overdue_hosts.contains(host) || failover.inventory().down_since(*host).is_some()
        };
        let mut watched = BTreeMap::new();
        let suspects = failover
            .inventory()
            .engine_hosts()
            .filter(|host| *host != self.host)
            .filter(is_suspect);
        let servers_to_probe = suspects.flat_map(|host| failover.inventory().servers_at(host));
        let servers_to_probe = servers_to_probe
            .filter(|server| server.is_on && self.is_standby_for(failover, server))
            .map(|server| (server, WatchMode::Ask));
        let servers_to_claim = takeovers.iter().filter_map(|task| {
            let has_waited = self
                .waiting
                .get(&task.id)
                .is_some_and(|since| *since + ORDERLY_STOP <= now);
            let mode = match task.step() {
                Some(Step::Stop) if failover.yields_to_source(task) => WatchMode::ClaimIfSilent,
                Some(Step::Stop) if !has_waited && !is_suspect(&task.at.host) => WatchMode::Ask,
                _ => WatchMode::Claim,
            };
            Some((failover.inventory().server(task.server()?)?, mode))
        });
        for (server, mode) in servers_to_probe
            .chain(servers_to_claim)
            .filter(|(server, _)| failover.networks().gateway_fence(server.id).is_some())
        {
            let order = order_for(
                failover,
                server,
                server.place.host,
                failover.settled_epoch(server),
                mode,
            );
            watched.extend(order.map(|order| (server.id, order)));
        }
        let watched = watched
            .into_values()
            .chain(self.orders_for_replaced_servers(failover))
            .take(MAX_WATCHED_SERVERS)
            .collect();
        let networks = self.networks_to_probe(failover);
        self.verdicts
            .retain(|name, _| networks.iter().any(|network| network.name == *name));
        let sip_targets = self.sip_targets(failover);
        Orders {
            host: self.host,
            key: FenceKey::default(),
            networks,
            watched,
            sip_targets,
        }
    }

    /// The servers to probe with SIP. Only those that are known to speak SIP are probed.
    fn sip_targets(&self, failover: Failover<'_>) -> Vec<SipTarget> {
        let target = |server: &Server| {
            let fence = failover.networks().gateway_fence(server.id)?;
            let port = match failover.inventory().required_check(server)? {
                HealthCheckSetting::Sip(port) => port,
                HealthCheckSetting::Auto
                | HealthCheckSetting::Off
                | HealthCheckSetting::Command(_) => failover.inventory().sip_port(server.id)?,
            };
            self.is_standby_for(failover, server).then(|| SipTarget {
                server: server.id,
                holder: server.place.host,
                network: fence.network.clone(),
                address: SocketAddr::new(fence.address, port),
            })
        };
        let of_others = failover
            .inventory()
            .servers()
            .filter(|server| server.is_on && server.place.host != self.host);
        of_others
            .filter_map(target)
            .take(MAX_WATCHED_SERVERS)
            .collect()
    }

    /// The agent's last verdict about each network, for `uplink_report`.
    pub const fn verdicts(&self) -> &BTreeMap<String, ProbeVerdict> {
        &self.verdicts
    }

    fn record_verdicts(&mut self, findings: &Findings) {
        for (name, path) in &findings.paths {
            let verdict = match path.gateway {
                Some(_) => ProbeVerdict::Answered,
                None if findings.outvoted.contains(name) => ProbeVerdict::Outvoted,
                None => ProbeVerdict::Lost,
            };
            self.verdicts.insert(name.clone(), verdict);
        }
    }

    fn is_standby_for(&self, failover: Failover<'_>, server: &Server) -> bool {
        failover.networks().gateway_fence(server.id).is_some()
            && failover.standbys(server).any(|host| host == self.host)
    }

    /// The servers that this host has taken over and still claims. The claims continue until the
    /// former host has stopped its instance, so that an overlap ends as soon as any frame passes.
    fn orders_for_replaced_servers<'a>(
        &'a self,
        failover: Failover<'a>,
    ) -> impl Iterator<Item = WatchedServer> {
        failover
            .inventory()
            .leftovers()
            .filter_map(move |(leftover, task)| {
                let (LeftoverKind::Diverged(epoch, _) | LeftoverKind::Attachment(epoch)) =
                    leftover.remains
                else {
                    return None;
                };
                #[cfg(bug = "overlap_lasts")]
                if log_format::planted::is_on("overlap_lasts") {
                    return None;
                }
                // The state forgets old tasks, and a host may be away for longer.
                let is_takeover = failover.inventory().task(task?).is_none_or(|task| {
                    matches!(task.work, TaskKind::Takeover { .. }) && task.at == leftover.place
                });
                let server = failover
                    .inventory()
                    .server(leftover.server)
                    .filter(|server| is_takeover && server.place.host != leftover.place.host)?;
                let is_concerned =
                    server.place.host == self.host || self.is_standby_for(failover, server);
                (is_concerned && leftover.place.host != self.host).then_some(())?;
                order_for(
                    failover,
                    server,
                    leftover.place.host,
                    epoch,
                    WatchMode::Replace,
                )
            })
    }

    /// The networks to probe, those with servers first.
    fn networks_to_probe(&self, failover: Failover<'_>) -> Vec<ProbedNetwork> {
        let fenced = BTreeSet::from_iter(failover.fenced_networks());
        let is_wanted = |network: &&ServerNetwork| {
            failover.networks().is_probed(network) || fenced.contains(network.name.as_str())
        };
        let mut networks = Vec::from_iter(failover.networks().all().filter(is_wanted));
        networks.sort_by_cached_key(|network| {
            (
                !fenced.contains(network.name.as_str()),
                failover.networks().servers_on(network).next().is_none(),
            )
        });
        let is_expected = |host: &HostId, network: &ServerNetwork| {
            *host != self.host
                && !failover.inventory().is_away(*host)
                && failover.inventory().capabilities_of(*host).is_ok()
                && failover
                    .networks()
                    .path_of(*host, &network.name)
                    .is_some_and(|path| path.gateway.is_some())
        };
        let probed = |network: &ServerNetwork| {
            let used = failover
                .networks()
                .servers_on(network)
                .flat_map(|server| server.profile.addresses())
                .map(|address| address.address);
            let free = network
                .range
                .hosts()
                .filter(|address| *address != network.gateway)
                .take(1);
            let guest = used
                .chain(free)
                .find(|address| network.range.contains(address))?;
            Some(ProbedNetwork {
                name: network.name.clone(),
                bridge: network.bridge.clone(),
                vlan: failover.networks().policy_of(network).vlan,
                gateway: network.gateway,
                guest: IpNet::new(guest, network.range.prefix_len()).ok()?,
                peers: failover
                    .inventory()
                    .engine_hosts()
                    .filter(|host| is_expected(host, network))
                    .collect(),
                is_unshared: !fenced.contains(network.name.as_str())
                    && !failover.networks().is_shared_by_others(self.host, network),
                is_unused: !failover
                    .networks()
                    .servers_on(network)
                    .any(|server| server.is_on && server.place.host == self.host),
            })
        };
        networks
            .into_iter()
            .filter_map(probed)
            .take(MAX_PROBED_NETWORKS)
            .collect()
    }

    /// The reports about the findings for these orders that the log does not record yet.
    pub fn reports(
        &mut self,
        failover: Failover<'_>,
        orders: &Orders,
        findings: &Findings,
        now: Duration,
    ) -> Vec<Report> {
        self.record_verdicts(findings);
        let paths = findings
            .paths
            .iter()
            .filter_map(|(name, path)| self.path_report(failover, name, path));
        let paths = Vec::from_iter(paths.take(Networks::MAX_BRIDGES_REPORTED));
        let statuses = BTreeMap::from_iter(
            findings
                .watch_statuses
                .iter()
                .map(|message| (message.server, message)),
        );
        let watch_status = |server: &Server| {
            let is_asked = |watched_server: &WatchedServer| {
                (watched_server.server, watched_server.holder) == (server.id, server.place.host)
            };
            let status = statuses.get(&server.id).copied()?;
            (orders.watched.iter().any(is_asked) && status.epoch == failover.settled_epoch(server))
                .then_some(status)
        };
        let logged = BTreeMap::from_iter(failover.probe_answers_to(self.host));
        let changed_answer = |server: &Server| {
            let known = logged.get(&server.id).copied();
            let is_down = failover.inventory().down_since(server.place.host).is_some();
            let answer = match watch_status(server) {
                // An answer during a short gap in the pings is not worth a log entry.
                Some(message) => message
                    .answers
                    .filter(|answers| !answers || is_down || known.is_some()),
                // The findings predate the last change of the server's epoch.
                None if statuses.contains_key(&server.id) => known,
                None => None,
            };
            (answer != known).then_some((server.id, server.place.host, answer))
        };
        let ids = BTreeSet::from_iter(statuses.keys().chain(logged.keys()));
        let answers = ids
            .into_iter()
            .filter_map(|id| failover.inventory().server(*id))
            .filter_map(changed_answer);
        let answers = Vec::from_iter(answers.take(FenceStageSet::MAX));
        let lapsed = self.waiting.iter().filter_map(|(id, since)| {
            let task = failover
                .inventory()
                .task(*id)
                .filter(|task| failover.may_proceed_at_lease_end(task))?;
            let server = failover
                .inventory()
                .server(task.server()?)
                .filter(|server| failover.needs_claims(server))?;
            let is_over =
                watch_status(server)?.is_fenced && *since + takeover_wait(failover, server) <= now;
            is_over.then_some(Report::Step {
                task: *id,
                step: Step::Stop,
                failures: 0,
                result: Ok(Output::Lapsed),
            })
        });
        let paths = (!paths.is_empty()).then_some(FencingReport::Paths(paths));
        let answers = (!answers.is_empty()).then_some(FencingReport::Asked(answers));
        answers
            .into_iter()
            .chain(paths)
            .map(Report::Fencing)
            .chain(lapsed)
            .collect()
    }

    /// A host about which the agent has no current finding keeps its state in the log.
    fn path_report(
        &self,
        failover: Failover<'_>,
        network: &str,
        found_path: &GuestPath,
    ) -> Option<(String, GuestPath)> {
        let is_lost = failover.networks().means_uplink_lost(
            failover.networks().network(network)?,
            *self.verdicts.get(network)?,
        );
        // The fault must be reported first. Otherwise the cluster would mistake the loss for a
        // dropped probe, and stop fencing the servers for which this host is a standby.
        if is_lost
            && failover
                .inventory()
                .fault_since(self.host, &HostFault::Uplink(network.to_owned()))
                .is_none()
        {
            return None;
        }
        let known = failover.networks().path_of(self.host, network);
        let mut peers =
            BTreeMap::from_iter(known.iter().flat_map(|known| known.peers.iter().copied()));
        peers.extend(found_path.peers.iter().copied());
        let peers = peers
            .into_iter()
            .filter(|(peer, _)| !failover.inventory().is_removed(*peer))
            .collect();
        let path = GuestPath {
            peers,
            ..found_path.clone()
        };
        (known != Some(&path)).then(|| (network.to_owned(), path))
    }
}

fn order_for(
    failover: Failover<'_>,
    server: &Server,
    holder: HostId,
    epoch: Epoch,
    mode: WatchMode,
) -> Option<WatchedServer> {
    let first_address = || {
        server
            .profile
            .addresses()
            .next()
            .map(|address| (&address.network, address.address))
    };
    let (network, address) = failover
        .networks()
        .gateway_fence(server.id)
        .map(|fence| (&fence.network, fence.address))
        .or_else(first_address)?;
    let is_probed = failover.networks().gateway_fence(server.id).is_some()
        || failover
            .networks()
            .is_probed(failover.networks().network(network)?);
    // A running server keeps its NIC until its host learns of a change, or of the NIC's removal.
    let running_mac = if let Condition::Running(mac) = server.condition.0 {
        mac
    } else {
        None
    };
    let mac = running_mac
        .or(server.profile.nics.first().map(|nic| nic.mac))
        .unwrap_or(Mac([0; 6]));
    is_probed.then(|| WatchedServer {
        server: server.id,
        holder,
        epoch,
        network: network.clone(),
        address,
        mac,
        mode,
    })
}

/// How long the target of a takeover waits from the moment at which it sees the task. The leader
/// often knows sooner that the lease has ended: see [`super::lapses`].
pub fn takeover_wait(failover: Failover<'_>, server: &Server) -> Duration {
    failover
        .wait_after_renewal(server)
        .max(failover.wait_after_stop(server))
}
