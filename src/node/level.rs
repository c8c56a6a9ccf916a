//! Hosts of two versions in one cluster. A host stops at an event that it cannot read. The leader
//! writes new events only after every member has reported their level.

use log_format::event::{AttackEvent, Event, Kind, LevelRaised, OLDEST_LEVEL};
use log_format::ids::{HostId, Level};
use projections::decide::{CommandBody, Member, Model};

use super::submit::refuse;
use super::{Node, Outcome};

impl Node {
    /// The command that raises the cluster's level, if all members are above it.
    pub(super) fn level_to_raise(&self, model: &Model) -> Option<CommandBody> {
        let level =
            awaited(model).map(|member| self.peers.level_of(member.host).unwrap_or_default()).min()?;
        (model.level() < level).then_some(CommandBody::RaiseLevel(LevelRaised { level }))
    }

    /// Whether an observation must be dropped. An older leader could not read it, and all later
    /// observations of this host would wait behind it.
    pub(super) fn is_too_new(&self, fact: &AttackEvent) -> bool {
        self.model.level() < fact.kind().level()
    }

    /// Whether a host has reported a version with which this one shares no cluster. Such a host is
    /// still pinged, so that `cluster status` can name it.
    pub(super) fn is_too_old(&self, host: HostId) -> bool {
        self.peers.level_of(host).is_some_and(|level| level < OLDEST_LEVEL)
    }

    /// Why the events of this command cannot be written yet.
    pub(super) fn too_new(&self, model: &Model, body: &CommandBody, events: &[Event]) -> Option<Outcome> {
        let of_events = events.iter().filter(|event| event.kind() != Kind::LevelRaised).map(Event::level);
        let of_command = if let CommandBody::Compute(command) = body { Some(command.level()) } else { None };
        let needed: Level = of_events.chain(of_command).max().filter(|needed| model.level() < *needed)?;
        let is_older = |member: &Member| {
            self.peers.level_of(member.host).map_or(!member.is_active, |level| level < needed)
        };
        let older: Option<HostId> = awaited(model).find(is_older).map(|member| member.host);
        // Without an older host, the next pings raise the level.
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
fn awaited(model: &Model) -> impl Iterator<Item = Member> {
    model.members().filter(|member| member.is_active || member.incarnation.is_some())
}
