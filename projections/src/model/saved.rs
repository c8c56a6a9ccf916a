//! What a saved state holds, and what an older one must forget.
//!
//! Unlike a checkpoint, a saved state cannot always be made again: the log before it may lack
//! events that have expired. So every later release reads it. A test fails when its form changes.

#[cfg(test)]
mod form;
#[cfg(test)]
mod tests;

use log_format::codec::{self, StateError};
use log_format::state::HASHED_FRAMES;

use super::compute::state::Compute;
use super::views::ReadModels;
use crate::common::{Canonical, CanonicalHasher, Erasure};
use crate::protection::{AttackLog, Part};

pub use crate::common::Forgotten;

/// The format version ("form") of saved states. All changes of one release share the next version.
pub const FORM: u32 = 2;

impl ReadModels {
    /// The erased data that older states must forget.
    pub fn erased_data(&self) -> Forgotten {
        let since = |name: &String| (name.clone(), self.accounts.customer_since(name));
        Forgotten {
            erasure: self.history.erased(),
            covers_old_events: self.accounts.do_old_events_expire(),
            customers: self
                .compute
                .customers()
                .descriptions()
                .map(|customer_described| since(&customer_described.customer))
                .collect(),
            kept: self.compute.customers().removal_times().collect(),
        }
    }

    /// Removes from a past state the data that was erased since.
    pub fn forget(&mut self, forgotten: &Forgotten) {
        if let Some(erasure) = forgotten.erasure {
            self.erase(erasure);
        }
        self.model
            .compute
            .customers_mut()
            .forget_contacts(&self.model.accounts, forgotten);
    }

    pub(crate) fn attacks_hash(&self) -> [u8; 32] {
        CanonicalHasher::of(|out| self.attacks.put(out))
    }

    /// The frames that are the same on every host. The second one has a hash of the attack log.
    pub fn hashed_frames(&self) -> Result<[Vec<u8>; HASHED_FRAMES], StateError> {
        Ok([
            codec::encode_named(&self.model)?,
            codec::encode_named(&(self, self.attacks_hash()))?,
        ])
    }

    /// The frames of the attack log, which hosts may divide differently.
    pub fn attack_frames(&self) -> impl Iterator<Item = Result<Vec<u8>, StateError>> {
        self.attacks.frames()
    }

    /// Decodes the output of [`ReadModels::hashed_frames`], of this format version or an earlier
    /// one. The state's attack log is still empty; its expected hash is returned too.
    pub fn from_frames(
        [model, views]: &[Vec<u8>; HASHED_FRAMES],
    ) -> Result<(Self, [u8; 32]), StateError> {
        // Earlier releases saved copies of the model's fields among the views. These are skipped.
        let (mut views, attacks): (Self, _) = codec::decode_named(views)?;
        views.model = codec::decode_named(model)?;
        let lacks_subjects = views.compute.inventory().revision() == 0;
        if lacks_subjects && let Some(compute) = Compute::from_flat_form(model)? {
            views.model.compute = compute;
        }
        views.rebuild_order();
        Ok((views, attacks))
    }

    /// Decodes the output of [`ReadModels::attack_frames`], which must have this hash. Parts in
    /// `known_parts` are shared.
    pub fn read_attacks<E: From<StateError>>(
        &mut self,
        hash: [u8; 32],
        known_parts: &[Part],
        next_frame: impl FnMut() -> Result<Vec<u8>, E>,
    ) -> Result<(), E> {
        self.attacks = AttackLog::from_frames(known_parts, next_frame)?;
        let detail = "its attack log has another hash".to_owned();
        if self.attacks_hash() == hash {
            Ok(())
        } else {
            Err(StateError::Damaged { detail }.into())
        }
    }

    /// Turns this state into a past state, by removing the attack log and the data that was erased
    /// since.
    pub fn turn_into_past(&mut self, forgotten: &Forgotten) {
        drop(self.take_attacks());
        self.forget(forgotten);
    }

    /// The hash of the data that no erasure changes. It is the same for a past state and for the
    /// complete state.
    pub fn lasting_hash(mut self) -> [u8; 32] {
        let (customers, kept) = Default::default();
        self.turn_into_past(&Forgotten {
            erasure: Some(Erasure::ALL),
            covers_old_events: true,
            customers,
            kept,
        });
        self.model.known_sources = Default::default();
        self.drop_summary();
        self.whole_hash()
    }
}
