//! Sessions: connections to the engine service that carry a command's input and output, files, or
//! an image. Once the service has accepted a [`SessionRequest`], both sides send [`Frame`]s.
//!
//! ```text
//! kind, 1 byte │ length of the body, 4 bytes, big-endian │ body
//! ```
//! The service's last frame is [`Frame::Exit`] or [`Frame::Failed`]. A connection that closes
//! before that frame was cut, and the service then ends the session's programs and keeps nothing.

use std::net::{Ipv4Addr, SocketAddrV4};

use log_format::event::{Problem, ProblemCode};
use log_format::ids::{ImageId, RecoveryPointId, ServerId};
use serde::{Deserialize, Serialize};

use crate::{ArchiveSession, MigrationSession, Password, RepositoryAccess, RepositorySession};

/// The bytes of a frame before its body.
pub const HEAD_BYTES: usize = 5;
/// The maximum size of a frame's body.
pub const MAX_BODY: usize = 256 << 10;

/// The address inside a container to which its telephone system sends HEP datagrams.
pub const SIP_REPORT_ADDRESS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 9060);

/// The size of a terminal, in characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TerminalSize {
    pub columns: u16,
    pub rows: u16,
}

/// A command to be run in a container. Its arguments may contain secrets, so a trace shows none of
/// them.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Exec {
    /// The program and its arguments; empty: the user's login shell.
    pub command: Vec<String>,
    /// A name or a number from the guest's `/etc/passwd`; `None`: root.
    pub user: Option<String>,
    /// Further variables, each as `NAME=value`.
    pub env: Vec<String>,
    /// The size of the command's terminal; `None`: the command gets three pipes.
    pub terminal: Option<TerminalSize>,
}

impl std::fmt::Debug for Exec {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Exec")
            .field("user", &self.user)
            .finish_non_exhaustive()
    }
}

/// A file or a folder in a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GuestPath {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The path, which is resolved inside the guest.
    pub path: String,
    /// Whether the data is a tar archive with one entry at its top, which may be a folder.
    /// Otherwise the data is the contents of one plain file.
    pub is_archive: bool,
}

/// The files that an upload has replaced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replaced {
    /// The paths of the first [`Self::MAX_PATHS`].
    pub paths: Vec<String>,
    /// The total number of replaced files.
    pub count: usize,
}

impl Replaced {
    /// The maximum number of paths that are named.
    pub const MAX_PATHS: usize = 20;
    /// The maximum length of each path, in characters.
    pub const MAX_CHARACTERS: usize = 300;
}

/// A step of a certificate order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum CertificateSession {
    /// Sends a new RSA key, as PEM.
    Key,
    /// Answers HTTP challenges with these key authorizations until the session is cut. Listens on
    /// port 80 of the server's addresses or, without a server, of the addresses that the host has
    /// or forwards.
    Http(Option<ServerId>, Vec<String>),
    /// Has a hook set a TXT record, sends [`Frame::End`], and has the hook remove the record once
    /// the session is cut.
    Dns {
        hook: String,
        /// The domain name of the challenge.
        name: String,
        /// The record's text.
        value: String,
    },
}

/// What a session is for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum SessionRequest {
    /// Runs a command in a running server. The session ends with the command's exit code.
    Exec(ServerId, Exec),
    /// Sends what a container has printed, also before its last restarts.
    Output {
        #[serde(rename = "vps")]
        server: ServerId,
        /// Whether the session goes on to send what the container prints from now on.
        follows: bool,
    },
    /// Sends a file or a folder of a container: as it is now, or from this pool and snapshot.
    Download(GuestPath, Option<(String, RecoveryPointId)>),
    /// Receives a file or a folder. Nothing changes in the container before [`Frame::End`].
    Upload(GuestPath),
    /// Like `Upload`. For a container, the service then sends [`Replaced`] as JSON in one frame.
    ListedUpload(GuestPath),
    /// Sends the image in this pool, in the form that [`Self::ImportImage`] reads.
    ExportImage(ImageId, String),
    /// Receives an image for this pool, and keeps it once [`Frame::End`] has come.
    ImportImage(ImageId, String),
    /// Sends the SIP messages that the host's containers report, one [`SipReport`] in each frame.
    SipReports,
    /// Sends or receives a server as an archive.
    Archive(ArchiveSession),
    /// Reads from a restic repository, or stores the state of the cluster there.
    Repository(RepositoryAccess, RepositorySession),
    /// Relays VNC to and from the screen of a running VM.
    Screen(ServerId),
    /// Sets the root password of a running VM through its guest agent.
    SetPassword(ServerId, Password),
    /// Moves a running machine to another host.
    Migration(MigrationSession),
    /// Does the part of a certificate order that needs root.
    Certificate(CertificateSession),
    /// Watches a running container until [`Frame::End`]. The session then ends with code 0 if the
    /// container's files and services are unchanged, and otherwise with 1.
    Changes(ServerId),
}

