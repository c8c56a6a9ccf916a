//! Counts distinct values up to two, which is enough for corroboration.

use serde::{Deserialize, Serialize};

/// Whether there was no value, one, or several.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) enum Seen<T> {
    #[default]
    Nobody,
    One(T),
    Several,
}

impl<T: Copy + Eq> Seen<T> {
    pub(crate) fn merged_with(self, other: Self) -> Self {
        match (self, other) {
            (Self::Nobody, seen) | (seen, Self::Nobody) => seen,
            (Self::One(one), Self::One(two)) if one == two => self,
            (Self::One(_) | Self::Several, Self::One(_) | Self::Several) => Self::Several,
        }
    }
}
