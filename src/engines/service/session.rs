//! The service's end of a session: sends and receives its frames, and dispatches its request.

use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use engine_protocol::EngineResponse;
use engine_protocol::session::{Frame, HEAD_BYTES, MAX_BODY, SessionRequest};
use log_format::event::Problem;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::{Service, connection};
use crate::context::CallContext;
use crate::problem::IoContext;
use crate::records::held;
use crate::wire::Reply;

/// How often a session that waits for something else checks whether its connection is cut.
pub(super) const DISCONNECT_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The connection of one session. One thread may read while others send.
pub(crate) struct Session {
    socket: UnixStream,
    /// Whether the acceptance has been sent to the client. The lock is held while a frame is sent,
    /// so that the frames of two threads do not mix.
    is_accepted: Mutex<bool>,
}

/// The data that the client sends. It ends at [`Frame::End`]; a cut connection is an error.
pub(crate) struct Input<'a> {
    session: &'a Session,
    unread: io::Cursor<Vec<u8>>,
    has_ended: bool,
}

pub(super) fn serve(service: &Arc<Service>, socket: UnixStream, request: SessionRequest) {
    let session = Session {
        socket,
        is_accepted: Mutex::new(false),
    };
    let result = service
        .sessions
        .admit(&request)
        .and_then(|_slot| run(service, request, &session));
    session.send_result_and_close(result);
}

fn run(
    service: &Arc<Service>,
    mut request: SessionRequest,
    session: &Session,
) -> Result<u8, Problem> {
    service.rewrite_pool_name_of_session(&mut request);
    let done = |()| 0;
    match request {
        SessionRequest::Exec(server, exec) => service.exec(server, &exec, session),
        SessionRequest::Changes(server) => service.watch_for_changes(server, session),
        SessionRequest::Output { server, follows } => {
            service.send_output(server, follows, session).map(done)
        }
        SessionRequest::Download(file, from) => service.download(&file, from, session).map(done),
        SessionRequest::Upload(file) => service.upload(&file, session).map(|_| 0),
        SessionRequest::ListedUpload(file) => {
            let json = service
                .upload(&file, session)?
                .and_then(|replaced| serde_json::to_vec(&replaced).ok());
            // Fails if the client has gone.
            let _ = json.map(|json| session.send(Frame::Data(json)));
            Ok(0)
        }
        SessionRequest::ExportImage(image, pool) => {
            service.export_image(image, &pool, session).map(done)
        }
        SessionRequest::ImportImage(image, pool) => {
            service.import_image(image, &pool, session).map(done)
        }
        SessionRequest::SipReports => service.relay_sip_reports(session).map(done),
        SessionRequest::Screen(server) => {
            super::screen::serve(&service.machine_dir(server)?, session).map(done)
        }
        SessionRequest::SetPassword(server, password) => {
            super::agent::set_password(&service.machine_dir(server)?, &password).map(done)
        }
        SessionRequest::Migration(request) => service.serve_migration(request, session).map(done),
        SessionRequest::Certificate(request) => {
            service.serve_certificate(request, session).map(done)
        }
        SessionRequest::Archive(request) => service.serve_archive(request, session).map(done),
        SessionRequest::Repository(access, request) => service
            .serve_repository(&access, request, session)
            .map(done),
    }
}

impl Session {
    /// Accepts the session, so that frames can follow. A problem before this call refuses the
    /// request.
    pub(crate) fn accept(&self) -> Result<(), Problem> {
        let mut is_accepted = held(&self.is_accepted);
        if !std::mem::replace(&mut *is_accepted, true) {
            connection::send(&self.socket, &Reply::Result(Ok(EngineResponse::Done)))
                // A user may type nothing, or read nothing, for hours.
                .and_then(|()| self.socket.set_read_timeout(None))
                .and_then(|()| self.socket.set_write_timeout(None))
                .failed_to("accept the session")?;
        }
        Ok(())
    }

    pub(crate) fn send(&self, frame: Frame) -> io::Result<()> {
        let _send_guard = held(&self.is_accepted);
        (&self.socket).write_all(&frame.encode())
    }

