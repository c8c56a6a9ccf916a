//! Subtracts the traffic of the host's own health checks from the counters of a server's port, so
//! that no customer pays for it.

use std::collections::BTreeMap;
use std::sync::Mutex;

use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use crate::engine::ServerDir;
use crate::network::netlink::Link;
use crate::network::sip::private_link;
use crate::network::traffic::Traffic;
use crate::process::boot_id;
use crate::records::{self, held};
use crate::service::runs::LiveRun;

/// The file in a server's folder that keeps its [`Tally`], since a port outlasts the service.
const FILE: &str = "check-traffic.json";
/// The file is written whenever the checks have sent this much more: about once an hour.
const SAVE_AFTER_BYTES: u64 = 256 << 10;

#[derive(Default)]
pub(in crate::service) struct CheckTraffic(Mutex<BTreeMap<ServerId, Tally>>);

/// The traffic of the checks at one port. All directions are as the port sees them.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct Tally {
    /// The interface indexes of the port, and of its present link.
    port: u32,
    link: u32,
    /// The traffic of the present link, and that of all links to the port.
    of_link: Traffic,
    of_checks: Traffic,
    /// The last result. It must never decrease, or it would look like a reset and be billed again.
    rest: Traffic,
}

impl CheckTraffic {
    /// The traffic of a server's first port without that of the checks.
    pub(in crate::service) fn subtract_from(
        &self,
        server_dir: &ServerDir,
        port: &Link,
        links: &[Link],
        traffic: &BTreeMap<u32, Traffic>,
    ) -> Option<Traffic> {
        let port_traffic = *traffic.get(&port.number)?;
        let link = private_link::find_for_port(links, port)
            .and_then(|link| Some((link.number, *traffic.get(&link.number)?)));
        let cached = held(&self.0).get(&server_dir.server).copied();
        let before = cached
            .or_else(|| read_saved_tally(server_dir))
            .filter(|tally| tally.port == port.number);
        let before = before.unwrap_or(Tally {
            port: port.number,
            ..Tally::default()
        });
        let tally = before.updated(port_traffic, link);
        held(&self.0).insert(server_dir.server, tally);
        if before.of_checks.sent_bytes / SAVE_AFTER_BYTES
            != tally.of_checks.sent_bytes / SAVE_AFTER_BYTES
        {
            // After a failure, the tally stays in memory.
            let _ =
                records::replace_without_sync(&server_dir.folder.join(FILE), &(boot_id(), tally));
        }
        Some(tally.rest)
    }

    pub(in crate::service) fn keep_only(&self, runs: &BTreeMap<ServerId, LiveRun>) {
        held(&self.0).retain(|server, _| runs.contains_key(server));
    }
}

fn read_saved_tally(server_dir: &ServerDir) -> Option<Tally> {
    let (boot, tally): (String, Tally) = records::read(&server_dir.folder.join(FILE)).ok()??;
    (boot == boot_id()).then_some(tally)
}

impl Tally {
    /// Updates the tally with the counters of the port, and the index and counters of its link.
    fn updated(mut self, port_traffic: Traffic, link: Option<(u32, Traffic)>) -> Self {
        if let Some((number, link_traffic)) = link {
            // What the link receives, the port sends.
            let now = Traffic {
                received_bytes: link_traffic.sent_bytes,
                sent_bytes: link_traffic.received_bytes,
            };
            let before = if number == self.link {
                self.of_link
            } else {
                Traffic::default()
            };
            self.of_checks = combine_directions(
                self.of_checks,
                combine_directions(now, before, u64::saturating_sub),
                u64::saturating_add,
            );
            self.link = number;
            self.of_link = combine_directions(now, before, u64::max);
        }
        self.rest = combine_directions(
            self.rest,
            combine_directions(port_traffic, self.of_checks, u64::saturating_sub),
            u64::max,
        );
        self
    }
}

/// Combines two counts in each direction.
fn combine_directions(left: Traffic, right: Traffic, combine: fn(u64, u64) -> u64) -> Traffic {
    Traffic {
        received_bytes: combine(left.received_bytes, right.received_bytes),
        sent_bytes: combine(left.sent_bytes, right.sent_bytes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_traffic_of_all_links_is_taken_off_and_the_rest_never_goes_back() {
        let traffic = |received_bytes, sent_bytes| Traffic {
            received_bytes,
            sent_bytes,
        };
        let first = Tally::default().updated(traffic(1_000, 2_000), Some((7, traffic(300, 100))));
        assert_eq!(first.rest, traffic(900, 1_700));
        // The link has counted a packet that the port has not.
        let second = first.updated(traffic(1_000, 2_000), Some((7, traffic(350, 100))));
        assert_eq!(second.rest, first.rest);
        let without_link = second.updated(traffic(1_500, 2_050), None);
        assert_eq!(without_link.rest, traffic(1_400, 1_700));
        let new_link = without_link.updated(traffic(1_510, 2_070), Some((8, traffic(20, 10))));
        assert_eq!(new_link.rest, without_link.rest);
    }
}
