//! Keeps the private link of each server that is checked by SIP.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use engine_protocol::NicConfig;
use log_format::event::{EngineKind, Mac, Problem};
use log_format::ids::ServerId;

use super::{is_gateway_unresolved, route_inside};
use crate::engine::{Guest, ServerDir};
use crate::network::netlink;
use crate::network::sip::private_link;
use crate::network::sip::round::{Leg, Target};
use crate::network::sip::route::SipRoute;
use crate::problem::{IoContext, missing};
use crate::records::held;
use crate::service::runs::LiveRun;
use crate::service::test_boot::is_test_boot;
use crate::service::{Service, find_guest, spawn_background};

/// How long to wait after a failure before creating a link for the same NIC again.
const RETRY_DELAY: Duration = Duration::from_secs(20);
/// How often a link that gets no answers is compared with its container's NIC.
const COMPARISON_INTERVAL: Duration = Duration::from_secs(10);
/// How long a container without a gateway is not checked from outside, since each answer makes it
/// broadcast three ARP requests.
const PAUSE_WITHOUT_GATEWAY: Duration = Duration::from_secs(60);

/// At most one link for each running server.
#[derive(Default)]
pub(in crate::service) struct PrivateLinks(Mutex<BTreeMap<ServerId, Arc<Link>>>);

pub(super) struct Link {
    key: Key,
    began: Instant,
    namespace: OnceLock<Result<LinkNamespace, Problem>>,
    /// Counts the routes that were handed out, to rotate the source addresses.
    rotation: AtomicU8,
    compared_at: Mutex<Option<Instant>>,
    /// When checks from outside were paused because the gateway is missing.
    paused_at: Mutex<Option<Instant>>,
}

/// The properties for which a link was made. If any of them changes, a new link is needed.
#[derive(PartialEq, Eq)]
struct Key {
    /// The PID of the container's first process, or of QEMU.
    run: u32,
    mac: Mac,
    /// The source address for checking a machine from nearby; `None` for a container.
    gateway: Option<IpAddr>,
    is_isolated: bool,
}

struct LinkNamespace {
    network: Arc<OwnedFd>,
    /// The server's port; `None` in a test boot.
    end: Option<ServerPort>,
}

/// A server's first NIC, as it is now.
#[derive(PartialEq, Eq)]
struct ServerPort {
    port_number: u32,
    port_name: String,
    mac: Mac,
}

impl Service {
    /// The route that a phone would take to a running server, also in a test boot. The first call
    /// in a run creates the link.
    pub(in crate::service) fn route_to(
        &self,
        server: ServerId,
        nic: &NicConfig,
    ) -> Result<SipRoute, Problem> {
        let server_dir = self.server_dirs.of(server);
        let main = find_guest(&server_dir)
            .and_then(|guest| guest.main_process())
            .ok_or_else(not_running_problem)?;
        if nic.bridge.is_some() {
            self.require_lease(server)?;
        }
        let link = self
            .private_links
            .of(server, main.engine, main.identity.0, nic);
        let network = link.open(&server_dir, nic)?;
        Ok(SipRoute::from_outside(
            network,
            nic.address.addr(),
            link.next_rotation(),
        ))
    }

    /// Drops a link that no longer matches its container, whose port or MAC address can change
    /// while it runs.
    pub(super) fn forget_link_if_outdated(self: &Arc<Self>, server: ServerId) {
        let link = held(&self.private_links.0).get(&server).cloned();
        let Some(link) = link.filter(|link| link.start_comparison_if_due()) else {
            return;
        };
        // If no thread starts, a later check compares the link.
        let _ = spawn_background(self, move |service| {
            let Some(Ok(LinkNamespace {
                end: Some(linked_port),
                ..
            })) = link.namespace.get()
            else {
                return;
            };
            let current_port = find_guest(&service.server_dirs.of(server))
                .and_then(|guest| ServerPort::of(guest.as_ref(), linked_port.mac).ok());
            if current_port.is_some_and(|current_port| current_port != *linked_port) {
                held(&service.private_links.0).retain(|_, other| !Arc::ptr_eq(other, &link));
            }
        });
    }
}

impl PrivateLinks {
    /// Returns the link to a NIC in the run with this PID. The link may not be open yet.
    pub(super) fn of(
        &self,
        server: ServerId,
        engine: EngineKind,
        run: u32,
        nic: &NicConfig,
    ) -> Arc<Link> {
        let gateway = (engine == EngineKind::Qemu).then_some(nic.gateway);
        let key = Key {
            run,
            mac: nic.mac,
            gateway,
            is_isolated: nic.bridge.is_none(),
        };
        let mut links = held(&self.0);
        if let Some(link) = links
            .get(&server)
            .filter(|link| link.key == key && !link.is_retry_due())
        {
            return Arc::clone(link);
        }
        let link = Arc::new(Link {
            key,
            began: Instant::now(),
            namespace: OnceLock::new(),
            rotation: AtomicU8::new(0),
            compared_at: Mutex::new(None),
            paused_at: Mutex::new(None),
        });
        links.insert(server, Arc::clone(&link));
        link
    }

