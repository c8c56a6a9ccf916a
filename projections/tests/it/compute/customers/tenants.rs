//! Data that a customer writes is not trusted, and a customer is charged for the resources that it
//! uses.

use std::time::Duration;

use engine_protocol::EngineRequest;
use projections::servers::plan::isolation::{ClusterPorts, isolation};

use crate::compute::*;

const GIB: u64 = 1 << 30;

/// A cluster with the customer `acme`, and its server `a` with a disk of 1 GiB and no network.
fn with_customer(quota_gib: u64) -> (Cluster, ServerId) {
    let mut cluster = Cluster::new();
    cluster.add_customer("acme");
    cluster.grant(ComputeCommand::SetQuotas {
        customer: "acme".to_owned(),
        quotas: vec![(Resource::Disk, Some(quota_gib * GIB))],
    });
    cluster.complete(ComputeCommand::Create {
        server: new_server_of("acme", "a"),
        options: vec![ServerOption::Disk(GIB)],
        setup: None,
    });
    let id = cluster.server("a").id;
    (cluster, id)
}

fn privileged_spec(cluster: &Cluster) -> ServerSpec {
    let mut spec = ServerSpec {
        name: "b".to_owned(),
        nics: Vec::new(),
        ..cluster.server("a").profile.clone()
    };
    spec.rules.bad_registrations_per_minute = Some(1);
    let options = [
        ServerOption::AddressFilter(AddressFilter::Off),
        ServerOption::Priority(9),
        ServerOption::Processes(9_999),
    ];
    for option in options {
        spec.set(option);
    }
    spec
}

fn import_of(spec: &ServerSpec, name: &str, original: ServerId) -> Box<NewImport> {
    let new = IncomingServer {
        spec: spec.clone(),
        name: Some(name.to_owned()),
        customer: None,
        nic: None,
        is_on: false,
    };
    Box::new(NewImport {
        new,
        host: None,
        pool: None,
        original: Some(original),
        with_trunks: false,
    })
}

fn disk_used(cluster: &Cluster) -> u64 {
    cluster
        .state()
        .customers()
        .amount_used(cluster.world.model.accounts(), "acme", Resource::Disk)
}

#[test]
fn a_manifest_gets_only_what_the_log_has_granted_or_the_provider_vouches_for() {
    let (mut cluster, server_a) = with_customer(9);
    let spec = privileged_spec(&cluster);
    let stranger = ServerId::new([9; 16]);
    let outcome = |cluster: &Cluster, name| {
        let spec_after = &cluster.server(name).profile;
        format!(
            "{} {}",
            spec_after.customer,
            dropped_settings(&spec, spec_after).join(",")
        )
    };
    cluster.complete(ComputeCommand::Remote(RemoteCommand::ImportCopy(
        import_of(&spec, "b", stranger),
    )));
    assert_eq!(
        outcome(&cluster, "b"),
        "system address_filter,processes,priority,protection"
    );

    cluster.grant(set_option(server_a, ServerOption::Priority(9)));
    cluster.complete(ComputeCommand::Remote(RemoteCommand::ImportCopy(
        import_of(&spec, "c", server_a),
    )));
    assert_eq!(
        outcome(&cluster, "c"),
        "acme address_filter,processes,protection"
    );

    let vouched = |name| {
        ComputeCommand::Remote(RemoteCommand::KeepSettings(Trusted::Import(import_of(
            &spec, name, stranger,
        ))))
    };
    cluster.complete(vouched("d"));
    assert_eq!(outcome(&cluster, "d"), "acme ");
    cluster.act_as("partition-admin", &["acme"]);
    cluster.refuse(vouched("e"), "forbidden", "only the provider");
}

#[test]
fn a_found_backup_is_guarded_and_belongs_to_no_later_customer_of_its_name() {
    let (mut cluster, _) = with_customer(9);
    let spec = privileged_spec(&cluster);
    let copies = vec![
        found_point(7, 7, &spec),
        FoundRecoveryPoint {
            taken_at: cluster.world.now.after(Duration::from_secs(1)),
            ..found_point(8, 8, &spec)
        },
    ];
    cluster.grant(ComputeCommand::Remote(RemoteCommand::AdoptPoints {
        pool: main_pool(ONE),
        points: copies,
    }));
    let owners = [7, 8].map(|id| {
        cluster
            .state()
            .inventory()
            .points_of(ServerId::new([id; 16]))[0]
            .profile
            .customer
            .clone()
    });
    assert_eq!(owners, [SYSTEM, "acme"]);

    let restore = |name: &str| {
        let name = Some(name.to_owned());
        let customer = Some("acme".to_owned());
        NewRestore {
            point: RecoveryPointId::new([7; 16]),
            name,
            nic: None,
            with_trunks: false,
            customer,
        }
    };
    cluster.complete(ComputeCommand::Remote(RemoteCommand::RestoreInto(restore(
        "b",
    ))));
    cluster.complete(ComputeCommand::Remote(RemoteCommand::KeepSettings(
        Trusted::Restore(restore("c")),
    )));
    let dropped =
        ["b", "c"].map(|name| dropped_settings(&spec, &cluster.server(name).profile).len());
    assert_eq!(
        (dropped, cluster.server("b").profile.customer.as_str()),
        ([4, 0], "acme")
    );
}

