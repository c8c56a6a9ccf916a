//! Lets hosts of two versions share a cluster. A *level* numbers the set of events that a version
//! can read, and a host stops at an event that it cannot read. So the leader writes new events only
//! after every member has reported their level. No host below [`OLDEST_LEVEL`] takes part, so the
//! leader raises a log to that level without asking.

use log_format::event::{AttackEvent, Event, Kind, LEVEL, LevelRaised, OLDEST_LEVEL};
use log_format::ids::{HostId, Level};
use projections::cluster::Member;
use projections::model::{CommandBody, CommandPriority, Model};

use super::submit::refuse;
use super::{Node, Outcome};

impl Node {
    /// The command that raises the cluster's level, if it is below [`OLDEST_LEVEL`] or below that
    /// of all members.
    pub(super) fn level_to_raise(&self, model: &Model) -> Option<CommandBody> {
        let reported = counted_members(model)
            .map(|member| self.peers.level_of(member.host).unwrap_or_default())
            .min();
        // A configured host that is not enrolled yet may be older than the members.
        let reported = if self.identity.enrolment_commands(model).is_empty() {
            reported
        } else {
            None
        };
        let level = reported.unwrap_or_default().max(OLDEST_LEVEL);
        (model.level() < level).then_some(CommandBody::RaiseLevel(LevelRaised { level }))
    }

    /// Whether a command has to wait until the log has [`OLDEST_LEVEL`], which all rules assume. An
    /// observation also waits for any raise that is due, since its block would otherwise never
    /// expire.
    pub(super) fn awaits_due_level(&self, model: &Model, body: &CommandBody) -> bool {
        let is_observation =
            model.level() < LEVEL && body.priority() == CommandPriority::Observation;
        (model.level() < OLDEST_LEVEL && !matches!(body, CommandBody::RaiseLevel(_)))
            || (is_observation && self.level_to_raise(model).is_some())
    }

    /// Whether an observation must be dropped. An older leader could not read it, and all later
    /// observations of this host would wait behind it.
    pub(super) fn is_too_new(&self, fact: &AttackEvent) -> bool {
        self.state.read().level() < fact.kind().level()
    }

    /// Whether a host has reported a version that is too old to share a cluster with this one. Such
    /// a host is still pinged, so that `cluster status` can name it.
    pub(super) fn is_too_old(&self, host: HostId) -> bool {
        self.peers
            .level_of(host)
            .is_some_and(|level| level < OLDEST_LEVEL)
    }

    /// The answer to a command whose events need a higher level than the cluster has; `None` if
    /// they can be written.
    pub(super) fn refuse_too_new_events(&self, model: &Model, events: &[Event]) -> Option<Outcome> {
        let needed_level = events
            .iter()
            .filter(|event| event.kind() != Kind::LevelRaised)
            .map(Event::level)
            .max()?;
        self.refuse_if_level_lacking(model, needed_level)
    }

    /// The answer to a change that needs this level; `None` if the cluster has it.
    pub(super) fn refuse_if_level_lacking(&self, model: &Model, needed: Level) -> Option<Outcome> {
        if needed <= model.level() {
            return None;
        }
        let is_older = |member: &Member| {
            self.peers
                .level_of(member.host)
                .map_or(!member.is_active, |level| level < needed)
        };
        let older: Option<HostId> = counted_members(model)
            .find(is_older)
            .map(|member| member.host);
        // If no host is older, the next pings raise the level, so the caller only has to retry.
        Some(older.map_or(Outcome::Busy, |host| {
            let advice = "upgrade it and start it, or remove it";
            refuse(
                "older_host",
                format!("host {host} has not shown a version that can read this change; {advice}"),
            )
        }))
    }
}

/// The members whose level counts: all but those that never ran and do not answer.
fn counted_members(model: &Model) -> impl Iterator<Item = Member> {
    model
        .members()
        .filter(|member| member.is_active || member.incarnation.is_some())
}
