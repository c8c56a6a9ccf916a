//! The launcher is the only process that keeps the capabilities of all roles, so that a worker can
//! be restarted. Its only input is the number of a role.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::os::unix::net::UnixStream;
use std::process::Child;
use std::time::Duration;

use rustix::thread::CapabilitySet;

use super::channel::{self, Sender};
use super::role::WorkerRole;
use super::worker::{self, Hello};
use crate::runtime::confinement::{self, Calls, Files, Rights};

/// The launcher's name on the command line.
pub(crate) const NAME: &str = "launcher";
/// How often the launcher reaps workers that have ended.
const REAP_INTERVAL: Duration = Duration::from_secs(2);

/// Starts workers for these roles until the host closes the socket, and then ends them.
pub(crate) fn run(roles: &[WorkerRole]) -> anyhow::Result<()> {
    let requests = worker::begin(NAME)?;
    let capabilities = roles.iter().fold(CapabilitySet::empty(), |all, role| {
        all | role.start_capabilities()
    });
    let rights = Rights {
        capabilities,
        calls: Calls::Launcher,
        files: Files::All,
    };
    let hello: Hello =
        confinement::confine(NAME.to_owned(), &rights).map_err(|error| format!("{error:#}"));
    let mut host = Sender::new(requests.try_clone()?);
    host.send(&hello)?;
    requests.set_read_timeout(Some(REAP_INTERVAL))?;
    // There is at most one worker for each role.
    let mut running: BTreeMap<u16, Child> = BTreeMap::new();
    while hello.is_ok() {
        running.retain(|_, child| matches!(child.try_wait(), Ok(None)));
        let (number, socket) = match channel::receive_file(&requests) {
            Ok(request) => request,
            Err(error) if error.kind() == ErrorKind::WouldBlock => continue,
            Err(_) => break,
        };
        let (Some(role), Some(socket)) = (WorkerRole::from_number(roles, number.into()), socket)
        else {
            continue;
        };
        if let Some(earlier) = running.remove(&number) {
            kill_and_reap(earlier);
        }
        running.extend(start(role, socket.into()).map(|child| (number, child)));
    }
    for child in running.into_values() {
        kill_and_reap(child);
    }
    Ok(())
}

/// Starts a worker. If that fails, the error goes to the host through the socket.
fn start(role: &WorkerRole, socket: UnixStream) -> Option<Child> {
    let started = socket
        .try_clone()
        .and_then(|socket| worker::command(socket.into()).arg(role.argument()).spawn());
    let report_failure =
        |error| Sender::new(socket).send(&Hello::Err(format!("start a process: {error}")));
    started.map_err(report_failure).ok()
}

fn kill_and_reap(mut child: Child) {
    // Both calls fail only if the child is gone already.
    drop(child.kill());
    drop(child.wait());
}
