//! The list of phones: which accounts and trunks work at which telephone system, from which address
//! and port.
//!
//! The sensor adds the successes that it sees. The host restores the phones that registered before
//! the sensor started, or on another host, and the cluster's log restores the known sources.
//!
//! Times of type `u32` are whole seconds since 1970, which keeps the entries small. A time of 0
//! means "never" and so lies before every real time.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use log_format::event::{AttackKind, KnownSource, PhonesSpared};
use log_format::time::Timestamp;

use super::callers::Callers;
use super::meter::whole_seconds;
use super::office::{Office, PhoneKind, PortUsage, SUCCESS_VALID_SECONDS, Socket};
use super::{AccountName, Ambiguity, Attempt, CredentialState, Subject};
use crate::keyed::Key;
use crate::packet::AddressPair;
use crate::table::{Fill, Table};
use crate::transaction::Path;

/// Seconds between two reports of the same source to the firewall. Phones register again within
/// that time.
const HOUR_SECONDS: u32 = 3_600;
/// Seconds after which an unchanged known source is recorded in the cluster's log again, and
/// between two removals of old phones.
const RECORD_EVERY: u32 = 12 * HOUR_SECONDS;
/// Maximum number of sources that wait to be reported. Further ones are reported at their next
/// success.
const MAX_UNREPORTED: usize = 4_096;
/// The maximum number of pairs of source and system.
const CAPACITY: usize = 65_536;
/// The minimum number of phone slots that each pair takes.
const MIN_SLOTS: usize = 4;
/// The maximum number of phone slots. When it is reached, the list is cut back to seven eighths.
const MAX_PHONES: usize = CAPACITY * MIN_SLOTS;
/// The number of SIP ports that a trunk is assumed to use even before it is seen there. A block
/// spares them too.
pub(crate) const TRUNK_PORTS: usize = 8;
/// How many single ports of a source may be closed in an hour, beyond one for each phone.
const SPARE_PORTS: usize = 8;
/// A system counts as faulty if it has refused this many phones since its last success, or half of
/// all its phones.
const FAULTY_AFTER_REFUSALS: usize = 10;
/// A value of `unsure_until`: the hour of uncertainty starts only when this sensor first sees the
/// pair.
const UNTIL_FIRST_SEEN: u32 = u32::MAX;
/// A time so long ago that every interval has passed.
const NEVER: u32 = 0;

/// What a telephone system has accepted from one source.
#[derive(Default)]
#[repr(C)]
struct Successes {
    /// The time of the last success.
    at: u32,
    /// A hash of the last success's account and socket.
    last_phone_hash: u32,
    /// When the last phone was looked up in `office`. [`NEVER`] forces a lookup at the next
    /// success.
    looked_up_at: u32,
    /// When the source was last reported to the firewall.
    reported_at: u32,
    /// When the number of accounts was last sent to the cluster's log.
    recorded_at: u32,
    /// When the `restored` accounts, which other sensors have seen, stop counting.
    restored_until: u32,
    /// Until when the ports of restored accounts may be unknown: an hour after this sensor first
    /// sees the pair, or [`UNTIL_FIRST_SEEN`] before that.
    unsure_until: u32,
    recorded_accounts: u8,
    restored: u8,
    /// A port from which several accounts succeeded, as behind an SBC; 0 if none.
    shared_port: u16,
    /// The host has restored this source's phones.
    has_restored_phones: bool,
    /// The source is a load balancer: it forwards the connections of others, each from a new port.
    is_balancer: bool,
    office: Office,
}

#[derive(Default)]
struct System {
    address: Option<IpAddr>,
    phones: usize,
    /// The number of phones that the system has refused since its last success.
    refused: usize,
    refuses_since: Timestamp,
    /// Until when phones may be missing, because they were evicted from a full list.
    unsure_until: u32,
}

