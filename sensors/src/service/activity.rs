//! What a sensor reports to the host about a telephone system. Facts have no time, and the same
//! fact from two sensors counts once.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use log_format::event::Text;
use serde::{Deserialize, Serialize};

use super::Registered;
use super::ids::Id;

/// What one address of a telephone system has done since the sensor's last report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    pub(super) system: IpAddr,
    pub(super) has_sent: bool,
    /// The port from which the system has answered a request.
    pub(super) served_on: Option<u16>,
    /// The system has reported a message of a connection over HEP, so its TLS traffic is readable.
    pub(super) has_reported: bool,
    /// A TLS client with a long-lived session, or one that keeps returning, has sent data.
    pub(super) has_tls_client: bool,
    /// The addresses that have sent the system a request, or to which it has responded.
    pub(super) peers: BTreeMap<IpAddr, Peer>,
    pub(super) facts: Vec<Fact>,
    /// What the system last sent on each TCP connection.
    pub(super) connections: BTreeMap<Ends, Sent>,
    /// Some facts were dropped because the buffer was full.
    pub(super) has_lost: bool,
    /// Some indicators were dropped because the buffer was full.
    #[serde(rename = "has_lost_signs")]
    pub(super) has_lost_indicators: bool,
}

impl Activity {
    pub(super) const fn new(system: IpAddr) -> Self {
        Self {
            system,
            has_sent: false,
            served_on: None,
            has_reported: false,
            has_tls_client: false,
            peers: BTreeMap::new(),
            facts: Vec::new(),
            connections: BTreeMap::new(),
            has_lost: false,
            has_lost_indicators: false,
        }
    }

    /// The phones that have registered.
    pub fn registered_phones(&self) -> impl Iterator<Item = Registered> {
        self.facts.iter().filter_map(|fact| {
            let Fact::Registration(registration) = fact else {
                return None;
            };
            let Grant {
                address, account, ..
            } = registration.granted.as_ref()?;
            Some(Registered {
                system: self.system,
                address: *address,
                account: account.clone(),
            })
        })
    }

    /// The number of facts that may add a phone, a call or a trunk.
    pub(super) fn change_count(&self) -> usize {
        self.facts
            .iter()
            .filter(|fact| !matches!(fact, Fact::Indicator(_)))
            .count()
    }
}

/// A system's port and the other end of a connection.
pub(super) type Ends = (u16, SocketAddr);

/// A TCP segment of a system. `sequence` is the number of the byte after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Sent {
    Data { sequence: u32, acknowledged: u32 },
    Ack { acknowledged: u32 },
    Close,
}

/// The traffic between a system and one address.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Peer {
    /// The port and the user of requests that came before any response.
    #[serde(rename = "askers")]
    pub(super) requesters: Vec<(u16, Id)>,
    pub(super) has_response: bool,
}

/// Something that the system has confirmed, or a response to its own request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Fact {
    Registration(Box<Registration>),
    Call(Dialog, CallStep),
    Trunk(Id, TrunkStep),
    #[serde(rename = "Sign")]
    Indicator(Indicator),
}

/// Something that shows whether a part of the service works, if it is about a phone or a carrier.
/// An `id` is that of a transaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Indicator {
    /// The system has refused a REGISTER for this address of record.
    NotRegistered {
        id: Id,
        record: Id,
        source: IpAddr,
        status: u16,
    },
    Called(Attempt),
    /// An INVITE with credentials opens a call, identified by its Call-ID and CSeq.
    Authenticates {
        call: Id,
        cseq: u32,
    },
    /// The system has sent or repeated a request that has no response yet.
    Asked(Target),
    /// The receiver has responded with this status.
    Replied(Target, u16),
    /// The system has closed the connection between a peer and its own port.
    Closed {
        peer: SocketAddr,
        port: u16,
    },
}

impl Indicator {
    /// The status that stands for a challenge, after which the system repeats its request.
    pub(super) const CHALLENGED_STATUS: u16 = 100;
}

/// A call to the system that rings, is answered, or is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Attempt {
    pub(super) id: Id,
    /// The call's Call-ID and CSeq.
    pub(super) call: Id,
    pub(super) cseq: u32,
    pub(super) source: SocketAddr,
    /// The users of From and To.
    pub(super) caller: Id,
    pub(super) callee: Id,
    /// The callee's address of record.
    pub(super) record: Id,
    pub(super) status: u16,
    #[serde(rename = "has_standing")]
    pub(super) is_known_source: bool,
    /// The system accepts calls to some numbers, but the called number is not known to be one of
    /// them.
    pub(super) is_to_other_number: bool,
}

/// A request of the system, and its receiver.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Target {
    pub(super) id: Id,
    pub(super) purpose: Purpose,
    pub(super) address: SocketAddr,
    /// The host and the user of the Request-URI.
    pub(super) host: Text,
    pub(super) user: Id,
    pub(super) has_user: bool,
    /// The user is a telephone number.
    pub(super) is_number: bool,
}

/// The method of a request of the system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Purpose {
    /// OPTIONS.
    Check,
    /// An INVITE that opens a call. A proxy may relay an unknown source's INVITE.
    Call {
        is_relayed: bool,
    },
    Registration,
}

/// A REGISTER that the system has accepted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Registration {
    /// The address of record.
    pub(super) record: Id,
    /// The added or refreshed contact; `None` if the phone has unregistered.
    pub(super) granted: Option<Grant>,
    /// All contacts that the address of record has now, if the response lists them.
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
    /// The system's port, if the phone has registered over a connection.
    pub(super) connection: Option<u16>,
    /// The CSeq shows that the phone has registered before.
    pub(super) is_refresh: bool,
}

/// The two possible ids of a dialog: the Call-ID with the From tag, and with the To tag. A call is
/// stored under the id with the caller's tag, which is in To when the callee sends a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Dialog {
    pub(super) from: Id,
    pub(super) to: Id,
}

/// What has happened in a dialog. `timer` is the seconds of its session timer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum CallStep {
    /// The system signals ringing to a caller.
    Ringing,
    /// The system has answered a caller.
    Answered {
        timer: Option<u32>,
    },
    /// A call of the system was answered.
    Connected {
        timer: Option<u32>,
    },
    /// The system has accepted a re-INVITE, or an INVITE that waited too long for its response.
    Accepted {
        timer: Option<u32>,
    },
    /// An UPDATE was accepted, or the system's INVITE in a dialog. The call may still ring.
    Refreshed {
        timer: Option<u32>,
    },
    /// The system has refused an INVITE. `is_known`: the INVITE opens a call, and comes from a
    /// known source.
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
        account: Text,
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
