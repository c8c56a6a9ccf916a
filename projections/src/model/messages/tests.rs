//! What is queued when, and who may send it.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use log_format::event::*;
use log_format::ids::*;
use log_format::time::Timestamp;

use crate::access::{Caller, HOUSEKEEPING};
use crate::common::Rejection;
use crate::common::{Calendar, Day};
use crate::mail::*;
use crate::model::command::{Command, CommandBody};
use crate::model::decide::{Decision, decide};
use crate::model::state::Model;
use crate::protection::{Expiry, ListItem};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3_600);

#[test]
fn ten_thousand_attackers_make_ten_mails_at_once_and_a_hundred_a_day() {
    let mut world = World::new();
    for number in 0..10_000 {
        world.attack(number, Sanction::Block);
    }
    let is_last = |message: &Message| matches!(message.topic, Topic::Attack { is_last: true, .. });
    assert_eq!(
        world.waiting_mails().map(is_last).collect::<Vec<_>>(),
        [[false; 9].as_slice(), &[true]].concat()
    );
    for number in 10_000..20_000 {
        world.now = world.now.after(8 * SECOND);
        world.attack(number, Sanction::Block);
    }
    assert_eq!(world.waiting_mails().count(), 100);
}

#[test]
fn an_incident_has_one_mail_and_no_event_keeps_an_unblocked_source() {
    let mut world = World::new();
    for sanction in [
        Sanction::SoftBlock,
        Sanction::SoftBlock,
        Sanction::Block,
        Sanction::Block,
        Sanction::Shape,
    ] {
        world.now = world.now.after(60 * SECOND);
        world.attack(1, sanction);
    }
    for number in 2..9 {
        world.attack(number, Sanction::Shape);
    }
    let group = |message: &Message| {
        if let Topic::Attack { group, .. } = message.topic {
            Some(group)
        } else {
            None
        }
    };
    assert_eq!(
        world.waiting_mails().filter_map(group).collect::<Vec<_>>(),
        [source(1), VICTIM]
    );
}

#[test]
fn a_stolen_account_is_mailed_during_a_flood_once_an_hour_and_24_times_a_day() {
    let mut world = World::new();
    for number in 0..20 {
        world.attack(number, Sanction::Block);
    }
    world.change_notifications(|set| set.each_attack = false);
    let fraud = |world: &mut World, victim| {
        world.run(
            1,
            CommandBody::Observe(
                NoteObserved {
                    victim,
                    ..crate::protection::fraud()
                }
                .into(),
            ),
        );
        world
            .waiting_mails()
            .filter(|mail| {
                matches!(
                    mail.topic,
                    Topic::Abuse {
                        kind: Abuse::AccountFraud,
                        ..
                    }
                )
            })
            .count()
    };
    assert_eq!(
        [fraud(&mut world, VICTIM), fraud(&mut world, VICTIM)],
        [1, 1]
    );
    world.now = world.now.after(HOUR + SECOND);
    assert_eq!(fraud(&mut world, VICTIM), 2);
    assert_eq!(
        (0..40)
            .map(|number| fraud(&mut world, source(number)))
            .max(),
        Some(24)
    );
    world.now = world.now.after(25 * HOUR);
    assert_eq!(fraud(&mut world, VICTIM), 25);
}

#[test]
fn guessing_among_working_phones_has_its_own_mail_unless_the_source_is_exempt() {
    let guessing = Topic::Abuse {
        ordinal: 0,
        kind: Abuse::Guessing,
        system: VICTIM,
    };
    let ordinary = Topic::Attack {
        ordinal: 0,
        group: VICTIM,
        is_last: false,
    };
    let topics = |world: &World| {
        world
            .waiting_mails()
            .map(|mail| mail.topic.clone())
            .collect::<Vec<_>>()
    };
    let mut world = World::new();
    for _ in 0..7 {
        world.attack(1, Sanction::Observe);
        world.now = world.now.after(HOUR + SECOND);
    }
    assert_eq!(topics(&world), [guessing.clone(), guessing]);

    let mut allowed = World::new();
    let item = ListItem {
        network: source(1).into(),
        expiry: Expiry::Never,
        note: Text::default(),
    };
    allowed.run(
        1,
        CommandBody::ListNetworks {
            list: AddressList::Allow,
            items: vec![item],
        },
    );
    allowed.attack(1, Sanction::Observe);
    assert_eq!(topics(&allowed), [ordinary]);
}

