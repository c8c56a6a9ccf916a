//! The alerts about possible toll fraud, about the calls that were stopped because of it, and about
//! dialled numbers that cannot be read. Alerts stay in the log permanently, so these name no
//! account and no caller.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use log_format::event::{Alert, NoteObserved, SubjectKind};
use log_format::time::Timestamp;

use super::incidents::{fraud_calls, fraud_origin, is_account_fraud};
use super::views::notes::NoteLog;
use super::views::settings::SettingsView;
use crate::common::{AlertKind, FRAUD_ALERT_DURATION};
use crate::inventory::{AlertContext, AlertTarget, Endpoints, Findings, Server};
use crate::servers::{Servers, TollGap};

/// The maximum number of systems with this alert. Those with the newest calls are kept.
const MAX_SYSTEMS: usize = 256;
const FOLLOW_UP_ADVICE: &str = "change the password or close the hole, and tell the carrier";

/// What the alerts about toll fraud are made of.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FraudFacts<'a> {
    pub(crate) servers: Servers<'a>,
    pub(crate) notes: &'a NoteLog,
    pub(crate) endpoints: &'a Endpoints,
    pub(crate) settings: &'a SettingsView,
}

/// The sensors' notes about toll fraud from the last day, the newest first.
fn recent_fraud_notes(
    notes: &NoteLog,
    now: Timestamp,
) -> impl Iterator<Item = (Timestamp, &NoteObserved)> {
    let recent = notes
        .newest_first(now)
        .take_while(move |row| now.since(row.at) < FRAUD_ALERT_DURATION);
    recent
        .filter(|row| is_account_fraud(&row.noted))
        .map(|row| (row.at, &row.noted))
}

/// Whether fraud at the system with these addresses has come from this source.
pub fn is_fraud_source(notes: &NoteLog, source: IpAddr, system: &[IpAddr], now: Timestamp) -> bool {
    recent_fraud_notes(notes, now)
        .any(|(_, note)| note.source == source && system.contains(&note.victim))
}

/// A sentence on the origin of the calls, to append to an open alert about toll fraud.
pub(crate) fn fraud_origin_text(
    context: AlertContext<'_>,
    facts: FraudFacts<'_>,
    alert: &Alert,
) -> Option<String> {
    (AlertKind::of(alert) == Some(AlertKind::TollFraud)).then_some(())?;
    let is_about_alert = |(at, note): &(_, &NoteObserved)| {
        alert_target_and_server(facts, *at, note)
            .0
            .id(AlertKind::TollFraud)
            == alert.id
    };
    recent_fraud_notes(facts.notes, context.now)
        .find(is_about_alert)
        .map(|(_, note)| format!("; begun by {}", fraud_origin(note)))
}

fn alert_target_and_server<'a>(
    facts: FraudFacts<'a>,
    at: Timestamp,
    note: &NoteObserved,
) -> (AlertTarget, Option<&'a Server>) {
    let victim = note.victim;
    let address = note.victim.to_string();
    // A later holder of the address has nothing to do with these calls.
    let has_same_holder = facts
        .servers
        .customers()
        .holder_of_address(victim)
        .is_none_or(|(_, since)| since <= at);
    let name = if has_same_holder {
        facts.endpoints.of(victim).map(|named| named.name.visible())
    } else {
        None
    };
    let system = || {
        AlertTarget::named(
            SubjectKind::System,
            &address,
            name.as_ref().unwrap_or(&address),
        )
    };
    let server = if has_same_holder {
        facts.servers.networks().server_sending_from(victim)
    } else {
        None
    };
    (server.map_or_else(system, AlertTarget::server), server)
}

