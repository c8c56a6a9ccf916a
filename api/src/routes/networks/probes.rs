//! Submits commands that assign an address to a server, and first probes whether the address is in
//! use.

use std::net::IpAddr;

use log_format::event::Mac;
use log_format::ids::LogIndex;
use projections::common::{Refused, Unprobed};
use projections::model::{AddressClaim, CommandBody, ComputeCommand, Part, Probed, ReadModels};

use crate::app::App;
use crate::error::ApiError;
use crate::write::IdempotentWrite;

/// How many addresses are probed at once, after the first one proved to be taken. A host sends four
/// frames a second for that.
const ADDRESSES_AT_ONCE: usize = 4;
/// The most probes for one command.
const MAX_PROBES: usize = 64;

type ProbeResults = Vec<(IpAddr, Option<Mac>)>;

/// Submits a command, making sure that it assigns no address of another machine. If a host cannot
/// probe, its addresses count as free.
pub(in crate::routes) async fn submit_after_probing(
    app: &App,
    write: &IdempotentWrite,
    body: CommandBody,
) -> Result<LogIndex, ApiError> {
    if !has_probed_network(&app.ports.reads.views()) {
        return write.submit(&app.ports, body).await;
    }
    let mut answers = ProbeResults::new();
    for _ in 0..MAX_PROBES {
        let unprobed = match write
            .submit(&app.ports, with_probe_results(body.clone(), &answers))
            .await
        {
            Ok(index) => return Ok(index),
            Err(error) => error.unprobed().cloned().ok_or(error)?,
        };
        let addresses = next_addresses(&app.ports.reads.views(), &unprobed, &answers);
        let probe = app.ports.engines.find_foreign_machines(
            unprobed.host,
            unprobed.network,
            addresses.clone(),
        );
        let foreign_machines = probe.await.unwrap_or_default();
        for address in addresses {
            let holder = foreign_machines
                .iter()
                .find(|(foreign_address, _)| *foreign_address == address)
                .map(|(_, mac)| *mac);
            answers.push((address, holder));
        }
    }
    let detail = format!(
        "{} addresses were tried, and are in use; name a free one",
        answers.len()
    );
    Err(Refused::conflict("address_in_use", detail).into())
}

fn has_probed_network(views: &ReadModels) -> bool {
    views
        .compute
        .networks()
        .all()
        .any(|network| views.compute.networks().needs_address_probe(network))
}

fn with_probe_results(body: CommandBody, answers: &ProbeResults) -> CommandBody {
    if let CommandBody::Compute(command) = &body
        && let Some(claim) = AddressClaim::from_command(ComputeCommand::clone(command))
    {
        let probed = Probed {
            claim,
            answers: answers.clone(),
        };
        return CommandBody::compute(ComputeCommand::Probed(Box::new(probed)));
    }
    let CommandBody::Together(parts) = body else {
        return body;
    };
    let probed = |Part { member, body }| Part {
        member,
        body: with_probe_results(body, answers),
    };
    CommandBody::Together(parts.into_iter().map(probed).collect())
}

/// The addresses to probe next: the one that the leader has named, and also the following free ones
/// if an earlier address of the network was in use or went to another request.
fn next_addresses(views: &ReadModels, unprobed: &Unprobed, answers: &ProbeResults) -> Vec<IpAddr> {
    let mut addresses = vec![unprobed.address];
    let Some(network) = views.compute.networks().network(&unprobed.network) else {
        return addresses;
    };
    let known = Vec::from_iter(answers.iter().map(|(address, _)| *address));
    if !known.iter().any(|address| network.range.contains(address)) {
        return addresses;
    }
    while addresses.len() < ADDRESSES_AT_ONCE {
        let taken = known.iter().chain(&addresses).copied();
        let Some(next) = views
            .compute
            .networks()
            .free_address(network, taken, &views.endpoints)
        else {
            break;
        };
        addresses.push(next);
    }
    addresses
}