#[test]
fn each_switch_stops_its_mails() {
    let switches_off: [fn(&mut Notifications); 3] = [
        |set| set.is_enabled = false,
        |set| set.each_attack = false,
        |set| set.recipients.clear(),
    ];
    for change in switches_off {
        let mut world = World::new();
        world.change_notifications(change);
        world.attack(1, Sanction::Block);
        assert_eq!(world.waiting_mails().count(), 0);
    }
    let mut world = World::new();
    world.change_notifications(|set| set.daily_summary = false);
    assert_eq!(
        world.model.mail.summary_due(world.now.after(72 * HOUR)),
        None
    );
}

#[test]
fn a_year_has_one_summary_for_each_day_sent_on_the_next() {
    // These times do not exist on one day of the year, or exist twice.
    for (zone, minute) in [
        ("Europe/Sarajevo", 150),
        ("America/Santiago", 0),
        ("America/Santiago", 1_410),
        ("UTC", 420),
    ] {
        let mut world = World::new();
        let calendar = Calendar::named(zone).unwrap();
        world.change_notifications(|set| {
            (set.time_zone, set.daily_minute) = (zone.to_owned(), minute)
        });
        for _ in 0..366 * 48 {
            world.now = world.now.after(HOUR / 2);
            for topic in world
                .model
                .mail
                .due_topics(&world.model.accounts, world.now)
            {
                world.queue(&topic);
                world.queue(&topic);
            }
        }
        let first = calendar
            .day_of(world.waiting_mails().next().unwrap().queued_at)
            .before(1);
        assert_eq!(world.waiting_mails().count(), 366, "{zone}");
        for (day, message) in (first.0..).zip(world.waiting_mails()) {
            assert_eq!(message.topic, Topic::Summary { day }, "{zone}");
            assert_eq!(
                calendar.day_of(message.queued_at),
                Day(day).next(),
                "{zone}"
            );
        }
    }
}

#[test]
fn after_a_long_stop_a_week_of_summaries_is_made_up() {
    let mut world = World::new();
    world.now = world.now.after(30 * 24 * HOUR);
    while let Some(Day(day)) = world.model.mail.summary_due(world.now) {
        world.queue(&Topic::Summary { day });
    }
    assert_eq!(world.waiting_mails().count(), 7);
}

#[test]
fn one_host_holds_a_claim_until_it_is_gone_or_hangs() {
    let mut world = World::new();
    world.attack(1, Sanction::Block);
    assert!(world.claim(1, 1) && !world.claim(2, 1) && !world.claim(2, 2));
    world.run(
        2,
        CommandBody::MarkHostInactive {
            host: HostId::new(1),
            last_heard: world.now,
        },
    );
    assert!(world.claim(2, 2) && !world.claim(1, 3));
    assert!(
        !world.fail(attempt(1, 1), FailureScope::Final),
        "a late failure ends no newer claim"
    );
    world.now = world.now.after(301 * SECOND);
    assert!(world.claim(1, 3));
    assert!(
        world.run(
            2,
            CommandBody::mail(MessageSent {
                attempt: attempt(2, 2)
            })
        ),
        "a late success counts"
    );
    assert_eq!(world.waiting_mails().count(), 0);
}

#[test]
fn pauses_grow_and_a_mail_that_is_given_up_can_be_retried() {
    let mut world = World::new();
    world.attack(1, Sanction::Block);
    let start = world.now;
    let mut pauses = Vec::new();
    for number in 1.. {
        assert!(world.claim(1, number) && world.fail(attempt(1, number), FailureScope::Server));
        let outbox = &world.model.mail.outbox;
        assert_eq!(
            outbox.next_to_send(Channel::Mail, |_| true, world.now),
            None
        );
        let Some(due) = world.waiting_mails().next().map(|message| message.due) else {
            break;
        };
        pauses.push(due.since(world.now).as_secs());
        world.now = due;
    }
    assert_eq!(pauses[..11], [1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300]);
    assert_eq!(world.now.since(start).as_secs() / 3_600, 5 * 24);
    assert!(world.run(1, CommandBody::mail(MessagesRetried { count: 0 })));
    assert!(
        world
            .model
            .mail
            .outbox
            .next_to_send(Channel::Mail, |_| true, world.now.after(SECOND))
            .is_some()
    );
}

