//! An *office* is a source from which phones work. It is blocked only at the attacked system, with
//! its phones exempt, and its devices with stale credentials are reported by mail.

use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use log_format::event::*;
use projections::alerts::{RenderContext, Writer};
use projections::mail::Channel;
use projections::model::CommandBody;
use projections::protection::firewall::{AtSystem, changes_of, desired_plan};
use projections::protection::{CustomerView, Expiry, ListItem, LocalFacts, MAX_SPARED};

use crate::world::{THIS_HOST, World, attack, auth_failures, list, replay};

const OFFICE: &str = "203.0.113.7";
const PBX1: &str = "10.1.35.1";
const PBX2: &str = "10.1.35.2";
const SITE: &str = "2001:db8:0:1::";
const PBX6: &str = "2001:db8:ffff::1";

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn world() -> World {
    let mut world = World::new();
    world
        .submit(CommandBody::RaiseLevel(LevelRaised { level: LEVEL }))
        .unwrap();
    world
}

impl World {
    fn report(&mut self, fact: impl Into<AttackEvent>) -> Vec<Event> {
        self.observe(1, CommandBody::Observe(fact.into()))
    }

    fn report_known_source(&mut self, source: &str, system: &str) {
        let pair = KnownSource {
            source: ip(source),
            system: ip(system),
            accounts: 2,
            shared_port: None,
            is_trunk: false,
        };
        self.report(KnownSourcesSeen { pairs: vec![pair] });
    }

    /// Reports a proven attack, and returns its block.
    fn report_attack(
        &mut self,
        source: &str,
        system: &str,
        scope: Scope,
    ) -> Option<AddressBlocked> {
        let CommandBody::Observe(AttackEvent::Observed(observed)) =
            attack(ip(source), Evidence::Proven, Sanction::Block)
        else {
            panic!("no attack");
        };
        let events = self.report(AttackObserved {
            victim: ip(system),
            scope,
            ..observed
        });
        let Some(Event::Denylist(DenylistEvent::AddressBlocked(blocked))) = events.last() else {
            return None;
        };
        Some(blocked.clone())
    }

    fn report_attack_beside_phones(
        &mut self,
        source: &str,
        system: &str,
        phones: &[&str],
    ) -> Option<AddressBlocked> {
        let phones = Vec::from_iter(phones.iter().map(|phone| phone.parse().unwrap()));
        self.report(PhonesSpared::new(ip(source), ip(system), &phones).unwrap());
        self.report_attack(source, system, Scope::AroundPhones)
    }

    /// What is dropped at telephone systems, according to both the incremental changes and the
    /// whole plan.
    fn dropped_at_systems(&self) -> Vec<String> {
        assert_eq!(
            self.plan.at_systems,
            desired_plan(&self.model.protection(), THIS_HOST, self.now).at_systems
        );
        let blocks = self.plan.at_systems.values().flatten();
        let lines = blocks.map(
            |(
                AtSystem {
                    source,
                    system,
                    port,
                },
                sparing,
            )| match port {
                Some(port) => format!("{source} port {port} at {system}"),
                None => format!("{source} at {system} except {:?}", sparing.phones),
            },
        );
        lines.collect()
    }

    fn cuts_off(&self, phone: &str, system: &str) -> bool {
        let view = CustomerView::new(self.views.protection_views(), "system", self.now);
        view.drops(
            phone.parse().unwrap(),
            &[ip(system)],
            &LocalFacts::default(),
        )
    }

    fn unblock(&mut self, source: &str) {
        self.submit(CommandBody::UnblockAddress {
            source: ip(source),
            allow_seconds: None,
        })
        .unwrap();
    }
}

