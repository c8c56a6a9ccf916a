//! The alert about possible toll fraud. It is in the log for good, so it names no account and no
//! caller.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{Alert, SubjectKind};

use super::{About, AlertKind, Findings};
use crate::alert_kinds::FRAUD_LASTS;
use crate::incidents::is_account_fraud;
use crate::read::Hosting;

/// The most systems with this alert: those with the newest calls.
const MAX_SYSTEMS: usize = 256;
const REMEDY: &str = "ask the account's owner; if the calls are not theirs, change its password and tell the carrier. \
                      The mail about it names the account, and `palisade calls list` has the calls";

pub(super) fn find(Hosting { views, compute, now }: Hosting<'_>, findings: &mut Findings) {
    let recent = views.notes.newest_first(now).take_while(|row| now.since(row.at) < FRAUD_LASTS);
    let (mut victims, mut alerts) = (BTreeSet::new(), BTreeMap::new());
    let newest = recent.filter(|row| is_account_fraud(&row.noted) && victims.insert(row.noted.victim));
    for row in newest.take(MAX_SYSTEMS) {
        let (victim, address) = (row.noted.victim, row.noted.victim.to_string());
        // A later holder of the address has nothing to do with these calls.
        let was_held = compute.holder_of_address(victim).is_none_or(|(_, since)| since <= row.at);
        let name = views.endpoints.of(victim).filter(|_| was_held).map(|named| named.name.visible());
        let system = || About::named(SubjectKind::System, &address, name.as_ref().unwrap_or(&address));
        let about = compute.sender_of(victim).filter(|_| was_held).map_or_else(system, About::server);
        let text = format!(
            "{}: an account calls countries that it had never called; its password may be stolen",
            about.name()
        );
        let alert = Alert { since: row.at, ..about.alert(AlertKind::TollFraud, &text, REMEDY) };
        if !views.mail.alerts.is_dismissed_since(&alert.id, row.at) {
            alerts.insert(alert.id.clone(), alert);
        }
    }
    findings.found.extend(alerts.into_values());
}
