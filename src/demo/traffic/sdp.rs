//! As much of SDP (RFC 8866) as a call with one stream of G.711 needs.

use std::net::{IpAddr, SocketAddr};

use sip::Message;

use super::rtp::{PCMA, PCMU};
use super::wire::text;

/// The address and the G.711 law (µ or A) that the other side wants for audio.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stream {
    pub(super) port: u16,
    pub(super) payload_type: u8,
}

/// An offer or an answer that asks for audio at this address.
pub(super) fn describe(audio: SocketAddr) -> String {
    let connection = format!(
        "IN IP{} {}",
        if audio.is_ipv4() { 4 } else { 6 },
        audio.ip()
    );
    format!(
        "v=0\r\no=- 1 1 {connection}\r\ns=-\r\nc={connection}\r\nt=0 0\r\nm=audio {} RTP/AVP 0\r\na=rtpmap:0 PCMU/8000\r\n",
        audio.port()
    )
}

/// An offer of both laws, since many systems allow only one.
pub(super) fn offer_g711(audio: SocketAddr) -> String {
    describe(audio).replace("RTP/AVP 0", "RTP/AVP 0 8") + "a=rtpmap:8 PCMA/8000\r\n"
}

/// The stream that an answer accepts; `None` without one, or if no phone reaches its address.
pub(super) fn g711_stream(answer: &str) -> Option<Stream> {
    let addresses = answer
        .lines()
        .filter_map(|line| line.strip_prefix("c=")?.rsplit(' ').next()?.parse().ok());
    let is_unreachable = |address: IpAddr| address.is_unspecified() || address.is_loopback();
    // True if there is at least one address, and all of them are unreachable.
    if addresses.map(is_unreachable).min() == Some(true) {
        return None;
    }
    let mut media = answer
        .lines()
        .find_map(|line| line.strip_prefix("m=audio "))?
        .split(' ');
    let port = media.next()?.parse().ok().filter(|port| *port != 0)?;
    let payload_type = media
        .filter_map(|format| format.parse().ok())
        .find(|media| [PCMU, PCMA].contains(media))?;
    Some(Stream { port, payload_type })
}

/// The port at which a message's sender wants audio. The address in its SDP is never read, so
/// that no message can direct audio at a third party.
pub(super) fn audio_port(message: &Message<'_>) -> Option<u16> {
    let body = text(Some(message.body()));
    let media = body
        .lines()
        .find_map(|line| line.strip_prefix("m=audio "))?;
    media
        .split(' ')
        .next()?
        .parse()
        .ok()
        .filter(|port| *port != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_needs_g711_at_a_place_that_a_phone_reaches() {
        let stream = |address: &str, media: &str| {
            g711_stream(&format!("c=IN IP4 {address}\r\nm=audio {media}\r\n"))
        };
        assert_eq!(
            stream("192.0.2.1", "10002 RTP/AVP 9 8 0"),
            Some(Stream {
                port: 10_002,
                payload_type: PCMA
            })
        );
        assert_eq!(stream("192.0.2.1", "0 RTP/AVP 0"), None);
        assert_eq!(stream("192.0.2.1", "10002 RTP/AVP 9"), None);
        assert_eq!(stream("127.0.0.1", "10002 RTP/AVP 0"), None);
        assert_eq!(stream("0.0.0.0", "10002 RTP/AVP 0"), None);
    }
}