#[test]
fn an_office_is_dropped_at_each_attacked_system_around_its_phones() {
    let mut world = world();
    world
        .report_attack_beside_phones(OFFICE, PBX1, &["203.0.113.7:5071"])
        .unwrap();
    world
        .report_attack_beside_phones(OFFICE, PBX2, &[])
        .unwrap();
    world
        .report_attack(OFFICE, PBX2, Scope::PortAtSystem(5080))
        .unwrap();
    assert_eq!(
        world.report_attack_beside_phones(OFFICE, PBX1, &["203.0.113.7:5071", "203.0.113.7:5072"]),
        None
    );
    let dropped = [
        "203.0.113.7 at 10.1.35.1 except [203.0.113.7:5071, 203.0.113.7:5072]",
        "203.0.113.7 at 10.1.35.2 except []",
        "203.0.113.7 port 5080 at 10.1.35.2",
    ];
    assert_eq!(world.dropped_at_systems(), dropped);
    assert!(
        world.plan.blocked.is_empty()
            && world.plan.port_blocks.is_empty()
            && world.plan.pairs.is_empty()
    );
    assert_eq!(
        desired_plan(&replay(&world.log).0.protection(), THIS_HOST, world.now),
        world.plan
    );
    assert_eq!(world.views.denylist.rows(world.now).count(), 3);
    assert_eq!(
        world.views.proven_attackers(world.now),
        World::new().views.proven_attackers(world.now)
    );
    let phones = [
        ("203.0.113.7:5071", PBX1),
        ("203.0.113.7:5073", PBX1),
        ("203.0.113.7:5080", "10.1.35.3"),
    ];
    assert_eq!(
        phones.map(|(phone, system)| world.cuts_off(phone, system)),
        [false, true, false]
    );

    let network = IpNet::from(ip(OFFICE));
    world
        .submit(list(AddressList::Allow, network, None, b""))
        .unwrap();
    assert!(world.dropped_at_systems().is_empty());
    world
        .submit(CommandBody::DelistNetworks {
            list: AddressList::Allow,
            networks: vec![network],
        })
        .unwrap();
    assert_eq!(world.dropped_at_systems(), dropped);
    world.unblock(OFFICE);
    assert!(world.dropped_at_systems().is_empty());
}

#[test]
fn an_explanation_names_the_system_and_the_ports_that_are_let_through() {
    let mut world = world();
    world.report_attack_beside_phones(OFFICE, PBX1, &["203.0.113.7:5071"]);
    for (port, start) in [
        (
            None,
            "203.0.113.7 is blocked at 10.1.35.1 only, except for 1 working phone, until ",
        ),
        (
            Some(5071),
            "Port 5071 of 203.0.113.7 is let through, since a phone works from it.",
        ),
        (
            Some(5072),
            "Port 5072 of 203.0.113.7 is blocked at 10.1.35.1 only",
        ),
    ] {
        let explained = world.views.explain(ip(OFFICE), port, world.now);
        assert!(
            explained.sentence().starts_with(start),
            "{}",
            explained.sentence()
        );
        assert_eq!(explained.ruling.verdict.drops(), port == Some(5072));
    }
}

#[test]
fn repeats_at_one_system_last_longer_and_never_for_good() {
    let mut world = world();
    let minutes = |world: &mut World, system| {
        let blocked = world
            .report_attack_beside_phones(OFFICE, system, &[])
            .unwrap();
        assert_eq!(blocked.block_count, 0);
        let seconds = blocked.until.since(world.now).as_secs();
        world.advance_seconds(seconds + 1);
        seconds / 60
    };
    assert_eq!(
        [PBX1, PBX1, PBX2, PBX1, PBX1, PBX1].map(|system| minutes(&mut world, system)),
        [5, 15, 5, 60, 60, 60]
    );
    minutes(&mut world, PBX2);
    world.report_attack_beside_phones(OFFICE, PBX1, &[]);
    world.unblock(OFFICE);
    world.advance_seconds(1);
    assert_eq!(minutes(&mut world, PBX1), 5);
}

#[test]
fn the_leader_narrows_what_a_sensor_asks_for_an_address_with_known_source() {
    let mut world = world();
    world.report_known_source(OFFICE, PBX1);
    assert_eq!(world.observe(1, auth_failures(ip(OFFICE), 50, 0)).len(), 1);
    assert_eq!(
        world.report_attack(OFFICE, PBX1, Scope::Address),
        None,
        "its phones there are not known"
    );
    let change = changes_of(
        &world.log.last().unwrap().1,
        &world.model.protection(),
        THIS_HOST,
    );
    assert!(change.overruled.contains(&ip(OFFICE)));
    world.report_attack(OFFICE, PBX2, Scope::Address);
    world.report_attack(OFFICE, PBX1, Scope::AddressPort(5080));
    assert_eq!(
        world.dropped_at_systems(),
        [
            "203.0.113.7 port 5080 at 10.1.35.1",
            "203.0.113.7 at 10.1.35.2 except []"
        ]
    );
    assert!(!world.model.drops(ip(OFFICE)) && world.plan.port_blocks.is_empty());

    let by_hand = CommandBody::BlockAddress {
        source: ip(OFFICE),
        seconds: None,
        note: Text::default(),
    };
    world.submit(by_hand).unwrap();
    assert!(world.model.drops(ip(OFFICE)));
}

