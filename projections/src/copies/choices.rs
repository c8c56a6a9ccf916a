//! Which settings no user has chosen, so that an upgrade may give them their safe defaults.

use std::collections::BTreeSet;

use log_format::event::{ChoicesFound, Event};
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use super::{Copies, Fold, Rules};
use crate::inventory::Choice;

/// The settings that no user has chosen. Tracking begins at log level 18, since earlier saved
/// states do not record choices.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Choices {
    /// The settings that no event is known to have set. It only shrinks.
    pub(super) open: BTreeSet<Choice>,
    /// Whether `open` also accounts for the events before level 18.
    pub(super) knows_earlier: bool,
}

impl Choices {
    pub(crate) fn begin(&mut self, servers: Vec<ServerId>) {
        self.open = servers
            .into_iter()
            .map(Choice::Restart)
            .chain([Choice::BlockScope])
            .collect();
    }

    pub(crate) fn record_choice_in(&mut self, event: &Event) {
        if let Some(choice) = Choice::made_by(event) {
            self.open.remove(&choice);
        }
    }

    fn apply_found(&mut self, found: &ChoicesFound) {
        if found.has_block_scope {
            self.open.remove(&Choice::BlockScope);
        }
        for server in &found.servers {
            self.open.remove(&Choice::Restart(*server));
        }
        self.knows_earlier = true;
    }
}

impl Copies<'_> {
    /// Whether the leader should read the log, and submit `Report::EarlierChoices`.
    pub fn lacks_earlier_choices(self) -> bool {
        !self.state.choices.knows_earlier && !self.state.choices.open.is_empty()
    }

    /// The settings that no event is known to have set.
    pub(crate) fn open_choices(self) -> impl Iterator<Item = Choice> {
        self.state.choices.open.iter().copied()
    }

    pub(crate) fn is_open_choice(self, choice: Choice) -> bool {
        self.state.choices.open.contains(&choice)
    }

    /// Whether the open choices also account for the events before log level 18.
    pub(crate) const fn knows_earlier_choices(self) -> bool {
        self.state.choices.knows_earlier
    }
}

impl Fold<'_> {
    pub(crate) fn apply_choices_found(&mut self, found: &ChoicesFound) {
        self.state.choices.apply_found(found);
    }

    pub(crate) fn record_choice_in(&mut self, event: &Event) {
        self.state.choices.record_choice_in(event);
    }

    pub(crate) fn begin_tracking_choices(&mut self) {
        let servers = self
            .inventory()
            .servers()
            .filter(|server| server.is_template_without_restart());
        let ids = servers.map(|server| server.id).collect();
        self.state.choices.begin(ids);
    }
}

impl Rules<'_> {
    pub(crate) fn record_earlier_choices(
        self,
        made_choices: &BTreeSet<Choice>,
    ) -> Option<Vec<Event>> {
        if !self.copies().lacks_earlier_choices() {
            return None;
        }
        let open_made_choices = made_choices.intersection(&self.copies().state.choices.open);
        let servers = Vec::from_iter(open_made_choices.filter_map(|choice| choice.server()));
        let has_block_scope = made_choices.contains(&Choice::BlockScope);
        let mut parts =
            Vec::from_iter(servers.chunks(ChoicesFound::MAX_SERVERS).map(<[_]>::to_vec));
        if parts.is_empty() {
            parts.push(Vec::new());
        }
        Some(
            parts
                .into_iter()
                .map(|servers| {
                    ChoicesFound {
                        has_block_scope,
                        servers,
                    }
                    .into()
                })
                .collect(),
        )
    }
}
