//! One mail of each kind with invented data, for previews and for testing a mail server.

use std::time::Duration;

use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    AddressBlocked, Alert, ApiTokenCreated, ApiTokenId, AttackKind, AttackObserved, BlockReason,
    Country, Event, Evidence, MissingOffice, OutageCause, OutageEnded, Person, PhonesBack, Rule,
    Sanction, Scope, ServerOutage, Subject, SubjectKind, Text, TokenRestrictions, TotpRemoved,
};
use log_format::ids::{
    BlockId, CommandId, Incarnation, Origin, OriginSequence, Salt, ServerId, UserId,
};
use log_format::time::Timestamp;

use super::Writer;
use super::layout::RenderedMail;
use super::summary::DayOfAttacks;
use crate::common::AlertKind;
use crate::inventory::AlertTarget;
use crate::protection::{ATTACKER, VICTIM, attack_from, fraud};
use crate::servers::OutageRecord;

/// The names of the examples.
pub const EXAMPLES: [&str; 17] = [
    "test",
    "sip-attack",
    "tftp-attack",
    "account-fraud",
    "unblocked-guessing",
    "daily-summary",
    "no-attacks",
    "token-created",
    "token-ends",
    "login-details",
    "security-change",
    "replication-failed",
    "replication-recovered",
    "alert",
    "alert-ended",
    "phones-back",
    "server-back",
];

const HOUR: Duration = Duration::from_secs(3_600);

/// A failover that has just ended.
fn example_outage(now: Timestamp) -> OutageRecord {
    let subject = Subject {
        id: ServerId::default(),
        name: "pbx1".to_owned(),
        customer: "acme".to_owned(),
    };
    let [from, copied] = [28, 106].map(|seconds| now.before(Duration::from_secs(seconds)));
    let host = Default::default();
    let cause = OutageCause::HostDown;
    let lost_since = Some(copied);
    let offices = vec![MissingOffice {
        address: [203, 0, 113, 7].into(),
        phones: 8,
    }];
    OutageRecord {
        outage: ServerOutage {
            subject,
            host,
            cause,
            is_observed: true,
            from,
            task: None,
            lost_since,
        },
        until: Some(now),
        calls_cut: Some(2),
        phones: Some(PhonesBack {
            phones: 420,
            back: 412,
            unheard: 0,
            offices,
        }),
    }
}

impl Writer<'_> {
    /// The example with one of the names in [`EXAMPLES`].
    pub fn example(&self, name: &str, now: Timestamp) -> Option<RenderedMail> {
        let [email, person] = ["ana@example.net", "Ana Example"].map(str::to_owned);
        let user = Person {
            id: UserId::default(),
            email,
            name: person,
            customers: Vec::new(),
        };
        let token = ApiTokenId::parse("Ex4mple7")?;
        let token_name = "monitoring";
        let [server, target, reason] = ["pbx1", "offsite", "the target has no space left"]
            .map(|text| Text::new(text.as_bytes()));
        let yesterday = self.calendar.day_of(now).before(1);
        let of_account = |event: Event| self.account_mail(&self.example_entry(&[], now), &event);
        let of_attack =
            |events: &[Event]| self.attack_mail(&self.example_entry(events, now), events.last()?);
        let mut mail = match name {
            "test" => {
                let mail = self.new_mail(
                    "Test Mail",
                    now,
                    "Mail from Palisade reaches you.".to_owned(),
                );
                return Some(mail.link("Open the console", self.url("/")));
            }
            "sip-attack" => of_attack(&[
                example_attack(
                    AttackKind::Register,
                    Rule::BadRegistrations,
                    Sanction::Block,
                ),
                example_block(now),
            ])?,
            "tftp-attack" => of_attack(&[example_attack(
                AttackKind::Tftp,
                Rule::Tftp,
                Sanction::Shape,
            )])?,
            "account-fraud" => {
                self.abuse_mail(&self.example_entry(&[], now), &fraud().into(), VICTIM)?
            }
            "unblocked-guessing" => {
                self.abuse_mail(&self.example_entry(&[], now), &guessing().into(), VICTIM)?
            }
            "daily-summary" => self.summary_mail(yesterday, &day_of_attacks(), now),
            "no-attacks" => self.summary_mail(yesterday, &DayOfAttacks::default(), now),
            "token-created" => {
                let name = token_name.to_owned();
                let restrictions = TokenRestrictions::default();
                of_account(
                    ApiTokenCreated {
                        user,
                        token,
                        name,
                        hash: [0; 32],
                        restrictions,
                    }
                    .into(),
                )?
            }
            "token-ends" => self.token_expiry_mail(token, token_name, now.after(72 * HOUR), now),
            "login-details" => self.login_mail(&user, Some("example"), now),
            "security-change" => of_account(TotpRemoved { user }.into())?,
            "replication-failed" => self.replication_mail([&server, &target], Some(&reason), now),
            "replication-recovered" => self.replication_mail([&server, &target], None, now),
            "alert" | "alert-ended" => {
                self.alerts(&[example_host_alert(now)], name == "alert-ended", now)?
            }
            "phones-back" => self.render_takeovers("host1", vec![&example_outage(now)], now),
            "server-back" => {
                let OutageRecord {
                    outage, calls_cut, ..
                } = example_outage(now);
                self.server_back_mail(
                    &OutageEnded {
                        outage,
                        until: now,
                        calls_cut,
                    },
                    now,
                )
            }
            _ => return None,
        };
        mail.subject.insert_str(0, "[Example] ");
        Some(mail.note("This is an example. Its facts are invented."))
    }

    /// A log entry with these events, as if it came from the cluster's first host.
    pub(super) fn example_entry(&self, events: &[Event], at: Timestamp) -> Envelope {
        let host = self
            .views
            .hosts
            .rows()
            .next()
            .map(|row| row.host)
            .unwrap_or_default();
        let origin = Origin {
            host,
            incarnation: Incarnation::default(),
            sequence: OriginSequence::default(),
        };
        let recorded = |event: &Event| Recorded {
            observed_at: at,
            salt: Salt::default(),
            event: event.clone(),
        };
        Envelope {
            command: CommandId::default(),
            origin,
            accepted_at: at,
            events: events.iter().map(recorded).collect(),
        }
    }
}

