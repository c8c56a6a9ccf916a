//! The client with which the host process talks to the engine service over its Unix socket.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use engine_protocol::{EngineRequest, EngineResponse, Priority, Progress};
use log_format::event::{Problem, ProblemCode};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;

use crate::wire::{
    self, COPY_TIMEOUT, MAX_LINE, MAX_REPLY, Reply, Request, SOCKET_BYTES, ShortPath,
};

/// The state directory of a host that was installed from the Debian package.
const PACKAGE_STATE_DIR: &str = "/var/lib/palisade";

/// The start of the error text with which a service of any version refuses an unknown request.
pub const UNKNOWN_REQUEST: &str = "the engine service cannot read the order";
const RESTART_ADVICE: &str =
    "run `sudo systemctl restart palisade-engines` on this host, which stops no server";

/// Sends requests to the engine service of this host.
#[derive(Debug, Clone)]
pub struct Client {
    directory: PathBuf,
    pub(crate) copy_timeout: Duration,
    pub(crate) priority: Priority,
}

impl Client {
    /// A client for the service of the host with this data directory. The service's folder is next
    /// to that directory, not inside it, so that the host's user cannot replace it.
    pub fn for_data_folder(data: &Path) -> Self {
        // With the package, the parent of the data directory belongs to the host's user too.
        let owned_by_host_user = if data.starts_with(PACKAGE_STATE_DIR) {
            Path::new(PACKAGE_STATE_DIR)
        } else {
            data
        };
        let mut directory = owned_by_host_user
            .components()
            .as_path()
            .as_os_str()
            .to_owned();
        directory.push("-engines");
        Self::at(directory.into())
    }

    /// A client for the engine service that runs in `directory`.
    pub fn at(directory: PathBuf) -> Self {
        Self {
            directory,
            copy_timeout: COPY_TIMEOUT,
            priority: Priority::Usual,
        }
    }

    /// Sets the time after which a transfer that makes no progress fails.
    #[must_use]
    pub fn with_copy_timeout(self, copy_timeout: Duration) -> Self {
        Self {
            copy_timeout,
            ..self
        }
    }

    /// A client whose requests and transfers have this priority.
    #[must_use]
    pub fn with_priority(&self, priority: Priority) -> Self {
        Self {
            priority,
            ..self.clone()
        }
    }

    /// The engine service's folder, which holds its socket.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Sends a request and waits for its result, without a time limit. Dropping the future cancels
    /// it.
    pub async fn execute(&self, engine_request: EngineRequest) -> Result<EngineResponse, Problem> {
        self.execute_with_progress(engine_request, |_| {}).await
    }

    /// Sends a request, passes its progress to `report`, and waits for its result.
    pub async fn execute_with_progress(
        &self,
        engine_request: EngineRequest,
        report: impl FnMut(Progress),
    ) -> Result<EngineResponse, Problem> {
        let request = match self.priority {
            Priority::Usual => Request::Execute(engine_request),
            Priority::Background => Request::BackgroundExecute(engine_request),
        };
        self.send_request(request, report)
            .await
            .map_err(with_restart_advice)
    }

    async fn send_request(
        &self,
        request: Request,
        report: impl FnMut(Progress),
    ) -> Result<EngineResponse, Problem> {
        self.exchange(&request, report)
            .await
            .unwrap_or_else(|error| {
                let detail = format!("the engine service does not answer: {error}");
                Err(Problem::new(ProblemCode::EnginesUnreachable, detail))
            })
    }

    /// Sends a request after which the connection carries frames. The inner error is the service's
    /// refusal.
    pub(crate) async fn open_stream(
        &self,
        request: &Request,
    ) -> io::Result<Result<UnixStream, Problem>> {
        let mut stream = self.connect().await?;
        rustix::net::sockopt::set_socket_send_buffer_size(&stream, SOCKET_BYTES)?;
        let mut line = serde_json::to_vec(request)?;
        line.push(b'\n');
        stream.write_all(&line).await?;
        line.clear();
        // The reply is read byte by byte, so that none of the frames after it is consumed.
        while line.last() != Some(&b'\n') && (line.len() as u64) < MAX_LINE {
            line.push(stream.read_u8().await?);
        }
        match serde_json::from_slice(&line)? {
            Reply::Result(result) => Ok(result.map(|_| stream)),
            Reply::Progress(_) => Err(io::ErrorKind::InvalidData.into()),
        }
    }

    async fn connect(&self) -> io::Result<UnixStream> {
        let socket = ShortPath::to(&wire::socket_path(&self.directory))?;
        UnixStream::connect(&socket).await
    }

    async fn exchange(
        &self,
        request: &Request,
        mut report: impl FnMut(Progress),
    ) -> io::Result<Result<EngineResponse, Problem>> {
        let mut stream = BufReader::new(self.connect().await?);
        let mut line = serde_json::to_vec(request)?;
        line.push(b'\n');
        stream.write_all(&line).await?;
        loop {
            line.clear();
            if (&mut stream)
                .take(MAX_REPLY)
                .read_until(b'\n', &mut line)
                .await?
                == 0
            {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            match serde_json::from_slice(&line)? {
                Reply::Progress(progress) => report(progress),
                Reply::Result(result) => return Ok(result),
            }
        }
    }
}

/// Adds the advice to restart the engine service if it has refused a request as unknown.
pub(crate) fn with_restart_advice(problem: Problem) -> Problem {
    if !problem.detail.starts_with(UNKNOWN_REQUEST) {
        return problem;
    }
    Problem::new(
        problem.code,
        format!("{UNKNOWN_REQUEST}, so it may be older than this host; {RESTART_ADVICE}"),
    )
}
