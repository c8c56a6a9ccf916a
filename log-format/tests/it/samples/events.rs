//! One event of every kind, and of every variant inside.

#[path = "accounts.rs"]
mod accounts;
#[path = "compute.rs"]
mod compute;
#[path = "license.rs"]
mod license;
#[path = "mail.rs"]
mod mail;
#[path = "returns.rs"]
mod returns;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use log_format::event::{
    Abuse, Actor, AddressAllowed, AddressBlocked, AddressDelisted, AddressDenied, AddressList,
    AddressReleased, Addressees, AttackCount, AttackEvent, AttackKind, AttackObserved,
    AttackRolledUp, AuthFailureDelta, AuthFailuresCounted, AuthorityAdded, AuthorityRetired,
    BlockReason, BlockScope, ChangeRequested, ChapterCut, ChapterEvent, ChapterSealed,
    ClusterForced, Country, Credential, CredentialKind, DenyReason, DenylistEvent, EndpointNamed,
    EndpointUnnamed, EnforcementMode, Event, Evidence, FeedEvent, FeedFailed, FeedRefreshed,
    FeedSubscribed, FeedUnsubscribed, FileDigest, GeoDatabaseChosen, GeoPolicy, GeoProtection,
    HostActive, HostEnrolled, HostEvent, HostInactive, HostKeyAnnounced, HostModeSet, HostRemoved,
    HostRole, HostSwitched, JoinTokenIssued, JoinTokenRevoked, KnownSource, KnownSourceRemoved,
    KnownSourcesSeen, LevelRaised, LogRanAhead, MembershipEvent, MessagesQueued, NoteKind,
    NoteObserved, PhonesSpared, PortRange, ProtectionTested, ReleaseCause, RetentionCut, Rule,
    RuleMode, Sanction, Scope, SealWitnessed, SessionEnd, SessionsEnded, SettingChange,
    SettingsChanged, SettingsEvent, SharedFile, SignInsFailed, SignedIn, SpoolDropped,
    TailLossAccepted, TestOutcome, Text, Topic,
};
use log_format::ids::{
    BlockId, ChapterNumber, ClusterId, CredentialId, HostId, JoinTokenId, Level, LogIndex,
    OriginSequence,
};
use log_format::time::Timestamp;

/// The kinds of notes that the golden chapter has.
const FIRST_NOTES: usize = 10;

/// Events that came after the golden chapter, which holds [`events`] and is never written again.
pub(crate) fn later_events() -> Vec<(String, Event)> {
    let host = HostId::new(3);
    let mode = EnforcementMode::Watch;
    let note = Text::new(b"moves to another rack");
    let excluded = HostModeSet {
        host,
        mode,
        by: administrator(),
        note,
    };
    let named = endpoint("203.0.113.18/32", "City Bank");
    let unnamed = EndpointUnnamed {
        network: named.network,
        by: administrator(),
    };
    let mut events = vec![
        (String::new(), named.into()),
        ("-network".to_owned(), endpoint("2001:db8::/48", "").into()),
        (String::new(), unnamed.into()),
        (String::new(), excluded.into()),
        (
            String::new(),
            LevelRaised {
                level: Level::new(1),
            }
            .into(),
        ),
        (String::new(), LogRanAhead { clock: at(5) }.into()),
        ("-witness".to_owned(), witness().into()),
    ];
    events.extend(access());
    events.extend(accounts::events());
    events.extend(license::events());
    events.extend(mail::events());
    events.extend(compute::events());
    events.push((
        "-servers".to_owned(),
        Event::Settings(SettingsEvent::Changed(server_scope_setting())),
    ));
    let topics = [Abuse::AccountFraud, Abuse::Guessing]
        .map(|kind| Topic::Abuse {
            ordinal: 0,
            kind,
            system: v4(18),
        })
        .into();
    let to = Addressees::Mail(vec!["noc@example.net".to_owned()]);
    events.push(("-abuse".to_owned(), MessagesQueued { topics, to }.into()));
    let customer = || "city-bank".to_owned();
    let topics = vec![
        Topic::CustomerAttack {
            customer: customer(),
            group: v4(7),
        },
        Topic::CustomerSummary {
            customer: customer(),
            day: 20_454,
        },
    ];
    let to = Addressees::Mail(vec!["ana@example.net".to_owned()]);
    events.push((
        "-partition".to_owned(),
        MessagesQueued { topics, to }.into(),
    ));
    events.extend(known_source().map(|event| (String::new(), event)));
    events.extend(phone_events());
    events.extend(notes().skip(FIRST_NOTES));
    events
}

