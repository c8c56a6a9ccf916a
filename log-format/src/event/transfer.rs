//! What was measured while a snapshot was copied.

use serde::{Deserialize, Serialize};

use super::ListFields;
use super::named::named;
use crate::ids::RecoveryPointId;

named! {
    /// The bottleneck that limited a transfer's speed.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Limiter {
        /// The network between the hosts.
        Link = "link",
        /// The source read too slowly.
        Source = "source",
        /// The target wrote too slowly.
        Target = "target",
        /// The schedule's bandwidth limit.
        Limit = "limit",
        /// Too little data was sent to identify the bottleneck.
        TooLittleData = "too_little_data",
    }
}

/// The size, duration and bottleneck of a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct Rate {
    /// Bytes of the stream that the target acknowledged.
    pub bytes: u64,
    /// The milliseconds from the first byte to the last acknowledgement.
    pub millis: u64,
    /// The milliseconds in which data was in flight and no window or buffer limited the sender.
    pub busy_millis: u64,
    pub limiter: Limiter,
}

/// A snapshot has arrived whole at its target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transfer {
    /// The snapshot on which the incremental copy was based; `None`: it was a full copy.
    pub base: Option<RecoveryPointId>,
    /// Why the copy could not use the expected base snapshot; `None`: it could.
    pub fallback: Option<String>,
    /// Bytes of an earlier attempt that were verified and not sent again.
    pub resumed_from: u64,
    pub rate: Rate,
}
