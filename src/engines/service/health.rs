//! Finds and repairs impaired servers: those that run, but have lost a bridge, lack their filter,
//! are paused, or have outdated settings.

use std::{fs, thread};

use engine_protocol::format_bytes;
use engine_protocol::{RunConfig, Running};
use log_format::event::{EngineKind, Problem, ProblemCode};

use super::test_boot::is_test_boot;
use super::{Service, find_guest};
use crate::engine::{Guest, Pause, ServerDir};
use crate::network::filter::PortFiles;
use crate::network::netlink::{self, Link};
use crate::network::{bridges, ports};
use crate::problem::{IoContext, failed, quoted};
use crate::qemu::{identity, iso};
use crate::stores::SPARE_BYTES;
use crate::{lxc, records};

/// The file that lists a running server's bridges, one line for each NIC. It is empty during a
/// start and for a server without bridges. A server that an earlier version started has no such
/// file.
const BRIDGES_FILE: &str = "bridge";

pub(super) fn record_bridges(
    server_dir: &ServerDir,
    definition: Option<&RunConfig>,
) -> Result<(), Problem> {
    let bridges = definition.map(bridges_of).unwrap_or_default();
    records::write_if_changed(
        &server_dir.folder.join(BRIDGES_FILE),
        bridges.join("\n").as_bytes(),
    )
}

fn bridges_of(definition: &RunConfig) -> Vec<String> {
    definition
        .nics()
        .filter_map(|nic| nic.bridge.clone())
        .collect()
}

/// Removes an empty bridge file, since a killed service may have started the server without
/// recording its bridge. The server is then treated like one that an earlier version started.
pub(super) fn remove_empty_bridge_record(server_dir: &ServerDir) {
    if recorded_bridges(server_dir).is_some_and(|names| names.is_empty()) {
        // If this fails, the server's bridges stay unwatched.
        let _ = fs::remove_file(server_dir.folder.join(BRIDGES_FILE));
    }
}

fn recorded_bridges(server_dir: &ServerDir) -> Option<Vec<String>> {
    Some(
        fs::read_to_string(server_dir.folder.join(BRIDGES_FILE))
            .ok()?
            .lines()
            .map(str::to_owned)
            .collect(),
    )
}

/// The current state of a running server, including whether it is impaired.
pub(super) fn running_state(server_dir: &ServerDir, guest: &dyn Guest) -> Running {
    running_state_with_links(server_dir, guest, netlink::links().ok().as_deref())
}

fn running_state_with_links(
    server_dir: &ServerDir,
    guest: &dyn Guest,
    links: Option<&[Link]>,
) -> Running {
    // The list of links may predate a start that has just finished, so confirm with a fresh list.
    let is_off_network = links.is_some_and(|links| is_unplugged(server_dir, guest, links))
        && netlink::links().is_ok_and(|links| is_unplugged(server_dir, guest, &links));
    let lacks_filter = PortFiles(&server_dir.folder).needs_repair();
    let state = guest.state();
    Running {
        server: server_dir.server,
        mac: state.mac,
        is_impaired: is_off_network || lacks_filter || state.pause.is_some() || state.is_outdated,
    }
}

pub(super) fn is_unplugged(server_dir: &ServerDir, guest: &dyn Guest, links: &[Link]) -> bool {
    match (recorded_bridges(server_dir), guest.ports(links)) {
        (Some(bridges), Ok(guest_ports)) if guest_ports.len() < bridges.len() => true,
        (Some(bridges), Ok(guest_ports)) => guest_ports
            .iter()
            .zip(&bridges)
            .any(|(port, bridge)| !ports::is_plugged(links, port, Some(bridge))),
        (None, Ok(guest_ports)) => guest_ports
            .iter()
            .any(|port| !ports::is_plugged(links, port, None)),
        // The server is shutting down.
        (_, Err(_)) => false,
    }
}

impl Service {
    /// The state of all running servers. Machines are queried in parallel, so those that hang delay
    /// the list by one timeout at most.
    pub(super) fn running_states(&self) -> Vec<Running> {
        let find_guest = |server_dir: ServerDir| {
            let guest = find_guest(&server_dir)?;
            if is_test_boot(&server_dir) {
                return None;
            }
            Some((guest, server_dir))
        };
        let guests: Vec<_> = self
            .server_dirs
            .all()
            .into_iter()
            .filter_map(find_guest)
            .collect();
        let links = if guests.is_empty() {
            None
        } else {
            netlink::links().ok()
        };
        let running_state = |(guest, server_dir): &(Box<dyn Guest>, ServerDir)| {
            running_state_with_links(server_dir, guest.as_ref(), links.as_deref())
        };
        let runs = self.runs.live_runs();
        let may_hang = |server_dir: &ServerDir| {
            runs.get(&server_dir.server)
                .is_none_or(|run| run.engine == EngineKind::Qemu)
        };
        thread::scope(|scope| {
            let begin = |server| {
                thread::Builder::new()
                    .spawn_scoped(scope, move || running_state(server))
                    .ok()
            };
            let threads: Vec<_> = guests
                .iter()
                .map(|server| may_hang(&server.1).then(|| begin(server))?)
                .collect();
            let results = threads.into_iter().map(|thread| thread?.join().ok());
            results
                .zip(&guests)
                .map(|(result, server)| result.unwrap_or_else(|| running_state(server)))
                .collect()
        })
    }

