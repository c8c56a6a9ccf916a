//! Whether a telephone system's registrations and calls succeed. Sensors observe these outcomes,
//! and alerts are derived from them. They are not stored in events.

use serde::{Deserialize, Serialize};

use crate::event::Text;

/// Whether one part of a telephone system's service works.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome<Failure> {
    /// There is no evidence either way. This does not end an alert.
    #[default]
    Unknown,
    /// The part was seen to work, and nothing that had failed still fails.
    Works,
    Fails(Failure),
}

impl<Failure> Outcome<Failure> {
    pub const fn failure(&self) -> Option<&Failure> {
        if let Self::Fails(failure) = self {
            Some(failure)
        } else {
            None
        }
    }
}

/// The outcomes at one telephone system.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcomes {
    /// Whether the system responds to the requests of its own phones.
    pub responses: Outcome<()>,
    /// Whether the system accepts the registrations of phones that have worked. A failure has the
    /// last SIP status.
    pub registrations: Outcome<u16>,
    /// Whether the system accepts the calls of its phones and carriers. A failure has the last SIP
    /// status.
    pub calls: Outcome<u16>,
    /// Whether the carriers accept the system's calls and answer its checks.
    pub carriers: Outcome<Vec<CarrierFailure>>,
    /// Whether the system's trunks register.
    pub trunks: Outcome<Vec<CarrierFailure>>,
    /// Whether the system's offices still have phones online.
    pub offices: Outcome<OfficesGone>,
}

/// Whether the audio of calls is good, by the side that would be at fault. A failure has the number
/// of recent bad calls.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AudioOutcomes {
    /// The networks of the system's phones.
    pub offices: Outcome<u32>,
    pub carriers: Outcome<u32>,
    /// The server or its host.
    pub server: Outcome<u32>,
}

/// A carrier that does not serve a telephone system.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CarrierFailure {
    /// The carrier's host, never an account.
    pub carrier: Text,
    pub how: CarrierFault,
}

/// How a carrier fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CarrierFault {
    /// The carrier refuses with this status.
    Refuses(u16),
    /// The carrier does not answer.
    Silent,
    /// The system has let its registration expire.
    Expired,
}

/// The offices of which no phone is left.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OfficesGone {
    /// The number of offices, counted by address.
    pub offices: u32,
    /// The number of their phones.
    pub phones: u32,
}

/// A part of the service whose remembered failures a user can dismiss.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Part {
    /// [`Outcomes::responses`].
    Responses,
    /// [`Outcomes::registrations`].
    Registrations,
    /// [`Outcomes::calls`].
    Calls,
    /// [`Outcomes::carriers`].
    Carriers,
    /// [`Outcomes::trunks`].
    Trunks,
    /// [`Outcomes::offices`].
    Offices,
    /// [`AudioOutcomes`].
    Audio,
}
