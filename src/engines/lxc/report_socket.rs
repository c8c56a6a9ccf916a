//! Opens the socket inside a container to which its telephone system mirrors its SIP messages.

use std::fs;
use std::io;
use std::net::UdpSocket;
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;

use engine_protocol::session::SIP_REPORT_ADDRESS;
use rustix::process::{Pid, PidfdFlags, pidfd_open};

use super::Container;
use super::attach::RunningContainer;
use crate::engine::ServerDir;
use crate::problem::IoContext;
use crate::process::Process;
use crate::volume::launch::{Launch, REPORTS_MARKER};

/// The size of the socket's buffer, which holds about a thousand reports. The kernel may allow
/// less.
const BUFFER_BYTES: usize = 1 << 20;

/// An open socket keeps the container's network namespace alive, so drop it when `init` has ended.
pub(crate) struct ReportSocket {
    /// The socket is non-blocking.
    pub(crate) socket: UdpSocket,
    /// A pidfd of the container's first process. It becomes readable when that process ends.
    pub(crate) init: OwnedFd,
}

impl ReportSocket {
    /// Opens the socket in a container; `None` if it does not run, sends no reports, or has no
    /// network yet.
    pub(crate) fn open(server_dir: &ServerDir) -> Option<Self> {
        let container = Container::find(server_dir)?;
        wants_reports(server_dir).then_some(())?;
        let process = container.init_process()?;
        let init = pidfd_open(
            Pid::from_raw(process.id().try_into().ok()?)?,
            PidfdFlags::empty(),
        )
        .ok()?;
        // Entering the network fails if the process has ended, so the pidfd cannot be that of
        // another process with the same id.
        let socket = process
            .in_network(|| bind(&container.monitor).failed_to("listen for reports"))
            .ok()?;
        Some(Self { socket, init })
    }
}

/// Whether a container comes from a template, or asks for the socket. Other containers may use that
/// port themselves.
pub(crate) fn wants_reports(server_dir: &ServerDir) -> bool {
    let has_marker = || {
        Some(
            RunningContainer::find(server_dir)
                .ok()??
                .files()
                .ok()?
                .exists(REPORTS_MARKER),
        )
    };
    Launch::read(&server_dir.folder).is_ok_and(|launch| launch.reports_sip)
        || has_marker() == Some(true)
}

/// Binds the socket in this thread's network, which must not be the network of LXC's monitor.
fn bind(monitor: &Process) -> io::Result<UdpSocket> {
    // For a moment after its start, a container's first process is still in the host's network.
    if fs::metadata("/proc/thread-self/ns/net")?.ino()
        == monitor.open_network_namespace()?.metadata()?.ino()
    {
        return Err(io::ErrorKind::NetworkDown.into());
    }
    let socket = UdpSocket::bind(SIP_REPORT_ADDRESS)?;
    socket.set_nonblocking(true)?;
    rustix::net::sockopt::set_socket_recv_buffer_size(&socket, BUFFER_BYTES)?;
    Ok(socket)
}
