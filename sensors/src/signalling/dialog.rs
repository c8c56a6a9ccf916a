//! The data needed to end a call on behalf of its system, and to recognise requests within a call.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use sip::{Message, StartLine};

use super::{Hop, number_in};

/// The maximum size of a generated request. A longer one would not fit into one packet.
const MAX_BYTES: usize = 1_200;
/// How far above the INVITE's CSeq a generated request is numbered. No real request of the call has
/// had such a number.
const CSEQ_AHEAD: u32 = 10_000;
/// The highest number that a CSeq may have.
const LAST_CSEQ: u32 = (1 << 31) - 1;
/// The characters of a Contact that are kept.
const CONTACT_BYTES: usize = 80;

/// What an INVITE, or the answer to one, says of its dialog. It is kept in memory only.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dialog {
    /// The number that the system shows as its own, apart from From.
    pub asserted: String,
    /// The URI at which the peer wants further requests, without its scheme.
    pub contact: String,
    /// The CANCEL or BYE for the peer; empty unless the system has called over UDP.
    pub for_peer: String,
    /// The BYE for the system; empty before the answer.
    pub for_system: String,
}

impl Dialog {
    pub(super) fn of(message: &Message<'_>, hop: Hop) -> Option<Box<Self>> {
        let cseq = message
            .cseq()
            .filter(|cseq| cseq.method == b"INVITE")?
            .number;
        let contact = if hop.is_sent { None } else { message.contact() };
        let contact = contact
            .map(|addr| single_line(addr.uri))
            .unwrap_or_default();
        let mut dialog = Self::default();
        match message.start {
            StartLine::Request { uri, .. } if hop.is_sent => {
                let identity = [
                    "p-asserted-identity",
                    "p-preferred-identity",
                    "remote-party-id",
                ];
                let asserted = header_values(message, &identity).next().unwrap_or_default();
                let inside = asserted.split(['<', '>']).nth(1).unwrap_or(&asserted);
                dialog.asserted = number_in(inside.as_bytes());
                let routes = Vec::from_iter(header_values(message, &["route"]));
                dialog.for_peer = build_request(
                    message,
                    "CANCEL",
                    &single_line(uri),
                    cseq,
                    top_via(message),
                    &routes,
                );
            }
            StartLine::Response {
                status: 200..300, ..
            } if !hop.is_sent => {
                let recorded = Vec::from_iter(header_values(message, &["record-route"])).join(",");
                let entries = recorded
                    .split_inclusive('>')
                    .map(|entry| entry.trim_matches([',', ' ']));
                // If the system is a proxy, the Record-Route lists the system itself and the hops
                // behind it.
                let is_own = |entry: &str| entry.contains(&hop.system.ip().to_string());
                let mut routes = Vec::from_iter(
                    entries
                        .take_while(|entry| !is_own(entry))
                        .map(str::to_owned),
                );
                routes.reverse();
                let number = cseq.saturating_add(CSEQ_AHEAD).min(LAST_CSEQ);
                dialog.for_peer = build_request(
                    message,
                    "BYE",
                    &contact,
                    number,
                    new_via(hop.system, message),
                    &routes,
                );
                let target = format!("sip:{}", hop.system);
                dialog.for_system = with_from_and_to_swapped(&build_request(
                    message,
                    "BYE",
                    &target,
                    LAST_CSEQ,
                    new_via(hop.peer, message),
                    &[],
                ));
            }
            StartLine::Request { .. } => {}
            StartLine::Response { .. } => return None,
        }
        if hop.transport != super::Transport::Udp
            || dialog.for_peer.len().max(dialog.for_system.len()) > MAX_BYTES
        {
            (dialog.for_peer, dialog.for_system) = Default::default();
        }
        dialog.contact = contact
            .split_once(':')
            .map_or("", |(_, rest)| rest)
            .chars()
            .take(CONTACT_BYTES)
            .collect();
        Some(Box::new(dialog))
    }
}

