//! The SIP messages of phones and trunks, read and blanked for call records. The main type is
//! [`Signal`]. The host gets the parsed fields, so that it never parses untrusted bytes.
//!
//! To *blank* a message is to overwrite its passwords, keys, texts and DTMF digits.

mod blank;
mod dialog;
pub(crate) mod recorder;
mod sdp;
mod tap;

use std::net::{IpAddr, SocketAddr};

use log_format::event::Text;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};
use sip::{Message, StartLine, Uri};

pub use dialog::Dialog;
pub use sdp::{Codec, Media};
pub use tap::{Tap, Tapped};

/// The maximum number of bytes that are kept of a user, a host, a tag or a reason.
const MAX_NAME: usize = 64;
/// The maximum number of targets of one redirect that are kept.
const MAX_DIVERSIONS: usize = 8;

/// The transport of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Transport {
    Udp,
    Tcp,
    /// The system has reported the message over HEP.
    Reported,
}

/// When and where a message has passed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hop {
    /// The time of the capture.
    pub at: Timestamp,
    /// The telephone system's end.
    pub system: SocketAddr,
    /// The other end.
    pub peer: SocketAddr,
    /// Whether the system is the sender.
    pub is_sent: bool,
    pub transport: Transport,
}

/// One SIP message. Its names are safe to show, and have no control characters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signal {
    pub hop: Hop,
    /// Whether nothing has ever worked between the peer and the system.
    #[serde(rename = "is_stranger")]
    pub is_unknown_source: bool,
    pub call_id: String,
    /// The method in the CSeq header.
    pub method: String,
    /// The number in the CSeq header.
    pub cseq: u32,
    /// The status code; `None` for a request.
    pub status: Option<u16>,
    /// The method, or the status with its reason.
    pub label: String,
    /// The user of From.
    pub from: String,
    pub from_tag: String,
    /// The user of To.
    pub to: String,
    /// The user of the Request-URI; empty for a response.
    pub target: String,
    /// The numbers to which the system sends its peer, by a redirect or a transfer.
    pub diverted_to: Vec<String>,
    /// The cause in a BYE's Reason header: a Q.850 cause is below 128, and a SIP cause is a status
    /// code.
    pub reason: Option<u16>,
    /// Whether To has a tag.
    pub has_to_tag: bool,
    /// The host of the peer's side: that of From if it has sent the request, and else that of To.
    pub peer_host: String,
    /// The user name in the credentials.
    pub user_name: Option<String>,
    /// Whether the message is a challenge that only asks for a new nonce.
    pub is_stale: bool,
    /// The User-Agent or Server header.
    pub user_agent: String,
    /// The audio stream in the SDP.
    pub media: Option<Media>,
    /// The dialog data of an INVITE or its answer.
    pub dialog: Option<Box<Dialog>>,
    /// The whole message, without passwords, keys, texts and DTMF.
    pub text: String,
}

/// A batch of messages that a sensor passes to the host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signals {
    /// The messages, those of each Call-ID in their order.
    pub signals: Vec<Signal>,
    /// How many messages of each system were skipped because they exceeded its budget.
    pub skipped: Vec<(IpAddr, u64)>,
}

impl Signal {
    /// Parses a message; `None` if it lacks the headers that link it to other messages.
    pub fn read(bytes: &[u8], hop: Hop) -> Option<Self> {
        Self::of(&sip::parse(bytes).ok()?, bytes, hop)
    }

