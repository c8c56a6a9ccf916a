//! Finds and repairs impaired servers: those that run, but have lost their bridge or are paused.

use std::{fs, thread};

use engine_protocol::bytes_in_words;
use engine_protocol::{NicConfig, RunConfig, Running};
use log_format::event::{Problem, ProblemCode};

use super::test_boot::is_test_boot;
use super::{Service, guest};
use crate::engine::{Guest, InstanceDir, Pause};
use crate::network::netlink::{self, Link};
use crate::network::{bridges, ports};
use crate::problem::{Doing, failed, quoted};
use crate::records;
use crate::stores::SPARE_BYTES;

/// This file names the bridge of a running server. It is empty if there is none, and during a
/// start. A server that an earlier version started has no such file.
const BRIDGE: &str = "bridge";

pub(super) fn note_bridge(place: &InstanceDir, nic: Option<&NicConfig>) -> Result<(), Problem> {
    let bridge = nic.and_then(|nic| nic.bridge.as_deref());
    records::provide(&place.folder.join(BRIDGE), bridge.unwrap_or_default().as_bytes())
}

/// Removes an empty bridge file, since a killed service may have started the server without
/// recording its bridge. The server is then treated like one that an earlier version started.
pub(super) fn recover(place: &InstanceDir) {
    if noted_bridge(place).is_some_and(|name| name.is_empty()) {
        let _stays_unwatched = fs::remove_file(place.folder.join(BRIDGE));
    }
}

fn noted_bridge(place: &InstanceDir) -> Option<String> {
    fs::read_to_string(place.folder.join(BRIDGE)).ok()
}

/// What the engine shows of a server now.
pub(super) fn look(place: &InstanceDir, guest: &dyn Guest) -> Running {
    look_among(place, guest, netlink::links().ok().as_deref())
}

fn look_among(place: &InstanceDir, guest: &dyn Guest, links: Option<&[Link]>) -> Running {
    // The list of links may predate a start that has just finished, so a fresh one confirms it.
    let is_cut = links.is_some_and(|links| is_unplugged(place, guest, links))
        && netlink::links().is_ok_and(|links| is_unplugged(place, guest, &links));
    let state = guest.state();
    Running { vps: place.vps, mac: state.mac, is_impaired: is_cut || state.pause.is_some() }
}

fn is_unplugged(place: &InstanceDir, guest: &dyn Guest, links: &[Link]) -> bool {
    let bridge = noted_bridge(place);
    match guest.port(links) {
        _ if bridge.as_ref().is_some_and(String::is_empty) => false,
        Ok(Some(port)) => !ports::is_plugged(links, port, bridge.as_deref()),
        Ok(None) => bridge.is_some(),
        // The server is shutting down.
        Err(_) => false,
    }
}

impl Service {
    /// The state of all running servers. They are queried in parallel, so machines that hang delay
    /// the list by one timeout at most.
    pub(super) fn observe(&self) -> Vec<Running> {
        let found = |place: InstanceDir| Some((guest(&place).filter(|_| !is_test_boot(&place))?, place));
        let guests: Vec<_> = self.places.all().into_iter().filter_map(found).collect();
        let links = if guests.is_empty() { None } else { netlink::links().ok() };
        let look = |(guest, place): &(Box<dyn Guest>, InstanceDir)| {
            look_among(place, guest.as_ref(), links.as_deref())
        };
        thread::scope(|scope| {
            let begin = |server| thread::Builder::new().spawn_scoped(scope, move || look(server)).ok();
            let threads: Vec<_> = guests.iter().map(begin).collect();
            let results = threads.into_iter().map(|thread| thread?.join().ok());
            results.zip(&guests).map(|(result, server)| result.unwrap_or_else(|| look(server))).collect()
        })
    }

    /// Reconnects a running server to its bridge and resumes it, where either is needed.
    pub(super) fn mend(
        &self,
        place: &InstanceDir,
        guest: &dyn Guest,
        definition: &RunConfig,
    ) -> Result<(), Problem> {
        let plugged = plug_in(place, guest, definition.card.as_ref());
        self.resume(guest, &definition.pool).and(plugged)
    }

    fn resume(&self, guest: &dyn Guest, pool: &str) -> Result<(), Problem> {
        let Some(pause) = guest.state().pause else { return Ok(()) };
        if pause == Pause::Write {
            let free = self.free_bytes(pool)?;
            if free < SPARE_BYTES {
                let (pool, need) = (quoted(pool), bytes_in_words(SPARE_BYTES));
                let detail =
                    format!("paused: the pool is full; the server goes on once {pool} has {need} free");
                return Err(Problem::new(ProblemCode::NoSpace, detail));
            }
        }
        guest.resume()
    }
}

fn plug_in(place: &InstanceDir, guest: &dyn Guest, nic: Option<&NicConfig>) -> Result<(), Problem> {
    let links = || netlink::links().doing("list the host's interfaces");
    let before = links()?;
    if !is_unplugged(place, guest, &before) {
        return Ok(());
    }
    let no_nic = || failed("the server has lost its network card; stop it and start it again");
    let Some(nic @ NicConfig { bridge: Some(bridge), .. }) = nic else { return Err(no_nic()) };
    let port = guest.port(&before)?.ok_or_else(no_nic)?;
    bridges::provide(bridge, nic)?;
    ports::plug(&links()?, port, bridge)?;
    tracing::info!(vps = %place.vps, %bridge, "plugged a server in again");
    note_bridge(place, Some(nic))
}
