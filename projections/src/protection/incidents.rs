//! Incidents: which events of the log need an administrator's attention.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{
    AddressDenied, AttackEvent, DenyReason, DenylistEvent, EnforcementMode, Event, HostEvent,
    HostInactive, HostSwitched, NoteKind, NoteObserved, ProtectionTested, Rule, Sanction,
    SpoolDropped, TestOutcome,
};
use log_format::ids::HostId;

/// The kinds of incidents. Names keep their meaning: programs receive them from webhooks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IncidentKind {
    /// A host has not answered.
    HostInactive,
    /// An inactive host answers again.
    HostActive,
    /// Blocks do not reach the kernel of a host.
    FirewallFailing,
    /// An order at the shell of a host stopped all blocking.
    HostOpened,
    /// A request of a self-test got through although the host should have dropped it.
    Unprotected,
    /// An attack seems to use an address as a forged source.
    SpoofSuspected,
    /// Many sources attack one telephone system together.
    TargetUnderAttack,
    /// An account calls countries that it never called before.
    AccountFraud,
    /// An address was blocked permanently after too many blocks.
    BlockedForGood,
    /// A host lost attacks that it had seen without a leader.
    ObservationsLost,
}

impl IncidentKind {
    /// Every kind.
    pub const ALL: [Self; 10] = [
        Self::HostInactive,
        Self::HostActive,
        Self::FirewallFailing,
        Self::HostOpened,
        Self::Unprotected,
        Self::SpoofSuspected,
        Self::TargetUnderAttack,
        Self::AccountFraud,
        Self::BlockedForGood,
        Self::ObservationsLost,
    ];

    /// The name in webhooks.
    pub const fn name(self) -> &'static str {
        match self {
            Self::HostInactive => "host-inactive",
            Self::HostActive => "host-active",
            Self::FirewallFailing => "firewall-failing",
            Self::HostOpened => "host-opened",
            Self::Unprotected => "unprotected",
            Self::SpoofSuspected => "spoof-suspected",
            Self::TargetUnderAttack => "target-under-attack",
            Self::AccountFraud => "account-fraud",
            Self::BlockedForGood => "blocked-for-good",
            Self::ObservationsLost => "observations-lost",
        }
    }
}

/// An event that needs attention.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Incident {
    pub kind: IncidentKind,
    /// The name of the affected host.
    pub host: Option<String>,
    /// The affected address or network.
    pub address: Option<IpNet>,
    /// A sentence that describes the incident.
    pub text: String,
}

/// The incident for an event, if the event needs attention. `name_of` returns the names of hosts.
pub fn incident(event: &Event, name_of: &dyn Fn(HostId) -> String) -> Option<Incident> {
    let host_incident = |kind, host, text: &dyn Fn(&str) -> String| {
        let name = name_of(host);
        Some(Incident {
            kind,
            address: None,
            text: text(&name),
            host: Some(name),
        })
    };
    match event {
        Event::Host(HostEvent::Inactive(HostInactive { host, last_heard })) => {
            host_incident(IncidentKind::HostInactive, *host, &|name| {
                format!("{name} has not answered since {last_heard}")
            })
        }
        Event::Host(HostEvent::Active(event)) => {
            host_incident(IncidentKind::HostActive, event.host, &|name| {
                format!("{name} answers again")
            })
        }
        Event::Host(HostEvent::SpoolDropped(SpoolDropped {
            host,
            count,
            from: _,
            to: _,
        })) => {
            let text = |name: &str| format!("{name} lost {count} stored observations of attacks");
            host_incident(IncidentKind::ObservationsLost, *host, &text)
        }
        Event::Host(HostEvent::Switched(HostSwitched {
            host,
            mode: EnforcementMode::Watch,
            by: _,
            note,
        })) => {
            let text = |name: &str| {
                format!(
                    "an order at the shell of {name} stopped all blocking: {}",
                    note.visible()
                )
            };
            host_incident(IncidentKind::HostOpened, *host, &text)
        }
        Event::Host(HostEvent::ProtectionTested(tested)) => unprotected_incident(tested, name_of),
        Event::Host(
            HostEvent::Enrolled(_)
            | HostEvent::Removed(_)
            | HostEvent::KeyAnnounced(_)
            | HostEvent::VersionsReported(_)
            | HostEvent::Renumbered(_)
            | HostEvent::Switched(_)
            | HostEvent::ModeSet(_),
        ) => None,
        Event::Attack(AttackEvent::Noted(noted)) => incident_of_note(noted),
        Event::Denylist(DenylistEvent::AddressDenied(AddressDenied {
            network,
            reason: DenyReason::Threshold { blocks, last: _ },
            until: _,
        })) => {
            let is_address = network.prefix_len() == network.max_prefix_len();
            let network_text = if is_address {
                network.addr().to_string()
            } else {
                network.to_string()
            };
            let text = format!("{network_text} is blocked permanently after {blocks} blocks");
            Some(Incident {
                kind: IncidentKind::BlockedForGood,
                host: None,
                address: Some(*network),
                text,
            })
        }
        // Changes by administrators need no notice, and attacks come by the thousand.
        Event::Attack(
            AttackEvent::Observed(_)
            | AttackEvent::AuthFailuresCounted(_)
            | AttackEvent::KnownSourcesSeen(_)
            | AttackEvent::PhonesSpared(_),
        ) => None,
        Event::Denylist(_)
        | Event::Settings(_)
        | Event::Membership(_)
        | Event::Chapter(_)
        | Event::Access(_)
        | Event::Account(_)
        | Event::Mail(_)
        | Event::Feed(_)
        | Event::License(_)
        | Event::Compute(_)
        | Event::Erased(_) => None,
    }
}

