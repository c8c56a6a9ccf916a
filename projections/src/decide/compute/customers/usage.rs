//! Each server's monthly usage, and the rule that records a host's daily report.
//!
//! A month closes when every host has recorded its last day, and two hours after its end at the
//! latest. A day that is reported later is counted in the first open month.

use log_format::event::{BillingZoneSet, Event, Privilege, UsageRecorded};

use crate::decide::compute::command::UsageReport;
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::Compute;
use crate::decide::compute::state::usage::{Month, UsageBook};
use crate::decide::{Calendar, Day, Refused};

impl Compute {
    pub const fn usage(&self) -> &UsageBook {
        &self.usage
    }
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn set_billing_zone(&self, time_zone: &str) -> Decided {
        self.rights.require(Privilege::CustomerEdit)?;
        self.require_all_customers()?;
        let advice = "is not a time zone; use a name such as Europe/Berlin";
        let name = Calendar::named(time_zone)
            .ok_or_else(|| Refused::invalid("time_zone", time_zone, advice))?
            .name();
        let is_new = name != self.compute.usage.calendar().name();
        Ok(Vec::from_iter(is_new.then(|| {
            BillingZoneSet {
                time_zone: name.to_owned(),
            }
            .into()
        })))
    }

    /// Records a host's day once, when it is over. Another host may report it only if that host
    /// does not answer.
    pub(in crate::decide::compute) fn record_usage(
        &self,
        report: UsageReport,
    ) -> Option<Vec<Event>> {
        let UsageReport {
            host,
            day,
            skipped,
            is_last,
            servers,
        } = report;
        let book = &self.compute.usage;
        let activity = self.model.host_is_active(host);
        let may_report = host == self.command.origin.host
            || (activity != Some(true) && self.model.knows_host(host));
        // Neither the leader's clock nor the reporter's may close a month by itself.
        let now = self.now.clock.min(self.command.observed_at);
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
