//! The rules of the licence, through `decide` and `evolve`.

use std::net::IpAddr;

use log_format::codec::{decode_state, encode_state};
use log_format::event::{HostRole, Text};
use log_format::ids::{CommandId, HostId, Incarnation, JoinTokenId, Origin, OriginSequence, Salt};

use super::*;
use crate::access::Caller;
use crate::cluster::license_file::tests::{DAY, authority, sample_terms};
use crate::common::hash_of_encoding;
use crate::model::{Command, CommandBody, Decision, Model, decide};

#[test]
fn a_newer_file_replaces_the_licence_and_the_same_one_changes_nothing() {
    let mut cluster = Cluster::licensed();
    assert_eq!(
        cluster.submit_license_event(signed_application(&sample_terms(1), 1)),
        Ok(Vec::new())
    );
    let newer = LicenseTerms {
        key: "0000AAAA".to_owned(),
        issued_at: day(11),
        ..sample_terms(1)
    };
    assert_eq!(
        cluster
            .submit_license_event(signed_application(&newer, 1))
            .unwrap()
            .len(),
        1
    );
    assert_eq!(cluster.terms(), Some(newer));
}

#[test]
fn forged_foreign_expired_early_and_older_files_leave_the_licence_in_force() {
    let mut cluster = Cluster::licensed();
    let found = sample_terms(2).authority;
    let trusted = sample_terms(1).authority;
    for (terms, signer, refusal) in [
        (sample_terms(1), 2, LicenseRefused::BadSignature),
        (
            sample_terms(2),
            2,
            LicenseRefused::OtherAuthority { found, trusted },
        ),
        (
            LicenseTerms {
                expires_at: day(20),
                ..sample_terms(1)
            },
            1,
            LicenseRefused::Expired(day(20)),
        ),
        (
            LicenseTerms {
                not_before: Some(day(21)),
                ..sample_terms(1)
            },
            1,
            LicenseRefused::Early(day(21)),
        ),
    ] {
        assert_eq!(
            cluster.submit_license_event(signed_application(&terms, signer)),
            Err(refusal.clone().into())
        );
        assert_eq!(
            cluster.submit_license_event(LicenseApplied {
                forced: true,
                ..signed_application(&terms, signer)
            }),
            Err(refusal.into())
        );
    }
    let older = LicenseRefused::Older {
        issued_at: day(9),
        current: day(10),
    };
    assert_eq!(
        cluster.submit_license_event(signed_application(
            &LicenseTerms {
                issued_at: day(9),
                ..sample_terms(1)
            },
            1
        )),
        Err(older.into())
    );
    assert_eq!(cluster.terms(), Some(sample_terms(1)));
}

#[test]
fn force_applies_an_older_file_and_is_recorded_only_then() {
    let mut cluster = Cluster::licensed();
    for (issued, forced) in [(9, true), (12, false)] {
        let wanted = signed_application(
            &LicenseTerms {
                issued_at: day(issued),
                ..sample_terms(1)
            },
            1,
        );
        let events = cluster.submit_license_event(LicenseApplied {
            forced: true,
            ..wanted.clone()
        });
        assert_eq!(events, Ok(vec![LicenseApplied { forced, ..wanted }.into()]));
    }
}

#[test]
fn the_leader_and_every_host_believe_only_the_signed_file() {
    let mut cluster = Cluster::default();
    let generous = LicenseTerms {
        host_limit: 30,
        ..sample_terms(1)
    };
    let wanted = LicenseApplied {
        terms: generous.clone(),
        ..signed_application(&sample_terms(1), 1)
    };
    assert_eq!(
        cluster.submit_license_event(wanted),
        Ok(vec![signed_application(&sample_terms(1), 1).into()])
    );
    for unchecked in [
        signed_application(&generous, 2),
        signed_application(&sample_terms(2), 2),
    ] {
        cluster.model.license.evolve(&unchecked.into(), day(21));
        assert_eq!(cluster.terms(), Some(sample_terms(1)));
    }
}

#[test]
fn of_two_joins_for_the_last_place_one_is_admitted() {
    let mut cluster = Cluster::licensed();
    for host in 1..=2 {
        cluster.join(host).unwrap();
    }
    for host in 3..=4 {
        cluster.issue_token(host);
    }
    assert_eq!(cluster.use_token(3), Ok(()));
    assert_eq!(
        cluster.use_token(4),
        Err(LicenseRefused::HostLimit(3).into())
    );
    cluster
        .run(CommandBody::RemoveHost {
            host: HostId::new(2),
        })
        .unwrap();
    assert_eq!(
        cluster.use_token(4),
        Ok(()),
        "a removed host frees its place, and the token is unused"
    );
}

#[test]
fn a_limit_below_the_present_hosts_is_applied_and_removes_none() {
    let mut cluster = Cluster::default();
    for host in 1..=5 {
        cluster.join(host).unwrap();
    }
    cluster
        .submit_license_event(signed_application(&sample_terms(1), 1))
        .unwrap();
    assert_eq!(cluster.model.members().count(), 5);
    assert_eq!(cluster.join(6), Err(LicenseRefused::HostLimit(3).into()));
}

