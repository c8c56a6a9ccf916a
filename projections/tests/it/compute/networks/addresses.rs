//! Servers with several NICs and addresses, and with options.

use std::net::IpAddr;

use engine_protocol::EngineRequest;

use crate::compute::*;

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn request_in_network(network: &str) -> NicRequest {
    NicRequest {
        network: Some(network.to_owned()),
        ..NicRequest::default()
    }
}

fn set_cpu_limit(server: ServerId, hundredths: u32) -> ComputeCommand {
    ComputeCommand::Change {
        server,
        change: ServerChange::default(),
        options: vec![ServerOption::Cpus(Cpus(hundredths))],
    }
}

impl Cluster {
    /// `pbx` with an IPv6 address on its first NIC, and a second NIC in the network `wan`.
    fn with_two_nics() -> Self {
        let mut cluster = Self::new();
        let wan = ServerNetwork {
            bridge: "br1".to_owned(),
            ..network("wan", "10.2.0.0/24", SYSTEM)
        };
        for network in [wan, network("lan6", "2001:db8::/64", SYSTEM)] {
            cluster.grant(ComputeCommand::add_plain_network(network.clone()));
            cluster.grant(ComputeCommand::AddAddress {
                server: cluster.pbx,
                request: request_in_network(&network.name),
            });
        }
        cluster
    }

    fn nics(&self, name: &str) -> String {
        let nic = |nic: &Nic| {
            let addresses = nic
                .addresses
                .iter()
                .map(|address| format!(" {}", address.address));
            nic.name() + &addresses.collect::<String>()
        };
        self.server(name)
            .profile
            .nics
            .iter()
            .map(nic)
            .collect::<Vec<_>>()
            .join(", ")
    }

    fn is_named(&self, address: &str) -> bool {
        self.world.views.endpoints.of(ip(address)).is_some()
    }

    /// The request that the first host makes for the running `pbx`.
    fn planned_request(&self) -> Option<EngineRequest> {
        let running = Running {
            server: self.pbx,
            mac: Some(self.nic("pbx").mac),
            is_impaired: false,
        };
        let Action::Request(request, _) = self.planned(ONE, &[running]).pop()?.action else {
            return None;
        };
        Some(request)
    }
}

const TWO_NICS_TEXT: &str = "eth0 10.1.0.2 2001:db8::2, eth1 10.2.0.2";

#[test]
fn a_server_keeps_two_nics_through_clone_move_takeover_and_restore() {
    let mut cluster = Cluster::with_two_nics();
    cluster.grant(set_cpu_limit(cluster.pbx, 150));
    let before = cluster.server("pbx").profile.clone();
    assert_eq!(cluster.nics("pbx"), TWO_NICS_TEXT);
    cluster.replicate();
    cluster.complete(cluster.takeover(false));
    assert_eq!(
        (
            &cluster.server("pbx").profile,
            cluster.server("pbx").place.host
        ),
        (&before, TWO)
    );
    cluster.complete(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(THREE),
    });
    assert_eq!(
        (
            &cluster.server("pbx").profile,
            cluster.server("pbx").place.host
        ),
        (&before, THREE)
    );

    for command in backups(keep_last(1), false) {
        cluster.grant(command);
    }
    cluster.run("nightly");
    let point = cluster.task().point();
    let restore = |name: &str| ComputeCommand::Restore {
        with_trunks: false,
        point,
        name: Some(name.to_owned()),
        nic: Some(NicRequest::default()),
    };
    cluster.complete(clone_of(cluster.pbx, "clone"));
    cluster.complete(restore("beside"));
    assert_eq!(
        cluster.nics("clone"),
        "eth0 10.1.0.3 2001:db8::3, eth1 10.2.0.3"
    );
    assert_eq!(
        cluster.nics("beside"),
        "eth0 10.1.0.4 2001:db8::4, eth1 10.2.0.4"
    );
    assert_eq!(
        cluster.server("clone").profile.options,
        [
            before.options.clone(),
            vec![ServerOption::Trunks(Trunks::Off)]
        ]
        .concat()
    );
    let nics = cluster
        .state()
        .inventory()
        .servers()
        .flat_map(|server| &server.profile.nics);
    assert_eq!(
        nics.map(|nic| nic.mac.0)
            .collect::<std::collections::BTreeSet<_>>()
            .len(),
        6
    );

    cluster.complete(ComputeCommand::Delete(cluster.pbx));
    assert!(!cluster.is_named("10.2.0.2"));
    cluster.complete(restore("pbx"));
    assert_eq!(cluster.server("pbx").profile, before);
    assert!(
        ["10.1.0.2", "2001:db8::2", "10.2.0.2"]
            .iter()
            .all(|address| cluster.is_named(address))
    );
}

