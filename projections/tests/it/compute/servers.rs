//! Names, addresses, placement, rights and the licence.

mod additions;
mod attackers;
pub(super) mod capacity;
mod ceph_files;
mod images;
mod incoming;
mod outages;
mod phones_back;
mod reachability;
pub(super) mod test_calls;
pub(super) mod toll_fraud;
mod trunks;
mod undo;
mod upgrades;

use projections::audit::{Outcome, Record, SettingHistory};
use projections::cluster::license_file::LicenseFile;
use ring::signature::{Ed25519KeyPair, KeyPair as _};

use super::*;

fn create_with_nic(nic: NicRequest) -> ComputeCommand {
    create(NewServer {
        nic,
        ..new("other")
    })
}

fn nic_at(address: &str) -> NicRequest {
    NicRequest {
        address: Some(address.parse().unwrap()),
        ..NicRequest::default()
    }
}

fn rename(server: ServerId, name: &str) -> ComputeCommand {
    ComputeCommand::Change {
        server,
        change: ServerChange {
            name: Some(name.to_owned()),
            ..ServerChange::default()
        },
        options: Vec::new(),
    }
}

#[test]
fn a_name_is_a_host_name_that_no_other_server_has() {
    let mut cluster = Cluster::new();
    for name in ["", "PBX", "-a", "a b", "a.b", "../a", "é", &"a".repeat(32)] {
        for command in [
            create(new(name)),
            clone_of(cluster.pbx, name),
            rename(cluster.pbx, name),
        ] {
            cluster.refuse(command, "invalid_value", "as in pbx-1");
        }
    }
    let other = cluster.create(new(&"a".repeat(31)));
    for command in [
        create(new("pbx")),
        clone_of(other, "pbx"),
        rename(other, "pbx"),
    ] {
        cluster.refuse(command, "already_exists", "'pbx'");
    }
    assert_eq!(cluster.grant(rename(cluster.pbx, "pbx")), []);
}

#[test]
fn an_address_carries_the_name_of_its_server_while_that_exists() {
    let mut cluster = Cluster::new();
    let name = |cluster: &Cluster, last| {
        Some(
            cluster
                .world
                .views
                .endpoints
                .of([10, 1, 0, last].into())?
                .name
                .visible(),
        )
    };
    cluster.grant(rename(cluster.pbx, "renamed"));
    assert_eq!(name(&cluster, 2).as_deref(), Some("renamed"));
    cluster.grant(create(new("half")));
    cluster.grant(rename(cluster.server("half").id, "undone"));
    cluster.grant(ComputeCommand::Cancel(cluster.task().id));
    cluster.complete(ComputeCommand::Delete(cluster.pbx));
    assert_eq!((name(&cluster, 2), name(&cluster, 3)), (None, None));
}

#[test]
fn an_address_is_a_free_one_of_a_network() {
    let mut cluster = Cluster::new();
    for (address, code, expected_text) in [
        (
            "10.1.0.2",
            "address_in_use",
            "in use by the virtual server pbx",
        ),
        (
            "10.1.0.0",
            "invalid_value",
            "no address of a host in 10.1.0.0/24",
        ),
        ("10.1.0.255", "invalid_value", "no address of a host"),
        ("10.1.0.1", "invalid_value", "gateway"),
        ("10.1.0.102", "invalid_value", "host of the cluster"),
        ("10.2.0.9", "invalid_value", "palisade network list"),
    ] {
        cluster.refuse(create_with_nic(nic_at(address)), code, expected_text);
    }
    cluster.complete(ComputeCommand::Delete(cluster.pbx));
    cluster.create(new("next"));
    assert_eq!(
        cluster.nic("next").addresses[0].address.to_string(),
        "10.1.0.3",
        "phones still call the deleted one"
    );
    cluster.grant(ComputeCommand::add_plain_network(network(
        "tiny",
        "10.2.0.0/30",
        SYSTEM,
    )));
    cluster.refuse(create(new("other")), "invalid_value", "such as lan or tiny");
    let nic = NicRequest {
        network: Some("TINY".to_owned()),
        ..NicRequest::default()
    };
    cluster.create(NewServer {
        nic: nic.clone(),
        ..new("small")
    });
    cluster.refuse(create_with_nic(nic), "network_full", "tiny");
}

