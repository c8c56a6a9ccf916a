//! Takes what is known of a server to the host to which it moves.

use std::net::IpAddr;

use log_format::codec::{decode_state, encode_state};
use log_format::ids::VpsId;
use log_format::time::Timestamp;

use super::{MAX_GAP, MAX_HELD, System, Tracker, sealed, unsealed};

/// Tells an export from a saved tracker in the checksum.
const KIND: &[u8] = b"server";

impl Tracker {
    /// The bytes for [`Tracker::import`]; `None` if none of these addresses is followed.
    pub fn export(&self, addresses: &[IpAddr]) -> Option<Vec<u8>> {
        let systems = Vec::from_iter(addresses.iter().filter_map(|it| self.systems.get_key_value(it)));
        if systems.is_empty() {
            return None;
        }
        Some(sealed(KIND, encode_state(&(self.heard_at, systems)).ok()?))
    }

    /// Takes over the phones, trunks and failures that a server had on its former host. What this
    /// host has seen itself wins. Damaged bytes are ignored, and so are addresses that are not
    /// followed for this server.
    pub fn import(&mut self, server: VpsId, bytes: &[u8], now: Timestamp) {
        let decoded = unsealed(KIND, bytes).and_then(|state| decode_state(state).ok());
        let Some((heard_at, systems)): Option<(Timestamp, Vec<(IpAddr, System)>)> = decoded else { return };
        for (address, mut former) in systems.into_iter().filter(|(_, former)| former.owner == Some(server)) {
            let room = MAX_HELD.saturating_sub(self.systems.values().map(System::len).sum());
            let Some(own) = self.systems.get_mut(&address).filter(|own| own.owner == Some(server)) else {
                continue;
            };
            former.restarted(now);
            if now.since(heard_at) <= MAX_GAP {
                former.bridge(heard_at, now);
                own.sight.continue_from(&former.sight);
            } else {
                former.lose(heard_at, now);
            }
            own.merge(former, room, now);
            (self.has_changed, self.imports) = (true, self.imports + 1);
        }
    }
}