/// Joins a header value into one line.
fn single_line(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes.get(..MAX_BYTES).unwrap_or(bytes)).replace(char::is_control, " ")
}

pub(super) fn header_values<'a>(
    message: &Message<'a>,
    names: &'a [&str],
) -> impl Iterator<Item = String> + use<'a> {
    let is_named = |name: &[u8]| {
        names
            .iter()
            .any(|other_name| name.eq_ignore_ascii_case(other_name.as_bytes()))
    };
    message
        .headers()
        .filter(move |header| is_named(header.name))
        .map(|header| single_line(header.value))
}

fn top_via(message: &Message<'_>) -> String {
    header_values(message, &["via", "v"])
        .next()
        .unwrap_or_default()
        .split(',')
        .next()
        .unwrap_or_default()
        .to_owned()
}

/// The Via of a new transaction.
fn new_via(sender: SocketAddr, message: &Message<'_>) -> String {
    format!(
        "SIP/2.0/UDP {sender};rport;branch={}.end",
        single_line(message.branch().unwrap_or(b"z9hG4bK"))
    )
}

/// A request with the From, To and Call-ID of a message.
fn build_request(
    message: &Message<'_>,
    method: &str,
    uri: &str,
    cseq: u32,
    via: String,
    routes: &[String],
) -> String {
    let [from, to, id] = [&["from", "f"], &["to", "t"], &["call-id", "i"]]
        .map(|names| header_values(message, names).next().unwrap_or_default());
    let routes = String::from_iter(
        routes
            .iter()
            .map(|route| ["Route: ", route, "\r\n"].concat()),
    );
    format!(
        "{method} {uri} SIP/2.0\r\nVia: {via}\r\nMax-Forwards: 10\r\n{routes}From: {from}\r\nTo: {to}\r\nCall-ID: {id}\r\n\
         CSeq: {cseq} {method}\r\nReason: Q.850;cause=21\r\nContent-Length: 0\r\n\r\n"
    )
}

/// The same request from the other end.
fn with_from_and_to_swapped(request: &str) -> String {
    request
        .replacen("\r\nTo: ", "\r\nf: ", 1)
        .replacen("\r\nFrom: ", "\r\nt: ", 1)
}

#[cfg(test)]
mod tests {
    use log_format::time::Timestamp;

    use super::super::Transport;
    use super::*;

    #[test]
    fn the_bye_follows_the_routes_beyond_the_system() {
        let answer = "SIP/2.0 200 OK\r\nVia: SIP/2.0/UDP 10.0.0.1;branch=z9hG4bK1\r\nRecord-Route: <sip:b;lr>,\r\n <sip:a;lr>\r\n\
            Record-Route: <sip:10.0.0.1;lr>\r\nf: <sip:1@x>;tag=f\r\nTo: <sip:2@x>;tag=t\r\nCall-ID: c\r\nCSeq: 7 INVITE\r\n\
            Contact: <sip:2@far>\r\n\r\n";
        let system = ([10, 0, 0, 1], 5060).into();
        let peer = ([10, 0, 0, 2], 5060).into();
        let hop = Hop {
            at: Timestamp::ZERO,
            system,
            peer,
            is_sent: false,
            transport: Transport::Udp,
        };
        let dialog = Dialog::of(&sip::parse(answer.as_bytes()).unwrap(), hop).unwrap();
        assert!(
            dialog.for_peer.starts_with("BYE sip:2@far SIP/2.0\r\n") && dialog.contact == "2@far"
        );
        assert!(
            dialog
                .for_peer
                .contains("10\r\nRoute: <sip:a;lr>\r\nRoute: <sip:b;lr>\r\nFrom: <sip:1@x>;tag=f")
        );
        let reversed = sip::parse(dialog.for_system.as_bytes()).unwrap();
        assert_eq!(reversed.from().and_then(|from| from.tag()), Some(&b"t"[..]));
    }
}
