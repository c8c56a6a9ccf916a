//! Answers the requests of ACME's proof by HTTP (RFC 8555, 8.3), for the seconds of one order.
//!
//! It runs as root on a public port, so it parses nothing: it compares a request's first bytes.

use std::collections::VecDeque;
use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Ipv6Addr, TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::time::Duration;

use log_format::event::Problem;

use super::wake::inside;
use crate::problem::IoContext;
use crate::process::wait_for;

const PORT: u16 = 80;
/// Beyond these, the oldest connection is closed.
const MAX_CONNECTIONS: usize = 32;
const MAX_REQUEST_BYTES: usize = 4_096;
/// The order before may still hold the port.
const PORT_PATIENCE: Duration = Duration::from_secs(1);

pub(crate) struct Responder {
    listener: TcpListener,
    /// Each with what it has sent.
    connections: VecDeque<(TcpStream, Vec<u8>)>,
}

impl Responder {
    /// How often to call [`Self::answer`].
    pub(crate) const TICK: Duration = Duration::from_millis(50);

    /// Listens in the network of a container's process, or in that of the host.
    pub(crate) fn listen(process: Option<&OwnedFd>) -> Result<Self, Problem> {
        let bind = || {
            TcpListener::bind((Ipv6Addr::UNSPECIFIED, PORT))
                .or_else(|_| TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT)))
        };
        let listen = || {
            wait_for(PORT_PATIENCE, || bind().is_ok());
            bind().and_then(|own| own.set_nonblocking(true).map(|()| own)).doing("listen on port 80")
        };
        let listener = process.map_or_else(listen, |process| inside(process, listen))?;
        Ok(Self { listener, connections: VecDeque::new() })
    }

    /// Answers the requests that have come, and waits for none.
    pub(crate) fn answer(&mut self, answers: &[String]) {
        let new = self.listener.incoming().map_while(Result::ok).take(MAX_CONNECTIONS);
        self.connections
            .extend(new.filter(|own| own.set_nonblocking(true).is_ok()).map(|own| (own, Vec::new())));
        self.connections.retain_mut(|(stream, request)| {
            let read = (&*stream).take((MAX_REQUEST_BYTES - request.len()) as u64).read_to_end(request);
            if request.ends_with(b"\r\n\r\n") {
                let _gone = stream.write_all(response(request, answers).as_bytes());
                return false;
            }
            read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
        });
        self.connections.drain(..self.connections.len().saturating_sub(MAX_CONNECTIONS));
    }
}

/// An answer is its token, a dot, and the thumbprint of the account's key.
fn response(request: &[u8], answers: &[String]) -> String {
    let is_asked =
        |(token, _)| request.starts_with(format!("GET /.well-known/acme-challenge/{token} ").as_bytes());
    let found = answers.iter().find(|answer| answer.split_once('.').is_some_and(is_asked));
    let (status, body) = found.map_or(("404 Not Found", ""), |answer| ("200 OK", answer));
    format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}", body.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_token_gets_its_answer() {
        let answers = ["abc.key".to_owned(), "def.key".to_owned()];
        let get = |token| {
            response(format!("GET /.well-known/acme-challenge/{token} HTTP/1.1").as_bytes(), &answers)
        };
        assert!(get("def").ends_with("\r\n\r\ndef.key"));
        assert!(["", "ab", "abcd", "abc.key"].iter().all(|token| get(token).contains("404")));
    }
}
