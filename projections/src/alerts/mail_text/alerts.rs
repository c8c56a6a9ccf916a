//! The mail about alerts that have begun or ended.

use log_format::event::{Alert, ComputeEvent, Event, MailEvent, SubjectKind};
use log_format::time::{Timestamp, format_seconds};

use super::layout::RenderedMail;
use super::{Writer, visible};
use crate::alerts::affected::{Affected, affected_servers, headline};
use crate::alerts::alert_sentence;
use crate::alerts::hosting::Hosting;
use crate::common::AlertKind;
use crate::failover::FailoverOutcome;

/// The maximum number of alerts that a mail describes in full.
const MAX_ALERTS_IN_A_MAIL: usize = 30;
/// The maximum number of servers in a mail's table.
const MAX_ROWS: usize = 40;

impl Writer<'_> {
    /// The mail about the alerts of an event; `None` for other events.
    pub(super) fn alerts_mail(&self, event: &Event, at: Timestamp) -> Option<RenderedMail> {
        let (alerts, is_over) = alerts_in(event)?;
        self.alerts(alerts, is_over, at)
    }

    /// The mail about the alerts of an event for a customer. It names no server of another
    /// customer, and omits advice that is meant for the provider.
    pub(super) fn alerts_for_customer(
        &self,
        event: &Event,
        customer: &str,
        at: Timestamp,
    ) -> Option<RenderedMail> {
        if let Event::Compute(event) = event {
            let ComputeEvent::OutageEnded(ended) = &**event else {
                return None;
            };
            return Some(self.server_back_mail(ended, at));
        }
        let (alerts, is_over) = alerts_in(event)?;
        let customer_alerts = alerts.iter().cloned().filter_map(|mut alert| {
            alert.servers.retain(|server| server.customer == customer);
            (!alert.servers.is_empty()).then_some(alert)
        });
        let (of_servers, of_hosts): (Vec<_>, Vec<_>) =
            customer_alerts.partition(|alert| alert.subject.kind == SubjectKind::Server);
        let outages = self.views.compute.servers().outages();
        let is_down = |alert: &&Alert| {
            alert
                .servers
                .iter()
                .any(|subject| outages.open_of(subject.id).is_some())
        };
        let fallback = if of_servers.is_empty() {
            of_hosts.first()
        } else {
            None
        };
        match of_hosts.iter().find(is_down).or(fallback) {
            Some(alert) if !is_over => {
                self.servers_down_mail(&Vec::from_iter(&alert.servers), alert.since, at)
            }
            Some(_) | None => self.alerts(&of_servers, is_over, at),
        }
    }

    /// The mail about alerts. The most severe one gives the mail its subject, and the others follow
    /// it.
    pub fn alerts(&self, alerts: &[Alert], is_over: bool, at: Timestamp) -> Option<RenderedMail> {
        let mut alerts = Vec::from_iter(alerts);
        alerts.sort_by_key(|alert| AlertKind::sort_key(alert));
        let (first, others) = alerts.split_first()?;
        let alert_text = |alert: &Alert| {
            let sentence = visible_line(&alert_sentence(alert, |_| true));
            if is_over {
                format!("This is over: {sentence}.")
            } else {
                format!("{sentence}.")
            }
        };
        // A sentence would name each server twice, so an alert with failover outcomes has a table
        // instead.
        let rows = affected_servers(Hosting::new(self.views, at), first, !is_over);
        let has_outcomes = rows.iter().any(|row| row.outcome.is_some());
        let lead = if has_outcomes {
            format!("{}.", visible_line(&headline(first, &rows)))
        } else {
            alert_text(first)
        };
        let mut mail = self.new_mail(&title(first, is_over), at, lead);
        if has_outcomes {
            mail = self.with_table(mail, first, &rows, at);
        }
        if let Some(detail) = subject_detail(first, others.len()) {
            mail = mail.with_subject_detail(&detail);
        }
        let is_about_server = first.subject.kind == SubjectKind::Server;
        let customer = if is_about_server {
            first.servers.first()
        } else {
            None
        };
        mail = mail
            .fact(
                "Customer",
                customer
                    .map(|server| visible(&server.customer))
                    .unwrap_or_default(),
            )
            .fact(
                "Host",
                first
                    .host
                    .map(|host| self.host_name(host))
                    .unwrap_or_default(),
            )
            .fact("Since", self.calendar.describe(first.since))
            .fact(
                "What to do",
                if is_over {
                    String::new()
                } else {
                    visible_line(&first.remedy)
                },
            )
            .fact(
                "Alert",
                format!(
                    "{} ({}, {})",
                    visible(&first.id),
                    visible(&first.kind),
                    first.severity.name()
                ),
            );
        for alert in others.iter().take(MAX_ALERTS_IN_A_MAIL) {
            let rows = affected_servers(Hosting::new(self.views, at), alert, !is_over);
            let is_in_table = has_outcomes
                && alert.host == first.host
                && rows.iter().any(|row| row.outcome.is_some());
            mail = mail.note(if is_in_table {
                format!("{}.", visible_line(&headline(alert, &[])))
            } else {
                alert_text(alert)
            });
        }
        if let more @ 1.. = others.len().saturating_sub(MAX_ALERTS_IN_A_MAIL) {
            mail = mail.note(format!("`palisade alerts --all` shows {more} more."));
        }
        Some(mail.link("Open the console", self.url(&page_of(first))))
    }

    fn with_table(
        &self,
        mail: RenderedMail,
        alert: &Alert,
        rows: &[Affected<'_>],
        at: Timestamp,
    ) -> RenderedMail {
        let hosting = Hosting::new(self.views, at);
        let cells = |row: &Affected<'_>| {
            [
                visible(&row.server.name),
                visible(&row.server.customer),
                row.outcome
                    .map_or("is deleted", |outcome| outcome.describe(1))
                    .to_owned(),
                row.outcome
                    .and_then(FailoverOutcome::target)
                    .map(|host| self.host_name(host))
                    .unwrap_or_default(),
                row.point_age
                    .map(|age| format_seconds(age.as_secs()))
                    .unwrap_or_default(),
            ]
        };
        let header_row =
            ["Server", "Customer", "State", "To", "Age of recovery point"].map(str::to_owned);
        let mut mail = mail.table(
            [header_row]
                .into_iter()
                .chain(rows.iter().take(MAX_ROWS).map(cells))
                .collect(),
        );
        if let more @ 1.. = rows.len().saturating_sub(MAX_ROWS) {
            mail = mail.note(format!("`palisade alerts` shows {more} more servers."));
        }
        let holds = rows.iter().filter_map(|row| {
            Some((
                row.server,
                hosting.hold_text(
                    hosting.compute.inventory().server(row.server.id)?,
                    row.hold?,
                ),
            ))
        });
        for (server, why) in holds.take(MAX_ROWS) {
            mail = mail.note(format!(
                "{} does not fail over: {}.",
                visible(&server.name),
                visible_line(&why)
            ));
        }
        mail.fact(
            "Details",
            alert
                .text
                .split_once("; ")
                .map(|(_, more)| visible_line(more))
                .unwrap_or_default(),
        )
    }
}

