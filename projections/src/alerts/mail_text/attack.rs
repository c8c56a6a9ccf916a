//! The mail about one attack.

use std::net::IpAddr;

use log_format::envelope::Envelope;
use log_format::event::{
    AddressBlocked, AttackEvent, AttackKind, AttackObserved, BlockReason, DenyReason,
    DenylistEvent, EnforcementMode, Event, Rule, Sanction, Scope, network_of,
};

use super::layout::RenderedMail;
use super::{Writer, visible};
use crate::common::{country_name, format_network};
use crate::inventory::Server;
use crate::protection::describe_attack;

pub(super) const RATE_LIMIT_NOTE: &str = "Many attacks arrive at once, so the next ones get no mail of their own for a \
    while. They are blocked all the same, and are in the attack log and the daily summary.";

/// The details that both an attack event and a block event carry.
#[derive(Clone, Copy)]
struct Facts {
    source: IpAddr,
    victim: IpAddr,
    attack: AttackKind,
    rule: Rule,
    count: u32,
}

impl Facts {
    fn of_block(source: IpAddr, reason: &BlockReason) -> Option<Self> {
        let BlockReason::Attack {
            rule,
            attack,
            count,
            victim,
            ..
        } = *reason
        else {
            return None;
        };
        Some(Self {
            source,
            victim,
            attack,
            rule,
            count,
        })
    }

    const fn of_attack(observed: &AttackObserved) -> Self {
        let AttackObserved {
            source,
            victim,
            attack,
            rule,
            count,
            ..
        } = *observed;
        Self {
            source,
            victim,
            attack,
            rule,
            count,
        }
    }
}

