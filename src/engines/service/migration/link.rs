//! Multiplexes the messages of a live move and QEMU's two connections over one session. The first
//! byte of each data frame names its channel.

use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use engine_protocol::Hardware;
use engine_protocol::session::{Frame, MAX_BODY};
use log_format::event::{Problem, ProblemCode};
use serde::{Deserialize, Serialize};

use crate::problem::{IoContext, failed};
use crate::records::held;
use crate::service::session::Session;

/// A move is aborted when nothing has arrived from the other side for this long.
const SILENCE_LIMIT: Duration = Duration::from_secs(15);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// How often a side that waits for a message checks whether it should give up.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The maximum number of messages and parts of files that wait to be read.
const QUEUE_LENGTH: usize = 8;
// The channel bytes.
const MESSAGE: u8 = 0;
const FILE: u8 = 1;
const DISK: u8 = 2;
const MEMORY: u8 = 3;
const HEARTBEAT: u8 = 4;

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Message {
    Hardware(Box<Hardware>),
    /// Announces that the contents of the volume's file with this name follow.
    File(String),
    #[serde(skip)]
    Part(Vec<u8>),
    FilesSent,
    Ready,
    Mirrored,
    Loaded,
    /// The target may run the machine, which has been paused for this many milliseconds.
    Go(u32),
}

pub(super) struct Link<'a> {
    session: &'a Session,
    messages: Mutex<mpsc::Receiver<Message>>,
    /// The service's ends of QEMU's connections, each with the byte that names its channel.
    sockets: Mutex<Vec<(u8, UnixStream)>>,
    is_lost: AtomicBool,
}

