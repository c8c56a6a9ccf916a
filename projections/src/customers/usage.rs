//! Each server's monthly usage, and the rule that records a host's daily report.
//!
//! A month closes when every host has recorded its last day, and two hours after its end at the
//! latest. A day that is reported later is counted in the first open month.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use chrono::NaiveDate;
use log_format::event::{
    BillingZoneSet, Event, LOST_HOST, Privilege, ServerUsage, Subject, UsageRecorded,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Customers, Fold, Rules};
use crate::common::{Calendar, Day, Refused};
use crate::inventory::{Decided, UsageReport};

/// How long a month stays open after its end, for hosts that are late.
const CLOSES_AFTER: Duration = Duration::from_secs(2 * 3_600);

/// The most months that the state keeps. The log has all of them.
pub(crate) const MAX_MONTHS: usize = 37;

/// A month, counted from January of the year 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Month(pub u32);

impl fmt::Display for Month {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:04}-{:02}", self.0 / 12, self.0 % 12 + 1)
    }
}

/// How far a host's days are recorded in the log.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
struct Progress {
    /// The host's first day that is not recorded completely.
    next_day: u32,
    /// The day that is partly recorded, and the number of its servers so far.
    begun: Option<(u32, u32)>,
    pub(super) is_removed: bool,
}

/// A customer from its creation to its removal. A later one of the same name is another customer.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename = "Customer")]
pub struct CustomerUsage {
    /// A serial number over all customers ever created, from 1.
    pub id: u32,
    pub is_removed: bool,
    /// The servers that the customer has owned, each with the last known month of ownership.
    pub(crate) servers: BTreeMap<ServerId, Month>,
    /// The name under which the customer was last undeleted. The rows with this entry's name count
    /// for it.
    #[serde(default)]
    returned_as: Option<String>,
}

/// The recorded usage, by month, customer and server.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct UsageBook {
    pub(crate) months: BTreeMap<Month, BTreeMap<(String, ServerId), ServerUsage>>,
    hosts: BTreeMap<HostId, Progress>,
    /// The first month for which some host has a day left to record.
    first_unrecorded: Month,
    /// The customers who have had each name, the oldest first.
    pub(crate) customers: BTreeMap<String, Vec<CustomerUsage>>,
    last_customer: u32,
    /// The time zone of days and months; empty: UTC.
    pub(crate) time_zone: String,
}

impl Month {
    /// Reads a month such as `2027-01`.
    pub fn parse(text: &str) -> Option<Self> {
        Day::parse(&format!("{text}-01")).map(|day| Self(day.month()))
    }

    /// The month of a moment, in UTC.
    pub fn at(now: Timestamp) -> Self {
        Self(Calendar::UTC.day_of(now).month())
    }

    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// The month's first moment, in UTC.
    pub fn start(self) -> Timestamp {
        let date = i32::try_from(self.0 / 12)
            .ok()
            .and_then(|year| NaiveDate::from_ymd_opt(year, self.0 % 12 + 1, 1));
        let days = date.and_then(|date| u64::try_from(date.to_epoch_days()).ok());
        Timestamp::from_seconds(days.unwrap_or_default() * 86_400)
    }
}

impl UsageBook {
    /// The time zone in which days and months begin.
    pub fn calendar(&self) -> Calendar {
        if self.time_zone.is_empty() {
            return Calendar::UTC;
        }
        Calendar::named(&self.time_zone).unwrap_or(Calendar::UTC)
    }

    /// The month of a moment.
    pub fn month_at(&self, now: Timestamp) -> Month {
        Month(self.calendar().day_of(now).month())
    }

    /// The part of a span that lies within a month.
    pub fn part_in(&self, month: Month, from: Timestamp, until: Timestamp) -> Duration {
        let start = |month: Month| {
            self.calendar()
                .start_of(Calendar::UTC.day_of(month.start()))
        };
        until.min(start(month.next())).since(from.max(start(month)))
    }

    /// The first month that can still change.
    pub fn first_open_month(&self, now: Timestamp) -> Month {
        self.first_unrecorded
            .max(self.month_at(now.before(CLOSES_AFTER)))
    }

    /// The last customer who has had this name; `None` for the customer `system`.
    pub fn customer_named(&self, customer: &str) -> Option<&CustomerUsage> {
        self.customers.get(customer)?.last()
    }

    /// The customer who pays for a row of usage.
    pub fn customer_of(&self, row: &Subject) -> Option<&CustomerUsage> {
        self.payer_for(&row.customer, row.id)
    }

    pub(crate) fn payer_for(&self, customer: &str, server: ServerId) -> Option<&CustomerUsage> {
        let namesakes = self.customers.get(customer)?;
        namesakes
            .iter()
            .rfind(|customer| customer.servers.contains_key(&server))
            .or(namesakes.last())
    }

