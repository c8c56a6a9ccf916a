//! Finds the MAC addresses of the guests behind this machine's bridges, including guests that
//! another program runs.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// The maximum number of guests that the sensors know.
const MAX_GUESTS: usize = 4_096;
/// The prefixes that Proxmox, libvirt, LXC, Docker and Xen give to the bridge ports of their
/// guests.
const GUEST_PORT_PREFIXES: [&str; 5] = ["tap", "veth", "vnet", "vif", "fwpr"];
/// Bytes of an entry of `brforward` (`struct __fdb_entry` in linux/if_bridge.h).
const ENTRY_BYTES: usize = 16;

/// The addresses that the bridges have learnt on the ports of guests.
pub(crate) fn mac_addresses() -> Vec<[u8; 6]> {
    let devices = fs::read_dir("/sys/class/net")
        .into_iter()
        .flatten()
        .flatten();
    let macs: BTreeSet<[u8; 6]> = devices
        .flat_map(|device| guest_macs_of_bridge(&device.path()))
        .take(MAX_GUESTS)
        .collect();
    macs.into_iter().collect()
}

fn guest_macs_of_bridge(device: &Path) -> Vec<[u8; 6]> {
    let ports = fs::read_dir(device.join("brif"))
        .into_iter()
        .flatten()
        .flatten();
    let is_guest = |name: &str| {
        GUEST_PORT_PREFIXES
            .iter()
            .any(|start| name.starts_with(start))
    };
    let numbers = ports
        .filter(|port| port.file_name().to_str().is_some_and(is_guest))
        .filter_map(|port| {
            let number = fs::read_to_string(port.path().join("port_no")).ok()?;
            u16::from_str_radix(number.trim().trim_start_matches("0x"), 16).ok()
        });
    let numbers: BTreeSet<u16> = numbers.collect();
    if numbers.is_empty() {
        return Vec::new();
    }
    learnt_on(
        &numbers,
        &fs::read(device.join("brforward")).unwrap_or_default(),
    )
}

/// The addresses behind these ports in a bridge's table, without those of the ports themselves.
fn learnt_on(ports: &BTreeSet<u16>, table: &[u8]) -> Vec<[u8; 6]> {
    let learnt_mac = |entry: &[u8; ENTRY_BYTES]| {
        let [
            a,
            b,
            c,
            d,
            e,
            f,
            port_low,
            is_local,
            _,
            _,
            _,
            _,
            port_high,
            ..,
        ] = *entry;
        (is_local == 0 && ports.contains(&u16::from_le_bytes([port_low, port_high])))
            .then_some([a, b, c, d, e, f])
    };
    table.as_chunks().0.iter().filter_map(learnt_mac).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guests_are_the_learnt_addresses_of_their_ports() {
        let entry = |address, (low, high), is_local| {
            [
                &[address; 6][..],
                &[low, is_local, 0, 0, 0, 0, high, 0, 0, 0],
            ]
            .concat()
        };
        let table = [
            entry(1, (1, 0), 0),
            entry(2, (2, 0), 1),
            entry(3, (2, 0), 0),
            entry(4, (1, 1), 0),
        ]
        .concat();
        assert_eq!(
            learnt_on(&BTreeSet::from([2, 257]), &table),
            [[3; 6], [4; 6]]
        );
    }
}
