//! The WireGuard devices below the tunnels, the routes into them, and the probes through them.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};

use data_encoding::BASE64;
use engine_protocol::tunnel_number;
use ipnet::IpNet;
use log_format::event::{KeySlot, Mac, NetworkRouting, Problem, TunnelKey};
use log_format::ids::HostId;
use serde::{Deserialize, Serialize};

use super::tunnels::{DISCARD_PORT, FLOOD_MAC, Underlay, VNI_PREFIX, set_sysctl};
use crate::context::CallContext;
use crate::network::netlink::{self, Link};
use crate::network::{ip, ports, run_batch};
use crate::problem::IoContext;
use crate::program;

/// Large enough for any packet of a tunnel, so that no guest has to learn a smaller MTU.
const DEVICE_MTU: u32 = 1_570;
/// The bytes that WireGuard adds over IPv4.
const OVERHEAD: u32 = 60;
/// WireGuard pads each packet to a multiple of this.
const PADDING: u32 = 16;
/// A device needs some address, or the reverse path filter drops all that it receives.
const DEVICE_ADDRESS: &str = "169.254.1.3/32";
/// The routing table that leads the tunnels' packets into their key slots.
const KEY_SLOT_TABLE: u32 = 7_103;
/// The routing table that fragments long packets before they are encrypted. The number is also the
/// mark of the packets that it routes.
const FRAGMENT_TABLE: u32 = 7_104;
/// The base number of the routing tables for probes. Adding a key slot's number gives that key
/// slot's table.
const PROBE_TABLES: u32 = 7_105;
/// The priority of the first of the rules for these tables.
const FIRST_RULE: u32 = 7_096;

/// A host's key for one key slot. It has no `Debug`, so that no log can show it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct KeyPair {
    pub(super) key: TunnelKey,
    pub(super) private: [u8; 32],
}

/// Another host that can encrypt.
#[derive(PartialEq, Eq)]
pub(super) struct Peer {
    pub(super) host: HostId,
    pub(super) address: IpAddr,
    pub(super) keys: Vec<TunnelKey>,
    /// The key slot through which this host sends to the peer.
    pub(super) key_slot: Option<KeySlot>,
    pub(super) refuses_clear: bool,
}

/// The WireGuard configuration that the kernel should have. It is empty if there are no keys or no
/// peers.
#[derive(PartialEq, Eq, Default)]
pub(super) struct Layout {
    pub(super) keys: Vec<KeyPair>,
    pub(super) peers: Vec<Peer>,
}

/// What a probe through a key slot has found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    /// The peer has answered in the last seconds.
    Fresh,
    /// The peer has answered earlier, and is being probed again.
    Stale,
    /// The peer does not answer.
    Missing,
}

impl KeyPair {
    pub(super) fn generate(generation: u32) -> Result<Self, Problem> {
        let mut private = [0; 32];
        getrandom::fill(&mut private)
            .map_err(|error| io::Error::other(error.to_string()))
            .failed_to("make a key")?;
        // Clamp the key as the kernel does (RFC 7748). The kernel would take the unclamped key for
        // a new one, and end all sessions.
        private[0] &= 0b1111_1000;
        private[31] &= 0b0111_1111;
        private[31] |= 0b0100_0000;
        let (input, mut writer) = io::pipe().failed_to("make a key")?;
        writeln!(writer, "{}", BASE64.encode(&private)).failed_to("make a key")?;
        drop(writer);
        let printed = program::run(
            program::command("wg").arg("pubkey").stdin(input),
            &CallContext::default(),
        )?;
        let bytes = BASE64.decode(printed.trim().as_bytes()).unwrap_or_default();
        let public = <[u8; 32]>::try_from(bytes.as_slice())
            .map_err(io::Error::other)
            .failed_to("read a new key")?;
        Ok(Self {
            key: TunnelKey { generation, public },
            private,
        })
    }

    const fn key_slot(&self) -> KeySlot {
        KeySlot::of(self.key.generation)
    }
}

impl Layout {
    fn is_empty(&self) -> bool {
        self.keys.is_empty() || self.peers.is_empty()
    }

    /// The part of a key slot's configuration that has no secret.
    fn peer_sections(&self, key_slot: KeySlot) -> String {
        let section = |peer: &Peer| {
            let key = peer
                .keys
                .iter()
                .find(|key| KeySlot::of(key.generation) == key_slot)?;
            let key = BASE64.encode(&key.public);
            let endpoint = SocketAddr::new(peer.address, key_slot.port());
            let allowed = IpNet::from(peer.address);
            Some(format!(
                "[Peer]\nPublicKey = {key}\nAllowedIPs = {allowed}\nEndpoint = {endpoint}\n"
            ))
        };
        self.peers.iter().filter_map(section).collect()
    }

