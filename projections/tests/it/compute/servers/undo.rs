//! What undoing a removal restores, and who keeps what.

use std::net::IpAddr;

use log_format::event::Undo;

use crate::compute::*;

const OFFICE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(203, 0, 113, 7));

/// An event that sets something for acme or its server `a`, and a function that reads it back.
type Row = (Event, fn(&Cluster, &str) -> String);

fn acme() -> String {
    "acme".to_owned()
}

impl Cluster {
    fn with_acme() -> (Self, ServerId) {
        let mut cluster = Self::new();
        cluster.world.append_event(
            CallRecordsSet {
                customer: None,
                retention: CallRetention::USUAL,
                size_bytes: None,
            }
            .into(),
        );
        cluster.add_customer("acme");
        let server = cluster.create(new_server_of("acme", "a"));
        (cluster, server)
    }

    fn remove_acme(&mut self) -> Timestamp {
        self.world.advance_seconds(60);
        self.run_acme_command(CustomerCommand::Remove);
        self.world.advance_seconds(60);
        self.state()
            .customers()
            .kept_customers()
            .next_back()
            .unwrap()
            .removed_at
    }

    fn undelete_acme(&mut self, removed_at: Timestamp, name: &str) {
        self.run_acme_command(CustomerCommand::Undelete {
            removed_at,
            new_name: Some(name.to_owned()),
        });
    }

    fn hand_over(&mut self, server: ServerId, to: &str) {
        self.world.advance_seconds(60);
        self.grant(ComputeCommand::Customer {
            name: to.to_owned(),
            command: CustomerCommand::TakeServer(server),
        });
    }

    fn call_folder(&self, server: ServerId, customer: &str) -> Option<String> {
        self.state()
            .customers()
            .call_folder(server, customer)
            .map(str::to_owned)
    }
}

fn customer_terms_rows() -> Vec<Row> {
    let retention = CallRetention {
        message_days: 0,
        summary_days: 0,
    };
    let offer = ImageOffer::Customers(vec![acme()]);
    let image = Image {
        id: ImageId::new([3; 16]),
        name: "gold".to_owned(),
        source: "/gold".to_owned(),
        bytes: 1,
        offer,
    };
    vec![
        (
            CustomerSuspended {
                customer: acme(),
                reason: "fraud".to_owned(),
                running: vec![],
                is_removed: false,
            }
            .into(),
            |cluster, name| {
                format!(
                    "{:?}",
                    cluster
                        .world
                        .views
                        .accounts
                        .suspension(name)
                        .map(|suspension| &suspension.reason)
                )
            },
        ),
        (
            QuotasSet {
                customer: acme(),
                quotas: vec![(Resource::Servers, Some(3))],
            }
            .into(),
            |cluster, name| {
                format!(
                    "{:?}",
                    cluster
                        .state()
                        .customers()
                        .configured_quota(name, Resource::Servers)
                )
            },
        ),
        (
            LimitsImposed {
                customer: acme(),
                server: None,
                limits: vec![ServerOption::Bandwidth(9)],
                grace_seconds: None,
            }
            .into(),
            |cluster, name| format!("{:?}", cluster.state().customers().limits_of(name)),
        ),
        (
            CustomerDescribed {
                customer: acme(),
                display_name: "Acme".to_owned(),
                ..Default::default()
            }
            .into(),
            |cluster, name| {
                format!(
                    "{:?}",
                    cluster
                        .state()
                        .customers()
                        .description_of(name)
                        .map(|described| &described.display_name)
                )
            },
        ),
        (
            CallRecordsSet {
                customer: Some(acme()),
                retention,
                size_bytes: None,
            }
            .into(),
            |cluster, name| {
                format!(
                    "{:?}",
                    cluster.state().customers().call_retention(Some(name))
                )
            },
        ),
        (
            CertificateNamesGiven {
                customer: acme(),
                names: vec!["*.acme.example".to_owned()],
            }
            .into(),
            |cluster, name| cluster.state().networks().certificate_names(name).concat(),
        ),
        (ImageDefined { image }.into(), |cluster, name| {
            cluster
                .state()
                .inventory()
                .images()
                .any(|added| added.is_offered_to(name))
                .to_string()
        }),
        (
            NetworkOffered {
                name: "lan".to_owned(),
                customer: Some(acme()),
                is_offered: true,
            }
            .into(),
            |cluster, name| {
                let offer = cluster
                    .state()
                    .networks()
                    .offer_of(cluster.state().networks().all().next().unwrap());
                (offer == ImageOffer::Customers(vec![name.to_owned()])).to_string()
            },
        ),
    ]
}

