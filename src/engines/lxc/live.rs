//! Applies new NICs, addresses and options to a running container. Settings that its administrator
//! added by hand are kept, and so are phone calls on unchanged addresses.

use std::fs;
use std::net::IpAddr;

use engine_protocol::{NicConfig, RunConfig};
use ipnet::IpNet;
use log_format::event::{Problem, ServerOption};
use serde::{Deserialize, Serialize};

use super::Container;
use super::config::{LiveSettings, LxcNic};
use super::network_losses::Losses;
use crate::engine::Guest;
use crate::network::filter::PortFiles;
use crate::network::{ip, netlink, ports};
use crate::problem::{IoContext, failed};
use crate::process::Process;
use crate::records;

pub(super) const FILE: &str = "changed";

/// A record of the settings (`given`) that were applied to a container after its start.
#[derive(Serialize, Deserialize)]
struct AppliedChange {
    /// The PID of the container's init at the time of the change. A different PID means a reboot
    /// from inside, at which LXC goes back to the original configuration.
    init: u32,
    /// False while a change is unfinished: the NICs exist, but may lack some listed addresses.
    is_done: bool,
    given: LiveSettings,
}

impl Container {
    /// Whether the container has rebooted since its settings were last changed.
    pub(super) fn is_outdated(&self) -> bool {
        self.last_change().is_some_and(|change| {
            self.init_process()
                .is_some_and(|init| init.id() != change.init)
        })
    }

    pub(super) fn needs_reconfiguration(&self, definition: &RunConfig) -> bool {
        self.is_outdated()
            || self.last_change().is_some_and(|change| !change.is_done)
            || self.current_settings().is_some_and(|current| {
                current != LiveSettings::from_definition(definition, &self.nic_names())
            })
    }

    /// Makes sure that the next reboot shows as [`Self::is_outdated`].
    pub(super) fn watch_for_reboot(&self) -> Result<(), Problem> {
        let (None, Some(init), Some(current)) = (
            self.last_change(),
            self.init_process(),
            self.current_settings(),
        ) else {
            return Ok(());
        };
        let unchanged = AppliedChange {
            init: init.id(),
            is_done: true,
            given: current,
        };
        records::replace_without_sync(&self.server_dir.folder.join(FILE), &unchanged)
    }

    fn last_change(&self) -> Option<AppliedChange> {
        records::read(&self.server_dir.folder.join(FILE)).ok()?
    }

    fn current_settings(&self) -> Option<LiveSettings> {
        let at_start = || {
            Some(LiveSettings::of(
                &fs::read_to_string(self.server_dir.folder.join("config")).ok()?,
            ))
        };
        match self.last_change() {
            Some(change) if !self.is_outdated() => Some(change.given),
            _ => at_start(),
        }
    }

    /// Applies `definition` to the running container. Safe to repeat after a failure at any point.
    pub(super) fn apply_definition(&self, definition: &RunConfig) -> Result<(), Problem> {
        let ended_error = || failed("the container has ended");
        let init = self.init_process().ok_or_else(ended_error)?;
        let wanted = LiveSettings::from_definition(definition, &self.nic_names());
        let record_change = |settings: &LiveSettings, is_done| {
            let changed = AppliedChange {
                init: init.id(),
                is_done,
                given: settings.clone(),
            };
            records::replace_without_sync(&self.server_dir.folder.join(FILE), &changed)
        };
        let mut current = self.current_settings().unwrap_or_default();
        current.nics = self.replace_nics(&init, current.nics, definition)?;
        current.nics.resize_with(wanted.nics.len(), LxcNic::default);
        for (old, nic) in current.nics.iter_mut().zip(&wanted.nics) {
            old.name.clone_from(&nic.name);
            old.addresses
                .retain(|address| !nic.addresses.contains(address));
            old.addresses.extend(&nic.addresses);
        }
        // Record the NICs now, or each retry of a refused address would replace all NICs again.
        record_change(&current, false)?;
        init.in_network(|| {
            let nics = || current.nics.iter().zip(&wanted.nics);
            nics()
                .zip(definition.nics())
                .try_for_each(|((old, nic), config)| update_addresses(old, nic, config))?;
            nics().try_for_each(|(old, nic)| add_default_routes(old, nic))
        })?;
        if current.cpu_limit != wanted.cpu_limit {
            self.cgroups()
                .ok_or_else(ended_error)?
                .limit_cpus(ServerOption::cpus(&definition.options).copied())?;
        }
        record_change(&wanted, true)
    }

    /// Adds the addresses and default routes that the NICs have lost. A default route that the
    /// guest has set stays.
    pub(super) fn restore_addresses_and_routes(&self) -> Result<(), Problem> {
        let init = self
            .init_process()
            .ok_or_else(|| failed("the container has ended"))?;
        let nics = self.current_settings().unwrap_or_default().nics;
        let addresses = Vec::from_iter(nics.iter().flat_map(|nic| nic.addresses.iter().copied()));
        let losses = Losses::of(init.id(), &addresses, &self.nic_names()).unwrap_or_default();
        init.in_network(|| {
            let mut outcome = Ok(());
            for nic in &nics {
                for address in nic
                    .addresses
                    .iter()
                    .filter(|network| losses.addresses.contains(&network.addr()))
                {
                    // The address exists only if the kernel has disabled it as a duplicate.
                    let _ = ip(&format!("address delete {address} dev {}", nic.name));
                    outcome = outcome.and(add_address(&nic.name, *address));
                }
                for gateway in nic
                    .gateways
                    .iter()
                    .filter(|address| losses.lacks_route_via(**address))
                {
                    outcome = outcome.and(set_default_route("add", nic, *gateway));
                }
            }
            outcome
        })
    }

