//! Which records a reader wants, and may see.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use log_format::envelope::Envelope;
use log_format::event::{AccessEvent, Event, Kind, SettingsEvent};
use log_format::readers::Audience;
use log_format::time::Timestamp;

use super::action::{affected_network, events, main_event};
use super::carried::CarriedEntry;
use super::record::{Outcome, Record, record_customers};
use super::subjects::WantedSubject;
use super::who::{Author, Who, WhoKind};
use crate::access::{Accounts, Rights, SYSTEM};
use crate::common::{canonical_network, normalise_email, to_nfc};

/// The conditions for a record; without any, every record matches.
#[derive(Clone, Default)]
pub struct Filter {
    /// The reader, who must have access to all customers of a record. `None` is a reader with
    /// access to every customer.
    pub reader: Option<Reader>,
    /// Which texts of a record the reader may read.
    pub audience: Audience,
    /// The author's e-mail address or name, in lower case.
    pub user: Option<String>,
    /// A term that the record must mention.
    pub search_term: Option<SearchTerm>,
    /// The subject that the record must be about. The records of a customer name no other customer.
    pub of: Option<WantedSubject>,
    pub result: Option<Outcome>,
    /// Whether the cluster's automatic actions are left out.
    pub is_without_automatic: bool,
    /// The earliest time of a record, inclusive.
    pub since: Timestamp,
    /// The latest time of a record, inclusive.
    pub until: Option<Timestamp>,
    /// When the cluster was recovered. The entries before that may hold records of any age.
    pub recovered_at: Timestamp,
}

/// A reader's customers, each with the time at which it was added. Earlier records with the same
/// customer name belong to a removed customer.
#[derive(Debug, Clone)]
pub struct Reader(BTreeMap<String, Timestamp>);

impl Reader {
    /// Returns `None` if the rights cover all customers.
    pub fn subject(rights: &Rights, accounts: &Accounts) -> Option<Self> {
        if rights.has_access_to_all() {
            return None;
        }
        let customers = accounts
            .customers()
            .filter(|name| rights.has_access_to(name));
        Some(Self(
            customers
                .map(|name| (name.to_owned(), accounts.customer_since(name)))
                .collect(),
        ))
    }

    pub(super) fn customers(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    fn may_read(&self, customers: &[String], at: Timestamp) -> bool {
        let has_customer = |name| self.0.get(name).is_some_and(|since| *since <= at);
        !customers.is_empty() && customers.iter().all(has_customer)
    }
}

/// A word of a search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SearchTerm {
    /// Matches a target or a source within this network, or a network that contains it.
    Network(IpNet),
    /// Matches a substring of an action, a target, a source or a token's name. In lower case.
    Text(String),
}

impl SearchTerm {
    /// Parses an address, a network, or any other text.
    pub fn parse(text: &str) -> Self {
        parse_network(text).map_or_else(|| Self::Text(to_nfc(&text.to_lowercase())), Self::Network)
    }
}

/// The time of the oldest record within a retention of `days`. `None` keeps records for ever.
pub fn kept_since(days: Option<u32>, now: Timestamp) -> Timestamp {
    days.map_or(Timestamp::ZERO, |days| {
        now.before(Duration::from_secs(u64::from(days) * 86_400))
    })
}

impl Filter {
    /// Checks the conditions that can be judged from the entry alone, since making its record costs
    /// far more.
    pub(super) fn matches_entry(&self, entry: &Envelope) -> bool {
        match CarriedEntry::extract_from(entry) {
            Some(carried) => self.matches_events(
                &carried.envelope,
                carried.time_for_readers(self.recovered_at),
            ),
            None => self.matches_events(entry, entry.accepted_at),
        }
    }

