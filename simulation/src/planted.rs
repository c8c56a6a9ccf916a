//! Defects in the simulator's stand-ins for the product's threads and IO, to prove that the checks
//! find them.

/// A defect, or none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Planted {
    #[default]
    Nothing,
    /// The writer acknowledges a request, and releases its messages, before it is on the disk.
    AckBeforeSync,
    /// A user repeats a request under a new command id.
    NewIdOnRetry,
    /// A restarted host reuses the numbers of its observations.
    ReuseObservationNumbers,
}

impl Planted {
    pub const ALL: [Self; 3] = [
        Self::AckBeforeSync,
        Self::NewIdOnRetry,
        Self::ReuseObservationNumbers,
    ];

    /// The defect's name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Nothing => "nothing",
            Self::AckBeforeSync => "ack-before-sync",
            Self::NewIdOnRetry => "new-id-on-retry",
            Self::ReuseObservationNumbers => "reuse-observation-numbers",
        }
    }
}
