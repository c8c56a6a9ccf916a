//! Messages between the host and a worker, over a Unix socket: four bytes of length, then the
//! value as `log_format::codec` encodes a state. Both ends are the same program, so the format has
//! no version.

use std::io::{self, BufReader, ErrorKind, IoSlice, IoSliceMut, Read, Write};
use std::mem::MaybeUninit;
use std::net::Shutdown;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use log_format::codec::{MAX_STATE, decode_state, encode_state};
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
    SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The maximum size of a worker's message. The longest one lists every address that did not fit
/// into the firewall's sets.
const MAX_REPORT: usize = 64 << 20;

/// Sends messages. Dropping it closes the socket for both directions.
pub(crate) struct Sender(UnixStream);

/// Receives messages.
pub(crate) struct Receiver {
    socket: BufReader<UnixStream>,
    max_bytes: usize,
}

impl Sender {
    pub(super) const fn new(socket: UnixStream) -> Self {
        Self(socket)
    }

    /// Sends a message. Blocks while the other end does not read.
    pub(crate) fn send(&mut self, message: &impl Serialize) -> io::Result<()> {
        let bytes = encode_state(message).map_err(io::Error::other)?;
        let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
        self.0
            .write_all(&[&length.to_le_bytes()[..], &bytes].concat())
    }

    /// Passes an open file, or none, ahead of all messages.
    pub(super) fn send_file(&mut self, file: Option<BorrowedFd<'_>>) -> io::Result<()> {
        send_file(&self.0, 0, file)
    }
}

impl Drop for Sender {
    fn drop(&mut self) {
        drop(self.0.shutdown(Shutdown::Both));
    }
}

impl Receiver {
    /// A receiver for the messages of a worker.
    pub(super) fn of_worker(socket: UnixStream) -> Self {
        Self {
            socket: BufReader::new(socket),
            max_bytes: MAX_REPORT,
        }
    }

    /// A receiver for the messages of the host.
    pub(super) fn of_host(socket: UnixStream) -> Self {
        Self {
            socket: BufReader::new(socket),
            max_bytes: MAX_STATE,
        }
    }

    /// Waits for the next message. After an error the channel must not be used again.
    pub(crate) fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let mut length = [0; 4];
        self.socket.read_exact(&mut length).map_err(explain_error)?;
        let length = usize::try_from(u32::from_le_bytes(length)).unwrap_or(usize::MAX);
        if self.max_bytes < length {
            return Err(io::Error::other(format!(
                "a message of {length} bytes is too long"
            )));
        }
        let mut bytes = vec![0; length];
        self.socket.read_exact(&mut bytes).map_err(explain_error)?;
        decode_state(&bytes).map_err(io::Error::other)
    }

    /// Sets how long [`Self::receive`] waits; `None`: for ever.
    pub(crate) fn set_timeout(&self, timeout: Option<Duration>) -> io::Result<()> {
        self.socket.get_ref().set_read_timeout(timeout)
    }

    /// Closes the socket in both directions, so that a blocked sender returns.
    pub(crate) fn close(&self) {
        drop(self.socket.get_ref().shutdown(Shutdown::Both));
    }
}

fn explain_error(error: io::Error) -> io::Error {
    let kind = error.kind();
    if [ErrorKind::UnexpectedEof, ErrorKind::ConnectionReset].contains(&kind) {
        io::Error::new(ErrorKind::UnexpectedEof, "the process has ended")
    } else if kind == ErrorKind::WouldBlock {
        io::Error::new(ErrorKind::TimedOut, "the process does not answer")
    } else {
        error
    }
}

/// Sends a number together with an open file.
pub(super) fn send_file(
    socket: &UnixStream,
    number: u16,
    file: Option<BorrowedFd<'_>>,
) -> io::Result<()> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if file.is_some() {
        control.push(SendAncillaryMessage::ScmRights(file.as_slice()));
    }
    let number = number.to_le_bytes();
    let send = || {
        sendmsg(
            socket,
            &[IoSlice::new(&number)],
            &mut control,
            SendFlags::NOSIGNAL,
        )
    };
    rustix::io::retry_on_intr(send)?;
    Ok(())
}

/// Receives what [`send_file`] has sent.
pub(super) fn receive_file(socket: &UnixStream) -> io::Result<(u16, Option<OwnedFd>)> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let mut number = [0; 2];
    let receive = || {
        recvmsg(
            socket,
            &mut [IoSliceMut::new(&mut number)],
            &mut control,
            RecvFlags::CMSG_CLOEXEC,
        )
    };
    if rustix::io::retry_on_intr(receive)?.bytes < number.len() {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    let file = control.drain().find_map(|message| {
        let RecvAncillaryMessage::ScmRights(mut files) = message else {
            return None;
        };
        files.next()
    });
    Ok((u16::from_le_bytes(number), file))
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsFd;

    use super::*;

    #[test]
    fn a_file_and_messages_arrive_in_order_and_the_end_is_named() {
        let (ours, theirs) = UnixStream::pair().unwrap();
        let (passed, mut kept) = UnixStream::pair().unwrap();
        let mut sender = Sender::new(ours);
        sender.send_file(Some(passed.as_fd())).unwrap();
        sender.send(&("one", 2_u8)).unwrap();
        drop((sender, passed));
        let (_, file) = receive_file(&theirs).unwrap();
        UnixStream::from(file.unwrap())
            .write_all(b"through")
            .unwrap();
        assert_eq!(io::read_to_string(&mut kept).unwrap(), "through");
        let mut receiver = Receiver::of_host(theirs);
        assert_eq!(
            receiver.receive::<(String, u8)>().unwrap(),
            ("one".to_owned(), 2)
        );
        assert_eq!(
            receiver.receive::<u8>().unwrap_err().to_string(),
            "the process has ended"
        );
    }

    #[test]
    fn a_long_or_damaged_message_of_a_worker_is_an_error() {
        for (bytes, expected) in [
            (&[255, 255, 255, 255][..], "too long"),
            (&[1, 0, 0, 0, 9], "not decode"),
        ] {
            let (mut ours, theirs) = UnixStream::pair().unwrap();
            ours.write_all(bytes).unwrap();
            let error = Receiver::of_worker(theirs)
                .receive::<String>()
                .unwrap_err()
                .to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