    fn matches_events(&self, envelope: &Envelope, time_for_readers: Timestamp) -> bool {
        let at = envelope.accepted_at;
        let Some(main) = main_event(envelope) else {
            return false;
        };
        if !self.overlaps_times(at, at) {
            return false;
        }
        let author = Author::of(envelope, main);
        let is_mentioned = match &self.search_term {
            Some(SearchTerm::Network(searched_network)) => {
                mentioned_networks(envelope, &author).iter().any(|network| {
                    searched_network.contains(network) || network.contains(searched_network)
                })
            }
            Some(SearchTerm::Text(_)) | None => true,
        };
        let is_about = |subject: &WantedSubject| {
            let WantedSubject::Customer(name) = subject else {
                return events(envelope).any(|event| subject.is_subject_of(event));
            };
            // These records may be handed to the customer, who must not learn of the provider's
            // notes.
            let mut named = main.named_customers().peekable();
            record_customers(envelope, main, &author) == [name.as_str()]
                || (main.kind() != Kind::CustomerDescribed
                    && named.peek().is_some()
                    && named.all(|named| named == name))
        };
        is_mentioned
            && self.of.as_ref().is_none_or(is_about)
            && (author.kind != WhoKind::System || self.wants_automatic())
            && self.reader.as_ref().is_none_or(|reader| {
                reader.may_read(&record_customers(envelope, main, &author), time_for_readers)
            })
            && self.result.is_none_or(|result| result == Outcome::of(main))
            && self
                .user
                .as_ref()
                .is_none_or(|user| search_names(author.to_who()).any(|name| name == *user))
    }

    /// Removes the texts that the reader may not read. The records of one customer may be handed to
    /// that customer, so they keep only the texts that the customer may read.
    pub(super) fn hide_texts(&self, entry: &mut Envelope) {
        let is_for_customer = matches!(self.of, Some(WantedSubject::Customer(_)));
        let audience = if is_for_customer {
            Audience::Customer
        } else {
            self.audience
        };
        audience.hide(entry);
    }

    /// Checks the conditions that need the finished record.
    pub(super) fn matches_record(&self, record: &Record) -> bool {
        match &self.search_term {
            Some(SearchTerm::Text(text)) => {
                let targets = record.targets.iter().map(|target| &target.name);
                let others = [
                    &record.source,
                    &record.actor.token_id,
                    &record.actor.token_name,
                ];
                record.action.contains(text)
                    || targets
                        .chain(others.into_iter().flatten())
                        .any(|target| to_nfc(&target.to_lowercase()).contains(text))
            }
            Some(SearchTerm::Network(_)) | None => true,
        }
    }

    /// Whether entries that were accepted within these times may hold a wanted record.
    pub(super) fn overlaps_entries(&self, first: Timestamp, last: Timestamp) -> bool {
        self.overlaps_times(
            if first <= self.recovered_at {
                Timestamp::ZERO
            } else {
                first
            },
            last,
        )
    }

    pub(super) fn overlaps_times(&self, first: Timestamp, last: Timestamp) -> bool {
        self.since <= last && self.until.is_none_or(|until| first <= until)
    }

    /// The cluster acts by itself only in the customer `system`.
    pub(super) fn wants_automatic(&self) -> bool {
        !self.is_without_automatic
            && self
                .reader
                .as_ref()
                .is_none_or(|reader| reader.0.contains_key(SYSTEM))
    }
}

/// The names by which an author is found.
pub(super) fn search_names(who: Who) -> impl Iterator<Item = String> {
    who.email
        .into_iter()
        .chain([who.name])
        .map(|name| normalise_email(&name))
}

/// The addresses by which an entry is found: its targets, its sources, and the end of its path.
pub(super) fn mentioned_networks(envelope: &Envelope, author: &Author<'_>) -> Vec<IpNet> {
    let mut networks: Vec<IpNet> = author.source.map(IpNet::from).into_iter().collect();
    for event in events(envelope) {
        match (event, affected_network(event)) {
            (Event::Settings(SettingsEvent::EndpointNamed(named)), _) => {
                networks.push(named.network)
            }
            (Event::Settings(SettingsEvent::EndpointUnnamed(named)), _) => {
                networks.push(named.network)
            }
            (Event::Settings(SettingsEvent::KnownSourceRemoved(removed)), _) => {
                networks.push(removed.source.into())
            }
            (Event::Access(AccessEvent::SignInsFailed(failed)), _) => {
                networks.extend(failed.addresses.iter().copied().map(IpNet::from));
            }
            (_, network) => networks.extend(network),
        }
    }
    if let Some(request) = author.caller.and_then(|caller| caller.request.as_deref()) {
        let path = request.path.visible().to_lowercase();
        let end = path.rsplit('/').next().unwrap_or_default();
        networks.extend(parse_network(
            &end.replace("%3a", ":")
                .replace("%2f", "/")
                .replace("%2e", "."),
        ));
    }
    networks
}

fn parse_network(text: &str) -> Option<IpNet> {
    text.parse()
        .or_else(|_| text.parse::<IpAddr>().map(IpNet::from))
        .ok()
        .map(canonical_network)
}
