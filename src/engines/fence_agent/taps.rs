//! Looks for traffic through a gateway that misses its probes. A tap costs the kernel work for
//! each frame of the bridge, so it exists only meanwhile.

use std::collections::BTreeMap;

use engine_protocol::fencing::ProbedNetwork;
use log_format::event::Mac;
use pcap::{Active, Capture, Direction};

/// The most taps at once. The other networks have only the word of the other hosts.
const MAX_TAPS: usize = 64;
/// One packet a second is enough, and its contents do not matter.
const FRAME_BYTES: i32 = 64;
const BUFFER_BYTES: i32 = 16 << 10;
/// More frames than that buffer holds.
const MAX_FRAMES: usize = 1_024;

/// The taps, by their bridge and their filter.
#[derive(Default)]
pub(super) struct Taps(BTreeMap<(String, String), Capture<Active>>);

impl Taps {
    /// Keeps a tap for each of these networks, whose probe port has this MAC address. Returns the
    /// names of those that have had traffic since the last call.
    pub(super) fn networks_with_traffic(&mut self, networks: &[(ProbedNetwork, Mac)]) -> Vec<String> {
        let mut before = std::mem::take(&mut self.0);
        let mut names = Vec::new();
        for (network, probe_mac) in networks.iter().take(MAX_TAPS) {
            let key = (network.bridge.clone(), filter(network, *probe_mac));
            let Some(mut tap) = before.remove(&key).or_else(|| open(&key.0, &key.1).ok()) else { continue };
            let frames = (0..MAX_FRAMES).take_while(|_| tap.next_packet().is_ok()).count();
            if 0 < frames {
                names.push(network.name.clone());
            }
            self.0.insert(key, tap);
        }
        names
    }
}

/// Packets for one machine of the network, from the gateway or from beyond it. A broadcast would
/// also arrive over a link that works in one direction only.
fn filter(network: &ProbedNetwork, probe_mac: Mac) -> String {
    let range = network.guest.trunc();
    let routed = format!("dst net {range} and (src host {} or not src net {range})", network.gateway);
    let tagged = network.vlan.map(|vlan| format!(" or (vlan {vlan} and {routed})")).unwrap_or_default();
    format!("not ether multicast and not ether src {probe_mac} and (({routed}){tagged})")
}

/// A promiscuous bridge shows the frames that its VLANs and its spanning tree have passed.
fn open(bridge: &str, filter: &str) -> Result<Capture<Active>, pcap::Error> {
    let wanted = Capture::from_device(bridge)?.promisc(true).immediate_mode(true).snaplen(FRAME_BYTES);
    let mut capture = wanted.buffer_size(BUFFER_BYTES).open()?.setnonblock()?;
    capture.direction(Direction::In)?;
    capture.filter(filter, true)?;
    Ok(capture)
}
