//! The host's side of following a service: tracks the phones, calls and trunks of all followed
//! systems.

mod format_1;
mod transfer;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use log_format::codec::{decode_state, encode_state};
use log_format::event::{MissingOffice, PhonesBack};
use log_format::ids::ServerId;
use log_format::outcomes::Part;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::activity::Activity;
use super::calls::Tally;
use super::reader::MAX_MEMBERS;
use super::system::System;
use super::{Connection, Phone, Registered, Summary, ids, saturating_u32};
use crate::Coverage;
pub use transfer::Arrival;

/// The maximum number of phones and legs of calls of all systems together.
const MAX_ENTRIES: usize = 131_072;
/// Once all systems together have this many connections, each gets only its guaranteed number.
const MAX_CONNECTIONS: usize = 65_536;
/// How long the systems of a departed server are kept, so that its next host can still fetch them.
const DEPARTED_KEPT_FOR: Duration = Duration::from_secs(30);
/// After a longer time without a sensor, the counts are unknown.
const MAX_GAP: Duration = Duration::from_secs(120);
/// How often expired entries are removed.
const SWEEP_EVERY: Duration = Duration::from_secs(10);
/// Part of the checksum of a saved tracker. Change it with the saved types and with the ids, and
/// keep a reader for the format of each release.
const FORMAT: &[u8] = b"phones 3";
/// Distinguishes a saved tracker from an export in the checksum.
const KIND: &[u8] = b"tracker";

/// A server of this host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrackedServer {
    /// The server's id. An address's state is forgotten when another server gets the address.
    pub id: ServerId,
    /// The server's customer. The capacity for phones is shared fairly between customers.
    pub customer: String,
    pub addresses: Vec<IpAddr>,
    /// When the server was created; `None` if it has been on another host.
    pub created_here: Option<Timestamp>,
}

/// The service of the telephone systems that a host follows.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Tracker {
    systems: BTreeMap<IpAddr, System>,
    /// The named systems, each with the time since which it is watched.
    named: Vec<(IpNet, Timestamp)>,
    /// Since when sensors have reported without a long gap, and when one last did.
    began_at: Timestamp,
    heard_at: Timestamp,
    swept_at: Timestamp,
    is_interrupted: bool,
    has_changed: bool,
    /// The customer of each server. It is not saved, since the host supplies it again.
    #[serde(skip)]
    customers: BTreeMap<ServerId, String>,
    /// How often phones have come from another host.
    #[serde(skip)]
    imports: u64,
    /// The systems of servers that have just left this host, each with the time of departure.
    #[serde(skip)]
    departed: BTreeMap<IpAddr, (Timestamp, System)>,
}

impl Tracker {
    /// A tracker that knows nothing yet.
    pub fn new(now: Timestamp) -> Self {
        Self {
            began_at: now,
            heard_at: now,
            ..Self::default()
        }
    }

    /// Follows these servers and named systems from now on, and forgets all others.
    pub fn set_followed(&mut self, servers: &[TrackedServer], named: &[IpNet], now: Timestamp) {
        self.customers = servers
            .iter()
            .map(|server| (server.id, server.customer.clone()))
            .collect();
        let watched_since = BTreeMap::from_iter(std::mem::take(&mut self.named));
        self.named = named
            .iter()
            .map(|network| (*network, *watched_since.get(network).unwrap_or(&now)))
            .collect();
        let owned = servers.iter().flat_map(|server| {
            server
                .addresses
                .iter()
                .map(move |address| (*address, server))
        });
        let owners = BTreeMap::from_iter(owned);
        let count = self.systems.len();
        let stays = |address: &IpAddr, system: &System| match owners.get(address) {
            Some(server) => system.owner == Some(server.id),
            None => system.owner.is_none() && named.iter().any(|network| network.contains(address)),
        };
        let removed = self
            .systems
            .extract_if(.., |address, system| !stays(address, system));
        let removed = removed.filter(|(_, system)| system.owner.is_some());
        self.departed
            .extend(removed.map(|(address, system)| (address, (self.heard_at, system))));
        self.has_changed |= self.systems.len() != count;
        for (address, server) in owners {
            let is_new = server
                .created_here
                .is_some_and(|at| self.began_at <= at && now.since(at) < MAX_GAP);
            let new = || System::new(Some(server.id), (!is_new).then_some(now));
            self.systems.entry(address).or_insert_with(new);
        }
    }

