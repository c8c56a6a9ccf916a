//! The audit records of a lost cluster, carried in the log of the recovered one.
//!
//! Each old entry is stored as bytes inside a new entry. So it has an index and a seal like any
//! other entry, and no projection applies its events.

use std::borrow::Cow;

use log_format::envelope::{Envelope, EnvelopeError};
use log_format::event::{ComputeEvent, Event, RecordCarried};
use log_format::time::Timestamp;

use super::action::main_event;
use super::record::record_customers;
use super::who::Author;
use crate::access::Accounts;
use crate::cluster::HostsView;

/// An entry of a lost cluster that has an audit record.
pub(crate) struct CarriedEntry {
    pub(crate) envelope: Envelope,
    pub(super) host_name: String,
    is_of_present_customers: bool,
}

impl CarriedEntry {
    /// The old entry that `outer` carries, if any.
    pub(super) fn extract_from(outer: &Envelope) -> Option<Self> {
        let first = Self::part_in(&outer.events.first()?.event)?;
        let parts = outer
            .events
            .iter()
            .filter_map(|recorded| Self::part_in(&recorded.event));
        let bytes = Vec::from_iter(parts.flat_map(|part| part.bytes.iter().copied()));
        Some(Self {
            envelope: Envelope::decode(&bytes).ok()?,
            host_name: first.host_name.clone(),
            is_of_present_customers: first.is_of_present_customers,
        })
    }

    /// The copy of an entry that a saved state keeps; `None` if the entry has no audit record.
    pub(crate) fn for_state(
        entry: &Envelope,
        accounts: &Accounts,
        hosts: &HostsView,
        recovered_at: Timestamp,
    ) -> Option<Self> {
        let mut carried = Self::extract_from(entry).or_else(|| {
            main_event(entry)?;
            let host_name = hosts
                .get(entry.origin.host)
                .map(|row| row.name.visible())
                .unwrap_or_default();
            Some(Self {
                envelope: entry.clone(),
                host_name,
                is_of_present_customers: false,
            })
        })?;
        let main = main_event(&carried.envelope)?;
        let at = carried.time_for_readers(recovered_at);
        let is_present =
            |name: &String| accounts.has_customer(name) && accounts.customer_since(name) <= at;
        let record_customers = record_customers(
            &carried.envelope,
            main,
            &Author::of(&carried.envelope, main),
        );
        carried.is_of_present_customers = record_customers.iter().all(is_present);
        Some(carried)
    }

    /// A customer may read the record only if the customer existed at this time. In a recovered
    /// cluster all customers date from the recovery.
    pub(super) const fn time_for_readers(&self, recovered_at: Timestamp) -> Timestamp {
        if self.is_of_present_customers {
            recovered_at
        } else {
            self.envelope.accepted_at
        }
    }

    /// Splits the carried entry into the events of the entry that carries it.
    pub(crate) fn split_into_events(&self) -> Result<Vec<RecordCarried>, EnvelopeError> {
        let bytes = self.envelope.encode()?;
        let parts = (0..)
            .zip(bytes.chunks(RecordCarried::MAX_BYTES))
            .map(|(part, bytes)| RecordCarried {
                part,
                host_name: self.host_name.clone(),
                is_of_present_customers: self.is_of_present_customers,
                bytes: bytes.to_vec(),
            });
        Ok(parts.collect())
    }

    /// Returns the event if it is a part of a carried entry.
    pub(crate) fn part_in(event: &Event) -> Option<&RecordCarried> {
        let Event::Compute(event) = event else {
            return None;
        };
        if let ComputeEvent::RecordCarried(part) = &**event {
            Some(part)
        } else {
            None
        }
    }
}

/// The entry whose events make up the record: the carried entry if there is one, or else `entry`.
pub(super) fn original_entry(entry: &Envelope) -> Cow<'_, Envelope> {
    CarriedEntry::extract_from(entry)
        .map_or(Cow::Borrowed(entry), |carried| Cow::Owned(carried.envelope))
}
