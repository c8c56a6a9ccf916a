//! Which events make up a cluster's own state, and what they become in a new cluster.
//!
//! The state has nothing that depends on the old hosts: no members, servers, images, sessions or
//! pairings. Of a server it has only the settings, against which a manifest is checked.
//!
//! ```text
//!  lost log ──Collector──> state ──fit, entries──> new log
//! ```

mod kinds;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ipnet::IpNet;
use log_format::envelope::{Envelope, EnvelopeError, Recorded};
use log_format::event::{
    AccountEvent, ComputeEvent, DatasetDefined, Destination, Event, FeedEvent, Kind, LOST_HOST,
    Pool, PoolRef, ScheduleDefined, ScheduleRemoved, SettingsEvent,
};
use log_format::ids::{HostId, Salt};
use log_format::time::Timestamp;

use super::views::ReadModels;
use crate::access::Accounts;
use crate::audit::{CarriedEntry, kept_since};
use crate::cluster::HostsView;
use crate::customers::{CustomerStage, KeptCustomer};
use crate::lists::SITE_FEED_SCHEME;

/// What a backup of the state does not contain, as texts for display.
pub const NOT_IN_STATE_BACKUP: [&str; 6] = [
    "the servers' data, which only their backups have",
    "hosts and their palisade.toml",
    "images",
    "pairings with sites",
    "recorded calls, and the usage of the last day",
    "attacks and the blocks that end by themselves",
];

/// The maximum number of events in one record of a state, and in one entry of the new log.
pub const MAX_EVENTS_PER_ENTRY: usize = 64;
/// The maximum bytes of audit records in a state. The oldest are dropped, so that a state can
/// always be made.
const MAX_AUDIT_BYTES: usize = 256 << 20;

/// Builds a state backup from a log's entries. It borrows no read model, so the host keeps working
/// while its log is read.
pub struct Collector {
    saved_at: Timestamp,
    accounts: Accounts,
    hosts: HostsView,
    server_addresses: BTreeSet<IpNet>,
    customers_in_removal: BTreeSet<String>,
    removed_customers: BTreeMap<Timestamp, KeptCustomer>,
    recovered_at: Timestamp,
    present: Vec<Event>,
    history: Vec<Recorded>,
    /// The parts of each audit record, with their size in bytes.
    records: VecDeque<(usize, Vec<Event>)>,
    record_bytes: usize,
}

impl Collector {
    /// Starts a state backup. `views` are the read models at the end of the log.
    pub fn new(views: &ReadModels, saved_at: Timestamp) -> Self {
        let compute = &views.compute;
        Self {
            saved_at,
            accounts: views.accounts.clone(),
            hosts: views.hosts.clone(),
            server_addresses: compute
                .inventory()
                .servers_with_address()
                .map(|(address, _)| address.into())
                .collect(),
            customers_in_removal: compute
                .customers()
                .customers_in_removal()
                .cloned()
                .collect(),
            removed_customers: compute
                .customers()
                .kept_customers()
                .map(|kept| (kept.removed_at, kept.clone()))
                .collect(),
            recovered_at: compute.copies().recovered_at(),
            present: kinds::present_values(views),
            history: Vec::new(),
            records: VecDeque::new(),
            record_bytes: 0,
        }
    }

    /// Whether events of this kind have to be read for a state.
    pub const fn needs(kind: Kind) -> bool {
        !kind.is_routine()
    }

    /// Processes the next entry of the log.
    pub fn add_entry(&mut self, mut envelope: Envelope) -> Result<(), EnvelopeError> {
        // Events that expire in the log must not survive in a state backup.
        envelope.events.retain(|recorded_event| {
            !recorded_event.event.expires() && !matches!(recorded_event.event, Event::Erased(_))
        });
        self.add_audit_record(&envelope)?;
        for recorded_event in envelope.events {
            if recorded_event.event.kind() == Kind::CustomerKept {
                self.add_customer_removal(recorded_event.event, envelope.accepted_at);
            } else if let Some(event) = self.event_for_history(recorded_event.event) {
                self.history.push(Recorded {
                    event,
                    ..recorded_event
                });
            }
        }
        Ok(())
    }

    /// The events of the state. The records come first, since each shows the values before it.
    pub fn finish(self) -> Vec<Recorded> {
        let records = self.records.into_iter().flat_map(|(_, parts)| parts);
        let to_recorded = |event| recorded(event, self.saved_at);
        records
            .map(to_recorded)
            .chain(self.history)
            .chain(self.present.into_iter().map(to_recorded))
            .collect()
    }

