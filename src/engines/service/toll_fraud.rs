//! Protection from toll fraud: ends the calls that a server may no longer make.

use engine_protocol::{EndingRequest, HookedCall, RunConfig, TollOrders};
use log_format::event::{EngineKind, Problem};
use log_format::ids::ServerId;

use super::Service;
use super::hooks::Hook;
use crate::context::CallContext;
use crate::engine::ServerDir;
use crate::network::filter::PortFiles;
use crate::network::{netlink, wake};
use crate::problem::{IoContext, invalid, missing};

const HOOK: Hook = Hook {
    name: "trunk hook",
    path: "/etc/palisade/trunk-hook",
};

impl Service {
    /// Ends the calls. A step that fails does not keep the others from running.
    pub(super) fn end_toll_calls(
        &self,
        server: ServerId,
        definition: &RunConfig,
        orders: &TollOrders,
    ) -> Result<(), Problem> {
        let TollOrders {
            spared,
            for_carriers,
            for_server,
            for_hook,
            is_lifted,
        } = orders;
        if [
            spared.len(),
            for_carriers.len(),
            for_server.len(),
            for_hook.len(),
        ]
        .iter()
        .any(|length| *length > TollOrders::MAX)
        {
            return Err(invalid(format!(
                "a request has at most {} calls",
                TollOrders::MAX
            )));
        }
        let run = self
            .runs
            .live_runs()
            .remove(&server)
            .ok_or_else(|| missing("the server does not run"))?;
        let server_dir = self.server_dirs.of(server);
        let mut outcome = notify_carriers(&server_dir, definition, for_carriers)
            .and(self.filters.exempt_uris(&server_dir, spared));
        let is_own = |request: &&EndingRequest| {
            definition
                .addresses()
                .any(|nic| nic.address.addr() == request.own.ip())
        };
        let packets_to_server = for_server
            .iter()
            .filter(is_own)
            .filter_map(|request| wake::datagram(request.peer, request.own, &request.text));
        let packets_to_server = Vec::from_iter(packets_to_server);
        if run.engine == EngineKind::Lxc && !packets_to_server.is_empty() {
            outcome = outcome.and(wake::send_from_container(&run.pidfd, &packets_to_server));
        }
        let call_arguments =
            |HookedCall {
                 call_id,
                 number,
                 rest,
             }: &HookedCall| { [call_id.clone(), number.clone(), rest.to_string()] };
        let end_arguments = ["end".to_owned()]
            .into_iter()
            .chain(for_hook.iter().flat_map(call_arguments));
        let hook_runs = [
            (!for_hook.is_empty()).then(|| end_arguments.collect()),
            is_lifted.then(|| vec!["on".to_owned()]),
        ];
        for arguments in hook_runs.into_iter().flatten() {
            let Some(container) = HOOK.find_container(&server_dir) else {
                break;
            };
            outcome = outcome.and(
                self.run_hook(
                    &server_dir,
                    container,
                    HOOK,
                    &arguments,
                    &CallContext::default(),
                )
                .map(drop),
            );
        }
        outcome
    }
}

/// Sends the requests to the carriers from outside the guest, since the guest's root could
/// otherwise block the packets.
fn notify_carriers(
    server_dir: &ServerDir,
    definition: &RunConfig,
    requests: &[EndingRequest],
) -> Result<(), Problem> {
    let files = PortFiles(&server_dir.folder);
    if requests.is_empty() {
        return Ok(());
    }
    let Some(settings) = files.settings() else {
        return Ok(());
    };
    let links = netlink::links().failed_to("list the host's interfaces")?;
    for address in definition.addresses() {
        let from_address = requests
            .iter()
            .filter(|request| request.own.ip() == address.address.addr());
        let packets = Vec::from_iter(
            from_address
                .filter_map(|request| wake::datagram(request.own, request.peer, &request.text)),
        );
        let nic = settings
            .nics
            .iter()
            .find(|nic| nic.number == address.number && !packets.is_empty());
        if let Some((nic, port)) = nic.zip(files.port(address.number, &links)) {
            wake::send_from_port(&port.name, address, nic.mac, &packets)?;
        }
    }
    Ok(())
}
