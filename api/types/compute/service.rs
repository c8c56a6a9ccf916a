//! Whether a telephone system answers, and its phones and trunks.

use log_format::event;
use serde::{Deserialize, Serialize};

use super::ServerName;
use crate::Time;

/// What a telephone system serves. A figure is null where it cannot be known.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Service {
    pub state: ServiceState,
    /// Who keeps phones from working, while the state is failing.
    pub failing: Vec<FailingSide>,
    /// The registered phones.
    pub phones: Option<u32>,
    /// The registered phones that are known, while there may be more.
    pub at_least_phones: Option<u32>,
    /// The registered phones that no longer answer the system.
    pub unreachable_phones: u32,
    /// The calls in progress.
    pub calls: Option<u32>,
    /// The addresses from which its phones are registered.
    pub addresses: Option<u32>,
    /// The blocked addresses from which its phones are registered, or were in the last 24 hours.
    pub blocked_addresses: Option<u32>,
    /// The share of the calls of the last 15 minutes that the system or a trunk has failed.
    pub failed_percent: Option<u8>,
    pub trunks: Vec<Trunk>,
    /// The longest registration that it has granted. After a restart or a move, a phone may be away
    /// for so long.
    pub longest_registration_seconds: Option<u32>,
    /// Set for two hours after a start that has interrupted phones.
    pub phones_back: Option<PhonesBack>,
    /// The accounts that cannot register, without those of strangers.
    pub failing_accounts: u32,
    /// Null while calls are not recorded.
    pub recent_calls: Option<super::RecentCalls>,
    /// The PBX and its version, as a running server names them in the answer to its SIP check.
    pub pbx: Option<String>,
    /// From where a running server has answered lately. Null if it has not, or was not asked.
    pub reach: Option<Reach>,
}

impl Default for Service {
    fn default() -> Self {
        Self {
            state: ServiceState::Unknown,
            failing: Vec::new(),
            phones: None,
            at_least_phones: None,
            unreachable_phones: 0,
            calls: None,
            addresses: None,
            blocked_addresses: None,
            failed_percent: None,
            trunks: Vec::new(),
            longest_registration_seconds: None,
            phones_back: None,
            failing_accounts: 0,
            recent_calls: None,
            pbx: None,
            reach: None,
        }
    }
}

/// How many of the phones that a server had before its start have reached it since.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PhonesBack {
    pub phones: u32,
    /// Those that have registered again, or have answered the server.
    pub back: u32,
    /// Those on UDP that have had no reason to send yet. They ring if the server has kept their
    /// registrations.
    pub unheard: u32,
    /// The eight offices with most of the others.
    pub offices: Vec<MissingOffice>,
    /// All of this as a sentence.
    pub detail: String,
}

/// An address whose phones are not all back.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct MissingOffice {
    pub address: String,
    /// Its phones that are missing.
    pub phones: u32,
}

impl From<&event::PhonesBack> for PhonesBack {
    fn from(count: &event::PhonesBack) -> Self {
        let office = |it: &event::MissingOffice| MissingOffice {
            address: it.address.to_string(),
            phones: it.phones,
        };
        Self {
            phones: count.phones,
            back: count.back,
            unheard: count.unheard,
            offices: count.offices.iter().map(office).collect(),
            detail: count.to_string(),
        }
    }
}

/// The registration of a telephone system at a carrier.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Trunk {
    pub registrar: String,
    pub account: String,
    pub state: TrunkState,
    /// The SIP status with which the carrier has refused.
    pub status: Option<u16>,
    pub since: Time,
}

/// How often a server has ended without being asked to, and how it last did.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsEndings", default)]
pub struct ServerEndings {
    /// Counted since the server was last stopped.
    pub count: u32,
    pub cause: String,
    /// What `cause` says. Null if the server's host has an older version.
    pub cause_code: Option<EndingCode>,
    /// The exit code, or the number of the signal.
    pub cause_number: Option<i32>,
    pub at: Time,
    /// What the server printed last. It is empty in lists, and without the privilege vps.enter.
    pub last_output: Vec<String>,
}

/// A phone that is registered at a telephone system, or has lapsed in the last 24 hours.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Phone {
    pub account: String,
    pub address: String,
    pub port: u16,
    pub user_agent: String,
    /// When its registration runs out, or has run out.
    pub until: Time,
    pub registered: bool,
    pub blocked: bool,
    /// Whether it is registered, and no longer answers the system.
    pub unreachable: bool,
    /// Null for a named telephone system that is no virtual server.
    pub server: Option<ServerName>,
    /// The address of the telephone system.
    pub system: String,
    #[serde(rename = "partition")]
    pub customer: String,
}

impl Phone {
    /// The place of a phone in a list.
    pub fn rank(&self) -> impl Ord + use<> {
        (
            !self.blocked,
            self.system.clone(),
            self.account.clone(),
            self.address.clone(),
            self.port,
        )
    }
}

/// A page of phones, the blocked ones first.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PhoneList {
    pub items: Vec<Phone>,
    pub total: usize,
    /// False if there may be further phones that no host can see now.
    pub complete: bool,
    /// The accounts that cannot register, on the first page only.
    pub failing: Vec<super::FailingAccount>,
}

words! {
    /// Whether a telephone system answers.
    ServiceState { Answering = "answering", Failing = "failing", Silent = "silent", Unknown = "unknown" }
}

words! {
    /// From where a server answers. `outside`: it passes its check on the phones' way. `phones`: it
    /// answers phones or trunks. `nearby`: it answers only from its own subnet. `no_gateway`: the
    /// same, and its gateway does not answer it.
    Reach { Outside = "outside", Phones = "phones", Nearby = "nearby", NoGateway = "no_gateway" }
}

words! {
    /// Who keeps phones from working: the system itself, a carrier, an office, or a block.
    FailingSide { System = "system", Carrier = "carrier", Office = "office", Block = "block" }
}

words! {
    /// Why a server that runs is off the network.
    OffNetwork {
        LeaseEnded = "lease_ended",
        PortUnplugged = "port_unplugged",
        AddressMissing = "address_missing",
        UplinkDown = "uplink_down",
        NotRouted = "not_routed",
    }
}

words! {
    /// The carrier's answer to the registration of a trunk.
    TrunkState { Registered = "registered", Refused = "refused", Unanswered = "unanswered", Expired = "expired" }
}

words! {
    /// How a server has ended.
    EndingCode {
        OutOfMemory = "out_of_memory",
        Exit = "exit",
        Signal = "signal",
        Reboot = "reboot",
        Unknown = "unknown",
    }
}