/// What is known about a source port and the other phones at its address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Neighbours {
    pub(crate) port: PortUsage,
    /// The number of different accounts, at most [`KnownSource::MAX_ACCOUNTS`].
    pub(crate) accounts: u8,
    /// Phones may work at ports that seem idle.
    pub(crate) is_unsure: bool,
}

/// Why a rejection does not count as a password guess.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exemption {
    /// The password was probably right.
    NotThePassword,
    /// The password was probably right, unless another client shares the port.
    Perhaps,
    /// A phone's own account, or its second line (another account at its port), fails slowly.
    Slow { is_steady: bool },
}

pub(crate) struct Protected {
    key: Key,
    table: Table<(Subject, Subject), Successes>,
    systems: Table<Subject, System>,
    /// Until when a source has phones or a trunk at any system; for IPv6 also its /56 and its /48.
    networks: Table<(Subject, u8), u32>,
    /// The number of phone slots in use, which was last recounted at `counted_at`.
    slots_in_use: usize,
    counted_at: u32,
    /// The system whose phones were last evicted, until the engine takes it.
    evicted_system: Option<IpAddr>,
    /// The total number of evicted sources.
    removed: u64,
    unreported: Vec<IpAddr>,
    /// Pairs of source and victim that wait to be recorded in the log as known sources.
    unrecorded: Vec<(IpAddr, IpAddr)>,
    /// Trunks, which have answered calls instead of registrations.
    pub(crate) callers: Callers,
}

