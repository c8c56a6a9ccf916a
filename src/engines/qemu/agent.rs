//! The client for QEMU's guest agent, a program in the machine that speaks JSON on a serial port.
//! Its answers are untrusted, so each is limited in size and time.

use std::fs;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use data_encoding::BASE64;
use engine_protocol::SnapshotTrouble;
use log_format::event::Problem;
use serde_json::{Value, json};

use super::Machine;
use super::qmp::{self, items};
use crate::engine::{Guest, ServerDir};
use crate::problem::{IoContext, failed, invalid, quoted};
use crate::process::wait_for;

const SOCKET: &str = "agent.sock";
/// The file in a machine's folder that exists while its file systems may be frozen.
const FROZEN_MARKER: &str = "frozen";
/// The file that exists if the agent did not freeze the file systems for the last snapshot.
const NOT_FROZEN_MARKER: &str = "not-frozen";
/// How long the agent may take for one answer.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long the agent may take to freeze the file systems. The snapshot then proceeds without it.
const FREEZE_TIMEOUT: Duration = Duration::from_secs(20);
/// The longest answer: 16 MiB of output and as much of errors, in base64.
const MAX_ANSWER_BYTES: u64 = 48 << 20;
/// This byte never occurs in JSON. It ends a half-read command, and begins the answer to a sync.
const DELIMITER: u8 = 0xff;

pub(super) fn arguments() -> [String; 6] {
    let socket = format!("socket,id=agent,path={SOCKET},server=on,wait=off");
    let port = "virtserialport,chardev=agent,name=org.qemu.guest_agent.0";
    [
        "-chardev",
        &socket,
        "-device",
        "virtio-serial-pci,addr=0x1d",
        "-device",
        port,
    ]
    .map(str::to_owned)
}

/// The agent of one run of a machine.
pub(crate) struct Agent(Machine);

impl Agent {
    pub(crate) fn find(server_dir: &ServerDir) -> Result<Self, Problem> {
        let machine = Machine::find(server_dir)
            .ok_or_else(|| invalid("the server does not run; start it first"))?;
        if !is_listening(&machine)? {
            return Err(invalid(
                "no guest agent runs in the machine; install qemu-guest-agent there, or use SSH or the serial console",
            ));
        }
        Ok(Self(machine))
    }

    /// Sends a command. The inner error is the agent's refusal. The port accepts one connection at
    /// a time, so each command opens its own.
    pub(crate) fn ask(
        &self,
        command: &str,
        arguments: Value,
    ) -> Result<Result<Value, String>, Problem> {
        let ask = || {
            let answer = AgentConnection::open(&self.0, TIMEOUT)
                .and_then(|mut connection| connection.ask(command, arguments.clone()));
            answer.failed_to("reach the guest agent")
        };
        let is_thawed = || !self.0.server_dir.folder.join(FROZEN_MARKER).exists();
        match ask()? {
            // The agent disables its commands while a snapshot has frozen the file systems.
            Err(reason) if reason.contains("disabled") && wait_for(TIMEOUT, is_thawed) => ask(),
            answer => Ok(answer),
        }
    }

    /// Sends a command, and turns the agent's refusal into a problem.
    pub(crate) fn execute(&self, command: &str, arguments: Value) -> Result<Value, Problem> {
        self.ask(command, arguments)?
            .map_err(|reason| refusal(&reason))
    }
}

pub(crate) fn refusal(reason: &str) -> Problem {
    let is_forbidden = (reason.contains("disabled") || reason.contains("not allowed"))
        && !reason.contains("frozen");
    let advice = "; on Rocky, Alma and their kin, allow guest-exec and guest-file-* in /etc/sysconfig/qemu-ga, and restart the agent";
    invalid(format!(
        "the guest agent refuses: {}{}",
        quoted(reason.escape_debug()),
        if is_forbidden { advice } else { "" }
    ))
}

/// Whether a program in the guest has opened the agent's port.
fn is_listening(machine: &Machine) -> Result<bool, Problem> {
    let devices = machine.ask("query-chardev", json!({}))?;
    let port = items(&devices).find(|device| device.get("label") == Some(&json!("agent")));
    Ok(port.is_some_and(|port| port.get("frontend-open") == Some(&json!(true))))
}

