//! Compares the observations of hosts with the log.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{AttackEvent, SpoolDropped};
use log_format::ids::{HostId, LogIndex, OriginSequence};
use log_format::spool::{Priority, SpoolRecord};
use node::wire;
use projections::model::CommandBody;

use super::{Checker, Violation, ensure};
use crate::host::{Health, Host, ProcessId};
use crate::workload::ObservationNumber;

/// Number of missing observations that are described.
const MAX_DESCRIBED: usize = 4;

#[derive(Default)]
pub(super) struct Observations {
    made: BTreeMap<ObservationNumber, (HostId, ProcessId)>,
    recorded: BTreeMap<ObservationNumber, LogIndex>,
    /// The last recorded observation of each host.
    last: BTreeMap<HostId, ObservationNumber>,
    /// Records on a host's disk, which must reach the log even if the process crashes.
    spooled: BTreeMap<ObservationNumber, Spooled>,
    /// Records that a full spool refused. The process keeps them in memory if it has space.
    refused: BTreeMap<ObservationNumber, Spooled>,
    /// Records that hosts reported as lost.
    lost: Vec<(HostId, OriginSequence, OriginSequence)>,
    /// Hosts with damaged sectors in their spool.
    damaged_spools: BTreeSet<HostId>,
}

#[derive(Debug)]
struct Spooled {
    host: HostId,
    sequence: OriginSequence,
    priority: Priority,
}

/// Whether the spool accepted a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SpoolRoom {
    /// The record is on the disk.
    There,
    /// The spool was full.
    None,
}

/// The observation number in a spool record.
fn number_of(record: &SpoolRecord) -> Option<ObservationNumber> {
    let CommandBody::Observe(event) = wire::decode_command(&record.bytes).ok()?.body else {
        return None;
    };
    match event {
        AttackEvent::Observed(attack) => ObservationNumber::of_attack(&attack),
        AttackEvent::Noted(noted) => ObservationNumber::of_text(&noted.user_agent.visible()),
        AttackEvent::AuthFailuresCounted(auth_failures) => {
            ObservationNumber::of_auth_failures(&auth_failures)
        }
        AttackEvent::KnownSourcesSeen(_) | AttackEvent::PhonesSpared(_) => None,
    }
}

impl Observations {
    pub(super) fn made(&mut self, host: HostId, process_id: ProcessId, number: ObservationNumber) {
        self.made.insert(number, (host, process_id));
    }

    pub(super) fn recorded(
        &mut self,
        host: HostId,
        number: ObservationNumber,
        index: LogIndex,
    ) -> Result<(), Violation> {
        let observer = self.made.get(&number).map(|(host, _)| *host);
        ensure(observer == Some(host), Checker::Observations, || {
            format!(
                "entry {index} has observation {} of host {observer:?} as host {host}'s",
                number.0
            )
        })?;
        if let Some(first) = self.recorded.insert(number, index) {
            let detail = format!(
                "observation {} took effect at {first} and {index}",
                number.0
            );
            return Err(Violation::new(Checker::Once, detail));
        }
        let last = self.last.insert(host, number);
        ensure(
            last.is_none_or(|last| last < number),
            Checker::Observations,
            || {
                format!(
                    "host {host}'s observation {} comes after {last:?}",
                    number.0
                )
            },
        )
    }

    /// Notes that a record is on a host's disk, or that the spool was full.
    pub(super) fn spooled(
        &mut self,
        host: HostId,
        record: &SpoolRecord,
        room: SpoolRoom,
    ) -> Result<(), Violation> {
        let SpoolRecord {
            sequence, priority, ..
        } = *record;
        let Some(number) = number_of(record) else {
            let detail = format!("host {host} spools an unknown observation as {sequence}");
            return Err(Violation::new(Checker::Observations, detail));
        };
        let records = match room {
            SpoolRoom::There => &mut self.spooled,
            SpoolRoom::None => &mut self.refused,
        };
        records.insert(
            number,
            Spooled {
                host,
                sequence,
                priority,
            },
        );
        Ok(())
    }

    /// Notes an entry that reports lost records.
    pub(super) fn lost(&mut self, dropped: &SpoolDropped) {
        self.lost.push((dropped.host, dropped.from, dropped.to));
    }

    /// Observations that are missing in the log, although their process is still alive or they are
    /// on a readable disk. A full spool may drop failed authentications, or accept nothing, if the
    /// host reports that.
    pub(super) fn missing(
        &self,
        hosts: &BTreeMap<HostId, Host>,
        is_owed: &dyn Fn(HostId) -> bool,
    ) -> Vec<ObservationNumber> {
        let is_missing = |number: &ObservationNumber| !self.recorded.contains_key(number);
        let is_reported_lost = |number: &ObservationNumber| {
            self.refused
                .get(number)
                .is_some_and(|refused| self.is_reported_as_lost(refused))
        };
        let in_memory = self.made.iter().filter(|(number, (host, process_id))| {
            is_missing(number)
                && is_owed(*host)
                && !is_reported_lost(number)
                && !self.spooled.contains_key(number)
                && hosts
                    .get(host)
                    .is_some_and(|host| host.has_process_id(*process_id))
        });
        let is_readable = |host: &Host| host.health != Health::Lost;
        let spooled = self.spooled.iter().filter(|(number, spooled)| {
            is_missing(number)
                && is_owed(spooled.host)
                && hosts.get(&spooled.host).is_some_and(is_readable)
                && !(self.may_lose(spooled) && self.is_reported_as_lost(spooled))
        });
        let in_memory = in_memory.map(|(number, _)| *number);
        in_memory
            .chain(spooled.map(|(number, _)| *number))
            .collect()
    }

    /// Whether a record may be lost: a full spool may drop failed authentications, and a damaged
    /// one may drop anything.
    fn may_lose(&self, spooled: &Spooled) -> bool {
        spooled.priority == Priority::Observation || self.damaged_spools.contains(&spooled.host)
    }

    /// Notes damaged sectors in a host's spool.
    pub(super) fn spool_spoiled(&mut self, host: HostId) {
        self.damaged_spools.insert(host);
    }

    pub(super) fn describe(&self, missing: &[ObservationNumber]) -> String {
        let examples = missing.iter().take(MAX_DESCRIBED);
        let examples: Vec<_> = examples
            .map(|number| (number.0, self.made.get(number), self.spooled.get(number)))
            .collect();
        format!("{} missing: {examples:?}", missing.len())
    }

    fn is_reported_as_lost(&self, spooled: &Spooled) -> bool {
        let Spooled { host, sequence, .. } = spooled;
        self.lost
            .iter()
            .any(|(lost_host, from, to)| lost_host == host && (from..=to).contains(&sequence))
    }
}
