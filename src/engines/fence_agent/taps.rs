//! Detects traffic through a gateway that does not answer its probes. A tap is a packet capture on
//! a bridge. It costs the kernel work for each frame, so it exists only while probes go unanswered.

use std::collections::BTreeMap;

use engine_protocol::fencing::ProbedNetwork;
use log_format::event::Mac;
use pcap::{Active, Capture, Direction};

/// The maximum number of taps. Further networks rely on the reports of other hosts.
const MAX_TAPS: usize = 64;
/// The bytes captured of each frame. One packet a second is enough, whatever its contents.
const FRAME_BYTES: i32 = 64;
const BUFFER_BYTES: i32 = 16 << 10;
/// More frames than a tap's buffer holds.
const MAX_FRAMES: usize = 1_024;

/// The taps, by their bridge and their filter.
#[derive(Default)]
pub(super) struct Taps(BTreeMap<(String, String), Capture<Active>>);

impl Taps {
    /// Keeps a tap open for each network, which comes with its probe port's MAC address. Returns
    /// the names of the networks that have had traffic since the last call.
    pub(super) fn networks_with_traffic(
        &mut self,
        networks: &[(ProbedNetwork, Mac)],
    ) -> Vec<String> {
        let mut previous_taps = std::mem::take(&mut self.0);
        let mut names = Vec::new();
        for (network, probe_mac) in networks.iter().take(MAX_TAPS) {
            let key = (
                network.bridge.clone(),
                gateway_traffic_filter(network, *probe_mac),
            );
            let Some(mut tap) = previous_taps
                .remove(&key)
                .or_else(|| open(&key.0, &key.1).ok())
            else {
                continue;
            };
            let mut frames = 0;
            while frames < MAX_FRAMES && tap.next_packet().is_ok() {
                frames += 1;
            }
            if frames > 0 {
                names.push(network.name.clone());
            }
            self.0.insert(key, tap);
        }
        names
    }
}

/// The pcap filter for unicast packets from the gateway or beyond it. Broadcasts do not count,
/// since they also arrive over a link that works in one direction only.
fn gateway_traffic_filter(network: &ProbedNetwork, probe_mac: Mac) -> String {
    let range = network.guest.trunc();
    let routed = format!(
        "dst net {range} and (src host {} or not src net {range})",
        network.gateway
    );
    let tagged = network
        .vlan
        .map(|vlan| format!(" or (vlan {vlan} and {routed})"))
        .unwrap_or_default();
    format!("not ether multicast and not ether src {probe_mac} and (({routed}){tagged})")
}

/// Opens a promiscuous capture on a bridge. It sees the frames that the bridge's VLAN filter and
/// spanning tree have let through.
fn open(bridge: &str, filter: &str) -> Result<Capture<Active>, pcap::Error> {
    let builder = Capture::from_device(bridge)?
        .promisc(true)
        .immediate_mode(true)
        .snaplen(FRAME_BYTES);
    let mut capture = builder.buffer_size(BUFFER_BYTES).open()?.setnonblock()?;
    capture.direction(Direction::In)?;
    capture.filter(filter, true)?;
    Ok(capture)
}
