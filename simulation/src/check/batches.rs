//! Several blocks requested at once must all be in one entry of the log, or none of them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use log_format::envelope::Envelope;
use log_format::event::{DenylistEvent, Event};
use log_format::ids::{CommandId, LogIndex};
use projections::model::CommandBody;

use super::{Checker, Violation, ensure};
use crate::workload::Submission;

/// The requested blocks, by every command id that was used.
#[derive(Default)]
pub(super) struct Batches {
    requested: BTreeMap<CommandId, Vec<IpAddr>>,
}

impl Batches {
    pub(super) fn record_request(&mut self, submission: &Submission) {
        if let CommandBody::BlockAddresses { items, .. } = &submission.body {
            self.requested.insert(
                submission.id,
                items.iter().map(|item| item.source).collect(),
            );
        }
    }

    /// Checks an entry that a host has applied.
    pub(super) fn check(&self, index: LogIndex, envelope: &Envelope) -> Result<(), Violation> {
        let Some(requested) = self.requested.get(&envelope.command) else {
            return Ok(());
        };
        let blocks = envelope
            .events
            .iter()
            .filter_map(|recorded| match &recorded.event {
                Event::Denylist(DenylistEvent::AddressBlocked(blocked)) => {
                    Some((blocked.source, blocked.block))
                }
                Event::Denylist(_) | Event::Attack(_) | Event::Settings(_) | Event::Host(_) => None,
                Event::Membership(_)
                | Event::Chapter(_)
                | Event::Access(_)
                | Event::Account(_)
                | Event::Mail(_)
                | Event::Feed(_)
                | Event::License(_)
                | Event::Compute(_)
                | Event::Erased(_) => None,
            });
        let (sources, ids): (Vec<IpAddr>, BTreeSet<_>) = blocks.unzip();
        let is_complete = sources == *requested
            && ids.len() == requested.len()
            && envelope.events.len() == requested.len();
        ensure(is_complete, Checker::Batches, || {
            format!("entry {index} blocks {sources:?}, of a batch that asked for {requested:?}")
        })
    }
}