#[test]
fn a_network_has_a_range_and_a_name_of_its_own() {
    let mut cluster = Cluster::new();
    let dmz = |range| network("dmz", range, SYSTEM);
    for (wanted, code, expected_text) in [
        (dmz("10.2.0.7/24"), "invalid_value", "write 10.2.0.0/24"),
        (dmz("12.0.0.0/7"), "invalid_value", "no range for servers"),
        (dmz("127.0.0.0/24"), "invalid_value", "no range for servers"),
        (dmz("10.1.0.128/25"), "range_in_use", "network lan"),
        (dmz("10.0.0.0/8"), "range_in_use", "network lan"),
        (
            network("LAN", "10.2.0.0/24", SYSTEM),
            "already_exists",
            "LAN",
        ),
        (
            network("dmz", "10.2.0.0/24", "acme"),
            "invalid_value",
            "palisade customer list",
        ),
        (
            ServerNetwork {
                bridge: "br0; ls".to_owned(),
                ..dmz("10.2.0.0/24")
            },
            "invalid_value",
            "as in br0",
        ),
        (
            ServerNetwork {
                gateway: [10, 2, 0, 255].into(),
                ..dmz("10.2.0.0/24")
            },
            "invalid_value",
            "gateway",
        ),
    ] {
        cluster.refuse(
            ComputeCommand::add_plain_network(wanted),
            code,
            expected_text,
        );
    }
    cluster.refuse(
        ComputeCommand::RemoveNetwork("lan".to_owned()),
        "still_in_use",
        "virtual servers",
    );
    cluster.grant(ComputeCommand::add_plain_network(dmz("2001:db8::/64")));
    cluster.create(NewServer {
        nic: NicRequest {
            network: Some("dmz".to_owned()),
            ..NicRequest::default()
        },
        ..new("six")
    });
    assert_eq!(
        cluster.nic("six").addresses[0].address.to_string(),
        "2001:db8::2"
    );
}

#[test]
fn decoys_are_the_addresses_that_nothing_has_or_had() {
    let mut cluster = Cluster::new();
    let gone = cluster.create(new("gone"));
    cluster.complete(ComputeCommand::Delete(gone));
    let hosts = [[10, 1, 0, 101].into()];
    assert_eq!(cluster.state().networks().decoys(&hosts), []);
    cluster.grant(set_decoys_in_lan());
    let decoys = cluster.state().networks().decoys(&hosts);
    let is_real = |last: &u8| {
        !decoys
            .iter()
            .any(|range| range.contains(&std::net::IpAddr::from([10, 1, 0, *last])))
    };
    assert_eq!(
        (0..=255).filter(is_real).collect::<Vec<_>>(),
        [0, 1, 2, 3, 101, 255]
    );
}

#[test]
fn a_mac_address_is_a_nic_s_and_a_conflict_names_the_other_server() {
    let mut cluster = Cluster::new();
    let other = cluster.create(new("two"));
    let taken = cluster.nic("pbx").mac;
    assert_eq!(taken.0[0], 2, "locally administered, and no multicast");
    for (wanted, code, expected_text) in [
        (Mac([0; 6]), "invalid_value", "all zeros"),
        (Mac([0xff; 6]), "invalid_value", "broadcast"),
        (Mac([1, 0, 0x5e, 0, 0, 1]), "invalid_value", "multicast"),
        (Mac([0x33, 0x33, 0, 0, 0, 1]), "invalid_value", "multicast"),
        (Mac([0, 0, 0x5e, 0, 1, 7]), "invalid_value", "VRRP"),
        (taken, "mac_in_use", "the virtual server pbx"),
    ] {
        cluster.refuse(set_mac(other, wanted), code, expected_text);
        cluster.refuse(
            create_with_nic(NicRequest {
                mac: Some(wanted),
                ..NicRequest::default()
            }),
            code,
            expected_text,
        );
    }
    cluster.observe("pbx", Condition::Running(Some(taken)));
    cluster.grant(set_mac(cluster.pbx, mac(1)));
    cluster.refuse(set_mac(other, taken), "mac_in_use", "pbx");
    cluster.observe("pbx", Condition::Stopped(None));
    cluster.grant(set_mac(other, taken));
}

