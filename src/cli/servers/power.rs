//! `palisade server start`, `stop` and `restart`.

use api_types::compute::{PostServerStop, ServerState, StartedTask};

use super::server::ServerWaitArguments;
use crate::Failure;
use crate::compute::{NameArguments, display, submit_empty};
use crate::requests::send;
use crate::tasks::idle;
use crate::tasks::idle::{IdleArguments, WhenIdle};

pub(crate) fn start(target: &ServerWaitArguments) -> Result<(), Failure> {
    submit_empty(
        &target.server.host,
        &api_change!(START_SERVER, target.server.name),
    )?;
    wait_for_start_or_stop(target, "start")
}

/// Stops a server. This creates a task only if the stop waits for calls to end.
pub(crate) fn stop(
    target: &ServerWaitArguments,
    grace: Option<u32>,
    idle: WhenIdle,
) -> Result<(), Failure> {
    let form = PostServerStop {
        grace_seconds: grace,
        when_idle: idle.when_idle,
        deadline_seconds: idle.deadline,
    };
    let answer: StartedTask = send(
        &target.server.host,
        &api_change!(STOP_SERVER, target.server.name),
        &form,
    )?;
    if answer.task.is_none() {
        return wait_for_start_or_stop(target, "stop");
    }
    let Some(task) = target.wait.wait_for_task(&target.server.host, &answer)? else {
        return Ok(());
    };
    wait_for_start_or_stop(target, "stop")?;
    idle::print_outcome(&task);
    Ok(())
}

/// Restarts a server. A stopped server is just started, which needs no task.
pub(crate) fn restart(target: &ServerWaitArguments, idle: IdleArguments) -> Result<(), Failure> {
    let host = &target.server.host;
    let answer: StartedTask = send(
        host,
        &api_change!(RESTART_SERVER, target.server.name),
        &idle.to_request(),
    )?;
    if answer.task.is_none() {
        return wait_for_start_or_stop(target, "start");
    }
    let Some(task) = target.wait.wait_for_task(host, &answer)? else {
        return Ok(());
    };
    display::wait_and_print_location(host, &task)?;
    idle::print_outcome(&task);
    Ok(())
}

fn wait_for_start_or_stop(
    ServerWaitArguments {
        server: NameArguments { name, host },
        wait,
    }: &ServerWaitArguments,
    verb: &str,
) -> Result<(), Failure> {
    if wait.no_wait {
        println!("{name} is to {verb}");
        return Ok(());
    }
    let server = display::wait_until_settled(host, name)?;
    match &server.last_stop {
        Some(stop) if server.state == ServerState::Stopped => {
            println!("{name} has stopped {}", display::format_stop(stop))
        }
        _ => println!("{}", display::format_location(&server)),
    }
    Ok(())
}
