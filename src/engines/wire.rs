//! The messages on the service's socket: one JSON line each. A connection carries one request, any
//! number of reports of progress, and one result. Closing it early cancels a long request.

use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use engine_protocol::session::SessionRequest;
use engine_protocol::{EngineRequest, EngineResponse, Progress, TransferRequest};
use log_format::event::Problem;
use rustix::fs::{Mode, OFlags};
use serde::{Deserialize, Serialize};

/// The maximum size of a line: the leases of a full host fit several times.
pub(crate) const MAX_LINE: u64 = 1 << 20;
/// The maximum size of a reply. The longest lists the manifests of a pool or a repository.
pub(crate) const MAX_REPLY: u64 = 256 << 20;
/// The buffer size of a socket between a host process and its service, if the system allows that.
pub(crate) const SOCKET_BYTES: usize = 1 << 20;
/// A transfer fails after this long without progress. There is no limit on its whole time.
pub(crate) const COPY_TIMEOUT: Duration = Duration::from_secs(120);

/// The path of the service's socket in its folder.
pub(crate) fn socket_path(directory: &Path) -> PathBuf {
    directory.join("orders.sock")
}

/// A short path to a socket through `/proc/self/fd`, since a socket address holds only 107 bytes.
pub(crate) struct ShortPath {
    _folder: OwnedFd,
    path: PathBuf,
}

impl ShortPath {
    pub(crate) fn to(socket: &Path) -> io::Result<Self> {
        let (folder, name) = socket
            .parent()
            .zip(socket.file_name())
            .ok_or(io::ErrorKind::InvalidInput)?;
        let folder = rustix::fs::open(folder, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?;
        Ok(Self {
            path: crate::records::path_of(&folder).join(name),
            _folder: folder,
        })
    }
}

impl AsRef<Path> for ShortPath {
    fn as_ref(&self) -> &Path {
        &self.path
    }
}

/// The first line that a client sends on a connection.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    #[serde(rename = "Order")]
    Execute(EngineRequest),
    /// Starts a transfer. After a successful reply, the connection carries the frames of
    /// [`crate::streams`].
    Stream(Side, TransferRequest),
    /// After a result without a problem, the connection carries the frames of a session.
    Session(SessionRequest),
    /// The background variants of the requests, for work that has a lower priority than the
    /// servers.
    #[serde(rename = "BackgroundOrder")]
    BackgroundExecute(EngineRequest),
    BackgroundStream(Side, TransferRequest),
}

/// Whether an engine service sends or receives in a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Side {
    Source,
    Target,
}

/// A line that the service sends to its client.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    Progress(Progress),
    Result(Result<EngineResponse, Problem>),
}