    /// The system at this address. A named system is added when it is first seen.
    fn entry_or_insert(&mut self, address: IpAddr) -> Option<&mut System> {
        if !self.systems.contains_key(&address) {
            let containing = || {
                self.named
                    .iter()
                    .filter(|(network, _)| network.contains(&address))
            };
            let since = containing()
                .map(|(_, since)| *since)
                .min()?
                .max(self.began_at);
            let is_single = containing().any(|(network, _)| *network == IpNet::from(address));
            let count = self
                .systems
                .values()
                .filter(|system| system.owner.is_none())
                .count();
            if !is_single && MAX_MEMBERS + self.named.len() <= count {
                return None;
            }
            self.systems.insert(address, System::new(None, Some(since)));
        }
        self.systems.get_mut(&address)
    }

    /// Applies a sensor's report. An empty one shows that the sensor is watching.
    pub fn ingest(&mut self, activities: Vec<Activity>, now: Timestamp) {
        self.handle_gap_since_last_report(now);
        let mut entries: usize = self.systems.values().map(System::len).sum();
        let mut connections = self.connection_count();
        for activity in activities {
            let changes = activity.change_count();
            self.has_changed |= changes != 0;
            if entries + changes > MAX_ENTRIES {
                entries -= self.free_slots_for(activity.system, changes, now);
            }
            let Some(system) = self.entry_or_insert(activity.system) else {
                continue;
            };
            entries -= system.len();
            let before = system.connections.len();
            system.ingest(
                activity,
                MAX_ENTRIES.saturating_sub(entries),
                connections < MAX_CONNECTIONS,
                now,
            );
            entries += system.len();
            let after = system.connections.len();
            connections = (connections + after).saturating_sub(before);
            self.has_changed |= before < after;
        }
        for system in self.systems.values_mut() {
            system.evaluate_timeouts(now);
        }
        if now.since(self.swept_at) >= SWEEP_EVERY || now < self.swept_at {
            self.sweep(now);
        }
    }

    fn connection_count(&self) -> usize {
        self.systems
            .values()
            .map(|system| system.connections.len())
            .sum()
    }

    /// Empties the largest system of the customer with the most entries, if that customer has more
    /// than the owner of this address would have. Returns the number of freed slots.
    fn free_slots_for(&mut self, address: IpAddr, wanted: usize, now: Timestamp) -> usize {
        let customer_of = |system: &System| system.owner.and_then(|id| self.customers.get(&id));
        let mut shares = BTreeMap::<Option<&String>, usize>::new();
        for system in self.systems.values() {
            *shares.entry(customer_of(system)).or_default() += system.len();
        }
        let requester_share = shares
            .get(&self.systems.get(&address).and_then(customer_of))
            .copied()
            .unwrap_or(0);
        let largest = shares
            .into_iter()
            .max_by_key(|(_, entries)| *entries)
            .filter(|(_, entries)| requester_share + wanted < *entries);
        let Some((largest_customer, _)) = largest else {
            return 0;
        };
        let its_systems = self
            .systems
            .values_mut()
            .filter(|system| customer_of(system) == largest_customer);
        its_systems
            .max_by_key(|system| system.len())
            .map_or(0, |system| system.forget_phones_and_calls(now))
    }

    /// Handles the gap since the last report.
    fn handle_gap_since_last_report(&mut self, now: Timestamp) {
        let last = self.heard_at;
        let is_interrupted = std::mem::take(&mut self.is_interrupted);
        if is_interrupted || !self.is_current(now) {
            for system in self.systems.values_mut() {
                system.unwatched_from = Some(last);
            }
        }
        if !self.is_current(now) {
            self.began_at = now;
            for system in self.systems.values_mut() {
                system.handle_long_gap(last, now);
            }
        } else if is_interrupted {
            for system in self.systems.values_mut() {
                system.handle_short_gap(last, now);
            }
        }
        self.heard_at = now;
    }

    /// Whether a sensor has reported lately, by a clock that has not been set far back.
    fn is_current(&self, now: Timestamp) -> bool {
        now.since(self.heard_at).max(self.heard_at.since(now)) <= MAX_GAP
    }

    fn sweep(&mut self, now: Timestamp) {
        self.swept_at = now;
        let has_spare_capacity = self.connection_count() < MAX_CONNECTIONS;
        for system in self.systems.values_mut() {
            system.sweep(has_spare_capacity, now);
        }
        self.departed
            .retain(|_, (at, _)| now.since(*at).max(at.since(now)) < DEPARTED_KEPT_FOR);
        if self
            .systems
            .values()
            .filter(|system| system.owner.is_none())
            .count()
            >= MAX_MEMBERS
        {
            // Phones in a named network answer requests too, but have no phones of their own.
            self.systems
                .retain(|_, system| system.owner.is_some() || system.is_in_use());
        }
    }

    /// Notes that a sensor has ended, so messages are missed until the next report.
    pub const fn mark_interrupted(&mut self) {
        self.is_interrupted = true;
    }

