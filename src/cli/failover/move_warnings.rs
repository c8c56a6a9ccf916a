//! Warns of what a move means for a server's networks, and asks before the server is cut off.
//!
//! A role may move servers without being allowed to read them, so a failed read gives no warning.

use std::collections::BTreeSet;

use api_types::compute::{Follows, MoveWarningCode, PostServer, Server, ServerNetwork};

use crate::copies::snapshots::confirm;
use crate::print::escape_for_terminal;
use crate::requests::get;
use crate::table::all_pages;
use crate::{Failure, Host};

/// Warns and asks before a server changes its host.
pub(super) fn confirm_server_move(host: &Host, name: &str) -> Result<(), Failure> {
    let server = get::<Server>(
        host,
        &format!("{}?usage=false", api_path!(SHOW_SERVER, name)),
    );
    warn_and_confirm(server.iter())
}

/// Warns and asks before all servers of a host leave it.
pub(super) fn confirm_moves_from_host(host: &Host, source_host: &str) -> Result<(), Failure> {
    let servers: Vec<Server> = all_pages(host, &api_path!(LIST_SERVERS), "").unwrap_or_default();
    warn_and_confirm(
        servers
            .iter()
            .filter(|server| runs_on_host(server, source_host)),
    )
}

/// Warns and asks before a server is created. If no host is named, the cluster chooses the host of
/// the server's network.
pub(crate) fn confirm_new_server(host: &Host, form: &PostServer) -> Result<(), Failure> {
    let Some(chosen_host) = &form.host else {
        return Ok(());
    };
    let networks: Vec<ServerNetwork> =
        all_pages(host, &api_path!(LIST_NETWORKS), "").unwrap_or_default();
    let is_chosen_network = |network: &&ServerNetwork| {
        form.network.as_ref().map_or(networks.len() == 1, |name| {
            name.eq_ignore_ascii_case(&network.name)
        })
    };
    let Some(ServerNetwork {
        name,
        follows: Follows::No,
        routed: false,
        ..
    }) = networks.iter().find(is_chosen_network)
    else {
        return Ok(());
    };
    let servers: Vec<Server> = all_pages(host, &api_path!(LIST_SERVERS), "").unwrap_or_default();
    let Some(other) = servers
        .iter()
        .find(|server| server.network.as_ref() == Some(name) && !runs_on_host(server, chosen_host))
    else {
        return Ok(());
    };
    let [name, server, other_host] =
        [name, &other.name, &other.host.name].map(|text| escape_for_terminal(text));
    eprintln!(
        "attention: {name} does not span the hosts, and has {server} on {other_host}; see `palisade network list`"
    );
    confirm("The new server may be cut off.")
}

fn runs_on_host(server: &Server, host: &str) -> bool {
    server.host.name.eq_ignore_ascii_case(host) || server.host.id == host
}

/// Prints the warnings. One that several servers share about a network is printed only for the
/// first.
fn warn_and_confirm<'a>(servers: impl Iterator<Item = &'a Server>) -> Result<(), Failure> {
    let mut printed = BTreeSet::new();
    let mut cuts_off = false;
    let warnings = servers.flat_map(|server| &server.move_warnings);
    for warning in warnings
        .filter(|move_warning| printed.insert((move_warning.code.as_str(), &move_warning.network)))
    {
        let is_note = warning.code == MoveWarningCode::NatChanges;
        eprintln!(
            "{}: {}",
            if is_note { "note" } else { "attention" },
            escape_for_terminal(&warning.detail)
        );
        cuts_off |= !is_note;
    }
    if cuts_off {
        confirm("This can cut a server off.")
    } else {
        Ok(())
    }
}
