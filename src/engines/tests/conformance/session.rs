//! The client's end of a session with the engine service, with blocking calls.

use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use engine_protocol::session::{Exec, Frame, HEAD_BYTES, MAX_BODY, SessionRequest};
use log_format::event::{Problem, ProblemCode};

use crate::host::{Host, block_on, server};

/// The longest wait for a frame: far more than a loaded machine needs.
const DEADLINE: Duration = Duration::from_secs(180);

/// An accepted session. Dropping it cuts the connection.
pub(crate) struct Session(pub(crate) UnixStream);

/// All that the service has sent in a session.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) data: Vec<u8>,
    pub(crate) errors: Vec<u8>,
    /// The exit code, or the problem with which the session has failed.
    pub(crate) end: Result<u8, Problem>,
}

impl Host {
    /// Opens a session. The error is the service's refusal.
    pub(crate) fn open_session(&self, request: SessionRequest) -> Result<Session, Problem> {
        let socket = block_on(async {
            self.client
                .open_session(request)
                .await
                .map(|open| open.into_std().unwrap())
        })?;
        socket.set_nonblocking(false).unwrap();
        socket.set_read_timeout(Some(DEADLINE)).unwrap();
        Ok(Session(socket))
    }

    /// Asserts that the session is refused at once with this code, and with a message that contains
    /// `words`.
    #[track_caller]
    pub(crate) fn refuses_session(&self, request: SessionRequest, code: ProblemCode, words: &str) {
        let Err(problem) = self.open_session(request.clone()) else {
            panic!("{request:?} was accepted")
        };
        assert!(
            problem.code == code && problem.detail.contains(words),
            "{request:?}: {problem:?}"
        );
    }

    /// Runs a whole session: sends `input` and its end, and meanwhile reads all frames.
    #[track_caller]
    pub(crate) fn run_session(&self, request: SessionRequest, input: &[u8]) -> Outcome {
        let session = self.open_session(request).unwrap();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                session.send_data(input);
                session.send(Frame::End);
            });
            session.finish()
        })
    }
}

/// The request to run a script as root of a container, without a terminal.
pub(crate) fn script_request(number: u8, text: &str) -> SessionRequest {
    let command = ["/bin/sh", "-c", text].map(str::to_owned).into();
    SessionRequest::Exec(
        server(number),
        Exec {
            command,
            ..Exec::default()
        },
    )
}

impl Session {
    /// Sends a frame. A closed connection is no error here, since the last frame gives the reason.
    pub(crate) fn send(&self, frame: Frame) {
        let _ = (&self.0).write_all(&frame.encode());
    }

    pub(crate) fn send_data(&self, bytes: &[u8]) {
        for part in bytes.chunks(MAX_BODY) {
            self.send(Frame::Data(part.to_vec()));
        }
    }

    #[track_caller]
    pub(crate) fn receive(&self) -> Frame {
        let mut head = [0; HEAD_BYTES];
        (&self.0).read_exact(&mut head).unwrap();
        let (kind, length) = Frame::read_head(head).unwrap();
        let mut body = vec![0; length];
        (&self.0).read_exact(&mut body).unwrap();
        Frame::from_parts(kind, body).unwrap()
    }

    /// Reads data frames until their text contains `words`, and returns that text.
    #[track_caller]
    pub(crate) fn read_until(&self, words: &str) -> String {
        let mut text = String::new();
        while !text.contains(words) {
            let frame = self.receive();
            let Frame::Data(bytes) = frame else {
                panic!("{frame:?} came before {words:?}, after {text:?}")
            };
            text.push_str(&String::from_utf8_lossy(&bytes));
        }
        text
    }

    /// Reads all frames up to the last one.
    #[track_caller]
    pub(crate) fn finish(&self) -> Outcome {
        let mut data = Vec::new();
        let mut errors = Vec::new();
        loop {
            match self.receive() {
                Frame::Data(bytes) => data.extend(bytes),
                Frame::Errors(bytes) => errors.extend(bytes),
                Frame::Exit(code) => {
                    return Outcome {
                        data,
                        errors,
                        end: Ok(code),
                    };
                }
                Frame::Failed(problem) => {
                    return Outcome {
                        data,
                        errors,
                        end: Err(problem),
                    };
                }
                other @ (Frame::End | Frame::Resize(_)) => panic!("the service sent {other:?}"),
            }
        }
    }
}

impl Outcome {
    /// The data of a session that must have ended with the exit code 0.
    #[track_caller]
    pub(crate) fn bytes(self) -> Vec<u8> {
        assert_eq!(self.end, Ok(0), "{}", String::from_utf8_lossy(&self.errors));
        self.data
    }

    /// The data, as text, of a session that must have ended with the exit code 0.
    #[track_caller]
    pub(crate) fn text(self) -> String {
        String::from_utf8(self.bytes()).unwrap()
    }

    /// Asserts that the session has failed with this code, and with a message that contains
    /// `words`.
    #[track_caller]
    pub(crate) fn assert_failed(self, code: ProblemCode, words: &str) {
        let problem = self.end.unwrap_err();
        assert!(
            problem.code == code && problem.detail.contains(words),
            "{problem:?}"
        );
    }
}
