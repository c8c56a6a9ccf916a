//! The engine service's end of a transfer. It blocks without a timeout: the host process enforces
//! one, and closes the connection.

use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use engine_protocol::{EngineResponse, EpochToken, Priority, TransferRequest};
use log_format::event::Problem;
use rustix::event::{PollFd, PollFlags, Timespec};

use super::frame::{self, HEAD_BYTES, Hash, Head, Kind, Message};
use super::{source, target};
use crate::background;
use crate::context::CallContext;
use crate::files::failed;
use crate::stores::{Pools, VolumeStore};
use crate::wire::{Reply, SOCKET_BYTES, Side};

/// How often a side that works without sending data sends `Busy`.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_millis(250);
/// How soon a cancelled transfer stops reading.
const CANCEL_CHECK_INTERVAL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 100_000_000,
};

/// The state that the engine service needs for its side of one transfer, as source or target.
pub(super) struct TransferContext<'a> {
    pub(super) connection: &'a HostConnection,
    pub(super) request: &'a TransferRequest,
    pub(super) store: &'a dyn VolumeStore,
    pub(super) context: &'a CallContext,
    pub(super) options: TransferOptions<'a>,
}

/// The conditions under which the service takes part in a transfer.
#[derive(Clone, Copy)]
pub(crate) struct TransferOptions<'a> {
    pub(crate) priority: Priority,
    /// The free bytes of the target's pool that the snapshot must leave to the servers there.
    pub(crate) promised_bytes: u64,
    /// Refuses an earlier epoch, so that a former owner of the server can neither send nor store a
    /// snapshot of it.
    pub(crate) check_epoch: &'a (dyn Fn(EpochToken) -> Result<(), Problem> + Sync),
}

impl TransferContext<'_> {
    /// Fails if the transfer is cancelled, or the service has seen a later epoch by now. That keeps
    /// a transfer from being committed after the server has changed hosts.
    pub(super) fn check_still_valid(&self) -> Result<(), Problem> {
        self.context
            .check_cancelled()
            .and_then(|()| (self.options.check_epoch)(self.request.epoch_token))
    }
}

pub(super) struct HostConnection {
    socket: UnixStream,
    last_sent: Mutex<Instant>,
}

/// Serves a transfer whose request was read.
pub(crate) fn serve(
    socket: UnixStream,
    side: Side,
    request: &TransferRequest,
    pools: &Pools,
    options: TransferOptions<'_>,
) {
    let pool = if side == Side::Source {
        &request.from_pool
    } else {
        &request.to_pool
    };
    let store = pools
        .get(&pools.local_pool_name(pool, request.epoch_token.server))
        .and_then(|store| (options.check_epoch)(request.epoch_token).map(|()| store));
    let verdict = store
        .as_ref()
        .map(|_| EngineResponse::Done)
        .map_err(Problem::clone);
    let (Ok(()), Ok(store)) = (send_reply(&socket, verdict), store) else {
        return;
    };
    let connection = Arc::new(HostConnection {
        socket,
        last_sent: Mutex::new(Instant::now()),
    });
    let reporter = Arc::clone(&connection);
    let context = CallContext::new(move |_| reporter.send_keep_alive());
    std::thread::scope(|scope| {
        scope.spawn(|| connection.watch(&context));
        // Closes the socket even after a panic, or the scope would wait for the watching thread for
        // ever.
        let _shutdown_guard = ShutdownOnDrop(&connection.socket);
        let transfer = TransferContext {
            connection: &connection,
            request,
            store: &*store,
            context: &context,
            options,
        };
        let run = if side == Side::Source {
            source::run
        } else {
            target::run
        };
        if let Err(problem) = background::run(options.priority, || {
            run(&transfer).map_err(failed("copy the snapshot"))
        }) {
            tracing::info!("vps" = %request.epoch_token.server, ?side, %problem, "a transfer failed");
            let _ = connection.send_message(&Message::Failed(problem));
        }
    });
}

struct ShutdownOnDrop<'a>(&'a UnixStream);

impl Drop for ShutdownOnDrop<'_> {
    fn drop(&mut self) {
        let _ = self.0.shutdown(Shutdown::Both);
    }
}

fn send_reply(mut socket: &UnixStream, verdict: Result<EngineResponse, Problem>) -> io::Result<()> {
    socket.set_nonblocking(false)?;
    socket.set_read_timeout(None)?;
    socket.set_write_timeout(None)?;
    rustix::net::sockopt::set_socket_send_buffer_size(socket, SOCKET_BYTES)?;
    let mut line = serde_json::to_vec(&Reply::Result(verdict))?;
    line.push(b'\n');
    socket.write_all(&line)
}

impl HostConnection {
    pub(super) fn send_message(&self, message: &Message) -> io::Result<()> {
        *self
            .last_sent
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = Instant::now();
        (&self.socket).write_all(&message.encode()?)
    }

    pub(super) fn send_data(&self, data: &[u8], hash: Hash) -> io::Result<()> {
        *self
            .last_sent
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = Instant::now();
        (&self.socket).write_all(
            &Head {
                kind: Kind::Data,
                length: data.len(),
                hash,
            }
            .encode(),
        )?;
        (&self.socket).write_all(data)
    }

    /// Reads the next frame other than `Busy`, with its body in `body`.
    pub(super) fn read_frame(&self, body: &mut Vec<u8>) -> io::Result<(Head, Option<Message>)> {
        loop {
            let mut start = [0; HEAD_BYTES];
            (&self.socket).read_exact(&mut start)?;
            let head = Head::decode(start)?;
            body.resize(head.length, 0);
            (&self.socket).read_exact(body)?;
            match head.parse_message(body)? {
                Some(Message::Busy) => {}
                message => return Ok((head, message)),
            }
        }
    }

    pub(super) fn read_message(&self) -> io::Result<Message> {
        self.read_frame(&mut Vec::new())?
            .1
            .ok_or_else(frame::unexpected_message)
    }

    /// Sends `Busy` if nothing was sent lately. Stores report progress from the thread that writes
    /// the frames, so this never splits one.
    fn send_keep_alive(&self) {
        if self
            .last_sent
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .elapsed()
            >= KEEP_ALIVE_INTERVAL
        {
            // An error is ignored, since `watch` notices a closed connection.
            let _ = self.send_message(&Message::Busy);
        }
    }

    /// Cancels the call when the connection closes, and ends reading when the call is cancelled.
    fn watch(&self, context: &CallContext) {
        while context.check_cancelled().is_ok() {
            if rustix::event::poll(
                &mut [PollFd::new(&self.socket, PollFlags::RDHUP)],
                Some(&CANCEL_CHECK_INTERVAL),
            ) == Ok(1)
            {
                context.cancel();
            }
        }
        let _ = self.socket.shutdown(Shutdown::Read);
    }
}