#[test]
fn the_state_changes_30_days_before_the_end_at_the_end_and_14_days_later() {
    use super::LicenseState::{Expired, Expiring, Grace, Valid};
    let cluster = Cluster::licensed();
    let license = cluster.model.license.current().unwrap();
    for (at, before, after) in [
        (70, Valid, Expiring),
        (100, Expiring, Grace),
        (114, Grace, Expired),
    ] {
        assert_eq!(
            license.state(day(at).before(Duration::from_nanos(1))),
            before
        );
        assert_eq!(license.state(day(at)), after);
    }
}

#[test]
fn after_the_grace_period_no_host_joins_and_blocking_goes_on() {
    let mut cluster = Cluster::licensed();
    cluster.clock = day(113);
    assert_eq!(cluster.join(1), Ok(()));
    cluster.clock = day(114);
    let over = Err(LicenseRefused::GraceOver(day(100)).into());
    assert_eq!(cluster.join(2), over);
    let source = IpAddr::from([192, 0, 2, 7]);
    cluster
        .run(CommandBody::BlockAddress {
            source,
            seconds: None,
            note: Text::default(),
        })
        .unwrap();
    assert!(cluster.model.drops(source));
    cluster.clock = day(50);
    assert_eq!(
        cluster.join(3),
        over,
        "turning the clock back does not help"
    );
}

#[test]
fn a_removal_ends_the_limit_and_the_trust_in_the_authority() {
    let mut cluster = Cluster::licensed();
    let removal = |key: &str| LicenseRemoved {
        key: key.to_owned(),
        by: Actor::System,
    };
    assert_eq!(
        cluster.submit_license_event(removal("")),
        Ok(vec![removal("D14D7D0E").into()])
    );
    assert_eq!(
        cluster.submit_license_event(removal("")),
        Err(LicenseRefused::NoLicense.into())
    );
    for host in 1..=4 {
        cluster.join(host).unwrap();
    }
    cluster
        .submit_license_event(signed_application(&sample_terms(2), 2))
        .unwrap();
    assert_eq!(cluster.terms(), Some(sample_terms(2)));
}

#[test]
fn a_checkpoint_keeps_the_licence() {
    let cluster = Cluster::licensed();
    let restored: Model = decode_state(&encode_state(&cluster.model).unwrap()).unwrap();
    assert_eq!(restored.license.current(), cluster.model.license.current());
    let mut without = restored.clone();
    without.license = Licensing::default();
    assert_ne!(hash_of_encoding(&without), hash_of_encoding(&restored));
}

fn day(number: u64) -> Timestamp {
    Timestamp::from_seconds(number * DAY)
}

fn signed_application(terms: &LicenseTerms, signer: u8) -> LicenseApplied {
    let file = LicenseFile::sign(terms, &authority(signer)).to_string();
    LicenseApplied {
        terms: terms.clone(),
        file,
        forced: false,
        by: Actor::System,
    }
}

#[derive(Default)]
struct Cluster {
    model: Model,
    clock: Timestamp,
    commands: u8,
}

impl Cluster {
    fn licensed() -> Self {
        let mut cluster = Self {
            clock: day(20),
            ..Self::default()
        };
        cluster
            .submit_license_event(signed_application(&sample_terms(1), 1))
            .unwrap();
        cluster
    }

    fn terms(&self) -> Option<LicenseTerms> {
        self.model
            .license
            .current()
            .map(|license| license.terms.clone())
    }

    fn submit_license_event(
        &mut self,
        wanted: impl Into<LicenseEvent>,
    ) -> Result<Vec<Event>, Rejection> {
        self.run(CommandBody::License(Box::new(wanted.into())))
    }

    fn join(&mut self, host: u8) -> Result<(), Rejection> {
        self.issue_token(host);
        self.use_token(host)
    }

    fn issue_token(&mut self, host: u8) {
        let token = JoinTokenId::new([host; 16]);
        let role = HostRole::VoterCapable;
        self.run(CommandBody::IssueJoinToken {
            token,
            verifier: [host; 32],
            role,
            seconds: None,
        })
        .unwrap();
    }

    fn use_token(&mut self, host: u8) -> Result<(), Rejection> {
        let token = JoinTokenId::new([host; 16]);
        let name = Text::new(&[b'a' + host]);
        let peer = ([10, 0, 0, host], 7_100).into();
        self.run(CommandBody::JoinHost {
            token,
            name,
            addresses: Vec::new(),
            peer,
            is_witness: false,
        })
        .map(drop)
    }

    fn run(&mut self, body: CommandBody) -> Result<Vec<Event>, Rejection> {
        self.commands += 1;
        let host = HostId::new(1);
        let incarnation = Incarnation::new(1);
        let origin = Origin {
            host,
            incarnation,
            sequence: OriginSequence::new(0),
        };
        let id = CommandId::new([self.commands; 16]);
        let command = Command {
            id,
            origin,
            observed_at: self.clock,
            by: Caller::SYSTEM,
            body,
        };
        let Decision::Events(events) = decide(&self.model, &command, self.clock)? else {
            panic!("{command:?} took effect before");
        };
        let envelope =
            command.envelope(events.clone(), &self.model, self.clock, &mut Salt::default);
        self.model.evolve(self.model.applied().next(), &envelope);
        Ok(events)
    }
}