fn protection_rows(subject: Subject) -> Vec<Row> {
    let at = Timestamp::ZERO;
    let baseline = CallBaseline {
        home: None,
        since: at,
        at,
        usual: vec![],
        peak: TollLoad::default(),
    };
    let dialling = Dialling {
        unreadable: 3,
        ..Dialling::default()
    };
    let geo = GeoProtection {
        is_on: true,
        policy: GeoPolicy::Deny,
        countries: vec![],
    };
    let note = Text::new(b"office");
    vec![
        (
            CustomerTollFraudSet {
                customer: acme(),
                mode: None,
                always_call: AlwaysCalled::default(),
            }
            .into(),
            |cluster, name| {
                cluster
                    .state()
                    .customers()
                    .toll_fraud_response(name)
                    .is_some()
                    .to_string()
            },
        ),
        (
            HomeCountrySet {
                customer: Some(acme()),
                country: Country::read("DE"),
            }
            .into(),
            |cluster, name| {
                format!(
                    "{:?}",
                    cluster
                        .state()
                        .inventory()
                        .configured_home_country(Some(name))
                )
            },
        ),
        (
            DiallingLearned {
                subject: subject.clone(),
                dialling,
            }
            .into(),
            |cluster, _| {
                format!(
                    "{:?}",
                    cluster.state().servers().dialling(cluster.server("a").id)
                )
            },
        ),
        (
            TollCallsAllowed {
                subject: subject.clone(),
                destinations: vec![],
            }
            .into(),
            |cluster, _| {
                cluster
                    .state()
                    .servers()
                    .toll_calls_allowed_at(cluster.server("a").id)
                    .to_string()
            },
        ),
        (
            CallBaselineLearned {
                subject: subject.clone(),
                baseline,
            }
            .into(),
            |cluster, _| {
                format!(
                    "{:?}",
                    cluster
                        .state()
                        .servers()
                        .call_baseline(cluster.server("a").id)
                )
            },
        ),
        (
            TestCallSet {
                subject: subject.clone(),
                setting: crate::compute::servers::test_calls::account("199", "600"),
            }
            .into(),
            |cluster, _| {
                format!(
                    "{:?}",
                    cluster
                        .state()
                        .servers()
                        .test_calls(cluster.server("a").id)
                        .setting
                )
            },
        ),
        (
            TestCallMade {
                subject: subject.clone(),
                occasion: TestCallOccasion::Request,
                task: None,
                call: crate::compute::servers::test_calls::WORKING_CALL,
            }
            .into(),
            |cluster, _| {
                format!(
                    "{:?}",
                    cluster
                        .state()
                        .servers()
                        .test_calls(cluster.server("a").id)
                        .last
                )
            },
        ),
        (
            SipAnswered {
                subject,
                port: 5070,
            }
            .into(),
            |cluster, _| {
                format!(
                    "{:?}",
                    cluster.state().inventory().sip_port(cluster.server("a").id)
                )
            },
        ),
        (
            CustomerListed {
                customer: acme(),
                list: AddressList::Allow,
                network: OFFICE.into(),
                until: None,
                note,
            }
            .into(),
            |cluster, name| {
                format!(
                    "{:?}",
                    cluster
                        .state()
                        .customers()
                        .lists_of(name)
                        .entry_for(OFFICE, cluster.world.now)
                )
            },
        ),
        (
            CustomerCountriesSet {
                customer: acme(),
                geo,
            }
            .into(),
            |cluster, name| format!("{:?}", cluster.state().customers().lists_of(name).geo),
        ),
    ]
}