/// A socket whose reads fail after a deadline, even if bytes keep trickling in.
struct DeadlineSocket(UnixStream, Instant);

impl Read for DeadlineSocket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let timed_out = || io::Error::new(io::ErrorKind::TimedOut, "it does not answer in time");
        let time_left = self
            .1
            .checked_duration_since(Instant::now())
            .filter(|time_left| !time_left.is_zero());
        self.0
            .set_read_timeout(Some(time_left.ok_or_else(timed_out)?))?;
        self.0.read(buffer).map_err(|error| {
            if error.kind() == io::ErrorKind::WouldBlock {
                timed_out()
            } else {
                error
            }
        })
    }
}

struct AgentConnection {
    stream: BufReader<DeadlineSocket>,
    timeout: Duration,
}

impl AgentConnection {
    /// Connects, and skips the agent's leftover output for an earlier connection.
    fn open(machine: &Machine, timeout: Duration) -> io::Result<Self> {
        if machine.has_ended() {
            return Err(io::Error::other("the machine has ended"));
        }
        let socket = qmp::connect_socket(&machine.server_dir.folder.join(SOCKET), timeout)?;
        (&socket).write_all(&[DELIMITER])?;
        let mut connection = Self {
            stream: BufReader::new(DeadlineSocket(socket, Instant::now())),
            timeout,
        };
        let id = getrandom::u32().map_err(|error| io::Error::other(error.to_string()))?;
        connection.send("guest-sync-delimited", json!({"id": id}))?;
        // The deadline of the reads ends this loop.
        loop {
            connection.stream.skip_until(DELIMITER)?;
            if read_line(&mut connection.stream)?.get("return") == Some(&json!(id)) {
                return Ok(connection);
            }
        }
    }

    fn send(&mut self, command: &str, arguments: Value) -> io::Result<()> {
        let DeadlineSocket(socket, deadline) = self.stream.get_mut();
        *deadline = Instant::now() + self.timeout;
        socket.write_all(
            format!("{}\n", json!({"execute": command, "arguments": arguments})).as_bytes(),
        )
    }

    fn ask(&mut self, command: &str, arguments: Value) -> io::Result<Result<Value, String>> {
        self.send(command, arguments)?;
        read_answer(&mut self.stream)
    }
}

/// Reads the next line as JSON; null if it is not valid JSON.
fn read_line(stream: &mut impl BufRead) -> io::Result<Value> {
    let mut line = Vec::new();
    stream.take(MAX_ANSWER_BYTES).read_until(b'\n', &mut line)?;
    if line.last() != Some(&b'\n') {
        return Err(io::Error::other("its answer is cut off"));
    }
    Ok(serde_json::from_slice(
        line.rsplit(|byte| *byte == DELIMITER)
            .next()
            .unwrap_or_default(),
    )
    .unwrap_or_default())
}

/// Reads the answer to a command. The inner error is the agent's refusal.
pub(crate) fn read_answer(stream: &mut impl BufRead) -> io::Result<Result<Value, String>> {
    let mut answer = read_line(stream)?;
    let refusal = answer
        .pointer("/error/desc")
        .and_then(Value::as_str)
        .unwrap_or("no answer")
        .to_owned();
    Ok(answer.get_mut("return").map(Value::take).ok_or(refusal))
}

/// How a command has ended in the machine.
#[derive(Default)]
pub(crate) struct CommandExit {
    pub(crate) code: u8,
    pub(crate) output: Vec<u8>,
    pub(crate) errors: Vec<u8>,
    /// Whether the agent has truncated the output.
    pub(crate) is_truncated: bool,
}

impl CommandExit {
    /// Reads the answer to `guest-exec-status`; `None` if the command still runs.
    pub(crate) fn read(response: &Value) -> Result<Option<Self>, Problem> {
        let is_set = |name| response.get(name) == Some(&json!(true));
        if !is_set("exited") {
            return Ok(None);
        }
        let number = |name| response.get(name).and_then(Value::as_u64);
        let code = number("exitcode").or(number("signal").map(|signal| signal.saturating_add(128)));
        Ok(Some(Self {
            code: code
                .and_then(|code| code.try_into().ok())
                .unwrap_or(u8::MAX),
            output: decode_field(response, "out-data")?,
            errors: decode_field(response, "err-data")?,
            is_truncated: is_set("out-truncated") || is_set("err-truncated"),
        }))
    }
}

