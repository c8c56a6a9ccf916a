//! Alerts about persistently bad audio. Alerts stay in the log permanently, so these name no phone
//! number and no address.

use log_format::outcomes::{AudioOutcomes, Outcome};

use crate::common::AlertKind;
use crate::inventory::{AlertTarget, Findings};

pub(crate) fn find_server_alerts(
    target: &AlertTarget,
    outcomes: &AudioOutcomes,
    findings: &mut Findings,
) {
    let remedy = format!(
        "`palisade server calls {} --bad` has the calls and the evidence",
        target.name()
    );
    for (kind, outcome, side) in [
        (
            AlertKind::AudioServer,
            &outcomes.server,
            "the server or its host",
        ),
        (AlertKind::AudioCarrier, &outcomes.carriers, "a carrier"),
        (
            AlertKind::AudioOffice,
            &outcomes.offices,
            "the network of an office",
        ),
    ] {
        add_finding(target, kind, outcome, side, &remedy, findings);
    }
}

pub(crate) fn find_uplink_alert(
    target: &AlertTarget,
    outcome: &Outcome<u32>,
    findings: &mut Findings,
) {
    let remedy = "look at the host's interface, its switch and its provider; `palisade calls list --bad` has the calls";
    add_finding(
        target,
        AlertKind::AudioUplink,
        outcome,
        "its uplink",
        remedy,
        findings,
    );
}

fn add_finding(
    target: &AlertTarget,
    kind: AlertKind,
    outcome: &Outcome<u32>,
    side: &str,
    remedy: &str,
    findings: &mut Findings,
) {
    match outcome {
        Outcome::Works => {}
        Outcome::Unknown => drop(findings.undecided.insert(target.id(kind))),
        Outcome::Fails(calls) => {
            let text = format!(
                "{}: {calls} recent calls had bad audio because of {side}",
                target.name()
            );
            findings.found.push(target.alert(kind, &text, remedy));
        }
    }
}
