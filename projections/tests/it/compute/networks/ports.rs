//! The rules for a server's inbound ports: how they change, and how copies inherit them.

use projections::servers::plan::manifests::Manifests;

use crate::compute::*;

const OFFICE: &str = "198.51.100.0/24";

fn tcp(first: u16, last: u16) -> Vec<(Protocol, PortRange)> {
    vec![(Protocol::Tcp, PortRange { first, last })]
}

fn sources(texts: &[&str]) -> Vec<OpenTo> {
    texts.iter().map(|source| source.parse().unwrap()).collect()
}

fn open(first: u16, last: u16, from: &[&str]) -> PortsChange {
    PortsChange {
        open: tcp(first, last),
        from: sources(from),
        ..PortsChange::default()
    }
}

fn close(first: u16, last: u16, from: &[&str]) -> PortsChange {
    PortsChange {
        close: tcp(first, last),
        from: sources(from),
        ..PortsChange::default()
    }
}

fn set_others_closed(are_closed: bool) -> PortsChange {
    PortsChange {
        closes_others: Some(are_closed),
        ..PortsChange::default()
    }
}

impl Cluster {
    fn ports_command(&self, change: PortsChange) -> ComputeCommand {
        ComputeCommand::Routing(RoutingCommand::ChangePorts {
            server: self.pbx,
            change,
        })
    }

    /// Changes the rules of pbx, and returns them.
    #[track_caller]
    fn change_ports(&mut self, change: PortsChange) -> String {
        self.grant(self.ports_command(change));
        self.ports_of("pbx")
    }

    fn ports_of(&self, name: &str) -> String {
        self.server(name).profile.ports().to_string()
    }

    fn import_with(&mut self, spec: ServerSpec) -> Result<Vec<Event>, Rejection> {
        let nic = Some(NicRequest::default());
        let new = IncomingServer {
            spec,
            name: Some("new".to_owned()),
            customer: None,
            nic,
            is_on: true,
        };
        let import = NewImport {
            new,
            host: None,
            pool: None,
            original: None,
            with_trunks: false,
        };
        self.try_remote_command(RemoteCommand::ImportCopy(Box::new(import)))
    }
}

#[test]
fn a_change_touches_only_the_ports_and_sources_that_it_names() {
    let mut cluster = Cluster::new();
    let forget = PortsChange {
        forget: tcp(1, 65_535),
        ..PortsChange::default()
    };
    for (change, expected) in [
        (open(20, 30, &[]), "20-30/tcp=everybody;others=open"),
        (
            open(20, 30, &[OFFICE]),
            "20-30/tcp=198.51.100.0/24;others=open",
        ),
        (
            open(30, 31, &["phones"]),
            "20-29/tcp=198.51.100.0/24;30/tcp=phones+198.51.100.0/24;31/tcp=phones;others=open",
        ),
        (
            close(30, 31, &["phones"]),
            "20-30/tcp=198.51.100.0/24;31/tcp=closed;others=open",
        ),
        (
            close(20, 30, &["198.51.0.0/16"]),
            "20-31/tcp=closed;others=open",
        ),
        (
            open(22, 22, &["everybody", "phones"]),
            "20-21/tcp=closed;22/tcp=everybody;23-31/tcp=closed;others=open",
        ),
        (close(1, 65_535, &[]), "1-65535/tcp=closed;others=open"),
        (
            open(65_535, 65_535, &["2001:db8::1"]),
            "1-65534/tcp=closed;65535/tcp=2001:db8::1;others=open",
        ),
        (
            PortsChange {
                closes_others: Some(true),
                ..forget
            },
            "others=closed",
        ),
        (set_others_closed(false), "others=open"),
    ] {
        assert_eq!(cluster.change_ports(change), expected);
    }
    assert_eq!(
        ServerOption::ports(&cluster.server("pbx").profile.options),
        None
    );
    assert_eq!(
        cluster.grant(cluster.ports_command(set_others_closed(false))),
        []
    );
}

#[test]
fn a_change_that_cannot_hold_is_refused_with_the_reason() {
    let mut cluster = Cluster::new();
    let before = cluster.change_ports(open(22, 22, &[OFFICE]));
    let scattered = Vec::from_iter((1..=64).flat_map(|number| tcp(100 * number, 100 * number)));
    let networks =
        Vec::from_iter((0..=255).map(|number| format!("10.0.{number}.0/24").parse().unwrap()));
    for (change, expected_text) in [
        (open(0, 22, &[]), "is no port or range"),
        (close(23, 22, &[]), "is no port or range"),
        (
            open(22, 22, &["198.51.100.7/24"]),
            "names a host with a prefix",
        ),
        (
            open(22, 22, &["::ffff:198.51.100.7"]),
            "in the form of IPv6",
        ),
        (
            close(22, 22, &["198.51.100.7"]),
            "which is open to 198.51.100.0/24",
        ),
        (close(80, 80, &["phones"]), "which is open to everybody"),
        (
            PortsChange {
                close: tcp(22, 22),
                ..open(22, 22, &[])
            },
            "is also to be opened",
        ),
        (
            PortsChange {
                close: tcp(23, 23),
                ..open(22, 22, &[OFFICE])
            },
            "needs either",
        ),
        (
            PortsChange {
                open: scattered,
                ..PortsChange::default()
            },
            "up to 64 rules",
        ),
        (
            PortsChange {
                from: networks,
                ..open(80, 80, &[])
            },
            "up to 256 sources",
        ),
    ] {
        let refusal = cluster
            .try_command(cluster.ports_command(change))
            .unwrap_err()
            .to_string();
        assert!(refusal.contains(expected_text), "{refusal}");
    }
    assert_eq!(cluster.ports_of("pbx"), before);
}

