//! What was measured while a snapshot was copied.

use serde::{Deserialize, Serialize};

use super::Fields;
use super::named::named;
use crate::ids::PointId;

named! {
    /// What held a transfer back.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Limiter {
        /// The network between the hosts.
        Link = "link",
        /// The source read too slowly.
        Source = "source",
        /// The target wrote too slowly.
        Target = "target",
        /// The limit of the schedule.
        Limit = "limit",
        /// There was too little data to tell.
        TooLittleData = "too_little_data",
    }
}

/// The measurements of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rate {
    /// Bytes of the stream that the target acknowledged.
    pub bytes: u64,
    /// From the first byte to the last acknowledgement.
    pub millis: u64,
    /// The part of that time with data in flight, and no window or buffer in the way.
    pub busy_millis: u64,
    /// What held it back.
    pub limiter: Limiter,
}

impl Rate {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("bytes", self.bytes);
        out.word("millis", self.millis);
        out.word("busy_millis", self.busy_millis);
        out.word("limiter", self.limiter.name());
    }
}

/// A snapshot has arrived whole at its target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transfer {
    /// The snapshot that both sides had; `None`: the copy was full.
    pub base: Option<PointId>,
    /// Why the base is not the expected one.
    pub fallback: Option<String>,
    /// Bytes of an earlier attempt that were verified and not sent again.
    pub resumed_from: u64,
    /// The measurements.
    pub rate: Rate,
}
