//! The guard: nftables tables that keep guests away from the hosts, and from the private networks
//! that they could reach under their host's address. An *opening* is an exception to that.
//! docs/internals/networks.md gives the reasons.

mod rules;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use engine_protocol::{FilterReport, Guard, with_usual_sip_ports};
use log_format::event::{Filtered, PacketsFiltered, Problem, Protocol, ReachRule};
use log_format::ids::ServerId;

use super::nftables::{self, Family};
use super::routing::flows;
use super::{name_servers, sockets};
use crate::problem::IoContext;
use crate::records::{self, held};

/// The file in the service's folder with the last [`Guard`] that has guests.
const RECORD_FILE: &str = "guard.json";
const FAMILIES: [Family; 2] = [Family::Ipv4, Family::Ipv6];
/// The maximum number of reports of each kind for one server. The rest of the limit is left for the
/// reports of its port's filter.
const MAX_REPORTED: usize = PacketsFiltered::MAX / 4;

/// Builds the report for a dropped packet from its destination and port.
type Describe = fn(IpAddr, u16) -> Filtered;
/// The maximum number of services in use that one answer names.
const MAX_IN_USE: usize = 1_024;

/// This service's tables, one for each family.
pub(crate) struct GuardTables {
    record: PathBuf,
    table: String,
    /// The lock also guards the tables and the record.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    guard: Guard,
    /// The commands that this process has last run.
    loaded: String,
    /// Whether connection tracking still has flows from before the openings changed.
    has_stale_flows: bool,
}

impl GuardTables {
    /// `tag` distinguishes this service's tables from those of other services on the machine.
    pub(crate) fn open(directory: &Path, tag: &str) -> Self {
        let record = directory.join(RECORD_FILE);
        let guard = records::read(&record).inspect_err(|problem| {
            tracing::warn!("the hosts are closed again when the host asks: {problem}")
        });
        let state = State {
            guard: guard.ok().flatten().unwrap_or_default(),
            ..State::default()
        };
        Self {
            record,
            table: format!("palisade_guard_{tag}"),
            state: Mutex::new(state),
        }
    }

    /// Stores and applies a guard, and returns what it has dropped in the last hour.
    pub(crate) fn apply(&self, guard: Guard) -> Result<Vec<FilterReport>, Problem> {
        let mut state = held(&self.state);
        if guard.servers.is_empty() {
            *state = State::default();
            return self.remove().map(|()| Vec::new());
        }
        let is_stored = state.guard == guard && self.record.exists();
        let write_result = if is_stored {
            Ok(())
        } else {
            records::write(&self.record, &guard)
        };
        state.has_stale_flows |= opening_rules(&state.guard) != opening_rules(&guard);
        state.guard = guard;
        // Load the rules even if storing them has failed, for example on a full disk.
        self.load(&mut state).and(write_result)?;
        self.reports(&state.guard)
            .failed_to("read what guests have sent to hosts and private networks")
    }

    /// Restores the tables after a boot or a flush. Does nothing while the cluster has no guest.
    pub(crate) fn repair(&self) -> Result<(), Problem> {
        let mut state = held(&self.state);
        if state.guard.servers.is_empty() {
            Ok(())
        } else {
            self.load(&mut state)
        }
    }

    pub(crate) fn remove(&self) -> Result<(), Problem> {
        if FAMILIES.into_iter().any(|family| self.is_loaded(family)) {
            nftables::run(
                &FAMILIES
                    .map(|family| rules::removal(family, &self.table))
                    .concat(),
            )?;
        }
        records::remove(&self.record).failed_to("remove the record of what guests may reach")
    }

    fn is_loaded(&self, family: Family) -> bool {
        nftables::elements_in(family, &self.table, "loaded").is_ok_and(|keys| !keys.is_empty())
    }

