//! The contacts that one system has registered, and those that have lapsed within a day.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::time::Duration;

use log_format::event::PhonesBack;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Phone;
use super::activity::Grant;
use super::ids::{self, Id};
use super::intermittent::IntermittentPhones;
use super::presence::Presence;

/// How long a lapsed (expired) phone is remembered, unless its office is reported as missing.
pub(super) const LAPSED_LASTS: Duration = Duration::from_secs(24 * 3_600);
/// The upper bound on a registration's expiry, in seconds.
const MAX_SECONDS: u32 = 7 * 24 * 3_600;
/// How much earlier or later than usual a phone may refresh.
const JITTER: Duration = Duration::from_secs(1);
/// A shorter absence does not interrupt a phone's presence.
const MIN_ABSENCE: Duration = Duration::from_secs(300);
/// A phone that disappeared within this time before the system stopped counts as cut off by the
/// stop.
const MAX_STOP_TIME: Duration = Duration::from_secs(60);
/// A phone that was absent for this long counts as intermittent, even if its whole office was gone.
const LONG_ABSENCE: Duration = Duration::from_secs(4 * 3_600);

/// An address of record and a contact.
type Key = (Id, Id);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Binding {
    phone: Phone,
    /// The ids of the phone's account, and of its address of record with its user agent.
    user: Id,
    device: Id,
    refreshed_at: Timestamp,
    /// The seconds between the phone's last two REGISTERs; 0 after the first.
    period: u32,
    /// The phone has registered over a connection.
    is_connected: bool,
    /// The system has restarted, and has not seen the phone since.
    is_awaited: bool,
    /// The system has started from data that lacks the phone's last registration, which will
    /// therefore expire before the next one.
    #[serde(skip)]
    is_lost: bool,
    presence: Presence,
}

impl Binding {
    fn gone_since(&self, now: Timestamp) -> Option<Timestamp> {
        let lapsed_at = Some(self.phone.until).filter(|until| *until <= now);
        lapsed_at
            .into_iter()
            .chain(self.presence.unreachable_since(now))
            .min()
    }

    /// Whether the phone is awaited, and has not come back with another contact.
    const fn is_away(&self) -> bool {
        self.is_awaited && !self.presence.is_left_out
    }

    /// Whether a lapse would say nothing about the phone, because its refresh may have been missed
    /// or refused.
    fn is_exempted(&self, now: Timestamp) -> bool {
        self.presence.is_exempted && self.presence.unreachable_since(now).is_none()
    }

    /// Exempts a lapse if the phone's refresh may have been due between these times. A refresh is
    /// due once half of the registration has passed.
    fn exempt(&mut self, from: Timestamp, to: Timestamp) {
        let due = self
            .refreshed_at
            .after(self.phone.until.since(self.refreshed_at) / 2);
        self.presence.is_exempted |= due <= to && from < self.phone.until;
    }

    /// Notes that the phone is back. Returns since when it has been present without a break.
    fn record_return(
        &self,
        intermittent: &mut IntermittentPhones,
        is_missed: bool,
        now: Timestamp,
    ) -> Timestamp {
        let away = self
            .gone_since(now)
            .map_or(Duration::ZERO, |since| now.since(since));
        if away < MIN_ABSENCE || (self.is_exempted(now) && away < LONG_ABSENCE) {
            return self.presence.since;
        }
        if !is_missed || away >= LONG_ABSENCE {
            intermittent.record_absence(self.device, now);
        }
        now
    }
}

/// A phone that is gone.
#[derive(Debug, Clone, Copy)]
pub(super) struct Absence {
    pub(super) address: IpAddr,
    pub(super) device: Id,
    pub(super) since: Timestamp,
    /// How long the phone had been present.
    pub(super) stayed: Duration,
    pub(super) is_exempted: bool,
    pub(super) comes_and_goes: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(from = "Saved")]