    /// Notes traffic that the sensors cannot read.
    pub fn note_coverage(&mut self, coverage_hints: &[Coverage], now: Timestamp) {
        for coverage_hint in coverage_hints.iter().take(Coverage::MAX_PER_DRAIN) {
            match *coverage_hint {
                Coverage::Encrypted(port) => {
                    if let Some(system) = self.entry_or_insert(port.ip()) {
                        system.completeness.encrypted(now);
                    }
                }
                Coverage::UnwatchedUdp(port) | Coverage::UnwatchedTcp(port) => {
                    if let Some(system) = self.entry_or_insert(port.ip()) {
                        system.completeness.record_unwatched_port(now);
                    }
                }
                Coverage::Reported(_) | Coverage::AnswersBlocked(_) => {}
            }
        }
    }

    /// Notes that the run of the system with these addresses had ended by this time, so its calls
    /// are over. Its phones stay, since registrars store them.
    pub fn restarted(&mut self, addresses: &[IpAddr], now: Timestamp) {
        for address in addresses {
            if let Some(system) = self.systems.get_mut(address) {
                system.record_run_ended(now);
            }
        }
        self.has_changed = true;
    }

    /// Notes when the system's present run began. A repeated call changes nothing.
    pub fn started(&mut self, addresses: &[IpAddr], began: Timestamp) {
        self.started_from(addresses, began, None);
    }

    /// Records when the system's present run began. `data_at` is the time of its data, if the run
    /// began from an earlier state.
    pub fn started_from(
        &mut self,
        addresses: &[IpAddr],
        began: Timestamp,
        data_at: Option<Timestamp>,
    ) {
        for address in addresses {
            let Some(system) = self.systems.get_mut(address) else {
                continue;
            };
            if system.begin_run(began) {
                if let Some(data_at) = data_at {
                    system.phones.roll_back_to(data_at, began);
                }
                self.has_changed = true;
            }
        }
    }

    /// The calls that the end of the system's last run has cut; `None` if they were not known.
    pub fn calls_cut(&self, addresses: &[IpAddr]) -> Option<u32> {
        self.systems_at(addresses)
            .filter_map(|system| system.calls_cut)
            .reduce(u32::saturating_add)
    }

    /// When the sensors last watched the system before a gap.
    pub fn unwatched_from(&self, addresses: &[IpAddr]) -> Option<Timestamp> {
        self.systems_at(addresses)
            .filter_map(|system| system.unwatched_from)
            .max()
    }

    /// The system's ports with TCP connections, the busiest first.
    pub fn connected_ports(&self, addresses: &[IpAddr]) -> Vec<u16> {
        let mut counts = BTreeMap::<u16, usize>::new();
        let ports = self
            .systems_at(addresses)
            .flat_map(|system| system.connections.ports());
        for port in ports {
            *counts.entry(port).or_default() += 1;
        }
        let mut ports = Vec::from_iter(counts.keys().copied());
        ports.sort_by_key(|port| Reverse(counts.get(port)));
        ports
    }

    /// The connections that the system had before [`Tracker::started`], and has not reset since.
    pub fn dead_connections(&self, addresses: &[IpAddr]) -> Vec<Connection> {
        let systems = addresses
            .iter()
            .filter_map(|address| self.systems.get_key_value(address));
        systems
            .flat_map(|(address, system)| system.dead_connections(*address))
            .collect()
    }

    fn phones_back(&self, addresses: &[IpAddr], now: Timestamp) -> Option<PhonesBack> {
        let mut count = PhonesBack::default();
        let mut offices = BTreeMap::new();
        for system in self.systems_at(addresses) {
            system.count_returned_phones(&mut count, &mut offices, now);
        }
        count.offices = offices
            .into_iter()
            .map(|(address, phones)| MissingOffice { address, phones })
            .collect();
        count.offices.sort_by_key(|office| Reverse(office.phones));
        count.offices.truncate(PhonesBack::MAX_OFFICES);
        (count.phones > 0).then_some(count)
    }

    /// Forgets the failures of a part whose last evidence is not newer than `at`. New evidence
    /// makes it fail again.
    pub fn dismiss(&mut self, addresses: &[IpAddr], part: Part, at: Timestamp) {
        for address in addresses {
            let Some(system) = self.systems.get_mut(address) else {
                continue;
            };
            let before = system.outcomes(at);
            system.dismiss(part, at);
            self.has_changed |= system.outcomes(at) != before;
        }
    }

    fn systems_at<'a>(&'a self, addresses: &'a [IpAddr]) -> impl Iterator<Item = &'a System> {
        addresses
            .iter()
            .filter_map(|address| self.systems.get(address))
    }

