//! Which traffic of each victim the sensor sees. Where a tap shows one direction only, rules work
//! without the other.

use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use super::Subject;
use crate::keyed::{Key, Purpose};

/// The number of slots for victims, and how many of them a victim's hash can choose from.
const SLOTS: usize = 16_384;
const CHOICES: usize = 16;
/// A direction that is silent for this long counts as not seen.
const SILENCE: Duration = Duration::from_secs(60);
/// The number of unanswered requests that is worth a report.
const UNANSWERED_TO_REPORT: u32 = 20;
/// Number and time of unanswered requests after which a victim counts as down.
const DOWN: (u32, Duration) = (5, Duration::from_secs(5));
/// How long a response may take: Timers B and F (RFC 3261, 17.1.1.2).
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(32);

#[derive(Debug, Clone, Copy)]
struct Victim {
    address: IpAddr,
    asked: Timestamp,
    answered: Timestamp,
    /// The first request without a response, and the number of requests since.
    silent_since: Timestamp,
    unanswered: u32,
    is_reported: bool,
    /// The victim answers REGISTER.
    is_registrar: bool,
    /// The port of the victim's last response.
    port: u16,
    /// A bit for each client that sent the victim a request, until enough of them were answered.
    requesting_clients: u64,
    /// A bit for each of these clients that the victim has answered.
    answered_clients: u64,
    /// When a router or the victim's own kernel last reported it unreachable.
    refused: Timestamp,
    /// The number of TLS clients that refused the victim's certificate.
    certificate_refused: u32,
}

/// Clients that must refuse a certificate before it is reported, since a single one may have a
/// wrong clock.
const REFUSALS: u32 = 5;
/// An address that answers this many sources is a telephone system and no phone.
const MIN_SYSTEM_CLIENTS: u32 = 4;
/// How long after its last response a system is still in use.
const IN_USE: Duration = Duration::from_secs(86_400);

/// What the sensor sees of each victim.
pub(crate) struct Visibility {
    key: Key,
    /// For each slot, the index of its victim plus one; 0 if it never had one.
    indexes: Vec<u16>,
    /// Grows with the slots in use, which are few on most hosts.
    victims: Vec<Victim>,
    /// Index of the last victim noted, since most packets go to the same few.
    last: usize,
}

/// The directions that the sensor sees.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Seen {
    pub(crate) requests: bool,
    pub(crate) answers: bool,
}

