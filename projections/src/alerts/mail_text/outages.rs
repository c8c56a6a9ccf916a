//! The mails about outages: one for a customer whose server is down or back, and one for the
//! provider after the takeovers from a host.

use log_format::event::{OutageEnded, PhonesBack, ServerOutage, Subject};
use log_format::ids::TaskId;
use log_format::time::{Timestamp, format_seconds};

use super::layout::RenderedMail;
use super::{Writer, visible};
use crate::servers::OutageRecord;

/// The maximum number of servers in a table or a sentence.
const MAX_ROWS: usize = 40;

/// The period whose writes were lost in an outage, as text.
fn lost_writes_text(outage: &ServerOutage) -> Option<String> {
    outage
        .lost_since
        .map(|since| format_seconds(outage.from.since(since).as_secs()))
}

impl Writer<'_> {
    /// The mail to a customer whose servers are down and do not come back automatically.
    pub(super) fn servers_down_mail(
        &self,
        servers: &[&Subject],
        since: Timestamp,
        at: Timestamp,
    ) -> Option<RenderedMail> {
        let names = Vec::from_iter(
            servers
                .iter()
                .take(MAX_ROWS)
                .map(|server| visible(&server.name)),
        );
        let lead = format!(
            "The host that runs {} has not answered since {}, so your phones may not work.",
            names.join(", "),
            self.calendar.describe(since)
        );
        let mail = self
            .new_mail("Server Down", at, lead)
            .with_subject_detail(names.first()?);
        let mail = mail.note("If it is down, another mail will tell you when it is back.");
        Some(mail.link("Open the console", self.url("/servers")))
    }

    /// The mail to a customer whose server is back.
    pub(super) fn server_back_mail(&self, ended: &OutageEnded, at: Timestamp) -> RenderedMail {
        let OutageEnded {
            outage,
            until,
            calls_cut,
        } = ended;
        let [from, to] = [outage.from, *until].map(|time| self.calendar.describe(time));
        let name = visible(&outage.subject.name);
        let missing = outage.lost_since.map(|since| {
            format!(
                " Changes after {} are missing, such as new voicemails and settings.",
                self.calendar.describe(since)
            )
        });
        let lead = format!(
            "{name} was down from {from} to {to}, and works again.{}",
            missing.unwrap_or_default()
        );
        self.new_mail("Server Back", at, lead)
            .with_subject_detail(&name)
            .fact(
                "Down for",
                format_seconds(until.since(outage.from).as_secs().max(1)),
            )
            .fact("Because", outage.cause.describe())
            .fact(
                "Calls cut",
                calls_cut
                    .filter(|calls| *calls > 0)
                    .map(|calls| calls.to_string())
                    .unwrap_or_default(),
            )
            .link(
                "Open the console",
                self.url(&format!("/servers/{}", outage.subject.id)),
            )
    }

    /// The provider's mail about all servers that were taken over from the same host as this
    /// task's.
    pub(super) fn takeovers_mail(&self, task: TaskId, at: Timestamp) -> Option<RenderedMail> {
        let compute = &self.views.compute;
        let host = compute.inventory().task(task)?.at.host;
        let tasks = compute.servers().takeovers_from(host, at).into_iter();
        let records =
            Vec::from_iter(tasks.filter_map(|task| compute.servers().outages().of_task(task.id)));
        Some(self.render_takeovers(&self.host_name(host), records, at))
    }

    pub(super) fn render_takeovers(
        &self,
        host: &str,
        mut records: Vec<&OutageRecord>,
        at: Timestamp,
    ) -> RenderedMail {
        let missing_phones =
            |record: &OutageRecord| record.phones.as_ref().map_or(0, PhonesBack::missing);
        records.sort_by_key(|record| {
            (
                record.until.is_some(),
                missing_phones(record) == 0,
                &record.outage.subject.name,
            )
        });
        let back_count = records
            .iter()
            .filter(|record| record.until.is_some())
            .count();
        let longest = records
            .iter()
            .filter(|record| record.until.is_some())
            .map(|record| record.length(at))
            .max();
        let title = match (
            back_count == records.len(),
            records.iter().all(|record| missing_phones(record) == 0),
        ) {
            (false, _) => "Servers Still Down After Takeover",
            (true, false) => "Phones Missing After Takeover",
            (true, true) => "Servers Back After Takeover",
        };
        let longest = longest.map(|length| {
            format!(
                " The longest outage lasted {}.",
                format_seconds(length.as_secs())
            )
        });
        let servers = if records.len() == 1 {
            "server of"
        } else {
            "servers of"
        };
        let verb = if back_count == 1 { "is" } else { "are" };
        let lead = format!(
            "{back_count} of {} {servers} {host} {verb} back.{}",
            records.len(),
            longest.unwrap_or_default()
        );
        let cells = |record: &&OutageRecord| {
            [
                visible(&record.outage.subject.name),
                visible(&record.outage.subject.customer),
                record.until.map_or("still down".to_owned(), |_| {
                    format_seconds(record.length(at).as_secs())
                }),
                lost_writes_text(&record.outage).unwrap_or("none".to_owned()),
                record
                    .phones
                    .as_ref()
                    .map(|count| count.missing().to_string())
                    .unwrap_or_default(),
            ]
        };
        let header_row = [
            "Server",
            "Customer",
            "Down for",
            "Writes lost",
            "Phones missing",
        ]
        .map(str::to_owned);
        let rows = [header_row]
            .into_iter()
            .chain(records.iter().take(MAX_ROWS).map(cells))
            .collect();
        let mut mail = self.new_mail(title, at, lead).table(rows);
        for OutageRecord { outage, phones, .. } in records.iter().take(MAX_ROWS) {
            if let Some(count) = phones.as_ref().filter(|count| count.missing() > 0) {
                mail = mail.note(format!("{}: {count}.", visible(&outage.subject.name)));
            }
        }
        if records
            .iter()
            .filter_map(|record| record.phones.as_ref())
            .any(|count| count.unheard > 0)
        {
            mail = mail
                .note("Some phones on UDP have sent nothing yet. They still ring, since their servers have their registrations.");
        }
        if let more @ 1.. = records.len().saturating_sub(MAX_ROWS) {
            mail = mail.note(format!("`palisade outages` shows {more} more servers."));
        }
        mail.link("Open the console", self.url("/"))
    }
}