#[test]
fn a_block_around_phones_needs_their_whole_and_fresh_list() {
    let mut world = world();
    assert_eq!(world.report_attack(OFFICE, PBX1, Scope::AroundPhones), None);
    let phones = |source: IpAddr, count| {
        Vec::from_iter((1..=count).map(|port| SocketAddr::new(source, port)))
    };
    let mut list = PhonesSpared::new(ip(OFFICE), ip(PBX1), &phones(ip(OFFICE), 4_096)).unwrap();
    world.report(list.clone());
    world.advance_seconds(61);
    list.phones.push(SparedPhone {
        interface: 0,
        port: 5_000,
    });
    world.report(list);
    assert_eq!(world.report_attack(OFFICE, PBX1, Scope::AroundPhones), None);

    world
        .report_attack_beside_phones(OFFICE, PBX1, &["203.0.113.7:5071"])
        .unwrap();
    for last in 0..u8::try_from(MAX_SPARED / 4_096).unwrap() {
        let source = IpAddr::from([192, 0, 2, last]);
        world.report(PhonesSpared::new(source, ip(PBX1), &phones(source, 4_096)).unwrap());
    }
    assert!(
        desired_plan(&world.model.protection(), THIS_HOST, world.now)
            .at_systems
            .is_empty(),
        "its list has made room"
    );
    assert!(!world.cuts_off("203.0.113.7:5072", PBX1));
}

#[test]
fn an_ipv6_office_is_its_network_and_no_wider_block_contains_it() {
    let mut world = world();
    world.report_known_source("2001:db8:0:1::a", PBX6);
    let network = |blocked: Option<AddressBlocked>| {
        blocked.map(|block| format!("{} {}", block.source, block.scope))
    };
    let narrowed = world.report_attack("2001:db8:0:2::1", PBX6, Scope::Prefix(48));
    assert_eq!(network(narrowed).unwrap(), "2001:db8:0:2:: prefix/64");
    assert_eq!(
        world.report_attack("2001:db8:0:1::b", PBX6, Scope::Prefix(56)),
        None
    );
    let around =
        world.report_attack_beside_phones("2001:db8:0:1::b", PBX6, &["[2001:db8:0:1::a]:5060"]);
    assert_eq!(network(around).unwrap(), format!("{SITE} around-phones"));
    assert_eq!(
        world.dropped_at_systems(),
        [format!("{SITE} at {PBX6} except [[2001:db8:0:1::a]:5060]")]
    );
    let phones = ["[2001:db8:0:1::a]:5060", "[2001:db8:0:1::c]:5060"];
    assert_eq!(
        phones.map(|phone| world.cuts_off(phone, PBX6)),
        [false, true]
    );
    assert!(!world.model.drops(ip("2001:db8:0:1::c")));
    world.unblock("2001:db8:0:1::b");
    assert!(world.dropped_at_systems().is_empty());

    world
        .report_attack("2001:db8:7:1::1", PBX6, Scope::Prefix(48))
        .unwrap();
    let wide = "2001:db8:7::/48".parse().unwrap();
    let member = "2001:db8:7:ff00::9";
    let sentence = world.views.explain(ip(member), None, world.now).sentence();
    assert!(
        world.plan.blocked_nets.contains(&wide) && sentence.contains("2001:db8:7::/48"),
        "{sentence}"
    );
    world.unblock(member);
    assert!(!world.plan.blocked_nets.contains(&wide));
}

impl World {
    fn with_mail(mut self) -> Self {
        let [host, user, from] = ["mail.example.net", "", "pbx@example.net"].map(str::to_owned);
        let port = 465;
        let encryption = Encryption::Tls;
        let ehlo_name = String::new();
        let server = MailServer {
            host,
            port,
            encryption,
            user,
            password: None,
            from,
            may_be_inside: false,
            ehlo_name,
            oauth: None,
        };
        self.submit(CommandBody::mail(MailServerSet {
            after: Some(server),
            before: None,
        }))
        .unwrap();
        let recipients = vec!["noc@example.net".to_owned()];
        let after = Notifications {
            recipients,
            each_attack: false,
            ..Notifications::default()
        };
        self.submit(CommandBody::mail(NotificationsSet {
            after,
            before: Notifications::default(),
        }))
        .unwrap();
        self
    }