fn example_attack(attack: AttackKind, rule: Rule, sanction: Sanction) -> Event {
    attack_from(ATTACKER, attack, rule, sanction).into()
}

pub(super) fn guessing() -> AttackObserved {
    let attack = attack_from(
        ATTACKER,
        AttackKind::Register,
        Rule::BadRegistrations,
        Sanction::Observe,
    );
    AttackObserved {
        account: Text::new(b"1001, 1002, 1003"),
        user_agent: Text::default(),
        count: 60,
        ..attack
    }
}

fn example_block(now: Timestamp) -> Event {
    let rule = Rule::BadRegistrations;
    let attack = AttackKind::Register;
    let evidence = Evidence::Proven;
    Event::from(AddressBlocked {
        block: BlockId::default(),
        source: ATTACKER,
        scope: Scope::Address,
        sanction: Sanction::Block,
        reason: BlockReason::Attack {
            rule,
            attack,
            evidence,
            count: 10,
            victim: VICTIM,
            known_user_agent: true,
        },
        until: now.after(HOUR),
        block_count: 1,
    })
}

fn day_of_attacks() -> DayOfAttacks {
    let rows = vec![
        (
            (ATTACKER, AttackKind::Register, VICTIM),
            (Country::read("US"), 5),
        ),
        (
            ([198, 51, 100, 207].into(), AttackKind::Options, VICTIM),
            (Country::read("NL"), 3),
        ),
        (
            (
                [0x2001, 0xdb8, 0x40, 0, 0, 0, 0, 0x66].into(),
                AttackKind::Invite,
                VICTIM,
            ),
            (Country::read("BR"), 1),
        ),
    ];
    DayOfAttacks {
        attacks: 9,
        rows,
        rows_left_out: 0,
    }
}

fn example_host_alert(now: Timestamp) -> Alert {
    let server = |(name, customer): (&str, &str)| Subject {
        id: ServerId::default(),
        name: name.to_owned(),
        customer: customer.to_owned(),
    };
    let remedy = "if it stays down, `palisade server takeover NAME --to HOST` starts a server from its newest recovery point";
    let about = AlertTarget::named(SubjectKind::Host, "2", "proc2");
    Alert {
        servers: [("pbx1", "acme"), ("pbx2", "city-bank")]
            .map(server)
            .to_vec(),
        since: now,
        ..about.alert(AlertKind::HostInactive, "proc2 does not answer", remedy)
    }
}