#[test]
fn a_clone_on_another_bridge_has_no_address_on_the_first_one() {
    let mut cluster = Cluster::with_two_nics();
    let lab = ServerNetwork {
        bridge: "br2".to_owned(),
        ..network("lab", "10.3.0.0/24", SYSTEM)
    };
    cluster.grant(ComputeCommand::add_plain_network(lab));
    let original = cluster.pbx;
    let name = "trial".to_owned();
    let exclusion = BackupExclusion::Never;
    cluster.complete(ComputeCommand::Clone(NewClone {
        with_trunks: false,
        original,
        name,
        nic: request_in_network("lab"),
        replicate: None,
        exclusion,
        is_on: true,
    }));
    assert_eq!(cluster.nics("trial"), "eth0 10.3.0.2, eth1 10.2.0.3");
}

#[test]
fn a_changed_address_keeps_its_nic_and_the_old_one_is_no_decoy() {
    let mut cluster = Cluster::with_two_nics();
    let pbx = cluster.pbx;
    let macs = |cluster: &Cluster| {
        cluster
            .server("pbx")
            .profile
            .nics
            .iter()
            .map(|nic| nic.mac)
            .collect::<Vec<_>>()
    };
    let before = macs(&cluster);
    let request_for = |address| NicRequest {
        address: Some(ip(address)),
        ..NicRequest::default()
    };
    cluster.grant(set_decoys_in_lan());
    cluster.grant(ComputeCommand::ChangeAddress {
        server: pbx,
        address: ip("10.1.0.2"),
        request: request_for("10.1.0.9"),
    });
    assert_eq!(
        cluster.nics("pbx"),
        "eth0 10.1.0.9 2001:db8::2, eth1 10.2.0.2"
    );
    assert!(cluster.is_named("10.1.0.9") && !cluster.is_named("10.1.0.2"));
    let is_decoy = |address| {
        cluster
            .state()
            .networks()
            .decoys(&[])
            .iter()
            .any(|range| range.contains(&ip(address)))
    };
    assert_eq!(
        ["10.1.0.2", "10.1.0.9", "10.1.0.3"].map(is_decoy),
        [false, false, true]
    );
    assert_eq!(
        cluster.grant(ComputeCommand::ChangeAddress {
            server: pbx,
            address: ip("10.1.0.9"),
            request: request_for("10.1.0.9")
        }),
        []
    );

    let lab = ServerNetwork {
        bridge: "br2".to_owned(),
        ..network("lab", "10.3.0.0/24", SYSTEM)
    };
    cluster.grant(ComputeCommand::add_plain_network(lab));
    cluster.grant(ComputeCommand::ChangeAddress {
        server: pbx,
        address: ip("10.2.0.2"),
        request: request_in_network("lab"),
    });
    assert_eq!(
        (cluster.nics("pbx").as_str(), macs(&cluster)),
        ("eth0 10.1.0.9 2001:db8::2, eth1 10.3.0.2", before)
    );
    cluster.grant(ComputeCommand::ChangeAddress {
        server: pbx,
        address: ip("10.1.0.9"),
        request: request_in_network("wan"),
    });
    assert_eq!(
        cluster.nics("pbx"),
        "eth0 2001:db8::2, eth1 10.3.0.2, eth2 10.2.0.3"
    );
    cluster.grant(ComputeCommand::RemoveAddress {
        server: pbx,
        address: ip("2001:db8::2"),
    });
    cluster.complete(clone_of(pbx, "clone"));
    assert_eq!(
        cluster.nics("clone"),
        "eth1 10.3.0.3, eth2 10.2.0.4",
        "the guest knows its cards by name"
    );
}