impl Writer<'_> {
    pub(super) fn attack_mail(&self, entry: &Envelope, cause: &Event) -> Option<RenderedMail> {
        let observed = entry.events.first().and_then(|first| {
            if let Event::Attack(AttackEvent::Observed(observed)) = &first.event {
                Some(observed)
            } else {
                None
            }
        });
        let (facts, [action, note]) =
            if let Event::Denylist(DenylistEvent::AddressBlocked(blocked)) = cause {
                (
                    Facts::of_block(blocked.source, &blocked.reason)?,
                    self.action_texts_for_block(blocked, entry),
                )
            } else if let Event::Denylist(DenylistEvent::AddressDenied(denied)) = cause
                && let DenyReason::Threshold { blocks, last } = &denied.reason
            {
                let action = format!(
                    "IP address {} is blocked permanently",
                    format_network(&denied.network)
                );
                let note =
                    format!("It had been blocked {blocks} times, and is on the denylist now");
                (
                    Facts::of_block(denied.network.addr(), last)?,
                    [action, note],
                )
            } else {
                (
                    Facts::of_attack(observed?),
                    action_texts_without_block(observed?),
                )
            };
        let Facts {
            source,
            victim,
            attack,
            rule,
            count,
        } = observed.map_or(facts, Facts::of_attack);
        let host_address = self
            .views
            .hosts
            .get(entry.origin.host)
            .and_then(|host| host.addresses.first());
        let host_address = host_address
            .map(|address| format!(" ({address})"))
            .unwrap_or_default();
        // A block for failures at several hosts has no single victim.
        let target = if victim.is_unspecified() {
            "several systems".to_owned()
        } else {
            victim.to_string()
        };
        let host = self.host_of(entry);
        let lead = format!(
            "Palisade{host_address} running on host {host} has detected an attack from {source} to {target}!"
        );
        let is_sip = !matches!(attack, AttackKind::Tftp | AttackKind::Dns);
        let title = if is_sip {
            "SIP Attack Notification"
        } else {
            "Attack Notification"
        };
        let mail = self
            .new_mail(title, entry.accepted_at, lead)
            .with_subject_detail(&format!("{source} to {target}"))
            .fact(
                "Attacker",
                self.views
                    .compute
                    .networks()
                    .server_sending_from(source)
                    .map(server_text)
                    .unwrap_or_default(),
            )
            .fact("Method", method(attack))
            .fact("Action", action)
            .fact("Action Note", note)
            .fact("Reason", format!("It {}", describe_attack(rule, count)))
            .fact(
                "Victim",
                self.views
                    .endpoints
                    .of(victim)
                    .map(|endpoint| endpoint.name.visible())
                    .unwrap_or_default(),
            )
            .fact(
                "Account",
                observed
                    .map(|observed_attack| observed_attack.account.visible())
                    .unwrap_or_default(),
            )
            .fact(
                "Country",
                observed
                    .and_then(|observed_attack| observed_attack.country)
                    .map(country_name)
                    .unwrap_or_default(),
            )
            .fact(
                "User Agent",
                observed
                    .map(|observed_attack| observed_attack.user_agent.visible())
                    .unwrap_or_default(),
            )
            .link(
                "Open the attack log of this day",
                self.url_of_day(self.calendar.day_of(entry.accepted_at)),
            );
        let is_watching =
            !self.is_dropping || self.views.settings.current().mode == EnforcementMode::Watch;
        let warning =
            "The cluster is in watch-only mode: the action is recorded, and no host drops packets.";
        Some(if is_watching {
            mail.note(warning)
        } else {
            mail
        })
    }

    /// The mail to a customer. It names no host, no other customer's server and no earlier attack.
    pub(super) fn attack_mail_for_customer(&self, entry: &Envelope) -> Option<RenderedMail> {
        let Event::Attack(AttackEvent::Observed(observed)) = &entry.events.first()?.event else {
            return None;
        };
        let Facts {
            source,
            victim,
            attack,
            rule,
            count,
        } = Facts::of_attack(observed);
        let action = entry.events.iter().find_map(|recorded| {
            if let Event::Denylist(DenylistEvent::AddressBlocked(blocked)) = &recorded.event {
                self.action_texts_for_block(blocked, entry)
                    .into_iter()
                    .next()
            } else if let Event::Denylist(DenylistEvent::AddressDenied(_)) = &recorded.event {
                Some(format!(
                    "IP address {source} is blocked permanently; only your provider can end that"
                ))
            } else {
                let is_blocked_again =
                    recorded.event.kind() == log_format::event::Kind::UnblockEnded;
                is_blocked_again
                    .then(|| format!("IP address {source} was unblocked, and is blocked again"))
            }
        });
        let [without_block, _] = action_texts_without_block(observed);
        let lead = format!(
            "Palisade has detected an attack from {source} on your telephone system {victim}."
        );
        let mail = self
            .new_mail("SIP Attack Notification", entry.accepted_at, lead)
            .with_subject_detail(&format!("{source} to {victim}"))
            .fact("Method", method(attack))
            .fact("Action", action.unwrap_or(without_block))
            .fact("Reason", format!("It {}", describe_attack(rule, count)))
            .fact("Account", observed.account.visible())
            .fact(
                "Country",
                observed.country.map(country_name).unwrap_or_default(),
            )
            .fact("User Agent", observed.user_agent.visible());
        Some(mail.link(
            "If this is your office, unblock it",
            self.url("/protection"),
        ))
    }

    /// The texts "Action" and "Action Note" for a block.
    fn action_texts_for_block(&self, blocked: &AddressBlocked, entry: &Envelope) -> [String; 2] {
        let AddressBlocked {
            source,
            scope,
            sanction,
            until,
            block_count,
            ..
        } = *blocked;
        let subject = match scope {
            Scope::Address => format!("IP address {source}"),
            Scope::AroundPhones if source.is_ipv4() => format!("IP address {source}"),
            Scope::AddressPort(port) | Scope::PortAtSystem(port) => {
                format!("Port {port} of IP address {source}")
            }
            Scope::Prefix(_) | Scope::AroundPhones => {
                format!("Network {}", network_of(source, scope))
            }
        };
        let seconds = until.since(entry.accepted_at).as_secs();
        if let BlockReason::Attack { victim, .. } = blocked.reason
            && scope.is_at_system()
        {
            let except = if scope == Scope::AroundPhones {
                ", except for its working phones"
            } else {
                ""
            };
            let action = format!(
                "{subject} is dynamically blocked for {seconds} seconds at {victim} only{except}"
            );
            return [
                action,
                "Phones work from this address, so its block never becomes permanent".to_owned(),
            ];
        }
        let is_server = self
            .views
            .compute
            .networks()
            .server_sending_from(source)
            .is_some();
        let note = match self.views.settings.current().block_threshold {
            _ if is_server => {
                "It is blocked at other virtual servers only, not at its phones and trunks"
                    .to_owned()
            }
            _ if sanction == Sanction::SoftBlock => {
                "The source address may be spoofed, so only SIP ports are closed".to_owned()
            }
            threshold if threshold == 0 || scope != Scope::Address => String::new(),
            threshold => format!(
                "IP address will be blocked permanently after {} and more successive attacks; this is number {block_count}",
                threshold.saturating_add(1)
            ),
        };
        [
            format!("{subject} is dynamically blocked for {seconds} seconds"),
            note,
        ]
    }
}

/// The texts "Action" and "Action Note" for an attack that caused no block. The limits are those of
/// docs/reference/settings.md.
fn action_texts_without_block(observed: &AttackObserved) -> [String; 2] {
    let source = observed.source;
    let action = match (observed.sanction, observed.attack) {
        (Sanction::Shape, AttackKind::Tftp) => {
            format!("TFTP requests from IP address {source} limited at 10/minute")
        }
        (Sanction::Shape, AttackKind::Dns) => {
            format!("DNS requests from IP address {source} limited at 20/second")
        }
        (Sanction::Shape, _) => format!("SIP requests from IP address {source} limited"),
        _ => {
            let note = "It is allowed or exempt, phones work from it, or its rule only observes";
            return [
                format!("IP address {source} is not blocked"),
                note.to_owned(),
            ];
        }
    };
    [
        action,
        "The source address may be spoofed, so it is not blocked".to_owned(),
    ]
}

fn server_text(server: &Server) -> String {
    format!(
        "Virtual server {} of the customer {}",
        visible(&server.profile.name),
        visible(&server.profile.customer)
    )
}

/// The method of an attack, such as `SIP INVITE`.
pub(super) fn method(attack: AttackKind) -> String {
    match attack {
        AttackKind::Register | AttackKind::Options | AttackKind::Invite => {
            format!("SIP {}", attack.name())
        }
        AttackKind::Tftp | AttackKind::Dns => attack.name().to_owned(),
        AttackKind::Other => "SIP".to_owned(),
    }
}