#[test]
fn each_kind_that_is_said_to_be_restored_comes_back_and_reaches_no_namesake() {
    let (mut cluster, _) = Cluster::with_acme();
    let rows = [
        customer_terms_rows(),
        protection_rows(cluster.server("a").subject()),
    ]
    .concat();
    for kind in Kind::ALL.iter().copied() {
        let has_row = rows.iter().any(|(event, _)| event.kind() == kind);
        assert_eq!(has_row, kind.undo() == Undo::Restored, "{kind:?}");
    }
    let read_all =
        |cluster: &Cluster, name| Vec::from_iter(rows.iter().map(|(_, read)| read(cluster, name)));
    let unset = read_all(&cluster, "acme");
    for (event, read) in &rows {
        let before = read(&cluster, "acme");
        cluster.world.append_event(event.clone());
        assert_ne!(read(&cluster, "acme"), before, "{event:?} shows nothing");
    }
    let set = read_all(&cluster, "acme");
    let removed_at = cluster.remove_acme();
    cluster.add_customer("acme");
    cluster.create(new_server_of("acme", "a"));
    assert_eq!(read_all(&cluster, "acme"), unset);
    cluster.complete(ComputeCommand::Purge(cluster.server("a").id));
    cluster.undelete_acme(removed_at, "former");
    assert_eq!(read_all(&cluster, "former"), set);
}

#[test]
fn an_unblock_comes_back_unless_its_address_was_blocked_again() {
    let (mut cluster, _) = Cluster::with_acme();
    let attacker = IpAddr::from([203, 0, 113, 8]);
    let block = |source, seconds| CommandBody::BlockAddress {
        source,
        seconds: Some(seconds),
        note: Text::default(),
    };
    cluster.order(block(OFFICE, 36_000));
    cluster.order(block(attacker, 36_000));
    cluster.run_acme_command(CustomerCommand::Unblock(vec![OFFICE, attacker]));
    let removed_at = cluster.remove_acme();
    cluster.order(block(attacker, 72_000));
    cluster.undelete_acme(removed_at, "former");
    let unblocks = cluster
        .state()
        .customers()
        .lists_of("former")
        .unblocks(cluster.world.now);
    assert_eq!(
        Vec::from_iter(unblocks.map(|(address, _)| address)),
        [OFFICE]
    );
}

#[test]
fn a_suspended_customer_returns_suspended_and_resuming_starts_what_ran() {
    for reason in ["", "toll fraud"] {
        let (mut cluster, _) = Cluster::with_acme();
        cluster.run_acme_command(CustomerCommand::Suspend(reason.to_owned()));
        let removed_at = cluster.remove_acme();
        cluster.undelete_acme(removed_at, "acme");
        let suspension = cluster.world.views.accounts.suspension("acme").unwrap();
        assert_eq!(suspension.reason, reason);
        assert!(!suspension.is_removed && !cluster.server("a").is_on);
        cluster.run_acme_command(CustomerCommand::Resume);
        assert!(cluster.server("a").is_on);
    }
}

#[test]
fn calls_attacks_outages_and_bills_come_back_under_any_name() {
    for (has_namesake, name) in [(false, "acme"), (false, "former"), (true, "former")] {
        let (mut cluster, server) = Cluster::with_acme();
        let address = cluster.nic("a").addresses[0].address;
        let then = cluster.world.now.after(std::time::Duration::from_secs(30));
        let month = Month::at(then);
        let id = cluster
            .state()
            .customers()
            .usage()
            .customer_named("acme")
            .unwrap()
            .id;
        let usage = Usage {
            cpu_micros: 7,
            ..Usage::default()
        };
        let row = ServerUsage {
            subject: cluster.server("a").subject(),
            until: then,
            usage,
        };
        cluster.run_acme_command(CustomerCommand::Suspend(String::new()));
        let removed_at = cluster.remove_acme();
        let stopped = cluster
            .state()
            .servers()
            .downtime(month, "acme", server, cluster.world.now)
            .stopped;
        assert!(
            cluster
                .state()
                .customers()
                .retention_in_folder(server, "acme")
                .is_some()
        );
        if has_namesake {
            cluster.add_customer("acme");
            assert_eq!(cluster.call_folder(server, "acme"), None);
        }
        cluster.undelete_acme(removed_at, name);

        let state = cluster.state();
        let views = &cluster.world.views;
        assert_eq!(cluster.call_folder(server, name), Some(acme()));
        assert!(
            views
                .owners()
                .systems(|customer| customer == name)
                .owned_at(address, then)
        );
        let is_backdated = views.accounts.customer_since("acme") <= then && name == "acme";
        assert!(is_backdated || state.customers().returned_as("acme", then) == Some(name));
        assert_eq!(
            state.customers().returned_as("acme", cluster.world.now),
            None
        );
        assert!(
            state
                .servers()
                .outages()
                .all()
                .any(|record| record.outage.subject.id == server)
        );
        assert!(!stopped.is_zero());
        assert_eq!(
            state
                .servers()
                .downtime(month, name, server, cluster.world.now)
                .stopped,
            stopped
        );
        let bill = state
            .customers()
            .usage()
            .month_with(month, [row].into_iter());
        let payer = state
            .customers()
            .usage()
            .customer_of(&bill[0].subject)
            .unwrap();
        assert_eq!(
            (
                bill[0].subject.customer.as_str(),
                payer.id,
                payer.is_removed
            ),
            (name, id, false)
        );
    }
}

