//! The TCP connections of one system, with the sequence numbers needed to make their peers
//! reconnect after a restart.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Connection;
use super::activity::{Ends, Sent};

/// The maximum number of connections of one address.
const MAX_CONNECTIONS: usize = 16_384;
/// The number of connections that each system is guaranteed, plus two for each phone.
const GUARANTEED: usize = 256;
/// A connection on which the system has sent no data for this long has ended unseen.
const SILENT_FOR: Duration = Duration::from_secs(25 * 3_600);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Numbers {
    /// The sequence numbers of the next byte that the system would send, and of the next that it
    /// expects.
    sequence: u32,
    acknowledged: u32,
    /// When the system last sent data.
    used_at: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Connections(BTreeMap<Ends, Numbers>);

impl Connections {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// The number of connections that a system with this many phones may have. `has_spare_capacity`
    /// is about the whole host.
    pub(super) fn capacity(phones: usize, has_spare_capacity: bool) -> usize {
        if has_spare_capacity {
            MAX_CONNECTIONS
        } else {
            MAX_CONNECTIONS.min(GUARANTEED + 2 * phones)
        }
    }

    /// Follows what the system has sent. Only data adds a connection, since that proves it open.
    pub(super) fn ingest(&mut self, ends: Ends, sent: Sent, capacity: usize, now: Timestamp) {
        match sent {
            Sent::Data {
                sequence,
                acknowledged,
            } if self.len() < capacity || self.0.contains_key(&ends) => {
                self.0.insert(
                    ends,
                    Numbers {
                        sequence,
                        acknowledged,
                        used_at: now,
                    },
                );
            }
            Sent::Data { .. } => {}
            Sent::Ack { acknowledged } => {
                self.0
                    .entry(ends)
                    .and_modify(|numbers| numbers.acknowledged = acknowledged);
            }
            Sent::Close => _ = self.0.remove(&ends),
        }
    }

    /// The system's port of each connection.
    pub(super) fn ports(&self) -> impl Iterator<Item = u16> {
        self.0.keys().map(|(port, _)| *port)
    }

    /// The connections that the system at this address has not used since its run began.
    pub(super) fn dead_connections(
        &self,
        system: IpAddr,
        began: Timestamp,
    ) -> impl Iterator<Item = Connection> {
        let dead = self
            .0
            .iter()
            .filter(move |(_, numbers)| numbers.used_at < began);
        dead.map(
            move |(
                (port, peer),
                Numbers {
                    sequence,
                    acknowledged,
                    ..
                },
            )| Connection {
                own: SocketAddr::new(system, *port),
                peer: *peer,
                sequence: *sequence,
                acknowledged: *acknowledged,
            },
        )
    }

    /// Takes over the connections of a former host. Its clock may be ahead, so none counts as used
    /// after `until`.
    pub(super) fn merge(&mut self, former: Self, capacity: usize, until: Timestamp) {
        for (ends, numbers) in former
            .0
            .into_iter()
            .take(capacity.saturating_sub(self.len()))
        {
            self.0.entry(ends).or_insert(Numbers {
                used_at: numbers.used_at.min(until),
                ..numbers
            });
        }
    }

    /// Forgets the connections that were last used before this time, or more than a day ago. If the
    /// table is nearly full, also forgets the older half of those without a phone.
    pub(super) fn sweep(
        &mut self,
        before: Timestamp,
        now: Timestamp,
        capacity: usize,
        is_phone: impl Fn(SocketAddr) -> bool,
    ) {
        self.0.retain(|_, numbers| {
            before <= numbers.used_at && now.since(numbers.used_at) < SILENT_FOR
        });
        if capacity / 8 * 7 < self.len() {
            let others = self.0.iter().filter(|((_, peer), _)| !is_phone(*peer));
            let mut others = Vec::from_iter(others.map(|(ends, numbers)| (numbers.used_at, *ends)));
            others.sort_unstable();
            others.truncate(others.len() / 2);
            for (_, ends) in others {
                self.0.remove(&ends);
            }
        }
    }
}
