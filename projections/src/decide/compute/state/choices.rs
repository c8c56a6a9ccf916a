//! Which settings no user has chosen, so that an upgrade may give them their safe defaults.

use std::collections::BTreeSet;

use log_format::event::{
    ChoicesFound, ComputeEvent, Event, ServerOption, SettingChange, SettingsEvent,
};
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use crate::decide::compute::command::Choice;

impl Choice {
    /// The setting that an event sets.
    pub fn made_by(event: &Event) -> Option<Self> {
        if let Event::Settings(SettingsEvent::Changed(changed)) = event {
            let is_scope = |change: &SettingChange| matches!(change, SettingChange::BlockScope(_));
            return changed
                .changes
                .iter()
                .any(is_scope)
                .then_some(Self::BlockScope);
        }
        let Event::Compute(event) = event else {
            return None;
        };
        let ComputeEvent::ServerChanged(changed) = &**event else {
            return None;
        };
        let before = ServerOption::restart_when_silent(&changed.before.options);
        let after = ServerOption::restart_when_silent(&changed.after.options);
        (before != after).then_some(Self::Restart(changed.server))
    }

    pub(in crate::decide::compute) const fn server(self) -> Option<ServerId> {
        match self {
            Self::BlockScope => None,
            Self::Restart(server) => Some(server),
        }
    }
}

/// The settings that no user has chosen. Tracking begins at log level 18, since earlier saved
/// states do not record choices.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in crate::decide::compute) struct Choices {
    /// The settings that no event is known to have set. It only shrinks.
    pub(in crate::decide::compute) open: BTreeSet<Choice>,
    /// Whether `open` also accounts for the events before level 18.
    pub(in crate::decide::compute) knows_earlier: bool,
}

impl Choices {
    pub(super) fn begin(&mut self, servers: Vec<ServerId>) {
        self.open = servers
            .into_iter()
            .map(Choice::Restart)
            .chain([Choice::BlockScope])
            .collect();
    }

    pub(super) fn record_choice_in(&mut self, event: &Event) {
        if let Some(choice) = Choice::made_by(event) {
            self.open.remove(&choice);
        }
    }

    pub(super) fn apply_found(&mut self, found: &ChoicesFound) {
        if found.has_block_scope {
            self.open.remove(&Choice::BlockScope);
        }
        for server in &found.servers {
            self.open.remove(&Choice::Restart(*server));
        }
        self.knows_earlier = true;
    }
}