    /// The alias of a key slot's probe device. An answer counts only for the keys that the alias
    /// was computed from.
    fn fingerprint(&self, pair: &KeyPair, underlay: &Underlay) -> String {
        let inputs = format!(
            "{:?} {:?} {}",
            pair.key,
            underlay.local,
            self.peer_sections(pair.key_slot())
        );
        format!("{:.24}", blake3::hash(inputs.as_bytes()).to_hex())
    }

    /// The nftables commands that add WireGuard's rules to the tunnels' table.
    pub(super) fn rules(&self, underlay: &Underlay) -> String {
        if self.is_empty() {
            return String::new();
        }
        let drop_clear_rules = |field: &str| {
            let rule = |peer: &Peer| {
                let family = if peer.address.is_ipv4() { "ip" } else { "ip6" };
                format!("{family} {field} {} drop\n", peer.address)
            };
            String::from_iter(
                self.peers
                    .iter()
                    .filter(|peer| peer.refuses_clear)
                    .map(rule),
            )
        };
        include_str!("wireguard.nft")
            .replace("$CLEAR_FROM_PEERS", &drop_clear_rules("saddr"))
            .replace("$CLEAR_TO_PEERS", &drop_clear_rules("daddr"))
            .replace(
                "$PORTS",
                &format!("{}-{}", KeySlot::Even.port(), KeySlot::Odd.port()),
            )
            .replace(
                "$PROBES",
                &format!("{}, {}", probe_vni(KeySlot::Even), probe_vni(KeySlot::Odd)),
            )
            .replace("$LONGEST", &longest_packet(underlay).to_string())
            .replace("$SPLIT", &FRAGMENT_TABLE.to_string())
    }
}

const fn slot_number(key_slot: KeySlot) -> u8 {
    match key_slot {
        KeySlot::Even => 0,
        KeySlot::Odd => 1,
    }
}

fn device_name(key_slot: KeySlot) -> String {
    format!("palisade-wg{}", slot_number(key_slot))
}

/// The name of a VXLAN device that sends only through one key slot. Its packets pass the firewalls
/// of both hosts just as the tunnels' packets would.
fn probe_device_name(key_slot: KeySlot) -> String {
    format!("palisade-try{}", slot_number(key_slot))
}

/// The VNI of a key slot's probe device.
fn probe_vni(key_slot: KeySlot) -> u32 {
    VNI_PREFIX << 16 | (0xfff0 + u32::from(slot_number(key_slot)))
}

const fn probe_mac(host: HostId) -> Mac {
    let [high, low] = tunnel_number(host).to_be_bytes();
    let Mac([a, b, c, d, ..]) = NetworkRouting::GATEWAY_MAC;
    Mac([a, b, c, d, high, low])
}

/// A host's address on a key slot's probe device, in 169.254.80.0/20 or 169.254.96.0/20.
fn probe_address(key_slot: KeySlot, host: HostId) -> IpAddr {
    let [high, low] = tunnel_number(host).to_be_bytes();
    Ipv4Addr::new(169, 254, 80 + 16 * slot_number(key_slot) + high, low).into()
}

/// The longest packet over IPv4 that still fits the host's link once it is encrypted.
const fn longest_packet(underlay: &Underlay) -> u32 {
    underlay.link_mtu.saturating_sub(OVERHEAD) / PADDING * PADDING
}

fn has_devices(links: &[Link]) -> bool {
    KeySlot::ALL
        .into_iter()
        .any(|key_slot| ports::find_by_name(links, &device_name(key_slot)).is_some())
}

/// Whether the kernel has WireGuard. Only creating a device shows that, since it loads the module.
pub(super) fn is_in_kernel(links: &[Link]) -> bool {
    if has_devices(links) {
        return true;
    }
    let name = device_name(KeySlot::Even);
    let is_made = ip(&format!("link add name {name} type wireguard")).is_ok();
    // Fails if there is no such device.
    let _ = ip(&format!("link delete dev {name}"));
    is_made
}

/// Reads which peers have answered ARP through each key slot, and sends each a datagram, so that
/// the kernel probes again.
pub(super) fn probe_peers(
    layout: &Layout,
    underlay: &Underlay,
    links: &[Link],
) -> Result<BTreeMap<(HostId, KeySlot), Answer>, Problem> {
    let mut answers = BTreeMap::new();
    for pair in &layout.keys {
        let key_slot = pair.key_slot();
        let found = ports::find_by_name(links, &probe_device_name(key_slot));
        let Some(link) = found.filter(|link| link.alias == layout.fingerprint(pair, underlay))
        else {
            continue;
        };
        let Ok(socket) = UdpSocket::bind((probe_address(key_slot, underlay.host), 0)) else {
            continue;
        };
        socket
            .set_nonblocking(true)
            .failed_to("ask through WireGuard")?;
        let neighbours =
            netlink::neighbours_on(link.number).failed_to("list the host's neighbours")?;
        for peer in &layout.peers {
            let address = probe_address(key_slot, peer.host);
            // A failure shows as a missing answer.
            let _ = socket.send_to(&[], (address, DISCARD_PORT));
            if let Some((_, is_confirmed)) = neighbours
                .iter()
                .find(|(neighbour, _)| *neighbour == address)
            {
                answers.insert(
                    (peer.host, key_slot),
                    if *is_confirmed {
                        Answer::Fresh
                    } else {
                        Answer::Stale
                    },
                );
            }
        }
    }
    Ok(answers)
}

