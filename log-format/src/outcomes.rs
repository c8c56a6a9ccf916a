//! What becomes of a telephone system's registrations and calls. Sensors find these outcomes, and
//! alerts are made of them. They are in no event.

use serde::{Deserialize, Serialize};

use crate::event::Text;

/// Whether one part of a telephone system's service works.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome<Failure> {
    /// Nothing shows that it works or fails. That ends no alert.
    #[default]
    Unknown,
    /// The part was seen to work, and nothing that had failed still fails.
    Works,
    Fails(Failure),
}

impl<Failure> Outcome<Failure> {
    /// How it fails, if it does.
    pub const fn failure(&self) -> Option<&Failure> {
        if let Self::Fails(failure) = self { Some(failure) } else { None }
    }
}

/// The outcomes at one telephone system.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcomes {
    /// Whether the system responds to the requests of its own phones.
    pub responses: Outcome<()>,
    /// Whether it accepts the registrations of phones that have worked; else its last status.
    pub registrations: Outcome<u16>,
    /// Whether it takes the calls of its phones and carriers; else its last status.
    pub calls: Outcome<u16>,
    /// Whether its carriers take its calls and answer its checks.
    pub carriers: Outcome<Vec<CarrierFailure>>,
    /// Whether its trunks register.
    pub trunks: Outcome<Vec<CarrierFailure>>,
    /// Whether its offices are there.
    pub offices: Outcome<OfficesGone>,
}

/// Whether calls sound well, by the side that would be to blame; else how many lately did not.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AudioOutcomes {
    /// The networks of its phones.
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

/// How the work with a carrier fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CarrierFault {
    /// The carrier refuses with this status.
    Refuses(u16),
    /// The carrier does not answer.
    Silent,
    /// The system has let its registration run out.
    Expired,
}

/// The offices of which no phone is left.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OfficesGone {
    /// The number of their addresses.
    pub offices: u32,
    /// The number of their phones.
    pub phones: u32,
}

/// A part of the service whose remembered failures a person can dismiss.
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
