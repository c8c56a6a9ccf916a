//! What other settings would have done.

use serde::{Deserialize, Serialize};

use super::{Evidence, Sanction};
use crate::Time;

words! {
    /// How other settings treat a source.
    BacktestChange { Blocked = "blocked", Spared = "spared", Harder = "harder", Milder = "milder" }
}

/// Blocked sources are no longer observed: of milder settings it is only known that they would not
/// have blocked a source.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Backtested {
    /// When the first judged entry was accepted.
    pub since: Time,
    /// When the last judged entry was accepted.
    pub until: Time,
    /// Observations of the sensors in that time.
    pub observations: u64,
    /// Observations that cannot be judged: they were erased when their retention ended.
    pub erased: u64,
    /// Blocks that are not counted, because too many sources were blocked.
    pub left_out: u64,
    /// Sources that the current settings block.
    pub blocked_now: usize,
    /// Sources that these settings would have blocked.
    pub blocked_then: usize,
    /// Sources that the two settings treat differently, by change.
    pub counts: BacktestCounts,
    /// How many of them registered successfully at this host's telephone systems within a day.
    pub registered: Option<usize>,
    /// At most 200 of them, those that registered first.
    pub items: Vec<BacktestedSource>,
}

/// Sources that the two settings treat differently, by change.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct BacktestCounts {
    pub blocked: usize,
    pub harder: usize,
    pub milder: usize,
    pub spared: usize,
}

/// A source that other settings treat differently.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct BacktestedSource {
    /// An address, or a network.
    pub source: String,
    /// blocked: only these settings would have blocked it; spared: only the current ones do; harder
    /// and milder: both do.
    pub change: BacktestChange,
    /// Whether it registered successfully at this host's telephone systems within a day: probably a
    /// customer.
    pub registered: Option<bool>,
    /// With the current settings.
    pub was: Option<Penalty>,
    /// With these settings.
    pub would: Option<Penalty>,
}

/// The blocks of one source.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Penalty {
    /// When it was first blocked.
    pub since: Time,
    /// How often it was blocked, or its block was extended.
    pub blocks: u32,
    /// soft-block closes the SIP ports only.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = ["soft-block", "block", "permanent"])))]
    pub sanction: Sanction,
    /// The rule of the hardest block.
    pub rule: String,
    pub evidence: Evidence,
}