    pub(crate) fn receive(&self) -> io::Result<Frame> {
        let mut head = [0; HEAD_BYTES];
        (&self.socket).read_exact(&mut head)?;
        let (kind, length) = Frame::read_head(head).ok_or(io::ErrorKind::InvalidData)?;
        let mut body = vec![0; length];
        (&self.socket).read_exact(&mut body)?;
        Ok(Frame::from_parts(kind, body).ok_or(io::ErrorKind::InvalidData)?)
    }

    pub(crate) fn input(&self) -> Input<'_> {
        Input {
            session: self,
            unread: io::Cursor::default(),
            has_ended: false,
        }
    }

    /// Whether a frame can be read now, or arrives within `limit`.
    pub(super) fn has_input(&self, limit: Duration) -> bool {
        poll(
            &mut [PollFd::new(&self.socket, PollFlags::IN)],
            Timespec::try_from(limit).ok().as_ref(),
        ) == Ok(1)
    }

    /// Makes a read or a write of an accepted session fail after this time.
    pub(super) fn set_timeout(&self, limit: Duration) -> io::Result<()> {
        self.socket
            .set_read_timeout(Some(limit))
            .and(self.socket.set_write_timeout(Some(limit)))
    }

    pub(crate) fn is_disconnected(&self) -> bool {
        connection::has_hung_up(&self.socket)
    }

    /// Waits until the connection is cut, but no longer than `limit`. Returns whether it is cut.
    pub(crate) fn wait_for_disconnect(&self, limit: Duration) -> bool {
        poll(
            &mut [self.disconnect_poll_entry()],
            Timespec::try_from(limit).ok().as_ref(),
        ) == Ok(1)
    }

    /// An entry for `poll` that is ready once the connection is cut.
    pub(crate) fn disconnect_poll_entry(&self) -> PollFd<'_> {
        PollFd::new(&self.socket, PollFlags::HUP)
    }

    /// Makes a waiting or later [`Self::receive`] fail. [`Shutdown::Both`] also cuts the session.
    pub(super) fn shut_down(&self, how: Shutdown) {
        // Fails if the client has gone.
        let _ = self.socket.shutdown(how);
    }

    /// Runs `work` with a context that is cancelled when the connection is cut.
    pub(crate) fn cancel_on_disconnect<T>(
        &self,
        work: impl FnOnce(&CallContext) -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        let context = &CallContext::default();
        let (done_sender, done_receiver) = mpsc::channel::<()>();
        let watch = move || {
            while done_receiver.recv_timeout(DISCONNECT_CHECK_INTERVAL)
                == Err(RecvTimeoutError::Timeout)
            {
                if self.is_disconnected() {
                    context.cancel();
                }
            }
        };
        thread::scope(|scope| {
            thread::Builder::new()
                .spawn_scoped(scope, watch)
                .failed_to("start a thread")?;
            let _watch_guard = done_sender;
            work(context)
        })
    }

    fn send_result_and_close(&self, result: Result<u8, Problem>) {
        let is_accepted = *held(&self.is_accepted);
        // Fails if the client has gone.
        let _ = match result {
            Err(problem) if !is_accepted => {
                connection::send(&self.socket, &Reply::Result(Err(problem)))
            }
            Err(problem) => self.send(Frame::Failed(problem)),
            Ok(code) => self
                .accept()
                .map_err(io::Error::other)
                .and_then(|()| self.send(Frame::Exit(code))),
        };
        // Fails if the client has gone.
        let _ = self.socket.shutdown(Shutdown::Both);
    }
}

/// Each write is sent as one [`Frame::Data`].
impl Write for &Session {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let part = bytes.get(..MAX_BODY).unwrap_or(bytes);
        self.send(Frame::Data(part.to_vec())).map(|()| part.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Read for Input<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.unread.read(buffer)?;
            if count != 0 || buffer.is_empty() || self.has_ended {
                return Ok(count);
            }
            match self.session.receive() {
                Ok(Frame::Data(bytes)) => self.unread = io::Cursor::new(bytes),
                Ok(Frame::End) => self.has_ended = true,
                Ok(_) | Err(_) => {
                    return Err(io::Error::new(
                        io::ErrorKind::ConnectionAborted,
                        "the copy was interrupted",
                    ));
                }
            }
        }
    }
}
