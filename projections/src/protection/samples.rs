//! Invented attacks, for the examples of mails and for tests.

use std::net::IpAddr;

use log_format::event::{
    AttackKind, AttackObserved, Country, Evidence, NoteKind, NoteObserved, Rule, Sanction, Scope,
    Text,
};

pub(crate) const ATTACKER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(203, 0, 113, 66));
pub(crate) const VICTIM: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 10));

pub(crate) fn attack_from(
    source: IpAddr,
    attack: AttackKind,
    rule: Rule,
    sanction: Sanction,
) -> AttackObserved {
    AttackObserved {
        source,
        source_port: 5060,
        victim: VICTIM,
        victim_port: 5060,
        attack,
        rule,
        evidence: Evidence::Proven,
        sanction,
        user_agent: Text::new(if attack == AttackKind::Tftp {
            b""
        } else {
            b"friendly-scanner"
        }),
        known_user_agent: true,
        count: 10,
        scope: Scope::Address,
        account: Text::default(),
        line: Text::default(),
        country: Country::read("AU"),
    }
}

pub(crate) fn fraud() -> NoteObserved {
    NoteObserved {
        kind: NoteKind::RuleObserved,
        source: ATTACKER,
        source_port: 5060,
        victim: VICTIM,
        victim_port: 5060,
        attack: AttackKind::Invite,
        rule: Some(Rule::AccountFraud),
        account: Text::new(b"1001@pbx.example.net"),
        user_agent: Text::default(),
        count: 10,
        line: Text::new(b"10 calls with 34 minutes to +252 SO, +53 CU; some are in progress"),
    }
}