    /// Lets a customer that was just added continue the removed customer with this id.
    pub(super) fn continue_customer(&mut self, id: u32, customer: &str, at: Timestamp) {
        let mut servers = BTreeMap::new();
        for earlier in self
            .customers
            .values_mut()
            .flatten()
            .filter(|customer| customer.id == id)
        {
            earlier.returned_as = Some(customer.to_owned());
            // A host may record the customer's last day in the next month.
            servers.extend(
                earlier
                    .servers
                    .keys()
                    .map(|server| (*server, Month::at(at).next())),
            );
        }
        if let Some(added) = self
            .customers
            .get_mut(customer)
            .and_then(|namesakes| namesakes.last_mut())
        {
            added.id = id;
            added.servers = servers;
        }
    }

    pub(super) fn add_customer(&mut self, customer: &str) {
        self.last_customer = self.last_customer.saturating_add(1);
        let added = CustomerUsage {
            id: self.last_customer,
            is_removed: false,
            servers: BTreeMap::new(),
            returned_as: None,
        };
        self.customers
            .entry(customer.to_owned())
            .or_default()
            .push(added);
    }

    pub(super) fn remove_customer(&mut self, customer: &str) {
        for customer in self.customers.get_mut(customer).into_iter().flatten() {
            customer.is_removed = true;
        }
    }

    pub(crate) fn record_ownership(&mut self, customer: &str, server: ServerId, at: Timestamp) {
        if let Some(customer) = self
            .customers
            .get_mut(customer)
            .and_then(|namesakes| namesakes.last_mut())
        {
            customer.servers.insert(server, Month::at(at));
        }
    }

    /// Notes the owner of a lost cluster's server. A recovered cluster learns that only from the
    /// usage.
    fn record_lost_server_owner(&mut self, server: &Subject, month: Month) {
        let Some(namesakes) = self.customers.get_mut(&server.customer) else {
            return;
        };
        if namesakes
            .iter()
            .all(|customer| !customer.servers.contains_key(&server.id))
            && let Some(customer) = namesakes.last_mut()
        {
            customer.servers.insert(server.id, month);
        }
    }

    /// Drops the oldest month, and the servers and removed customers that only that month needed.
    fn forget_first_month(&mut self) {
        let Some((dropped_month, _)) = self.months.pop_first() else {
            return;
        };
        self.customers.retain(|_, namesakes| {
            for customer in namesakes.iter_mut() {
                customer
                    .servers
                    .retain(|_, last_month| dropped_month < *last_month);
            }
            namesakes.retain(|customer| !customer.is_removed || !customer.servers.is_empty());
            !namesakes.is_empty()
        });
    }

    /// The month for which a day would count if it were recorded now.
    pub fn month_for(&self, day: Day, now: Timestamp) -> Month {
        Month(day.month()).max(self.first_open_month(now))
    }

    /// A host's first day that is not completely recorded.
    pub fn next_day(&self, host: HostId) -> Day {
        Day(self
            .hosts
            .get(&host)
            .map_or(0, |progress| progress.next_day))
    }

    /// How many servers of a host's day are in the log, while further ones are to come.
    pub fn servers_recorded(&self, host: HostId, day: Day) -> u32 {
        let begun = self.hosts.get(&host).and_then(|progress| progress.begun);
        begun
            .filter(|(begun, _)| *begun == day.0)
            .map_or(0, |(_, servers)| servers)
    }

    /// The recorded usage of a month, with these further rows, in order of customer and name.
    pub fn month_with(
        &self,
        month: Month,
        extra_rows: impl Iterator<Item = ServerUsage>,
    ) -> Vec<ServerUsage> {
        let recorded = self
            .months
            .get(&month)
            .into_iter()
            .flat_map(BTreeMap::values)
            .cloned();
        let mut rows = BTreeMap::new();
        for mut row in recorded.chain(extra_rows) {
            if let Some(name) = self
                .customer_of(&row.subject)
                .and_then(|payer| payer.returned_as.as_ref())
            {
                row.subject.customer.clone_from(name);
            }
            merge_row(&mut rows, row);
        }
        let mut rows = Vec::from_iter(rows.into_values());
        rows.sort_by_cached_key(|ServerUsage { subject, .. }| {
            (
                subject.customer.clone(),
                self.customer_of(subject).map(|customer| customer.id),
                subject.name.clone(),
            )
        });
        rows
    }

    /// Whether the state has dropped this month for its age.
    pub fn has_forgotten(&self, month: Month) -> bool {
        self.months.len() >= MAX_MONTHS
            && self
                .months
                .first_key_value()
                .is_some_and(|(first, _)| month < *first)
    }

