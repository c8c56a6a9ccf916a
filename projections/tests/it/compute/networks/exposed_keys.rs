//! A certificate whose key has left its server is replaced, and then revoked.

use std::time::Duration;

use crate::compute::*;

const NAME: &str = "phones.example.com";
const DIRECTORY: &str = "https://ca.example.com";
const DAY: u64 = 86_400;

fn submit_certificate_command(cluster: &mut Cluster, command: CertificateCommand) {
    cluster.grant(ComputeCommand::Certificate(command));
}

/// A cluster whose server "phones" has the certificate "first", for a name of the provider.
fn cluster_with_certificate(engine: EngineKind) -> (Cluster, ServerId) {
    let mut cluster = Cluster::new();
    let mut capabilities = capabilities();
    capabilities.pools.push(Pool {
        name: "disks".to_owned(),
        kind: StoreKind::Qcow2,
        ..capabilities.pools[0].clone()
    });
    cluster.report(
        ONE,
        Report::Capabilities {
            capabilities: Some(capabilities),
            lease_seconds: 20,
        },
    );
    for customer in ["alpha", "bravo"] {
        cluster.order(CommandBody::account(CustomerCreated {
            customer: customer.to_owned(),
        }));
    }
    let source = Source::Image("/srv/pbx.ova".to_owned());
    let server = cluster.create(match engine {
        EngineKind::Lxc => new("phones"),
        EngineKind::Qemu => NewServer {
            engine: Some(engine),
            may_emulate: true,
            source,
            ..new("phones")
        },
    });
    submit_certificate_command(
        cluster.add_certificate_name(),
        CertificateCommand::Add {
            name: NAME.to_owned(),
            server: Some(server),
        },
    );
    issue(&mut cluster, "first");
    install(&mut cluster, "first", None);
    (cluster, server)
}

fn issue(cluster: &mut Cluster, serial: &str) {
    let subject = cluster.server("phones").subject();
    let expires_at = cluster.world.now.after(Duration::from_secs(90 * DAY));
    let issued = CertificateIssued {
        server: Some(subject.clone()),
        names: vec![NAME.to_owned()],
        directory: DIRECTORY.to_owned(),
        serial: serial.to_owned(),
        renew_at: cluster.world.now.after(Duration::from_secs(60 * DAY)),
        expires_at,
        pem: sealed(),
    };
    submit_certificate_command(cluster, CertificateCommand::Issued(issued.clone()));
    assert_eq!(
        cluster
            .state()
            .networks()
            .certificate_to_record(cluster.world.now),
        Some((subject.clone(), &issued))
    );
    let CertificateIssued {
        names,
        directory,
        serial,
        ..
    } = issued;
    let noted = CertificateNoted {
        subject,
        names,
        directory,
        serial,
        expires_at,
        certificate: Vec::new(),
    };
    submit_certificate_command(cluster, CertificateCommand::Noted(noted));
    assert_eq!(
        cluster
            .state()
            .networks()
            .certificate_to_record(cluster.world.now),
        None
    );
}

fn install(cluster: &mut Cluster, serial: &str, problem: Option<&str>) {
    let installed = CertificateInstalled {
        subject: cluster.server("phones").subject(),
        serial: serial.to_owned(),
        run: cluster.server("phones").condition.1,
        is_in_use: problem.is_none(),
        problem: problem.map(str::to_owned),
    };
    submit_certificate_command(cluster, CertificateCommand::Installed(installed));
}

fn serials_to_revoke(cluster: &Cluster) -> Vec<&str> {
    cluster
        .state()
        .networks()
        .certificates_to_revoke(cluster.world.now)
        .map(|noted| noted.serial.as_str())
        .collect()
}

fn days_to_order(cluster: &Cluster) -> u64 {
    let next = cluster
        .state()
        .networks()
        .certificate(NAME)
        .unwrap()
        .next_order_at();
    (next.since(cluster.world.now).as_secs() + DAY / 2) / DAY
}

fn transfer_to_customer(cluster: &mut Cluster, server: ServerId, customer: &str) {
    cluster.grant(ComputeCommand::Customer {
        name: customer.to_owned(),
        command: CustomerCommand::TakeServer(server),
    });
}

#[test]
fn a_new_owner_gets_a_new_key_and_the_older_ones_are_revoked_once_that_is_in_use() {
    let (mut cluster, server) = cluster_with_certificate(EngineKind::Lxc);
    issue(&mut cluster, "second");
    install(&mut cluster, "second", None);
    assert!(
        serials_to_revoke(&cluster).is_empty(),
        "a renewal revokes nothing"
    );
    transfer_to_customer(&mut cluster, server, "alpha");
    assert_eq!(days_to_order(&cluster), 0);
    assert_eq!(
        serials_to_revoke(&cluster),
        ["first"],
        "its key is in the snapshots"
    );
    issue(&mut cluster, "third");
    install(&mut cluster, "third", Some("no room"));
    assert!(
        !serials_to_revoke(&cluster).contains(&"second"),
        "phones may still be shown it"
    );
    install(&mut cluster, "third", None);
    assert_eq!(serials_to_revoke(&cluster), ["first", "second"]);
    assert_eq!(days_to_order(&cluster), 60);

    let subject = cluster.server("phones").subject();
    let revoked = CertificateRevoked {
        subject,
        names: Vec::new(),
        serial: "first".to_owned(),
        problem: None,
    };
    submit_certificate_command(&mut cluster, CertificateCommand::Revoked(revoked));
    assert_eq!(serials_to_revoke(&cluster), ["second"]);
}

#[test]
fn a_name_that_the_new_owner_does_not_get_is_revoked_at_once_also_if_it_was_removed_before() {
    let (mut cluster, server) = cluster_with_certificate(EngineKind::Lxc);
    submit_certificate_command(&mut cluster, CertificateCommand::Remove(NAME.to_owned()));
    assert!(serials_to_revoke(&cluster).is_empty());
    transfer_to_customer(&mut cluster, server, "bravo");
    assert_eq!(serials_to_revoke(&cluster), ["first"]);
}

#[test]
fn only_the_copies_of_a_machine_cost_a_certificate_and_at_most_one_in_three_days() {
    let (mut cluster, container) = cluster_with_certificate(EngineKind::Lxc);
    cluster.grant(ComputeCommand::Enter {
        server: container,
        access: GuestAccess::Export(None),
    });
    cluster.complete(clone_of(container, "copy"));
    assert_eq!(days_to_order(&cluster), 60);

    let (mut cluster, machine) = cluster_with_certificate(EngineKind::Qemu);
    cluster.complete(clone_of(machine, "copy"));
    assert_eq!(days_to_order(&cluster), 0);
    assert!(serials_to_revoke(&cluster).is_empty());
    issue(&mut cluster, "second");
    install(&mut cluster, "second", None);
    assert_eq!(serials_to_revoke(&cluster), ["first"]);
    cluster.grant(ComputeCommand::Enter {
        server: machine,
        access: GuestAccess::Export(None),
    });
    assert_eq!(days_to_order(&cluster), 3);
}
