//! Warnings: sources that a host blocks on its own, sent to the others.

use std::net::IpAddr;
use std::time::Duration;

use log_format::event::Sanction;
use protobuf::Message;

use super::{address_bytes, bytes_of, decode_address, proto};

/// A source that a host blocks provisionally, until the log has decided on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Warning {
    /// The source address, with a port if only that port is blocked.
    pub source: (IpAddr, Option<u16>),
    /// A full block, or a soft block of the SIP ports only.
    pub sanction: Sanction,
    /// The duration in the sensor's verdict. Only whole seconds are encoded.
    pub lasts: Duration,
}

/// Encodes warnings for a datagram.
pub fn encode_warnings(warnings: &[Warning]) -> Vec<u8> {
    let mut message = proto::Warnings::new();
    for Warning {
        source: (source, port),
        sanction,
        lasts,
    } in warnings
    {
        let mut item = proto::Warning::new();
        item.set_source(address_bytes(*source));
        item.set_port(port.map_or(0, u32::from));
        item.set_is_proven(Sanction::Block <= *sanction);
        item.set_seconds(u32::try_from(lasts.as_secs()).unwrap_or(u32::MAX));
        message.items.push(item);
    }
    bytes_of(&message)
}

/// Decodes the result of [`encode_warnings`]. Invalid warnings are skipped, since the log will
/// bring the block anyway.
pub fn decode_warnings(bytes: &[u8]) -> Vec<Warning> {
    let message = proto::Warnings::parse_from_bytes(bytes).unwrap_or_default();
    let read = |item: &proto::Warning| {
        let port = u16::try_from(item.get_port()).ok()?;
        Some(Warning {
            source: (
                decode_address(item.get_source()).ok()?,
                Some(port).filter(|port| *port != 0),
            ),
            sanction: if item.get_is_proven() {
                Sanction::Block
            } else {
                Sanction::SoftBlock
            },
            lasts: Duration::from_secs(item.get_seconds().into()),
        })
    };
    message.get_items().iter().filter_map(read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_arrive_as_they_were_sent_and_nonsense_is_left_out() {
        let warning = |source: &str, port, sanction| Warning {
            source: (source.parse().unwrap(), port),
            sanction,
            lasts: Duration::from_secs(3_600),
        };
        let warnings = [
            warning("192.0.2.1", None, Sanction::Block),
            warning("2001:db8::1", Some(5_060), Sanction::SoftBlock),
        ];
        assert_eq!(decode_warnings(&encode_warnings(&warnings)), warnings);
        assert_eq!(decode_warnings(b"\xff\x01"), []);
        let mut message = proto::Warnings::new();
        let mut item = proto::Warning::new();
        item.set_source(vec![1, 2, 3]);
        message.items.push(item);
        assert_eq!(decode_warnings(&bytes_of(&message)), []);
    }
}