#[test]
fn rules_are_narrower_exactly_if_a_source_loses_a_port() {
    let office = open(22, 23, &[OFFICE])
        .applied_to(InboundPorts::OPEN)
        .unwrap();
    for (change, is_narrower) in [
        (open(22, 22, &["phones"]), false),
        (open(1, 65_535, &[]), false),
        (
            PortsChange {
                forget: tcp(22, 23),
                ..open(22, 23, &["198.51.0.0/16"])
            },
            false,
        ),
        (close(23, 23, &[]), true),
        (open(24, 24, &["phones"]), true),
        (set_others_closed(true), true),
    ] {
        assert_eq!(
            change
                .applied_to(&office)
                .unwrap()
                .is_narrower_than(&office),
            is_narrower,
            "{change:?}"
        );
    }
}

#[test]
fn only_a_telephone_template_begins_closed_and_only_once_all_hosts_can_close_it() {
    for (level, template, expected) in [
        (LEVEL, "asterisk", "others=closed"),
        (LEVEL, "kamailio", "others=closed"),
        (LEVEL, "debian", "others=open"),
        (Level::new(17), "asterisk", "others=open"),
    ] {
        let mut cluster = Cluster::at_level(level);
        let mut host_capabilities = capabilities();
        host_capabilities.templates[0].name = template.to_owned();
        cluster.report(
            ONE,
            Report::Capabilities {
                capabilities: Some(host_capabilities),
                lease_seconds: 20,
            },
        );
        cluster.create(NewServer::named(
            "made",
            Source::Template(template.to_owned()),
        ));
        assert_eq!(cluster.ports_of("made"), expected, "{template}");
    }
}

#[test]
fn a_clone_and_the_restore_of_an_older_backup_have_the_latest_rules() {
    let mut cluster = Cluster::new();
    let point = cluster.back_pbx_up();
    cluster.change_ports(open(22, 22, &[OFFICE]));
    let latest = cluster.change_ports(set_others_closed(true));
    cluster.complete(clone_of(cluster.pbx, "clone"));
    cluster.restore_named(point, "beside");
    cluster.complete(ComputeCommand::Delete(cluster.pbx));
    cluster.restore_named(point, "instead");
    for name in ["clone", "beside", "instead"] {
        assert_eq!(cluster.ports_of(name), latest, "{name}");
    }
}

#[test]
fn a_manifest_carries_the_largest_rules_and_an_import_checks_them() {
    let mut source = Cluster::new();
    let long_network =
        |number: u16| format!("2001:1db8:1111:2222:3333:4444:5555:{}000/116", number + 1);
    for number in 0..64 {
        let networks = [0, 1, 2, 3].map(long_network);
        source.change_ports(open(
            100 * number + 1,
            100 * number + 2,
            &networks.each_ref().map(String::as_str),
        ));
    }
    let manifests = Manifests {
        servers: source.state().servers(),
        cluster: ClusterId::new([1; 16]),
    };
    let manifest = manifests.of_server(source.server("pbx"));
    assert!(
        manifest
            .options
            .iter()
            .all(|option| option.level().get() <= 17),
        "0.3.0 reads it"
    );
    assert!(
        serde_json::to_vec_pretty(&manifest).unwrap().len()
            < engine_protocol::Manifest::MAX_BYTES * 3 / 4
    );

    let mut cluster = Cluster::new();
    let mut overlapping = manifest.to_server_spec();
    let mut rules = overlapping.ports().clone();
    rules.rules[0].ports.last = 101;
    overlapping.set(ServerOption::Ports(rules));
    let refusal = cluster.import_with(overlapping).unwrap_err().to_string();
    assert!(refusal.contains("no two rules share a port"), "{refusal}");
    cluster.import_with(manifest.to_server_spec()).unwrap();
    assert_eq!(cluster.ports_of("new"), source.ports_of("pbx"));
}

#[test]
fn a_backup_of_the_state_has_the_rules() {
    let mut cluster = Cluster::new();
    let rules = cluster.change_ports(close(23, 23, &[]));
    let grants = cluster.state().servers().granted_settings_events();
    let [Event::Compute(grant)] = grants.as_slice() else {
        panic!("not one grant")
    };
    let ComputeEvent::ServerRemembered(remembered) = &**grant else {
        panic!("{grant:?}")
    };
    assert_eq!(remembered.profile.ports().to_string(), rules);
}
