//! `palisade vps takeover --all-of` and `vps failback --all-of`: a task for each server of a host.

use anyhow::anyhow;
use api::compute::{HostTasksStarted, SkippedVps, VpsTask};
use serde::Deserialize;
use serde_json::Value;

use super::idle::OVERDUE;
use super::tasks::{self, Notes, Wait, poll};
use super::{get, parse_response, resource_path, send, short_id, shown};
use crate::cli::print::plain;
use crate::cli::{Failure, Host};

/// The tasks at work come first in this list. A task beyond its end is fetched by itself.
const TASK_LIST: &str = "/vps-tasks?per=200";

#[derive(Deserialize)]
struct TaskPage {
    items: Vec<VpsTask>,
}

/// Runs the `verb`, takeover or failback, for the servers of the host `of`.
pub(super) fn run(host: &Host, of: &str, verb: &str, form: Value, wait: Wait) -> Result<(), Failure> {
    let path = format!("{}/{verb}", resource_path("hosts", of));
    let HostTasksStarted { mut tasks, skipped } = parse_response(&send(host, "POST", &path, form)?)?;
    let (of, is_takeover) = (plain(of), verb == "takeover");
    if tasks.is_empty() && skipped.is_empty() {
        println!(
            "{}",
            if is_takeover {
                format!("{of} has no servers")
            } else {
                format!("no server has {of} as its former host")
            }
        );
        return Ok(());
    }
    for vps in &skipped {
        println!("{} is left out: {}", plain(&vps.name), plain(&vps.detail));
    }
    let should_run = skipped.iter().filter(|vps| vps.code != SkippedVps::SWITCHED_OFF);
    let mut failed = Vec::from_iter(should_run.map(|vps| plain(&vps.name)));
    if wait.no_wait {
        for task in &tasks {
            let wait = tasks::format_long_wait(task).map(|wait| format!("; {wait}")).unwrap_or_default();
            println!("{}: started task {}{wait}", tasks::server_name(task), short_id(&task.id));
        }
    } else {
        wait_for_all(host, &mut tasks)?;
        failed.extend(tasks.iter().filter(|task| !print_result(host, task)).map(tasks::server_name));
        if is_takeover && tasks.iter().any(|task| task.state == "completed") {
            println!("to go back with all new data: palisade vps failback --all-of {of}");
        }
    }
    if failed.is_empty() {
        Ok(())
    } else {
        Err(anyhow!("the {verb} has failed for {}", failed.join(", ")).into())
    }
}

/// Replaces each task with its state at its end.
fn wait_for_all(host: &Host, all: &mut [VpsTask]) -> Result<(), Failure> {
    let (mut notes, mut lost) = (Notes::default(), None);
    poll(host, TASK_LIST, |page: &TaskPage| {
        for task in all.iter_mut().filter(|task| task.state == "running") {
            let listed = page.items.iter().find(|listed| listed.id == task.id).cloned();
            match listed.map_or_else(|| get(host, &resource_path("vps-tasks", &task.id)), Ok) {
                Ok(newer) => *task = newer,
                Err(Failure::Failed(_) | Failure::NoLeader) => {}
                Err(failure) => lost = Some(failure),
            }
            if let Some(wait) = tasks::format_long_wait(task) {
                notes.print_once(&task.id, &format!("{}: {wait}", tasks::server_name(task)));
            }
        }
        let open = || all.iter().filter(|task| task.state == "running");
        let shown =
            open().min_by_key(|task| tasks::format_long_wait(task).is_none()).filter(|_| lost.is_none())?;
        let (ended, name) = (all.len() - open().count(), tasks::server_name(shown));
        Some(format!("{ended} of {} done; {name}: {}", all.len(), tasks::format_task_detail(shown)))
    })?;
    lost.map_or(Ok(()), Err)
}

/// Prints one line about a task's server, and returns whether the task has done its work.
fn print_result(host: &Host, task: &VpsTask) -> bool {
    let id = task.vps.as_ref().map_or("-", |vps| &vps.id);
    let settled = tasks::need_success(task).and_then(|()| shown::wait_until_settled(host, id));
    match &settled {
        Ok(vps) if task.overdue => println!("{}; {OVERDUE}", shown::format_location(vps)),
        Ok(vps) => println!("{}", shown::format_location(vps)),
        Err(failure) => println!("{}: {failure}", tasks::server_name(task)),
    }
    settled.is_ok()
}