#[test]
fn a_server_that_runs_with_the_mac_address_of_another_one_does_not_get_it() {
    let mut cluster = Cluster::new();
    let other = cluster.create(new("two"));
    for (name, id, holder) in [("pbx", cluster.pbx, "two"), ("two", other, "pbx")] {
        let taken = cluster.nic(holder).mac;
        cluster.observe(name, Condition::Running(Some(taken)));
        cluster.refuse(set_mac(id, taken), "mac_in_use", holder);
    }
}

#[test]
fn a_takeover_keeps_the_mac_address_of_its_point_unless_that_is_in_use() {
    for is_in_use in [false, true] {
        let mut cluster = Cluster::new();
        let original_mac = cluster.nic("pbx").mac;
        cluster.replicate();
        cluster.grant(set_mac(cluster.pbx, mac(1)));
        if is_in_use {
            cluster.complete(create_with_nic(NicRequest {
                mac: Some(original_mac),
                ..NicRequest::default()
            }));
        }
        cluster.grant(cluster.takeover_from_point());
        cluster.work_until(Some(Step::MakeVolume));
        let subject = cluster.server("pbx").subject();
        let to = PoolRef {
            host: TWO,
            pool: "main".to_owned(),
        };
        let moved = ServerMoved {
            subject,
            to,
            mac_held_by: is_in_use.then(|| "other".to_owned()),
        };
        assert!(
            cluster
                .report_step_result(Ok(Output::Done))
                .contains(&moved.into())
        );
        assert_eq!(cluster.nic("pbx").mac == original_mac, !is_in_use);
    }
}

#[test]
fn a_host_that_is_not_ready_names_the_command_that_helps() {
    let missing = || {
        Some(MissingPrerequisite {
            what: "LXC is not installed".to_owned(),
            remedy: "apt install lxc".to_owned(),
        })
    };
    let on_two = NewServer {
        host: Some(TWO),
        ..new("other")
    };
    for (host_capabilities, wanted, expected_text) in [
        (
            None,
            on_two.clone(),
            "does not answer; run `sudo palisade storage init` there",
        ),
        (
            Some(HostCapabilities {
                pools: Vec::new(),
                ..capabilities()
            }),
            on_two.clone(),
            "`sudo palisade storage init --path FOLDER_ON_BTRFS`",
        ),
        (
            Some(HostCapabilities {
                engines: vec![(EngineKind::Lxc, missing())],
                ..capabilities()
            }),
            on_two.clone(),
            "`apt install lxc`",
        ),
        (
            Some(HostCapabilities {
                templates: Vec::new(),
                ..capabilities()
            }),
            on_two.clone(),
            "`palisade template list`",
        ),
        (
            Some(capabilities()),
            NewServer {
                pool: Some("ssd".to_owned()),
                ..on_two.clone()
            },
            "`palisade storage list`",
        ),
    ] {
        let mut cluster = Cluster::new();
        cluster.report(
            TWO,
            Report::Capabilities {
                capabilities: host_capabilities,
                lease_seconds: 20,
            },
        );
        cluster.refuse(create(wanted), "host_not_ready", expected_text);
    }
    let mut cluster = Cluster::new();
    let machine = NewServer {
        engine: Some(EngineKind::Qemu),
        source: Source::Image("/a".to_owned()),
        ..on_two.clone()
    };
    cluster.refuse(
        create(machine.clone()),
        "no_virtualization",
        "host2: software_kvm(kvm_pvm)",
    );
    cluster.refuse(
        create(NewServer {
            may_emulate: true,
            ..machine
        }),
        "host_not_ready",
        "--kind qcow2",
    );
    cluster.silence_host(TWO);
    cluster.refuse(create(on_two), "host_inactive", "palisade cluster status");
    cluster.report(
        ONE,
        Report::Capabilities {
            capabilities: None,
            lease_seconds: 20,
        },
    );
    cluster.create(new("anywhere"));
    assert_eq!(cluster.server("anywhere").place.host, THREE);
}

