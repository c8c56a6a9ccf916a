//! The alert about possible toll fraud. It is in the log for good, so it names no account and no
//! caller.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use log_format::event::{Alert, NoteObserved, SubjectKind};
use log_format::time::Timestamp;

use super::{About, AlertKind, Findings};
use crate::alert_kinds::FRAUD_LASTS;
use crate::decide::Vps;
use crate::incidents::{fraud_calls, fraud_origin, is_account_fraud};
use crate::read::{Hosting, ReadModels};

/// The most systems with this alert: those with the newest calls.
const MAX_SYSTEMS: usize = 256;
const AFTERWARDS: &str = "change the password or close the hole, and tell the carrier";

/// The notes about fraud of the last day, the newest first.
fn recent(views: &ReadModels, now: Timestamp) -> impl Iterator<Item = (Timestamp, &NoteObserved)> {
    let recent = views.notes.newest_first(now).take_while(move |row| now.since(row.at) < FRAUD_LASTS);
    recent.filter(|row| is_account_fraud(&row.noted)).map(|row| (row.at, &row.noted))
}

/// Whether fraud at the system with these addresses has come from this source.
pub fn is_thief(views: &ReadModels, source: IpAddr, system: &[IpAddr], now: Timestamp) -> bool {
    recent(views, now).any(|(_, noted)| noted.source == source && system.contains(&noted.victim))
}

/// Who has begun the calls of an open alert about toll fraud, for the end of its text.
pub fn origin_of_fraud(shown: Hosting<'_>, alert: &Alert) -> Option<String> {
    (AlertKind::of(alert) == Some(AlertKind::TollFraud)).then_some(())?;
    let is_its =
        |(at, noted): &(_, &NoteObserved)| subject(shown, *at, noted).0.id(AlertKind::TollFraud) == alert.id;
    recent(shown.views, shown.now)
        .find(is_its)
        .map(|(_, noted)| format!("; begun by {}", fraud_origin(noted)))
}

fn subject<'a>(shown: Hosting<'a>, at: Timestamp, noted: &NoteObserved) -> (About, Option<&'a Vps>) {
    let (victim, address) = (noted.victim, noted.victim.to_string());
    // A later holder of the address has nothing to do with these calls.
    let was_held = shown.compute.holder_of_address(victim).is_none_or(|(_, since)| since <= at);
    let name = shown.views.endpoints.of(victim).filter(|_| was_held).map(|named| named.name.visible());
    let system = || About::named(SubjectKind::System, &address, name.as_ref().unwrap_or(&address));
    let vps = shown.compute.sender_of(victim).filter(|_| was_held);
    (vps.map_or_else(system, About::server), vps)
}

pub(super) fn find(shown: Hosting<'_>, findings: &mut Findings) {
    let (mut victims, mut alerts) = (BTreeSet::new(), BTreeMap::new());
    let newest = recent(shown.views, shown.now).filter(|(_, noted)| victims.insert(noted.victim));
    for (at, noted) in newest.take(MAX_SYSTEMS) {
        let (about, vps) = subject(shown, at, noted);
        let (name, is_restricted) = (about.name(), vps.is_some_and(|vps| vps.profile.is_home_only()));
        let text = format!(
            "{name}: {}{}",
            fraud_calls(noted),
            if is_restricted { "; it may now make only domestic calls" } else { "" }
        );
        let remedy = match vps {
            Some(_) if is_restricted => format!("{AFTERWARDS}; only then let it call abroad again"),
            Some(vps) => {
                let home =
                    if shown.compute.home_country(vps).is_some() { "" } else { " --home-country COUNTRY" };
                format!(
                    "run `palisade server set {name} --trunks home{home}`, which still allows domestic and emergency calls; then {AFTERWARDS}"
                )
            }
            None => format!("if the calls are not legitimate, end them at the system, {AFTERWARDS}"),
        };
        let alert = Alert { since: at, ..about.alert(AlertKind::TollFraud, &text, &remedy) };
        if !shown.views.mail.alerts.is_dismissed_since(&alert.id, at) {
            alerts.entry(alert.id.clone()).or_insert(alert);
        }
    }
    findings.found.extend(alerts.into_values());
}
