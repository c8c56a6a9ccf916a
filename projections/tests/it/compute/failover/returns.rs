//! Deleted servers, removed customers and reinstalled hosts come back, and hosts change addresses.

use std::net::{IpAddr, SocketAddr};

use engine_protocol::VOLUME_IN_THE_WAY;

use crate::compute::*;

const DAY: u64 = 86_400;

impl Cluster {
    pub(in crate::compute) fn delete_pbx(&mut self) {
        self.complete(ComputeCommand::Delete(self.pbx));
    }

    /// Joins with the name and the address of the first host.
    pub(in crate::compute) fn join_as_the_first(&mut self) -> Result<HostId, Rejection> {
        let token = JoinTokenId::new([7; 16]);
        let role = HostRole::VoterCapable;
        drop(self.world.submit(CommandBody::IssueJoinToken {
            token,
            verifier: [1; 32],
            role,
            seconds: None,
        }));
        let name = Text::new(b"host1");
        let peer = SocketAddr::from(([10, 1, 0, 101], 7100));
        let join = CommandBody::JoinHost {
            token,
            name,
            addresses: vec![peer.ip()],
            peer,
            is_witness: false,
        };
        self.world.submit(join).map(|_| HostId::new(4))
    }

    pub(in crate::compute) fn run_acme_command(&mut self, command: CustomerCommand) {
        self.grant(ComputeCommand::Customer {
            name: "acme".to_owned(),
            command,
        });
        while let Some(task) = self.start_due().first() {
            self.work_on(task.id, None);
        }
    }

    fn deleted_server_names(&self) -> Vec<&str> {
        self.state()
            .customers()
            .kept_servers()
            .map(|kept| kept.server.profile.name.as_str())
            .collect()
    }
}

#[test]
fn a_deleted_server_frees_its_name_and_comes_back_under_its_id() {
    let mut cluster = Cluster::new();
    let pbx = cluster.pbx;
    let nic = cluster.nic("pbx");
    cluster.delete_pbx();
    let successor = cluster.create(new("pbx"));
    cluster.refuse(
        ComputeCommand::Undelete {
            server: pbx,
            new_name: None,
        },
        "already_exists",
        "--as NEW-NAME",
    );
    cluster.complete(ComputeCommand::Purge(successor));
    assert_eq!(cluster.deleted_server_names(), ["pbx"]);

    cluster.complete(ComputeCommand::Undelete {
        server: pbx,
        new_name: None,
    });
    cluster.remove_leftovers(ONE);
    assert_eq!((cluster.server("pbx").id, cluster.nic("pbx")), (pbx, nic));
    assert_eq!(
        (
            cluster.deleted_server_names().len(),
            cluster.state().inventory().points().count()
        ),
        (0, 0)
    );
}

#[test]
fn kept_data_goes_after_seven_days_however_short_room_is() {
    for (seconds, free_gib, stays) in [
        (7 * DAY - 9, 50, true),
        (7 * DAY, 50, false),
        (DAY, 1, true),
    ] {
        let mut cluster = Cluster::new();
        cluster.delete_pbx();
        cluster.world.advance_seconds(seconds);
        cluster.report_capacity(ONE, 8, free_gib);
        cluster.start_due();
        cluster.remove_leftovers(ONE);
        assert_eq!(
            [
                cluster.deleted_server_names().len(),
                cluster.state().inventory().points().count()
            ],
            [usize::from(stays); 2]
        );
    }
}

#[test]
fn a_customer_with_too_many_deleted_servers_loses_none_and_deletes_no_further_one() {
    let mut cluster = Cluster::new();
    cluster.add_customer("acme");
    for _ in 0..64 {
        let server = cluster.create(new_server_of("acme", "a"));
        cluster.complete(ComputeCommand::Delete(server));
    }
    let server = cluster.create(new_server_of("acme", "a"));
    cluster.refuse(ComputeCommand::Delete(server), "list_full", "--purge");
    cluster.run_acme_command(CustomerCommand::Remove);
    assert_eq!(cluster.deleted_server_names().len(), 65);
}