    pub(super) fn pause_outside_checks(&self, server: ServerId) {
        if let Some(link) = held(&self.0).get(&server).filter(|link| link.is_settled()) {
            held(&link.paused_at).get_or_insert_with(Instant::now);
        }
    }

    /// Removes the links of servers that have ended. A test boot removes its own.
    pub(in crate::service) fn keep_only(&self, runs: &BTreeMap<ServerId, LiveRun>) {
        held(&self.0).retain(|server, link| {
            link.key.is_isolated || runs.get(server).is_some_and(|run| run.id == link.key.run)
        });
    }

    pub(in crate::service) fn forget_isolated(&self, server: ServerId) {
        held(&self.0).retain(|server_id, link| *server_id != server || !link.key.is_isolated);
    }
}

impl Link {
    /// Whether the link has been created, or creating it has failed.
    pub(super) fn is_settled(&self) -> bool {
        self.namespace.get().is_some()
    }

    /// Creates the link, or waits for the thread that is creating it. Returns its network
    /// namespace.
    pub(super) fn open(
        &self,
        server_dir: &ServerDir,
        nic: &NicConfig,
    ) -> Result<Arc<OwnedFd>, Problem> {
        let warn = |problem: &Problem| tracing::warn!("vps" = %server_dir.server, "cannot ask a server through its port: {problem}");
        let made = self
            .namespace
            .get_or_init(|| self.create_namespace(server_dir, nic).inspect_err(warn));
        made.as_ref()
            .map(|made| Arc::clone(&made.network))
            .map_err(Problem::clone)
    }

    fn create_namespace(
        &self,
        server_dir: &ServerDir,
        nic: &NicConfig,
    ) -> Result<LinkNamespace, Problem> {
        let guest = find_guest(server_dir).ok_or_else(not_running_problem)?;
        if self.key.is_isolated {
            // Outside a test boot, the server's port is among the host's own interfaces.
            if !is_test_boot(server_dir) {
                return Err(not_running_problem());
            }
            return Ok(LinkNamespace {
                network: Arc::new(guest.open_isolated_network(nic)?),
                end: None,
            });
        }
        let server_port = ServerPort::of(guest.as_ref(), nic.mac)?;
        let network =
            private_link::create(&server_port.port_name, server_port.mac, self.key.gateway)?;
        Ok(LinkNamespace {
            network: Arc::new(network),
            end: Some(server_port),
        })
    }

    /// The routes to a port of the server with this main process; `None` if there is none.
    pub(super) fn target(
        &self,
        process: &Arc<OwnedFd>,
        nic: &NicConfig,
        port: u16,
    ) -> Option<Target> {
        let network = self
            .namespace
            .get()
            .and_then(|made| made.as_ref().ok())
            .map(|made| &made.network);
        let to = nic.address.addr();
        let rotation = self.next_rotation();
        let leg = |route, from_port| Leg {
            route,
            from_port,
            to_port: port,
        };
        let nearby = match self.key.gateway {
            Some(from) => leg(
                SipRoute {
                    network: Arc::clone(network?),
                    from,
                    to,
                },
                private_link::gateway_port(rotation),
            ),
            None => leg(route_inside(process, Some(nic)), 0),
        };
        let outside = match network {
            Some(network) if !self.is_paused(process, nic) => Some(leg(
                SipRoute::from_outside(Arc::clone(network), to, rotation),
                0,
            )),
            _ => None,
        };
        Some(Target {
            outside,
            nearby: Some(nearby),
        })
    }

    fn is_paused(&self, process: &Arc<OwnedFd>, nic: &NicConfig) -> bool {
        let mut paused_at = held(&self.paused_at);
        paused_at.take_if(|at| {
            at.elapsed() >= PAUSE_WITHOUT_GATEWAY || !is_gateway_unresolved(process, nic)
        });
        paused_at.is_some()
    }

    fn next_rotation(&self) -> u8 {
        self.rotation.fetch_add(1, Ordering::Relaxed)
    }

    fn is_retry_due(&self) -> bool {
        matches!(self.namespace.get(), Some(Err(_))) && self.began.elapsed() >= RETRY_DELAY
    }

    fn start_comparison_if_due(&self) -> bool {
        let mut compared_at = held(&self.compared_at);
        let is_due = compared_at.is_none_or(|at| at.elapsed() >= COMPARISON_INTERVAL);
        if is_due {
            *compared_at = Some(Instant::now());
        }
        is_due
    }
}

impl ServerPort {
    /// Reads a server's first NIC. `configured_mac` is used if the server does not report its MAC
    /// address.
    fn of(guest: &dyn Guest, configured_mac: Mac) -> Result<Self, Problem> {
        let links = netlink::links().failed_to("list the host's interfaces")?;
        let port = guest
            .ports(&links)?
            .into_iter()
            .next()
            .ok_or_else(|| missing("the server has no port"))?;
        Ok(Self {
            port_number: port.number,
            port_name: port.name.clone(),
            mac: guest.state().mac.unwrap_or(configured_mac),
        })
    }
}

fn not_running_problem() -> Problem {
    missing("the server does not run")
}
