//! Reads the audio address and codecs from a session description (RFC 8866).

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use serde::{Deserialize, Serialize};

/// The maximum number of payload types that are kept, and the most characters of their names.
const MAX_CODECS: usize = 24;
const MAX_CODEC_NAME: usize = 16;
/// The maximum number of lines that are read.
const MAX_LINES: usize = 512;
/// With this port, an empty address means that ICE will find one (RFC 8840, 4.1.3), and no hold.
const DISCARD_PORT: u16 = 9;

/// The first audio stream of a session description.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Media {
    /// Where the sender wants to receive audio. The port is 0 if there is none, as during a fax by
    /// T.38.
    pub address: SocketAddr,
    /// Whether audio is to flow both ways, unlike on hold.
    pub is_two_way: bool,
    /// Whether the stream uses SRTP.
    pub is_encrypted: bool,
    /// The payload types that have an `a=rtpmap`.
    pub codecs: Vec<Codec>,
}

/// One `a=rtpmap`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Codec {
    pub payload_type: u8,
    /// The encoding name, such as `opus`.
    pub name: String,
    /// The RTP clock rate in Hz.
    pub clock_rate: u32,
}

/// Parses a body, which may have other parts around the SDP. Returns `None` if it describes no
/// media.
pub(super) fn read(body: &[u8]) -> Option<Media> {
    let address = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
    let mut media = Media {
        address,
        is_two_way: true,
        is_encrypted: false,
        codecs: Vec::new(),
    };
    let [
        mut has_media,
        mut is_skipping,
        mut is_on_hold,
        mut has_no_address,
    ] = [false; 4];
    let lines = body.split(|byte| *byte == b'\n').take(MAX_LINES);
    for (kind, value) in
        lines.filter_map(|line| std::str::from_utf8(line).ok()?.trim().split_once('='))
    {
        let mut fields = value.split([' ', '/']).filter(|word| !word.is_empty());
        match (kind, fields.next().unwrap_or_default()) {
            ("m", name) => {
                let port = fields
                    .next()
                    .and_then(|port| port.parse().ok())
                    .unwrap_or(0);
                has_media = true;
                is_skipping = name != "audio" || port == 0 || media.address.port() != 0;
                is_on_hold |= name == "image" && port != 0;
                if !is_skipping {
                    media.address.set_port(port);
                    media.is_encrypted |= value.contains("SAVP");
                }
            }
            _ if is_skipping => {}
            ("c", _) => {
                if let Some(address) = fields
                    .nth(1)
                    .and_then(|address| address.parse::<IpAddr>().ok())
                {
                    media.address.set_ip(address.to_canonical());
                    has_no_address = address.is_unspecified();
                }
            }
            ("a", direction @ ("sendrecv" | "sendonly" | "recvonly" | "inactive")) => {
                media.is_two_way = direction == "sendrecv"
            }
            ("a", name) if name.starts_with("crypto:") => media.is_encrypted = true,
            ("a", name) if media.codecs.len() < MAX_CODECS => {
                media.codecs.extend(parse_rtpmap(name, fields))
            }
            _ => {}
        }
    }
    is_on_hold |= has_no_address && media.address.port() != DISCARD_PORT;
    media.is_two_way &= !is_on_hold && media.address.port() != 0;
    has_media.then_some(media)
}

fn parse_rtpmap<'a>(attribute: &str, mut fields: impl Iterator<Item = &'a str>) -> Option<Codec> {
    Some(Codec {
        payload_type: attribute.strip_prefix("rtpmap:")?.parse().ok()?,
        name: fields
            .next()?
            .chars()
            .filter(char::is_ascii_graphic)
            .take(MAX_CODEC_NAME)
            .collect(),
        clock_rate: fields.next()?.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_audio_counts() {
        let body = "v=0\nc=IN IP4 192.0.2.1\nm=video 9000 RTP/AVP 96\na=inactive\nm=audio 4000 RTP/SAVP 96\r\n\
                    c=IN IP6 2001:db8::1\na=rtpmap:96 opus/48000/2\nm=audio 5000 RTP/AVP 0\na=sendonly\n";
        let codecs = vec![Codec {
            payload_type: 96,
            name: "opus".to_owned(),
            clock_rate: 48_000,
        }];
        let address = "[2001:db8::1]:4000".parse().unwrap();
        assert_eq!(
            read(body.as_bytes()),
            Some(Media {
                address,
                is_two_way: true,
                is_encrypted: true,
                codecs
            })
        );
        assert_eq!(read(b"Signal=5"), None);
    }

    #[test]
    fn hold_and_fax_are_not_two_way() {
        for body in [
            "m=audio 4 RTP/AVP 0\na=sendonly",
            "c=IN IP4 0.0.0.0\nm=audio 4 RTP/AVP 0",
            "m=image 4 udptl t38",
        ] {
            assert!(!read(body.as_bytes()).unwrap().is_two_way, "{body}");
        }
        assert!(
            read(b"c=IN IP4 0.0.0.0\nm=audio 9 RTP/SAVPF 0")
                .unwrap()
                .is_two_way
        );
    }
}