pub(crate) fn find(context: AlertContext<'_>, facts: FraudFacts<'_>, findings: &mut Findings) {
    let mut victims = BTreeSet::new();
    let mut alerts = BTreeMap::new();
    let newest = recent_fraud_notes(facts.notes, context.now)
        .filter(|(_, note)| victims.insert(note.victim));
    for (at, note) in newest.take(MAX_SYSTEMS) {
        let (target, server) = alert_target_and_server(facts, at, note);
        let name = target.name();
        let outcome = server
            .map(|server| stopped_calls_text(facts, server))
            .unwrap_or_default();
        let text = format!("{name}: {}{outcome}", fraud_calls(note));
        let remedy = match server {
            Some(server) => fraud_remedy(facts, server, name),
            None => {
                format!(
                    "if the calls are not legitimate, end them at the system, {FOLLOW_UP_ADVICE}"
                )
            }
        };
        let alert = Alert {
            since: at,
            ..target.alert(AlertKind::TollFraud, &text, &remedy)
        };
        let is_allowed =
            server.is_some_and(|server| at <= facts.servers.toll_calls_allowed_at(server.id));
        if !is_allowed && !context.alerts.is_dismissed_since(&alert.id, at) {
            alerts.entry(alert.id.clone()).or_insert(alert);
        }
    }
    for server in context.inventory.servers().filter(|server| server.is_on) {
        let has_fraud_alert =
            |_: &Alert| alerts.contains_key(&AlertTarget::server(server).id(AlertKind::TollFraud));
        findings
            .found
            .extend(calls_stopped_alert(server).filter(|alert| !has_fraud_alert(alert)));
        findings
            .found
            .extend(numbers_unreadable_alert(facts, server));
    }
    findings.found.extend(alerts.into_values());
}

/// A sentence on which calls of a server are stopped, or why none are, to append to the alert.
fn stopped_calls_text(facts: FraudFacts<'_>, server: &Server) -> String {
    if server.profile.is_home_only() {
        return "; it may now make only domestic calls".to_owned();
    }
    match (
        server.profile.toll_stop(),
        facts.servers.toll_gap(server, facts.settings.current()),
    ) {
        (Some(stop), _) => format!("; calls to {stop} are stopped"),
        (None, Some(TollGap::NoHome)) => {
            "; nothing is stopped, since its home country is not known".to_owned()
        }
        (None, Some(gap)) => format!("; nothing is stopped, since {}", gap.reason()),
        (None, None) => String::new(),
    }
}

fn fraud_remedy(facts: FraudFacts<'_>, server: &Server, name: &str) -> String {
    let if_legitimate = format!("if the calls are legitimate, run `palisade calls allow {name}`");
    if server.profile.is_home_only() {
        return format!("{FOLLOW_UP_ADVICE}; only then let it call abroad again; {if_legitimate}");
    }
    let home = if facts.servers.home_country(server).is_some() {
        ""
    } else {
        " --home-country COUNTRY"
    };
    let restrict = format!("`palisade server set {name} --trunks home{home}`");
    if server.profile.toll_stop().is_some() {
        format!("{if_legitimate}; otherwise {FOLLOW_UP_ADVICE}; {restrict} stops all foreign calls")
    } else {
        format!(
            "run {restrict}, which still allows domestic and emergency calls; then {FOLLOW_UP_ADVICE}"
        )
    }
}

/// The alert about closed destinations. They stay closed after the alert about fraud has ended, and
/// must not be forgotten.
fn calls_stopped_alert(server: &Server) -> Option<Alert> {
    let stop = server.profile.toll_stop()?;
    let target = AlertTarget::server(server);
    let name = target.name();
    let text =
        format!("{name}: calls to {stop} are still stopped after a burst of suspicious calls");
    let remedy = format!(
        "run `palisade calls allow {name}` if they are legitimate, or else `palisade server set {name} --trunks on` once the hole is closed"
    );
    Some(target.alert(AlertKind::CallsStopped, &text, &remedy))
}

fn numbers_unreadable_alert(facts: FraudFacts<'_>, server: &Server) -> Option<Alert> {
    let dialling = facts
        .servers
        .dialling(server.id)
        .filter(|dialling| dialling.is_burst)?;
    let target = AlertTarget::server(server);
    let name = target.name();
    let text = format!(
        "{name}: the numbers of {} answered calls cannot be read, so they may be costly without being stopped",
        dialling.unreadable
    );
    let remedy = match facts.servers.home_country(server) {
        None => format!(
            "run `palisade server set {name} --home-country COUNTRY`, or `palisade calls fraud --home-country COUNTRY` for all servers"
        ),
        Some(home) => format!(
            "look at `palisade server calls {name}`; if they are legitimate, correct its home {home}, or run `palisade server set {name} --trunk-prefix PREFIX`"
        ),
    };
    Some(target.alert(AlertKind::NumbersUnreadable, &text, &remedy))
}