    /// Repairs a running server where needed: applies its settings, reattaches it and resumes it.
    pub(super) fn repair(
        &self,
        server_dir: &ServerDir,
        guest: &dyn Guest,
        definition: &RunConfig,
    ) -> Result<(), Problem> {
        let plug_result = self
            .apply_changes(server_dir, guest, definition)
            .and_then(|()| reattach_ports(server_dir, guest, definition));
        self.update_files(server_dir, definition);
        self.resume(guest, &definition.pool)
            .and(plug_result)
            .and(self.nat.apply(definition))
    }

    fn apply_changes(
        &self,
        server_dir: &ServerDir,
        guest: &dyn Guest,
        definition: &RunConfig,
    ) -> Result<(), Problem> {
        self.filters.apply_definition(server_dir, definition)?;
        if !guest.has_live_changes(definition) {
            return Ok(());
        }
        // A machine keeps the NICs that it was started with.
        if definition.engine == EngineKind::Qemu {
            return guest.reconfigure(definition);
        }
        restore_mac(server_dir, guest)?;
        bridges::ensure_bridges(definition.addresses())?;
        // The router reports a failure to the host.
        let _ = self.router.reapply();
        guest.reconfigure(definition)?;
        tracing::info!("vps" = %server_dir.server, "gave a running server its addresses and options");
        record_bridges(server_dir, Some(definition))?;
        // Only now does the filter stop passing the addresses that the server has lost.
        self.filters.apply_definition(server_dir, definition)
    }

    fn update_files(&self, server_dir: &ServerDir, definition: &RunConfig) {
        let update = |volume: Option<std::path::PathBuf>| match (volume, definition.engine) {
            (Some(volume), EngineKind::Lxc) => {
                lxc::update_files(server_dir, &volume, definition);
                Ok(())
            }
            (Some(volume), EngineKind::Qemu) => iso::remove_if_ejected(&volume, definition)
                .and(identity::record_missing_values(server_dir, &volume)),
            (None, _) => Ok(()),
        };
        if let Err(problem) = self
            .pools
            .get(&definition.pool)
            .and_then(|store| store.volume(server_dir.server))
            .and_then(update)
        {
            tracing::warn!("vps" = %server_dir.server, "cannot update a server's files: {problem}");
        }
    }

    /// Resumes a paused server, unless a full pool has paused it and is still full.
    pub(super) fn resume(&self, guest: &dyn Guest, pool: &str) -> Result<(), Problem> {
        let Some(pause) = guest.state().pause else {
            return Ok(());
        };
        if pause == Pause::Write {
            let free = self.free_bytes(pool)?;
            if free < SPARE_BYTES {
                let pool = quoted(pool);
                let need = format_bytes(SPARE_BYTES);
                let detail = format!(
                    "paused: the pool is full; the server goes on once {pool} has {need} free"
                );
                return Err(Problem::new(ProblemCode::NoSpace, detail));
            }
        }
        guest.resume()
    }
}

/// Gives a container its MAC address again. A reboot brings back the one from the start, which the
/// filter may no longer pass.
fn restore_mac(server_dir: &ServerDir, guest: &dyn Guest) -> Result<(), Problem> {
    let state = guest.state();
    let settings = PortFiles(&server_dir.folder).settings();
    match settings.and_then(|settings| Some(settings.nics.first()?.mac)) {
        Some(assigned_mac)
            if state.is_outdated && state.mac.is_some_and(|mac| mac != assigned_mac) =>
        {
            guest.set_mac(assigned_mac)
        }
        Some(_) | None => Ok(()),
    }
}

/// Reattaches a server's ports to their bridges. The recorded bridges are used, not those of
/// `definition`, since a virtual machine keeps the NICs that it was started with.
fn reattach_ports(
    server_dir: &ServerDir,
    guest: &dyn Guest,
    definition: &RunConfig,
) -> Result<(), Problem> {
    let links = || netlink::links().failed_to("list the host's interfaces");
    let initial_links = links()?;
    if !is_unplugged(server_dir, guest, &initial_links) {
        return Ok(());
    }
    let recorded = recorded_bridges(server_dir);
    let guest_ports = guest.ports(&initial_links)?;
    let wanted_bridges = recorded.clone().unwrap_or_else(|| bridges_of(definition));
    let files = PortFiles(&server_dir.folder);
    let nics = files
        .settings()
        .map(|settings| settings.nics)
        .unwrap_or_default();
    if guest_ports.len() != wanted_bridges.len() || nics.len() < guest_ports.len() {
        return Err(failed(
            "the server has lost its network interface; stop it and start it again",
        ));
    }
    for ((port, bridge), nic) in guest_ports.into_iter().zip(&wanted_bridges).zip(nics) {
        if recorded.is_none() || !ports::is_plugged(&initial_links, port, Some(bridge)) {
            bridges::ensure_bridges(
                definition
                    .addresses()
                    .filter(|config| config.bridge.as_ref() == Some(bridge)),
            )?;
            files.attach(nic.number, &links()?, port, bridge)?;
            tracing::info!("vps" = %server_dir.server, %bridge, "plugged a server in again");
        }
    }
    recorded.map_or_else(|| record_bridges(server_dir, Some(definition)), |_| Ok(()))
}
