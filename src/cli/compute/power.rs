//! `palisade server start`, `stop` and `restart`.

use api_types::compute::{PostVpsStop, ServerState, VpsTaskStarted};

use super::idle::{self, IdleArguments, WhenIdle};
use super::vps::VpsWaitArguments;
use super::{NameArguments, display, submit_empty};
use crate::Failure;
use crate::requests::send;

pub(super) fn start(target: &VpsWaitArguments) -> Result<(), Failure> {
    submit_empty(&target.vps.host, "POST", &target.path("start"))?;
    wait_for_start_or_stop(target, "start")
}

/// Only a stop that waits for calls has a task.
pub(super) fn stop(target: &VpsWaitArguments, grace: Option<u32>, idle: WhenIdle) -> Result<(), Failure> {
    let form =
        PostVpsStop { grace_seconds: grace, when_idle: idle.when_idle, deadline_seconds: idle.deadline };
    let answer: VpsTaskStarted = send(&target.vps.host, "POST", &target.path("stop"), &form)?;
    if answer.task.is_none() {
        return wait_for_start_or_stop(target, "stop");
    }
    let Some(task) = target.wait.wait_for_task(&target.vps.host, &answer)? else { return Ok(()) };
    wait_for_start_or_stop(target, "stop")?;
    idle::print_outcome(&task);
    Ok(())
}

/// A server that is switched off is only started, which needs no task.
pub(super) fn restart(target: &VpsWaitArguments, idle: IdleArguments) -> Result<(), Failure> {
    let host = &target.vps.host;
    let answer: VpsTaskStarted = send(host, "POST", &target.path("restart"), &idle.form())?;
    if answer.task.is_none() {
        return wait_for_start_or_stop(target, "start");
    }
    let Some(task) = target.wait.wait_for_task(host, &answer)? else { return Ok(()) };
    display::wait_and_print_location(host, &task)?;
    idle::print_outcome(&task);
    Ok(())
}

fn wait_for_start_or_stop(
    VpsWaitArguments { vps: NameArguments { name, host }, wait }: &VpsWaitArguments,
    verb: &str,
) -> Result<(), Failure> {
    if wait.no_wait {
        println!("{name} is to {verb}");
        return Ok(());
    }
    let vps = display::wait_until_settled(host, name)?;
    match &vps.last_stop {
        Some(stop) if vps.state == ServerState::Stopped => {
            println!("{name} has stopped {}", display::format_stop(stop))
        }
        _ => println!("{}", display::format_location(&vps)),
    }
    Ok(())
}
