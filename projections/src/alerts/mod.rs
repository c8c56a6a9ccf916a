//! Alerts. Hosts report facts, and this module makes alerts of them and of the log. It collects the
//! findings of each subject's `alerts`, and adds those that span subjects. The
//! [`readiness_report`] and the texts of mails are here too, since they draw on all subjects.
//!
//! ```text
//! log, pings ──────> findings ─────┐             ┌─> the log ─> mail, webhook
//!                                  ├─> Tracker ──┤
//! a host's facts ──> own_findings ─┘             └─> open ───> API, shell, console, metrics
//! ```
//! An alert *explains* another one if it names the cause, as a host that is down explains its
//! silent servers. An explained alert gets no messages of its own. A problem is *undecided* while a
//! host cannot judge it: its alert then neither begins nor ends. See [`Findings`].

mod affected;
mod cluster;
mod direct;
mod hosting;
mod hosts;
mod list;
mod mail_text;
mod own;
mod readiness;
pub mod readiness_report;
mod remotes;
mod servers;
mod tracker;

use std::collections::BTreeMap;

use log_format::event::{Alert, Subject, SubjectKind};
use log_format::ids::HostId;

use crate::access::SYSTEM;
use crate::model::ReadModels;

pub use affected::{Affected, affected_servers, headline};
pub use cluster::no_leader_alert;
pub use direct::{DirectAlerts, DirectFindings, DirectMessage, DirectOutbox};
pub use hosting::{Hosting, hosts_for_servers};
pub use list::{is_orphan, open_alerts, open_alerts_about, recorded_alerts, shared_findings};
pub use mail_text::examples::EXAMPLES;
pub use mail_text::layout::RenderedMail;
pub use mail_text::summary::DayOfAttacks;
pub use mail_text::{RenderContext, Writer};
pub use own::{
    FailingBackgroundTask, OffNetwork, OwnFacts, ServerCondition, ServerFacts, SystemFacts,
    off_network_cause, own_findings,
};
pub use tracker::{AlertChanges, Tracker};

/// The maximum number of servers that a sentence names.
const MAX_NAMED_SERVERS: usize = 12;

/// The only host that can see an alert's problem, and that therefore ends the alert. When a server
/// moves, its new host takes over its alerts.
fn responsible_host(views: &ReadModels, alert: &Alert) -> Option<HostId> {
    let is_about_server = alert.subject.kind == SubjectKind::Server;
    let server = if is_about_server {
        alert.servers.first()
    } else {
        None
    };
    match server {
        Some(server) => alert
            .reporter
            .and(views.compute.inventory().server(server.id))
            .map(|server| server.place.host),
        None => alert.reporter,
    }
}

/// An alert's text with its error and its servers. `may_see_customer` says which customers the
/// reader may see.
pub fn alert_sentence(alert: &Alert, may_see_customer: impl Fn(&str) -> bool) -> String {
    let mut sentence = alert.text.clone();
    let visible_servers = Vec::from_iter(
        alert
            .servers
            .iter()
            .filter(|server| may_see_customer(&server.customer)),
    );
    if !alert.error.is_empty() && visible_servers.len() == alert.servers.len() {
        sentence = format!("{sentence}: {}", alert.error);
    }
    if alert.subject.kind == SubjectKind::Server || visible_servers.is_empty() {
        return sentence;
    }
    format!(
        "{sentence}; this affects {}",
        servers_text(&visible_servers)
    )
}

/// Such as "3 servers of 2 customers: pbx1, pbx2 (acme), pbx3 (city-bank)".
fn servers_text(servers: &[&Subject]) -> String {
    let mut by_customer: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for server in servers {
        by_customer
            .entry(&server.customer)
            .or_default()
            .push(&server.name);
    }
    let mut names_left = MAX_NAMED_SERVERS;
    let mut groups = Vec::from_iter(by_customer.iter_mut().map_while(|(customer, names)| {
        names.sort_unstable();
        names.truncate(names_left);
        names_left -= names.len();
        (!names.is_empty()).then(|| format!("{} ({customer})", names.join(", ")))
    }));
    if servers.len() > MAX_NAMED_SERVERS {
        groups.push("and more".to_owned());
    }
    let counted =
        |count: usize, noun| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
    let at_least = if servers.len() == Alert::MAX_SERVERS {
        "at least "
    } else {
        ""
    };
    let customers = by_customer
        .keys()
        .filter(|customer| **customer != SYSTEM)
        .count();
    let of_customers = if customers == 0 {
        String::new()
    } else {
        format!(" of {}", counted(customers, "customer"))
    };
    format!(
        "{at_least}{}{of_customers}: {}",
        counted(servers.len(), "server"),
        groups.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use log_format::event::{AlertsRaised, Event};
    use log_format::ids::ServerId;

    use super::*;
    use crate::common::{AlertKind, count_fitting_in_event};
    use crate::inventory::alerts::truncate_text;
    use crate::inventory::{AlertTarget, with_error};

    fn dead_host(servers: impl Iterator<Item = (String, String)>) -> Alert {
        let subject = |(name, customer)| Subject {
            id: ServerId::new([1; 16]),
            name,
            customer,
        };
        let alert = AlertTarget::host(HostId::new(1), "h1").alert(
            AlertKind::HostInactive,
            "h1 is down",
            "",
        );
        Alert {
            servers: servers.map(subject).collect(),
            ..with_error(alert, "no route")
        }
    }

    #[test]
    fn a_sentence_names_only_the_servers_and_errors_that_its_reader_may_see() {
        let servers = [("b", "acme"), ("c", "bank"), ("a", "acme")];
        let alert = dead_host(
            servers
                .into_iter()
                .map(|(name, customer)| (name.into(), customer.into())),
        );
        let whole =
            "h1 is down: no route; this affects 3 servers of 2 customers: a, b (acme), c (bank)";
        assert_eq!(alert_sentence(&alert, |_| true), whole);
        let for_bank = "h1 is down; this affects 1 server of 1 customer: c (bank)";
        assert_eq!(
            alert_sentence(&alert, |customer| customer == "bank"),
            for_bank
        );
        assert_eq!(alert_sentence(&alert, |_| false), "h1 is down");
    }

    #[test]
    fn the_largest_alert_fits_into_an_event_and_has_a_short_sentence() {
        let servers =
            (0..Alert::MAX_SERVERS).map(|number| (format!("{number:031}"), "p".repeat(64)));
        let long = truncate_text(&"😀".repeat(10_000));
        let alert = Alert {
            error: long.clone(),
            remedy: long,
            ..dead_host(servers)
        };
        assert!(
            alert_sentence(
                &Alert {
                    error: String::new(),
                    ..alert.clone()
                },
                |_| true
            )
            .len()
                < 600
        );
        let mut alerts = vec![alert; 3];
        alerts.truncate(count_fitting_in_event(&alerts));
        assert_eq!(alerts.len(), 1);
        let event = Event::from(AlertsRaised {
            alerts,
            is_silenced: false,
        });
        assert!(log_format::codec::encode(&event).is_ok());
    }
}
