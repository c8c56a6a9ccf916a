//! Read-only requests, and what a wipe leaves.

use std::fs;

use engine_protocol::{EngineRequest, EngineResponse, HealthProbe, TargetRequirements};
use log_format::event::{EngineKind, PoolSite, ProblemCode, StoreKind};

use crate::host::{
    Host, POOL, epoch_token, epoch_token_in, make_template, point, require_root, server, wait_until,
};

fn points_request(number: u8) -> EngineRequest {
    EngineRequest::Points {
        server: server(number),
        pool: POOL.to_owned(),
    }
}

pub(crate) fn requirements_request(
    host: &Host,
    edit: impl FnOnce(&mut TargetRequirements),
) -> EngineRequest {
    let mut needs = TargetRequirements {
        server: server(1),
        definition: host.definition(1),
        point: Some(point(1)),
        is_memory_checked: true,
    };
    edit(&mut needs);
    EngineRequest::CheckRequirements(needs)
}

#[test]
fn points_are_listed_and_measured_and_a_pool_that_has_gone_is_not_empty() {
    require_root!();
    for kind in [StoreKind::Btrfs, StoreKind::Zfs] {
        let host = Host::new(kind);
        let measure = |number| EngineRequest::Measure {
            server: server(1),
            pool: POOL.to_owned(),
            point: point(number),
        };
        host.ok(make_template(epoch_token(1), "busybox"));
        host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
        assert_eq!(
            host.ok(points_request(1)),
            EngineResponse::Points(vec![point(1)])
        );
        assert_eq!(
            host.ok(points_request(2)),
            EngineResponse::Points(Vec::new())
        );
        assert!(matches!(
            host.ok(measure(1)),
            EngineResponse::Bytes(500_000..20_000_000)
        ));
        host.refuses(measure(2), ProblemCode::Missing, "no recovery point");

        let export = "zpool export -f $(zpool list -H -o name)";
        if kind == StoreKind::Zfs && std::env::var_os("PALISADE_OPENZFS").is_some() {
            // OpenZFS has mounted the datasets in the service's namespace.
            wait_until("it is exported", || {
                host.beside_service(&format!("{export} || echo busy"))
                    .is_empty()
            });
        } else if kind == StoreKind::Zfs {
            // zfs-fuse is busy for a moment after an unmount.
            wait_until("it is exported", || {
                host.command("sh")
                    .args(["-c", export])
                    .output()
                    .unwrap()
                    .status
                    .success()
            });
        } else {
            host.beside_service("umount pools/main/mount");
        }
        host.refuses(
            EngineRequest::Snapshot(epoch_token(1), point(9)),
            ProblemCode::EngineFailed,
            "'main'",
        );
        for request in [
            points_request(1),
            requirements_request(&host, |needs| needs.point = None),
            EngineRequest::Wipe(epoch_token(1)),
        ] {
            host.refuses(request, ProblemCode::Missing, "'main'");
        }
    }
}

#[test]
fn a_check_names_what_would_keep_a_server_from_starting_and_changes_nothing() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    let assert_missing = |expected, edit: &dyn Fn(&mut TargetRequirements)| {
        host.refuses(
            requirements_request(&host, edit),
            ProblemCode::Missing,
            expected,
        )
    };
    assert_missing("has no pool", &|needs| {
        needs.definition.pool = "other".to_owned()
    });
    assert_missing("waits for the bridge", &|needs| {
        needs.definition.nic.as_mut().unwrap().awaits_bridge = true
    });
    assert_missing("has 32 TiB of memory", &|needs| {
        needs.definition.memory_bytes = 32 << 40
    });
    assert_missing("no recovery point", &|needs| needs.point = Some(point(2)));
    let for_machine =
        requirements_request(&host, |needs| needs.definition.engine = EngineKind::Qemu);
    host.refuses(for_machine, ProblemCode::Invalid, "the other engine");
    // A conflicting volume is reported last, once nothing else is missing.
    let without_memory = requirements_request(&host, |needs| {
        (needs.definition.memory_bytes, needs.is_memory_checked) = (32 << 40, false)
    });
    host.refuses(
        without_memory,
        ProblemCode::Invalid,
        engine_protocol::VOLUME_IN_THE_WAY,
    );
    host.ok(requirements_request(&host, |needs| {
        (needs.server, needs.point) = (server(2), None)
    }));
    assert_eq!(
        host.run("ip -oneline link").lines().count(),
        1,
        "only loopback"
    );
    host.run("ip link add br9 type veth peer name wire");
    host.refuses(
        requirements_request(&host, |_| {}),
        ProblemCode::Invalid,
        "is not a bridge",
    );
}

#[test]
fn a_running_container_is_asked_for_sip_unseen_by_its_host() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let answers = |number| {
        let question = HealthProbe::Sip {
            nic: host.definition(number).nic,
            port: 5060,
        };
        crate::health_checks::check_health(&host, &[(number, question)])[0].is_only_nearby()
    };
    host.ok(make_template(epoch_token(1), "registrar"));
    host.ok(make_template(epoch_token(2), "busybox"));
    assert!(!answers(1));
    host.start(1);
    host.start(2);
    host.run("ip link delete br9");
    wait_until("the registrar answers from nearby without a bridge", || {
        answers(1)
    });
    assert!(!answers(2));
}

#[test]
fn a_wipe_leaves_a_volume_that_this_service_has_neither_made_nor_started() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let site = PoolSite::Loop(256 << 20);
    host.ok(EngineRequest::MakePool {
        name: "moved".to_owned(),
        kind: StoreKind::Btrfs,
        site,
    });
    host.ok(make_template(epoch_token(1), "busybox"));
    // Root deletes the record of a wrong epoch.
    fs::remove_file(
        host.client
            .directory()
            .join(format!("fences/{}.json", server(1))),
    )
    .unwrap();
    host.start(1);
    host.beside_service(&format!(
        "btrfs subvolume create pools/moved/mount/palisade/volumes/{}",
        server(1)
    ));
    for epoch in [1, 2] {
        host.ok(EngineRequest::Wipe(epoch_token_in(1, epoch)));
        let remaining = host.beside_service("echo pools/*/mount/palisade/volumes/*");
        assert_eq!(
            remaining,
            format!("pools/moved/mount/palisade/volumes/{}\n", server(1))
        );
    }
}
