//! Reports the host's state to systemd (sd_notify(3)). Without a supervisor it does nothing.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// Says what the host is doing, for `systemctl status`.
pub(crate) fn status(text: &str) {
    notify(&format!("STATUS={text}"));
}

/// Says that the start is complete: the kernel drops what the log has blocked, and the sensors run.
pub(crate) fn ready(console: &str) {
    notify(&format!("READY=1\nSTATUS=console: {console}"));
}

/// Says that the host stops.
pub(crate) fn stopping() {
    notify("STOPPING=1\nSTATUS=stopping");
}

fn notify(state: &str) {
    let Some(name) = std::env::var_os("NOTIFY_SOCKET") else { return };
    let send = || -> io::Result<usize> {
        let address = match name.as_bytes().strip_prefix(b"@") {
            Some(name) => SocketAddr::from_abstract_name(name)?,
            None => SocketAddr::from_pathname(&name)?,
        };
        UnixDatagram::unbound()?.send_to_addr(state.as_bytes(), &address)
    };
    if let Err(error) = send() {
        tracing::warn!(%error, "cannot notify the service manager at NOTIFY_SOCKET");
    }
}
