//! What a sensor tells the host about a telephone system. Facts have no time, and the same fact
//! from two sensors counts once.

use std::net::{IpAddr, SocketAddr};

use log_format::event::Text;
use serde::{Deserialize, Serialize};

use super::ids::Id;

/// What one address of a telephone system has done since the sensor's last report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    pub(super) system: IpAddr,
    pub(super) has_sent: bool,
    /// The port from which it has answered a request.
    pub(super) served_on: Option<u16>,
    /// It has reported a message of a connection, so its TLS is no obstacle.
    pub(super) has_reported: bool,
    /// The sender and the user of requests that came while it sent nothing.
    pub(super) askers: Vec<(SocketAddr, Id)>,
    pub(super) facts: Vec<Fact>,
    /// There was no room for some facts.
    pub(super) has_lost: bool,
}

impl Activity {
    pub(super) const fn new(system: IpAddr) -> Self {
        Self {
            system,
            has_sent: false,
            served_on: None,
            has_reported: false,
            askers: Vec::new(),
            facts: Vec::new(),
            has_lost: false,
        }
    }
}

/// Something that the system has confirmed, or a response to its own request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Fact {
    Registration(Box<Registration>),
    Call(Dialog, CallStep),
    Trunk(Id, TrunkStep),
}

/// A REGISTER that the system has accepted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Registration {
    /// The address of record.
    pub(super) record: Id,
    /// `None`: the phone has unregistered.
    pub(super) granted: Option<Grant>,
    /// All contacts that the address of record has now, if the response tells.
    pub(super) contacts: Option<Vec<Id>>,
}

/// A contact that was added or refreshed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Grant {
    pub(super) contact: Id,
    pub(super) account: Text,
    pub(super) address: SocketAddr,
    pub(super) user_agent: Text,
    pub(super) seconds: u32,
    /// By its CSeq, the phone has registered before.
    pub(super) is_refresh: bool,
}

/// The Call-ID with the tag of From, and with that of To. A call has the id with the caller's tag,
/// which is in To when the callee sends a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Dialog {
    pub(super) from: Id,
    pub(super) to: Id,
}

/// What has happened in a dialog. `timer` is the seconds of its session timer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum CallStep {
    /// The system lets a caller hear that it rings.
    Ringing,
    /// The system has answered a caller.
    Answered {
        timer: Option<u32>,
    },
    /// A call of the system was answered.
    Connected {
        timer: Option<u32>,
    },
    /// The system has accepted an INVITE that is in a dialog, or that waited for too long.
    Accepted {
        timer: Option<u32>,
    },
    /// An UPDATE was accepted, or the system's INVITE in a dialog. The call may still ring.
    Refreshed {
        timer: Option<u32>,
    },
    /// The system has refused an INVITE. `is_known`: it opens a call, and its sender has standing.
    Refused {
        status: u16,
        is_known: bool,
    },
    Ended,
}

/// What has happened to a registration of the system at a carrier.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum TrunkStep {
    Asked {
        registrar: Text,
    },
    Accepted {
        seconds: u32,
    },
    Refused {
        status: u16,
    },
    /// The system has asked to be unregistered.
    Withdrawn,
}
