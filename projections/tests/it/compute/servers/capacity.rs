//! The capacity of hosts, and pools that fill up, grow and are removed.

use crate::compute::*;

const GIB: u64 = 1 << 30;

impl Cluster {
    /// Reports a host's memory, and the free part of its pool of 100 GiB.
    pub(in crate::compute) fn report_capacity(
        &mut self,
        host: HostId,
        memory_gib: u64,
        free_gib: u64,
    ) -> Vec<Kind> {
        let pools = vec![PoolRoom {
            pool: "main".to_owned(),
            total_bytes: 100 * GIB,
            free_bytes: free_gib * GIB,
        }];
        let capacity = Capacity {
            memory_bytes: memory_gib * GIB,
            processors: 4,
            pools,
            taken_macs: vec![mac(0xaa)],
        };
        self.report(host, Report::Capacity(capacity))
            .iter()
            .map(Event::kind)
            .collect()
    }
}

pub(in crate::compute) fn server_with_memory(
    name: &str,
    memory_gib: u64,
    host: Option<HostId>,
) -> NewServer {
    NewServer {
        memory_bytes: Some(memory_gib * GIB),
        host,
        ..new(name)
    }
}

fn main_pool(host: HostId) -> PoolRef {
    PoolRef {
        host,
        pool: "main".to_owned(),
    }
}

#[test]
fn a_server_that_cannot_fit_is_refused_with_the_figures() {
    let mut cluster = Cluster::new();
    for host in [ONE, TWO, THREE] {
        cluster.report_capacity(host, 8, 50);
    }
    cluster.refuse(
        create(server_with_memory("a", 9, None)),
        "no_capacity",
        "it has 8 GiB",
    );
    let server = cluster.create(server_with_memory("a", 8, Some(TWO)));
    cluster.create(server_with_memory("b", 8, Some(TWO)));
    cluster.refuse(
        create(server_with_memory("c", 1, Some(TWO))),
        "no_capacity",
        "others have 16 GiB",
    );
    cluster.refuse(clone_of(server, "c"), "no_capacity", "0 B are left");
    cluster.refuse(
        ComputeCommand::Move {
            server: cluster.pbx,
            to: Some(TWO),
        },
        "no_capacity",
        "512 MiB of memory",
    );
    cluster.refuse(
        set_memory(cluster.pbx, 9 * GIB),
        "no_capacity",
        "9 GiB of memory",
    );
    cluster.refuse(
        set_option(server, ServerOption::Disk(101 * GIB)),
        "no_capacity",
        "holds 100 GiB",
    );

    cluster.grant(ComputeCommand::SetOverbooking { percent: 300 });
    cluster.complete(clone_of(server, "c"));
}

#[test]
fn a_takeover_goes_on_although_its_host_is_booked_out() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    cluster.report_capacity(TWO, 1, 50);
    cluster.grant(ComputeCommand::SetOverbooking { percent: 10 });
    cluster.complete(cluster.takeover(false));
    assert_eq!(cluster.server("pbx").place.host, TWO);
}

#[test]
fn a_server_stays_near_while_there_is_memory_and_room_and_else_goes_to_the_roomiest_host() {
    let mut cluster = Cluster::new();
    cluster.report_capacity(ONE, 4, 50);
    cluster.report_capacity(TWO, 16, 50);
    cluster.report_capacity(THREE, 64, 10);
    cluster.create(server_with_memory("near", 3, None));
    cluster.create(server_with_memory("far", 3, None));
    assert_eq!(
        ["near", "far"].map(|name| cluster.server(name).place.host),
        [ONE, TWO]
    );

    cluster.report_capacity(THREE, 64, 1);
    cluster.refuse(
        create(server_with_memory("c", 1, Some(THREE))),
        "no_capacity",
        "has 1 GiB free of 100 GiB",
    );
}

#[test]
fn a_pool_that_fills_is_judged_once_and_small_changes_are_not_logged() {
    let mut cluster = Cluster::new();
    assert_eq!(
        cluster.report_capacity(ONE, 8, 18),
        [Kind::CapacityMeasured]
    );
    assert_eq!(cluster.report_capacity(ONE, 8, 16), []);
    assert_eq!(
        cluster.report_capacity(ONE, 8, 14),
        [Kind::CapacityMeasured, Kind::PoolJudged]
    );
    assert_eq!(cluster.report_capacity(ONE, 8, 18), []);
    assert!(cluster.state().inventory().is_nearly_full(&main_pool(ONE)));
    assert_eq!(
        cluster.report_capacity(ONE, 8, 21),
        [Kind::CapacityMeasured, Kind::PoolJudged]
    );
    assert_eq!(
        cluster.report_capacity(ONE, 8, 14),
        [Kind::CapacityMeasured, Kind::PoolJudged]
    );
}

#[test]
fn a_limit_for_io_is_refused_where_it_would_not_hold() {
    let mut cluster = Cluster::new();
    let mut on_zfs = capabilities();
    on_zfs.pools[0].kind = StoreKind::Zfs;
    cluster.report(
        ONE,
        Report::Capabilities {
            capabilities: Some(on_zfs),
            lease_seconds: 20,
        },
    );
    cluster.refuse(
        set_option(cluster.pbx, ServerOption::Io(5)),
        "invalid_value",
        "cannot be kept on ZFS",
    );
}

#[test]
fn the_mac_address_of_a_host_or_a_router_is_taken() {
    let mut cluster = Cluster::new();
    cluster.report_capacity(TWO, 8, 50);
    cluster.refuse(
        set_mac(cluster.pbx, mac(0xaa)),
        "mac_in_use",
        "a host or a router",
    );
}

#[test]
fn only_an_empty_pool_is_removed_and_nothing_goes_there_meanwhile() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    let remove = |host| ComputeCommand::ChangePool {
        pool: main_pool(host),
        change: PoolChange::Remove,
    };
    cluster.refuse(remove(ONE), "still_in_use", "virtual servers");
    cluster.refuse(remove(TWO), "still_in_use", "recovery points");
    cluster.complete(ComputeCommand::ChangePool {
        pool: main_pool(ONE),
        change: PoolChange::Grow(200 * GIB),
    });
    cluster.grant(remove(THREE));
    cluster.refuse(
        create(server_with_memory("a", 1, Some(THREE))),
        "host_not_ready",
        "no pool",
    );
}
