//! Folds an entry into the model and the views. The two halves do not read each other, so a host
//! that starts folds them on two threads.

use log_format::envelope::{Envelope, Recorded};
use log_format::event::{AttackEvent, DenylistEvent, Event, Feature, HostEvent, MembershipEvent};
use log_format::ids::{BlockId, Level, LogIndex, Position};
use log_format::time::Timestamp;

use super::state::Model;
use super::views::ReadModels;
use crate::cluster::{HostsView, Settings};
use crate::common::Erasure;
use crate::protection::views::denylist;
use crate::protection::{
    AttackContext, AttackHistory, AttackLog, AttackRow, DenylistView, NoteLog, NoteRow,
    SettingsView, SummaryView,
};
use crate::tasks::Causes;

/// Folds the model, and the only view that reads it.
#[derive(Debug)]
pub struct ModelFold<'a> {
    model: &'a mut Model,
    causes: &'a mut Causes,
}

/// Folds the views that do not read the model.
#[derive(Debug)]
pub struct ViewFold<'a> {
    denylist: &'a mut DenylistView,
    attacks: &'a mut AttackLog,
    notes: &'a mut NoteLog,
    hosts: &'a mut HostsView,
    settings: &'a mut SettingsView,
    history: &'a mut AttackHistory,
    attack_context: &'a mut AttackContext,
    summary: &'a mut SummaryView,
    /// This half follows the level and the time itself, since the model may be at another entry.
    level: Level,
    last_accepted_at: Timestamp,
}

impl ReadModels {
    /// Folds one committed entry. Entries come in log order, each once.
    pub fn evolve(&mut self, index: LogIndex, envelope: &Envelope) {
        let (mut model, mut views) = self.split();
        model.evolve(index, envelope);
        views.evolve(index, envelope);
    }

    /// The two halves of [`ReadModels::evolve`]. Both must get the same entries.
    pub fn split(&mut self) -> (ModelFold<'_>, ViewFold<'_>) {
        let Self {
            model,
            denylist,
            attacks,
            notes,
            hosts,
            settings,
            history,
            attack_context,
            causes,
            summary,
        } = self;
        let views = ViewFold {
            denylist,
            attacks,
            notes,
            hosts,
            settings,
            history,
            attack_context,
            summary,
            level: model.level(),
            last_accepted_at: model.last_accepted_at(),
        };
        (ModelFold { model, causes }, views)
    }

    /// Removes erased attack data from a state that dates from before the erasure.
    pub(crate) fn erase(&mut self, erasure: Erasure) {
        self.model.erase(erasure);
        let (_, mut views) = self.split();
        views.erase(erasure);
        views.forget_ended_blocks();
    }
}

impl ModelFold<'_> {
    /// Folds one committed entry.
    pub fn evolve(&mut self, index: LogIndex, envelope: &Envelope) {
        self.causes
            .evolve(index, envelope, self.model.compute.failover());
        self.model.evolve(index, envelope);
    }
}

impl ViewFold<'_> {
    /// Folds one committed entry.
    pub fn evolve(&mut self, index: LogIndex, envelope: &Envelope) {
        let at = envelope.accepted_at;
        #[cfg(bug = "hash_order")]
        if log_format::planted::is_on("hash_order") {
            let unordered: std::collections::HashMap<u16, &Recorded> =
                (0..=u16::MAX).zip(&envelope.events).collect();
            for (ordinal, recorded) in unordered {
                self.evolve_event(Position { index, ordinal }, envelope, recorded);
            }
            self.last_accepted_at = self.last_accepted_at.max(at);
            return;
        }
        for (ordinal, recorded) in (0..=u16::MAX).zip(&envelope.events) {
            self.evolve_event(Position { index, ordinal }, envelope, recorded);
        }
        self.attacks.forget_before(at);
        self.notes.forget_before(at);
        self.denylist.forget_ended_rows(at);
        self.last_accepted_at = self.last_accepted_at.max(at);
    }

    fn evolve_event(&mut self, position: Position, envelope: &Envelope, recorded: &Recorded) {
        let index = position.index;
        let at = envelope.accepted_at;
        let host = envelope.origin.host;
        let observed_at = recorded.observed_at;
        match &recorded.event {
            Event::Attack(AttackEvent::Observed(observed)) => {
                let row = AttackRow::new(position, at, observed_at, host, observed);
                self.attacks.push(row);
                self.summary.count_attack(observed.attack, at);
            }
            Event::Attack(AttackEvent::Noted(noted)) => self.notes.add(NoteRow {
                id: position,
                at,
                observed_at,
                host,
                noted: noted.clone(),
            }),
            Event::Denylist(event) => {
                let command = BlockId::new(envelope.command.get());
                self.record_latest_block(command, event);
                let entry = denylist::Entry {
                    index,
                    command,
                    at,
                    envelope,
                };
                self.denylist.evolve(entry, event);
            }
            Event::Settings(event) => {
                let event = Settings::interpret_at_level(event, self.level);
                self.settings.evolve(index, at, &event);
                self.attack_context
                    .set_geo_protection(index, self.settings.current().geo.is_on);
            }
            Event::Host(event) => {
                self.hosts.evolve(index, at, event);
                if let HostEvent::VersionsReported(reported) = event {
                    self.attack_context.set_versions(index, reported);
                }
            }
            Event::Chapter(event) => {
                if let Some(erasure) = self.history.evolve(event, at) {
                    self.erase(erasure);
                    if Feature::Expiry.is_enabled_at(self.level) {
                        self.forget_ended_blocks();
                    }
                }
            }
            Event::Membership(event) => {
                if let MembershipEvent::LevelRaised(raised) = event {
                    self.raise_level(raised.level);
                }
                if let MembershipEvent::ClusterForced(forced) = event {
                    self.hosts.promote(forced.host);
                }
            }
            Event::Attack(
                AttackEvent::AuthFailuresCounted(_)
                | AttackEvent::KnownSourcesSeen(_)
                | AttackEvent::PhonesSpared(_),
            )
            | Event::Feed(_)
            | Event::License(_)
            | Event::Access(_)
            | Event::Account(_)
            | Event::Mail(_)
            | Event::Compute(_)
            | Event::Erased(_) => {}
        }
    }

    fn raise_level(&mut self, level: Level) {
        self.level = level;
        if Feature::ChosenSettings.is_enabled_at(level) {
            self.settings.begin_to_record_choices();
        }
    }

    fn record_latest_block(&mut self, command: BlockId, event: &DenylistEvent) {
        match event {
            DenylistEvent::AddressBlocked(event) => {
                self.summary.record_block(event.source, event.block)
            }
            DenylistEvent::AddressDenied(event) => {
                self.summary.record_block(event.network.addr(), command)
            }
            DenylistEvent::AddressReleased(_)
            | DenylistEvent::AddressAllowed(_)
            | DenylistEvent::AddressDelisted(_) => {}
        }
    }

    fn erase(&mut self, Erasure { last, until }: Erasure) {
        self.attacks.erase_upto(last);
        self.notes.erase_upto(last);
        self.denylist.erase_upto(last);
        self.summary.erase_upto(until);
    }

    fn forget_ended_blocks(&mut self) {
        self.summary
            .forget_ended(self.denylist, self.last_accepted_at);
    }
}
