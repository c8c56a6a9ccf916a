//! Which devices the chain hooks into.
//!
//! Frames that a bridge forwards between its ports never pass a hook on the bridge itself, so its
//! ports are hooked too: on a hypervisor the guests are behind them. Routed packets only leave
//! through a bridge. So for a bridge without an uplink, such as Docker's, the devices from which
//! the kernel routes are hooked as well.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::layout::{DeviceName, Layout, MAX_DEVICES};
use super::links::{Kind, Link};

/// The maximum number of devices, and of ports of each, that a message names. A hypervisor may have
/// hundreds.
const MAX_NAMES_SHOWN: usize = 12;

/// A device of the configuration that is hooked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Covered {
    pub device: DeviceName,
    /// For a bridge, its ports that are hooked too.
    pub ports: Vec<DeviceName>,
}

/// The result of applying a layout to the devices that exist.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Coverage {
    /// Devices to hook into.
    pub(super) hooked: Vec<DeviceName>,
    /// The hooked devices that get frames which another one has already seen: bridges and VLAN
    /// devices.
    pub(super) repeating_devices: Vec<DeviceName>,
    /// The hooked devices on which a fast path is worthwhile, because outside traffic arrives
    /// there.
    pub(super) fast_path_devices: Vec<DeviceName>,
    /// The bridges that only routed packets reach from outside, whose addresses NAT may hide.
    pub(super) routed_bridges: Vec<DeviceName>,
    /// The devices of the layout with their ports, and those that route to them.
    pub(super) covered: Vec<Covered>,
    /// Devices of the layout that are not there.
    pub(super) missing: Vec<DeviceName>,
    /// Devices that exceed a chain's limit, or whose name cannot be written in a script.
    pub(super) left_out: Vec<String>,
}

/// Whether this is a fence agent's port. No attack passes it, so it must not displace a guest's
/// port.
fn is_fence_agent_port(link: &Link) -> bool {
    link.name
        .strip_prefix("probe")
        .is_some_and(|rest| rest.len() == 8 && u32::from_str_radix(rest, 16).is_ok())
}

fn is_named_in_layout(layout: &Layout, link: &Link) -> bool {
    layout.devices().iter().any(|name| name.get() == link.name)
}

/// Whether this is a bridge that packets from outside reach only through the host's routes.
fn is_behind_routes(link: &Link, links: &[Link]) -> bool {
    link.kind == Kind::Bridge
        && link.forwards
        && !link.is_tunnelled
        && !links
            .iter()
            .any(|port| port.master == Some(link.index) && port.is_uplink())
}

/// The devices through which packets for a named bridge arrive, if the host routes them there.
fn routing_devices<'a>(layout: &Layout, links: &'a [Link]) -> Vec<&'a Link> {
    let is_named = |link: &Link| is_named_in_layout(layout, link);
    if !links
        .iter()
        .any(|link| is_named(link) && is_behind_routes(link, links))
    {
        return Vec::new();
    }
    let is_entrance =
        |link: &&Link| link.forwards && link.master.is_none() && link.kind != Kind::Loopback;
    let leads_out = |link: &&Link| !link.is_tunnelled && !is_behind_routes(link, links);
    links
        .iter()
        .filter(is_entrance)
        .filter(leads_out)
        .filter(|link| !is_named(link))
        .collect()
}