    /// Makes each month from now on wait for this host's usage.
    pub(crate) fn expect(&mut self, host: HostId) {
        self.hosts.entry(host).or_default();
    }

    pub(crate) fn forget_host(&mut self, host: HostId) {
        self.hosts
            .entry(host)
            .and_modify(|progress| progress.is_removed = true);
    }

    pub(crate) fn apply(
        &mut self,
        UsageRecorded {
            host,
            day,
            month,
            is_last,
            servers,
        }: &UsageRecorded,
    ) {
        let servers_before = self.servers_recorded(*host, Day(*day));
        let rows = self.months.entry(Month(*month)).or_default();
        for row in servers.iter() {
            merge_row(rows, row.clone());
        }
        for ServerUsage { subject, .. } in servers {
            if *host == LOST_HOST {
                self.record_lost_server_owner(subject, Month(*month));
            }
            let namesakes = self
                .customers
                .get_mut(&subject.customer)
                .into_iter()
                .flatten();
            let last_month = namesakes
                .rev()
                .find_map(|customer| customer.servers.get_mut(&subject.id));
            if let Some(last_month) = last_month {
                *last_month = Month(*month).max(*last_month);
            }
        }
        if self.months.len() > MAX_MONTHS {
            self.forget_first_month();
        }
        // No month waits for the hosts of a lost cluster.
        if *host == LOST_HOST {
            return;
        }
        let progress = self.hosts.entry(*host).or_default();
        progress.next_day = day.saturating_add((*is_last).into());
        progress.begun =
            (!is_last).then(|| (*day, servers_before.saturating_add(servers.len() as u32)));
        let awaited = self.hosts.values().filter(|progress| !progress.is_removed);
        let slowest = awaited
            .map(|progress| Month(Day(progress.next_day).month()))
            .min();
        self.first_unrecorded = self.first_unrecorded.max(slowest.unwrap_or_default());
    }
}

impl<'a> Customers<'a> {
    pub const fn usage(self) -> &'a UsageBook {
        &self.state.usage
    }
}

impl Fold<'_> {
    pub(crate) fn apply_usage_recorded(&mut self, recorded: &UsageRecorded) {
        self.state.usage.apply(recorded);
    }

    pub(crate) fn apply_billing_zone(&mut self, set: &BillingZoneSet) {
        set.time_zone.clone_into(&mut self.state.usage.time_zone);
    }
}

impl Rules<'_> {
    pub(crate) fn set_billing_zone(self, time_zone: &str) -> Decided {
        self.base.rights.require(Privilege::CustomerEdit)?;
        self.site_rules().require_all_customers()?;
        let advice = "is not a time zone; use a name such as Europe/Berlin";
        let name = Calendar::named(time_zone)
            .ok_or_else(|| Refused::invalid("time_zone", time_zone, advice))?
            .name();
        let is_new = name != self.customers().state.usage.calendar().name();
        Ok(Vec::from_iter(is_new.then(|| {
            BillingZoneSet {
                time_zone: name.to_owned(),
            }
            .into()
        })))
    }

    /// Records a host's day once, when it is over. Another host may report it only if that host
    /// does not answer.
    pub(crate) fn record_usage(self, report: UsageReport) -> Option<Vec<Event>> {
        let UsageReport {
            host,
            day,
            skipped,
            is_last,
            servers,
        } = report;
        let book = &self.customers().state.usage;
        let activity = self.base.hosts.is_active(host);
        let may_report = host == self.base.origin
            || (activity != Some(true) && self.base.hosts.state(host).is_some());
        // Neither the leader's clock nor the reporter's may close a month by itself.
        let now = self.base.now.clock.min(self.base.observed_at);
        let today = book.calendar().day_of(now);
        let is_over = Day(day) < today || (Day(day) == today && activity.is_none());
        let is_next =
            book.next_day(host) <= Day(day) && book.servers_recorded(host, Day(day)) == skipped;
        let Month(month) = book.month_for(Day(day), now);
        (may_report && is_over && is_next && servers.len() <= UsageRecorded::MAX_SERVERS).then(
            || {
                vec![
                    UsageRecorded {
                        host,
                        day,
                        month,
                        is_last,
                        servers,
                    }
                    .into(),
                ]
            },
        )
    }
}

fn merge_row(rows: &mut BTreeMap<(String, ServerId), ServerUsage>, row: ServerUsage) {
    let key = (row.subject.customer.clone(), row.subject.id);
    let sum = match rows.remove(&key) {
        Some(existing) if row.until < existing.until => ServerUsage {
            usage: existing.usage.combined_with(row.usage),
            ..existing
        },
        Some(existing) => ServerUsage {
            usage: existing.usage.combined_with(row.usage),
            ..row
        },
        None => row,
    };
    rows.insert(key, sum);
}
