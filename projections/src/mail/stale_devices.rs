//! Who gets the mails about devices with stale credentials, and how often.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{Addressees, Topic};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::state::Mail;
use crate::access::{Accounts, SYSTEM};

/// The maximum number of mails of one customer within a day.
const MAX_A_DAY: usize = 5;
/// The minimum time between two of these mails. A sensor reports each device once in that time.
const PAUSE: Duration = Duration::from_secs(3_600);
const DAY: Duration = Duration::from_secs(86_400);

/// For each customer, when its mails of the last day were queued.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct StaleDeviceMails(BTreeMap<String, Vec<Timestamp>>);

impl StaleDeviceMails {
    pub(super) fn record(&mut self, customer: &str, at: Timestamp) {
        for times in self.0.values_mut() {
            times.retain(|mailed| at.since(*mailed) < DAY);
        }
        self.0.retain(|_, times| !times.is_empty());
        self.0.entry(customer.to_owned()).or_default().push(at);
    }

    fn of(&self, customer: &str) -> &[Timestamp] {
        self.0.get(customer).map_or(&[], Vec::as_slice)
    }
}

impl Mail {
    /// When the last mail about a customer's stale devices was queued.
    pub(crate) fn stale_devices_mailed_at(&self, customer: &str) -> Timestamp {
        self.stale_device_mails
            .of(customer)
            .last()
            .copied()
            .unwrap_or_default()
    }

    /// Who gets a mail about stale devices: the customer's users who chose any mails, or else the
    /// administrators. `None` if no mail is due.
    pub(crate) fn addressees_of_stale_devices(
        &self,
        accounts: &Accounts,
        topic: &Topic,
        now: Timestamp,
    ) -> Option<Addressees> {
        let Topic::StaleDevices { customer, since } = topic else {
            return None;
        };
        let last_mailed_at = self.stale_devices_mailed_at(customer);
        let mails_today = self
            .stale_device_mails
            .of(customer)
            .iter()
            .filter(|mailed| now.since(**mailed) < DAY)
            .count();
        let is_known = customer == SYSTEM || accounts.has_customer(customer);
        if !(self.is_notifying()
            && is_known
            && last_mailed_at <= *since
            && now.since(last_mailed_at) >= PAUSE
            && mails_today < MAX_A_DAY)
        {
            return None;
        }
        let subscribers = self.subscribers(
            accounts,
            customer,
            |choice| choice.each_attack || choice.daily_summary,
            now,
        );
        subscribers.or_else(|| self.administrators(accounts))
    }
}