fn phone_events() -> [(String, Event); 7] {
    let blocked = |scope| {
        Event::from(AddressBlocked {
            block: BlockId::new([0xb1; 16]),
            source: v4(7),
            scope,
            sanction: Sanction::Block,
            reason: attack_reason(),
            until: at(300),
            block_count: 0,
        })
    };
    let spared = |source, system| {
        let phones = [5060, 40_001].map(|port| std::net::SocketAddr::new(source, port));
        Event::from(PhonesSpared::new(source, system, &phones).expect("two phones"))
    };
    let queued = |topic| {
        let to = Addressees::Mail(vec!["noc@example.net".to_owned()]);
        Event::from(MessagesQueued {
            topics: vec![topic],
            to,
        })
    };
    [
        ("-port-at-system", blocked(Scope::PortAtSystem(5071))),
        ("-around-phones", blocked(Scope::AroundPhones)),
        ("", spared(v4(7), v4(18))),
        ("-network", spared(v6(9), v6(18))),
        (
            "-phones",
            queued(Topic::Abuse {
                ordinal: 0,
                kind: Abuse::TooManyPhones,
                system: v4(18),
            }),
        ),
        (
            "-partition-alerts",
            queued(Topic::CustomerAlerts {
                customer: "city-bank".to_owned(),
            }),
        ),
        (
            "-lines",
            queued(Topic::StaleDevices {
                customer: "city-bank".to_owned(),
                since: at(5),
            }),
        ),
    ]
    .map(|(case, event)| (case.to_owned(), event))
}

fn known_source() -> [Event; 2] {
    let pairs = vec![
        KnownSource {
            source: v4(7),
            system: v4(18),
            accounts: 8,
            shared_port: Some(5060),
            is_trunk: false,
        },
        KnownSource {
            source: v6(9),
            system: v6(18),
            accounts: 0,
            shared_port: None,
            is_trunk: true,
        },
    ];
    [
        KnownSourcesSeen { pairs }.into(),
        KnownSourceRemoved {
            source: v4(7),
            by: administrator(),
        }
        .into(),
    ]
}

fn access() -> Vec<(String, Event)> {
    let id = CredentialId::new([0x5e; 16]);
    let host = HostId::new(2);
    let address = v4(9);
    let signed_in = SignedIn {
        session: id,
        host,
        address,
        at: at(5),
        by: administrator(),
    };
    let failed = SignInsFailed {
        host,
        since: at(5),
        count: 300,
        addresses: vec![address, v6(9)],
    };
    let ended = |cause| {
        SessionsEnded {
            sessions: vec![id],
            cause,
            by: administrator(),
        }
        .into()
    };
    let requested = |kind| {
        ChangeRequested {
            by: administrator(),
            credential: Credential { kind, id, address },
        }
        .into()
    };
    let cases = [
        ("", signed_in.into()),
        ("", failed.into()),
        ("", ended(SessionEnd::SignedOut)),
        ("-revoked", ended(SessionEnd::Revoked)),
        ("-expired", ended(SessionEnd::Expired)),
        ("", requested(CredentialKind::Session)),
        ("-local-token", requested(CredentialKind::LocalToken)),
    ];
    cases.map(|(case, event)| (case.to_owned(), event)).into()
}