    fn add_audit_record(&mut self, envelope: &Envelope) -> Result<(), EnvelopeError> {
        let Some(record) =
            CarriedEntry::for_state(envelope, &self.accounts, &self.hosts, self.recovered_at)
        else {
            return Ok(());
        };
        if record.envelope.accepted_at < kept_since(self.accounts.audit_days(), self.saved_at) {
            return Ok(());
        }
        let parts = record.split_into_events()?;
        let bytes = parts.iter().map(|part| part.bytes.len()).sum();
        self.records
            .push_back((bytes, parts.into_iter().map(Event::from).collect()));
        self.record_bytes += bytes;
        while self.record_bytes > MAX_AUDIT_BYTES
            && let Some((bytes, _)) = self.records.pop_front()
        {
            self.record_bytes -= bytes;
        }
        Ok(())
    }

    /// Adds the event with which a customer's removal began. Its `observed_at` becomes the time by
    /// which later events refer to that removal.
    fn add_customer_removal(&mut self, kept: Event, removed_at: Timestamp) {
        let customer = self.removed_customers.get(&removed_at);
        if customer.is_some_and(|customer| customer.stage == CustomerStage::Removing) {
            return;
        }
        // A state has no history of jobs, and the fold of this event has to find the customer's
        // jobs.
        let schedules = Vec::from_iter(
            customer
                .into_iter()
                .flat_map(KeptCustomer::schedule_definitions),
        );
        let defined = schedules.iter().flat_map(|(_, events)| events.clone());
        let removed = schedules.iter().map(|(name, _)| {
            ScheduleRemoved {
                schedule: name.clone(),
            }
            .into()
        });
        let events = defined.chain([kept]).chain(removed);
        self.history
            .extend(events.map(|event| recorded(event, removed_at)));
    }

    /// The event as the state backup's history keeps it; `None` if it is left out.
    fn event_for_history(&self, mut event: Event) -> Option<Event> {
        // The name would prevent the server from getting its address back when it is restored.
        if let Event::Settings(SettingsEvent::EndpointNamed(named)) = &event
            && self.server_addresses.contains(&named.network)
        {
            return None;
        }
        if let Event::Feed(FeedEvent::Subscribed(feed)) = &event
            && feed.url.as_bytes().starts_with(SITE_FEED_SCHEME.as_bytes())
        {
            return None;
        }
        // A restored cluster must not continue to delete the backups that it is meant to restore.
        if let Event::Account(account) = &mut event
            && let AccountEvent::CustomerSuspended(suspended) = &mut **account
            && self.customers_in_removal.contains(&suspended.customer)
        {
            suspended.is_removed = false;
        }
        // Sign-ins are left out of the backup, but the codes that they used up must not become
        // valid again.
        if let Event::Account(account) = &mut event
            && let AccountEvent::TotpEnrolled(enrolled) = &mut **account
            && let Some(current_totp) = self
                .accounts
                .user(enrolled.user.id)
                .and_then(|user| user.totp.as_ref())
            && current_totp.seed == enrolled.seed
        {
            enrolled.step = current_totp.step;
            enrolled
                .recovery_codes
                .clone_from(&current_totp.recovery_codes);
        }
        kinds::has_history(event.kind()).then_some(event)
    }
}

fn recorded(event: Event, observed_at: Timestamp) -> Recorded {
    Recorded {
        observed_at,
        salt: Salt::default(),
        event,
    }
}

/// Why an event of a state cannot be restored in a new cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotRestorable {
    /// This dataset needs a pool, and the host has none.
    NoPool(String),
    /// The job (first field) copies to a site (second field) whose pairing is not part of the
    /// state.
    ToSite(String, String),
}