    fn load(&self, state: &mut State) -> Result<(), Problem> {
        let resolvers = [
            name_servers::of_guest(&[]),
            state.guard.name_servers.clone(),
        ]
        .concat();
        let script = FAMILIES
            .map(|family| rules::script(family, &self.table, &state.guard, &resolvers))
            .concat();
        let is_current =
            script == state.loaded && FAMILIES.into_iter().all(|family| self.is_loaded(family));
        if is_current && !state.has_stale_flows {
            return Ok(());
        }
        let removals = FAMILIES.map(|family| rules::removal(family, &self.table));
        let removal = if state.has_stale_flows {
            removals.concat()
        } else {
            String::new()
        };
        nftables::run(&format!("{removal}{script}"))?;
        state.loaded = script;
        state.has_stale_flows = false;
        Ok(())
    }

    fn reports(&self, guard: &Guard) -> io::Result<Vec<FilterReport>> {
        let servers = BTreeMap::from_iter(guard.servers.iter().copied());
        let kinds: [(&str, Describe); 2] = [
            ("dropped_hosts", Filtered::Host),
            ("dropped_private", Filtered::PrivateNetwork),
        ];
        let mut reports = BTreeMap::<ServerId, Vec<Filtered>>::new();
        for (set, describe) in kinds {
            let mut dropped_by_server = BTreeMap::<ServerId, BTreeSet<Filtered>>::new();
            for family in FAMILIES {
                let keys = nftables::elements_in(family, &self.table, set)?;
                for (source, target, port) in keys.iter().filter_map(|key| parse_dropped_key(key)) {
                    if let Some(server) = servers.get(&source) {
                        dropped_by_server
                            .entry(*server)
                            .or_default()
                            .insert(describe(target, port));
                    }
                }
            }
            for (server, packets) in dropped_by_server {
                reports
                    .entry(server)
                    .or_default()
                    .extend(packets.into_iter().take(MAX_REPORTED));
            }
        }
        Ok(reports
            .into_iter()
            .map(|(server, packets)| FilterReport { server, packets })
            .collect())
    }
}

/// The hosts' services to which guests are connected, except those that stay open anyway. The
/// host's sockets show its own services, and connection tracking shows the ones that guests reach
/// through NAT.
pub(crate) fn services_in_use(guard: &Guard) -> Vec<(IpAddr, SocketAddr)> {
    let guests = BTreeSet::from_iter(guard.servers.iter().map(|(address, _)| *address));
    let is_forwarded = |to: &SocketAddr| {
        let at_address = guard
            .forwards
            .iter()
            .filter(|(_, outside)| outside.address == to.ip());
        let mut forwards = at_address.flat_map(|(_, outside)| &outside.forwards);
        forwards
            .any(|forward| forward.protocol == Protocol::Tcp && forward.ports.contains(to.port()))
    };
    // A kernel without connection tracking has no NAT either.
    let mut connections = flows::established().unwrap_or_default();
    connections.retain(|(_, to)| guard.hosts.contains(&to.ip()) && !is_forwarded(to));
    connections.extend(sockets::accepted_connections());
    let sip_ports = with_usual_sip_ports(guard.sip_ports.iter().copied());
    connections.retain(|(from, to)| {
        let is_sip = sip_ports.iter().any(|ports| ports.contains(to.port()));
        guests.contains(from) && !is_sip && !guard.console_ports.contains(&to.port())
    });
    BTreeSet::from_iter(connections)
        .into_iter()
        .take(MAX_IN_USE)
        .collect()
}

fn opening_rules(guard: &Guard) -> Vec<&[ReachRule]> {
    let per_network = guard
        .networks
        .iter()
        .map(|network| network.reaches.as_slice());
    per_network.filter(|reaches| !reaches.is_empty()).collect()
}

/// Reads source, destination and port from a key. The kernel pads a port to four bytes.
fn parse_dropped_key(key: &[u8]) -> Option<(IpAddr, IpAddr, u16)> {
    let (addresses, port) = key.split_last_chunk::<4>()?;
    let (source, target) = addresses.split_at_checked(addresses.len() / 2)?;
    let address = |bytes: &[u8]| {
        let ipv4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
        ipv4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
            .ok()
    };
    Some((
        address(source)?,
        address(target)?,
        u16::from_be_bytes(*port.first_chunk()?),
    ))
}
