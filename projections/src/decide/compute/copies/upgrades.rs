//! The rules that apply each safe default to a cluster, unless a user has chosen otherwise.

use std::collections::BTreeSet;

use log_format::event::{
    Actor, BlockScope, ChoicesFound, Defaults, DefaultsSet, Event, ServerChanged, ServerOption,
    SettingChange, SettingsChanged,
};

use crate::decide::Model;
use crate::decide::compute::command::Choice;
use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::{Compute, Server, ServerPhase};

impl Model {
    /// Whether a safe default is due, so that the leader should submit `Report::FirstDefaults`.
    pub fn lacks_safe_defaults(&self) -> bool {
        let compute = self.compute();
        compute.awaits_defaults()
            || self.awaits_block_scope()
            || compute.networks_awaiting_fence().next().is_some()
            || compute.dataset_awaiting_retention().is_some()
            || self.server_awaiting_restarts().is_some()
    }

    fn awaits_block_scope(&self) -> bool {
        let choices = &self.compute().choices;
        choices.open.contains(&Choice::BlockScope)
            && self.settings().block_scope == BlockScope::Signalling
            && (choices.knows_earlier || self.settings().version == 0)
    }

    /// The next server for which to enable the restart after a failed health check. A server that
    /// is not serving would be restarted immediately, so it is skipped until it serves.
    fn server_awaiting_restarts(&self) -> Option<&Server> {
        let compute = self.compute();
        if !compute.choices.knows_earlier {
            return None;
        }
        let mut servers = compute
            .choices
            .open
            .iter()
            .filter_map(|choice| compute.server(choice.server()?));
        servers.find(|server| {
            compute.state_of(server) == ServerPhase::Running
                && compute.outages().open_of(server.id).is_none()
        })
    }
}

impl Compute {
    /// Whether the leader should read the log, and submit `Report::EarlierChoices`.
    pub fn lacks_earlier_choices(&self) -> bool {
        !self.choices.knows_earlier && !self.choices.open.is_empty()
    }
}

impl Rules<'_> {
    /// Sets the next safe default. An upgrade writes several entries, so that the audit log has a
    /// record of each default.
    pub(in crate::decide::compute) fn apply_next_safe_default(&self) -> Option<Vec<Event>> {
        let mut events = Vec::new();
        if self.compute.awaits_defaults() {
            events.push(
                DefaultsSet {
                    defaults: Defaults::NEW_CLUSTER,
                }
                .into(),
            );
        }
        if self.model.awaits_block_scope() {
            let changes = vec![SettingChange::BlockScope(BlockScope::SAFE)];
            events.push(
                SettingsChanged {
                    by: Actor::System,
                    changes,
                }
                .into(),
            );
        }
        if events.is_empty() {
            return self
                .fence_older_networks()
                .or_else(|| self.upgrade_dataset_retention())
                .or_else(|| self.enable_restart_when_silent());
        }
        Some(events)
    }

    /// Enables the restart after a failed health check for one server. Only the host reads this
    /// option, so the server keeps running.
    fn enable_restart_when_silent(&self) -> Option<Vec<Event>> {
        let server = self.model.server_awaiting_restarts()?;
        let mut after = server.profile.clone();
        after.set(ServerOption::RestartWhenSilent(true));
        Some(vec![
            ServerChanged {
                server: server.id,
                before: server.profile.clone(),
                after,
                is_live: false,
            }
            .into(),
        ])
    }

    pub(in crate::decide::compute) fn record_earlier_choices(
        &self,
        made_choices: &BTreeSet<Choice>,
    ) -> Option<Vec<Event>> {
        if !self.compute.lacks_earlier_choices() {
            return None;
        }
        let open_made_choices = made_choices.intersection(&self.compute.choices.open);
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
