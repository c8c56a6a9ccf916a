//! Brings the kernel's tunnels, routes and forwards in line with a [`Routing`].
//! docs/internals/networks.md gives the reasons.
//!
//! [`Kernel`] remembers what was applied. Tunnels are VXLAN devices between hosts, and may be
//! encrypted by WireGuard. A host has two WireGuard devices, its *key slots*: one carries the
//! traffic while the other gets a new key.

pub(crate) mod announced;
mod encryption;
mod errors;
pub(super) mod flows;
mod routes;
mod rules;
pub(crate) mod tunnels;
mod wireguard;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use engine_protocol::Routing;
use log_format::event::{HostEncryption, Problem, Protocol};

use self::encryption::Encryptor;
use self::routes::Routes;
use self::tunnels::Underlay;
use self::wireguard::Layout;
use super::netlink::{self, Link};
use super::{nat, nftables, sockets};
use crate::context::CallContext;
use crate::problem::IoContext;
use crate::program;

/// How often everything is written again, in case another program has changed a part.
const REPAIR_INTERVAL: Duration = Duration::from_secs(30);
/// The maximum number of ports of the host's own that are kept out of forwards.
const MAX_TAKEN_PORTS: usize = 256;

/// The routing state that this service has applied to the kernel.
pub(crate) struct Kernel {
    table: String,
    /// The last inputs that were applied completely, and when.
    applied: Option<(KernelInputs, Instant)>,
    script: String,
    /// The output of `nft list` just after the last script was loaded.
    listing: String,
    routes: Routes,
    encryptor: Encryptor,
    /// The encryption state that was last applied completely.
    encryption: Option<HostEncryption>,
}

/// Everything on which the kernel's state depends.
#[derive(PartialEq, Eq)]
struct KernelInputs {
    routing: Routing,
    links: Vec<Link>,
    taken_ports: Vec<(Protocol, u16)>,
    key_slots: Layout,
}

impl Kernel {
    /// `tag` distinguishes this service's tables from those of other services on the machine.
    /// `keys` is the file for the private keys of the tunnels.
    pub(crate) fn new(tag: &str, keys: PathBuf) -> Self {
        let table = format!("palisade_routing_{tag}");
        Self {
            table,
            applied: None,
            script: String::new(),
            listing: String::new(),
            routes: Routes::default(),
            encryptor: Encryptor::open(keys),
            encryption: None,
        }
    }

    /// The state of this host's encryption; `None` until the kernel has accepted it.
    pub(crate) fn encryption(&self) -> Option<HostEncryption> {
        self.encryption.clone()
    }

    /// Why keys or key slots could not be renewed. The tunnels go on with the present ones.
    pub(crate) fn problem_with_keys(&self) -> Option<Problem> {
        self.encryptor.problem.clone()
    }

    /// Applies a routing. It starts no program unless something has changed, or a repair is due.
    pub(crate) fn follow(&mut self, routing: &Routing) -> Result<(), Problem> {
        let host_links = links()?;
        let underlay = Underlay::of(routing, &host_links)?;
        let (key_slots, encryption) =
            self.encryptor
                .plan(routing.encryption.as_ref(), &underlay, &host_links);
        let inputs = KernelInputs {
            routing: routing.clone(),
            links: host_links,
            taken_ports: taken_ports(routing),
            key_slots,
        };
        let has_tables = nftables::chains(&self.table).is_ok_and(|chains| !chains.is_empty());
        let is_flushed = !has_tables && !self.listing.is_empty();
        let recently_applied = self
            .applied
            .take()
            .filter(|(_, at)| at.elapsed() < REPAIR_INTERVAL && !is_flushed);
        if recently_applied
            .as_ref()
            .is_some_and(|(recently_applied, _)| *recently_applied == inputs)
        {
            self.applied = recently_applied;
            self.encryption = Some(encryption);
            return Ok(());
        }
        let mut outcome = tunnels::configure_bridges(routing, &underlay, &inputs.links);
        let routed = routing.networks.iter().filter(|network| {
            network.is_routed || (network.range.addr().is_ipv4() && !routing.forwarded.is_empty())
        });
        let routed = Vec::from_iter(routed.map(|network| network.range));
        let is_needed = !underlay.peers.is_empty() || !routed.is_empty();
        if is_needed {
            // Load the rules first, so that no tunnel opens its port unguarded.
            let script = rules::script(
                &self.table,
                routing,
                &underlay,
                &inputs.links,
                &inputs.taken_ports,
            ) + &rules::key_slot_script(&self.table, &inputs.key_slots, &underlay);
            self.load_rules(script, recently_applied.is_none(), routing)?;
        }
        let wireguard_result = wireguard::follow(&inputs.key_slots, &underlay, &inputs.links);
        self.encryption = wireguard_result.is_ok().then_some(encryption);
        outcome = outcome.and(wireguard_result);
        if is_needed || has_tables {
            outcome = outcome
                .and(tunnels::follow(routing, &underlay, &inputs.links))
                .and(nat::turn_on_forwarding(&routed));
            outcome = outcome.and(self.routes.apply(
                is_needed.then_some(routing),
                &underlay,
                &links()?,
            ));
        }
        if !is_needed && has_tables && outcome.is_ok() {
            self.load_rules(rules::removal(&self.table), true, routing)?;
        }
        self.applied = outcome.is_ok().then(|| {
            (
                inputs,
                recently_applied.map_or_else(Instant::now, |(_, at)| at),
            )
        });
        outcome
    }

    fn load_rules(
        &mut self,
        script: String,
        checks_listing: bool,
        routing: &Routing,
    ) -> Result<(), Problem> {
        let context = CallContext::default();
        let list_commands =
            rules::FAMILIES.map(|family| format!("list table {family} {}", self.table));
        let list = || {
            String::from_iter(
                list_commands
                    .iter()
                    .flat_map(|line| program::run(program::command("nft").arg(line), &context)),
            )
        };
        if script == self.script && (!checks_listing || list() == self.listing) {
            return Ok(());
        }
        nftables::run(&script)?;
        self.script = script;
        self.listing = list();
        if let Err(error) = flows::delete_outdated(routing) {
            tracing::warn!(%error, "connections from before a forward keep their address and port");
        }
        Ok(())
    }
}

pub(crate) fn links() -> Result<Vec<Link>, Problem> {
    netlink::links().failed_to("list the host's interfaces")
}

/// The forwarded ports of this host's own addresses on which one of its programs listens.
pub(crate) fn taken_ports(routing: &Routing) -> Vec<(Protocol, u16)> {
    let at_host = routing
        .servers_with_address_here()
        .filter(|server| server.is_at_host);
    let forwards = Vec::from_iter(at_host.flat_map(|server| &server.outside.forwards));
    if forwards.is_empty() {
        return Vec::new();
    }
    let listening = [Protocol::Udp, Protocol::Tcp]
        .into_iter()
        .flat_map(|protocol| {
            sockets::listening_ports(protocol)
                .into_iter()
                .map(move |port| (protocol, port))
        });
    listening
        .filter(|(protocol, port)| {
            forwards
                .iter()
                .any(|forward| forward.protocol == *protocol && forward.ports.contains(*port))
        })
        .take(MAX_TAKEN_PORTS)
        .collect()
}