pub(super) struct Phones {
    bindings: BTreeMap<Key, Binding>,
    #[serde(rename = "habits")]
    intermittent: IntermittentPhones,
    #[serde(skip)]
    by_address: BTreeSet<(IpAddr, u16, Key)>,
}

#[derive(Deserialize)]
struct Saved {
    bindings: BTreeMap<Key, Binding>,
    #[serde(rename = "habits")]
    intermittent: IntermittentPhones,
}

impl From<Saved> for Phones {
    fn from(
        Saved {
            bindings,
            intermittent,
        }: Saved,
    ) -> Self {
        let by_address = bindings
            .iter()
            .map(|(key, binding)| address_key(*key, binding))
            .collect();
        Self {
            bindings,
            intermittent,
            by_address,
        }
    }
}

const fn address_key(key: Key, binding: &Binding) -> (IpAddr, u16, Key) {
    (
        binding.phone.address.ip(),
        binding.phone.address.port(),
        key,
    )
}

const ALL_KEYS: RangeInclusive<Key> = (Id::MIN, Id::MIN)..=(Id::MAX, Id::MAX);

const fn contacts_of(record: Id) -> RangeInclusive<Key> {
    (record, Id::MIN)..=(record, Id::MAX)
}

const fn address_keys(address: IpAddr, port: Option<u16>) -> RangeInclusive<(IpAddr, u16, Key)> {
    let (first, last) = if let Some(port) = port {
        (port, port)
    } else {
        (u16::MIN, u16::MAX)
    };
    (address, first, *ALL_KEYS.start())..=(address, last, *ALL_KEYS.end())
}

impl Phones {
    pub(super) fn len(&self) -> usize {
        self.bindings.len()
    }

    pub(super) fn has(&self, record: Id, contact: Id) -> bool {
        self.bindings.contains_key(&(record, contact))
    }

    /// Registered and lapsed phones.
    pub(super) fn iter(&self, now: Timestamp) -> impl Iterator<Item = Phone> {
        self.bindings.values().map(move |binding| Phone {
            is_unreachable: now < binding.phone.until
                && binding.presence.unreachable_since(now).is_some(),
            ..binding.phone.clone()
        })
    }

    /// The addresses and devices of the phones that are present.
    pub(super) fn present(&self, now: Timestamp) -> impl Iterator<Item = (IpAddr, Id)> {
        let present = self
            .bindings
            .values()
            .filter(move |binding| binding.gone_since(now).is_none());
        present.map(|binding| (binding.phone.address.ip(), binding.device))
    }

    fn bindings_at(&self, address: IpAddr, port: Option<u16>) -> impl Iterator<Item = &Binding> {
        self.by_address
            .range(address_keys(address, port))
            .filter_map(|(_, _, key)| self.bindings.get(key))
    }

    fn update_bindings_at(
        &mut self,
        address: IpAddr,
        port: Option<u16>,
        mut change: impl FnMut(&mut Binding, &mut IntermittentPhones),
    ) {
        for (_, _, key) in self.by_address.range(address_keys(address, port)) {
            if let Some(binding) = self.bindings.get_mut(key) {
                change(binding, &mut self.intermittent);
            }
        }
    }

    pub(super) fn has_address(&self, address: IpAddr) -> bool {
        self.bindings_at(address, None).next().is_some()
    }

    pub(super) fn has_port(&self, address: SocketAddr) -> bool {
        self.bindings_at(address.ip(), Some(address.port()))
            .next()
            .is_some()
    }

    /// Whether a phone has this address and port, and this account.
    pub(super) fn has_requester(&self, address: SocketAddr, user: Id) -> bool {
        self.bindings_at(address.ip(), Some(address.port()))
            .any(|binding| binding.user == user)
    }

    /// Whether a phone has this address, and this port or this account.
    pub(super) fn has_peer(&self, address: SocketAddr, user: Id) -> bool {
        self.has_port(address)
            || self
                .bindings_at(address.ip(), None)
                .any(|binding| binding.user == user)
    }