/// Makes or removes devices, routes and rules.
pub(super) fn follow(layout: &Layout, underlay: &Underlay, links: &[Link]) -> Result<(), Problem> {
    if layout.is_empty() {
        return if has_devices(links) {
            remove(links)
        } else {
            Ok(())
        };
    }
    let devices = Vec::from_iter(
        layout
            .keys
            .iter()
            .map(|pair| (pair, ensure_device(layout, pair, links))),
    );
    // Write the routes first. Over IPv6, a probe would otherwise keep using a route that it cached
    // before them.
    let mut outcome = apply_routes(layout, underlay);
    for (pair, provided) in devices {
        let probed =
            provided.and_then(|is_new| ensure_probe_device(layout, pair, underlay, links, is_new));
        outcome = probed.and(outcome);
    }
    outcome
}

/// Creates a key slot's device if needed, and returns whether it is new. A device with another key
/// is not reused, since its sessions would go on answering.
fn ensure_device(layout: &Layout, pair: &KeyPair, links: &[Link]) -> Result<bool, Problem> {
    let name = device_name(pair.key_slot());
    let alias = BASE64.encode(&pair.key.public);
    let is_new =
        !ports::find_by_name(links, &name).is_some_and(|link| link.is_up && link.alias == alias);
    if is_new {
        // Fails if there is no such device.
        let _ = ip(&format!("link delete dev {name}"));
        ip(&format!(
            "link add name {name} mtu {DEVICE_MTU} type wireguard"
        ))?;
        ip(&format!(
            "address add {DEVICE_ADDRESS} dev {name} scope link"
        ))?;
    }
    // The route to a peer's address leads through the host's link, and not through this device.
    set_sysctl(&format!("ipv4/conf/{name}/rp_filter"), "2");
    let private = BASE64.encode(&pair.private);
    let port = pair.key_slot().port();
    let peers = layout.peer_sections(pair.key_slot());
    configure(
        &name,
        &format!("[Interface]\nPrivateKey = {private}\nListenPort = {port}\n{peers}"),
    )?;
    if is_new {
        ip(&format!("link set dev {name} alias {alias} up"))?;
    }
    Ok(is_new)
}

/// Configures a device, unless it already has this configuration. While `wg` writes one, each peer
/// has no allowed address for a moment, and its packets are dropped.
fn configure(device: &str, wanted: &str) -> Result<(), Problem> {
    let context = CallContext::default();
    let present = program::run(program::command("wg").args(["showconf", device]), &context)?;
    if sections(&present) == sections(wanted) {
        return Ok(());
    }
    let mut command = program::command("wg");
    command.args(["syncconf", device, "/dev/stdin"]);
    program::write_to("wg", &mut command, &context, |input| {
        input.write_all(wanted.as_bytes())
    })
}

/// The lines of each section of a configuration, whatever their order.
fn sections(configuration: &str) -> BTreeSet<BTreeSet<&str>> {
    let sections = configuration.split("[Peer]");
    sections
        .map(|section| section.lines().filter(|line| !line.is_empty()).collect())
        .collect()
}

/// Creates a key slot's probe device. It is recreated whenever a key changes, which discards all
/// earlier answers.
fn ensure_probe_device(
    layout: &Layout,
    pair: &KeyPair,
    underlay: &Underlay,
    links: &[Link],
    is_key_slot_new: bool,
) -> Result<(), Problem> {
    let key_slot = pair.key_slot();
    let name = probe_device_name(key_slot);
    let alias = layout.fingerprint(pair, underlay);
    if !is_key_slot_new
        && ports::find_by_name(links, &name).is_some_and(|link| link.is_up && link.alias == alias)
    {
        return Ok(());
    }
    // Fails if there is no such device.
    let _ = ip(&format!("link delete dev {name}"));
    let mac = probe_mac(underlay.host);
    let vni = probe_vni(key_slot);
    let local_option = underlay
        .local
        .map(|local| format!(" local {local}"))
        .unwrap_or_default();
    let port = NetworkRouting::TUNNEL_PORT;
    ip(&format!(
        "link add name {name} address {mac} type vxlan id {vni} dstport {port} nolearning dev {}{local_option}",
        device_name(key_slot)
    ))?;
    ip(&format!(
        "address add {}/20 dev {name} scope link",
        probe_address(key_slot, underlay.host)
    ))?;
    set_sysctl(&format!("ipv6/conf/{name}/disable_ipv6"), "1");
    set_sysctl(&format!("ipv4/neigh/{name}/base_reachable_time_ms"), "3000");
    set_sysctl(&format!("ipv4/neigh/{name}/delay_first_probe_time"), "1");
    // Only an entry that names the key slot sends through it, so the device must not learn entries
    // by itself.
    let entries = |peer: &Peer| {
        let destination = format!(
            "dev {name} dst {} via {}",
            peer.address,
            device_name(key_slot)
        );
        [
            format!("fdb append {FLOOD_MAC} {destination}"),
            format!("fdb replace {} {destination}", probe_mac(peer.host)),
        ]
    };
    run_batch(
        "bridge",
        &Vec::from_iter(layout.peers.iter().flat_map(entries)),
    )?;
    ip(&format!("link set dev {name} alias {alias} up")).map(drop)
}

