//! What keeps one customer's servers from harming another's: filters, limits and addresses.

use std::net::IpAddr;

use engine_protocol::EngineRequest;
use projections::servers::plan::isolation::{ClusterPorts, isolation};

use crate::compute::*;

/// A cluster with the customers `acme` and `bravo`, and acme's server `a` on the shared network.
fn with_customers() -> (Cluster, ServerId) {
    let mut cluster = Cluster::new();
    for name in ["acme", "bravo"] {
        cluster.add_customer(name);
    }
    let server = cluster.create(new_server_of("acme", "a"));
    (cluster, server)
}

fn own_network(name: &str, range: &str, customer: &str) -> ComputeCommand {
    ComputeCommand::add_plain_network(ServerNetwork {
        bridge: format!("br-{name}"),
        ..network(name, range, customer)
    })
}

fn set_policy(name: &str, change: PolicyChange) -> ComputeCommand {
    ComputeCommand::ChangeNetwork {
        name: name.to_owned(),
        change: NetworkChange::default(),
        policy: change,
    }
}

fn allow(address: &str) -> ServerOption {
    ServerOption::AllowedAddresses(AllowedAddresses(vec![address.parse().unwrap()]))
}

fn address(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn clone_with(original: ServerId, nic: NicRequest) -> ComputeCommand {
    ComputeCommand::Clone(NewClone {
        with_trunks: false,
        original,
        name: "b".to_owned(),
        nic,
        replicate: None,
        exclusion: Default::default(),
        is_on: true,
    })
}

#[test]
fn a_new_server_is_filtered_unless_it_is_only_to_be_observed() {
    let mut cluster = Cluster::new();
    let observe = vec![ServerOption::AddressFilter(AddressFilter::Observe)];
    cluster.complete(ComputeCommand::create(new("asked"), observe, None));
    let filters = ["pbx", "asked"].map(|name| cluster.server(name).profile.address_filter());
    assert_eq!(filters, [AddressFilter::On, AddressFilter::Observe]);
}

#[test]
fn a_customer_can_tighten_the_limits_and_the_filter_but_not_loosen_them() {
    let (mut cluster, server) = with_customers();
    cluster.grant(set_option(server, ServerOption::Bandwidth(100)));
    cluster.grant(own_network("own", "10.2.0.0/24", "acme"));
    cluster.act_as("partition-admin", &["acme"]);
    let looser = [
        ServerOption::AddressFilter(AddressFilter::Off),
        ServerOption::AddressFilter(AddressFilter::Observe),
        ServerOption::Processes(DEFAULT_PROCESSES + 1),
        ServerOption::Swap(Swap(Some(1 << 30))),
        ServerOption::Bandwidth(101),
        ServerOption::Bandwidth(0),
        allow("10.1.0.77"),
        allow("00:00:5e:00:01:07"),
    ];
    for option in looser {
        cluster.refuse(
            set_option(server, option),
            "forbidden",
            "only the provider can loosen it",
        );
    }
    for option in [
        ServerOption::Processes(100),
        ServerOption::Bandwidth(10),
        ServerOption::Io(5),
        allow("10.2.0.77"),
    ] {
        cluster.grant(set_option(server, option));
    }
}

#[test]
fn limits_and_filter_are_kept_through_clone_move_takeover_and_restore() {
    let mut cluster = Cluster::new();
    let limits = [
        ServerOption::Disk(1 << 30),
        ServerOption::Processes(99),
        ServerOption::Io(5),
        allow("10.1.0.77"),
    ];
    cluster.grant(ComputeCommand::Change {
        server: cluster.pbx,
        change: ServerChange::default(),
        options: limits.to_vec(),
    });
    let options = cluster.server("pbx").profile.options.clone();
    cluster.replicate();
    let point = cluster.state().inventory().points_of(cluster.pbx)[0].id;
    cluster.complete(ComputeCommand::Restore {
        with_trunks: false,
        point,
        name: Some("restored".to_owned()),
        nic: None,
    });
    cluster.complete(clone_of(cluster.pbx, "clone"));
    cluster.complete(cluster.takeover(false));
    cluster.complete(ComputeCommand::Move {
        server: cluster.server("clone").id,
        to: Some(THREE),
    });
    assert_eq!(options.len(), limits.len() + 1);
    assert_eq!(cluster.server("pbx").profile.options, options);
    let unshared = &options[..limits.len()];
    assert_eq!(cluster.server("restored").profile.options, unshared);
    assert_eq!(
        cluster.server("clone").profile.options,
        [unshared, &[ServerOption::Trunks(Trunks::Off)]].concat()
    );
}

#[test]
fn a_customer_does_not_get_a_switched_off_filter_back_by_a_restore() {
    let (mut cluster, server) = with_customers();
    cluster.grant(set_option(
        server,
        ServerOption::AddressFilter(AddressFilter::Off),
    ));
    cluster.replicate();
    cluster.grant(set_option(
        server,
        ServerOption::AddressFilter(AddressFilter::On),
    ));
    let point = cluster.state().inventory().points_of(server)[0].id;
    cluster.act_as("partition-admin", &["acme"]);
    cluster.complete(ComputeCommand::Restore {
        with_trunks: false,
        point,
        name: Some("b".to_owned()),
        nic: None,
    });
    assert_eq!(
        cluster.server("b").profile.address_filter(),
        AddressFilter::On
    );
}

#[test]
fn a_running_server_gets_new_limits_at_once() {
    let mut cluster = Cluster::new();
    let running = [Running {
        server: cluster.pbx,
        mac: None,
        is_impaired: false,
    }];
    for change in [
        set_option(cluster.pbx, ServerOption::Processes(99)),
        set_memory(cluster.pbx, 1 << 30),
    ] {
        cluster.observe("pbx", Condition::Running(None));
        cluster.grant(change);
        let planned = cluster.planned(ONE, &running);
        assert!(
            matches!(
                planned[0].action,
                Action::Request(EngineRequest::Reconfigure(..), _)
            ),
            "{planned:?}"
        );
    }
}

#[test]
fn on_a_shared_network_a_customer_chooses_neither_address_nor_mac_address() {
    let (mut cluster, server) = with_customers();
    cluster.grant(own_network("own", "10.2.0.0/24", "acme"));
    cluster.act_as("partition-admin", &["acme"]);
    let wanted = NicRequest {
        address: Some(address("10.1.0.77")),
        ..NicRequest::default()
    };
    let refused = [
        set_mac(server, mac(7)),
        clone_with(server, wanted.clone()),
        clone_with(
            server,
            NicRequest {
                mac: Some(mac(7)),
                ..NicRequest::default()
            },
        ),
        ComputeCommand::AddAddress {
            server,
            request: wanted.clone(),
        },
        ComputeCommand::ChangeAddress {
            server,
            address: cluster.nic("a").addresses[0].address,
            request: wanted,
        },
    ];
    for command in refused {
        cluster.refuse(command, "forbidden", "lan is shared");
    }
    let request = NicRequest {
        network: None,
        address: Some(address("10.2.0.77")),
        mac: Some(mac(7)),
    };
    cluster.grant(ComputeCommand::AddAddress { server, request });
    cluster.complete(clone_of(server, "b"));
}

#[test]
fn a_network_gives_only_its_range_and_no_address_of_a_named_system() {
    let mut cluster = Cluster::new();
    let give = |first, last| {
        let give = Some(Some(AddressSpan {
            first: address(first),
            last: address(last),
        }));
        set_policy(
            "lan",
            PolicyChange {
                give,
                ..PolicyChange::default()
            },
        )
    };
    cluster.refuse(
        give("10.1.0.21", "10.1.0.20"),
        "invalid_value",
        "no range of hosts in 10.1.0.0/24",
    );
    cluster.refuse(
        give("10.1.0.20", "10.9.0.1"),
        "invalid_value",
        "no range of hosts",
    );
    cluster.grant(give("10.1.0.20", "10.1.0.21"));
    let network = address("10.1.0.20").into();
    let name = Text::new(b"carrier-sbc");
    let named = EndpointNamed {
        network,
        name,
        customer: Text::new(b""),
        by: Actor::System,
    };
    cluster.order(CommandBody::NameEndpoint(named));

    let taken = NicRequest {
        address: Some(address("10.1.0.20")),
        ..NicRequest::default()
    };
    cluster.refuse(
        clone_with(cluster.pbx, taken),
        "address_in_use",
        "a named telephone system",
    );
    cluster.create(new("a"));
    assert_eq!(cluster.nic("a").addresses[0].address, address("10.1.0.21"));
    cluster.refuse(create(new("b")), "network_full", "lan");
}

#[test]
fn each_vlan_of_a_bridge_gets_a_nic_of_its_own() {
    let mut cluster = Cluster::new();
    let add = |vlan| {
        let policy = NetworkPolicy {
            vlan: Some(vlan),
            ..NetworkPolicy::default()
        };
        ComputeCommand::AddNetwork {
            network: network("voice", "10.2.0.0/24", SYSTEM),
            services: Default::default(),
            policy,
        }
    };
    cluster.refuse(add(4_095), "invalid_value", "1 to 4094");
    cluster.grant(add(20));
    let request = NicRequest {
        network: Some("voice".to_owned()),
        ..NicRequest::default()
    };
    cluster.grant(ComputeCommand::AddAddress {
        server: cluster.pbx,
        request,
    });
    let [Action::Request(EngineRequest::Start(_, config), _)] = &cluster.actions(ONE)[..] else {
        panic!()
    };
    assert_eq!(
        Vec::from_iter(config.nics().map(|nic| nic.vlan)),
        [None, Some(20)]
    );
}

#[test]
fn a_customers_network_is_closed_to_others_until_it_is_opened() {
    let (mut cluster, server) = with_customers();
    cluster.grant(own_network("na", "10.2.0.0/24", "acme"));
    cluster.grant(own_network("nb", "10.3.0.0/24", "bravo"));
    let reachable_networks = |cluster: &Cluster, server| {
        let planned = isolation(cluster.state().servers(), ONE, ClusterPorts::default());
        let reach = planned
            .servers
            .into_iter()
            .find(|reach| reach.server == server)
            .unwrap();
        reach
            .networks
            .map(|ranges| Vec::from_iter(ranges.iter().map(ToString::to_string)).join(" "))
    };
    assert_eq!(
        (
            reachable_networks(&cluster, server).as_deref(),
            reachable_networks(&cluster, cluster.pbx)
        ),
        (Some("10.2.0.0/24"), None)
    );
    cluster.grant(set_policy(
        "nb",
        PolicyChange {
            open_to: Some(vec!["acme".to_owned()]),
            ..Default::default()
        },
    ));
    assert_eq!(
        reachable_networks(&cluster, server).as_deref(),
        Some("10.2.0.0/24 10.3.0.0/24")
    );
}

fn set_reach(rule_texts: &[&str]) -> ComputeCommand {
    let reaches = rule_texts
        .iter()
        .map(|text| text.parse().unwrap())
        .collect();
    ComputeCommand::Routing(RoutingCommand::SetReach {
        network: "lan".to_owned(),
        rules: reaches,
    })
}

#[test]
fn dropped_packets_are_shown_until_they_are_opened_and_a_range_opens_no_host() {
    let mut cluster = Cluster::new();
    let host = Filtered::Host(address("192.168.1.2"), 22);
    let gateway = Filtered::PrivateNetwork(address("192.168.1.5"), 5_060);
    cluster.report(
        ONE,
        Report::Filtered(vec![(cluster.pbx, vec![host, gateway])]),
    );
    let visible_drops = |cluster: &Cluster| {
        Vec::from_iter(
            cluster
                .state()
                .networks()
                .filtered_packets(cluster.server("pbx")),
        )
    };
    assert_eq!(visible_drops(&cluster), [host, gateway]);
    cluster.grant(set_reach(&["192.168.1.0/24", "hosts:23"]));
    assert_eq!(visible_drops(&cluster), [host]);
    cluster.grant(set_reach(&["192.168.1.2:22"]));
    assert_eq!(visible_drops(&cluster), [gateway]);
    let planned = projections::networks::plan::guard::guard(
        cluster.state().networks(),
        engine_protocol::Guard::default(),
    );
    assert_eq!(
        planned.networks[0].reaches,
        ["192.168.1.2:22".parse().unwrap()]
    );
}

#[test]
fn a_guest_cannot_fill_the_log_with_what_its_filter_drops() {
    let mut cluster = Cluster::new();
    let report = |cluster: &mut Cluster, last_octets: &[u8]| {
        let packets = last_octets
            .iter()
            .map(|last_octet| Filtered::Address([10, 9, 0, *last_octet].into()))
            .collect();
        cluster
            .report(ONE, Report::Filtered(vec![(cluster.pbx, packets)]))
            .len()
    };
    assert_eq!(
        [&[1][..], &[1], &[1, 2], &[3]].map(|last_octets| report(&mut cluster, last_octets)),
        [1, 0, 1, 0]
    );
    cluster.grant(set_option(cluster.pbx, allow("10.9.0.1")));
    let visible_drops = Vec::from_iter(
        cluster
            .state()
            .networks()
            .filtered_packets(cluster.server("pbx")),
    );
    assert_eq!(visible_drops, [Filtered::Address(address("10.9.0.2"))]);
    cluster.world.advance_seconds(601);
    assert_eq!(report(&mut cluster, &[3]), 1);
}

#[test]
fn a_deleted_server_with_backups_keeps_its_name_against_other_customers() {
    let (mut cluster, server) = with_customers();
    for command in backups(keep_last(1), false) {
        cluster.grant(command);
    }
    cluster.run("nightly");
    cluster.complete(ComputeCommand::Delete(server));
    cluster.act_as("partition-admin", &["bravo"]);
    cluster.refuse(create(new("a")), "already_exists", "virtual server");
}

#[test]
fn a_user_of_system_alone_copies_and_removes_nothing_of_customers() {
    let (mut cluster, _) = with_customers();
    cluster.replicate();
    let name = "copier".to_owned();
    let privileges = vec![Privilege::ReplicationEdit.name().to_owned()];
    let role = Role {
        name,
        customer: SYSTEM.to_owned(),
        privileges,
        needs_second_factor: false,
    };
    cluster.order(CommandBody::account(RoleDefined { role, before: None }));
    cluster.act_as("copier", &[SYSTEM]);
    let all = Schedule {
        name: "mine".to_owned(),
        ..geo_schedule(1)
    };
    for command in [
        ComputeCommand::add_schedule(all.clone()),
        ComputeCommand::RemoveSchedule("geo".to_owned()),
    ] {
        cluster.refuse(command, "forbidden", "of other customers");
    }
    cluster.grant(ComputeCommand::add_schedule(Schedule {
        selection: Selection::Customer(SYSTEM.to_owned()),
        ..all
    }));
}
