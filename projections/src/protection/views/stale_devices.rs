//! Devices with stale credentials, which keep trying an account's old password. The sensors' notes
//! report them, and they are shown to the people who can fix them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{NoteKind, Text, Topic};
use log_format::time::Timestamp;

use super::notes::NoteRow;
use super::state::ProtectionViews;
use crate::access::SYSTEM;

const DAY: Duration = Duration::from_secs(86_400);
/// How long a mail waits for further devices, since those of one office are noted together.
const MAIL_DELAY: Duration = Duration::from_secs(60);

/// An account that keeps failing at a telephone system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StaleDevice<'a> {
    /// The customer that owns the telephone system, or `system`.
    pub customer: &'a str,
    /// The account, as `user@host`.
    pub account: &'a Text,
    /// The device's address.
    pub source: IpAddr,
    /// The address of the telephone system.
    pub system: IpAddr,
    /// The device's User-Agent; may be empty.
    pub user_agent: &'a Text,
    /// When a sensor noted the device.
    pub at: Timestamp,
}

impl<'a> ProtectionViews<'a> {
    /// The stale devices of the last day at a customer's systems, each with its last note, newest
    /// first.
    pub fn stale_devices(self, customer: &str, now: Timestamp) -> Vec<StaleDevice<'a>> {
        let mut seen = BTreeSet::new();
        let newest = self.stale_notes(now.before(DAY), now).filter(|row| {
            seen.insert((
                row.noted.victim,
                row.noted.account.as_bytes(),
                row.noted.source,
            ))
        });
        newest
            .filter_map(|row| self.device_of(row))
            .filter(|device| device.customer == customer)
            .collect()
    }

    /// The mails about stale devices that are due.
    pub fn stale_devices_due(self, now: Timestamp) -> Vec<Topic> {
        let since =
            |customer: &str| start_of_day(now).max(self.mail.stale_devices_mailed_at(customer));
        let devices = self.first_devices_of_day(start_of_day(now), now.before(MAIL_DELAY));
        let waiting = BTreeSet::from_iter(
            devices
                .filter(|device| since(device.customer) <= device.at)
                .map(|device| device.customer),
        );
        let topics = waiting.into_iter().map(|name| Topic::StaleDevices {
            customer: name.to_owned(),
            since: since(name),
        });
        topics
            .filter(|topic| {
                self.mail
                    .addressees_of_stale_devices(self.protection.accounts, topic, now)
                    .is_some()
            })
            .collect()
    }

    /// The devices whose account's first note of the day (UTC) falls between two times. The day is
    /// that of the first time. So no account is in two mails of one day.
    pub(crate) fn first_devices_of_day(
        self,
        since: Timestamp,
        until: Timestamp,
    ) -> impl Iterator<Item = StaleDevice<'a>> {
        let day = start_of_day(since);
        // The notes come newest first, so each account's oldest note is the one that is kept.
        let mut first = BTreeMap::new();
        for row in self
            .stale_notes(day, until)
            .filter(|row| row.at < day.after(DAY))
        {
            first.insert((row.noted.victim, row.noted.account.as_bytes()), row);
        }
        first
            .into_values()
            .filter(move |row| since <= row.at)
            .filter_map(move |row| self.device_of(row))
    }

    fn stale_notes(self, since: Timestamp, until: Timestamp) -> impl Iterator<Item = &'a NoteRow> {
        let notes = self
            .notes
            .newest_first(until)
            .take_while(move |row| since <= row.at);
        notes.filter(move |row| row.noted.kind == NoteKind::StaleCredential && row.at <= until)
    }

    /// The device that a note reports; `None` if the note predates the system's current owner.
    fn device_of(self, row: &'a NoteRow) -> Option<StaleDevice<'a>> {
        let noted = &row.noted;
        let at = row.at;
        let (customer, since) = self
            .protection
            .owners()
            .owner_and_since(noted.victim)
            .unwrap_or((SYSTEM, Timestamp::ZERO));
        let account = &noted.account;
        let user_agent = &noted.user_agent;
        let source = noted.source;
        let system = noted.victim;
        (since <= at).then_some(StaleDevice {
            customer,
            account,
            source,
            system,
            user_agent,
            at,
        })
    }
}

fn start_of_day(at: Timestamp) -> Timestamp {
    let seconds = Duration::from_nanos(at.nanos()).as_secs();
    Timestamp::from_seconds(seconds - seconds % DAY.as_secs())
}
