//! Emptying a host for maintenance, and the return of its servers.

use crate::compute::servers::capacity::server_with_memory;
use crate::compute::*;

impl Cluster {
    /// The progress of each server in the first host's drain.
    fn drain_progress_lines(&self) -> Vec<String> {
        let line = |(server, state): (&Server, DrainState<'_>)| {
            let state = match state {
                DrainState::Queued => "queued",
                DrainState::NoRoom => "no room",
                DrainState::Moving(task) if task.awaits_idle() => "waiting",
                DrainState::Moving(_) => "moving",
                DrainState::Failed(_) => "failed",
                DrainState::Done => "done",
            };
            format!("{} {state}", server.profile.name)
        };
        self.state()
            .failover()
            .drain_progress(ONE)
            .into_iter()
            .map(line)
            .collect()
    }

    /// Does all moves and copies that are due.
    fn finish_moves(&mut self) {
        while let Some(task) = self.start_due().pop() {
            self.work_on(task.id, None);
            self.remove_leftovers(task.at.host);
        }
    }

    /// Drains the first host, until the move of `pbx` waits for a moment without a call.
    fn draining() -> Self {
        let mut cluster = Self::new();
        cluster.grant(ComputeCommand::Drain {
            host: ONE,
            idle_seconds: 600,
        });
        cluster.run_due_work();
        cluster.work_until(Some(Step::AwaitIdle));
        cluster
    }
}

#[test]
fn four_moves_copy_at_once_by_priority_and_one_that_waits_for_a_call_holds_up_no_other() {
    let mut cluster = Cluster::new();
    let last = ["a", "b", "c", "d", "z"].map(|name| cluster.create(new(name)))[4];
    cluster.grant(set_option(last, ServerOption::Priority(1)));
    cluster.grant(ComputeCommand::Drain {
        host: ONE,
        idle_seconds: 600,
    });
    assert!(cluster.state().tasks().may_be_due(cluster.world.now));
    let first = cluster.start_due().remove(0);
    assert_eq!(
        cluster.drain_progress_lines(),
        [
            "z moving",
            "a moving",
            "b moving",
            "c moving",
            "d queued",
            "pbx queued"
        ]
    );
    cluster.work_on(first.id, Some(Step::AwaitIdle));
    cluster.start_due();
    assert_eq!(
        cluster.drain_progress_lines(),
        [
            "z waiting",
            "a moving",
            "b moving",
            "c moving",
            "d moving",
            "pbx queued"
        ]
    );
    cluster.finish_moves();
    assert_eq!(
        cluster.drain_progress_lines(),
        ["z done", "a done", "b done", "c done", "d done", "pbx done"]
    );
    assert!(!cluster.state().tasks().may_be_due(cluster.world.now));
}

#[test]
fn a_server_goes_where_its_points_are_and_else_to_the_most_free_memory() {
    let mut cluster = Cluster::protected(FailoverMode::Manual);
    cluster.create(new("uncopied"));
    cluster.report_capacity(TWO, 8, 50);
    cluster.report_capacity(THREE, 64, 50);
    cluster.grant(ComputeCommand::Drain {
        host: ONE,
        idle_seconds: 600,
    });
    cluster.finish_moves();
    assert_eq!(
        ["pbx", "uncopied"].map(|name| cluster.server(name).place.host),
        [TWO, THREE]
    );
    let copied_to = cluster
        .state()
        .inventory()
        .replicas(cluster.server("pbx"))
        .map(|point| point.place.host);
    assert_eq!(
        Vec::from_iter(copied_to),
        [THREE],
        "the drained host gets no copy"
    );
}

#[test]
fn a_drained_host_takes_no_server_until_it_is_undrained() {
    let mut cluster = Cluster::draining();
    cluster.finish_moves();
    let create_on_drained_host = || {
        create(NewServer {
            host: Some(ONE),
            ..new("there")
        })
    };
    cluster.refuse(
        create_on_drained_host(),
        "host_draining",
        "palisade host undrain host1",
    );
    cluster.refuse(
        ComputeCommand::Move {
            server: cluster.pbx,
            to: None,
        },
        "host_draining",
        "host1",
    );
    cluster.create(new("anywhere"));
    assert_ne!(cluster.server("anywhere").place.host, ONE);
    cluster.grant(ComputeCommand::Undrain {
        host: ONE,
        idle_seconds: 600,
    });
    cluster.grant(create_on_drained_host());
}

#[test]
fn a_failed_move_is_repeated_only_when_a_person_asks_again() {
    let mut cluster = Cluster::new();
    cluster.grant(ComputeCommand::Drain {
        host: ONE,
        idle_seconds: 600,
    });
    cluster.run_due_work();
    cluster.report_step_result(step_failure(ProblemCode::NoSpace));
    assert_eq!(cluster.run_due_work(), []);
    assert_eq!(cluster.drain_progress_lines(), ["pbx failed"]);
    cluster.grant(ComputeCommand::Drain {
        host: ONE,
        idle_seconds: 600,
    });
    cluster.finish_moves();
    assert_eq!(cluster.drain_progress_lines(), ["pbx done"]);
}

