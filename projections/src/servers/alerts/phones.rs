//! The problems of a telephone system's phones, calls and trunks, each with the side at fault.

use std::time::Duration;

use log_format::event::PhonesBack;
use log_format::outcomes::{CarrierFailure, CarrierFault, Outcome, Outcomes};
use log_format::time::Timestamp;

use crate::common::AlertKind;
use crate::inventory::{AlertTarget, Findings};
use crate::mail::Alerts;

/// The maximum number of carriers that a sentence names.
const MAX_NAMED_CARRIERS: usize = 3;
/// The number of missing phones of one office that counts as a failure. A single one may be a
/// laptop that was shut in the meantime.
const MISSED_PHONES: u32 = 2;
/// How long phones may take to register again after the end of a block.
const RETURN_AFTER_BLOCK: Duration = Duration::from_secs(300);

/// The party whose fault keeps phones from working.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultySide {
    System,
    Carrier,
    /// An office with its phones.
    Office,
    /// One of Palisade's blocks or lists.
    Block,
}

impl FaultySide {
    /// The name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::System => "system",
            Self::Carrier => "carrier",
            Self::Office => "office",
            Self::Block => "block",
        }
    }
}

/// What a host has seen of a telephone system's phones and carriers.
#[derive(Debug, Clone, Default)]
pub struct PhoneFacts {
    /// The results of the system's registrations and calls.
    pub outcomes: Outcomes,
    /// Whether the kernel passes the packets of its phones.
    pub packets_pass: Outcome<()>,
    /// Whether the phones that were registered before the last start have returned in time.
    pub phones_back: Outcome<PhonesBack>,
}

impl PhoneFacts {
    /// Phones that Palisade has dropped need some minutes to register again. Until then their
    /// absence says nothing about their office.
    pub fn ignore_offices_gone_after_block(
        &mut self,
        target: &AlertTarget,
        log: &Alerts,
        now: Timestamp,
    ) {
        if self.outcomes.offices.failure().is_some() {
            let id = target.id(AlertKind::PhonesBlocked);
            let mut recent = log
                .ended()
                .rev()
                .take_while(|(_, at)| now.since(*at) < RETURN_AFTER_BLOCK);
            if log.get(&id).is_some() || recent.any(|(alert, _)| alert.id == id) {
                self.outcomes.offices = Outcome::Unknown;
            }
        }
    }

    /// Judges how many phones have returned. `uptime` is `None` if the server does not run.
    pub fn outcome_of_return(
        count: Option<&PhonesBack>,
        uptime: Option<Duration>,
    ) -> Outcome<PhonesBack> {
        let is_missed = |count: &&PhonesBack| {
            count
                .offices
                .iter()
                .any(|office| office.phones >= MISSED_PHONES)
                || count.missing() == count.phones
        };
        match (count.filter(is_missed), uptime) {
            (None, Some(_)) => Outcome::Works,
            (Some(count), Some(uptime)) if uptime >= PhonesBack::MAX_WAIT => {
                Outcome::Fails(count.clone())
            }
            (Some(_), _) | (None, None) => Outcome::Unknown,
        }
    }

    /// The sides at fault, without those whose problem follows from another's.
    pub fn sides_at_fault(&self) -> Vec<FaultySide> {
        let Outcomes {
            responses,
            registrations,
            calls,
            carriers,
            trunks,
            offices,
        } = &self.outcomes;
        let is_blocked = self.packets_pass.failure().is_some();
        // A blocked phone gets no response either, and a system relays its carrier's refusals.
        let is_unresponsive = responses.failure().is_some() && !is_blocked;
        let refuses_phones = is_unresponsive || registrations.failure().is_some();
        let has_other_cause =
            carriers.failure().or(trunks.failure()).is_some() || offices.failure().is_some();
        // No other problem makes a system refuse its carrier's calls.
        let fails_calls = calls
            .failure()
            .is_some_and(|status| !has_other_cause || matches!(status, 401 | 403 | 407 | 488));
        let sides = [
            (FaultySide::System, refuses_phones || fails_calls),
            (
                FaultySide::Carrier,
                carriers.failure().or(trunks.failure()).is_some() && !is_unresponsive,
            ),
            (
                FaultySide::Office,
                offices.failure().is_some() && !refuses_phones && !is_blocked,
            ),
            (FaultySide::Block, is_blocked),
        ];
        sides
            .into_iter()
            .filter_map(|(side, is_at_fault)| is_at_fault.then_some(side))
            .collect()
    }
}

