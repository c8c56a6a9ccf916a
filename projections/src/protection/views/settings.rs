//! The settings in force, and who changed them last.

use log_format::event::{Actor, EnforcementMode, SettingsChanged, SettingsEvent};
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::cluster::Settings;

/// The latest change of settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastChange {
    pub by: Actor,
    /// When the change was accepted.
    pub at: Timestamp,
    pub log_index: LogIndex,
}

/// Folds changes of settings.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct SettingsView {
    current: Settings,
    last_change: Option<LastChange>,
    /// The change since which the cluster blocks nothing.
    watching: Option<LastChange>,
    /// Whether a user has made any change; `None` until the log's level records that.
    #[serde(default)]
    is_chosen: Option<bool>,
}

impl SettingsView {
    /// The settings in force.
    pub fn current(&self) -> &Settings {
        &self.current
    }

    /// The change since which the cluster only watches; `None` if it blocks.
    pub fn watching(&self) -> Option<&LastChange> {
        self.watching.as_ref()
    }

    /// Whether a user, and not only the cluster itself, has changed or confirmed the settings.
    pub fn is_chosen(&self) -> bool {
        self.is_chosen
            .unwrap_or_else(|| self.was_chosen_below_level_18())
    }

    /// Saved states below level 18 have only the last author. That is enough, since the cluster
    /// made at most one change of its own before a user's first.
    fn was_chosen_below_level_18(&self) -> bool {
        let is_by_person = self
            .last_change
            .as_ref()
            .is_some_and(|change| change.by != Actor::System);
        is_by_person || self.current.version > 1
    }

    /// Begins to record choices, starting from a value that every host can compute, even one that
    /// has started from an older saved state.
    pub(crate) fn begin_to_record_choices(&mut self) {
        self.is_chosen = Some(self.is_chosen());
    }

    pub(crate) fn evolve(&mut self, log_index: LogIndex, at: Timestamp, event: &SettingsEvent) {
        let before = self.current.mode;
        self.current.evolve(event);
        // A new GeoIP database does not change the settings' version.
        if let SettingsEvent::Changed(SettingsChanged { by, changes: _ }) = event {
            let change = LastChange {
                by: by.clone(),
                at,
                log_index,
            };
            match (before, self.current.mode) {
                (EnforcementMode::Watch, EnforcementMode::Watch) => {}
                (_, EnforcementMode::Watch) => self.watching = Some(change.clone()),
                (_, EnforcementMode::Block) => self.watching = None,
            }
            self.last_change = Some(change);
            if let Some(is_chosen) = &mut self.is_chosen {
                *is_chosen |= *by != Actor::System;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use log_format::event::{BlockScope, SettingChange, Text};

    use super::*;

    fn ada() -> Actor {
        Actor::Administrator(Text::new(b"ada"))
    }

    fn widen_scope(view: &mut SettingsView, by: Actor) {
        let changes = vec![SettingChange::BlockScope(BlockScope::Servers)];
        let event = SettingsEvent::Changed(SettingsChanged { by, changes });
        view.evolve(LogIndex::new(1), Timestamp::ZERO, &event);
    }

    #[test]
    fn only_a_person_chooses_and_a_later_change_by_the_cluster_does_not_hide_that() {
        let mut view = SettingsView::default();
        view.begin_to_record_choices();
        widen_scope(&mut view, Actor::System);
        widen_scope(&mut view, Actor::System);
        assert!(!view.is_chosen());
        widen_scope(&mut view, ada());
        widen_scope(&mut view, Actor::System);
        assert!(view.is_chosen());
    }

    #[test]
    fn older_entries_fold_to_a_state_without_the_record_and_their_choices_are_taken_over() {
        for (authors, is_chosen) in [
            (vec![], false),
            (vec![Actor::System], false),
            (vec![ada()], true),
            (vec![ada(), Actor::System], true),
        ] {
            let mut view = SettingsView::default();
            for by in &authors {
                widen_scope(&mut view, by.clone());
            }
            assert_eq!(
                view.is_chosen, None,
                "a saved state of 0.3.0 has none either"
            );
            assert_eq!(view.is_chosen(), is_chosen, "{authors:?}");
            view.begin_to_record_choices();
            widen_scope(&mut view, Actor::System);
            assert_eq!(view.is_chosen(), is_chosen, "{authors:?}");
        }
    }
}
