//! Relays a command's output to the client until the command exits. A disconnect is an error.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::{Duration, Instant};

use engine_protocol::session::Frame;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::{ioctl_fionbio, ioctl_fionread, retry_on_intr};

use crate::lxc::attach::Attached;
use crate::service::session::Session;

/// The maximum size of one read, which is the usual capacity of a pipe.
const CHUNK_BYTES: usize = 64 << 10;
/// How often the service polls for the start of a command with a terminal. No event reports it.
const START_CHECK_INTERVAL: Duration = Duration::from_millis(4);
/// After a command's end, its terminal is closed once the service has waited this long for output,
/// or has relayed this many bytes. Only a daemon that keeps the terminal open reaches these limits.
const OUTPUT_TIME_AFTER_EXIT: Duration = Duration::from_secs(1);
const OUTPUT_BYTES_AFTER_EXIT: usize = 256 << 10;

/// Relays the pipes of standard output and standard error.
pub(super) fn from_pipes(
    command: &Attached,
    [output, errors]: &[File; 2],
    session: &Session,
) -> io::Result<()> {
    let mut pipes = [
        (Some(output), Frame::Data as fn(Vec<u8>) -> Frame),
        (Some(errors), Frame::Errors),
    ];
    ioctl_fionbio(output, true).and(ioctl_fionbio(errors, true))?;
    loop {
        let [output, errors] = pipes.map(|(pipe, _)| pipe.map(File::as_fd));
        let [has_ended, ..] = wait_readable(
            session,
            [Some(command.exit_descriptor()), output, errors],
            None,
        )?;
        for (open_pipe, frame) in &mut pipes {
            let Some(pipe) = *open_pipe else { continue };
            if has_ended {
                // A daemon may keep the pipe open, so only the bytes that are in it now are sent.
                let mut rest = pipe.take(ioctl_fionread(pipe)?);
                while send_chunk(&mut rest, *frame, session)?.is_some_and(|count| count > 0) {}
            } else if send_chunk(pipe, *frame, session)?.is_none() {
                *open_pipe = None;
            }
        }
        if has_ended {
            return Ok(());
        }
    }
}

/// Waits until `lxc-attach` has started the command, and returns a descriptor that is readable once
/// the command has ended. Returns `None` if `lxc-attach` has ended, or the connection is cut.
pub(super) fn wait_for_start(command: &Attached, session: &Session) -> Option<OwnedFd> {
    while let Ok([false]) = wait_readable(
        session,
        [Some(command.exit_descriptor())],
        Some(START_CHECK_INTERVAL),
    ) {
        if let Some(descriptor) = command.command_exit_descriptor() {
            return Some(descriptor);
        }
    }
    None
}

/// Relays the master of the terminal. `command_end` is the result of [`wait_for_start`].
pub(super) fn from_terminal(
    command: &Attached,
    command_end: Option<OwnedFd>,
    master: &File,
    session: &Session,
) -> io::Result<()> {
    let mut command_end = command_end;
    let mut open_master = Some(master.as_fd());
    // The time and the bytes that are left for the last output, once the command has ended.
    let mut allowance: Option<(Duration, usize)> = None;
    loop {
        let start = Instant::now();
        let watched = [
            Some(command.exit_descriptor()),
            command_end.as_ref().map(AsFd::as_fd),
            open_master,
        ];
        let [has_ended, has_command_ended, _] =
            wait_readable(session, watched, allowance.map(|(time, _)| time))?;
        let waited = start.elapsed();
        let count = send_chunk(master, Frame::Data, session)?;
        if has_ended && count.is_none_or(|count| count == 0) {
            return Ok(());
        }
        if count.is_none() {
            open_master = None;
        }
        allowance = allowance.map(|(time, bytes)| {
            (
                time.saturating_sub(waited),
                bytes.saturating_sub(count.unwrap_or(0)),
            )
        });
        if has_command_ended {
            command_end = None;
            allowance = Some((OUTPUT_TIME_AFTER_EXIT, OUTPUT_BYTES_AFTER_EXIT));
        }
        if allowance
            .take_if(|(time, bytes)| time.is_zero() || *bytes == 0)
            .is_some()
        {
            command.close_terminal();
        }
    }
}

/// Waits until a descriptor is readable or closed, and returns which descriptors are.
fn wait_readable<const COUNT: usize>(
    session: &Session,
    watched: [Option<BorrowedFd<'_>>; COUNT],
    limit: Option<Duration>,
) -> io::Result<[bool; COUNT]> {
    let mut entries = vec![session.disconnect_poll_entry()];
    entries.extend(
        watched
            .iter()
            .flatten()
            .map(|descriptor| PollFd::new(descriptor, PollFlags::IN)),
    );
    let limit = limit.and_then(|limit| Timespec::try_from(limit).ok());
    retry_on_intr(|| poll(&mut entries, limit.as_ref()))?;
    let mut ready = entries.iter().map(|entry| !entry.revents().is_empty());
    if ready.next() == Some(true) {
        return Err(io::Error::new(
            io::ErrorKind::ConnectionAborted,
            "the connection was cut",
        ));
    }
    Ok(watched.map(|descriptor| descriptor.is_some() && ready.next() == Some(true)))
}

/// Reads once and sends the data. Returns the number of bytes, or `None` if the source is closed.
fn send_chunk(
    mut source: impl Read,
    frame: fn(Vec<u8>) -> Frame,
    session: &Session,
) -> io::Result<Option<usize>> {
    let mut chunk = vec![0; CHUNK_BYTES];
    match source.read(&mut chunk) {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(Some(0)),
        // The master of a terminal reports the closing of its slave as an error.
        Ok(0) | Err(_) => Ok(None),
        Ok(count) => {
            chunk.truncate(count);
            session.send(frame(chunk)).map(|()| Some(count))
        }
    }
}
