//! Gives an upgraded cluster each safe default of a new one, unless a user has chosen otherwise.

use log_format::event::{
    Actor, BlockScope, Defaults, DefaultsSet, Event, ServerChanged, ServerOption, SettingChange,
    SettingsChanged,
};

use super::{Rules, Servers};
use crate::cluster::Settings;
use crate::inventory::{Choice, Server, ServerPhase};

impl<'a> Servers<'a> {
    /// Whether a safe default is due.
    pub(crate) fn awaits_safe_default(self, settings: &Settings) -> bool {
        self.copies().awaits_defaults()
            || self.awaits_block_scope(settings)
            || self.networks().networks_awaiting_fence().next().is_some()
            || self.copies().dataset_awaiting_retention().is_some()
            || self.server_awaiting_restarts().is_some()
    }

    fn awaits_block_scope(self, settings: &Settings) -> bool {
        self.copies().is_open_choice(Choice::BlockScope)
            && settings.block_scope == BlockScope::Signalling
            && (self.copies().knows_earlier_choices() || settings.version == 0)
    }

    /// The next server for which to enable the restart after a failed health check. A server that
    /// is not serving would be restarted immediately, so it is skipped until it serves.
    fn server_awaiting_restarts(self) -> Option<&'a Server> {
        if !self.copies().knows_earlier_choices() {
            return None;
        }
        let mut servers = self
            .copies()
            .open_choices()
            .filter_map(|choice| self.inventory().server(choice.server()?));
        servers.find(|server| {
            self.inventory().state_of(server) == ServerPhase::Running
                && self.outages().open_of(server.id).is_none()
        })
    }
}

impl Rules<'_> {
    /// Sets the next safe default. An upgrade writes several entries, so that the audit log has a
    /// record of each default.
    pub(crate) fn apply_next_safe_default(self) -> Option<Vec<Event>> {
        let mut events = Vec::new();
        if self.copies().awaits_defaults() {
            events.push(
                DefaultsSet {
                    defaults: Defaults::NEW_CLUSTER,
                }
                .into(),
            );
        }
        if self.servers().awaits_block_scope(self.base.settings) {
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
                .network_rules()
                .fence_older_networks()
                .or_else(|| self.copy_rules().upgrade_dataset_retention())
                .or_else(|| self.enable_restart_when_silent());
        }
        Some(events)
    }

    /// Enables the restart after a failed health check for one server. Only the host reads this
    /// option, so the server keeps running.
    fn enable_restart_when_silent(self) -> Option<Vec<Event>> {
        let server = self.servers().server_awaiting_restarts()?;
        let mut after = server.profile.clone();
        after.set(ServerOption::RestartWhenSilent(true));
        let changed = ServerChanged {
            server: server.id,
            before: server.profile.clone(),
            after,
            is_live: false,
        };
        Some(vec![changed.into()])
    }
}