/// A server or a named system.
#[derive(Clone, Copy)]
pub(crate) struct System<'a> {
    pub(crate) about: &'a AlertTarget,
    /// The hint in a remedy that says where the system's phones are listed.
    pub(crate) listing_hint: &'a str,
    /// The hint in a remedy that says where to investigate the system's own faults.
    pub(crate) advice: &'a str,
    /// Whether the system is out of service, which explains every other problem.
    pub(crate) is_out_of_service: bool,
}

pub(crate) fn find(system: System<'_>, facts: &PhoneFacts, findings: &mut Findings) {
    let System {
        about,
        listing_hint: listing,
        advice,
        is_out_of_service: is_out,
    } = system;
    let Outcomes {
        responses,
        registrations,
        calls,
        carriers,
        trunks,
        offices,
    } = &facts.outcomes;
    let name = about.name();
    let sides = facts.sides_at_fault();
    let mut add_finding = |kind, side, outcome: Outcome<String>, remedy: &str| match outcome {
        Outcome::Works => {}
        Outcome::Fails(text) if side == FaultySide::Block || (sides.contains(&side) && !is_out) => {
            findings.found.push(about.alert(kind, &text, remedy));
        }
        // A failure that another problem causes leaves this alert undecided, however long it lasts.
        Outcome::Fails(_) | Outcome::Unknown => drop(findings.undecided.insert(about.id(kind))),
    };
    let text = describe_failure(&facts.packets_pass, |()| {
        format!("{name}: an address from which its phones work is blocked")
    });
    let remedy = format!(
        "{listing}, and `palisade explain ADDRESS` says why; run `palisade unblock ADDRESS`, or take it off its list"
    );
    add_finding(AlertKind::PhonesBlocked, FaultySide::Block, text, &remedy);
    let text = describe_failure(responses, |()| format!("{name} does not answer its phones"));
    let text = if sides.contains(&FaultySide::Block) {
        Outcome::Unknown
    } else {
        text
    };
    add_finding(
        AlertKind::SystemSilent,
        FaultySide::System,
        text,
        &format!("check its own firewall, fail2ban and routes; {advice}"),
    );
    let text = describe_failure(registrations, |status| {
        format!("{name} refuses the registrations of its phones with {status}")
    });
    add_finding(
        AlertKind::RegistrationsFailing,
        FaultySide::System,
        text,
        &format!("check its database and its accounts; {advice}"),
    );
    let refusal = calls.failure().and_then(|status| cause_of_refusal(*status));
    let text = describe_failure(calls, |status| match refusal {
        Some((cause, _)) => {
            format!("{name} refuses the calls of a carrier with {status}; probably {cause}")
        }
        None => format!("{name} fails its calls with {status}"),
    });
    let remedy = refusal.map_or(
        "check its dial plan, its database and its disk",
        |(_, remedy)| remedy,
    );
    add_finding(
        AlertKind::CallsFailing,
        FaultySide::System,
        text,
        &format!("{remedy}; {advice}"),
    );
    let text = describe_failure(trunks, |failures| {
        format!(
            "{name}: a trunk does not register: {}",
            describe_carrier_failures(failures, "it")
        )
    });
    add_finding(
        AlertKind::TrunkUnregistered,
        FaultySide::Carrier,
        text,
        "check the trunk's account and password, or ask the carrier",
    );
    let text = describe_failure(carriers, |failures| {
        format!(
            "{name}: a carrier fails: {}",
            describe_carrier_failures(failures, "its calls")
        )
    });
    add_finding(
        AlertKind::CarrierFailing,
        FaultySide::Carrier,
        text,
        "check the credit and the account at the carrier, or ask there",
    );
    let text = describe_failure(offices, |offices_gone| match offices_gone.offices {
        1 => format!(
            "{name}: all {} phones of an office are gone",
            offices_gone.phones
        ),
        offices => format!(
            "{name}: all {} phones of {offices} offices are gone",
            offices_gone.phones
        ),
    });
    add_finding(
        AlertKind::PhonesGone,
        FaultySide::Office,
        text,
        &format!("{listing}; ask whether their office has power and internet"),
    );
    find_phones_not_back(system, facts, findings);
}