/// Starts the threads that read from QEMU.
pub(super) struct QemuRelays<'scope, 'env>(&'scope thread::Scope<'scope, 'env>, &'env Link<'env>);

fn link_lost_problem() -> Problem {
    Problem::new(
        ProblemCode::TargetUnreachable,
        "the connection between the two hosts has ended or stalled",
    )
}

pub(super) fn unexpected_message() -> Problem {
    failed("the other host has sent a message out of turn")
}

/// Accepts the session, and runs `work` with its link. QEMU's connections are closed afterwards.
pub(super) fn with_link<T>(
    session: &Session,
    work: impl FnOnce(&Link<'_>, &QemuRelays<'_, '_>) -> Result<T, Problem>,
) -> Result<T, Problem> {
    session.accept()?;
    session
        .set_timeout(SILENCE_LIMIT)
        .failed_to("set up the connection")?;
    let (arrivals, messages) = mpsc::sync_channel(QUEUE_LENGTH);
    let (stop_sender, stop_receiver) = mpsc::channel::<()>();
    let link = &Link {
        session,
        messages: Mutex::new(messages),
        sockets: Mutex::default(),
        is_lost: AtomicBool::new(false),
    };
    let send_heartbeats = move || {
        while stop_receiver.recv_timeout(HEARTBEAT_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            // The reading thread notices a lost connection.
            let _ = session.send(Frame::Data(vec![HEARTBEAT]));
        }
    };
    let read = move || {
        // However the reading ends, the link is lost.
        let _ = link.read_frames(&arrivals);
        link.is_lost.store(true, Ordering::SeqCst);
        // Close the sockets, so that QEMU does not wait for data that will never come.
        link.close_sockets();
    };
    thread::scope(|scope| {
        let started = thread::Builder::new().spawn_scoped(scope, send_heartbeats);
        let started = started.and_then(|_| thread::Builder::new().spawn_scoped(scope, read));
        let result = started
            .failed_to("start a thread")
            .and_then(|_| work(link, &QemuRelays(scope, link)));
        // Report a lost link as the cause, since QEMU only sees that its connection was closed.
        let result = result.map_err(|problem| link.check_connected().err().unwrap_or(problem));
        drop(stop_sender);
        session.shut_down(Shutdown::Read);
        link.close_sockets();
        for message in held(&link.messages).iter() {
            drop(message);
        }
        result
    })
}

impl Link<'_> {
    pub(super) fn send(&self, message: &Message) -> Result<(), Problem> {
        let body = if let Message::Part(bytes) = message {
            [&[FILE], &bytes[..]].concat()
        } else {
            [
                vec![MESSAGE],
                serde_json::to_vec(message).failed_to("write a message")?,
            ]
            .concat()
        };
        self.session
            .send(Frame::Data(body))
            .map_err(|_| link_lost_problem())
    }

    /// Waits for the next message, for as long as `check` allows.
    pub(super) fn receive(
        &self,
        check: &dyn Fn() -> Result<(), Problem>,
    ) -> Result<Message, Problem> {
        loop {
            match held(&self.messages).recv_timeout(CHECK_INTERVAL) {
                Ok(message) => return Ok(message),
                Err(RecvTimeoutError::Timeout) => check()?,
                Err(RecvTimeoutError::Disconnected) => return Err(link_lost_problem()),
            }
        }
    }

    pub(super) fn expect(
        &self,
        wanted: &Message,
        check: &dyn Fn() -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        if self.receive(check)? == *wanted {
            Ok(())
        } else {
            Err(unexpected_message())
        }
    }

    /// Fails if the link is lost.
    pub(super) fn check_connected(&self) -> Result<(), Problem> {
        if self.is_lost.load(Ordering::SeqCst) {
            Err(link_lost_problem())
        } else {
            Ok(())
        }
    }

    fn read_frames(&self, arrivals: &mpsc::SyncSender<Message>) -> io::Result<()> {
        while let Frame::Data(body) = self.session.receive()? {
            let message = match body.split_first() {
                Some((&MESSAGE, json)) => serde_json::from_slice(json)?,
                Some((&FILE, bytes)) => Message::Part(bytes.to_vec()),
                Some((&HEARTBEAT, _)) | None => continue,
                Some((channel, bytes)) => {
                    self.pass_to_qemu(*channel, bytes)?;
                    continue;
                }
            };
            arrivals.send(message).map_err(io::Error::other)?;
        }
        Ok(())
    }

    /// Writes to one of QEMU's connections. A closed one is no error here, since QEMU reports the
    /// reason over QMP.
    fn pass_to_qemu(&self, channel: u8, bytes: &[u8]) -> io::Result<()> {
        let socket = held(&self.sockets)
            .iter()
            .find(|(socket_channel, _)| *socket_channel == channel)
            .map(|(_, socket)| socket.try_clone());
        match socket.ok_or(io::ErrorKind::InvalidData)??.write_all(bytes) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Err(error),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    fn close_sockets(&self) {
        for (_, socket) in held(&self.sockets).iter() {
            // Fails if the socket is already closed.
            let _ = socket.shutdown(Shutdown::Both);
        }
    }
}

impl QemuRelays<'_, '_> {
    /// Relays QEMU's disk and memory connections to the other side, in both directions.
    pub(super) fn start(&self, disk: UnixStream, memory: UnixStream) -> Result<(), Problem> {
        let Self(scope, link) = *self;
        for (channel, mut socket) in [(DISK, disk), (MEMORY, memory)] {
            socket
                .set_write_timeout(Some(SILENCE_LIMIT))
                .failed_to("set up a socket")?;
            held(&link.sockets).push((channel, socket.try_clone().failed_to("set up a socket")?));
            let pump = move || {
                let mut bytes = vec![0; MAX_BODY - 1];
                while let Ok(count @ 1..) = socket.read(&mut bytes)
                    && link
                        .session
                        .send(Frame::Data([&[channel], bytes.split_at(count).0].concat()))
                        .is_ok()
                {}
                drop(socket.shutdown(Shutdown::Both));
            };
            thread::Builder::new()
                .spawn_scoped(scope, pump)
                .failed_to("start a thread")?;
        }
        Ok(())
    }
}
