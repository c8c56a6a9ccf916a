//! A server that attacks is blocked at other servers, and never cut off.

use std::net::IpAddr;

use projections::alerts::{RenderContext, Writer};
use projections::protection::firewall::desired_plan;

use crate::compute::*;
use crate::world::{THIS_HOST, attack, auth_failures};

const OUTSIDE: [u8; 4] = [192, 0, 2, 5];

impl Cluster {
    /// Adds `hacked` and `own` of the customer alpha, and `victim`, `carrier` and `other` of bravo.
    fn with_customers(mut self) -> Self {
        for (customer, names) in [
            ("alpha", &["hacked", "own"][..]),
            ("bravo", &["victim", "carrier", "other"]),
        ] {
            self.order(CommandBody::account(CustomerCreated {
                customer: customer.to_owned(),
            }));
            for name in names {
                let customer = Some(customer.to_owned());
                let memory_bytes = Some(64 << 20);
                self.create(NewServer {
                    customer,
                    memory_bytes,
                    host: Some(THIS_HOST),
                    ..new(name)
                });
            }
        }
        self
    }

    fn address_of(&self, name: &str) -> IpAddr {
        self.nic(name).addresses[0].address
    }

    /// Reports that `hacked` has guessed passwords.
    fn report_guessing_at(
        &mut self,
        victim: IpAddr,
        scope: Scope,
        sanction: Sanction,
    ) -> Vec<Event> {
        let CommandBody::Observe(AttackEvent::Observed(observed)) =
            attack(self.address_of("hacked"), Evidence::Proven, sanction)
        else {
            panic!("no attack");
        };
        self.world.observe(
            1,
            CommandBody::Observe(
                AttackObserved {
                    victim,
                    scope,
                    ..observed
                }
                .into(),
            ),
        )
    }

    fn report_guessing_at_server(&mut self, name: &str) -> Vec<Event> {
        self.report_guessing_at(self.address_of(name), Scope::Address, Sanction::Block)
    }

    /// The names of the servers at which a host drops the packets of `hacked`. They are dropped
    /// nowhere else.
    fn closed_servers(&self, host: HostId) -> Vec<&str> {
        let plan = desired_plan(&self.world.model.protection(), host, self.world.now);
        assert!(
            plan.blocked.is_empty() && plan.port_blocks.is_empty() && plan.denied.is_empty(),
            "{plan:?}"
        );
        assert!(
            host != THIS_HOST || plan == self.world.plan,
            "{:?}",
            self.world.plan
        );
        let name = |pair: &Pair| {
            self.state()
                .networks()
                .server_sending_from(pair.victim)
                .unwrap()
                .profile
                .name
                .as_str()
        };
        let mut names: Vec<&str> = plan.pairs.keys().map(name).collect();
        names.sort_unstable();
        names
    }
}

#[test]
fn a_server_is_dropped_at_its_victims_and_at_strangers_until_it_is_unblocked() {
    let mut cluster = Cluster::new().with_customers();
    let source = cluster.address_of("hacked");
    let system = cluster.address_of("carrier");
    let pairs = vec![KnownSource {
        source,
        system,
        accounts: 1,
        shared_port: None,
        is_trunk: false,
    }];
    cluster.world.observe(
        1,
        CommandBody::Observe(AttackEvent::KnownSourcesSeen(KnownSourcesSeen { pairs })),
    );
    cluster.report_guessing_at_server("victim");
    assert_eq!(
        cluster.closed_servers(THIS_HOST),
        ["other", "pbx", "victim"]
    );
    assert_eq!(cluster.closed_servers(TWO), ["victim"]);
    assert_eq!(
        cluster.report_guessing_at_server("victim").len(),
        1,
        "that is blocked already"
    );
    cluster.report_guessing_at_server("own");
    assert_eq!(
        cluster.closed_servers(THIS_HOST),
        ["other", "own", "pbx", "victim"]
    );

    let sentence = cluster
        .world
        .views
        .explain(source, None, cluster.world.now)
        .sentence();
    assert!(
        sentence.contains("its phones and trunks go on working"),
        "{sentence}"
    );
    assert!(
        sentence.contains("server \"hacked\" of the customer \"alpha\""),
        "{sentence}"
    );
    cluster.order(CommandBody::UnblockAddress {
        source,
        allow_seconds: None,
    });
    assert!(cluster.closed_servers(THIS_HOST).is_empty());
}

#[test]
fn the_block_of_a_server_never_becomes_permanent_and_that_of_a_port_stays_at_its_victim() {
    let mut cluster = Cluster::new().with_customers();
    assert_eq!(
        cluster
            .world
            .observe(1, auth_failures(cluster.address_of("hacked"), 50, 0))
            .len(),
        1
    );
    cluster.report_guessing_at(
        cluster.address_of("victim"),
        Scope::AddressPort(5060),
        Sanction::Block,
    );
    assert_eq!(cluster.closed_servers(THIS_HOST), ["victim"]);
    for _ in 0..6 {
        cluster.world.advance_seconds(2 * 86_400);
        cluster.report_guessing_at_server("victim");
        assert_eq!(
            cluster.closed_servers(THIS_HOST),
            ["carrier", "other", "pbx", "victim"]
        );
    }
}

#[test]
fn a_server_that_attacks_the_outside_has_one_mail_with_its_customer_and_no_block() {
    let mut cluster = Cluster::new().with_customers();
    let [host, user, from] = ["mail.example.net", "", "pbx@example.net"].map(str::to_owned);
    let server = MailServer {
        host,
        port: 465,
        encryption: Encryption::Tls,
        user,
        password: None,
        from,
        may_be_inside: false,
        ehlo_name: String::new(),
        oauth: None,
    };
    cluster.order(CommandBody::mail(MailServerSet {
        after: Some(server),
        before: None,
    }));
    let recipients = vec!["noc@example.net".to_owned()];
    let after = Notifications {
        recipients,
        each_attack: false,
        ..Notifications::default()
    };
    cluster.order(CommandBody::mail(NotificationsSet {
        after,
        before: Notifications::default(),
    }));
    cluster.report_guessing_at(OUTSIDE.into(), Scope::Address, Sanction::Observe);
    let context = RenderContext {
        entry: Some(cluster.world.log.last().unwrap().1.clone()),
        ..RenderContext::default()
    };
    cluster.report_guessing_at(OUTSIDE.into(), Scope::Address, Sanction::Block);
    assert!(cluster.closed_servers(THIS_HOST).is_empty());

    let views = &cluster.world.views;
    let render = |message| {
        Writer::new(views, "https://console")
            .render(message, &context)
            .unwrap()
            .text()
    };
    let mails: Vec<String> = views
        .mail
        .outbox
        .queue(Channel::Mail)
        .waiting()
        .map(render)
        .collect();
    let mail_contains = |text| {
        mails[0]
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ")
            .contains(text)
    };
    assert!(
        mails.len() == 1
            && mail_contains("probably been broken into")
            && mail_contains("hacked")
            && mail_contains("alpha"),
        "{mails:?}"
    );
    let sentence = views
        .explain(cluster.address_of("hacked"), None, cluster.world.now)
        .sentence();
    assert!(sentence.contains("probably been broken into"), "{sentence}");
}
