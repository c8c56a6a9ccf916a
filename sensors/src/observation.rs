//! Findings of the engine.

use std::net::SocketAddr;

use log_format::event::{AttackObserved, NoteObserved};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Finding {
    /// A rule was triggered.
    Attack(Verdict),
    /// Information that leads to no block.
    Note(Note),
}

/// An attack and the proposed sanction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    pub observed: AttackObserved,
    /// Duration of the sanction in seconds; 0 without a sanction.
    pub seconds: u64,
    /// Source and victim are servers, so the sanction applies to this pair only.
    pub is_between_servers: bool,
    /// The working phones that the block spares.
    pub spared: Vec<SocketAddr>,
    /// Number of the triggering frame in its capture.
    pub packet: u64,
    /// The capture time of the triggering frame.
    pub at: Timestamp,
}

/// Information that leads to no block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    pub observed: NoteObserved,
    /// Number of the frame in its capture.
    pub packet: u64,
    /// The capture time of the frame.
    pub at: Timestamp,
}
