//! Transfers a server's tracked state to the host to which it moves.

use std::net::IpAddr;

use log_format::codec::{decode_state, encode_state};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use super::{MAX_ENTRIES, MAX_GAP, System, Tracker, verify_checksum, with_checksum};

/// Distinguishes an export from a saved tracker in the checksum.
const KIND: &[u8] = b"server";

/// How a server has come to this host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrival {
    /// The server starts here, so its calls and connections are over.
    Cold,
    /// The server has moved while running.
    Live,
    /// The server was restored at the addresses of a removed server, and gets only that server's
    /// connections.
    Restored,
}

impl Tracker {
    /// The bytes for [`Tracker::import`]; `None` unless one of these addresses is followed, or was
    /// until a moment ago.
    pub fn export(&self, addresses: &[IpAddr]) -> Option<Vec<u8>> {
        let known = |address| {
            // In a named network, a late packet makes a named system of the address.
            let followed = self
                .systems
                .get(address)
                .filter(|system| system.owner.is_some());
            let followed = followed.map(|system| (self.heard_at, system));
            followed.or_else(|| self.departed.get(address).map(|(at, system)| (*at, system)))
        };
        let heard_at = addresses.iter().filter_map(known).map(|(at, _)| at).min()?;
        let systems = Vec::from_iter(
            addresses
                .iter()
                .filter_map(|address| Some((address, known(address)?.1))),
        );
        Some(with_checksum(
            KIND,
            encode_state(&(heard_at, systems)).ok()?,
        ))
    }

    /// Takes over what a server had on its former host. What this host has seen itself wins.
    /// Damaged bytes are ignored, and so are addresses that are not followed for this server.
    pub fn import(&mut self, server: ServerId, arrival: Arrival, bytes: &[u8], now: Timestamp) {
        let decoded = verify_checksum(KIND, bytes).and_then(|state| decode_state(state).ok());
        let Some((heard_at, systems)): Option<(Timestamp, Vec<(IpAddr, System)>)> = decoded else {
            return;
        };
        let should_import =
            |former: &System| arrival == Arrival::Restored || former.owner == Some(server);
        for (address, mut former) in systems
            .into_iter()
            .filter(|(_, former)| should_import(former))
        {
            let free_slots =
                MAX_ENTRIES.saturating_sub(self.systems.values().map(System::len).sum());
            let Some(current) = self
                .systems
                .get_mut(&address)
                .filter(|system| system.owner == Some(server))
            else {
                continue;
            };
            self.has_changed = true;
            self.imports += 1;
            if arrival == Arrival::Restored {
                current.merge_connections(former.connections, false, now);
                continue;
            }
            if arrival == Arrival::Cold {
                former.end_run(heard_at, heard_at);
                former.record_run_ended(now);
            }
            if now.since(heard_at) <= MAX_GAP {
                former.handle_short_gap(heard_at, now);
                current.completeness.continue_from(&former.completeness);
            } else {
                former.handle_long_gap(heard_at, now);
            }
            current.merge(former, free_slots, now);
        }
    }
}