impl Coverage {
    /// Computes the coverage. If there are more devices than a chain allows, uplinks and the
    /// devices that the layout names are preferred.
    pub(super) fn of(layout: &Layout, links: &[Link]) -> Self {
        let is_named = |link: &Link| is_named_in_layout(layout, link);
        let is_chosen = |link: &&Link| {
            is_named(link)
                || (link.is_tunnelled && layout.is_on_devices())
                || (layout.is_everywhere() && link.master.is_none() && link.kind != Kind::Loopback)
        };
        let chosen: Vec<&Link> = links.iter().filter(is_chosen).collect();
        let ports_of = |bridge: &Link| {
            let number = (bridge.kind == Kind::Bridge).then_some(bridge.index);
            links.iter().filter(move |link| {
                link.master.is_some() && link.master == number && !is_fence_agent_port(link)
            })
        };
        let routing = routing_devices(layout, links);
        let is_on_tunnelled_bridge = |link: &Link| {
            chosen.iter().any(|other_link| {
                other_link.is_tunnelled
                    && [Some(link.index), link.master].contains(&Some(other_link.index))
            })
        };
        let mut ranked: Vec<(bool, &str, &Link)> = chosen
            .iter()
            .flat_map(|link| std::iter::once(*link).chain(ports_of(link)))
            .chain(routing.iter().copied())
            .map(|link| {
                (
                    is_on_tunnelled_bridge(link)
                        || !(is_named(link) || link.is_uplink() || link.kind == Kind::Bridge),
                    link,
                )
            })
            .map(|(has_low_priority, link)| (has_low_priority, link.name.as_str(), link))
            .collect();
        ranked.sort_by_key(|(has_low_priority, name, _)| (*has_low_priority, *name));
        ranked.dedup_by_key(|(_, name, _)| *name);
        let mut hooked: BTreeMap<u32, DeviceName> = BTreeMap::new();
        let mut left_out = Vec::new();
        for (_, name, link) in ranked {
            match DeviceName::try_new(name) {
                Ok(device) if hooked.len() < MAX_DEVICES => {
                    hooked.insert(link.index, device);
                }
                Ok(_) | Err(_) => left_out.push(name.to_owned()),
            }
        }
        let hooked_name = |link: &Link| hooked.get(&link.index).cloned();
        let is_repeat = |link: &&Link| match link.kind {
            Kind::Bridge => ports_of(link).any(|port| hooked.contains_key(&port.index)),
            Kind::Vlan => link.lower.is_some_and(|lower| hooked.contains_key(&lower)),
            Kind::Loopback | Kind::Uplink | Kind::Other => false,
        };
        let fast_path_links = chosen
            .iter()
            .filter(|link| !link.is_tunnelled)
            .flat_map(|link| {
                let uplinks: Vec<&Link> = ports_of(link).filter(|port| port.is_uplink()).collect();
                if uplinks.is_empty() {
                    vec![*link]
                } else {
                    uplinks
                }
            });
        let covered = chosen.iter().filter_map(|link| {
            Some(Covered {
                device: hooked_name(link)?,
                ports: sorted(ports_of(link).filter_map(hooked_name)),
            })
        });
        let routing = routing.iter().filter_map(|link| {
            Some(Covered {
                device: hooked_name(link)?,
                ports: Vec::new(),
            })
        });
        let inner = links
            .iter()
            .filter(|link| layout.is_on_devices() && is_behind_routes(link, links));
        let exists = |name: &DeviceName| links.iter().any(|link| link.name == name.get());
        Self {
            repeating_devices: sorted(links.iter().filter(is_repeat).filter_map(hooked_name)),
            fast_path_devices: sorted(fast_path_links.filter_map(hooked_name)),
            routed_bridges: sorted(
                inner
                    .filter_map(|link| DeviceName::try_new(&link.name).ok())
                    .take(MAX_DEVICES),
            ),
            covered: covered.chain(routing).collect(),
            missing: layout
                .devices()
                .iter()
                .filter(|name| !exists(name))
                .cloned()
                .collect(),
            left_out,
            hooked: sorted(hooked.into_values()),
        }
    }
}

/// Whether a bridge forwards frames from outside to machines other than this host.
pub(super) fn has_guests(links: &[Link], watched: &[String]) -> bool {
    links
        .iter()
        .filter(|link| link.kind == Kind::Bridge)
        .any(|bridge| {
            let mut ports = links
                .iter()
                .filter(|link| link.master == Some(bridge.index))
                .peekable();
            let is_watched = watched.contains(&bridge.name) && ports.peek().is_some();
            is_watched || ports.any(Link::is_uplink)
        })
}

fn sorted(names: impl Iterator<Item = DeviceName>) -> Vec<DeviceName> {
    let mut names: Vec<DeviceName> = names.collect();
    names.sort();
    names.dedup();
    names
}

/// Displays names separated by commas; of a long list only the first ones.
pub(super) struct Names<'a, T>(pub(super) &'a [T]);

impl<T: fmt::Display> fmt::Display for Names<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, name) in self.0.iter().take(MAX_NAMES_SHOWN).enumerate() {
            write!(f, "{}{name}", if index == 0 { "" } else { ", " })?;
        }
        match self.0.len().saturating_sub(MAX_NAMES_SHOWN) {
            0 => Ok(()),
            more => write!(f, " and {more} more"),
        }
    }
}

/// Devices, each with its ports.
pub(super) struct DevicePorts<'a>(pub(super) &'a [Covered]);