/// Adapts an event of a state backup to the only host of a new cluster. Only jobs that copy to a
/// named host are switched off. The others have nothing to copy or to erase until a server is
/// restored.
pub fn adapt_to_new_host(
    event: &mut Event,
    host: HostId,
    pools: &[Pool],
) -> Result<(), NotRestorable> {
    let Event::Compute(event) = event else {
        return Ok(());
    };
    if let ComputeEvent::DatasetDefined(DatasetDefined { dataset }) = &mut **event {
        let pool = pools
            .iter()
            .find(|pool| pool.name == dataset.place.pool)
            .or(pools.first());
        let pool = pool.ok_or_else(|| NotRestorable::NoPool(dataset.name.clone()))?;
        dataset.place = PoolRef {
            host,
            pool: pool.name.clone(),
        };
    } else if let ComputeEvent::ScheduleDefined(ScheduleDefined { schedule }) = &mut **event {
        if let Destination::Site(site, _) = &schedule.destination {
            return Err(NotRestorable::ToSite(schedule.name.clone(), site.clone()));
        }
        schedule.is_enabled &= !matches!(schedule.destination, Destination::Host(..));
    } else if let ComputeEvent::UsageRecorded(usage) = &mut **event {
        usage.host = LOST_HOST;
    } else if let ComputeEvent::OutageEnded(ended) = &mut **event {
        ended.outage.host = LOST_HOST;
    }
    Ok(())
}

/// Divides the events of a state backup into entries of the new log, with times from `first` on. A
/// removal is identified by the time of its entry, so the events that refer to one get its new
/// time.
pub fn split_into_entries(
    events: Vec<Recorded>,
    first: Timestamp,
) -> Vec<(Timestamp, Vec<Recorded>)> {
    let mut entries: Vec<(Timestamp, Vec<Recorded>)> = Vec::new();
    let mut removals = BTreeMap::new();
    for mut next in events {
        if let Some(removed_at) = removal_time_mut(&mut next.event) {
            *removed_at = removals.get(removed_at).copied().unwrap_or(*removed_at);
        }
        if let Some((_, last_entry)) = entries
            .last_mut()
            .filter(|(_, last_entry)| belongs_in_same_entry(last_entry, &next.event))
        {
            last_entry.push(next);
            continue;
        }
        let at = Timestamp::from_nanos(first.nanos().saturating_add(entries.len() as u64));
        if next.event.kind() == Kind::CustomerKept {
            removals.insert(next.observed_at, at);
        }
        entries.push((at, vec![next]));
    }
    entries
}

/// Whether an event goes into the same entry as the events before it. An audit record gets an entry
/// of its own.
fn belongs_in_same_entry(entry_events: &[Recorded], event: &Event) -> bool {
    if let Some(carried) = CarriedEntry::part_in(event) {
        return carried.part != 0;
    }
    let is_record = entry_events
        .first()
        .is_some_and(|first| first.event.kind() == Kind::RecordCarried);
    // The times of these events distinguish customers with the same name.
    let needs_new_time = matches!(event.kind(), Kind::CustomerCreated | Kind::CustomerKept);
    !is_record && !needs_new_time && entry_events.len() < MAX_EVENTS_PER_ENTRY
}

#[expect(clippy::wildcard_enum_match_arm, reason = "few events name a removal")]
fn removal_time_mut(event: &mut Event) -> Option<&mut Timestamp> {
    let Event::Compute(event) = event else {
        return None;
    };
    match &mut **event {
        ComputeEvent::CustomerUndeleted(undeleted) => Some(&mut undeleted.removed_at),
        ComputeEvent::CustomerPurged(purged) => Some(&mut purged.removed_at),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use log_format::event::{
        Factor, PasswordSet, Person, Profile, Sealed, TotpEnrolled, UserCreated,
    };
    use log_format::ids::{SecretId, UserId};

    use super::*;

    #[test]
    fn a_spent_recovery_code_does_not_come_back() {
        let id = UserId::default();
        let secret = Sealed {
            key: SecretId::new([1; 16]),
            bytes: vec![2],
        };
        let user = Person {
            id,
            email: String::new(),
            name: String::new(),
            customers: Vec::new(),
        };
        let enrolled = |recovery_codes| TotpEnrolled {
            user: user.clone(),
            seed: secret.clone(),
            step: 0,
            recovery_codes,
        };
        let factor = Factor::RecoveryCode([3; 32]);
        let history: [AccountEvent; 3] = [
            UserCreated {
                user: id,
                profile: Profile::default(),
                password: None,
                link: None,
            }
            .into(),
            enrolled(vec![[3; 32], [4; 32]]).into(),
            PasswordSet {
                user: user.clone(),
                password: secret.clone(),
                link: None,
                factor,
            }
            .into(),
        ];
        let mut views = ReadModels::default();
        history
            .iter()
            .for_each(|event| views.model.accounts.evolve(event, Timestamp::ZERO));
        let saved = Collector::new(&views, Timestamp::ZERO)
            .event_for_history(enrolled(vec![[3; 32], [4; 32]]).into());
        assert_eq!(saved, Some(enrolled(vec![[4; 32]]).into()));
    }
}