    pub(super) fn has_record_at(&self, record: Id, address: IpAddr) -> bool {
        self.bindings
            .range(contacts_of(record))
            .any(|(_, binding)| binding.phone.address.ip() == address)
    }

    /// Whether all phones of an address of record are absent. If it never had any, the system's
    /// phones count instead.
    pub(super) fn is_away(&self, record: Id, now: Timestamp) -> bool {
        let mut phones = self.bindings.range(contacts_of(record)).peekable();
        if phones.peek().is_some() || self.intermittent.contains(record) {
            return phones.all(|(_, binding)| binding.gone_since(now).is_some());
        }
        (self.len() != 0 || !self.intermittent.is_empty()) && self.present(now).next().is_none()
    }

    /// The phones of the addresses where no phone is left, sorted by address, and whether that
    /// applies to all addresses.
    pub(super) fn absences_at_empty_addresses(&self, now: Timestamp) -> (Vec<Absence>, bool) {
        let counted = || {
            self.bindings
                .values()
                .filter(|binding| !binding.presence.is_left_out)
        };
        let mut absences = Vec::from_iter(counted().filter_map(|binding| {
            binding.gone_since(now).map(|since| Absence {
                address: binding.phone.address.ip(),
                device: binding.device,
                since,
                stayed: since.since(binding.presence.since),
                is_exempted: binding.is_exempted(now),
                comes_and_goes: self.intermittent.contains(binding.device),
            })
        }));
        let is_none_left = absences.len() == counted().count();
        let mut empty = BTreeSet::from_iter(absences.iter().map(|absence| absence.address));
        empty.retain(|address| {
            self.bindings_at(*address, None)
                .all(|binding| binding.presence.is_left_out || binding.gone_since(now).is_some())
        });
        absences.retain(|absence| empty.contains(&absence.address));
        absences.sort_by_key(|absence| absence.address);
        (absences, is_none_left)
    }

    fn insert(&mut self, key: Key, binding: Binding) {
        self.by_address.insert(address_key(key, &binding));
        self.bindings.insert(key, binding);
    }

    fn remove(
        &mut self,
        keys: RangeInclusive<Key>,
        mut should_remove: impl FnMut(Key, &Binding) -> bool,
    ) -> Vec<(Key, Binding)> {
        let removed = self
            .bindings
            .extract_if(keys, |key, binding| should_remove(*key, binding))
            .map(|(key, binding)| {
                self.by_address.remove(&address_key(key, &binding));
                (key, binding)
            });
        removed.collect()
    }

    /// Removes the registered contacts of an address of record that the system no longer lists. If
    /// it lists none, the account has signed off, and its lapsed contacts go too.
    pub(super) fn retain_contacts(&mut self, record: Id, contacts: &[Id], now: Timestamp) {
        if contacts.is_empty() {
            self.intermittent.record_absence(record, now);
        }
        // An awaited phone whose registration the system has lost is still awaited.
        for ((_, contact), binding) in self.bindings.range_mut(contacts_of(record)) {
            if binding.is_away() && !contacts.contains(contact) {
                binding.phone.until = binding.phone.until.min(now);
            }
        }
        self.remove(contacts_of(record), |(_, contact), binding| {
            contacts.is_empty() || (now < binding.phone.until && !contacts.contains(&contact))
        });
    }

    /// Where the phone of a grant was, unless it only refreshes: the address of its contact, or of
    /// one with the same account and user agent.
    pub(super) fn former_address(&self, record: Id, grant: &Grant) -> Option<SocketAddr> {
        let same = self
            .bindings
            .get(&(record, grant.contact))
            .or_else(|| self.same_device_binding(record, grant));
        same.map(|binding| binding.phone.address)
    }

