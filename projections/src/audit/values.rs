//! The values that settings had before a change. Their events state only the new ones.

use std::collections::BTreeMap;

use log_format::envelope::Envelope;
use log_format::event::{Actor, Event, Kind, Rule, SettingChange, SettingsChanged};
use log_format::ids::LogIndex;
use log_format::readers::Audience;

use super::action::{Target, events, main_target};
use super::carried::original_entry;
use super::change::{Change, changes};
use crate::cluster::Settings;

/// The maximum number of remembered changes, of some 400 bytes each. Later changes are shown
/// without their previous value.
const MAX_CHANGES: usize = 100_000;

/// The fields of a target, by name.
type State = BTreeMap<String, String>;

/// The states of settings, feeds, telephone systems and hosts after each change. The default value
/// has no initial state, and is meant for reading only a part of a log.
#[derive(Debug, Clone, Default)]
pub struct SettingHistory {
    states: BTreeMap<(Target, LogIndex), State>,
    /// The first entry that was not remembered because the limit was reached.
    full_at: Option<LogIndex>,
}

impl SettingHistory {
    /// The values before a log's first entry.
    pub fn of_new_cluster() -> Self {
        let settings = Settings::default();
        let rules = Rule::ALL.map(|rule| SettingChange::RuleMode {
            rule,
            mode: settings.mode_of(rule),
        });
        let mut changes = vec![
            SettingChange::SipPorts(settings.sip_ports),
            SettingChange::BadRegistrationsPerMinute(settings.bad_registrations_per_minute),
            SettingChange::BlockSeconds(settings.block_seconds),
            SettingChange::BlockThreshold(settings.block_threshold),
            SettingChange::BlockedUserAgents(settings.blocked_user_agents),
            SettingChange::Mode(settings.mode),
            SettingChange::BlockScope(settings.block_scope),
            SettingChange::Geo(settings.geo),
            SettingChange::FeedQuorum(settings.feed_quorum),
            SettingChange::Webhook(settings.webhook),
        ];
        changes.extend(rules);
        let mut values = Self::default();
        values.record_event(
            LogIndex::new(0),
            &SettingsChanged {
                by: Actor::System,
                changes,
            }
            .into(),
        );
        values
    }

    /// Remembers the values that an entry sets. Entries may come in any order, and more than once.
    pub fn record_entry(&mut self, index: LogIndex, envelope: &Envelope) {
        let envelope = original_entry(envelope);
        // A removal ends the quotas of a customer.
        let tracked_events = events(&envelope)
            .filter(|event| is_tracked(event) || event.kind() == Kind::CustomerRemoved);
        for event in tracked_events {
            self.record_event(index, event);
        }
    }

    /// Remembers the values of an entry in its stored form. All readers of a search share the
    /// values, so they are taken from the copy of the entry that a viewer may read.
    pub(super) fn record_entry_for_viewers(&mut self, index: LogIndex, envelope: &Envelope) {
        if Self::are_needed_for(envelope) {
            self.record_entry(index, &Audience::Viewer.redacted_copy(envelope));
        } else {
            self.record_entry(index, envelope);
        }
    }

    fn record_event(&mut self, index: LogIndex, event: &Event) {
        let Some(target) = main_target(event) else {
            return;
        };
        if self.states.len() >= MAX_CHANGES {
            self.full_at = Some(self.full_at.map_or(index, |full| full.min(index)));
            return;
        }
        let new_values = changes(event)
            .into_iter()
            .filter(|change| change.field != "on_trial_until");
        let state = self.states.entry((target, index)).or_default();
        state.extend(new_values.filter_map(|change| Some((change.field, change.after?))));
    }

    /// Whether an entry's record needs the values from all earlier entries.
    pub(super) fn are_needed_for(envelope: &Envelope) -> bool {
        events(&original_entry(envelope)).any(is_tracked)
    }

    /// An event's changes, each with its previous value.
    pub(super) fn changes(&self, index: LogIndex, event: &Event) -> Vec<Change> {
        let mut changes = changes(event);
        if !is_tracked(event) || self.full_at.is_some_and(|full| full < index) {
            return changes;
        }
        let Some(target) = main_target(event) else {
            return changes;
        };
        let earlier = self
            .states
            .range((target.clone(), LogIndex::new(0))..(target, index));
        // A removal sets no field, and ends all values.
        let earlier = earlier
            .rev()
            .map(|(_, state)| state)
            .take_while(|state| !state.is_empty());
        if changes.is_empty() {
            let removed_fields = earlier.clone().next().into_iter().flat_map(State::keys);
            changes.extend(removed_fields.map(|field| Change {
                after: None,
                ..Change::set_to(field, String::new())
            }));
        }
        for change in &mut changes {
            change.before = earlier
                .clone()
                .find_map(|state| state.get(&change.field))
                .cloned();
        }
        changes
    }
}

/// Whether the values that an event sets are tracked. All such events have the class `Audit`, so
/// chapters without that class need not be read.
fn is_tracked(event: &Event) -> bool {
    matches!(
        event.kind(),
        Kind::SettingsChanged
            | Kind::EndpointNamed
            | Kind::EndpointUnnamed
            | Kind::FeedSubscribed
            | Kind::FeedUnsubscribed
            | Kind::LicenseApplied
            | Kind::LicenseRemoved
            | Kind::HostModeSet
            | Kind::QuotasSet
            | Kind::DefaultsSet
    )
}