#[test]
fn a_snapshot_counts_whole_and_one_that_does_not_fit_is_removed_again() {
    let (mut cluster, a) = with_customer(2);
    cluster.act_as("partition-admin", &["acme"]);
    for label in ["fits", "too-large"] {
        cluster.grant(ComputeCommand::Snapshot {
            server: a,
            label: label.to_owned(),
        });
        assert!(matches!(
            cluster.state().customers().measurement_for(&cluster.task()),
            Some(EngineRequest::Measure { .. })
        ));
        cluster.report_step_result(Ok(Output::Measured(GIB / 4 * 3)));
    }
    assert!(
        cluster
            .why_failed()
            .contains("the snapshot has 768 MiB, and the quota of acme for disk is 2 GiB")
    );
    assert_eq!(
        (
            disk_used(&cluster),
            cluster.state().inventory().leftovers().count()
        ),
        (GIB / 4 * 7, 1)
    );
    cluster.refuse(
        set_option(a, ServerOption::Disk(2 * GIB)),
        "quota_exceeded",
        "disk",
    );
}

#[test]
fn a_volume_counts_with_its_real_size() {
    let (mut cluster, a) = with_customer(3);
    cluster.grant(clone_of(a, "b"));
    cluster.work_until(Some(Step::MakeVolume));
    assert_eq!(
        cluster.state().customers().measurement_for(&cluster.task()),
        cluster.task().server().map(EngineRequest::MeasureVolume)
    );
    cluster.report_step_result(Ok(Output::Measured(5 * GIB)));
    assert!(
        cluster.why_failed().contains("the volume has 5 GiB")
            && cluster.state().inventory().server_named("b").is_none()
    );

    let host = cluster.server("a").place.host;
    assert_eq!(
        cluster.report(
            host,
            Report::VolumeSize {
                server: a,
                bytes: GIB + 9
            }
        ),
        []
    );
    cluster.report(
        host,
        Report::VolumeSize {
            server: a,
            bytes: 3 * GIB,
        },
    );
    cluster.refuse(clone_of(a, "b"), "quota_exceeded", "it uses 3 GiB");
    cluster.report(
        host,
        Report::VolumeSize {
            server: a,
            bytes: 9,
        },
    );
    assert_eq!(disk_used(&cluster), GIB);
}

#[test]
fn a_customers_check_counts_while_it_runs_and_a_server_has_one_at_a_time() {
    let (mut cluster, a) = with_customer(9);
    cluster.complete(ComputeCommand::Snapshot {
        server: a,
        label: "one".to_owned(),
    });
    let check = ComputeCommand::RestoreTest(cluster.state().inventory().points_of(a)[0].id);
    cluster.act_as("partition-admin", &["acme"]);
    cluster.grant(check.clone());
    assert_eq!(disk_used(&cluster), 2 * GIB);
    cluster.refuse(check, "vps_busy", "one restore test at a time");
    cluster.work_until(None);
    assert_eq!(disk_used(&cluster), GIB);
}

#[test]
fn the_providers_limits_outlast_their_server_and_a_customers_own_do_not() {
    let (mut cluster, a) = with_customer(99);
    cluster.grant(set_option(a, ServerOption::Bandwidth(10)));
    cluster.act_as("partition-admin", &["acme"]);
    cluster.grant(set_option(a, ServerOption::Processes(64)));
    cluster.complete(ComputeCommand::Delete(a));
    cluster.create(new_server_of("acme", "b"));
    let limits = |cluster: &Cluster, name| {
        let options = &cluster.server(name).profile.options;
        [
            ServerOption::bandwidth_mbps(options),
            ServerOption::io_mbps(options),
            ServerOption::processes(options),
        ]
        .map(|limit| limit.copied())
    };
    assert_eq!(limits(&cluster, "b"), [Some(10), None, None]);

    let set = ComputeCommand::Customer {
        name: "acme".to_owned(),
        command: CustomerCommand::SetLimits(vec![ServerOption::Bandwidth(0), ServerOption::Io(5)]),
    };
    assert!(cluster.try_command(set.clone()).is_err());
    let customer = cluster.credential.take();
    cluster.grant(set);
    cluster.credential = customer;
    cluster.create(new_server_of("acme", "c"));
    assert_eq!(
        [limits(&cluster, "b"), limits(&cluster, "c")],
        [[Some(10), Some(5), None], [None, Some(5), None]]
    );
}

