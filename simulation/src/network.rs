//! The network. Each direction between two hosts may lose, repeat and delay messages, change their
//! order, or be cut.
//!
//! The transport over TLS neither repeats messages nor changes their order within a connection.
//! Some runs have such a network, and others a worse one, because consensus and forwarding must not
//! rely on more than they need.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use log_format::ids::HostId;

use crate::prng::Prng;

/// The sending host and the receiving host.
type Direction = (HostId, HostId);

/// Quality of the network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LinkQuality {
    /// Lost messages, per mille.
    pub(crate) drop: u64,
    /// Repeated messages, per mille.
    pub(crate) duplicate: u64,
    /// Messages that take up to [`LinkQuality::longest`], per mille.
    pub(crate) slow: u64,
    /// The longest delay.
    pub(crate) longest: Duration,
    /// Whether messages can overtake each other.
    pub(crate) order: Order,
}

/// Order in which messages of one direction arrive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    /// The order in which they were sent. A slow message delays later ones.
    Kept,
    /// Any order.
    Free,
}

impl LinkQuality {
    /// A good local network.
    pub(crate) const FAIR: Self = Self {
        drop: 0,
        duplicate: 0,
        slow: 0,
        longest: LATENCY,
        order: Order::Kept,
    };
}

/// Usual maximum delay.
const LATENCY: Duration = Duration::from_millis(2);
/// Minimum delay, so that no message arrives at the moment it is sent.
const MIN_DELAY: Duration = Duration::from_micros(50);

/// What happens to a message.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum SendOutcome {
    /// The message is lost, and the sender's transport knows that.
    Refused,
    /// A copy arrives after each of these delays. The message is lost if there is none.
    Arrives(Vec<Duration>),
}

pub(crate) struct Network {
    prng: Prng,
    link_quality: LinkQuality,
    cut: BTreeSet<(HostId, HostId)>,
    /// For each direction, the time until which messages are held back.
    clogged: BTreeMap<(HostId, HostId), Duration>,
    /// For each host, the time until which its outgoing messages are lost.
    silent: BTreeMap<HostId, Duration>,
    /// Arrival of the last message of each direction.
    last: BTreeMap<(HostId, HostId), Duration>,
}

impl Network {
    pub(crate) fn new(prng: Prng, link_quality: LinkQuality) -> Self {
        Self {
            prng,
            link_quality,
            cut: BTreeSet::new(),
            clogged: BTreeMap::new(),
            silent: BTreeMap::new(),
            last: BTreeMap::new(),
        }
    }

    pub(crate) fn set_link_quality(&mut self, link_quality: LinkQuality) {
        self.link_quality = link_quality;
    }

    /// Cuts this direction.
    pub(crate) fn cut(&mut self, from: HostId, to: HostId) {
        self.cut.insert((from, to));
    }

    /// Holds back messages of this direction until then.
    pub(crate) fn clog(&mut self, from: HostId, to: HostId, until: Duration) {
        self.clogged.insert((from, to), until);
    }

    /// Drops outgoing messages of this host until then.
    pub(crate) fn silence(&mut self, from: HostId, until: Duration) {
        self.silent.insert(from, until);
    }

    /// Ends all delays and losses of [`Self::clog`] and [`Self::silence`].
    pub(crate) fn unclog(&mut self) {
        self.clogged.clear();
        self.silent.clear();
        self.last.clear();
    }

    /// Opens all directions.
    pub(crate) fn heal(&mut self) {
        self.cut.clear();
    }

    /// Whether a connection between two hosts works: both directions are open and hold nothing
    /// back.
    pub(crate) fn can_connect(&mut self, now: Duration, one: HostId, other: HostId) -> bool {
        let is_open = |direction| {
            !self.cut.contains(&direction)
                && self
                    .clogged
                    .get(&direction)
                    .is_none_or(|until| *until <= now)
        };
        is_open((one, other))
            && is_open((other, one))
            && !self.prng.chance_per_mille(self.link_quality.drop)
    }

    pub(crate) fn send(&mut self, now: Duration, from: HostId, to: HostId) -> SendOutcome {
        let is_silent = self.silent.get(&from).is_some_and(|until| now < *until);
        if is_silent || self.cut.contains(&(from, to)) {
            // A dead connection is noticed after some time. Until then, messages are lost silently.
            return if self.prng.chance_per_mille(500) {
                SendOutcome::Refused
            } else {
                SendOutcome::Arrives(Vec::new())
            };
        }
        if self.prng.chance_per_mille(self.link_quality.drop) {
            return SendOutcome::Arrives(Vec::new());
        }
        let copies = if self.prng.chance_per_mille(self.link_quality.duplicate) {
            2
        } else {
            1
        };
        SendOutcome::Arrives(
            (0..copies)
                .map(|_| self.draw_delay(now, (from, to)))
                .collect(),
        )
    }

    fn draw_delay(&mut self, now: Duration, direction: Direction) -> Duration {
        let max_delay = if self.prng.chance_per_mille(self.link_quality.slow) {
            self.link_quality.longest
        } else {
            LATENCY
        };
        let clog_delay = self
            .clogged
            .get(&direction)
            .map_or(Duration::ZERO, |until| until.saturating_sub(now));
        let delay = clog_delay + MIN_DELAY + self.prng.log_uniform_up_to(max_delay);
        match self.link_quality.order {
            Order::Free => delay,
            Order::Kept => {
                let last = self.last.entry(direction).or_default();
                *last = (now + delay).max(*last + Duration::from_nanos(1));
                last.saturating_sub(now)
            }
        }
    }
}