#[test]
fn an_address_that_a_server_cannot_have_is_refused() {
    let mut cluster = Cluster::with_two_nics();
    let pbx = cluster.pbx;
    let second = cluster.server("pbx").profile.nics[1].mac;
    let add = |address| ComputeCommand::AddAddress {
        server: pbx,
        request: NicRequest {
            address: Some(ip(address)),
            ..NicRequest::default()
        },
    };
    cluster.refuse(add("10.2.0.2"), "address_in_use", "pbx");
    cluster.refuse(add("10.9.0.2"), "invalid_value", "in no network");
    cluster.refuse(
        ComputeCommand::RemoveAddress {
            server: pbx,
            address: ip("10.1.0.7"),
        },
        "invalid_value",
        "no address of pbx",
    );
    cluster.refuse(
        ComputeCommand::AddAddress {
            server: pbx,
            request: NicRequest {
                mac: Some(mac(1)),
                ..request_in_network("wan")
            },
        },
        "invalid_value",
        "eth1",
    );
    cluster.refuse(set_mac(pbx, second), "invalid_value", "another interface");
    cluster.refuse(
        ComputeCommand::RemoveNetwork("wan".to_owned()),
        "still_in_use",
        "wan",
    );
    cluster.grant(ComputeCommand::Move {
        server: pbx,
        to: Some(TWO),
    });
    cluster.refuse(add("10.2.0.9"), "vps_busy", "move");
    cluster.work_until(None);
    for number in 2..ServerSpec::MAX_NICS + 1 {
        let name = format!("n{number}");
        cluster.grant(ComputeCommand::add_plain_network(ServerNetwork {
            bridge: name.clone(),
            ..network(&name, &format!("10.{number}0.0.0/24"), SYSTEM)
        }));
        let added = cluster.try_command(ComputeCommand::AddAddress {
            server: pbx,
            request: request_in_network(&name),
        });
        assert_eq!(added.is_ok(), number < ServerSpec::MAX_NICS, "{added:?}");
    }
    while cluster
        .try_command(ComputeCommand::AddAddress {
            server: pbx,
            request: request_in_network("lan"),
        })
        .is_ok()
    {}
    assert_eq!(
        cluster.server("pbx").profile.addresses().count(),
        ServerSpec::MAX_ADDRESSES
    );
}

#[test]
fn a_running_container_is_reconfigured_until_that_succeeds_and_then_gets_its_mac_address() {
    let mut cluster = Cluster::new();
    let running = |cluster: &Cluster| Condition::Running(Some(cluster.nic("pbx").mac));
    cluster.observe("pbx", running(&cluster));
    assert_eq!(cluster.planned_request(), None);
    cluster.grant(ComputeCommand::Change {
        server: cluster.pbx,
        change: ServerChange {
            mac: Some(mac(1)),
            is_live: true,
            ..ServerChange::default()
        },
        options: Vec::new(),
    });
    cluster.grant(set_cpu_limit(cluster.pbx, 50));
    cluster.observe(
        "pbx",
        Condition::Failed(Problem::new(ProblemCode::Missing, "an older service")),
    );
    let Some(EngineRequest::Reconfigure(_, config)) = cluster.planned_request() else {
        panic!()
    };
    assert_eq!(ServerOption::cpus(&config.options), Some(&Cpus(50)));
    cluster.observe("pbx", running(&cluster));
    assert!(matches!(
        cluster.planned_request(),
        Some(EngineRequest::SetMac(..))
    ));
    cluster.observe("pbx", running(&cluster));
    assert_eq!(cluster.planned_request(), None);
    let lifted = cluster.grant(set_cpu_limit(cluster.pbx, 0));
    assert_eq!(
        (
            lifted.len(),
            ServerOption::cpus(&cluster.server("pbx").profile.options)
        ),
        (1, None)
    );
}

#[test]
fn a_machine_gets_whole_processors_only() {
    let mut cluster = Cluster::new();
    let machine = NewServer {
        engine: Some(EngineKind::Qemu),
        ..new("machine")
    };
    cluster.refuse(
        ComputeCommand::create(machine, vec![ServerOption::Cpus(Cpus(150))], None),
        "invalid_value",
        "whole number",
    );
}

#[test]
fn the_disk_of_a_machine_only_grows_and_a_container_has_no_firmware() {
    let mut cluster = Cluster::new();
    let mut machines = capabilities();
    machines.engines.push((EngineKind::Qemu, None));
    machines.pools.push(Pool {
        name: "disks".to_owned(),
        kind: StoreKind::Qcow2,
        ..machines.pools[0].clone()
    });
    cluster.report(
        ONE,
        Report::Capabilities {
            capabilities: Some(machines),
            lease_seconds: 20,
        },
    );
    let source = Source::Image("/srv/pbx.ova".to_owned());
    let machine = cluster.create(NewServer {
        engine: Some(EngineKind::Qemu),
        may_emulate: true,
        source,
        ..new("machine")
    });
    cluster.grant(set_option(machine, ServerOption::Disk(20 << 30)));
    for smaller in [0, 10 << 30] {
        cluster.refuse(
            set_option(machine, ServerOption::Disk(smaller)),
            "invalid_value",
            "20 GiB or more",
        );
    }
    cluster.grant(set_option(machine, ServerOption::Uefi(true)));
    cluster.refuse(
        set_option(cluster.pbx, ServerOption::Uefi(true)),
        "invalid_value",
        "for virtual machines",
    );
}