#[test]
fn a_suspension_unplugs_and_waits_no_longer_than_the_provider_has_allowed() {
    let (mut cluster, a) = with_customer(9);
    let grace = |seconds| ComputeCommand::Change {
        server: a,
        change: ServerChange {
            grace_seconds: Some(seconds),
            ..ServerChange::default()
        },
        options: Vec::new(),
    };
    cluster.grant(grace(90));
    cluster.act_as("partition-admin", &["acme"]);
    cluster.grant(grace(600));
    cluster.credential = None;
    let unplugged = |cluster: &Cluster| {
        isolation(
            cluster.state().servers(),
            cluster.server("a").place.host,
            ClusterPorts::default(),
        )
        .unplugged
    };
    cluster.grant(ComputeCommand::Customer {
        name: "acme".to_owned(),
        command: CustomerCommand::Suspend(String::new()),
    });
    assert_eq!(
        (unplugged(&cluster), cluster.server("a").stop_grace),
        (vec![a], 90)
    );
    cluster.grant(ComputeCommand::Customer {
        name: "acme".to_owned(),
        command: CustomerCommand::Resume,
    });
    assert_eq!(unplugged(&cluster), []);
}

#[test]
fn a_copy_that_never_ends_delays_no_other_server() {
    for limit_mbps in [None, Some(50)] {
        let (mut cluster, a) = with_customer(9);
        cluster.grant(ComputeCommand::add_schedule(Schedule {
            is_enabled: true,
            limit_mbps,
            ..geo_schedule(2)
        }));
        cluster.run("geo");
        let mut copies = 0;
        // A day in steps of ten minutes.
        for _ in 0..144 {
            cluster.world.advance_seconds(600);
            for task in cluster
                .start_due()
                .into_iter()
                .filter(|task| task.server() != Some(a))
            {
                cluster.work_on(task.id, None);
                copies += 1;
            }
        }
        assert!(
            copies >= 5 && cluster.state().inventory().open_tasks().count() == 1,
            "{copies} with {limit_mbps:?}"
        );
    }
}

#[test]
fn a_customer_has_a_rate_limit_of_alert_mails() {
    let (mut cluster, _) = with_customer(9);
    let target = projections::inventory::AlertTarget::server(cluster.server("a"));
    let alert = |number: usize| {
        let alert = target.alert(
            projections::common::AlertKind::TrunksOff,
            "it fails",
            "mend it",
        );
        Alert {
            id: format!("{number}"),
            ..alert
        }
    };
    let raise = |cluster: &mut Cluster, number| {
        let raised = AlertsRaised {
            alerts: vec![alert(number)],
            is_silenced: false,
        };
        let command = cluster.world.command(1, 0, CommandBody::mail(raised));
        let events = cluster
            .world
            .carry_out(Command {
                id: HOUSEKEEPING,
                by: Caller::SYSTEM,
                ..command
            })
            .unwrap();
        events.iter().any(|event| matches!(event, Event::Mail(event) if matches!(&**event, MailEvent::AlertsRaised(raised) if !raised.is_silenced)))
    };
    assert_eq!(
        (0..20)
            .filter(|number| raise(&mut cluster, *number))
            .count(),
        ALERT_MAILS_PER_CUSTOMER
    );
    assert!(!raise(&mut cluster, 19));
    cluster.world.advance_seconds(3_601);
    assert!(
        raise(&mut cluster, 19),
        "an alert that is still open is told afterwards"
    );
}

#[test]
fn a_later_customer_of_the_same_name_pays_for_no_server_of_the_former() {
    let (mut cluster, a) = with_customer(9);
    let former = cluster.server("a").subject();
    cluster.complete(ComputeCommand::Delete(a));
    cluster.order(CommandBody::account(CustomerRemoved {
        customer: "acme".to_owned(),
    }));
    cluster.add_customer("acme");
    cluster.create(new_server_of("acme", "a"));
    let payer = |subject: &Subject| {
        cluster
            .state()
            .customers()
            .usage()
            .customer_of(subject)
            .map(|customer| (customer.id, customer.is_removed))
    };
    assert_eq!(
        [payer(&former), payer(&cluster.server("a").subject())],
        [Some((1, true)), Some((2, false))]
    );
}