    fn report_note(&mut self, kind: NoteKind, account: &str) {
        self.report(NoteObserved {
            kind,
            source: ip(OFFICE),
            source_port: 5071,
            victim: ip(PBX1),
            victim_port: 5060,
            attack: AttackKind::Register,
            rule: None,
            account: Text::new(account.as_bytes()),
            user_agent: Text::default(),
            count: 7,
            line: Text::default(),
        });
    }

    /// Lets time pass, queues what is due, and returns the texts of all mails so far.
    fn mails_after(&mut self, seconds: u64) -> Vec<String> {
        self.advance_seconds(seconds);
        for topic in self.views.stale_devices_due(self.now) {
            let queued = MessagesQueued {
                topics: vec![topic],
                to: Addressees::Webhook,
            };
            assert_eq!(
                self.submit(CommandBody::mail(queued.clone()))
                    .unwrap()
                    .len(),
                1
            );
            assert_eq!(self.submit(CommandBody::mail(queued)).unwrap().len(), 0);
        }
        let mails = self
            .views
            .mail
            .outbox
            .queue(Channel::Mail)
            .waiting()
            .map(|message| {
                let entry = self
                    .log
                    .iter()
                    .find(|(index, _)| *index == message.index)
                    .map(|(_, entry)| entry.clone());
                let context = RenderContext {
                    entry,
                    ..RenderContext::default()
                };
                Writer::new(&self.views, "https://console")
                    .render(message, &context)
                    .unwrap()
                    .text()
            });
        mails.collect()
    }
}

#[test]
fn forgotten_lines_are_mailed_together_and_each_once_a_day() {
    let mut world = world().with_mail();
    let names = |mail: &String| {
        ["1001", "1002", "1003"].map(|account| mail.contains(&format!("{account}@pbx")))
    };
    world.report_note(NoteKind::StaleCredential, "1001@pbx");
    assert!(world.mails_after(30).is_empty());
    world.report_note(NoteKind::StaleCredential, "1002@pbx");
    let mails = world.mails_after(40);
    assert!(
        mails[0].contains("1001@pbx at 10.1.35.1, from 203.0.113.7"),
        "{mails:?}"
    );
    world.advance_seconds(1);
    world.report_note(NoteKind::StaleCredential, "1003@pbx");
    assert_eq!(world.mails_after(600).len(), 1);
    for _ in 0..25 {
        world.report_note(NoteKind::StaleCredential, "1001@pbx");
        world.mails_after(3_600);
    }
    let named = Vec::from_iter(world.mails_after(0).iter().map(names));
    assert_eq!(
        named,
        [
            [true, true, false],
            [false, false, true],
            [true, false, false]
        ]
    );
    assert_eq!(world.views.stale_devices("system", world.now).len(), 1);
}

#[test]
fn a_full_list_of_phones_is_mailed_once_a_day() {
    let mut world = world().with_mail();
    for _ in 0..2 {
        world.report_note(NoteKind::TooManyPhones, "");
        let mails = world.mails_after(3_600);
        assert!(
            mails.len() == 1 && mails[0].contains("10.1.35.1 holds most of it"),
            "{mails:?}"
        );
    }
}

#[test]
fn a_denied_network_spares_an_office_until_its_address_is_denied() {
    let mut world = world();
    world.report_known_source(OFFICE, PBX1);
    let deny = |world: &mut World, network: &str| {
        let item = ListItem {
            network: network.parse().unwrap(),
            expiry: Expiry::Never,
            note: Text::default(),
        };
        world
            .submit(CommandBody::ListNetworks {
                list: AddressList::Deny,
                items: vec![item],
            })
            .unwrap();
        assert_eq!(
            world.plan.spared,
            desired_plan(&world.model.protection(), THIS_HOST, world.now).spared
        );
    };
    deny(&mut world, "203.0.113.0/24");
    assert_eq!(world.plan.spared, [ip(OFFICE)].into());
    assert!(!world.model.drops(ip(OFFICE)));
    assert!(world.model.drops(ip("203.0.113.8")));
    let sentence = world.views.explain(ip(OFFICE), None, world.now).sentence();
    assert!(sentence.contains("spares it"), "{sentence}");

    deny(&mut world, "203.0.113.7/32");
    assert!(world.plan.spared.is_empty());
    assert!(world.model.drops(ip(OFFICE)));
}