    /// The latest contact with the same account and user agent as the grant, preferring one at the
    /// grant's address.
    fn same_device_binding(&self, record: Id, grant: &Grant) -> Option<&Binding> {
        let contacts = self
            .bindings
            .range(contacts_of(record))
            .map(|(_, binding)| binding);
        contacts
            .filter(|binding| binding.phone.user_agent == grant.user_agent)
            .max_by_key(|binding| {
                (
                    binding.phone.address.ip() == grant.address.ip(),
                    binding.refreshed_at,
                )
            })
    }

    /// Adds or refreshes a contact. A new one replaces a lapsed one of the same phone, which often
    /// comes back from another port. `is_missed`: its office was gone.
    pub(super) fn grant(&mut self, record: Id, grant: Grant, is_missed: bool, now: Timestamp) {
        let key = (record, grant.contact);
        let previous = self
            .remove(key..=key, |_, _| true)
            .pop()
            .map(|(_, binding)| binding);
        let same_device = previous
            .clone()
            .or_else(|| self.same_device_binding(record, &grant).cloned());
        let Grant {
            account,
            address,
            user_agent,
            seconds,
            connection,
            ..
        } = grant;
        let device = ids::device(record, &user_agent);
        let mut presence = Presence::new(now, connection.map(|port| (port, now)));
        if let Some(binding) = same_device {
            let since = binding.record_return(&mut self.intermittent, is_missed, now);
            if binding.phone.address.ip() == address.ip() {
                presence.since = since;
            }
            if binding.phone.address == address {
                presence.answers_checks = binding.presence.is_responsive();
                let kept_connection = binding
                    .presence
                    .connection
                    .filter(|(port, _)| Some(*port) == connection);
                presence.connection = kept_connection.or(presence.connection);
            }
        }
        let period = previous.as_ref().map_or(0, |binding| {
            match now.since(binding.refreshed_at).as_secs_f32().round() as u32 {
                // A second sensor has seen the same response.
                0 | 1 => binding.period,
                seconds => seconds,
            }
        });
        if previous.is_none() {
            let mut is_first = true;
            self.remove(contacts_of(record), |_, binding| {
                let is_same =
                    binding.device == device || binding.phone.address.ip() == address.ip();
                is_same && binding.phone.until <= now && std::mem::take(&mut is_first)
            });
            for (_, binding) in self.bindings.range_mut(contacts_of(record)) {
                binding.presence.is_left_out |= binding.device == device;
            }
        }
        let until = now.after(Duration::from_secs(seconds.min(MAX_SECONDS).into()));
        let user = ids::user(account.as_bytes());
        let phone = Phone {
            account,
            address,
            user_agent,
            until,
            is_unreachable: false,
        };
        let is_connected = connection.is_some();
        let is_awaited = false;
        let is_lost = false;
        self.insert(
            key,
            Binding {
                phone,
                user,
                device,
                refreshed_at: now,
                period,
                is_connected,
                is_awaited,
                is_lost,
                presence,
            },
        );
    }

    /// The longest registration of those that have not run out, in seconds.
    pub(super) fn longest_registration(&self, now: Timestamp) -> Option<u32> {
        let registered = self
            .bindings
            .values()
            .filter(|binding| now < binding.phone.until);
        let longest = registered
            .map(|binding| binding.phone.until.since(binding.refreshed_at))
            .max()?;
        u32::try_from(longest.as_secs()).ok()
    }

    /// Marks as awaited the phones that were present at `at` and have not registered since `next`.
    /// Returns how many phones were present.
    pub(super) fn mark_present_as_awaited(&mut self, at: Timestamp, next: Timestamp) -> u32 {
        let mut phones = 0;
        for binding in self
            .bindings
            .values_mut()
            .filter(|binding| !binding.presence.is_left_out)
        {
            let is_reachable = binding
                .presence
                .unreachable_since(at)
                .is_none_or(|since| at.since(since) < MAX_STOP_TIME);
            let was_there = binding.is_awaited || (at < binding.phone.until && is_reachable);
            binding.is_awaited = was_there && binding.refreshed_at <= next;
            phones += u32::from(was_there);
        }
        phones
    }

