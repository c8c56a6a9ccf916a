//! The contacts that one system has registered, and those that have lapsed within a day.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Phone;
use super::activity::Grant;
use super::ids::{self, Id};

/// How long a lapsed phone is remembered.
pub(super) const LAPSED_LASTS: Duration = Duration::from_secs(24 * 3_600);
/// The longest registration that is believed.
const MAX_SECONDS: u32 = 7 * 24 * 3_600;
/// How much earlier or later than usual a phone may refresh.
const JITTER: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Binding {
    phone: Phone,
    refreshed_at: Timestamp,
    /// The seconds between its last two REGISTERs; 0 after the first.
    period: u32,
}

/// By address of record and contact.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Phones(BTreeMap<(Id, Id), Binding>);

const fn contacts_of(record: Id) -> RangeInclusive<(Id, Id)> {
    (record, Id::MIN)..=(record, Id::MAX)
}

impl Phones {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn has(&self, record: Id, contact: Id) -> bool {
        self.0.contains_key(&(record, contact))
    }

    /// Registered and lapsed phones.
    pub(super) fn iter(&self, now: Timestamp) -> impl Iterator<Item = &Phone> {
        self.0.values().map(|held| &held.phone).filter(move |phone| now.since(phone.until) < LAPSED_LASTS)
    }

    /// Removes the registered contacts of an address of record that the system no longer lists. If
    /// it lists none, the account has signed off, and its lapsed contacts go too.
    pub(super) fn keep_only(&mut self, record: Id, contacts: &[Id], now: Timestamp) {
        let is_gone = |(_, contact): &(Id, Id), held: &mut Binding| {
            contacts.is_empty() || (now < held.phone.until && !contacts.contains(contact))
        };
        self.0.extract_if(contacts_of(record), is_gone).for_each(drop);
    }

    /// Adds or refreshes a contact. A new one takes the place of a lapsed one of its account, since
    /// a phone often comes back from another port.
    pub(super) fn grant(&mut self, record: Id, grant: Grant, now: Timestamp) {
        let Grant { contact, account, address, user_agent, seconds, .. } = grant;
        let before = self.0.get(&(record, contact));
        let period =
            before.map_or(0, |held| match now.since(held.refreshed_at).as_secs_f32().round() as u32 {
                // A second sensor has seen the same response.
                0 | 1 => held.period,
                seconds => seconds,
            });
        if before.is_none() {
            self.0.extract_if(contacts_of(record), |_, held| held.phone.until <= now).take(1).for_each(drop);
        }
        let until = now.after(Duration::from_secs(seconds.min(MAX_SECONDS).into()));
        let phone = Phone { account, address, user_agent, until };
        self.0.insert((record, contact), Binding { phone, refreshed_at: now, period });
    }

    /// Assumes that the phones whose refresh was due while no sensor watched have refreshed.
    pub(super) fn bridge(&mut self, from: Timestamp, to: Timestamp) {
        for held in self.0.values_mut().filter(|held| held.period != 0) {
            let period = Duration::from_secs(held.period.into());
            let due = held.refreshed_at.after(period);
            if from.before(JITTER) <= due && due <= to.after(JITTER) && due <= held.phone.until {
                let missed = u32::try_from(to.since(due).as_secs()).unwrap_or(0) / held.period + 1;
                held.refreshed_at = held.refreshed_at.after(period * missed);
                held.phone.until = held.phone.until.after(period * missed);
            }
        }
    }

    /// Whether one of these senders with its user is a phone.
    pub(super) fn has_any(&self, askers: &[(SocketAddr, Id)], now: Timestamp) -> bool {
        let is = |phone: &Phone, (address, user): &(SocketAddr, Id)| {
            phone.address == *address && ids::of(&[phone.account.as_bytes()]) == *user
        };
        !askers.is_empty() && self.iter(now).any(|phone| askers.iter().any(|asker| is(phone, asker)))
    }

    /// Forgets the phones that have lapsed for at least this long.
    pub(super) fn forget_lapsed(&mut self, long: Duration, now: Timestamp) {
        self.0.retain(|_, held| now < held.phone.until.after(long));
    }
}