/// The alerts of an event, and whether they are over.
fn alerts_in(event: &Event) -> Option<(&[Alert], bool)> {
    let Event::Mail(event) = event else {
        return None;
    };
    if let MailEvent::AlertsRaised(raised) = &**event {
        Some((&raised.alerts, false))
    } else if let MailEvent::AlertsEnded(ended) = &**event {
        Some((&ended.alerts, true))
    } else {
        None
    }
}

/// The title of an alert's mail. Mail filters match the titles of the mails about failed copies, so
/// the mails about the end of those alerts have different titles.
fn title(alert: &Alert, is_over: bool) -> String {
    let kind = AlertKind::of(alert);
    let title = kind.map_or("Alert", AlertKind::title);
    match is_over {
        false => title.to_owned(),
        true if kind == Some(AlertKind::RunFailed) => "Replication Recovered".to_owned(),
        true if kind == Some(AlertKind::SlowLink) => {
            "Replication Transfer Rate Recovered".to_owned()
        }
        true => format!("[Resolved] {title}"),
    }
}

/// The name of the alert's subject, if it is one word, and how many alerts follow.
fn subject_detail(alert: &Alert, other_count: usize) -> Option<String> {
    let name = &alert.subject.name;
    let is_word = name.len() <= 64
        && name
            .bytes()
            .all(|sign| sign.is_ascii_alphanumeric() || b"-_".contains(&sign));
    let name = (is_word && alert.subject.kind != SubjectKind::Cluster).then(|| name.clone());
    match (name, other_count) {
        (name, 0) => name,
        (Some(name), _) => Some(format!("{name} and {other_count} more")),
        (None, _) => Some(format!("1 of {} alerts", other_count + 1)),
    }
}

fn page_of(alert: &Alert) -> String {
    match (alert.subject.kind, alert.servers.first()) {
        (SubjectKind::Server, Some(server)) => format!("/servers/{}", server.id),
        (SubjectKind::Pool, _) => "/storage".to_owned(),
        (SubjectKind::Schedule, _) if alert.subject.id.starts_with("backup/") => {
            "/backups".to_owned()
        }
        (SubjectKind::Schedule, _) => "/replication".to_owned(),
        _ => "/".to_owned(),
    }
}

/// A text of any length on one line, with its control characters made visible.
fn visible_line(text: &str) -> String {
    text.split_inclusive(|_| true).map(visible).collect()
}