impl SessionRequest {
    /// The server that the session accesses.
    pub const fn server(&self) -> Option<ServerId> {
        match self {
            Self::Exec(server, _)
            | Self::Changes(server)
            | Self::Screen(server)
            | Self::SetPassword(server, _)
            | Self::Output { server, .. }
            | Self::Download(GuestPath { server, .. }, _)
            | Self::ListedUpload(GuestPath { server, .. })
            | Self::Upload(GuestPath { server, .. }) => Some(*server),
            Self::Migration(session) => Some(session.server()),
            Self::Archive(session) => Some(session.server()),
            Self::Repository(_, session) => session.server(),
            Self::ExportImage(..)
            | Self::ImportImage(..)
            | Self::SipReports
            | Self::Certificate(_) => None,
        }
    }
}

/// The body of a [`Frame::Data`] in the session [`SessionRequest::SipReports`]: the 16 bytes of the
/// server's id, and then the datagram.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SipReport<'a> {
    /// The server that has sent the datagram.
    pub server: ServerId,
    /// The unchecked datagram. An empty one says that the service listens for this server's
    /// reports; it is sent when listening begins, and then once a minute.
    pub datagram: &'a [u8],
}

impl<'a> SipReport<'a> {
    /// The frame that carries this report.
    pub fn into_frame(self) -> Frame {
        Frame::Data([&self.server.get()[..], self.datagram].concat())
    }

    /// Reads the body of a frame; `None`: the body is too short.
    pub fn parse(body: &'a [u8]) -> Option<Self> {
        let (id, datagram) = body.split_first_chunk()?;
        Some(Self {
            server: ServerId::new(*id),
            datagram,
        })
    }
}

/// One message of a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Frame {
    /// Input for the service, or output of the service.
    Data(Vec<u8>),
    /// What a command without a terminal writes to its standard error.
    Errors(Vec<u8>),
    /// The client has sent all its input.
    End,
    /// The client's terminal has a new size.
    Resize(TerminalSize),
    /// The session is done. The number is the exit code of its command, and otherwise 0.
    Exit(u8),
    /// The session has failed.
    Failed(Problem),
}

impl Frame {
    /// The kind of [`Self::Failed`].
    pub const FAILED: u8 = 5;

    /// The frame as a message of a WebSocket, which has a length of its own: kind and body.
    pub fn into_message(self) -> Vec<u8> {
        let (kind, body) = self.into_parts();
        [&[kind][..], &body].concat()
    }

    /// Parses a message that [`Self::into_message`] has written.
    pub fn from_message(message: &[u8]) -> Option<Self> {
        let (kind, body) = message.split_first()?;
        Self::from_parts(*kind, body.to_vec())
    }

    /// The frame's kind and body.
    pub fn into_parts(self) -> (u8, Vec<u8>) {
        match self {
            Self::Data(bytes) => (0, bytes),
            Self::Errors(bytes) => (1, bytes),
            Self::End => (2, Vec::new()),
            Self::Resize(size) => (
                3,
                [size.columns.to_be_bytes(), size.rows.to_be_bytes()].concat(),
            ),
            Self::Exit(code) => (4, vec![code]),
            Self::Failed(Problem { code, detail }) => {
                (Self::FAILED, format!("{} {detail}", code.name()).into())
            }
        }
    }

    /// The frame with this kind and body; `None`: there is no such frame.
    pub fn from_parts(kind: u8, body: Vec<u8>) -> Option<Self> {
        Some(match (kind, body.as_slice()) {
            _ if body.len() > MAX_BODY => return None,
            (0, _) => Self::Data(body),
            (1, _) => Self::Errors(body),
            (2, []) => Self::End,
            (3, &[a, b, c, d]) => Self::Resize(TerminalSize {
                columns: u16::from_be_bytes([a, b]),
                rows: u16::from_be_bytes([c, d]),
            }),
            (4, &[code]) => Self::Exit(code),
            (Self::FAILED, text) => {
                let (code, detail) = str::from_utf8(text).ok()?.split_once(' ')?;
                Self::Failed(Problem::new(
                    ProblemCode::from_name(code).unwrap_or(ProblemCode::EngineFailed),
                    detail,
                ))
            }
            _ => return None,
        })
    }

    /// The frame's bytes on a connection.
    pub fn encode(self) -> Vec<u8> {
        let (kind, body) = self.into_parts();
        let length = u32::try_from(body.len()).unwrap_or(u32::MAX);
        [&[kind][..], &length.to_be_bytes(), &body].concat()
    }

    /// The kind of a frame and the length of its body; `None`: the body is too long.
    pub fn read_head([kind, length @ ..]: [u8; HEAD_BYTES]) -> Option<(u8, usize)> {
        let length = usize::try_from(u32::from_be_bytes(length)).ok()?;
        (length <= MAX_BODY).then_some((kind, length))
    }
}
