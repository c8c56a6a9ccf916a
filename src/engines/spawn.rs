//! Starts the engine service as a detached process, on hosts where systemd does not start it.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use engine_protocol::EngineRequest;
use log_format::event::{Problem, ProblemCode};

use crate::client::Client;
use crate::folder;
use crate::problem::IoContext;
use crate::process::wait_for;
use crate::records;
use crate::user::User;
use crate::wire::{self, Request, ShortPath};

/// How long the service may take to start. It may have to end an older service, and to mount pools
/// on a busy disk.
const START_TIMEOUT: Duration = Duration::from_secs(180);
/// A log file larger than this is deleted when the service is started.
const MAX_LOG_BYTES: u64 = 1 << 20;

/// Starts `program engines --until-idle` for the client's folder and the user with this id, and
/// blocks until it answers. It outlives the caller, replaces a service that runs in that folder,
/// and logs to `service.log` there. The caller must be root.
pub fn spawn(program: &Path, client: &Client, uid: u32) -> Result<(), Problem> {
    let mut child = spawn_child(program, client, uid)?;
    thread::spawn(move || child.wait());
    Ok(())
}

/// Starts the service as [`spawn`] does, but returns the child for the caller to reap. A reaping
/// thread started here would keep the capabilities that the caller drops later.
pub fn spawn_child(program: &Path, client: &Client, uid: u32) -> Result<Child, Problem> {
    let directory = folder::prepare(client.directory(), User::find(&uid.to_string())?)?;
    let log = directory.join("service.log");
    if fs::metadata(&log).is_ok_and(|metadata| metadata.len() > MAX_LOG_BYTES) {
        records::remove(&log).failed_to("remove the service's log")?;
    }
    let output = File::options()
        .append(true)
        .create(true)
        .mode(0o600)
        .open(&log)
        .failed_to("open the service's log")?;
    let mut command = Command::new("setsid");
    command
        .arg(std::path::absolute(program).failed_to("find the program")?)
        .current_dir("/");
    command
        .args([
            "engines",
            "--until-idle",
            "--user",
            &uid.to_string(),
            "--directory",
        ])
        .arg(&directory);
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(output);
    let mut child = command.spawn().failed_to("start the engine service")?;
    let mut has_failed = false;
    let is_decided = wait_for(START_TIMEOUT, || {
        let status = child.try_wait().ok().flatten();
        has_failed = status.is_some_and(|status| status.code().is_some());
        // If a signal ended the child, another service has replaced it, which is just as good.
        has_failed || service_pid(&directory).is_ok_and(|id| id == child.id() || status.is_some())
    });
    if is_decided && !has_failed {
        return Ok(child);
    }
    let last_line = records::tail(&log)
        .lines()
        .last()
        .unwrap_or_default()
        .to_owned();
    Err(Problem::new(
        ProblemCode::EnginesUnreachable,
        format!("the engine service did not start: {last_line}"),
    ))
}

/// Sends a request to the service's socket, and returns the PID of the process that answers.
fn service_pid(directory: &Path) -> io::Result<u32> {
    let mut stream = UnixStream::connect(ShortPath::to(&wire::socket_path(directory))?)?;
    stream.set_read_timeout(Some(Duration::from_secs(10)))?;
    writeln!(
        stream,
        "{}",
        serde_json::to_string(&Request::Execute(EngineRequest::Observe))?
    )?;
    if BufReader::new(&stream).fill_buf()?.is_empty() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(rustix::net::sockopt::socket_peercred(&stream)?
        .pid
        .as_raw_nonzero()
        .get()
        .unsigned_abs())
}