#[test]
fn a_failed_mail_is_forgotten_after_a_week() {
    let mut world = World::new();
    world.attack(1, Sanction::Block);
    assert!(world.claim(1, 1) && world.fail(attempt(1, 1), FailureScope::Final));
    let cut = Event::from(ChapterCut {
        chapter: ChapterNumber::new(1),
        last: LogIndex::new(1),
    });
    for (days, kept) in [(6, 1), (8, 0)] {
        world.model.mail.evolve(
            &cut,
            &world.model.accounts,
            LogIndex::new(99),
            world.now.after(days * 24 * HOUR),
        );
        assert_eq!(
            world.model.mail.outbox.queue(Channel::Mail).failed().len(),
            kept
        );
    }
}

#[test]
fn a_full_outbox_shows_its_oldest_as_failed() {
    let mut world = World::new();
    let topic = Topic::ReplicationRecovered {
        server: Text::default(),
        target: Text::default(),
    };
    for _ in 0..MAX_WAITING + 2 {
        world.queue(&topic);
    }
    let queue = world.model.mail.outbox.queue(Channel::Mail);
    assert_eq!(queue.waiting().len(), MAX_WAITING);
    assert_eq!(
        queue
            .failed()
            .map(|message| message.number.get())
            .collect::<Vec<_>>(),
        [1, 2]
    );
}

#[test]
fn the_webhook_gets_incidents_in_order_and_each_failing_firewall_once() {
    let mut world = World::new();
    let host = HostId::new(2);
    let set = |expected_version, url: &[u8]| CommandBody::ChangeSettings {
        expected_version,
        changes: vec![SettingChange::Webhook(Text::new(url))],
    };
    world.run(1, set(0, b"https://example.net/hook"));
    world.run(
        1,
        CommandBody::MarkHostInactive {
            host,
            last_heard: world.now,
        },
    );
    for enforced in [7, 7, 9].map(LogIndex::new) {
        world.queue(&Topic::FirewallFailing {
            host,
            enforced,
            reason: Text::default(),
        });
    }
    let waiting = |world: &World| {
        world
            .model
            .mail
            .outbox
            .queue(Channel::Webhook)
            .waiting()
            .len()
    };
    assert_eq!(
        waiting(&world),
        2,
        "the alert about the host has the message"
    );
    assert!(world.claim(1, 1));
    assert_eq!(
        world
            .model
            .mail
            .outbox
            .next_to_send(Channel::Webhook, |_| true, world.now.after(SECOND)),
        None
    );
    world.run(1, set(1, b""));
    assert_eq!(waiting(&world), 0);
}

#[test]
fn the_webhook_gets_its_pause_and_a_message_that_keeps_failing_is_overtaken() {
    let mut world = World::new();
    let host = HostId::new(2);
    let changes = vec![SettingChange::Webhook(Text::new(
        b"https://example.net/hook",
    ))];
    world.run(
        1,
        CommandBody::ChangeSettings {
            expected_version: 0,
            changes,
        },
    );
    for enforced in [7, 9].map(LogIndex::new) {
        world.queue(&Topic::FirewallFailing {
            host,
            enforced,
            reason: Text::default(),
        });
    }
    let next = |world: &World, seconds| {
        let next = world.model.mail.outbox.next_to_send(
            Channel::Webhook,
            |_| true,
            world.now.after(SECOND * seconds),
        );
        next.map(|message| message.number.get())
    };
    assert!(world.claim(1, 1));
    let deferred = MessageDeferred {
        attempt: attempt(1, 1),
        seconds: 600,
        reason: Text::default(),
    };
    assert!(world.run(1, CommandBody::mail(deferred)));
    assert_eq!(
        [599, 601].map(|seconds| next(&world, seconds)),
        [None, Some(1)]
    );
    world.now = world.now.after(SECOND * 601);
    assert!(world.claim(1, 2) && world.fail(attempt(1, 2), FailureScope::Message));
    assert_eq!(next(&world, 0), None, "the order holds for three attempts");
    assert!(world.claim(1, 3) && world.fail(attempt(1, 3), FailureScope::Message));
    assert_eq!(
        [0, 5].map(|seconds| next(&world, seconds)),
        [Some(2), Some(1)]
    );
}

