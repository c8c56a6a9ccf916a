//! The daily summary, and the message of a day without attacks.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;

use log_format::event::{AttackKind, Country, Sanction};
use log_format::time::Timestamp;

use super::Writer;
use super::attack::method;
use super::layout::RenderedMail;
use crate::common::{Calendar, Day, counted, country_name};
use crate::protection::{AttackFilter, AttackLog, AttackOrder};

/// The maximum number of rows in the mail's table. Gmail cuts a mail off at 102 kB.
const ROWS_SHOWN: usize = 100;
/// The maximum number of rows that are counted in memory; further attacks count only in the total.
const MAX_ROWS: usize = 500_000;

/// The key of a table row: attacker's address, attack method and victim's address.
pub(super) type Row = (IpAddr, AttackKind, IpAddr);

#[derive(Debug, Clone, Default)]
pub struct DayOfAttacks {
    pub(super) attacks: u64,
    /// The rows with the most blocks, each with the attacker's country and the number of blocks.
    pub(super) rows: Vec<(Row, (Option<Country>, u64))>,
    pub(super) rows_left_out: usize,
}

impl DayOfAttacks {
    /// Counts the attacks of a day. That reads all of them, so call it with a copy of the log and
    /// on a thread of its own.
    pub fn count(log: AttackLog, calendar: Calendar, day: Day) -> Self {
        Self::count_only(log, AttackFilter::default(), calendar, day)
    }

    /// Counts only the attacks of a day that match a filter.
    pub fn count_only(log: AttackLog, filter: AttackFilter, calendar: Calendar, day: Day) -> Self {
        let since = calendar.start_of(day);
        let until = calendar.start_of(day.next());
        let mut attacks = 0;
        let mut rows = BTreeMap::new();
        for row in log.into_rows(filter.within(Some(since), Some(until)), AttackOrder::Oldest) {
            attacks += 1;
            let key = (row.source, row.attack, row.victim);
            if rows.len() < MAX_ROWS || rows.contains_key(&key) {
                rows.entry(key).or_insert((row.country, 0)).1 +=
                    u64::from(Sanction::SoftBlock <= row.sanction);
            }
        }
        let mut rows = Vec::from_iter(rows);
        rows.sort_by_key(|(_, (_, blocks))| Reverse(*blocks));
        let rows_left_out = rows.len().saturating_sub(ROWS_SHOWN);
        rows.truncate(ROWS_SHOWN);
        Self {
            attacks,
            rows,
            rows_left_out,
        }
    }
}

impl Writer<'_> {
    /// The mail with the summary of a day, dated `at`.
    pub fn summary_mail(
        &self,
        day: Day,
        attacks_of_day: &DayOfAttacks,
        at: Timestamp,
    ) -> RenderedMail {
        let title = "Daily Attack Summary";
        let day_text = format!("{} ({})", day.describe(), self.calendar.name());
        let mail =
            if attacks_of_day.attacks == 0 {
                self.new_mail(title, at, format!("No attacks occurred on {day_text}."))
                    .with_subject_detail(&format!("no attacks on {day}"))
            } else {
                let attacks = counted(attacks_of_day.attacks, "attack");
                let headings =
                    ["Attacker IP", "Country", "Method", "Victim IP", "Blocks"].map(str::to_owned);
                let rows = attacks_of_day.rows.iter().map(
                    |((source, attack, victim), (country, blocks))| {
                        let country = country.map_or_else(|| "unknown".to_owned(), country_name);
                        [
                            source.to_string(),
                            country,
                            method(*attack),
                            victim.to_string(),
                            blocks.to_string(),
                        ]
                    },
                );
                self.new_mail(
                    title,
                    at,
                    format!("Palisade detected {attacks} on {day_text}."),
                )
                .with_subject_detail(&format!("{attacks} on {day}"))
                .table([headings].into_iter().chain(rows).collect())
            };
        let mail = match attacks_of_day.rows_left_out {
            0 => mail,
            more => mail.note(format!(
                "The attack log has {} more.",
                counted(more as u64, "row")
            )),
        };
        mail.link("Open the attack log of this day", self.url_of_day(day))
    }

    /// The URL of the console's attack log for a day. Its times have the zone's offset, so that it
    /// shows the local date.
    pub(super) fn url_of_day(&self, day: Day) -> String {
        let start = |day| {
            self.calendar
                .rfc3339(self.calendar.start_of(day))
                .replace('+', "%2B")
        };
        self.url(&format!(
            "/attacks?since={}&until={}",
            start(day),
            start(day.next())
        ))
    }
}
