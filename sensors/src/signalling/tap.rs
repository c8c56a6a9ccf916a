//! Takes the SIP messages and the other datagrams out of a capture, on any port.

use std::net::SocketAddr;

use log_format::time::Timestamp;

use super::{Hop, Transport};
use crate::fragments::Fragments;
use crate::frame::Frame;
use crate::keyed::Key;
use crate::packet::{self, Packet};
use crate::streams::{StreamItem, Streams};

/// A datagram, or a message of a connection. In the [`Hop`], the receiver is given as the system.
pub type Tapped<'a> = (Hop, &'a [u8]);

/// Reassembles IP fragments and TCP streams.
pub struct Tap {
    fragments: Fragments,
    streams: Streams,
}

impl Default for Tap {
    fn default() -> Self {
        let key = Key::new(*b"palisade capture");
        Self {
            fragments: Fragments::new(key),
            streams: Streams::new(key),
        }
    }
}

impl Tap {
    /// Calls `on_message` for each datagram or message that this frame completes.
    pub fn process_frame(&mut self, frame: &Frame<'_>, on_message: &mut dyn FnMut(Tapped<'_>)) {
        self.process_packet(packet::decode(frame).0, frame.at, on_message);
    }

    fn process_packet(
        &mut self,
        packet: Packet<'_>,
        at: Timestamp,
        on_message: &mut dyn FnMut(Tapped<'_>),
    ) {
        let Some((source, destination)) = packet.addresses() else {
            return;
        };
        let hop = |from, to, transport| {
            let peer = SocketAddr::new(source, from);
            let system = SocketAddr::new(destination, to);
            Hop {
                at,
                system,
                peer,
                is_sent: false,
                transport,
            }
        };
        if let Packet::Udp(datagram) = packet {
            on_message((
                hop(
                    datagram.source_port,
                    datagram.destination_port,
                    Transport::Udp,
                ),
                datagram.payload,
            ));
        } else if let Packet::Tcp(segment) = packet {
            self.streams.add(&segment);
            while let Some(item) = self.streams.next_item(&segment.direction()) {
                if let StreamItem::Message { bytes, .. } = item {
                    on_message((
                        hop(
                            segment.source_port,
                            segment.destination_port,
                            Transport::Tcp,
                        ),
                        &bytes,
                    ));
                }
            }
        } else if let Packet::Fragment(fragment) = packet
            && let Some(whole) = self.fragments.add(&fragment, at)
        {
            self.process_packet(packet::decode_reassembled(&whole).0, at, on_message);
        }
    }
}