impl fmt::Display for DevicePorts<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for Covered { device, ports } in self.0.iter().take(MAX_NAMES_SHOWN) {
            write!(f, "{separator}{device}")?;
            separator = ", ";
            if !ports.is_empty() {
                let noun = if ports.len() == 1 { "port" } else { "ports" };
                write!(f, " and its {noun} {}", Names(ports))?;
                separator = "; ";
            }
        }
        match self.0.len().saturating_sub(MAX_NAMES_SHOWN) {
            0 => Ok(()),
            more => write!(f, "{separator}{more} more devices"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::layout::TableName;
    use super::*;

    fn link(number: u32, name: &str, kind: Kind, master: u32) -> Link {
        let master = Some(master).filter(|master| *master != 0);
        Link {
            name: name.to_owned(),
            index: number,
            master,
            lower: None,
            kind,
            has_ethernet: true,
            is_tunnelled: false,
            forwards: false,
        }
    }

    /// A hypervisor with two guests on a bridge, a VLAN device on that bridge, and an unrelated
    /// device.
    fn hypervisor() -> Vec<Link> {
        vec![
            link(1, "lo", Kind::Loopback, 0),
            link(2, "eno1", Kind::Uplink, 4),
            link(3, "eno2", Kind::Uplink, 0),
            link(4, "vmbr0", Kind::Bridge, 0),
            link(5, "tap101i0", Kind::Other, 4),
            link(6, "tap100i0", Kind::Other, 4),
            Link {
                lower: Some(4),
                ..link(7, "vmbr0.7", Kind::Vlan, 0)
            },
        ]
    }

    /// The same devices, detached from their bridge.
    fn without_bridge(links: &[Link]) -> Vec<Link> {
        links
            .iter()
            .map(|link| Link {
                master: None,
                ..link.clone()
            })
            .collect()
    }

    fn on(devices: &[&str]) -> Layout {
        Layout::try_new(
            devices,
            TableName::default(),
            &Layout::default().traffic().sip_ports,
        )
        .unwrap()
    }

    fn names(devices: &[DeviceName]) -> Vec<&str> {
        devices.iter().map(DeviceName::get).collect()
    }

    #[test]
    fn a_bridge_brings_its_ports_and_says_so() {
        let coverage = Coverage::of(&on(&["vmbr0"]), &hypervisor());
        assert_eq!(
            names(&coverage.hooked),
            ["eno1", "tap100i0", "tap101i0", "vmbr0"]
        );
        assert_eq!(
            DevicePorts(&coverage.covered).to_string(),
            "vmbr0 and its ports eno1, tap100i0, tap101i0"
        );
        assert_eq!(
            (
                names(&coverage.fast_path_devices),
                names(&coverage.repeating_devices)
            ),
            (vec!["eno1"], vec!["vmbr0"])
        );
    }

    #[test]
    fn a_device_that_is_not_there_is_missing_and_a_port_alone_is_itself() {
        let coverage = Coverage::of(&on(&["eno1", "eno9"]), &hypervisor());
        assert_eq!(
            (names(&coverage.hooked), names(&coverage.missing)),
            (vec!["eno1"], vec!["eno9"])
        );
        assert_eq!(names(&coverage.fast_path_devices), ["eno1"]);
        assert!(coverage.repeating_devices.is_empty());
    }

    #[test]
    fn a_bridge_without_a_way_out_brings_the_devices_that_route_to_it() {
        let mut links = hypervisor();
        links.extend([
            link(8, "docker0", Kind::Bridge, 0),
            link(9, "veth1", Kind::Other, 8),
        ]);
        links.push(link(10, "docker1", Kind::Bridge, 0));
        assert_eq!(
            names(&Coverage::of(&on(&["docker0"]), &links).hooked),
            ["docker0", "veth1"]
        );
        for link in links.iter_mut() {
            link.forwards = true;
        }
        let coverage = Coverage::of(&on(&["docker0"]), &links);
        assert_eq!(
            DevicePorts(&coverage.covered).to_string(),
            "docker0 and its port veth1; eno2, vmbr0, vmbr0.7"
        );
        assert_eq!(
            names(&coverage.hooked),
            ["docker0", "eno2", "veth1", "vmbr0", "vmbr0.7"]
        );
        let bridged = Coverage::of(&on(&["vmbr0"]), &links);
        assert_eq!(
            names(&bridged.hooked),
            ["eno1", "tap100i0", "tap101i0", "vmbr0"]
        );
        assert_eq!(names(&bridged.routed_bridges), ["docker0", "docker1"]);
    }

    #[test]
    fn everywhere_is_every_device_once() {
        let coverage = Coverage::of(&on(&[]).on_all_devices(), &hypervisor());
        assert_eq!(
            names(&coverage.hooked),
            ["eno1", "eno2", "tap100i0", "tap101i0", "vmbr0", "vmbr0.7"],
            "all but loopback"
        );
        assert_eq!(names(&coverage.repeating_devices), ["vmbr0", "vmbr0.7"]);
    }

    #[test]
    fn guests_are_behind_a_bridge_that_leads_out_or_is_watched() {
        let mut links = hypervisor();
        assert!(has_guests(&links, &[]));
        links.retain(|link| link.name != "eno1");
        assert!(
            !has_guests(&links, &[]),
            "containers' bridge: the host routes, and sees it all"
        );
        assert!(has_guests(&links, &["vmbr0".to_owned()]));
        links.retain(|link| link.master.is_none());
        assert!(!has_guests(&links, &["vmbr0".to_owned()]));
    }

    #[test]
    fn of_too_many_ports_those_of_guests_are_left_out_and_named() {
        let mut links = hypervisor();
        links.extend((0..300).map(|at| link(100 + at, &format!("a{at:03}"), Kind::Other, 4)));
        links.push(link(99, "zuplink", Kind::Uplink, 4));
        let coverage = Coverage::of(&on(&["vmbr0"]), &links);
        assert_eq!(
            (coverage.hooked.len(), coverage.left_out.len()),
            (MAX_DEVICES, 305 - MAX_DEVICES)
        );
        assert!(names(&coverage.hooked).contains(&"zuplink"));
        let every = Coverage::of(&on(&[]).on_all_devices(), &without_bridge(&links));
        assert!(
            DevicePorts(&every.covered)
                .to_string()
                .ends_with(", 244 more devices")
        );
        assert!(
            Names(&coverage.left_out)
                .to_string()
                .ends_with(" and 37 more"),
            "{:?}",
            coverage.left_out
        );
    }
}
