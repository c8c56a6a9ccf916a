//! The session that attaches a user to the serial console of a virtual machine.

use std::io::{ErrorKind, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::thread;
use std::time::Duration;

use engine_protocol::session::Frame;
use log_format::event::Problem;

use super::session::Session;
use crate::console;
use crate::engine::ServerDir;
use crate::problem::IoContext;
use crate::qemu::serial::SerialSession;

/// Ctrl-], the key that ends the session.
const ESCAPE: u8 = 0x1d;
const GREETING: &[u8] =
    b"This is the serial console. Press Enter for a prompt, and Ctrl-] to leave.\r\n";
/// After its input has ended, a session continues until the machine has been silent for this long.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a write waits for a guest that reads nothing. The session ends then.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn serve(server_dir: &ServerDir, session: &Session) -> Result<(), Problem> {
    let serial = SerialSession::open(server_dir)?;
    serial
        .socket
        .set_write_timeout(Some(WRITE_TIMEOUT))
        .failed_to("open the serial console")?;
    serial
        .socket
        .set_read_timeout(Some(SILENCE_TIMEOUT))
        .failed_to("open the serial console")?;
    session.accept()?;
    session
        .send(Frame::Errors(GREETING.to_vec()))
        .failed_to("send the console's output")?;
    thread::scope(|scope| {
        let input_thread =
            thread::Builder::new().spawn_scoped(scope, || pass_input(session, &serial.socket));
        let input_thread = input_thread.failed_to("start a thread")?;
        let mut buffer = [0; 4_096];
        loop {
            let count = match (&serial.socket).read(&mut buffer) {
                Err(error)
                    if error.kind() == ErrorKind::WouldBlock && !input_thread.is_finished() =>
                {
                    continue;
                }
                read => read.unwrap_or(0),
            };
            let output = buffer.split_at(count).0;
            // An error is ignored: a full disk costs only the log.
            let _ = console::append(&server_dir.folder, output);
            if output.is_empty() || session.send(Frame::Data(output.to_vec())).is_err() {
                session.shut_down(Shutdown::Read);
                return Ok(());
            }
        }
    })
}

fn pass_input(session: &Session, mut socket: &UnixStream) {
    loop {
        match session.receive() {
            Ok(Frame::Data(bytes)) => {
                let before_escape = bytes
                    .split(|byte| *byte == ESCAPE)
                    .next()
                    .unwrap_or_default();
                if socket.write_all(before_escape).is_err() || before_escape.len() < bytes.len() {
                    break;
                }
            }
            Ok(Frame::Resize(_)) => {}
            Ok(Frame::End) => return,
            Ok(_) | Err(_) => break,
        }
    }
    // This ends the loop that relays the output.
    let _ = socket.shutdown(Shutdown::Read);
}