#[test]
fn the_owner_of_a_token_is_warned_once_at_each_step_that_its_life_has() {
    for (days, expected) in [(30, vec![14, 3, 1]), (7, vec![3, 1]), (1, vec![])] {
        let mut world = World::new();
        world.change_notifications(|set| set.is_enabled = false);
        let [email, role] = ["ana@example.net", "viewer"].map(str::to_owned);
        let id = UserId::new([1; 16]);
        let profile = Profile {
            email,
            role,
            ..Profile::default()
        };
        let user = profile.person(id);
        let token = ApiTokenId::parse("abcdefgh").unwrap();
        world.run(
            1,
            CommandBody::account(UserCreated {
                user: id,
                profile,
                password: None,
                link: None,
            }),
        );
        let restrictions = TokenRestrictions {
            until: Some(world.now.after(days * 24 * HOUR)),
            ..TokenRestrictions::default()
        };
        world.run(
            1,
            CommandBody::account(ApiTokenCreated {
                user,
                token,
                name: "a".to_owned(),
                hash: [0; 32],
                restrictions,
            }),
        );
        for _ in 0..40 * 24 {
            world.now = world.now.after(HOUR);
            world
                .model
                .mail
                .due_topics(&world.model.accounts, world.now)
                .iter()
                .for_each(|topic| world.queue(topic));
        }
        let step = |message: &Message| {
            if let Topic::TokenEnds { days, .. } = message.topic {
                Some(days)
            } else {
                None
            }
        };
        assert_eq!(
            world.waiting_mails().filter_map(step).collect::<Vec<_>>(),
            expected
        );
    }
}

#[test]
fn an_address_that_has_never_signed_in_gets_five_mails_a_day() {
    let mut world = World::new();
    let user = world.add_customer_user("bank", 1);
    assert_eq!(world.invite_until_refused(&user), 5);
    let before = Box::new(world.model.accounts.user(user.id).unwrap().profile.clone());
    let after = Box::new(Profile {
        status: UserStatus::Suspended,
        ..*before.clone()
    });
    let suspended = UserChanged {
        user: user.id,
        before: before.clone(),
        after: after.clone(),
    };
    assert!(
        world.run(1, CommandBody::account(suspended)),
        "a change needs no mail"
    );
    world.run(
        1,
        CommandBody::account(UserChanged {
            user: user.id,
            before: after,
            after: before,
        }),
    );
    assert_eq!(world.waiting_mails().count(), 5);
    world.now = world.now.after(24 * HOUR);
    assert_eq!(world.invite_until_refused(&user), 5);
}

#[test]
fn new_addresses_give_a_customer_no_more_mails() {
    let mut world = World::new();
    let mut sent = 0;
    for number in 0..50 {
        let user = world.add_customer_user("bank", number);
        sent += world.invite_until_refused(&user);
        world.run(1, CommandBody::account(UserRemoved { user }));
    }
    let neighbour = world.add_customer_user("shop", 50);
    assert_eq!([sent, world.invite_until_refused(&neighbour)], [103, 5]);
}

#[test]
fn many_customers_leave_half_of_the_outbox_and_the_first_turn_to_the_provider() {
    let mut world = World::new();
    for number in 0..1_100 {
        let user = world.add_customer_user(&format!("loud-{}", number / 20), number);
        world.invite_until_refused(&user);
    }
    assert!(
        (4_900..=MAX_WAITING / 2).contains(&world.waiting_mails().count()),
        "{}",
        world.waiting_mails().count()
    );
    world.attack(1, Sanction::Block);
    let next =
        world
            .model
            .mail
            .outbox
            .next_to_send(Channel::Mail, |_| true, world.now.after(SECOND));
    assert_eq!(next.unwrap().to.as_deref(), Some("noc@example.net"));
}

#[test]
fn a_full_outbox_gives_up_a_customers_mail_first() {
    let mut world = World::new();
    world.attack(1, Sanction::Block);
    let user = world.add_customer_user("bank", 1);
    world.invite_until_refused(&user);
    let topic = Topic::ReplicationRecovered {
        server: Text::default(),
        target: Text::default(),
    };
    for _ in 5..MAX_WAITING {
        world.queue(&topic);
    }
    let failed = world.model.mail.outbox.queue(Channel::Mail).failed();
    assert_eq!(
        failed.map(|message| message.user).collect::<Vec<_>>(),
        [Some(user.id)]
    );
}

const VICTIM: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 10));

fn source(number: u32) -> IpAddr {
    Ipv4Addr::from_bits(0xc612_0000 + number).into()
}

/// An attempt at the first message.
fn attempt(host: u64, number: u32) -> Attempt {
    Attempt {
        message: MessageNumber::new(1),
        number,
        host: HostId::new(host),
    }
}

/// Two hosts with a mail server and one recipient.
struct World {
    model: Model,
    now: Timestamp,
}