#[test]
fn a_server_that_fits_nowhere_stays_until_there_is_room() {
    let mut cluster = Cluster::new();
    cluster.create(server_with_memory("big", 16, Some(ONE)));
    cluster.report_capacity(TWO, 8, 50);
    cluster.report_capacity(THREE, 8, 50);
    cluster.grant(ComputeCommand::Drain {
        host: ONE,
        idle_seconds: 600,
    });
    cluster.finish_moves();
    assert_eq!(cluster.drain_progress_lines(), ["big no room", "pbx done"]);
    assert!(!cluster.state().tasks().may_be_due(cluster.world.now));
    cluster.report_capacity(THREE, 32, 50);
    cluster.finish_moves();
    assert_eq!(cluster.server("big").place.host, THREE);
}

#[test]
fn a_second_drain_gives_the_waiting_moves_its_deadline() {
    let mut cluster = Cluster::draining();
    cluster.world.advance_seconds(100);
    assert_eq!(cluster.run_due_work(), []);
    cluster.grant(ComputeCommand::Drain {
        host: ONE,
        idle_seconds: 0,
    });
    cluster.run_due_work();
    assert_eq!(
        cluster.task().output_of(Step::AwaitIdle),
        Some(&Output::Overdue)
    );
    assert_eq!(cluster.drain_progress_lines(), ["pbx moving"]);
}

#[test]
fn an_undrain_cancels_the_moves_that_have_stopped_nothing() {
    let mut cluster = Cluster::draining();
    cluster.grant(ComputeCommand::Undrain {
        host: ONE,
        idle_seconds: 600,
    });
    assert!(matches!(
        cluster.task().end,
        Some((_, TaskOutcome::Cancelled(_)))
    ));
    assert_eq!(
        (cluster.run_due_work(), cluster.server("pbx").place.host),
        (vec![], ONE)
    );
}

#[test]
fn a_server_that_was_stopped_for_its_move_before_the_undrain_comes_back_too() {
    let mut cluster = Cluster::draining();
    cluster.work_until(Some(Step::LastSend));
    cluster.grant(ComputeCommand::Undrain {
        host: ONE,
        idle_seconds: 600,
    });
    assert_eq!(cluster.drain_progress_lines(), ["pbx queued"]);
    cluster.finish_moves();
    assert_eq!(cluster.server("pbx").place.host, ONE);
}

#[test]
fn an_undrain_brings_back_all_servers_except_those_that_a_person_has_moved_on() {
    let mut cluster = Cluster::new();
    let other = cluster.create(new("other"));
    cluster.grant(ComputeCommand::Drain {
        host: ONE,
        idle_seconds: 600,
    });
    cluster.finish_moves();
    let elsewhere = if cluster.server("other").place.host == TWO {
        THREE
    } else {
        TWO
    };
    cluster.complete(ComputeCommand::Move {
        server: other,
        to: Some(elsewhere),
    });
    cluster.grant(ComputeCommand::Undrain {
        host: ONE,
        idle_seconds: 600,
    });
    cluster.run_due_work();
    cluster.work_until(Some(Step::AwaitIdle));
    assert_eq!(cluster.drain_progress_lines(), ["pbx waiting"]);
    cluster.finish_moves();
    assert_eq!(
        ["pbx", "other"].map(|name| cluster.server(name).place.host),
        [ONE, elsewhere]
    );
    assert_eq!(
        cluster.grant(ComputeCommand::Undrain {
            host: ONE,
            idle_seconds: 600
        }),
        []
    );
}

#[test]
fn a_server_returns_although_a_second_drain_has_moved_it_on() {
    let mut cluster = Cluster::draining();
    cluster.finish_moves();
    cluster.grant(ComputeCommand::Drain {
        host: cluster.server("pbx").place.host,
        idle_seconds: 600,
    });
    cluster.finish_moves();
    cluster.grant(ComputeCommand::Undrain {
        host: ONE,
        idle_seconds: 600,
    });
    cluster.finish_moves();
    assert_eq!(cluster.server("pbx").place.host, ONE);
}

#[test]
fn a_drain_of_an_unknown_or_silent_host_and_a_bad_deadline_are_refused() {
    let mut cluster = Cluster::new();
    cluster.refuse(
        ComputeCommand::Drain {
            host: HostId::new(9),
            idle_seconds: 600,
        },
        "not_found",
        "host",
    );
    cluster.refuse(
        ComputeCommand::Drain {
            host: ONE,
            idle_seconds: u32::MAX,
        },
        "invalid_value",
        "deadline_seconds",
    );
    cluster.silence_host(ONE);
    cluster.refuse(
        ComputeCommand::Drain {
            host: ONE,
            idle_seconds: 600,
        },
        "host_inactive",
        "host1",
    );
}
