//! Helpers for routes whose work can wait until a server has no calls.

use std::collections::BTreeSet;
use std::sync::Arc;

use api_types::compute::PostWhenIdle;
use log_format::ids::{HostId, ServerId};
use projections::inventory::Task;
use projections::model::ComputeCommand;
use projections::tasks::{DEFAULT_DEADLINE_SECONDS, IdleWork};

use crate::app::App;
use crate::error::ApiError;
use crate::ports::HostHealth;
use crate::routes::servers::phones::fetch_health;

/// The seconds for which the work may wait; `None` if it must not wait.
pub(in crate::routes) fn idle_deadline(form: PostWhenIdle) -> Result<Option<u32>, ApiError> {
    match (form.when_idle.unwrap_or(true), form.deadline_seconds) {
        (true, seconds) => Ok(Some(seconds.unwrap_or(DEFAULT_DEADLINE_SECONDS))),
        (false, None) => Ok(None),
        (false, Some(seconds)) => Err(ApiError::invalid_field(
            "deadline_seconds",
            format!("{seconds} limits a wait that is not asked for; set \"when_idle\": true"),
        )),
    }
}

pub(in crate::routes) const fn command_for(
    server: ServerId,
    work: IdleWork,
    deadline: Option<u32>,
) -> ComputeCommand {
    match (work, deadline) {
        (_, Some(seconds)) => ComputeCommand::WhenIdle {
            server,
            work,
            idle_seconds: seconds,
        },
        (IdleWork::Move(to), None) => ComputeCommand::Move { server, to },
        (IdleWork::Stop(grace), None) => ComputeCommand::Stop {
            server,
            grace_seconds: grace,
        },
        (IdleWork::Restart, None) => ComputeCommand::Restart(server),
    }
}

/// Fetches the reports that count the calls or the phones for which the selected tasks wait.
pub(in crate::routes) async fn fetch_health_for_waiting_tasks(
    app: &App,
    is_shown: impl Fn(&Task) -> bool,
) -> Vec<(HostId, Arc<HostHealth>)> {
    let hosts: BTreeSet<HostId> = {
        let now = app.ports.reads.now();
        let compute = &app.ports.reads.views().compute;
        let is_waiting = |task: &&Task| {
            (task.awaits_idle() || compute.servers().awaits_phones(task, now)) && is_shown(task)
        };
        compute
            .servers()
            .recent_tasks(now)
            .filter(is_waiting)
            .filter_map(|task| Some(compute.inventory().server(task.server()?)?.place.host))
            .collect()
    };
    fetch_health(app, |host| hosts.contains(host)).await
}