    fn of(message: &Message<'_>, bytes: &[u8], hop: Hop) -> Option<Self> {
        let cseq = message.cseq()?;
        let from = message.from()?;
        let to = message.to()?;
        let is_peers_request = message.status().is_some() == hop.is_sent;
        let may_have_sdp = matches!(cseq.method, b"INVITE" | b"ACK" | b"UPDATE" | b"PRACK");
        Some(Self {
            hop,
            is_unknown_source: false,
            call_id: Text::new(message.call_id()?).visible(),
            method: printable_name(cseq.method),
            cseq: cseq.number,
            status: message.status(),
            label: match message.start {
                StartLine::Request { method, .. } => printable_name(method),
                StartLine::Response { status, reason, .. } => {
                    format!("{status} {}", printable_name(reason))
                }
            },
            from: bare_user(from.user()),
            from_tag: printable_name(from.tag().unwrap_or_default()),
            to: bare_user(to.user()),
            target: match message.start {
                StartLine::Request { uri, .. } => number_in(uri),
                StartLine::Response { .. } => String::new(),
            },
            diverted_to: if hop.is_sent {
                diversion_targets(message)
            } else {
                Vec::new()
            },
            reason: if message.method() == Some(b"BYE") {
                reason(message)
            } else {
                None
            },
            has_to_tag: to.tag().is_some(),
            peer_host: printable_name(
                Uri::read(if is_peers_request { from.uri } else { to.uri }).host,
            ),
            user_name: message
                .credentials()
                .and_then(|credentials| credentials.username)
                .map(printable_name),
            is_stale: message.challenge().is_some_and(|challenge| challenge.stale),
            user_agent: printable_name(
                message
                    .user_agents
                    .first()
                    .or(message.server())
                    .unwrap_or_default(),
            ),
            media: if may_have_sdp {
                sdp::read(message.body())
            } else {
                None
            },
            dialog: Dialog::of(message, hop),
            text: blank::blanked(bytes, may_have_sdp),
        })
    }

    /// Whether the peer has sent this request, or the one that this responds to.
    pub const fn is_peers_request(&self) -> bool {
        self.status.is_some() == self.hop.is_sent
    }
}

/// The users in the Contacts of a redirect, or in the Refer-To of a transfer.
fn diversion_targets(message: &Message<'_>) -> Vec<String> {
    let is_invite = message.cseq().is_some_and(|cseq| cseq.method == b"INVITE");
    let names: &[&str] = match (message.method(), message.status()) {
        (Some(b"REFER"), _) => &["refer-to", "r"],
        (_, Some(300..400)) if is_invite => &["contact", "m"],
        _ => return Vec::new(),
    };
    let joined_values = Vec::from_iter(dialog::header_values(message, names)).join(",");
    let uris = joined_values
        .split(',')
        .map(|entry| entry.split(['<', '>']).nth(1).unwrap_or(entry).trim());
    // An attended transfer joins two calls that were counted when they began.
    let new_calls = uris.filter(|uri| !uri.to_ascii_lowercase().contains("replaces="));
    new_calls
        .map(|uri| number_in(uri.as_bytes()))
        .filter(|number| !number.is_empty())
        .take(MAX_DIVERSIONS)
        .collect()
}

/// The user of a SIP URI, or the number of a `tel:` URI.
fn number_in(uri: &[u8]) -> String {
    match uri.split_at_checked(4) {
        Some((scheme, number))
            if scheme.eq_ignore_ascii_case(b"tel:") && !number.contains(&b'@') =>
        {
            bare_user(number)
        }
        _ => bare_user(Uri::user_of(uri)),
    }
}

/// The first cause of RFC 3326.
fn reason(message: &Message<'_>) -> Option<u16> {
    let header = message
        .headers()
        .find(|header| header.name.eq_ignore_ascii_case(b"reason"))?;
    let mut parameters = std::str::from_utf8(header.value).ok()?.split([';', ',']);
    parameters.find_map(|parameter| {
        let (name, value) = parameter.split_once('=')?;
        name.trim()
            .eq_ignore_ascii_case("cause")
            .then(|| value.trim().parse().ok())?
    })
}

/// A user part without its parameters, and without the digits that are dialled after a pause.
fn bare_user(bytes: &[u8]) -> String {
    printable_name(
        bytes
            .split(|byte| b";,".contains(byte))
            .next()
            .unwrap_or_default(),
    )
}

fn printable_name(bytes: &[u8]) -> String {
    let kept = bytes.get(..MAX_NAME).unwrap_or(bytes);
    match std::str::from_utf8(kept) {
        Ok(plain) if kept.iter().all(|byte| (b' '..=b'~').contains(byte)) => plain.to_owned(),
        _ => Text::new(kept).visible(),
    }
}
