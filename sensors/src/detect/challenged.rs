//! The last requests other than REGISTER that victims have challenged. Credentials follow their
//! challenge at once, so a small table that stays in the processor's cache is enough.

use crate::paged::Paged;

/// Places for hashes. A new one replaces the one at its place, whose request then proves no
/// account.
const PLACES: usize = 4_096;

pub(crate) struct Challenged(Paged<u32, 1_024>);

impl Challenged {
    pub(crate) fn new() -> Self {
        Self(Paged::new(PLACES))
    }

    pub(crate) fn note(&mut self, request: u64) {
        if let Some(place) = self.0.get_mut((request >> 32) as usize % PLACES) {
            *place = request as u32;
        }
    }

    pub(crate) fn has(&self, request: u64) -> bool {
        self.0.get((request >> 32) as usize % PLACES) == request as u32
    }
}