/// Events by case; a kind's first has no case.
pub(crate) fn events() -> Vec<(String, Event)> {
    let mut events = Vec::new();
    events.extend(attacks());
    events.extend(denylist().map(|(case, event)| (case.to_owned(), Event::Denylist(event))));
    events.push((
        String::new(),
        Event::Settings(SettingsEvent::Changed(settings())),
    ));
    events.push((
        "-rules".to_owned(),
        Event::Settings(SettingsEvent::Changed(rule_modes())),
    ));
    events.push((
        "-shield".to_owned(),
        Event::Settings(SettingsEvent::Changed(scope_and_geo_settings())),
    ));
    events.push((
        "-webhook".to_owned(),
        Event::Settings(SettingsEvent::Changed(webhook())),
    ));
    events.push((
        String::new(),
        Event::Settings(SettingsEvent::GeoDatabaseChosen(geo_database())),
    ));
    events.extend(
        hosts()
            .into_iter()
            .map(|(case, event)| (case.to_owned(), Event::Host(event))),
    );
    events.extend(membership().map(|event| (String::new(), Event::Membership(event))));
    events.extend(chapters().map(|event| (String::new(), Event::Chapter(event))));
    events.extend(feeds().map(|event| (String::new(), Event::Feed(event))));
    events
}

fn attacks() -> Vec<(String, Event)> {
    let rules = Rule::ALL.into_iter().cycle();
    let evidence = [Evidence::Unproven, Evidence::Proven, Evidence::Corroborated]
        .into_iter()
        .cycle();
    let sanctions = [
        Sanction::Observe,
        Sanction::Shape,
        Sanction::SoftBlock,
        Sanction::Block,
        Sanction::Permanent,
    ];
    let variants = AttackKind::ALL
        .into_iter()
        .zip(rules)
        .zip(evidence)
        .zip(sanctions.into_iter().cycle());
    let mut events: Vec<(String, Event)> = variants
        .enumerate()
        .map(|(index, (((attack, rule), evidence), sanction))| {
            let case = if index == 0 {
                String::new()
            } else {
                format!("-{}", attack.name().to_lowercase())
            };
            let observed = AttackObserved {
                source: if index % 2 == 0 { v4(7) } else { v6(7) },
                source_port: 5071,
                victim: v4(18),
                victim_port: 5060,
                attack,
                rule,
                evidence,
                sanction,
                user_agent: Text::new(b"friendly-scanner"),
                known_user_agent: index % 2 == 0,
                count: 10_u32.pow(index as u32),
                scope: match index % 3 {
                    0 => Scope::Address,
                    1 => Scope::AddressPort(5071),
                    _ => Scope::Prefix(64),
                },
                account: Text::new(if index == 0 {
                    b""
                } else {
                    b"1001@pbx.example.net"
                }),
                line: Text::new(if index == 0 {
                    b""
                } else {
                    b"REGISTER sip:203.0.113.18 SIP/2.0"
                }),
                country: if index == 0 {
                    None
                } else {
                    Country::read("PL")
                },
            };
            (case, Event::Attack(AttackEvent::Observed(observed)))
        })
        .collect();
    let deltas = vec![
        AuthFailureDelta {
            source: v4(7),
            rule: Rule::BadRegistrations,
            proven: 3,
            unproven: 0,
        },
        AuthFailureDelta {
            source: v6(9),
            rule: Rule::BlockedUserAgent,
            proven: 0,
            unproven: 70_000,
        },
    ];
    events.push((
        String::new(),
        Event::Attack(AttackEvent::AuthFailuresCounted(AuthFailuresCounted {
            deltas,
        })),
    ));
    let of_rule = |rule| AuthFailureDelta {
        source: v4(7),
        rule,
        proven: 1,
        unproven: 2,
    };
    let deltas = Rule::ALL.into_iter().map(of_rule).collect();
    let counted = AuthFailuresCounted { deltas };
    events.push((
        "-rules".to_owned(),
        Event::Attack(AttackEvent::AuthFailuresCounted(counted)),
    ));
    events.extend(notes().take(FIRST_NOTES));
    events
}

fn notes() -> impl Iterator<Item = (String, Event)> {
    let note = |(index, kind): (usize, NoteKind)| {
        let case = if index == 0 {
            String::new()
        } else {
            format!("-{}", kind.name())
        };
        let noted = NoteObserved {
            kind,
            source: if index % 2 == 0 { v4(7) } else { v6(7) },
            source_port: 5071,
            victim: v4(18),
            victim_port: 5060,
            attack: AttackKind::Register,
            rule: (kind == NoteKind::RuleObserved).then_some(Rule::Enumeration),
            account: Text::new(b"1001@pbx.example.net"),
            user_agent: Text::new(b"Desk phone/1.0"),
            count: 7,
            line: Text::new(b"REGISTER sip:203.0.113.18 SIP/2.0"),
        };
        (case, Event::Attack(AttackEvent::Noted(noted)))
    };
    NoteKind::ALL.into_iter().enumerate().map(note)
}