/// Whether a sensor saw password guessing and asked for no block. Unless the source is exempt, that
/// means that phones work from its address, and that no block could spare them.
pub(crate) const fn is_unblocked_guessing(rule: Rule, sanction: Sanction) -> bool {
    matches!(sanction, Sanction::Observe)
        && matches!(
            rule,
            Rule::BadRegistrations | Rule::SlowGuessing | Rule::VerySlowGuessing
        )
}

/// Whether a note reports toll fraud.
pub(crate) const fn is_account_fraud(noted: &NoteObserved) -> bool {
    matches!(
        (noted.kind, noted.rule),
        (NoteKind::RuleObserved, Some(Rule::AccountFraud))
    )
}

/// Describes the calls of a note about toll fraud. A sensor of version 0.2.0 puts a SIP message
/// into `line` instead of a description.
pub(crate) fn fraud_calls(noted: &NoteObserved) -> String {
    let described = Some(noted.line.visible())
        .filter(|line| line.starts_with(&format!("{} call", noted.count)));
    described.unwrap_or_else(|| format!("{} calls to countries that are new to it", noted.count))
}

/// Describes who has made the calls of a note about toll fraud.
pub(crate) fn fraud_origin(
    NoteObserved {
        source,
        victim,
        account,
        ..
    }: &NoteObserved,
) -> String {
    match (source == victim, account.is_empty()) {
        (true, _) => "the system itself".to_owned(),
        (false, true) => format!("calls from {source} that the system has forwarded"),
        (false, false) => format!("the account {} at {source}", account.visible()),
    }
}

/// The incident for a sensor's note that an administrator must act on. Most notes need no action.
fn incident_of_note(noted: &NoteObserved) -> Option<Incident> {
    let NoteObserved {
        kind,
        source,
        victim,
        rule,
        ..
    } = noted;
    let address_incident = |kind, address: &IpAddr, text| {
        Some(Incident {
            kind,
            host: None,
            address: Some(IpNet::from(*address)),
            text,
        })
    };
    if *kind == NoteKind::SpoofSuspected {
        let text = format!(
            "packets with the forged source {source} attack {victim}; {source} is not blocked"
        );
        return address_incident(IncidentKind::SpoofSuspected, source, text);
    }
    if *kind == NoteKind::TargetUnderAttack {
        let rule = rule.map_or("many sources", Rule::name);
        return address_incident(
            IncidentKind::TargetUnderAttack,
            victim,
            format!("{victim} is under attack from many addresses: {rule}"),
        );
    }
    if is_account_fraud(noted) {
        let text = format!(
            "{victim}: {}; begun by {}",
            fraud_calls(noted),
            fraud_origin(noted)
        );
        return address_incident(IncidentKind::AccountFraud, source, text);
    }
    None
}

/// The incident for a telephone system that answered a request that its host should have dropped.
fn unprotected_incident(
    tested: &ProtectionTested,
    name_of: &dyn Fn(HostId) -> String,
) -> Option<Incident> {
    let ProtectionTested {
        host,
        tester: _,
        system,
        outcome,
        detail,
    } = tested;
    let name = name_of(*host);
    (*outcome == TestOutcome::Unprotected).then(|| Incident {
        kind: IncidentKind::Unprotected,
        text: format!("{name} does not protect {system}: {}", detail.visible()),
        host: Some(name),
        address: Some(IpNet::from(system.ip())),
    })
}