#[test]
fn a_pool_without_room_for_the_snapshot_keeps_its_server_until_that_is_purged() {
    let mut cluster = Cluster::new();
    cluster.grant(ComputeCommand::Delete(cluster.pbx));
    cluster.work_until(Some(Step::Snapshot));
    cluster.report_step_result(Err(Problem::new(ProblemCode::NoSpace, "full")));
    let outcome = cluster.task().end.map(|(_, outcome)| outcome);
    assert!(
        matches!(outcome, Some(TaskOutcome::Failed(problem)) if problem.detail.contains("--purge"))
    );
    assert!(
        cluster.server("pbx").is_on && cluster.state().inventory().leftovers().next().is_none()
    );
    cluster.complete(ComputeCommand::Purge(cluster.pbx));
    assert_eq!(
        (
            cluster.state().inventory().servers().count(),
            cluster.deleted_server_names().len()
        ),
        (0, 0)
    );
}

#[test]
fn a_removed_customer_comes_back_and_a_later_one_of_his_name_gets_nothing() {
    let mut cluster = Cluster::new();
    cluster.add_customer("acme");
    let server = cluster.create(new_server_of("acme", "a"));
    cluster.run_acme_command(CustomerCommand::Remove);
    let removed_at = cluster
        .state()
        .customers()
        .kept_customers()
        .next()
        .unwrap()
        .removed_at;

    cluster.add_customer("acme");
    cluster.act_as("partition-admin", &["acme"]);
    cluster.refuse(
        ComputeCommand::Undelete {
            server,
            new_name: None,
        },
        "not_found",
        "deleted server",
    );
    cluster.credential = None;
    let undelete = |name: Option<&str>| CustomerCommand::Undelete {
        removed_at,
        new_name: name.map(str::to_owned),
    };
    cluster.refuse(
        ComputeCommand::Customer {
            name: "acme".to_owned(),
            command: undelete(None),
        },
        "already_exists",
        "--as",
    );
    cluster.run_acme_command(undelete(Some("former")));
    let restored = cluster.server("a");
    assert_eq!(
        (
            restored.id,
            restored.profile.customer.as_str(),
            restored.is_on
        ),
        (server, "former", true)
    );
    assert_eq!(cluster.state().customers().kept_customers().count(), 0);
}

#[test]
fn a_machine_takes_the_place_only_of_a_silent_host() {
    let mut cluster = Cluster::new();
    assert_eq!(
        cluster.join_as_the_first().unwrap_err().code(),
        "name_taken"
    );
    cluster.silence_host(ONE);
    let rejoined = cluster.join_as_the_first().unwrap();
    assert_eq!(
        (
            cluster.server("pbx").place.host,
            cluster.state().inventory().pools_to_adopt(rejoined).len()
        ),
        (rejoined, 1)
    );
    assert_eq!(
        cluster.world.model.host_state(ONE),
        Some(HostState::Removed)
    );
}

#[test]
fn an_old_volume_on_the_target_is_left_behind_and_fails_no_takeover() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    cluster.grant(cluster.takeover(false));
    cluster.report_step_result(Err(Problem::new(ProblemCode::Invalid, VOLUME_IN_THE_WAY)));
    cluster.remove_leftovers(TWO);
    cluster.work_until(None);
    assert_eq!(cluster.server("pbx").place.host, TWO);
    assert!(
        cluster
            .state()
            .inventory()
            .points()
            .any(|point| point.place.host == TWO && point.purpose == SnapshotPurpose::Diverged)
    );
}

#[test]
fn a_host_reports_only_its_own_addresses_and_none_that_is_taken() {
    let mut cluster = Cluster::new();
    let new = IpAddr::from([192, 0, 2, 7]);
    let taken = IpAddr::from([10, 1, 0, 102]);
    let addresses = vec![new, taken, cluster.nic("pbx").addresses[0].address];
    let report = CommandBody::ReportAddresses(HostRenumbered {
        host: ONE,
        addresses,
        peer: None,
        changed: vec![],
    });
    let mut report_from = |host| {
        let command = cluster.world.command(host, 0, report.clone());
        cluster
            .world
            .carry_out(command)
            .map(|events| events.len())
            .ok()
    };
    assert_eq!(
        [report_from(2), report_from(1), report_from(1)],
        [None, Some(1), Some(0)]
    );
    assert_eq!(cluster.world.views.hosts.get(ONE).unwrap().addresses, [new]);
}
