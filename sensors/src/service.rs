//! What a telephone system serves: its registered phones, its calls and its trunks.
//!
//! A sensor's engine turns messages into [`Activity`]. The host gives the activity of all its
//! sensors to one [`Tracker`], which outlives them.
//!
//! A *run* is the time from a system's start to its stop. A phone has *lapsed* if its registration
//! ran out without unregistering, and is *awaited* if it has not been seen since the system
//! restarted. An *office* is the phones behind one address. A *gap* is a time in which no sensor
//! watched.

mod activity;
mod bindings;
mod calls;
mod carriers;
mod completeness;
mod connections;
mod ids;
mod incoming;
mod intermittent;
mod judge;
mod offices;
mod phones;
mod presence;
pub(crate) mod reader;
mod refusals;
mod registrations;
mod responses;
mod runs;
mod system;
mod tracker;
mod trunks;
mod wait;

use std::net::{IpAddr, SocketAddr};

use log_format::event::{PhonesBack, Text};
use log_format::outcomes::{Outcome, Outcomes};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

pub use activity::Activity;
pub use tracker::{Arrival, TrackedServer, Tracker};

/// A contact that a telephone system has registered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Phone {
    /// The user part of the phone's address of record.
    pub account: Text,
    /// The source of the phone's last REGISTER.
    pub address: SocketAddr,
    /// Empty if the phone has named none.
    pub user_agent: Text,
    /// The end of the registration. If it is in the past, the phone has lapsed without
    /// unregistering.
    pub until: Timestamp,
    /// The phone is registered, but no longer answers the system, or its connection is closed.
    pub is_unreachable: bool,
}

/// What the protection needs to know of a registered phone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registered {
    pub system: IpAddr,
    /// The source of the phone's last REGISTER.
    pub address: SocketAddr,
    /// The user part of the phone's address of record.
    pub account: Text,
}

/// A TCP connection that a telephone system had in an earlier run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Connection {
    /// The system's end.
    pub own: SocketAddr,
    /// The other end.
    pub peer: SocketAddr,
    /// The sequence number of the next byte that the system would have sent.
    pub sequence: u32,
    /// The sequence number of the next byte that the system expected.
    pub acknowledged: u32,
}

/// A registration of a telephone system at a carrier.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trunk {
    /// The carrier's host, never the account.
    pub registrar: Text,
    /// The user part of the trunk's address of record.
    pub account: Text,
    /// The outcome of the last REGISTER.
    pub state: TrunkState,
    /// When the trunk entered `state`.
    pub since: Timestamp,
    /// When the system last sent a REGISTER whose outcome is known.
    pub tried_at: Option<Timestamp>,
}

/// What became of a trunk's REGISTER.
///
/// ```text
/// any state ─ REGISTER ─┬─ accepted ──────────> Registered ─ not renewed ─> Expired
///                       ├─ refused ───────────> Refused
///                       └─ no final response ─> Unanswered
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TrunkState {
    /// The carrier has accepted the registration.
    Registered,
    /// The carrier has refused the registration with this status.
    Refused(u16),
    /// The carrier has sent no final response.
    Unanswered,
    /// The registration has run out, and the system has not tried to renew it.
    Expired,
}

/// The service of one telephone system. A count is `None` while it cannot be known.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Summary {
    /// Registered phones.
    pub phones: Option<u32>,
    /// The number of registered phones seen so far, even while there may be more.
    pub known_phones: u32,
    /// The known phones that no longer answer the system, or whose connection is closed.
    pub unreachable: u32,
    /// Distinct IP addresses of these phones.
    pub addresses: Option<u32>,
    /// The longest registration that the system has granted to a known phone, in seconds.
    pub longest_registration: Option<u32>,
    /// How many phones have come back. It is set for two hours after a start that interrupted some
    /// phones.
    pub back: Option<PhonesBack>,
    /// Calls in progress, ringing ones included.
    pub calls: Option<u32>,
    /// The percentage of the calls that ended in the last 15 minutes which failed because of the
    /// system or a carrier.
    pub failed_percent: Option<u8>,
    /// The system's registrations at carriers.
    pub trunks: Vec<Trunk>,
    /// Where registered and lapsed phones send from, without repeats.
    pub sources: Vec<SocketAddr>,
    /// When the system last answered a SIP request or sent a report, and on which port.
    pub served: Option<(Timestamp, u16)>,
    /// What works and what fails. This is judged even while the counts are unknown.
    pub outcomes: Outcomes,
}

/// Combines the evidence into an outcome. A failure outweighs evidence that something works.
fn outcome_from<Failure>(failure: Option<Failure>, works: bool) -> Outcome<Failure> {
    failure.map_or(
        if works {
            Outcome::Works
        } else {
            Outcome::Unknown
        },
        Outcome::Fails,
    )
}

fn saturating_u32(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
