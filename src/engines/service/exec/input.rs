//! Passes the client's frames to a command, until `is_over` is set.

use std::fs::File;
use std::io::{self, Write};
use std::net::Shutdown;
use std::sync::atomic::{AtomicBool, Ordering};

use engine_protocol::session::{Frame, TerminalSize};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::termios::{Winsize, tcsetwinsize};

use crate::service::session::{DISCONNECT_CHECK_INTERVAL, Session};

/// Ctrl-D, which ends the input of a terminal.
const END_OF_INPUT: u8 = 4;

pub(super) fn forward_to_pipe(session: &Session, pipe: File, is_over: &AtomicBool) {
    // This cannot fail on a pipe.
    let _ = rustix::io::ioctl_fionbio(&pipe, true);
    loop {
        match session.receive() {
            Ok(Frame::Data(bytes)) => write(&pipe, &bytes, is_over),
            Ok(Frame::Resize(_)) => {}
            Ok(Frame::End) => return,
            Ok(Frame::Errors(_) | Frame::Exit(_) | Frame::Failed(_)) | Err(_) => {
                return disconnect(session, is_over);
            }
        }
    }
}

pub(super) fn forward_to_terminal(session: &Session, master: &File, is_over: &AtomicBool) {
    let mut has_ended = false;
    loop {
        match session.receive() {
            Ok(Frame::Data(bytes)) => write(master, &bytes, is_over),
            Ok(Frame::Resize(size)) => drop(resize(master, size)),
            Ok(Frame::End) => {
                has_ended = true;
                write(master, &[END_OF_INPUT], is_over);
            }
            Err(_) if has_ended => return,
            Ok(Frame::Errors(_) | Frame::Exit(_) | Frame::Failed(_)) | Err(_) => {
                return disconnect(session, is_over);
            }
        }
    }
}

pub(super) fn resize(master: &File, size: TerminalSize) -> io::Result<()> {
    Ok(tcsetwinsize(
        master,
        Winsize {
            ws_row: size.rows,
            ws_col: size.columns,
            ws_xpixel: 0,
            ws_ypixel: 0,
        },
    )?)
}

/// Writes to a non-blocking descriptor. The bytes are dropped if the command has closed it.
fn write(mut target: &File, mut bytes: &[u8], is_over: &AtomicBool) {
    while !bytes.is_empty() && !is_over.load(Ordering::SeqCst) {
        match target.write(bytes) {
            Ok(count) => bytes = bytes.get(count..).unwrap_or_default(),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                let limit = Timespec::try_from(DISCONNECT_CHECK_INTERVAL).ok();
                // The loop writes again, whatever has ended the wait.
                let _ = poll(&mut [PollFd::new(target, PollFlags::OUT)], limit.as_ref());
            }
            Err(_) => return,
        }
    }
}

/// Disconnects a client whose input has ended abruptly, so that the command is terminated.
fn disconnect(session: &Session, is_over: &AtomicBool) {
    if !is_over.load(Ordering::SeqCst) {
        session.shut_down(Shutdown::Both);
    }
}
