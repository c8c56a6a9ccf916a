//! As much of SDP (RFC 8866) as a call with one stream of G.711 needs.

use std::net::SocketAddr;

use sip::Message;

use super::wire::text;

/// An offer or an answer that asks for audio at this address.
pub(super) fn describe(audio: SocketAddr) -> String {
    let here = format!("IN IP{} {}", if audio.is_ipv4() { 4 } else { 6 }, audio.ip());
    format!(
        "v=0\r\no=- 1 1 {here}\r\ns=-\r\nc={here}\r\nt=0 0\r\nm=audio {} RTP/AVP 0\r\na=rtpmap:0 PCMU/8000\r\n",
        audio.port()
    )
}

/// The port at which a message's sender wants audio. The address in its SDP is never read, so
/// that no message can direct audio at a third party.
pub(super) fn audio_port(message: &Message<'_>) -> Option<u16> {
    let body = text(Some(message.body()));
    let media = body.lines().find_map(|line| line.strip_prefix("m=audio "))?;
    media.split(' ').next()?.parse().ok().filter(|port| *port != 0)
}