#[test]
fn a_server_from_an_image_needs_a_root_password_of_its_own() {
    let mut cluster = Cluster::new();
    let image = NewServer::named("oci", Source::Image("/srv/image".to_owned()));
    cluster.refuse(
        create(image.clone()),
        "invalid_value",
        "--root-password-stdin",
    );
    let key = SecretId::new([1; 16]);
    cluster.grant(create(NewServer {
        password: Some(Sealed {
            key,
            bytes: vec![1],
        }),
        ..image
    }));
    assert!(
        matches!(&cluster.actions(ONE)[0], Action::Request(_, Some(sealed)) if sealed.key == key)
    );
    assert_eq!(cluster.state().secret_keys(), [key].into());
    cluster.work_until(None);
    assert!(cluster.state().secret_keys().is_empty());
}

impl Cluster {
    pub(super) fn add_customer(&mut self, name: &str) {
        self.order(CommandBody::account(CustomerCreated {
            customer: name.to_owned(),
        }));
    }

    /// Submits all further commands with the token of a new user who has this role.
    pub(super) fn act_as(&mut self, role: &str, customers: &[&str]) {
        let number = u8::try_from(self.world.log.len()).unwrap();
        let user = UserId::new([number; 16]);
        let token = ApiTokenId::parse(&format!("Token{number:03}")).unwrap();
        let customers = customers.iter().map(ToString::to_string).collect();
        let email = format!("u{number}@example.net");
        let role = role.to_owned();
        let profile = Profile {
            email,
            role,
            customers,
            ..Profile::default()
        };
        let person = profile.person(user);
        self.order(CommandBody::account(UserCreated {
            user,
            profile,
            password: None,
            link: None,
        }));
        let name = "test".to_owned();
        let restrictions = TokenRestrictions::default();
        self.order(CommandBody::account(ApiTokenCreated {
            user: person,
            token,
            name,
            hash: [number; 32],
            restrictions,
        }));
        let address = [192, 0, 2, 1].into();
        self.credential = Some(Credential {
            kind: CredentialKind::ApiToken,
            id: token.credential(),
            address,
        });
    }

    /// The audit record of the last entry.
    fn last_audit_record(&self) -> Option<Record> {
        let (index, envelope) = self.world.log.last().unwrap();
        Record::of(
            *index,
            envelope,
            &SettingHistory::default(),
            &self.world.views.hosts,
        )
    }
}

#[test]
fn the_audit_log_names_only_the_addresses_or_options_that_have_changed() {
    let mut cluster = Cluster::new();
    let limit = ComputeCommand::Change {
        server: cluster.pbx,
        change: ServerChange::default(),
        options: vec![ServerOption::Cpus(Cpus(150))],
    };
    let add = ComputeCommand::AddAddress {
        server: cluster.pbx,
        request: NicRequest::default(),
    };
    for (command, expected) in [
        (
            limit,
            [
                "options",
                "address_filter/on",
                "cpus/1.5, address_filter/on",
            ],
        ),
        (
            add,
            ["addresses", "eth0/10.1.0.2", "eth0/10.1.0.2, eth0/10.1.0.3"],
        ),
    ] {
        cluster.grant(command);
        let changes = cluster
            .last_audit_record()
            .unwrap()
            .changes
            .into_iter()
            .filter(|change| !["name", "customer"].contains(&change.field.as_str()));
        let actual: Vec<_> = changes
            .map(|change| [change.field, change.before.unwrap(), change.after.unwrap()])
            .collect();
        assert_eq!(actual, [expected]);
    }
}