/// The most likely reason why a system refuses a carrier's calls with this status, and the remedy.
/// `None` for a general fault, which can also affect the calls of the system's phones.
const fn cause_of_refusal(status: u16) -> Option<(&'static str, &'static str)> {
    Some(match status {
        408 | 500..=599 => return None,
        401 | 407 => (
            "no trunk matches the carrier's address, so it asks for a password",
            "let the trunk match every address from which the carrier calls",
        ),
        403 => (
            "no trunk matches the carrier's address, or an access list denies it",
            "let the trunk and its access lists admit every address from which the carrier calls",
        ),
        404 | 410 | 484 | 485 | 604 => (
            "its dial plan lacks the number as the carrier writes it",
            "compare the called numbers in its list of calls with its inbound routes",
        ),
        415 | 488 | 606 => (
            "they have no codec or encryption in common",
            "compare the trunk's codecs and media encryption with the carrier's offer",
        ),
        _ => (
            "the trunk's settings do not suit the carrier",
            "read the messages of a refused call, and compare them with the trunk's settings",
        ),
    })
}

fn find_phones_not_back(
    System {
        about,
        listing_hint: listing,
        is_out_of_service: is_out,
        ..
    }: System<'_>,
    facts: &PhoneFacts,
    findings: &mut Findings,
) {
    match &facts.phones_back {
        Outcome::Works => {}
        // Any other problem with the system's phones gives a more specific alert.
        Outcome::Fails(count)
            if !is_out
                && facts
                    .sides_at_fault()
                    .iter()
                    .all(|side| *side == FaultySide::Carrier) =>
        {
            let text = format!("{}: since its start only {count}", about.name());
            let remedy =
                format!("{listing}; they come back when they register again, or are restarted");
            findings
                .found
                .push(about.alert(AlertKind::PhonesNotBack, &text, &remedy));
        }
        Outcome::Fails(_) | Outcome::Unknown => {
            _ = findings
                .undecided
                .insert(about.id(AlertKind::PhonesNotBack))
        }
    }
}

fn describe_failure<Failure>(
    outcome: &Outcome<Failure>,
    describe: impl Fn(&Failure) -> String,
) -> Outcome<String> {
    match outcome {
        Outcome::Unknown => Outcome::Unknown,
        Outcome::Works => Outcome::Works,
        Outcome::Fails(failure) => Outcome::Fails(describe(failure)),
    }
}

fn describe_carrier_failures(failures: &[CarrierFailure], refused: &str) -> String {
    let describe_one =
        |CarrierFailure { carrier, how }: &CarrierFailure| match (carrier.visible(), how) {
            (carrier, CarrierFault::Refuses(status)) => {
                format!("{carrier} refuses {refused} with {status}")
            }
            (carrier, CarrierFault::Silent) => format!("{carrier} does not answer"),
            (carrier, CarrierFault::Expired) => {
                format!("its registration at {carrier} has expired")
            }
        };
    let mut descriptions = Vec::from_iter(failures.iter().map(describe_one));
    descriptions.dedup();
    descriptions.truncate(MAX_NAMED_CARRIERS);
    descriptions.join(", ")
}