fn denylist() -> [(&'static str, DenylistEvent); 12] {
    let blocked = |scope, sanction, reason| {
        DenylistEvent::AddressBlocked(AddressBlocked {
            block: BlockId::new([0xb1; 16]),
            source: v4(7),
            scope,
            sanction,
            reason,
            until: at(3_600),
            block_count: 2,
        })
    };
    let released = |cause| {
        DenylistEvent::AddressReleased(AddressReleased {
            source: v6(7),
            cause,
        })
    };
    let network = |text: &str| text.parse().expect("a network");
    let denied = |text: &str, reason, until| {
        DenylistEvent::AddressDenied(AddressDenied {
            network: network(text),
            reason,
            until,
        })
    };
    let delisted = |list, text: &str, cause| {
        DenylistEvent::AddressDelisted(AddressDelisted {
            list,
            network: network(text),
            cause,
        })
    };
    let allowed = |until| {
        DenylistEvent::AddressAllowed(AddressAllowed {
            network: network("2001:db8::/32"),
            until,
            by: administrator(),
            note: Text::new(b"carrier"),
        })
    };
    let threshold = DenyReason::Threshold {
        blocks: 3,
        last: attack_reason(),
    };
    let by_hand = DenyReason::Manual {
        by: administrator(),
        note: Text::default(),
    };
    [
        (
            "",
            blocked(Scope::Address, Sanction::Block, attack_reason()),
        ),
        (
            "-manual",
            blocked(
                Scope::AddressPort(5071),
                Sanction::SoftBlock,
                manual(administrator()),
            ),
        ),
        (
            "-system",
            blocked(Scope::Prefix(24), Sanction::Block, manual(Actor::System)),
        ),
        ("", released(ReleaseCause::Expired)),
        (
            "-manual",
            released(ReleaseCause::Manual {
                by: administrator(),
            }),
        ),
        ("", denied("203.0.113.7/32", threshold, None)),
        ("-manual", denied("2001:db8::/32", by_hand.clone(), None)),
        (
            "-until",
            denied("198.51.100.0/24", by_hand, Some(at(7_200))),
        ),
        ("", allowed(None)),
        ("-until", allowed(Some(at(7_200)))),
        (
            "",
            delisted(AddressList::Allow, "2001:db8::/32", ReleaseCause::Expired),
        ),
        (
            "-manual",
            delisted(
                AddressList::Deny,
                "198.51.100.0/24",
                ReleaseCause::Manual {
                    by: administrator(),
                },
            ),
        ),
    ]
}

fn attack_reason() -> BlockReason {
    BlockReason::Attack {
        rule: Rule::BadRegistrations,
        attack: AttackKind::Register,
        evidence: Evidence::Proven,
        count: 10,
        victim: v4(18),
        known_user_agent: true,
    }
}

fn manual(by: Actor) -> BlockReason {
    BlockReason::Manual {
        by,
        note: Text::new("r\u{f4}deur \"quoted\"\r\n".as_bytes()),
    }
}

fn settings() -> SettingsChanged {
    SettingsChanged {
        by: administrator(),
        changes: vec![
            SettingChange::SipPorts(vec![
                PortRange {
                    first: 5060,
                    last: 5061,
                },
                PortRange {
                    first: 5080,
                    last: 5080,
                },
            ]),
            SettingChange::BadRegistrationsPerMinute(10),
            SettingChange::BlockSeconds(vec![600, 3_600, 86_400]),
            SettingChange::BlockThreshold(3),
            SettingChange::BlockedUserAgents(vec![
                Text::new(b"friendly-scanner"),
                Text::new(b"sipvicious"),
            ]),
            SettingChange::Mode(EnforcementMode::Block),
            SettingChange::Mode(EnforcementMode::Watch),
        ],
    }
}

fn rule_modes() -> SettingsChanged {
    let mode = |(rule, mode)| SettingChange::RuleMode { rule, mode };
    let changes = Rule::ALL
        .into_iter()
        .zip(RuleMode::COMMON)
        .map(mode)
        .collect();
    SettingsChanged {
        by: administrator(),
        changes,
    }
}

fn scope_and_geo_settings() -> SettingsChanged {
    let countries: Vec<Country> = ["DE", "PL"].into_iter().filter_map(Country::read).collect();
    let geo = GeoProtection {
        is_on: true,
        policy: GeoPolicy::Allow,
        countries,
    };
    let changes = vec![
        SettingChange::BlockScope(BlockScope::Everything),
        SettingChange::BlockScope(BlockScope::Signalling),
        SettingChange::Geo(GeoProtection::default()),
        SettingChange::GeoTrial {
            geo,
            until: at(120),
        },
        SettingChange::FeedQuorum(2),
    ];
    SettingsChanged {
        by: administrator(),
        changes,
    }
}

fn server_scope_setting() -> SettingsChanged {
    SettingsChanged {
        by: administrator(),
        changes: vec![SettingChange::BlockScope(BlockScope::Servers)],
    }
}

fn webhook() -> SettingsChanged {
    let url = Text::new(b"https://example.net/incidents");
    SettingsChanged {
        by: administrator(),
        changes: vec![SettingChange::Webhook(url)],
    }
}

fn geo_database() -> GeoDatabaseChosen {
    let file = SharedFile {
        digest: FileDigest::new([0xa5; 32]),
        size: 8_207_345,
    };
    GeoDatabaseChosen {
        file,
        built_at: at(0),
        by: administrator(),
    }
}

fn endpoint(network: &str, customer: &str) -> EndpointNamed {
    let network = network.parse().expect("a network");
    let name = Text::new("Gasthof \"Zum Löwen\"".as_bytes());
    let customer = Text::new(customer.as_bytes());
    EndpointNamed {
        network,
        name,
        customer,
        by: administrator(),
    }
}

fn hosts() -> Vec<(&'static str, HostEvent)> {
    let host = HostId::new(3);
    let enrolled = |peer, role, token| {
        let name = Text::new(b"north");
        let addresses = vec![v4(1), v6(1)];
        HostEvent::Enrolled(HostEnrolled {
            host,
            name,
            addresses,
            peer,
            role,
            token,
        })
    };
    let from = OriginSequence::new(7);
    let to = OriginSequence::new(70_000);
    let tests = TestOutcome::ALL
        .into_iter()
        .enumerate()
        .map(|(at, outcome)| {
            let tester = HostId::new(4);
            let system = SocketAddr::new(if at % 2 == 0 { v4(18) } else { v6(18) }, 5060);
            let case = ["", "-unanswered", "-unprotected", "-silent"]
                .get(at)
                .copied()
                .unwrap_or_default();
            let detail = Text::new(if at == 0 { b"" } else { b"the table is empty" });
            (
                case,
                HostEvent::ProtectionTested(ProtectionTested {
                    host,
                    tester,
                    system,
                    outcome,
                    detail,
                }),
            )
        });
    let others = [
        ("", enrolled(None, HostRole::VoterCapable, None)),
        (
            "-joined",
            enrolled(
                Some(SocketAddr::new(v4(1), 5091)),
                HostRole::SensorOnly,
                Some(token()),
            ),
        ),
        (
            "-joined6",
            enrolled(
                Some(SocketAddr::new(v6(1), 5091)),
                HostRole::VoterCapable,
                Some(token()),
            ),
        ),
        ("", HostEvent::Active(HostActive { host })),
        (
            "",
            HostEvent::Inactive(HostInactive {
                host,
                last_heard: at(15),
            }),
        ),
        (
            "",
            HostEvent::Removed(HostRemoved {
                host,
                by: Actor::System,
            }),
        ),
        (
            "",
            HostEvent::KeyAnnounced(HostKeyAnnounced {
                host,
                key: [0x4e; 32],
            }),
        ),
        (
            "",
            HostEvent::Switched(HostSwitched {
                host,
                mode: EnforcementMode::Watch,
                by: administrator(),
                note: Text::new(b"phones are silent"),
            }),
        ),
        (
            "",
            HostEvent::SpoolDropped(SpoolDropped {
                host,
                from,
                to,
                count: 69_994,
            }),
        ),
    ];
    others.into_iter().chain(tests).collect()
}

fn witness() -> HostEnrolled {
    let host = HostId::new(3);
    let name = Text::new(b"north");
    let addresses = vec![v4(1), v6(1)];
    let peer = Some(SocketAddr::new(v4(1), 5091));
    let token = Some(token());
    HostEnrolled {
        host,
        name,
        addresses,
        peer,
        role: HostRole::Witness,
        token,
    }
}

fn token() -> JoinTokenId {
    JoinTokenId::new([0x70; 16])
}

fn membership() -> [MembershipEvent; 6] {
    let host = HostId::new(3);
    let last = LogIndex::new(88);
    let by = administrator();
    [
        MembershipEvent::JoinTokenIssued(JoinTokenIssued {
            token: token(),
            verifier: [0x5e; 32],
            role: HostRole::VoterCapable,
            expires: at(900),
            by: by.clone(),
        }),
        MembershipEvent::JoinTokenRevoked(JoinTokenRevoked {
            token: token(),
            by: by.clone(),
        }),
        MembershipEvent::AuthorityAdded(AuthorityAdded {
            certificate: vec![0x30, 0x82],
            by: by.clone(),
        }),
        MembershipEvent::AuthorityRetired(AuthorityRetired {
            key_hash: [0xca; 32],
            by: by.clone(),
        }),
        MembershipEvent::ClusterForced(ClusterForced {
            host,
            previous: ClusterId::new([0x77; 16]),
            members: [1, 2, 3].map(HostId::new).to_vec(),
            last,
            by: by.clone(),
        }),
        MembershipEvent::TailLossAccepted(TailLossAccepted {
            host,
            last,
            bytes: 4_096,
            by,
        }),
    ]
}

fn chapters() -> [ChapterEvent; 5] {
    let chapter = ChapterNumber::new(2);
    let last = LogIndex::new(32_768);
    let count = |attack, count| AttackCount {
        day: at(0),
        host: HostId::new(3),
        attack,
        count,
    };
    [
        ChapterEvent::Cut(ChapterCut { chapter, last }),
        ChapterEvent::Sealed(ChapterSealed {
            chapter,
            seal: [0x5e; 32],
        }),
        ChapterEvent::Witnessed(SealWitnessed {
            chapter,
            host: HostId::new(3),
            signature: vec![0x51; 64],
        }),
        ChapterEvent::Erased(RetentionCut {
            chapter,
            last,
            by: Actor::System,
        }),
        ChapterEvent::RolledUp(AttackRolledUp {
            chapter,
            counts: vec![
                count(AttackKind::Register, 4_000),
                count(AttackKind::Options, 2),
            ],
        }),
    ]
}

fn feeds() -> [FeedEvent; 4] {
    let feed = Text::new(b"neighbours");
    [
        FeedEvent::Subscribed(FeedSubscribed {
            feed: feed.clone(),
            url: Text::new(b"https://lists.example.net/sip.txt"),
            lasts_seconds: 86_400,
            mode: RuleMode::Enforce,
            by: administrator(),
        }),
        FeedEvent::Unsubscribed(FeedUnsubscribed {
            feed: feed.clone(),
            by: administrator(),
        }),
        FeedEvent::Refreshed(FeedRefreshed {
            feed: feed.clone(),
            file: SharedFile {
                digest: FileDigest::new([0xfe; 32]),
                size: 980_000,
            },
            entries: 70_000,
            left_out: 3,
        }),
        FeedEvent::Failed(FeedFailed {
            feed,
            reason: Text::new(b"the server answered 404"),
        }),
    ]
}

fn administrator() -> Actor {
    Actor::Administrator(Text::new(b"ada"))
}

fn v4(last: u8) -> IpAddr {
    Ipv4Addr::new(203, 0, 113, last).into()
}

fn v6(last: u16) -> IpAddr {
    Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, last).into()
}

/// Seconds after 2026-01-02T03:04:05.678901234Z.
pub(crate) fn at(seconds: u64) -> Timestamp {
    Timestamp::from_nanos(1_767_323_045_678_901_234 + seconds * 1_000_000_000)
}