impl World {
    fn new() -> Self {
        let mut world = Self {
            model: Model::default(),
            now: Timestamp::parse("2026-01-01T12:10:00Z").unwrap(),
        };
        for host in [1, 2] {
            let name = Text::new(&[b'a' + host]);
            let addresses = vec![IpAddr::from([10, 0, 0, host])];
            world.run(
                1,
                CommandBody::EnrolHost {
                    host: HostId::new(host.into()),
                    name,
                    addresses,
                    peer: None,
                },
            );
        }
        world.run(1, CommandBody::RaiseLevel(LevelRaised { level: LEVEL }));
        let [host, user, from] = ["mail.example.net", "", "pbx@example.net"].map(str::to_owned);
        let encryption = Encryption::Tls;
        let after = Some(MailServer {
            host,
            port: 465,
            encryption,
            user,
            password: None,
            from,
            may_be_inside: false,
            ehlo_name: String::new(),
            oauth: None,
        });
        world.run(
            1,
            CommandBody::mail(MailServerSet {
                after,
                before: None,
            }),
        );
        world.change_notifications(|set| set.recipients.push("noc@example.net".to_owned()));
        world
    }

    /// Decides and folds a command of a host. Returns whether it had events.
    fn run(&mut self, host: u64, body: CommandBody) -> bool {
        self.try_run(host, body).unwrap()
    }

    /// Adds a user, and the customer if it is new.
    fn add_customer_user(&mut self, customer: &str, number: u128) -> Person {
        let customer = customer.to_owned();
        if !self.model.accounts.has_customer(&customer) {
            self.run(
                1,
                CommandBody::account(CustomerCreated {
                    customer: customer.clone(),
                }),
            );
        }
        let email = format!("{number}@example.net");
        let role = "viewer".to_owned();
        let profile = Profile {
            email,
            role,
            customers: vec![customer],
            ..Profile::default()
        };
        let person = profile.person(UserId::new(number.to_be_bytes()));
        self.run(
            1,
            CommandBody::account(UserCreated {
                user: person.id,
                profile,
                password: None,
                link: None,
            }),
        );
        person
    }

    /// Asks for log-in details until that is refused. Returns how many were queued.
    fn invite_until_refused(&mut self, user: &Person) -> usize {
        let order = || {
            CommandBody::mail(LoginMailOrdered {
                user: user.clone(),
                link: None,
            })
        };
        let mut queued = 0;
        while queued < 100 && self.try_run(1, order()).is_ok() {
            queued += 1;
        }
        queued
    }

    fn try_run(&mut self, host: u64, body: CommandBody) -> Result<bool, Rejection> {
        let origin = Origin {
            host: HostId::new(host),
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(0),
        };
        let command = Command {
            id: HOUSEKEEPING,
            origin,
            observed_at: self.now,
            by: Caller::SYSTEM,
            body,
        };
        let Decision::Events(events) = decide(&self.model, &command, self.now)? else {
            panic!("it is new")
        };
        let envelope = command.envelope(events, &self.model, self.now, &mut Salt::default);
        self.model.evolve(self.model.applied().next(), &envelope);
        Ok(!envelope.events.is_empty())
    }

    fn change_notifications(&mut self, change: impl FnOnce(&mut Notifications)) {
        let mut after = self.model.mail.notifications.clone();
        change(&mut after);
        self.run(
            1,
            CommandBody::mail(NotificationsSet {
                after,
                before: Notifications::default(),
            }),
        );
    }

    fn attack(&mut self, number: u32, sanction: Sanction) {
        let attack = crate::protection::attack_from(
            source(number),
            AttackKind::Register,
            Rule::BadRegistrations,
            sanction,
        );
        self.run(1, CommandBody::Observe(attack.into()));
    }

    fn queue(&mut self, topic: &Topic) {
        self.run(
            1,
            CommandBody::mail(MessagesQueued {
                topics: vec![topic.clone()],
                to: Addressees::Webhook,
            }),
        );
    }

    fn claim(&mut self, host: u64, number: u32) -> bool {
        self.run(
            host,
            CommandBody::mail(MessageClaimed {
                attempt: attempt(host, number),
            }),
        )
    }

    fn fail(&mut self, attempt: Attempt, scope: FailureScope) -> bool {
        self.run(
            attempt.host.get(),
            CommandBody::mail(MessageFailed {
                attempt,
                scope,
                reason: Text::default(),
            }),
        )
    }

    fn waiting_mails(&self) -> impl Iterator<Item = &Message> {
        self.model.mail.outbox.queue(Channel::Mail).waiting()
    }
}
