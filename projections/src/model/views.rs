//! Read models: state folded from the log for queries. They answer for any `now`, so expired rows
//! disappear before their end is in the log.
//!
//! [`ReadModels`] holds all of them, and the model. Every host folds its own copy, and the copies
//! have the same [`state_hash`] at the same entry.

use std::collections::BTreeMap;
use std::ops::Deref;

use log_format::codec::{self, StateError};
use log_format::event::FileDigest;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::projection::Projection;
use super::state::Model;
use crate::cluster::HostsView;
use crate::common::hash_of_encoding;
use crate::protection::{
    AttackContext, AttackHistory, AttackLog, DenylistView, NoteLog, Part, PartName, SettingsView,
    Summary, SummaryView, attacks,
};
use crate::tasks::Causes;

/// The state of a host: the model, and the views that only readers need.
///
/// It dereferences to the model, so `views.compute` is the very state that the rules read.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ReadModels {
    /// The model of the committed log, which is saved separately.
    #[serde(skip)]
    pub model: Model,
    /// Blocked and allowed addresses, with their reasons and in order.
    pub denylist: DenylistView,
    /// The attack log, which is saved separately.
    #[serde(skip)]
    pub attacks: AttackLog,
    /// The sensors' notes.
    pub notes: NoteLog,
    pub hosts: HostsView,
    pub settings: SettingsView,
    /// The counts that remain after attacks are erased.
    pub history: AttackHistory,
    /// The versions and the geo protection at the time of each attack.
    #[serde(rename = "circumstances")]
    pub attack_context: AttackContext,
    /// Why the cluster has acted by itself.
    pub causes: Causes,
    pub(crate) summary: SummaryView,
}

impl Deref for ReadModels {
    type Target = Model;

    fn deref(&self) -> &Model {
        &self.model
    }
}

impl ReadModels {
    pub(crate) fn drop_summary(&mut self) {
        self.summary = SummaryView::default();
    }

    /// Takes the attack log out, and stops recording attacks.
    pub fn take_attacks(&mut self) -> AttackLog {
        std::mem::replace(&mut self.attacks, AttackLog::disabled())
    }

    /// Fills in the attacks of a past state from the attack log of a later state.
    pub fn fill_attacks_from(&mut self, later: &AttackLog) {
        self.attacks = later.copy_until(self.model.applied());
        self.attacks.forget_before(self.model.last_accepted_at());
    }

    /// The files beside the log that every host keeps, with their sizes.
    pub fn named_files(&self) -> BTreeMap<FileDigest, u64> {
        let geo_database = self
            .settings
            .current()
            .geo_database
            .as_ref()
            .map(|chosen| &chosen.file);
        geo_database
            .into_iter()
            .chain(self.feeds.files())
            .map(|file| (file.digest, file.size))
            .collect()
    }

    /// The statistics at `now`, with at most `latest` of the newest blocks.
    pub fn summary(&self, now: Timestamp, latest: usize) -> Summary<'_> {
        self.summary
            .totals(&self.denylist, &self.attacks, now, latest)
    }

    /// The fingerprint of the model and the views: equal on all hosts at equal index.
    pub fn whole_hash(&self) -> [u8; 32] {
        state_hash(&self.model, self)
    }

    /// The state as bytes, without the parts that are saved separately.
    pub(crate) fn encode(&self) -> Result<Vec<u8>, StateError> {
        codec::encode_state(&(&self.model, self, self.attacks.outline()))
    }

    /// Decodes the output of [`ReadModels::encode`]; the inner error names a missing part.
    pub(crate) fn decode(
        bytes: &[u8],
        find: &mut dyn FnMut(PartName) -> Option<Part>,
    ) -> Result<Result<Self, PartName>, StateError> {
        let (model, mut views, outline): (Model, Self, attacks::Outline) =
            codec::decode_state(bytes)?;
        views.model = model;
        views.rebuild_order();
        Ok(outline
            .into_attack_log(|name| find(name).ok_or(name))
            .map(|attacks| Self { attacks, ..views }))
    }

    /// Rebuilds the derived data that saved states and checkpoints omit.
    pub(crate) fn rebuild_order(&mut self) {
        self.denylist
            .rebuild_order(self.model.applied(), self.model.last_accepted_at());
    }
}

/// The fingerprint of both projections: equal on all hosts at equal index.
pub fn state_hash(model: &Model, views: &ReadModels) -> [u8; 32] {
    hash_of_encoding(&[model.state_hash(), views.state_hash()])
}
