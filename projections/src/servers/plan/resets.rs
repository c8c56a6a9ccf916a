//! When the TCP resets of a telephone system are hidden from its phones.

use engine_protocol::{EngineRequest, HiddenResets};
use log_format::event::TaskKind;

use super::actions::{ActionKey, PlannedAction};
use crate::inventory::Server;
use crate::servers::Servers;

/// How much longer than its grace period a stop may take.
const KILL_SECONDS: u32 = 15;

/// The request that precedes a start, or a stop after which the server may run again. `ports`
/// gives a server's ports with connections, the busiest first.
pub fn request_before(
    servers: Servers<'_>,
    planned: &PlannedAction,
    engine_request: &EngineRequest,
    ports: impl FnOnce(&Server) -> Vec<u16>,
) -> Option<EngineRequest> {
    let task = if let ActionKey::Step(task, ..) = planned.name {
        servers.inventory().task(task)
    } else {
        None
    };
    let (epoch_token, grace) = if let EngineRequest::Stop(epoch_token, grace) = engine_request {
        task.is_none_or(|task| task.work != TaskKind::Delete)
            .then_some((epoch_token, Some(*grace)))?
    } else if let EngineRequest::Start(epoch_token, _) = engine_request {
        (planned.is_start || task.is_some()).then_some((epoch_token, None))?
    } else {
        return None;
    };
    // The phones of a server that a site runs should notice at once, since nothing wakes them
    // there.
    let server = servers
        .inventory()
        .server(epoch_token.server)
        .filter(|server| servers.sites().taken_over_by(server.id).is_none())?;
    let ports = ports(server);
    if let Some(grace) = grace {
        servers
            .is_telephone_system(server)
            .then(|| hide_resets_request(server, ports, grace.saturating_add(KILL_SECONDS)))
    } else {
        let boot_seconds = u32::try_from(server.boot_limit().as_secs()).unwrap_or(u32::MAX);
        hides_boot(servers, server, !ports.is_empty())
            .then(|| hide_resets_request(server, Vec::new(), boot_seconds))
    }
}

/// Whether phones may have open connections to a server that boots. The connections of a restored
/// server were made to another server, so its host does not know them, nor that the server speaks
/// SIP.
pub fn hides_boot(servers: Servers<'_>, server: &Server, has_connections: bool) -> bool {
    has_connections || server.is_restored() || servers.is_telephone_system(server)
}

/// The request that stops hiding resets once the server answers.
pub fn request_after_answer(server: &Server) -> EngineRequest {
    hide_resets_request(server, Vec::new(), 0)
}

fn hide_resets_request(
    server: &Server,
    mut closing_ports: Vec<u16>,
    seconds: u32,
) -> EngineRequest {
    closing_ports.truncate(HiddenResets::MAX);
    let macs = server
        .profile
        .nics
        .iter()
        .map(|nic| nic.mac)
        .take(HiddenResets::MAX)
        .collect();
    EngineRequest::HideResets(HiddenResets {
        macs,
        closing_ports,
        seconds: seconds.min(HiddenResets::MAX_SECONDS),
    })
}