    /// Handles a start of the system from older data, as after a restore. A long registration that
    /// was granted after `data_at` ends when the previous one did, and a first registration is
    /// lost. Short registrations are soon renewed anyway.
    pub(super) fn roll_back_to(&mut self, data_at: Timestamp, began: Timestamp) {
        let is_unknown = |binding: &&mut Binding| {
            binding.is_awaited
                && data_at < binding.refreshed_at
                && binding.phone.until.since(binding.refreshed_at) > PhonesBack::MAX_WAIT
        };
        for binding in self.bindings.values_mut().filter(is_unknown) {
            let period = Duration::from_secs(binding.period.into());
            // A phone renews in the second half of its time, so the former registration had at
            // most one more period left.
            let next = binding.refreshed_at.after(period);
            binding.phone.until = binding.phone.until.before(period).min(next);
            binding.is_lost =
                binding.phone.until.after(JITTER) < next || binding.phone.until <= began;
            binding.presence.is_exempted = true;
        }
    }

    pub(super) fn clear_awaited(&mut self) {
        for binding in self.bindings.values_mut() {
            binding.is_awaited = false;
        }
    }

    /// The address of each awaited phone, and whether the phone is due to contact the system by
    /// this time.
    pub(super) fn awaited(&self, until: Timestamp) -> impl Iterator<Item = (IpAddr, bool)> {
        self.bindings
            .values()
            .filter(|binding| binding.is_away())
            .map(move |binding| {
                let is_due = binding.is_connected
                    || binding.presence.answers_checks
                    || binding.phone.until <= until;
                (binding.phone.address.ip(), is_due)
            })
    }

    /// Notes that this address has responded to a request of the system, so it can be called.
    pub(super) fn responded(&mut self, address: SocketAddr) {
        self.update_bindings_at(address.ip(), Some(address.port()), |binding, _| {
            binding.is_awaited &= binding.is_lost
        });
    }

    /// Notes that the system has sent OPTIONS to this address.
    pub(super) fn record_options_sent(&mut self, address: SocketAddr, now: Timestamp) {
        self.update_bindings_at(address.ip(), Some(address.port()), |binding, _| {
            binding.presence.checked(now)
        });
    }

    /// Notes that this address has responded to the system's OPTIONS. Returns whether it is
    /// registered.
    pub(super) fn record_options_response(
        &mut self,
        address: SocketAddr,
        is_missed: bool,
        now: Timestamp,
    ) -> bool {
        let mut is_registered = false;
        self.update_bindings_at(
            address.ip(),
            Some(address.port()),
            |binding, intermittent| {
                if now < binding.phone.until {
                    binding.presence.since = binding.record_return(intermittent, is_missed, now);
                    binding.presence.answered();
                    is_registered = true;
                }
            },
        );
        is_registered
    }

    /// Notes that the system has closed the connection between this address and its own port.
    pub(super) fn record_closed_connection(
        &mut self,
        address: SocketAddr,
        port: u16,
        now: Timestamp,
    ) {
        self.update_bindings_at(address.ip(), Some(address.port()), |binding, _| {
            binding.presence.closed(port, now)
        });
    }

    /// Marks the phones whose OPTIONS have timed out. Call it only when all facts up to `now` have
    /// arrived.
    pub(super) fn settle(&mut self, now: Timestamp) {
        for binding in self.bindings.values_mut() {
            binding.presence.evaluate_timeouts(now);
        }
    }