impl Protected {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            table: Table::new(CAPACITY, key),
            systems: Table::new(CAPACITY, key),
            networks: Table::new(3 * CAPACITY, key),
            slots_in_use: 0,
            counted_at: 0,
            evicted_system: None,
            removed: 0,
            unreported: Vec::new(),
            unrecorded: Vec::new(),
            callers: Callers::new(key),
        }
    }

    fn pair(&self, source: IpAddr, victim: IpAddr) -> (Subject, Subject) {
        (Subject::of(source), Subject::of_system(victim, self.key))
    }

    /// Starts to load the entry that the response to a source's credentials will need.
    #[inline]
    pub(crate) fn prefetch(&mut self, source: IpAddr, victim: IpAddr) {
        self.table.prefetch(&self.pair(source, victim));
    }

    /// Notes a success. Only one that cannot be forged goes into the log. Returns whether it is the
    /// source's first success, or comes from another phone than the last.
    pub(crate) fn record_success(&mut self, path: Path, attempt: &Attempt, now: Timestamp) -> bool {
        let Path { source, victim, .. } = path;
        let now = whole_seconds(now);
        let pair = self.pair(source, victim);
        let socket = socket(source, attempt.source_port);
        if let Some(system) = self.systems.get_mut(&pair.1) {
            system.refused = 0;
        }
        let phone_hash = (attempt.account ^ socket.0 ^ socket.0 >> 32) as u32
            ^ u32::from(socket.1)
            ^ u32::from(attempt.name.login) << 16;
        if let Some(successes) = self.table.get_mut(&pair)
            && successes.last_phone_hash == phone_hash
            && now.saturating_sub(successes.looked_up_at) < HOUR_SECONDS
        {
            successes.at = now;
            return false;
        }
        let kind = if attempt.is_proven {
            PhoneKind::Connection
        } else {
            PhoneKind::Datagram
        };
        let is_new = self.add_phone((source, victim), socket, attempt.name, kind, now);
        let Some(successes) = self.table.get_mut(&pair) else {
            return true;
        };
        let is_proven = attempt.is_proven || attempt.credentials != CredentialState::Unknown;
        successes.at = now;
        successes.last_phone_hash = phone_hash;
        successes.looked_up_at = if is_proven { now } else { NEVER };
        successes.unsure_until = successes.unsure_until.min(now + HOUR_SECONDS);
        let is_shared = is_new && successes.office.port_usage(socket, now) == PortUsage::Shared;
        let is_first_shared =
            is_shared && std::mem::replace(&mut successes.shared_port, socket.1) == 0;
        let is_due = now.saturating_sub(successes.recorded_at) >= RECORD_EVERY;
        if (is_new || is_due) && is_proven && self.unrecorded.len() < MAX_UNREPORTED {
            let accounts = successes.office.account_count(now);
            if is_due
                || successes.recorded_accounts < accounts
                || (is_first_shared && successes.recorded_accounts == accounts)
            {
                successes.recorded_accounts = accounts;
                successes.recorded_at = now;
                self.unrecorded.push((source, victim));
            }
        }
        if now.saturating_sub(successes.reported_at) >= HOUR_SECONDS {
            successes.reported_at = if self.unreported.len() < MAX_UNREPORTED {
                now
            } else {
                NEVER
            };
            self.queue_address_report(source);
            self.mark_networks_known(source, now + HOUR_SECONDS + SUCCESS_VALID_SECONDS);
        }
        true
    }

    /// Adds a phone to the list. Returns whether it is new.
    fn add_phone(
        &mut self,
        ends: AddressPair,
        socket: Socket,
        name: AccountName,
        kind: PhoneKind,
        now: u32,
    ) -> bool {
        let Some(Successes { office, .. }) = self.entry_or_insert(ends, now) else {
            return false;
        };
        let before = office.len();
        let is_new = office.add_phone(socket, name, kind, now);
        let after = office.len();
        self.slots_in_use =
            (self.slots_in_use + after.max(MIN_SLOTS)).saturating_sub(before.max(MIN_SLOTS));
        if is_new && let Some(system) = self.systems.entry(Subject::of_system(ends.1, self.key)) {
            system.phones = (system.phones + after).saturating_sub(before);
        }
        is_new
    }

    /// The entry of a source at a system, created if necessary.
    fn entry_or_insert(&mut self, ends: AddressPair, now: u32) -> Option<&mut Successes> {
        let (source, victim) = ends;
        if self.slots_in_use + MIN_SLOTS > MAX_PHONES
            || now.saturating_sub(self.counted_at) >= RECORD_EVERY
        {
            self.evict(now);
        }
        let pair = self.pair(source, victim);
        if self.table.get_mut(&pair).is_none() {
            self.slots_in_use += MIN_SLOTS;
            self.systems.entry(pair.1)?.address = Some(victim);
        }
        self.table.entry(pair)
    }

    /// Removes old phones. If the list is still full, evicts the oldest sources of the system with
    /// the most entries.
    #[cold]
    fn evict(&mut self, now: u32) {
        let is_full = self.slots_in_use + MIN_SLOTS > MAX_PHONES;
        let mut usage_by_system = BTreeMap::<Subject, (usize, usize)>::new();
        for pair in Vec::from_iter(self.table.keys()) {
            let Some(successes) = self.table.get_mut(&pair) else {
                continue;
            };
            successes.office.forget_old(now);
            let usage = usage_by_system.entry(pair.1).or_default();
            let phones = successes.office.len();
            if phones == 0 && !successes.has(now) {
                self.table.remove(&pair);
            } else {
                *usage = (usage.0 + phones.max(MIN_SLOTS), usage.1 + phones);
            }
        }
        for (system, (_, phones)) in &usage_by_system {
            if let Some(system) = self.systems.get_mut(system) {
                system.phones = *phones;
            }
        }
        self.slots_in_use = usage_by_system.values().map(|(slots, _)| slots).sum();
        self.counted_at = now;
        let largest = usage_by_system
            .into_iter()
            .max_by_key(|(_, usage)| *usage)
            .map(|(system, _)| system);
        let pairs = Vec::from_iter(
            self.table
                .keys()
                .filter(|pair| is_full && Some(pair.1) == largest),
        );
        for pair in pairs {
            if self.slots_in_use <= MAX_PHONES / 8 * 7 {
                break;
            }
            self.slots_in_use -= self
                .table
                .remove(&pair)
                .map_or(0, |successes| successes.office.len().max(MIN_SLOTS));
            self.removed += 1;
            if let Some(system) = self.systems.get_mut(&pair.1) {
                self.evicted_system = system.address;
                system.unsure_until = now + HOUR_SECONDS;
            }
        }
    }

    /// The system whose phones were evicted since the last call.
    #[inline]
    pub(crate) const fn take_evicted_system(&mut self) -> Option<IpAddr> {
        self.evicted_system.take()
    }

    fn mark_networks_known(&mut self, source: IpAddr, until: u32) {
        for length in Subject::blockable_prefix_lengths(source) {
            let known_until = self
                .networks
                .entry((Subject::around(source, *length), *length));
            if let Some(known_until) = known_until {
                *known_until = until.max(*known_until);
            }
        }
    }

    /// Whether phones or a trunk work at any system from the network of this length around the
    /// source. [`Subject::PREFIX_LENGTH`] is the source itself.
    pub(crate) fn has_phones_within(&self, source: IpAddr, length: u8, now: Timestamp) -> bool {
        self.networks
            .get(&(Subject::around(source, length), length))
            .is_some_and(|until| whole_seconds(now) < *until)
    }

    /// Adds the port of a trunk or a partner to the list.
    pub(crate) fn record_working_trunk(
        &mut self,
        source: IpAddr,
        port: u16,
        system: IpAddr,
        now: Timestamp,
    ) {
        self.add_phone(
            (source, system),
            socket(source, port),
            AccountName::default(),
            PhoneKind::Trunk,
            whole_seconds(now),
        );
        self.mark_networks_known(source, whole_seconds(now) + SUCCESS_VALID_SECONDS);
    }

    /// Adds a phone that the host has reported. This does not make its address a known source,
    /// since the phone may need no password.
    pub(crate) fn restore_phone(
        &mut self,
        phone: SocketAddr,
        system: IpAddr,
        user: u32,
        now: Timestamp,
    ) {
        let source = phone.ip();
        let name = AccountName {
            user,
            owner: user,
            login: 0,
        };
        self.add_phone(
            (source, system),
            socket(source, phone.port()),
            name,
            PhoneKind::Restored,
            whole_seconds(now),
        );
        if let Some(successes) = self.table.get_mut(&self.pair(source, system)) {
            successes.has_restored_phones = true;
        }
    }

    /// Notes that the source forwards the connections of others.
    pub(crate) fn mark_as_balancer(&mut self, path: Path) {
        if let Some(successes) = self.table.get_mut(&self.pair(path.source, path.victim)) {
            successes.is_balancer = true;
        }
    }

    /// Notes that the source has ended its connection from this port.
    #[inline(never)]
    pub(crate) fn hang_up(&mut self, path: Path, port: u16, now: Timestamp) {
        if let Some(successes) = self.table.get_mut(&self.pair(path.source, path.victim)) {
            successes
                .office
                .record_disconnect(socket(path.source, port), whole_seconds(now));
        }
    }

    /// Records that a phone's credentials were refused at another port. Returns whether the refusal
    /// is exempt; see [`Office::record_refused_return`].
    pub(crate) fn record_refused_return(
        &mut self,
        path: Path,
        attempt: &Attempt,
        now: Timestamp,
    ) -> bool {
        let successes = self.table.get_mut(&self.pair(path.source, path.victim));
        let refused_socket = socket(path.source, attempt.source_port);
        successes.is_some_and(|successes| {
            successes
                .office
                .record_refused_return(refused_socket, attempt.name, now)
        })
    }

    /// Whether a phone or a trunk has been seen to work at a system.
    pub(crate) fn has_system(&self, system: IpAddr) -> bool {
        self.systems
            .get(&Subject::of_system(system, self.key))
            .is_some()
    }

    /// Queues an address for the firewall, like a source that has registered.
    pub(crate) fn queue_address_report(&mut self, source: IpAddr) {
        if self.unreported.len() < MAX_UNREPORTED {
            self.unreported.push(source);
        }
    }

    /// Reports a trunk to the firewall and to the log.
    pub(crate) fn queue_trunk_report(&mut self, source: IpAddr, victim: IpAddr) {
        self.queue_address_report(source);
        if self.unrecorded.len() < MAX_UNREPORTED {
            self.unrecorded.push((source, victim));
        }
    }

    /// Restores a known source that another sensor saw, or this one before a restart.
    pub(crate) fn restore(
        &mut self,
        known_source: &KnownSource,
        valid_for: Duration,
        now: Timestamp,
    ) {
        let KnownSource {
            source,
            system,
            accounts,
            shared_port,
            is_trunk,
        } = *known_source;
        let until = now.after(valid_for);
        let now = whole_seconds(now);
        if is_trunk {
            self.callers.restore(source, system, until);
        }
        if is_trunk || accounts > 0 {
            self.mark_networks_known(source, whole_seconds(until));
        }
        if accounts == 0 {
            return;
        }
        let Some(successes) = self.entry_or_insert((source, system), now) else {
            return;
        };
        if successes.office.account_count(now) < accounts {
            successes.unsure_until = UNTIL_FIRST_SEEN;
            successes.has_restored_phones = false;
        }
        if successes.restored(now) <= accounts {
            successes.restored = accounts;
            successes.restored_until = whole_seconds(until);
            successes.recorded_accounts = accounts;
            successes.recorded_at = whole_seconds(until.before(KnownSource::VALID_FOR));
        }
        if successes.shared_port == 0 {
            successes.shared_port = shared_port.unwrap_or_default();
        }
    }

    /// Forgets a known source at all victims.
    pub(crate) fn withdraw(&mut self, source: IpAddr) {
        let subject = Subject::of(source);
        for pair in Vec::from_iter(self.table.keys().filter(|(known, _)| *known == subject)) {
            self.table.remove(&pair);
        }
        self.networks.remove(&(subject, Subject::PREFIX_LENGTH));
        self.callers.forget_source(subject);
    }

    /// The phones that work behind the source's address, as seen from one of its ports.
    pub(crate) fn neighbours(&self, path: Path, port: u16, now: Timestamp) -> Neighbours {
        let pair = self.pair(path.source, path.victim);
        let now = whole_seconds(now);
        let is_crowded = self
            .systems
            .get(&pair.1)
            .is_some_and(|system| now < system.unsure_until);
        let Some(successes) = self.table.get(&pair) else {
            return Neighbours {
                is_unsure: is_crowded,
                ..Neighbours::default()
            };
        };
        let listed_accounts = successes.office.account_count(now);
        let restored_accounts = successes.restored(now);
        let may_lack_phones = !successes.has_restored_phones
            && (listed_accounts < restored_accounts
                || restored_accounts == KnownSource::MAX_ACCOUNTS);
        let is_unsure = may_lack_phones && now < successes.unsure_until;
        let accounts = listed_accounts.max(restored_accounts);
        let is_shared = accounts > 1
            && (successes.is_balancer
                || (listed_accounts < restored_accounts && successes.shared_port == port));
        let port = if is_shared {
            PortUsage::Shared
        } else {
            successes.office.port_usage(socket(path.source, port), now)
        };
        Neighbours {
            port,
            accounts,
            is_unsure: is_unsure || is_crowded,
        }
    }

    /// Whether a system has phones or trunks, and does not refuse them.
    pub(crate) fn is_serving_phones(&self, system: IpAddr) -> bool {
        self.systems
            .get(&Subject::of_system(system, self.key))
            .is_some_and(|system| !system.is_faulty())
    }

    /// Whether these credentials have succeeded from this port.
    pub(crate) fn has_succeeded_from_port(
        &mut self,
        path: Path,
        attempt: &Attempt,
        now: Timestamp,
    ) -> bool {
        let pair = self.pair(path.source, path.victim);
        let socket = socket(path.source, attempt.source_port);
        self.table.get_mut(&pair).is_some_and(|successes| {
            successes
                .office
                .phone_at(socket, attempt.name, whole_seconds(now))
                .is_some()
        })
    }

    /// Counts a rejection against the system and the phone. Returns the exemption that applies, or
    /// `None` if the rejection counts as a guess. `port` says what works at the source's port.
    pub(crate) fn record_rejection(
        &mut self,
        path: Path,
        port: PortUsage,
        attempt: &Attempt,
        ambiguity: Ambiguity,
        now: Timestamp,
    ) -> Option<Exemption> {
        let pair = self.pair(path.source, path.victim);
        let socket = socket(path.source, attempt.source_port);
        let Some(system) = self.systems.get_mut(&pair.1) else {
            return (ambiguity == Ambiguity::Unsaid).then_some(Exemption::NotThePassword);
        };
        let mut successes = self.table.get_mut(&pair);
        let is_refusal =
            attempt.kind == AttackKind::Register && attempt.credentials != CredentialState::Unknown;
        let phone = successes.as_mut().and_then(|successes| {
            successes
                .office
                .phone_at(socket, attempt.name, whole_seconds(now))
        });
        if is_refusal && let Some(phone) = phone {
            system.refuses_since = if system.refused == 0 {
                now
            } else {
                system.refuses_since
            };
            system.refused += usize::from(phone.record_refusal(system.refuses_since, now));
        }
        let mut has_worked = || {
            successes
                .as_mut()
                .is_some_and(|successes| successes.office.phone_with_login(attempt.name).is_some())
        };
        if system.is_faulty() && (ambiguity == Ambiguity::Unsaid || has_worked()) {
            return Some(Exemption::NotThePassword);
        }
        let successes = successes?;
        successes.looked_up_at = NEVER;
        successes.unsure_until = successes
            .unsure_until
            .min(whole_seconds(now) + HOUR_SECONDS);
        let is_steady = match (
            successes
                .office
                .phone_at(socket, attempt.name, whole_seconds(now)),
            port,
        ) {
            (Some(_), PortUsage::Shared) if ambiguity != Ambiguity::None => {
                return Some(Exemption::Perhaps);
            }
            (Some(_), _) if ambiguity != Ambiguity::None => return Some(Exemption::NotThePassword),
            (_, PortUsage::Shared) => None,
            (Some(phone), _) => phone.count_failure(now),
            // After a power cut, an office's phones come from new ports and may overload their
            // system.
            (None, PortUsage::Idle) if ambiguity == Ambiguity::Unsaid => successes
                .office
                .phone_with_login(attempt.name)?
                .count_failure(now)
                .map(|_| false),
            (None, _) => {
                successes
                    .office
                    .count_second_line_failure(socket, attempt.account as u32, now)
            }
        };
        is_steady.map(|is_steady| Exemption::Slow { is_steady })
    }

    /// The source's working phones at the victim; `None` if there are too many for a block to spare
    /// them.
    pub(crate) fn phones_to_spare(&self, path: Path, now: Timestamp) -> Option<Vec<SocketAddr>> {
        let successes = self.table.get(&self.pair(path.source, path.victim));
        let sockets = successes
            .map(|successes| successes.office.working_sockets(whole_seconds(now)))
            .unwrap_or_default();
        (sockets.len() < PhonesSpared::MAX_PHONES - TRUNK_PORTS)
            .then(|| addresses(path.source, sockets))
    }

    /// Records that a phone's port was closed. If it is the account's second closed port, returns
    /// the account's other ports to close too.
    pub(crate) fn close_phone(&mut self, path: Path, port: u16, now: Timestamp) -> Vec<SocketAddr> {
        let successes = self.table.get_mut(&self.pair(path.source, path.victim));
        let others = successes.map(|successes| {
            successes
                .office
                .record_closed_phone_port(socket(path.source, port), whole_seconds(now))
        });
        addresses(path.source, others.unwrap_or_default())
    }

    /// Notes a closed port. Returns whether closing single ports no longer stops this source.
    pub(crate) fn close(&mut self, path: Path, port: u16, now: Timestamp) -> bool {
        let successes = self.entry_or_insert((path.source, path.victim), whole_seconds(now));
        successes.is_some_and(|successes| {
            successes.office.record_closed_port(
                socket(path.source, port),
                SPARE_PORTS,
                whole_seconds(now),
            )
        })
    }

    /// Sources with a success since the last call, each about once an hour.
    pub(crate) fn drain_unreported(&mut self) -> Vec<IpAddr> {
        std::mem::take(&mut self.unreported)
    }

    /// Takes the known sources that have gained accounts since the last call, or are due to be
    /// recorded again.
    pub(crate) fn drain_known_sources(&mut self, now: Timestamp) -> Vec<KnownSource> {
        let mut pairs = std::mem::take(&mut self.unrecorded);
        pairs.sort_unstable();
        pairs.dedup();
        let known_source = |(source, system)| {
            let successes = self
                .table
                .get(&self.pair(source, system))
                .filter(|successes| successes.has(whole_seconds(now)));
            let accounts = successes.map_or(0, |successes| {
                successes.office.account_count(whole_seconds(now))
            });
            let shared_port = successes
                .map(|successes| successes.shared_port)
                .filter(|port| *port != 0 && accounts > 1);
            KnownSource {
                source,
                system,
                accounts,
                shared_port,
                is_trunk: self.callers.is_trunk(source, system, now),
            }
        };
        pairs.into_iter().map(known_source).collect()
    }

    /// Whether an account works from the source.
    pub(crate) fn has(&self, source: IpAddr, victim: IpAddr, now: Timestamp) -> bool {
        self.table
            .get(&self.pair(source, victim))
            .is_some_and(|successes| successes.has(whole_seconds(now)))
    }

    /// Whether the source succeeded at the victim, or is a trunk whose calls it answers.
    pub(crate) fn is_known_source(&self, source: IpAddr, victim: IpAddr, now: Timestamp) -> bool {
        self.has(source, victim, now) || self.callers.is_trunk(source, victim, now)
    }

    /// Fill levels of the sources and of the phone slots.
    pub(crate) fn fill(&self) -> [Fill; 2] {
        [
            self.table.fill(),
            Fill {
                held: self.slots_in_use,
                capacity: MAX_PHONES,
            },
        ]
    }

    pub(crate) const fn lost(&self) -> u64 {
        self.removed + self.callers.evicted()
    }
}

impl System {
    fn is_faulty(&self) -> bool {
        self.phones.div_ceil(2).clamp(2, FAULTY_AFTER_REFUSALS) <= self.refused
    }
}

impl Successes {
    const fn has(&self, now: u32) -> bool {
        now.saturating_sub(self.at) < SUCCESS_VALID_SECONDS || self.restored(now) > 0
    }

    const fn restored(&self, now: u32) -> u8 {
        if now < self.restored_until {
            self.restored
        } else {
            0
        }
    }
}

fn socket(source: IpAddr, port: u16) -> Socket {
    (Subject::interface_id(source).unwrap_or(0), port)
}

fn addresses(source: IpAddr, sockets: Vec<Socket>) -> Vec<SocketAddr> {
    sockets
        .into_iter()
        .map(|(host, port)| SocketAddr::new(Subject::with_interface_id(source, host), port))
        .collect()
}

#[cfg(test)]
#[path = "protected_tests.rs"]
mod tests;