    /// Removes and adds NICs, and returns the NICs that were kept. Ports are matched with NICs by
    /// order, so NICs after a new one are replaced too, and all NICs if the counts differ.
    fn replace_nics(
        &self,
        init: &Process,
        current_nics: Vec<LxcNic>,
        definition: &RunConfig,
    ) -> Result<Vec<LxcNic>, Problem> {
        let links = || netlink::links().failed_to("list the host's interfaces");
        let links_before = links()?;
        let current_ports = self.ports(&links_before)?;
        let files = PortFiles(&self.server_dir.folder);
        // The guest can move a NIC into another namespace. The old port would then lose its filter
        // to the port of the new NIC.
        let mut moved_ports = files.ports(&links_before);
        moved_ports.retain(|port| current_ports.iter().all(|link| link.number != port.number));
        for port in moved_ports {
            // After a reboot, the kernel may be removing the port at this moment.
            let has_gone = || {
                links().is_ok_and(|current_links| {
                    current_links.iter().all(|link| link.number != port.number)
                })
            };
            ports::remove(port)
                .or_else(|problem| if has_gone() { Ok(()) } else { Err(problem) })?;
        }
        let names = self.nic_names();
        let is_matched = current_ports.len() == current_nics.len();
        let mut wanted = definition.nics().peekable();
        let mut current_nics = current_nics.into_iter();
        let mut kept_nics = Vec::new();
        for port in current_ports {
            match current_nics.next().filter(|nic| {
                is_matched
                    && wanted
                        .next_if(|next| names.name_of(next.number) == nic.name)
                        .is_some()
            }) {
                Some(nic) => kept_nics.push(nic),
                None => ports::remove(port)?,
            }
        }
        for (nic, bridge) in wanted.filter_map(|nic| Some((nic, nic.bridge.as_ref()?))) {
            ports::add_nic(
                init.id(),
                &names.name_of(nic.number),
                nic,
                ports::mtu_of(&links_before, bridge)?,
            )?;
        }
        let links_after = links()?;
        let bridges = definition
            .nics()
            .filter_map(|nic| Some((nic.number, nic.bridge.as_ref()?)));
        for (port, (number, bridge)) in self.ports(&links_after)?.into_iter().zip(bridges) {
            if !ports::is_plugged(&links_after, port, Some(bridge)) {
                files.attach(number, &links_after, port, bridge)?;
            }
        }
        Ok(kept_nics)
    }
}

/// Gives a NIC its addresses, from inside the container's network. For a new NIC, `old` names no
/// bridge.
fn update_addresses(old: &LxcNic, nic: &LxcNic, config: &NicConfig) -> Result<(), Problem> {
    let name = &nic.name;
    if old.bridge != nic.bridge {
        ip(&format!("link set dev {name} address {} up", config.mac))?;
    }
    for address in &nic.addresses {
        add_address(name, *address)?;
    }
    for address in old
        .addresses
        .iter()
        .filter(|address| !nic.addresses.contains(address))
    {
        // Without this setting, deleting a subnet's primary address also deletes its secondaries.
        fs::write(
            format!("/proc/sys/net/ipv4/conf/{name}/promote_secondaries"),
            "1",
        )
        .failed_to("keep the other addresses")?;
        if netlink::has_address(*address).failed_to("list the server's addresses")? {
            ip(&format!("address delete {address} dev {name}"))?;
        }
    }
    for gateway in old
        .gateways
        .iter()
        .filter(|gateway| !nic.gateways.contains(gateway))
    {
        // Fails if the route was removed together with its address.
        let _ = ip(&format!("route delete default via {gateway} dev {name}"));
    }
    Ok(())
}

/// Adds a default route for each gateway that the NIC did not have before.
fn add_default_routes(old: &LxcNic, nic: &LxcNic) -> Result<(), Problem> {
    let mut new_gateways = nic
        .gateways
        .iter()
        .filter(|gateway| !old.gateways.contains(gateway));
    new_gateways.try_for_each(|gateway| set_default_route("replace", nic, *gateway))
}

fn add_address(nic_name: &str, address: IpNet) -> Result<(), Problem> {
    let options = if matches!(address, IpNet::V4(_)) {
        "broadcast +"
    } else {
        "nodad"
    };
    let refused = |problem| {
        failed(format!(
            "the server does not take the address {address}: {problem}"
        ))
    };
    ip(&format!(
        "address replace {address} {options} dev {nic_name}"
    ))
    .map(drop)
    .map_err(refused)
}

/// Sets a default route. `verb` is the subcommand of `ip route`.
fn set_default_route(verb: &str, nic: &LxcNic, gateway: IpAddr) -> Result<(), Problem> {
    let on_link = if nic
        .addresses
        .iter()
        .any(|network| network.contains(&gateway))
    {
        ""
    } else {
        " onlink"
    };
    ip(&format!(
        "route {verb} default via {gateway} dev {}{on_link}",
        nic.name
    ))
    .map(drop)
}