/// Decodes the base64 field `name` of an answer.
pub(crate) fn decode_field(answer: &Value, name: &str) -> Result<Vec<u8>, Problem> {
    let text = answer.get(name).and_then(Value::as_str).unwrap_or_default();
    BASE64
        .decode(text.as_bytes())
        .map_err(|_| failed("the guest agent sends no base64"))
}

/// Runs `work` while the guest's file systems are flushed and frozen. If no agent freezes them,
/// `work` runs anyway: a crash-consistent snapshot is better than none.
pub(super) fn while_frozen(
    machine: &Machine,
    work: impl FnOnce() -> Result<(), Problem>,
) -> Result<(), Problem> {
    // A frozen guest refuses a second freeze, which would look as if it had frozen nothing.
    thaw(machine)?;
    if is_listening(machine) != Ok(true) || machine.state().pause.is_some() {
        return work();
    }
    let marker = machine.server_dir.folder.join(FROZEN_MARKER);
    let server = machine.server_dir.server;
    let freeze = || {
        let mut connection = AgentConnection::open(machine, FREEZE_TIMEOUT)?;
        fs::write(&marker, "")?;
        // An agent that refuses has frozen nothing.
        connection
            .ask("guest-fsfreeze-freeze", json!({}))?
            .map(drop)
            .or_else(|reason| {
                fs::remove_file(&marker).and(Err(io::Error::other(quoted(reason.escape_debug()))))
            })
    };
    let not_frozen = machine.server_dir.folder.join(NOT_FROZEN_MARKER);
    // An error with the marker file must not fail the snapshot.
    let _ = match freeze() {
        Ok(()) => fs::remove_file(not_frozen),
        Err(error) => {
            tracing::warn!("vps" = %server, "the guest agent does not freeze the file systems for a snapshot: {error}");
            fs::write(not_frozen, "")
        }
    };
    work().and(thaw(machine))
}

/// Thaws the guest's file systems, if they may be frozen.
pub(super) fn thaw(machine: &Machine) -> Result<(), Problem> {
    let marker = machine.server_dir.folder.join(FROZEN_MARKER);
    if !marker.exists() {
        return Ok(());
    }
    // A freeze persists even if the agent that made it has exited.
    let answer = match is_listening(machine) {
        Ok(false) => Err(io::Error::other("it does not run")),
        _ => AgentConnection::open(machine, TIMEOUT)
            .and_then(|mut connection| connection.ask("guest-fsfreeze-thaw", json!({}))),
    };
    answer.and_then(|answer| answer.map_err(|reason| io::Error::other(quoted(reason.escape_debug())))).map_err(|error| {
        failed(format!("the guest agent has not thawed the machine's file systems yet: {error}; its host keeps trying"))
    })?;
    crate::records::remove(&marker).failed_to("note that the machine is thawed")
}

/// Thaws the server in this folder if it is a running machine, and otherwise does nothing.
pub(crate) fn thaw_at(server_dir: &ServerDir) -> Result<(), Problem> {
    Machine::find(server_dir).map_or(Ok(()), |machine| thaw(&machine))
}

/// What went wrong with the last freeze: it did not happen, or has not ended yet.
pub(crate) fn freeze_trouble(server_dir: &ServerDir) -> Option<SnapshotTrouble> {
    let markers = [
        (FROZEN_MARKER, SnapshotTrouble::StillFrozen),
        (NOT_FROZEN_MARKER, SnapshotTrouble::NotFrozen),
    ];
    markers
        .into_iter()
        .find(|(name, _)| server_dir.folder.join(name).exists())
        .map(|(_, trouble)| trouble)
}

/// Removes the freeze markers of an earlier run.
pub(crate) fn remove_freeze_markers(server_dir: &ServerDir) {
    for name in [FROZEN_MARKER, NOT_FROZEN_MARKER] {
        // Fails if there is no such marker.
        let _ = fs::remove_file(server_dir.folder.join(name));
    }
}
