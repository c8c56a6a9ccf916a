//! The answer to "would we survive?", and the placement that makes it "yes".

use projections::alerts::Hosting;
use projections::alerts::readiness_report::{GapKind, HostMemory, MemoryInUse, Readiness};
use projections::cluster::cluster_view::ClusterView;

use crate::compute::*;

impl Cluster {
    /// The gaps about the hosts' deaths, each with its command.
    pub(in crate::compute) fn gaps(&self) -> Vec<(GapKind, String)> {
        let views = &self.world.views;
        let now = self.world.now;
        let gaps = Readiness::of(
            Hosting::new(views, now),
            &ClusterView::from_log(&views.hosts, views.applied()),
            |_| true,
        )
        .gaps;
        gaps.iter()
            .filter(|gap| gap.kind <= GapKind::Misplaced)
            .map(|gap| (gap.kind, gap.command(self.state())))
            .collect()
    }

    #[track_caller]
    pub(in crate::compute) fn expect_gap(&self, kind: GapKind, command: &str) {
        assert_eq!(self.gaps(), [(kind, format!("palisade {command}"))]);
    }

    fn servers_per_host(&self) -> [usize; 3] {
        [ONE, TWO, THREE].map(|host| {
            self.state()
                .inventory()
                .servers()
                .filter(|server| server.place.host == host)
                .count()
        })
    }
}

#[test]
fn each_gap_names_the_command_that_closes_it() {
    let mut cluster = Cluster::new();
    cluster.expect_gap(
        GapKind::NotReplicated,
        "readiness defaults --copy-every 5m --failover automatic",
    );
    cluster.choose_safe_defaults();
    assert_eq!(cluster.gaps(), []);
    cluster.grant(set_option(
        cluster.pbx,
        ServerOption::Failover(OwnFailover::Manual),
    ));
    cluster.expect_gap(GapKind::Manual, "server set pbx --failover automatic");
    cluster.grant(set_option(
        cluster.pbx,
        ServerOption::Failover(OwnFailover::Automatic),
    ));
    cluster.world.advance_seconds(2 * 3_600);
    cluster.expect_gap(GapKind::OldReplica, "server copy pbx");
    cluster.grant(ComputeCommand::Replicate(cluster.pbx));
    cluster.settle_copies();
    assert_eq!(cluster.gaps(), []);
}

#[test]
fn a_failover_is_judged_by_the_memory_in_use() {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    let second = cluster.create(NewServer {
        host: Some(ONE),
        ..new("second")
    });
    cluster.run("geo");
    let servers_without_room = |source_uses: u64, target_uses: Option<u64>| {
        let host = |used_bytes, servers| HostMemory {
            total_bytes: 100,
            used_bytes,
            servers,
        };
        let mut memory = MemoryInUse::from([(
            ONE,
            host(source_uses, vec![(cluster.pbx, 30), (second, 30)]),
        )]);
        memory.extend(target_uses.map(|bytes| (TWO, host(bytes, Vec::new()))));
        let views = &cluster.world.views;
        let hosting = Hosting::new(views, cluster.world.now);
        let gaps = Readiness::with_memory_in_use(
            hosting,
            &ClusterView::from_log(&views.hosts, views.applied()),
            &memory,
            |_| true,
        )
        .gaps;
        let without_room = gaps
            .iter()
            .filter(|gap| gap.kind == GapKind::NoRoom)
            .flat_map(|gap| &gap.servers);
        Vec::from_iter(without_room.map(|server| server.profile.name.as_str())).join(" ")
    };
    assert_eq!(servers_without_room(70, Some(40)), "");
    assert_eq!(servers_without_room(70, Some(41)), "second");
    assert_eq!(servers_without_room(70, Some(71)), "pbx second");
    assert_eq!(
        servers_without_room(20, Some(71)),
        "",
        "most of what the servers use is cache"
    );
    assert_eq!(
        servers_without_room(70, None),
        "",
        "the target has not answered"
    );
}

#[test]
fn while_one_of_three_hosts_is_out_no_other_death_is_survived() {
    let mut cluster = Cluster::with_safe_defaults();
    cluster.silence_host(THREE);
    cluster.settle_copies();
    cluster.expect_gap(GapKind::NoMajority, "cluster status");
}

#[test]
fn new_servers_and_their_copies_are_spread() {
    let mut cluster = Cluster::with_safe_defaults();
    for name in ["a", "b", "c", "d", "e"] {
        cluster.complete(create(new(name)).on_any_host());
    }
    cluster.settle_copies();
    assert_eq!(cluster.servers_per_host(), [2, 2, 2]);
    let state = cluster.state();
    let failover_pairs = state.inventory().servers().map(|server| {
        (
            server.place.host,
            state.failover().best_recovery(server).unwrap().host,
        )
    });
    assert_eq!(
        std::collections::BTreeSet::from_iter(failover_pairs).len(),
        6,
        "two servers of a host go to the same one"
    );
}

#[test]
fn a_balance_evens_out_the_hosts_and_keeps_servers_together() {
    let mut cluster = Cluster::new();
    let [partner, ..] = ["a", "b", "c", "d", "e"].map(|name| cluster.create(new(name)));
    cluster.grant(set_option(
        cluster.pbx,
        ServerOption::TogetherWith(OtherServers(vec![partner])),
    ));
    for (id, to) in Vec::from_iter(
        cluster
            .state()
            .failover()
            .balancing_moves()
            .into_iter()
            .map(|(server, to, _)| (server.id, to)),
    ) {
        cluster.complete(ComputeCommand::Move {
            server: id,
            to: Some(to),
        });
    }
    assert_eq!(
        (cluster.servers_per_host(), cluster.server("a").place.host),
        ([2, 2, 2], cluster.server("pbx").place.host)
    );
    assert_eq!(cluster.state().failover().balancing_moves().len(), 0);
}