    /// Assumes that the phones whose refresh was due while no sensor watched have refreshed.
    pub(super) fn assume_refreshed_in_gap(&mut self, from: Timestamp, to: Timestamp) {
        for binding in self
            .bindings
            .values_mut()
            .filter(|binding| binding.period != 0)
        {
            let period = Duration::from_secs(binding.period.into());
            let due = binding.refreshed_at.after(period);
            if from.before(JITTER) <= due && due <= to.after(JITTER) && due <= binding.phone.until {
                let missed =
                    u32::try_from(to.since(due).as_secs()).unwrap_or(0) / binding.period + 1;
                binding.refreshed_at = binding.refreshed_at.after(period * missed);
                binding.phone.until = binding.phone.until.after(period * missed);
            }
        }
    }

    /// Exempts lapses between these times, in which no phone could refresh, or no sensor would have
    /// seen it.
    pub(super) fn exempt(&mut self, from: Timestamp, to: Timestamp) {
        for binding in self.bindings.values_mut() {
            binding.exempt(from, to);
        }
    }

    /// Exempts the phones of this address, which cannot refresh, and whose answers may not reach
    /// the system.
    pub(super) fn exempt_lapses_at(&mut self, address: IpAddr, now: Timestamp) {
        self.update_bindings_at(address, None, |binding, _| {
            binding.exempt(now, now);
            binding.presence.bridge_gap();
        });
    }

    pub(super) fn presences(&mut self) -> impl Iterator<Item = &mut Presence> {
        self.bindings
            .values_mut()
            .map(|binding| &mut binding.presence)
    }

    /// Notes that the office at this address has moved, so the phones that are gone there are not
    /// missed.
    pub(super) fn ignore_absences_at(&mut self, address: IpAddr, now: Timestamp) {
        self.update_bindings_at(address, None, |binding, _| {
            binding.presence.is_left_out |= binding.gone_since(now).is_some()
        });
    }

    /// Forgets the phones that were gone at this time. Registered ones stay, but are not missed.
    pub(super) fn dismiss(&mut self, at: Timestamp) {
        self.remove(ALL_KEYS, |_, binding| binding.phone.until <= at);
        for binding in self.bindings.values_mut() {
            binding.presence.is_left_out |= binding.gone_since(at).is_some_and(|since| since <= at);
        }
    }

    /// Forgets the phones that have lapsed for at least this long, except those that are missed.
    pub(super) fn forget_lapsed(
        &mut self,
        min_lapse: Duration,
        is_missed: impl Fn(IpAddr) -> bool,
        now: Timestamp,
    ) {
        let is_due = |binding: &Binding| binding.phone.until.after(min_lapse) <= now;
        for ((record, _), binding) in self.remove(ALL_KEYS, |_, binding| {
            is_due(binding) && !is_missed(binding.phone.address.ip())
        }) {
            self.intermittent.record_absence(record, now);
            if now.since(binding.phone.until) >= LONG_ABSENCE {
                self.intermittent.record_absence(binding.device, now);
            }
        }
        self.intermittent.remove_expired(now);
    }

    pub(super) fn forget_all(&mut self) {
        self.bindings.clear();
        self.by_address.clear();
    }

    /// Takes over the phones of a former host that have not registered here, up to `max_phones` in
    /// all. Returns false if some do not fit.
    pub(super) fn merge(&mut self, former: Self, max_phones: usize) -> bool {
        self.intermittent.merge(former.intermittent);
        let seen = BTreeSet::from_iter(
            self.bindings
                .values()
                .map(|former_binding| former_binding.device),
        );
        let mut fits = true;
        for (key, mut former_binding) in former.bindings {
            if let Some(binding) = self.bindings.get_mut(&key) {
                if binding.phone.address == former_binding.phone.address
                    && former_binding.gone_since(binding.refreshed_at).is_none()
                {
                    binding.presence.since = former_binding.presence.since;
                    binding.presence.answers_checks |= former_binding.presence.answers_checks;
                }
            } else if self.len() < max_phones {
                former_binding.presence.is_left_out |= seen.contains(&former_binding.device);
                self.insert(key, former_binding);
            } else {
                fits = false;
            }
        }
        fits
    }
}
