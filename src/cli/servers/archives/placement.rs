//! Asks the cluster whether it can take a machine, before any file is copied.

use std::net::IpAddr;

use api_types::compute::{HostStorage, Server, ServerNetwork};
use engine_protocol::format_bytes;
use ipnet::IpNet;
use tokio::sync::mpsc;

use super::Import;
use super::facts::Facts;
use crate::client::ChangeRequest;
use crate::compute::get_items;
use crate::requests::get;
use crate::table::all_pages;
use crate::{Failure, Host, block_on, body_or_failure};

/// The old machine's address, unless the user has chosen another one, or a network without it.
pub(super) fn former_address(arguments: &Import, facts: &Facts) -> Result<Option<IpAddr>, Failure> {
    let is_not_overridden = |former: &IpAddr| {
        arguments
            .address
            .as_ref()
            .is_none_or(|text| text.parse() == Ok(*former))
    };
    let Some(address) = facts
        .address
        .filter(|former| !arguments.isolated && is_not_overridden(former))
    else {
        return Ok(None);
    };
    let Some(chosen) = &arguments.network else {
        return Ok(Some(address));
    };
    let networks: Vec<ServerNetwork> = all_pages(&arguments.host, &api_path!(LIST_NETWORKS), "")?;
    let lacks_it = |network: &ServerNetwork| {
        network.name.eq_ignore_ascii_case(chosen) && !network_contains(network, address)
    };
    Ok((!networks.iter().any(lacks_it)).then_some(address))
}

fn network_contains(network: &ServerNetwork, address: IpAddr) -> bool {
    network
        .range
        .parse()
        .is_ok_and(|range: IpNet| range.contains(&address))
}

/// Why the cluster would refuse a new server with this address and so many bytes.
pub(super) fn refusals(
    arguments: &Import,
    address: Option<IpAddr>,
    bytes: u64,
) -> Result<Vec<String>, Failure> {
    let host = &arguments.host;
    let name = arguments.name.as_deref().unwrap_or_default();
    let mut causes = Vec::new();
    if exists(host, &api_path!(SHOW_SERVER, name))? == Some(true) {
        causes.push(format!(
            "the server {name} exists; add --update for a further pass, or choose another name"
        ));
    }
    if let Some(customer) = &arguments.customer
        && exists(host, &api_path!(SHOW_CUSTOMER, customer))? == Some(false)
    {
        causes.push(format!(
            "there is no customer '{customer}'; `palisade customer list` shows them"
        ));
    }
    if let Ok(networks) = all_pages::<ServerNetwork>(host, &api_path!(LIST_NETWORKS), "") {
        causes.extend(network_refusal(
            &networks,
            arguments.network.as_deref(),
            address,
        ));
    }
    if let Some(address) = address {
        let servers: Vec<Server> =
            all_pages(host, &api_path!(LIST_SERVERS), &format!("&q={address}")).unwrap_or_default();
        let holder = servers
            .iter()
            .find(|server| server.name != name && addresses_of(server).contains(&address));
        causes.extend(holder.map(|server| {
            format!(
                "the server {} has {address}; choose another with --address",
                server.name
            )
        }));
    }
    if let Ok(hosts) = get_items::<HostStorage>(host, &api_path!(LIST_STORAGE)) {
        causes.extend(pool_refusal(&hosts, arguments, bytes));
    }
    causes.extend(disk_refusal(arguments.disk, bytes));
    Ok(causes)
}

/// Why the leader would refuse this import: for rights, a quota, memory or the name.
pub(super) fn refusal_of_leader(
    host: &Host,
    import: &ChangeRequest,
) -> Result<Option<String>, Failure> {
    let dry_run = import.clone().with_query("dry_run=true");
    let (_, no_body) = mpsc::channel(1);
    let answer = block_on(host.client()?.upload(&dry_run, no_body))?;
    // During an upgrade the leader may not support this check yet. It still validates the import
    // itself.
    if answer
        .body
        .get("code")
        .is_some_and(|code| code == "older_host")
    {
        return Ok(None);
    }
    match body_or_failure(answer) {
        Ok(_) => Ok(None),
        Err(Failure::Refused(cause) | Failure::Usage(cause)) => Ok(Some(cause)),
        Err(failure) => Err(failure),
    }
}

/// Whether the object at this path of the API exists; `None` if the caller may not know.
fn exists(host: &Host, path: &str) -> Result<Option<bool>, Failure> {
    let answer = block_on(host.client()?.get(path))?;
    match answer.status {
        404 => Ok(Some(false)),
        400 | 403 | 422 => Ok(None),
        _ => body_or_failure(answer).map(|_| Some(true)),
    }
}

fn network_refusal(
    networks: &[ServerNetwork],
    chosen: Option<&str>,
    address: Option<IpAddr>,
) -> Option<String> {
    let is_chosen = |network: &&ServerNetwork| {
        chosen.is_none_or(|name| network.name.eq_ignore_ascii_case(name))
    };
    let mut candidates = networks.iter().filter(is_chosen).peekable();
    if let Some(name) = chosen
        && candidates.peek().is_none()
    {
        return Some(format!(
            "there is no network '{name}'; `palisade network list` shows them"
        ));
    }
    let address =
        address.filter(|address| !candidates.any(|network| network_contains(network, *address)))?;
    Some(format!(
        "no network has {address}; add one with `palisade network add`, or choose with --address"
    ))
}

/// Refuses only if every pool that could be chosen lacks the space, since the choice is not known
/// yet.
fn pool_refusal(hosts: &[HostStorage], arguments: &Import, bytes: u64) -> Option<String> {
    let is_chosen = |storage: &&HostStorage| {
        let is_named = |name: &String| {
            storage.host.name.eq_ignore_ascii_case(name) || name.parse::<u64>().is_ok()
        };
        arguments.on.as_ref().is_none_or(is_named)
    };
    let mut pools = Vec::from_iter(
        hosts
            .iter()
            .filter(is_chosen)
            .flat_map(|storage| &storage.pools),
    );
    pools.retain(|pool| {
        arguments
            .pool
            .as_ref()
            .is_none_or(|name| pool.name.eq_ignore_ascii_case(name))
    });
    let Some(max_free_bytes) = pools
        .iter()
        .map(|pool| pool.free_bytes.unwrap_or(u64::MAX))
        .max()
    else {
        return Some("no such host has such a pool; `palisade storage list` shows them".to_owned());
    };
    let [needed, free] = [bytes, max_free_bytes].map(format_bytes);
    (max_free_bytes < bytes).then(|| {
        format!(
            "its files need {needed}, and the pool has {free} free; grow the pool, or use --exclude"
        )
    })
}

pub(super) fn disk_refusal(disk_bytes: Option<u64>, bytes: u64) -> Option<String> {
    let disk = format_bytes(disk_bytes.filter(|size| *size < bytes)?);
    let needed = format_bytes(bytes);
    Some(format!(
        "its files need {needed}, and the server's disk has {disk}; enlarge that, or use --exclude"
    ))
}

pub(super) fn read_server(host: &Host, name: &str) -> Result<Server, Failure> {
    get(
        host,
        &format!("{}?usage=false", api_path!(SHOW_SERVER, name)),
    )
}

/// A server's addresses, with the primary one first.
pub(super) fn addresses_of(server: &Server) -> Vec<IpAddr> {
    let addresses = server.nics.iter().flat_map(|nic| &nic.addresses);
    addresses
        .filter_map(|server_address| server_address.address.split('/').next()?.parse().ok())
        .collect()
}
