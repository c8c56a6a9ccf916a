//! `palisade vps start`, `stop` and `restart`.

use api::compute::VpsTaskStarted;
use serde_json::{Value, json};

use super::idle::{self, WhenIdle};
use super::vps::VpsWaitArguments;
use super::{NameArguments, parse_response, resource_path, send, shown};
use crate::Failure;

pub(super) fn start(target: &VpsWaitArguments) -> Result<(), Failure> {
    request(target, "start", json!({}))?;
    wait_for_start_or_stop(target, "start")
}

/// Only a stop that waits for calls has a task.
pub(super) fn stop(target: &VpsWaitArguments, grace: Option<u64>, idle: WhenIdle) -> Result<(), Failure> {
    let answer = request(target, "stop", idle.add_to(json!({ "grace_seconds": grace })))?;
    if !has_task(&answer)? {
        return wait_for_start_or_stop(target, "stop");
    }
    let Some(task) = target.wait.wait_for_task(&target.vps.host, &answer)? else { return Ok(()) };
    wait_for_start_or_stop(target, "stop")?;
    idle::print_outcome(&task);
    Ok(())
}

/// A server that is switched off is only started, which needs no task.
pub(super) fn restart(target: &VpsWaitArguments, idle: WhenIdle) -> Result<(), Failure> {
    let NameArguments { name, host } = &target.vps;
    idle.need_support(host, &resource_path("vps", name))?;
    let answer = request(target, "restart", idle.add_to(json!({})))?;
    if !has_task(&answer)? {
        return wait_for_start_or_stop(target, "start");
    }
    let Some(task) = target.wait.wait_for_task(host, &answer)? else { return Ok(()) };
    shown::wait_and_print_location(host, &task)?;
    idle::print_outcome(&task);
    Ok(())
}

fn request(target: &VpsWaitArguments, verb: &str, form: Value) -> Result<Value, Failure> {
    let NameArguments { name, host } = &target.vps;
    send(host, "POST", &format!("{}/{verb}", resource_path("vps", name)), form)
}

fn has_task(answer: &Value) -> Result<bool, Failure> {
    Ok(parse_response::<VpsTaskStarted>(answer)?.task.is_some())
}

fn wait_for_start_or_stop(
    VpsWaitArguments { vps: NameArguments { name, host }, wait }: &VpsWaitArguments,
    verb: &str,
) -> Result<(), Failure> {
    if wait.no_wait {
        println!("{name} is to {verb}");
        return Ok(());
    }
    let vps = shown::wait_until_settled(host, name)?;
    match &vps.last_stop {
        Some(stop) if vps.state == "stopped" => println!("{name} has stopped {}", shown::format_stop(stop)),
        _ => println!("{}", shown::format_location(&vps)),
    }
    Ok(())
}