#[test]
fn each_command_needs_its_privilege() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    let pbx = cluster.pbx;
    let point = cluster.task().point();
    cluster.act_as("viewer", &[]);
    let pool = ComputeCommand::MakePool {
        host: ONE,
        name: "b".to_owned(),
        kind: StoreKind::Btrfs,
        site: PoolSite::Default,
    };
    let edits = [
        create(new("a")),
        clone_of(pbx, "a"),
        rename(pbx, "a"),
        ComputeCommand::Delete(pbx),
        ComputeCommand::RestoreTest(point),
    ];
    let copies = [
        ComputeCommand::Run("geo".to_owned()),
        ComputeCommand::RemoveSchedule("geo".to_owned()),
        ComputeCommand::RemovePoint(point),
    ];
    for (privilege, commands) in [
        (
            "vps.operate",
            vec![
                ComputeCommand::Start(pbx),
                ComputeCommand::Stop {
                    server: pbx,
                    grace_seconds: None,
                },
            ],
        ),
        ("vps.edit", edits.into()),
        (
            "vps.edit",
            vec![ComputeCommand::Restore {
                with_trunks: false,
                point,
                name: None,
                nic: None,
            }],
        ),
        (
            "vps.takeover",
            vec![
                ComputeCommand::Move {
                    server: pbx,
                    to: Some(TWO),
                },
                cluster.takeover(false),
                ComputeCommand::RestoreTestOnHost {
                    server: pbx,
                    host: TWO,
                },
            ],
        ),
        (
            "storage.edit",
            vec![
                pool,
                ComputeCommand::RemoveNetwork("lan".to_owned()),
                set_decoys_in_lan(),
            ],
        ),
        (
            "replication.edit",
            copies
                .into_iter()
                .chain(backups(keep_last(1), false))
                .collect(),
        ),
        ("only a host", vec![ComputeCommand::Report(Report::Due)]),
    ] {
        for command in commands {
            cluster.refuse(command, "forbidden", privilege);
        }
    }
    cluster.act_as("operator", &[]);
    cluster.grant(ComputeCommand::Stop {
        server: pbx,
        grace_seconds: None,
    });
}

#[test]
fn a_customer_sees_and_names_only_its_own() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    let pbx = cluster.pbx;
    let taken = cluster.nic("pbx").mac;
    let foreign = cluster.task();
    cluster.add_customer("acme");
    let own_network = ServerNetwork {
        bridge: "br1".to_owned(),
        ..network("acme", "10.2.0.0/24", "acme")
    };
    cluster.grant(ComputeCommand::add_plain_network(own_network));
    cluster.act_as("partition-admin", &["acme"]);
    let acme_server = cluster.create(new("own"));
    assert_eq!(
        (
            cluster.server("own").profile.customer.as_str(),
            cluster.nic("own").addresses[0].network.as_str()
        ),
        ("acme", "acme")
    );
    let restore = ComputeCommand::Restore {
        with_trunks: false,
        point: foreign.point(),
        name: Some("a".to_owned()),
        nic: None,
    };
    for command in [
        ComputeCommand::Stop {
            server: pbx,
            grace_seconds: None,
        },
        clone_of(pbx, "a"),
        ComputeCommand::Delete(pbx),
        restore,
        ComputeCommand::Cancel(foreign.id),
    ] {
        cluster.refuse(command, "not_found", "that you can see");
    }
    let image = NewServer::named("a", Source::Image("/etc".to_owned()));
    for command in [
        ComputeCommand::Move {
            server: acme_server,
            to: Some(TWO),
        },
        create(image),
        ComputeCommand::Run("geo".to_owned()),
    ] {
        cluster.refuse(command, "not_found", "are the provider's");
    }
    cluster.refuse(
        set_mac(acme_server, taken),
        "mac_in_use",
        "a virtual server of another customer",
    );
    cluster.refuse(
        create_with_nic(nic_at("10.1.0.9")),
        "invalid_value",
        "no network that this server can use",
    );
    let elsewhere = NewServer {
        customer: Some(SYSTEM.to_owned()),
        ..new("a")
    };
    cluster.refuse(
        create(elsewhere),
        "invalid_value",
        "not one of your customers",
    );
}

#[test]
fn a_restored_server_gets_its_former_nic_but_no_network_of_another_customer() {
    let mut cluster = Cluster::new();
    let nic = cluster.nic("pbx");
    for command in backups(keep_last(1), false) {
        cluster.grant(command);
    }
    cluster.run("nightly");
    let restore = ComputeCommand::Restore {
        with_trunks: false,
        point: cluster.task().point(),
        name: None,
        nic: Some(NicRequest::default()),
    };
    cluster.refuse(restore.clone(), "already_exists", "'pbx'");
    cluster.complete(ComputeCommand::Delete(cluster.pbx));
    cluster.complete(restore.clone());
    assert_eq!(
        (cluster.nic("pbx"), cluster.server("pbx").place.host),
        (nic, THREE)
    );
    cluster.complete(ComputeCommand::Delete(cluster.server("pbx").id));
    cluster.add_customer("acme");
    cluster.grant(ComputeCommand::RemoveNetwork("lan".to_owned()));
    cluster.grant(ComputeCommand::add_plain_network(network(
        "lan",
        "10.1.0.0/24",
        "acme",
    )));
    cluster.complete(restore);
    assert_eq!(cluster.server("pbx").profile.nics, []);
}

