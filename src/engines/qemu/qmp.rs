//! The client for QMP, QEMU's machine protocol: one JSON line for each command and each answer.
//! QEMU serves one connection at a time, so connections are kept short.

use std::fs::File;
use std::io::{self, BufRead, BufReader, IoSlice, Read};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use log_format::event::Problem;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::{
    self, AddressFamily, SendAncillaryBuffer, SendAncillaryMessage, SendFlags, SocketAddrUnix,
    SocketFlags, SocketType,
};
use serde_json::{Value, json};

use crate::problem::{IoContext, failed};
use crate::wire::{MAX_LINE, ShortPath};

/// The name of the QMP socket in a machine's folder.
pub(super) const SOCKET: &str = "qmp.sock";
/// The maximum number of QMP events that are skipped while waiting for an answer. A guest can cause
/// events.
const MAX_EVENTS: usize = 1_000;

pub(super) struct Qmp {
    stream: BufReader<UnixStream>,
    /// Whether an event was skipped since the last wait for one.
    has_skipped_event: bool,
}

/// The items of an answer that is a list.
pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Connects to a socket of QEMU. `timeout` applies to each read and write.
pub(super) fn connect_socket(path: &Path, timeout: Duration) -> io::Result<UnixStream> {
    let socket = net::socket_with(
        AddressFamily::UNIX,
        SocketType::STREAM,
        SocketFlags::CLOEXEC,
        None,
    )?;
    let stream = UnixStream::from(socket);
    stream.set_read_timeout(Some(timeout))?;
    // The write timeout also limits how long `connect` waits.
    stream.set_write_timeout(Some(timeout))?;
    let path = ShortPath::to(path)?;
    net::connect(&stream, &SocketAddrUnix::new(path.as_ref())?)?;
    Ok(stream)
}

impl Qmp {
    /// Connects to a machine's QMP socket. `timeout` applies to each read and write.
    pub(super) fn connect(folder: &Path, timeout: Duration) -> Result<Self, Problem> {
        Self::connect_to(&folder.join(SOCKET), timeout)
    }

    pub(super) fn connect_to(socket: &Path, timeout: Duration) -> Result<Self, Problem> {
        let mut qmp = Self {
            stream: BufReader::new(connect_socket(socket, timeout).failed_to("reach QEMU")?),
            has_skipped_event: false,
        };
        qmp.execute("qmp_capabilities", json!({}))?;
        Ok(qmp)
    }

    pub(super) fn execute(&mut self, command: &str, arguments: Value) -> Result<Value, Problem> {
        self.exchange(command, arguments, None)
    }

    /// Waits until QEMU has sent an event since the last such wait, but no longer than `limit`.
    pub(super) fn wait_for_event(&mut self, limit: Duration) {
        if !std::mem::take(&mut self.has_skipped_event) && self.stream.buffer().is_empty() {
            let limit = Timespec::try_from(limit).unwrap_or_default();
            // The caller checks its condition again, whatever has ended the wait.
            let _ = poll(
                &mut [PollFd::new(self.stream.get_ref(), PollFlags::IN)],
                Some(&limit),
            );
        }
    }

    /// Passes QEMU the descriptor of a file that it may not open itself, and returns the path by
    /// which QEMU can use it.
    pub(super) fn pass_file(&mut self, file: &File) -> Result<String, Problem> {
        let set = self.exchange("add-fd", json!({}), Some(file.as_fd()))?;
        Ok(format!(
            "/dev/fdset/{}",
            set.get("fdset-id").unwrap_or(&Value::Null)
        ))
    }

    /// Passes a descriptor to QEMU under a name, by which a later command refers to it.
    pub(super) fn pass_named_file(&mut self, name: &str, file: &impl AsFd) -> Result<(), Problem> {
        self.exchange("getfd", json!({"fdname": name}), Some(file.as_fd()))
            .map(drop)
    }

    /// Closes all descriptors that were passed to QEMU. Since version 9.1 it keeps them until it
    /// exits, which keeps their disk space in use. A disk in use has its own descriptor.
    pub(super) fn close_passed_files(&mut self) -> Result<(), Problem> {
        let sets = self.execute("query-fdsets", json!({}))?;
        for set in items(&sets).filter(|set| set.pointer("/fds/0").is_some()) {
            self.execute("remove-fd", json!({"fdset-id": set.get("fdset-id")}))?;
        }
        Ok(())
    }

    fn exchange(
        &mut self,
        command: &str,
        arguments: Value,
        file: Option<BorrowedFd<'_>>,
    ) -> Result<Value, Problem> {
        let action = format!("ask QEMU for {command}");
        self.send(&json!({"execute": command, "arguments": arguments}), file)
            .failed_to(&action)?;
        for _ in 0..MAX_EVENTS {
            let mut line = Vec::new();
            (&mut self.stream)
                .take(MAX_LINE)
                .read_until(b'\n', &mut line)
                .failed_to(&action)?;
            let mut message: Value = serde_json::from_slice(&line).failed_to(&action)?;
            if let Some(answer) = message.get_mut("return") {
                return Ok(answer.take());
            }
            if let Some(error) = message.pointer("/error/desc") {
                return Err(failed(format!("QEMU refuses {command}: {error}")));
            }
            self.has_skipped_event = true;
        }
        Err(failed(format!("QEMU does not answer {command}")))
    }

    fn send(&self, message: &Value, file: Option<BorrowedFd<'_>>) -> io::Result<()> {
        let line = format!("{message}\n");
        let files = Vec::from_iter(file);
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = SendAncillaryBuffer::new(&mut space);
        if !files.is_empty() {
            control.push(SendAncillaryMessage::ScmRights(&files));
        }
        let sent = net::sendmsg(
            self.stream.get_ref(),
            &[IoSlice::new(line.as_bytes())],
            &mut control,
            SendFlags::NOSIGNAL,
        )?;
        if sent == line.len() {
            Ok(())
        } else {
            Err(io::ErrorKind::WriteZero.into())
        }
    }
}