    /// The registered and lapsed phones of the system with these addresses.
    pub fn phones(&self, addresses: &[IpAddr], now: Timestamp) -> Vec<Phone> {
        self.systems_at(addresses)
            .flat_map(|system| system.phones.iter(now))
            .collect()
    }

    /// The registered phones of all systems. The list is empty unless phones were imported from
    /// another host since the call that set `seen_imports`, because sensors see all other
    /// registrations themselves.
    pub fn registered_after_import(
        &self,
        seen_imports: &mut Option<u64>,
        now: Timestamp,
    ) -> Vec<Registered> {
        if seen_imports.replace(self.imports) == Some(self.imports) {
            return Vec::new();
        }
        let phones = self
            .systems
            .iter()
            .flat_map(|(address, tracked)| tracked.phones.iter(now).map(|phone| (*address, phone)));
        let registered = phones.filter(|(_, phone)| now < phone.until);
        registered
            .map(
                |(
                    system,
                    Phone {
                        address, account, ..
                    },
                )| Registered {
                    system,
                    address,
                    account,
                },
            )
            .collect()
    }

    /// The service of the system with these addresses.
    pub fn summary(&self, addresses: &[IpAddr], now: Timestamp) -> Summary {
        let mut summary = Summary::default();
        let mut tally = Tally::default();
        let mut registered_addresses = Vec::new();
        let systems = || self.systems_at(addresses);
        for system in systems() {
            for phone in system.phones.iter(now) {
                summary.sources.push(phone.address);
                if now < phone.until {
                    registered_addresses.push(phone.address.ip());
                    summary.unreachable += u32::from(phone.is_unreachable);
                }
            }
            system.calls.add_to(&mut tally, now);
            summary.trunks.extend(system.trunks.iter());
        }
        summary.sources.sort_unstable();
        summary.sources.dedup();
        summary.trunks.sort_by(|one, other| {
            (&one.registrar, &one.account).cmp(&(&other.registrar, &other.account))
        });
        summary.served = systems().filter_map(|system| system.served).max();
        summary.known_phones = saturating_u32(registered_addresses.len());
        summary.longest_registration = systems()
            .filter_map(|system| system.phones.longest_registration(now))
            .max();
        if !self.is_current(now) {
            return summary;
        }
        summary.back = self.phones_back(addresses, now);
        for system in systems() {
            system.add_outcomes(&mut summary.outcomes, now);
        }
        if systems().any(|system| system.completeness.is_partial(now)) {
            return summary;
        }
        // An address that has never served has nothing to wait for.
        let serving = || systems().filter(|system| system.served.is_some());
        if summary.served.is_some()
            && serving().all(|system| system.completeness.has_seen_all_phones(now))
        {
            summary.phones = Some(summary.known_phones);
            registered_addresses.sort_unstable();
            registered_addresses.dedup();
            summary.addresses = Some(saturating_u32(registered_addresses.len()));
        }
        if summary.served.is_some() && serving().all(|system| system.completeness.knows_calls(now))
        {
            summary.calls = Some(tally.calls());
        }
        summary.failed_percent = tally.failed_percent();
        summary
    }

    /// Whether phones, calls or trunks may have changed since the last [`Tracker::save`].
    pub const fn has_changed(&self) -> bool {
        self.has_changed
    }

    /// The bytes for [`Tracker::restore`]; `None` if there is nothing to keep.
    pub fn save(&mut self) -> Option<Vec<u8>> {
        self.has_changed = false;
        if self.systems.is_empty() {
            return None;
        }
        Some(with_checksum(KIND, encode_state(self).ok()?))
    }

    /// The tracker that was saved; `None` if the bytes are damaged or of an unknown format.
    pub fn restore(bytes: &[u8], now: Timestamp) -> Option<Self> {
        let saved = verify_checksum(KIND, bytes)
            .map_or_else(|| format_1::read(bytes), |state| decode_state(state).ok());
        let mut tracker = Self {
            is_interrupted: true,
            ..saved?
        };
        if !tracker.is_current(now) {
            tracker.handle_gap_since_last_report(now);
        }
        Some(tracker)
    }
}

/// Appends the checksum.
fn with_checksum(kind: &[u8], mut state: Vec<u8>) -> Vec<u8> {
    state.extend(ids::of(&[FORMAT, kind, &state]).to_le_bytes());
    state
}

/// The state, if its checksum is right.
fn verify_checksum<'b>(kind: &[u8], bytes: &'b [u8]) -> Option<&'b [u8]> {
    let (state, checksum) = bytes.split_last_chunk()?;
    (ids::of(&[FORMAT, kind, state]).to_le_bytes() == *checksum).then_some(state)
}