/// Writes the routes into the key slots. Replacing a route moves a tunnel between one packet and
/// the next.
fn apply_routes(layout: &Layout, underlay: &Underlay) -> Result<(), Problem> {
    let is_ipv4 = layout.peers.iter().any(|peer| peer.address.is_ipv4());
    let default_route = if is_ipv4 { "0.0.0.0/0" } else { "::/0" };
    // Routers do not fragment IPv6, so there the encrypted packet is fragmented instead.
    let mtu_option = if is_ipv4 {
        format!(" mtu {}", longest_packet(underlay))
    } else {
        String::new()
    };
    let probe_route = |key_slot| {
        format!(
            "route replace {default_route} dev {} table {}",
            device_name(key_slot),
            PROBE_TABLES + u32::from(slot_number(key_slot))
        )
    };
    let mut lines = Vec::from(KeySlot::ALL.map(probe_route));
    let wanted = layout
        .peers
        .iter()
        .filter_map(|peer| Some((IpNet::from(peer.address), peer.key_slot?)));
    let wanted = BTreeMap::from_iter(wanted);
    for (table, mtu_option) in [(FRAGMENT_TABLE, mtu_option.as_str()), (KEY_SLOT_TABLE, "")] {
        for (to, key_slot) in &wanted {
            lines.push(format!(
                "route replace {to} dev {}{mtu_option} table {table}",
                device_name(*key_slot)
            ));
        }
        let present = netlink::destinations(table).failed_to("read the host's routes")?;
        let others = present.into_iter().filter(|to| !wanted.contains_key(to));
        lines.extend(others.map(|to| format!("route delete {to} table {table}")));
    }
    apply_policy_rules(if is_ipv4 { "-4" } else { "-6" }, true).and(run_batch("ip", &lines))
}

/// Adds or removes the policy rules. Each is identified by its priority, since the versions of `ip`
/// list them in different words.
fn apply_policy_rules(family: &str, are_wanted: bool) -> Result<(), Problem> {
    let probe_rule = |key_slot| {
        (
            format!("oif {}", device_name(key_slot)),
            PROBE_TABLES + u32::from(slot_number(key_slot)),
        )
    };
    let rules = [
        probe_rule(KeySlot::Even),
        probe_rule(KeySlot::Odd),
        (format!("iif lo fwmark {FRAGMENT_TABLE}"), FRAGMENT_TABLE),
        (
            format!("iif lo ipproto 17 dport {}", NetworkRouting::TUNNEL_PORT),
            KEY_SLOT_TABLE,
        ),
    ];
    // The listing for IPv6 fails on a kernel without IPv6.
    let listing = ip(&format!("{family} -Numeric rule show")).unwrap_or_default();
    for (priority, (test, table)) in (FIRST_RULE..).zip(rules) {
        let is_there = listing.lines().any(|line| {
            line.starts_with(&format!("{priority}:")) && line.contains(&format!("lookup {table}"))
        });
        if are_wanted && !is_there {
            // systemd-networkd removes the rules of all other protocols.
            ip(&format!(
                "{family} rule add priority {priority} {test} lookup {table} protocol kernel"
            ))?;
        } else if is_there && !are_wanted {
            ip(&format!(
                "{family} rule delete priority {priority} lookup {table}"
            ))?;
        }
    }
    Ok(())
}

/// Removes the WireGuard devices. The kernel removes their routes and probe devices with them.
fn remove(links: &[Link]) -> Result<(), Problem> {
    apply_policy_rules("-4", false)?;
    apply_policy_rules("-6", false)?;
    let present = KeySlot::ALL
        .into_iter()
        .filter_map(|key_slot| ports::find_by_name(links, &device_name(key_slot)));
    run_batch(
        "ip",
        &Vec::from_iter(present.map(|link| format!("link delete dev {}", link.name))),
    )
}