#[test]
fn an_expired_licence_refuses_what_is_new_and_protects_what_exists() {
    let mut cluster = Cluster::new();
    let signer = Ed25519KeyPair::from_seed_unchecked(&[1; 32]).unwrap();
    let now = cluster.world.now;
    let terms = LicenseTerms {
        key: "D14D7D0E".to_owned(),
        authority: signer.public_key().as_ref().try_into().unwrap(),
        customer: "Example".to_owned(),
        host_limit: 3,
        issued_at: now,
        not_before: None,
        expires_at: now.after(std::time::Duration::from_secs(86_400)),
    };
    let file = LicenseFile::sign(&terms, &signer).to_string();
    let applied = LicenseApplied {
        terms,
        file,
        forced: false,
        by: Actor::System,
    };
    cluster.order(CommandBody::License(Box::new(applied.into())));
    cluster.world.advance_seconds(14 * 86_400);
    cluster.grant(ComputeCommand::add_schedule(geo_schedule(2)));
    cluster.world.advance_seconds(86_400);
    let schedule = ComputeCommand::add_schedule(Schedule {
        name: "more".to_owned(),
        ..geo_schedule(1)
    });
    for command in [create(new("a")), clone_of(cluster.pbx, "a"), schedule] {
        cluster.refuse(command, "license_expired", "palisade update-license");
    }
    cluster.run("geo");
    cluster.complete(cluster.takeover(false));
    assert_eq!(cluster.server("pbx").place.host, TWO);
}

#[test]
fn the_audit_log_has_each_wish_and_each_end_and_no_step() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    let pbx = cluster.pbx;
    cluster.act_as("administrator", &[]);
    for (command, request_action, end_action) in [
        (
            ComputeCommand::Stop {
                server: pbx,
                grace_seconds: None,
            },
            "vps.stop",
            None,
        ),
        (ComputeCommand::Start(pbx), "vps.start", None),
        (set_mac(pbx, mac(1)), "vps.change", None),
        (
            ComputeCommand::RestoreTestOnHost {
                server: pbx,
                host: TWO,
            },
            "vps.drill",
            Some("task.end"),
        ),
        (
            cluster.takeover(false),
            "vps.takeover",
            Some("vps.switch-host"),
        ),
        (
            ComputeCommand::Move {
                server: pbx,
                to: Some(THREE),
            },
            "vps.move",
            Some("task.end"),
        ),
        (
            ComputeCommand::Delete(pbx),
            "vps.delete",
            Some("vps.remove"),
        ),
        (create(new("pbx")), "vps.add", Some("task.end")),
    ] {
        cluster.grant(command);
        let record = cluster.last_audit_record().unwrap();
        assert_eq!(
            (record.action, record.customers),
            (request_action, vec![SYSTEM.to_owned()])
        );
        assert!(
            record.actor.email.is_some()
                && record.targets.iter().any(|target| target.name == "pbx")
        );
        if request_action == "vps.move" {
            cluster.work_until(Some(Step::Start));
            assert_eq!(
                cluster.last_audit_record().map(|record| record.action),
                Some("vps.switch-host")
            );
        }
        if end_action.is_some() {
            cluster.work_until(None);
            assert_eq!(
                cluster.last_audit_record().map(|record| record.action),
                end_action
            );
        }
    }
    cluster.grant(clone_of(cluster.server("pbx").id, "copy"));
    cluster.report_step_result(Ok(Output::Done));
    assert_eq!(cluster.last_audit_record(), None);
    cluster.report_step_result(step_failure(ProblemCode::NoSpace));
    assert!(
        cluster
            .last_audit_record()
            .unwrap()
            .sentence
            .contains("it broke")
    );
    cluster.grant(ComputeCommand::Delete(cluster.server("pbx").id));
    cluster.report_step_result(step_failure(ProblemCode::EngineFailed));
    assert_eq!(cluster.last_audit_record().unwrap().result, Outcome::Error);
}