impl Visibility {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            indexes: vec![0; SLOTS],
            victims: Vec::new(),
            last: 0,
        }
    }

    /// Notes a request to the victim. `client` is its source, if the request shows that it is a
    /// client. Returns true once when the victim has stopped responding.
    pub(crate) fn asked(&mut self, victim: IpAddr, client: Option<IpAddr>, now: Timestamp) -> bool {
        let Some(known) = self.entry(victim) else {
            return false;
        };
        known.asked = now;
        if !known.has_clients()
            && let Some(client) = client
        {
            known.requesting_clients |= client_bit(client);
        }
        if known.unanswered == 0 {
            known.silent_since = now;
        }
        known.unanswered = known.unanswered.saturating_add(1);
        let is_silent = known.answered != Timestamp::ZERO
            && known.unanswered >= UNANSWERED_TO_REPORT
            && now.since(known.silent_since) >= RESPONSE_TIMEOUT;
        let is_first_report = is_silent && !known.is_reported;
        known.is_reported |= is_silent;
        is_first_report
    }

    /// Notes a response of the victim from this port to a source.
    pub(crate) fn answered(&mut self, victim: IpAddr, port: u16, source: IpAddr, now: Timestamp) {
        if let Some(known) = self.entry(victim) {
            known.answered = now;
            known.unanswered = 0;
            known.is_reported = false;
            // An attacker can answer requests that were never sent, to pass as one of our systems.
            let client = known.requesting_clients & client_bit(source);
            if client != 0 && !known.has_clients() {
                known.port = port;
                known.answered_clients |= client;
            }
        }
    }

    /// Whether this address is a telephone system with several clients. On a tap, only our own
    /// systems are seen with several clients.
    pub(crate) fn is_system(&self, address: IpAddr) -> bool {
        self.find_victim(address).is_some_and(Victim::is_system)
    }

    /// Whether the address has answered several clients. An attacker can pass as a registrar with
    /// one request from a rented server, but cannot pass this test that way.
    pub(crate) fn has_clients(&self, address: IpAddr) -> bool {
        self.find_victim(address).is_some_and(Victim::has_clients)
    }

    /// Whether the address has answered no more than one client.
    pub(crate) fn has_one_client(&self, address: IpAddr) -> bool {
        self.find_victim(address)
            .is_none_or(|known| known.answered_clients.count_ones() <= 1)
    }

    /// The telephone systems with a recent response.
    pub(crate) fn systems(&self, now: Timestamp) -> impl Iterator<Item = (IpAddr, u16)> {
        let systems = self.victims.iter().filter(|known| known.is_system());
        let in_use = systems.filter(move |known| now.since(known.answered) < IN_USE);
        in_use.map(|known| (known.address, known.port))
    }

    /// Notes that the victim cannot be reached.
    pub(crate) fn record_unreachable(&mut self, victim: IpAddr, now: Timestamp) {
        if let Some(known) = self.entry(victim) {
            known.refused = now;
        }
    }

    /// Notes that a TLS client refused the victim's certificate. Returns the number of such clients
    /// once it reaches [`REFUSALS`].
    pub(crate) fn record_refused_certificate(&mut self, victim: IpAddr) -> Option<u32> {
        let known = self.entry(victim)?;
        known.certificate_refused = known.certificate_refused.saturating_add(1);
        (known.certificate_refused >= REFUSALS).then_some(known.certificate_refused)
    }

    /// Whether the victim is down: it responded before and does not now, or it cannot be reached. A
    /// source that keeps retrying it is not a scanner.
    pub(crate) fn is_down(&self, victim: IpAddr, now: Timestamp) -> bool {
        self.find_victim(victim)
            .is_some_and(|known| known.is_down(now))
    }

    /// All that the rules need to know about the victim of a request, in one lookup.
    #[inline]
    pub(crate) fn state_of(&self, victim: IpAddr, now: Timestamp) -> VictimState {
        self.find_victim(victim)
            .map_or(VictimState::default(), |known| VictimState {
                has_responded: known.answered != Timestamp::ZERO,
                is_down: known.is_down(now),
                is_registrar: known.is_registrar,
            })
    }

    /// Whether the victim ever responded.
    pub(crate) fn has_responded(&self, victim: IpAddr) -> bool {
        self.find_victim(victim)
            .is_some_and(|known| known.answered != Timestamp::ZERO)
    }

    /// Whether the victim has responded after this time.
    pub(crate) fn has_answered_since(&self, victim: IpAddr, since: Timestamp) -> bool {
        self.find_victim(victim)
            .is_some_and(|known| since < known.answered)
    }

    /// Notes that the victim answered a REGISTER with credentials. It is a registrar, whose own
    /// requests are no attacks. Outside addresses do not get here unless one of our systems
    /// registers with them.
    pub(crate) fn mark_as_registrar(&mut self, victim: IpAddr) {
        if let Some(known) = self.entry(victim) {
            known.is_registrar = true;
        }
    }

    pub(crate) fn directions_seen(&self, victim: IpAddr, now: Timestamp) -> Seen {
        self.find_victim(victim).map_or(Seen::default(), |known| {
            let is_seen = |last: Timestamp| last != Timestamp::ZERO && now.since(last) < SILENCE;
            Seen {
                requests: is_seen(known.asked),
                answers: is_seen(known.answered),
            }
        })
    }

    #[inline]
    fn find_victim(&self, victim: IpAddr) -> Option<&Victim> {
        self.victims
            .get(self.last)
            .filter(|last| last.address == victim)
            .or_else(|| self.search(victim))
    }

    #[inline(never)]
    fn search(&self, victim: IpAddr) -> Option<&Victim> {
        self.slot_occupants(victim)
            .map(|(_, occupant)| occupant)
            .find(|occupant| occupant.address == victim)
    }

    /// The victims in this victim's slots up to the first free one, each with its index.
    fn slot_occupants(&self, victim: IpAddr) -> impl Iterator<Item = (usize, &Victim)> {
        self.slots_of(victim).map_while(|slot| {
            let index = usize::from(*self.indexes.get(slot)?).checked_sub(1)?;
            Some((index, self.victims.get(index)?))
        })
    }

    #[inline]
    fn entry(&mut self, victim: IpAddr) -> Option<&mut Victim> {
        if self
            .victims
            .get(self.last)
            .is_none_or(|last| last.address != victim)
        {
            self.last = self.index_or_insert(victim)?;
        }
        self.victims.get_mut(self.last)
    }

    /// The index of a victim. If none of its slots is free, the least useful victim in them is
    /// evicted.
    #[inline(never)]
    fn index_or_insert(&mut self, victim: IpAddr) -> Option<usize> {
        if let Some((index, _)) = self
            .slot_occupants(victim)
            .find(|(_, occupant)| occupant.address == victim)
        {
            return Some(index);
        }
        if let Some(free) = self
            .slots_of(victim)
            .find(|slot| self.indexes.get(*slot) == Some(&0))
        {
            self.victims.push(Victim::new(victim));
            *self.indexes.get_mut(free)? = u16::try_from(self.victims.len()).ok()?;
            return Some(self.victims.len() - 1);
        }
        let (index, _) = self.slot_occupants(victim).min_by_key(|(_, occupant)| {
            (occupant.is_system(), occupant.answered, occupant.asked)
        })?;
        *self.victims.get_mut(index)? = Victim::new(victim);
        Some(index)
    }

    fn slots_of(&self, victim: IpAddr) -> impl Iterator<Item = usize> + use<> {
        let first = self.key.hash(Purpose::Source).address(victim).finish() as usize % SLOTS;
        (0..CHOICES).map(move |step| (first + step * step) % SLOTS)
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct VictimState {
    pub(crate) has_responded: bool,
    pub(crate) is_down: bool,
    pub(crate) is_registrar: bool,
}

impl Victim {
    const fn new(address: IpAddr) -> Self {
        Self {
            address,
            asked: Timestamp::ZERO,
            answered: Timestamp::ZERO,
            silent_since: Timestamp::ZERO,
            unanswered: 0,
            is_reported: false,
            is_registrar: false,
            port: 0,
            requesting_clients: 0,
            answered_clients: 0,
            refused: Timestamp::ZERO,
            certificate_refused: 0,
        }
    }

    fn is_down(&self, now: Timestamp) -> bool {
        self.answered < self.refused && now.since(self.refused) < SILENCE
            || self.answered != Timestamp::ZERO
                && DOWN.0 <= self.unanswered
                && DOWN.1 <= now.since(self.silent_since)
    }

    const fn is_system(&self) -> bool {
        self.is_registrar || self.has_clients()
    }

    const fn has_clients(&self) -> bool {
        self.answered_clients.count_ones() >= MIN_SYSTEM_CLIENTS
    }
}

/// One of 64 bits for a client.
fn client_bit(client: IpAddr) -> u64 {
    1 << (Subject::of(client)
        .number()
        .wrapping_mul(0x9e37_79b9_7f4a_7c15)
        >> 58)
}

#[cfg(test)]
mod tests {
    use super::*;

    const VICTIM: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 2));
    const SOURCE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(203, 0, 113, 7));

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(1_000_000 + seconds)
    }

    #[test]
    fn directions_are_seen_while_something_comes() {
        let mut visibility = Visibility::new(Key::new([1; 16]));
        assert_eq!(visibility.directions_seen(VICTIM, at(0)), Seen::default());
        visibility.asked(VICTIM, Some(SOURCE), at(0));
        assert_eq!(
            visibility.directions_seen(VICTIM, at(1)),
            Seen {
                requests: true,
                answers: false
            }
        );
        visibility.answered(VICTIM, 5060, SOURCE, at(2));
        assert_eq!(
            visibility.directions_seen(VICTIM, at(3)),
            Seen {
                requests: true,
                answers: true
            }
        );
        assert_eq!(
            visibility.directions_seen(VICTIM, at(61)),
            Seen {
                requests: false,
                answers: true
            }
        );
    }

    #[test]
    fn neither_other_systems_nor_a_sweep_make_a_system_unseen() {
        let mut visibility = Visibility::new(Key::new([1; 16]));
        let addresses = |numbers: std::ops::Range<u32>| {
            numbers.map(|number| IpAddr::from(number.to_be_bytes()))
        };
        for system in addresses(0..3_000) {
            visibility.answered(system, 5060, SOURCE, at(0));
        }
        for unused in addresses(3_000..100_000) {
            visibility.asked(unused, Some(SOURCE), at(1));
        }
        assert!(addresses(0..3_000).all(|system| visibility.has_responded(system)));
    }

    #[test]
    fn a_victim_that_stops_responding_is_reported_once() {
        let mut visibility = Visibility::new(Key::new([1; 16]));
        visibility.answered(VICTIM, 5060, SOURCE, at(0));
        let reported: Vec<u64> = (1..100)
            .filter(|second| visibility.asked(VICTIM, Some(SOURCE), at(*second)))
            .collect();
        assert_eq!(reported, [33]);
        visibility.answered(VICTIM, 5060, SOURCE, at(100));
        assert_eq!(
            (101..200)
                .filter(|second| visibility.asked(VICTIM, Some(SOURCE), at(*second)))
                .count(),
            1
        );
    }

    #[test]
    fn a_victim_is_down_when_it_answered_once_and_lets_several_wait() {
        let mut visibility = Visibility::new(Key::new([1; 16]));
        for second in 0..10 {
            visibility.asked(VICTIM, Some(SOURCE), at(second));
        }
        assert!(!visibility.is_down(VICTIM, at(10)), "it never responded");
        visibility.answered(VICTIM, 5060, SOURCE, at(10));
        assert!(!visibility.is_down(VICTIM, at(60)), "there was no request");
        let down = (60..80).find(|second| {
            visibility.asked(VICTIM, Some(SOURCE), at(*second));
            visibility.is_down(VICTIM, at(*second))
        });
        assert_eq!(down, Some(65));
    }

    #[test]
    fn a_victim_that_never_responded_is_unseen_and_not_silent() {
        let mut visibility = Visibility::new(Key::new([1; 16]));
        assert!(!(1..100).any(|second| visibility.asked(VICTIM, Some(SOURCE), at(second))));
    }

    #[test]
    fn an_address_that_answers_several_others_is_a_telephone_system() {
        let mut visibility = Visibility::new(Key::new([1; 16]));
        let is_system: Vec<bool> = (1..=8_u8)
            .map(|last| {
                let client = IpAddr::from([203, 0, 113, last]);
                visibility.asked(VICTIM, Some(client), at(0));
                visibility.answered(VICTIM, 5080, client, at(0));
                visibility.is_system(VICTIM)
            })
            .collect();
        assert_eq!(
            (is_system.first(), is_system.last()),
            (Some(&false), Some(&true))
        );
        assert_eq!(
            visibility.systems(at(1)).collect::<Vec<_>>(),
            [(VICTIM, 5080)]
        );
        assert_eq!(visibility.systems(at(90_000)).count(), 0);
    }
}
