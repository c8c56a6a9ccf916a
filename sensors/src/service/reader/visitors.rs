//! Distinguishes TLS clients that may be phones from those that visit only once.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use log_format::time::Timestamp;

use crate::keyed::Key;
use crate::table::Table;

/// The maximum number of clients that are remembered; the oldest is evicted.
const MAX_VISITORS: usize = 4_096;
/// A session counts as lasting once its data spans this time.
const LASTS_AFTER: Duration = Duration::from_secs(10);
/// A client counts as returning after this many separate visits.
const VISITS: u8 = 3;
const VISITS_APART: Duration = Duration::from_secs(30);
/// After this long without data, a client is new again. Phones register more often.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(2 * 3_600);

#[derive(Clone, Copy)]
struct Visitor {
    /// The port of the client's latest session, and the time of that session's first data.
    session: (u16, Timestamp),
    visits: u8,
    visited_at: Timestamp,
}

/// The TLS clients, by the addresses of system and client.
pub(super) struct Visitors(Table<(IpAddr, IpAddr), Visitor>);

impl Visitors {
    pub(super) fn new(key: Key) -> Self {
        Self(Table::new(MAX_VISITORS, key))
    }

    /// Records a client's data. Returns whether the client has a long-lived session or keeps
    /// returning.
    pub(super) fn record_visit(
        &mut self,
        system: IpAddr,
        client: SocketAddr,
        now: Timestamp,
    ) -> bool {
        let key = (system, client.ip());
        let session = (client.port(), now);
        let Some(known) = self
            .0
            .get_mut(&key)
            .filter(|visitor| now.since(visitor.visited_at) < FORGOTTEN_AFTER)
        else {
            self.0.insert(
                key,
                Visitor {
                    session,
                    visits: 1,
                    visited_at: now,
                },
            );
            return false;
        };
        if known.session.0 != client.port() {
            known.session = session;
        }
        if now.since(known.visited_at) >= VISITS_APART {
            known.visits = known.visits.saturating_add(1);
            known.visited_at = now;
        }
        known.visits >= VISITS || now.since(known.session.1) >= LASTS_AFTER
    }
}