#[test]
fn a_server_that_comes_back_sees_no_attacks_on_another_that_had_its_address() {
    let (mut cluster, server) = Cluster::with_acme();
    let profile = cluster.server("a").profile.clone();
    let address = cluster.nic("a").addresses[0].address;
    cluster.complete(ComputeCommand::Delete(server));
    let other = ServerId::new([9; 16]);
    let profile = ServerSpec {
        customer: SYSTEM.to_owned(),
        ..profile
    };
    cluster.world.append_event(
        ServerAdded {
            server: other,
            profile,
            place: main_pool(ONE),
            is_on: false,
        }
        .into(),
    );
    let meanwhile = cluster.world.now;
    cluster.world.advance_seconds(60);
    cluster.complete(ComputeCommand::Purge(other));
    cluster.complete(ComputeCommand::Undelete {
        server,
        new_name: None,
    });
    assert_eq!(cluster.nic("a").addresses[0].address, address);
    assert!(
        !cluster
            .world
            .views
            .owners()
            .systems(|customer| customer == "acme")
            .owned_at(address, meanwhile)
    );
}

#[test]
fn after_a_handover_the_calls_stay_with_the_former_owner() {
    let (mut cluster, server) = Cluster::with_acme();
    cluster.add_customer("bank");
    cluster.hand_over(server, "bank");
    let bank_folder = cluster.call_folder(server, "bank").unwrap();
    assert_ne!(bank_folder, "acme");
    assert_eq!(cluster.call_folder(server, "acme"), Some(acme()));

    let read = || ComputeCommand::ReadCalls {
        systems: vec![RecordedSystem::Server(server)],
        with_messages: false,
    };
    cluster.act_as("partition-admin", &["acme"]);
    let noted = CallsRead {
        system: "a".to_owned(),
        customer: acme(),
        has_messages: false,
    };
    let mut events = cluster.grant(read());
    events.retain(|event| event.kind() == Kind::CallsRead);
    assert_eq!(events, [noted.into()]);
    cluster.credential = None;

    cluster.hand_over(server, "acme");
    assert_eq!(cluster.call_folder(server, "acme"), Some(acme()));
    cluster.complete(ComputeCommand::Purge(server));
    assert_eq!(
        cluster
            .state()
            .customers()
            .retention_in_folder(server, "acme"),
        None
    );
    assert!(
        cluster
            .state()
            .customers()
            .retention_in_folder(server, &bank_folder)
            .is_some()
    );
}

#[test]
fn a_later_customer_of_the_same_name_gets_no_calls_with_the_same_server() {
    let (mut cluster, server) = Cluster::with_acme();
    cluster.hand_over(server, SYSTEM);
    let removed_at = cluster.remove_acme();
    cluster.add_customer("acme");
    cluster.hand_over(server, "acme");
    assert_ne!(cluster.call_folder(server, "acme"), Some(acme()));
    assert!(
        cluster
            .state()
            .customers()
            .retention_in_folder(server, "acme")
            .is_some()
    );
    cluster.run_acme_command(CustomerCommand::Purge(Some(removed_at)));
    assert_eq!(
        cluster
            .state()
            .customers()
            .retention_in_folder(server, "acme"),
        None
    );
}
