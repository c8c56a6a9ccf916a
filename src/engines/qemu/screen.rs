//! A machine's screen: a VGA card, and QEMU's VNC server on a socket that only root can reach.

use std::os::unix::net::UnixStream;
use std::time::Duration;

use super::{Machine, qmp};
use crate::engine::ServerDir;
use crate::problem::{IoContext, invalid};
use log_format::event::Problem;

const SOCKET: &str = "screen.sock";
/// How long QEMU may take to accept a connection or a user's input.
const TIMEOUT: Duration = Duration::from_secs(30);

/// QEMU's arguments for a USB tablet. VNC sends absolute positions, from which the pointer of a
/// mouse would drift away.
pub(super) const TABLET: [&str; 4] = ["-device", "qemu-xhci,addr=0x1b", "-device", "usb-tablet"];

pub(super) fn arguments() -> [String; 4] {
    [
        "-device",
        "VGA,addr=0x1c",
        "-vnc",
        &format!("unix:{SOCKET},share=force-shared"),
    ]
    .map(str::to_owned)
}

/// Opens a VNC connection to the machine's screen. It needs no password.
pub(crate) fn open(server_dir: &ServerDir) -> Result<UnixStream, Problem> {
    Machine::find(server_dir).ok_or_else(|| invalid("the server does not run; start it first"))?;
    let socket = qmp::connect_socket(&server_dir.folder.join(SOCKET), TIMEOUT)
        .failed_to("open the screen")?;
    socket
        .set_read_timeout(None)
        .failed_to("open the screen")
        .map(|()| socket)
}
