//! Maintains the host's routing. An address is announced only while its server runs with a valid
//! lease.

pub(super) mod hooks;
mod pace;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use engine_protocol::{Claim, Routing, RoutingReport};
use log_format::event::Problem;

use self::hooks::Hooks;
use super::{ServerDirs, Service, folder};
use crate::network::filter::PortFiles;
use crate::network::routing::announced::{Announced, Validity};
use crate::network::routing::{self, Kernel, tunnels};
use crate::network::sockets;
use crate::process::since_boot;
use crate::records::{self, held};

/// The file in the service's folder with the last routing.
const FILE: &str = "routing.json";
/// The file in the service's folder with the private keys of the tunnels.
const KEY_FILE: &str = "tunnel-keys.json";
/// How often the service checks whether interfaces or rules have changed.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// How often the service checks whether a server or its lease has started or ended.
const CLAIM_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct Router {
    path: PathBuf,
    /// `None` on a host that has never had anything to route.
    wanted: Mutex<Option<Arc<Routing>>>,
    kernel: Mutex<Kernel>,
    hooks: Mutex<Hooks>,
    /// Why the table for the routing daemon is not up to date.
    announce_problem: Mutex<Option<Problem>>,
}

impl Router {
    pub(super) fn open(server_dirs: &ServerDirs) -> Self {
        let path = server_dirs.directory.join(FILE);
        Self {
            // If a power cut has damaged the record, the host sends the routing again.
            wanted: Mutex::new(records::read(&path).ok().flatten().map(Arc::new)),
            path,
            kernel: Mutex::new(Kernel::new(
                &server_dirs.tag,
                server_dirs.directory.join(KEY_FILE),
            )),
            hooks: Mutex::new(Hooks::new(server_dirs.directory.join(folder::HOOKS))),
            announce_problem: Mutex::default(),
        }
    }

    fn wanted(&self) -> Option<Arc<Routing>> {
        held(&self.wanted).clone()
    }

    /// The server addresses whose packets may pass through this host: the routed ranges, and the
    /// addresses of servers whose forwards this host holds.
    pub(super) fn transit_addresses(&self) -> Vec<ipnet::IpNet> {
        let Some(routing) = self.wanted() else {
            return Vec::new();
        };
        let routed = routing
            .networks
            .iter()
            .filter(|network| network.is_routed)
            .map(|network| network.range);
        routing
            .servers_with_address_here()
            .map(|server| server.outside.address.into())
            .chain(routed)
            .collect()
    }

    /// Stores and applies a routing, and returns a report of its state on this host.
    pub(super) fn set_routing(&self, routing: Routing) -> Result<RoutingReport, Problem> {
        let routing = Arc::new(routing);
        let mut outcome = Ok(());
        if self
            .wanted()
            .map_or(!routing.is_empty(), |stored| stored != routing)
        {
            *held(&self.wanted) = Some(Arc::clone(&routing));
            outcome = records::replace_without_sync(&self.path, &*routing);
        }
        let problem = outcome
            .and(self.reapply())
            .err()
            .or_else(|| held(&self.announce_problem).clone());
        let problem = problem.or_else(|| held(&self.kernel).problem_with_keys());
        let encryption = held(&self.kernel).encryption();
        let (results, missing_hooks, hook_limits) = {
            let hooks = held(&self.hooks);
            (
                hooks.results(),
                routing
                    .hooks
                    .iter()
                    .filter(|name| hooks.find(name).is_err())
                    .cloned()
                    .collect(),
                routing
                    .hooks
                    .iter()
                    .filter_map(|name| Some((name.clone(), hooks.hourly_limit_of(name)?)))
                    .collect(),
            )
        };
        Ok(RoutingReport {
            results,
            missing_hooks,
            hook_limits,
            has_bgp: routing.networks.iter().any(|network| network.is_routed)
                && sockets::has_bgp_session(),
            silent: tunnels::silent_hosts(&routing)?,
            taken_ports: routing::taken_ports(&routing),
            encryption,
            problem: problem.map(|problem| problem.detail),
        })
    }

    /// Applies the routing again after a bridge was made. A failure shows in the answer to the next
    /// `Route`.
    pub(super) fn reapply(&self) -> Result<(), Problem> {
        let mut kernel = held(&self.kernel);
        self.wanted()
            .map_or(Ok(()), |routing| kernel.follow(&routing))
    }

    /// Removes tunnels, routes and rules, once no server runs.
    pub(super) fn remove(&self) -> Result<(), Problem> {
        let Some(last) = self.wanted() else {
            return Ok(());
        };
        let empty_routing = Routing {
            networks: Vec::new(),
            forwarded: Vec::new(),
            ..Routing::clone(&last)
        };
        Announced::default()
            .apply(BTreeMap::new())
            .and(held(&self.kernel).follow(&empty_routing))
    }
}

impl Service {
    pub(super) fn watch_routing(self: &Arc<Self>) {
        loop {
            if self.router.wanted().is_some()
                && let Err(problem) = self.router.reapply().and(self.apply_mtus())
            {
                tracing::debug!("cannot restore tunnels, routes and forwards: {problem}");
            }
            thread::sleep(WATCH_INTERVAL);
        }
    }

    fn apply_mtus(&self) -> Result<(), Problem> {
        let links = routing::links()?;
        if links
            .iter()
            .all(|port| tunnels::required_mtu_change(port, &links).is_none())
        {
            return Ok(());
        }
        self.runs
            .live_runs()
            .into_iter()
            .try_for_each(|(server, run)| {
                tunnels::apply_bridge_mtu(
                    PortFiles(&self.server_dirs.of(server).folder),
                    &run.pidfd,
                    &links,
                )
            })
    }

    /// Watches the claims to addresses in a separate thread, so that no slow rule update delays
    /// withdrawing an announcement.
    pub(super) fn watch_claims(self: &Arc<Self>) {
        let mut announced = Announced::default();
        loop {
            let Some(routing) = self.router.wanted() else {
                thread::sleep(WATCH_INTERVAL);
                continue;
            };
            let valid_claims = Vec::from_iter(
                routing
                    .claims
                    .iter()
                    .filter_map(|claim| Some((claim, self.claim_deadline(claim)?))),
            );
            let routes = valid_claims.iter().filter_map(|(claim, end)| {
                let bridge = claim.bridge.clone()?;
                Some((
                    claim.address,
                    if *end == Duration::MAX {
                        Validity::Open(bridge)
                    } else {
                        Validity::Until(*end)
                    },
                ))
            });
            let problem = announced.apply(routes.collect()).err();
            let pause = if problem.is_some() {
                WATCH_INTERVAL
            } else {
                CLAIM_INTERVAL
            };
            *held(&self.router.announce_problem) = problem;
            held(&self.router.hooks).run_due_hooks(
                &routing,
                &Vec::from_iter(valid_claims.into_iter().map(|(claim, _)| claim)),
            );
            thread::sleep(pause);
        }
    }

    /// The time until which a claim's running server may be on the network; `None` if no server
    /// may.
    fn claim_deadline(&self, claim: &Claim) -> Option<Duration> {
        let running = claim
            .servers
            .iter()
            .filter(|server| self.runs.is_live(**server));
        running
            .map(|server| self.leases.expires_at(*server).unwrap_or(Duration::MAX))
            .max()
            .filter(|end| since_boot() < *end)
    }
}
