//! The bytes of the frames on a probe port. Anybody on the network can send some.
//!
//! ```text
//! notice: Ethernet, type 0x88b5 | "PLSD" kind entries 0 0 | host | entries: server epoch signature
//! ```
//! Numbers are little-endian. In a beacon, a doubt and a reply, an entry has the network's number
//! in place of the epoch, and a reply has a host in place of the server. `palisade_lease.c` reads
//! claims and marked ARP requests, too.

use std::hash::Hasher;
use std::net::{IpAddr, Ipv4Addr};

use engine_protocol::fencing::agent::{Frame, NoticeKind};
use engine_protocol::fencing::{FenceKey, ProbedNetwork};
use etherparse::PacketBuilder;
use log_format::event::Mac;
use log_format::ids::{Epoch, HostId, ServerId};
use siphasher::sip::SipHasher24;

use crate::network::deadline::network_number;
use crate::network::neighbours::{
    BROADCAST, IPV6_TYPE, NeighbourRequest, SHORTEST_FRAME, parse_answer,
};

const IPV4_TYPE: [u8; 2] = [0x08, 0x00];
/// The first EtherType that IEEE 802 reserves for local use.
const NOTICE_TYPE: [u8; 2] = [0x88, 0xb5];
const MAGIC: [u8; 4] = *b"PLSD";
const KINDS: [NoticeKind; 5] = [
    NoticeKind::Beacon,
    NoticeKind::Ask,
    NoticeKind::Here,
    NoticeKind::Claim,
    NoticeKind::Replaced,
];
/// Agents of version 0.3.0 ignore this kind of notice and all higher ones.
const DOUBT: u8 = 5;
const REPLY: u8 = 6;
const REPLY_WITH_GATEWAY: u8 = 7;
/// The maximum number of servers in one notice, which then has 798 bytes.
const MAX_ENTRIES: usize = 24;
const ENTRY_BYTES: usize = 32;
const UDP: u8 = 17;
/// Two RTP ports. A firewall that lets calls through passes at least one of them.
const LOOP_PORTS: [u16; 2] = [10_500, 19_000];
const DISCARD_PORT: u16 = 9;

/// The interface from which a network is probed.
pub(crate) struct Wire<'a> {
    pub(crate) key: FenceKey,
    pub(crate) mac: Mac,
    /// The host's address on this network.
    pub(crate) address: Option<Ipv4Addr>,
    pub(crate) network: &'a ProbedNetwork,
}

/// The MAC address of a host's probe port. It is stable, since some switches count addresses.
pub(super) fn probe_mac(key: FenceKey, host: HostId, network: &str) -> Mac {
    let hash_input = [&key.0[..], &host.get().to_le_bytes(), network.as_bytes()].concat();
    let [a, b, c, d, e, ..] = *blake3::hash(&hash_input).as_bytes();
    Mac([0x02, a, b, c, d, e])
}

/// The pcap filter for the frames that the agent receives.
pub(super) fn capture_filter(probe_mac: Mac) -> String {
    format!("(ether proto 0x88b5 and not ether src {probe_mac}) or ether dst {probe_mac}")
}

impl Wire<'_> {
    fn signature(&self, kind: u8, host: u64, server: &[u8; 16], epoch: u64) -> [u8; 8] {
        let mut hasher = SipHasher24::new_with_key(&self.key.0);
        hasher.write(
            &[
                &u64::from(kind).to_le_bytes(),
                &host.to_le_bytes(),
                &server[..],
                &epoch.to_le_bytes(),
            ]
            .concat(),
        );
        hasher.finish().to_le_bytes()
    }

    /// The entry of a beacon, which names its network in place of a server.
    fn beacon_entry(&self) -> (ServerId, Epoch) {
        (
            ServerId::new([0; 16]),
            Epoch::new(network_number(&self.network.name)),
        )
    }

    fn ethernet_frame(&self, to: [u8; 6], kind: [u8; 2], payload: &[&[u8]]) -> Vec<u8> {
        let mut frame = [&[&to[..], &self.mac.0, &kind], payload].concat().concat();
        frame.resize(frame.len().max(SHORTEST_FRAME), 0);
        frame
    }

    pub(crate) fn encode(&self, frame: &Frame) -> Vec<Vec<u8>> {
        match frame {
            Frame::Has(..) => Vec::new(),
            Frame::WhoHas(address, to) => self.encode_address_query(*address, *to, [0; 4]),
            Frame::WhoServes(address, to) => self.encode_address_query(*address, Some(*to), MAGIC),
            Frame::Doubt(host) => vec![self.encode_notice(DOUBT, *host, &[self.beacon_entry()])],
            Frame::Reply {
                doubters,
                reaches_gateway,
            } => {
                let kind = if *reaches_gateway {
                    REPLY_WITH_GATEWAY
                } else {
                    REPLY
                };
                let (_, network) = self.beacon_entry();
                let entry =
                    |host: &HostId| (ServerId::new(u128::from(host.get()).to_le_bytes()), network);
                let entries = Vec::from_iter(doubters.iter().map(entry));
                entries
                    .chunks(MAX_ENTRIES)
                    .map(|chunk| self.encode_notice(kind, HostId::default(), chunk))
                    .collect()
            }
            Frame::Loop => LOOP_PORTS
                .into_iter()
                .filter_map(|port| self.loop_packet(port))
                .collect(),
            Frame::Notice(NoticeKind::Beacon, host, _) => {
                vec![self.encode_notice(NoticeKind::Beacon as u8, *host, &[self.beacon_entry()])]
            }
            Frame::Notice(kind, host, servers) => servers
                .chunks(MAX_ENTRIES)
                .map(|chunk| self.encode_notice(*kind as u8, *host, chunk))
                .collect(),
        }
    }

    /// Builds the frames that ask who has `address`. An ARP request from 0.0.0.0 would claim the
    /// address (RFC 5227), so a host without an address sends from a link-local one (RFC 3927).
    fn encode_address_query(
        &self,
        address: IpAddr,
        to: Option<Mac>,
        mark: [u8; 4],
    ) -> Vec<Vec<u8>> {
        let [.., high, low] = self.mac.0;
        let from = self
            .address
            .unwrap_or(Ipv4Addr::new(169, 254, high.clamp(1, 254), low));
        Vec::from_iter(
            NeighbourRequest {
                sender: self.mac,
                from,
                address,
                to,
                mark,
            }
            .frame(),
        )
    }

    fn encode_notice(&self, kind: u8, host: HostId, servers: &[(ServerId, Epoch)]) -> Vec<u8> {
        let host = host.get();
        let entry = |(server, epoch): &(ServerId, Epoch)| {
            let signature = self.signature(kind, host, &server.get(), epoch.get());
            [&server.get()[..], &epoch.get().to_le_bytes(), &signature].concat()
        };
        let entries = Vec::from_iter(servers.iter().flat_map(entry));
        let payload = [
            &MAGIC[..],
            &[kind, servers.len() as u8, 0, 0],
            &host.to_le_bytes(),
            &entries,
        ];
        self.ethernet_frame(BROADCAST, NOTICE_TYPE, &payload)
    }

    /// Builds a packet that looks like one from the gateway to a guest. It is addressed to this
    /// port, so it reaches neither.
    fn loop_packet(&self, port: u16) -> Option<Vec<u8>> {
        let link = PacketBuilder::ethernet2(self.mac.0, self.mac.0);
        let mut frame = Vec::new();
        let packet = match (self.network.gateway, self.network.guest.addr()) {
            (IpAddr::V4(from), IpAddr::V4(to)) => link.ipv4(from.octets(), to.octets(), 1),
            (IpAddr::V6(from), IpAddr::V6(to)) => link.ipv6(from.octets(), to.octets(), 1),
            (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => return None,
        };
        packet
            .udp(DISCARD_PORT, port)
            .write(&mut frame, &[])
            .ok()
            .map(|()| frame)
    }

    /// Decodes a frame, and returns it with its source MAC address; `None` if it is not for the
    /// agent.
    pub(crate) fn decode(&self, bytes: &[u8]) -> Option<(Frame, Mac)> {
        let (source, rest) = bytes.get(6..)?.split_first_chunk::<6>()?;
        let (kind, payload) = rest.split_first_chunk::<2>()?;
        let is_own = *source == self.mac.0;
        let frame = match *kind {
            IPV4_TYPE if is_own && payload.get(9) == Some(&UDP) => Frame::Loop,
            IPV6_TYPE if is_own && payload.get(6) == Some(&UDP) => Frame::Loop,
            _ if is_own => return None,
            NOTICE_TYPE => self.read_notice(payload)?,
            _ => parse_answer(bytes).map(|(address, mac)| Frame::Has(address, mac))?,
        };
        Some((frame, Mac(*source)))
    }

    fn read_notice(&self, payload: &[u8]) -> Option<Frame> {
        let ([kind, count, ..], rest) = payload.strip_prefix(&MAGIC)?.split_first_chunk::<4>()?;
        let (host, entries) = rest.split_first_chunk::<8>()?;
        let host = u64::from_le_bytes(*host);
        let verify_entry = |entry: &[u8]| {
            let (server, rest) = entry.split_first_chunk::<16>()?;
            let (epoch, signature) = rest.split_first_chunk::<8>()?;
            let epoch = u64::from_le_bytes(*epoch);
            (*signature == self.signature(*kind, host, server, epoch))
                .then(|| (ServerId::new(*server), Epoch::new(epoch)))
        };
        let entries = entries
            .chunks_exact(ENTRY_BYTES)
            .take(usize::from(*count).min(MAX_ENTRIES));
        let servers = entries
            .map(verify_entry)
            .collect::<Option<Vec<_>>>()
            .filter(|entries| !entries.is_empty())?;
        let host = HostId::new(host);
        let is_of_network = servers
            .iter()
            .all(|(_, network)| *network == self.beacon_entry().1);
        match *kind {
            DOUBT => is_of_network.then_some(Frame::Doubt(host)),
            REPLY | REPLY_WITH_GATEWAY => {
                let doubter =
                    |(id, _): &(ServerId, Epoch)| HostId::new(u128::from_le_bytes(id.get()) as u64);
                let doubters = servers.iter().map(doubter).collect();
                is_of_network.then_some(Frame::Reply {
                    doubters,
                    reaches_gateway: *kind == REPLY_WITH_GATEWAY,
                })
            }
            _ => match *KINDS.get(usize::from(*kind))? {
                NoticeKind::Beacon => {
                    is_of_network.then(|| Frame::Notice(NoticeKind::Beacon, host, Vec::new()))
                }
                notice @ (NoticeKind::Ask
                | NoticeKind::Here
                | NoticeKind::Claim
                | NoticeKind::Replaced) => Some(Frame::Notice(notice, host, servers)),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::{Config, RngSeed};

    use super::*;

    const NOTICE_BYTES: usize = 14 + 16 + MAX_ENTRIES * ENTRY_BYTES;

    fn network(name: &str) -> ProbedNetwork {
        let gateway = [192, 0, 2, 1].into();
        let guest = "192.0.2.9/24".parse().unwrap();
        ProbedNetwork {
            name: name.to_owned(),
            bridge: "br0".to_owned(),
            vlan: None,
            gateway,
            guest,
            peers: vec![],
            is_unshared: false,
            is_unused: false,
        }
    }

    fn wire(network: &ProbedNetwork, key: u8, host: u64) -> Wire<'_> {
        let key = FenceKey([key; 16]);
        Wire {
            key,
            mac: probe_mac(key, HostId::new(host), &network.name),
            address: None,
            network,
        }
    }

    fn claim(servers: u8) -> Frame {
        Frame::Notice(
            NoticeKind::Claim,
            HostId::new(1),
            (0..servers)
                .map(|id| (ServerId::new([id; 16]), Epoch::new(7)))
                .collect(),
        )
    }

    #[test]
    fn a_notice_counts_only_with_the_clusters_key_and_a_beacon_only_in_its_network() {
        let lan = network("lan");
        let other = network("other");
        let beacon = Frame::Notice(NoticeKind::Beacon, HostId::new(2), vec![]);
        let decode_at = |frame: &Frame, at: Wire<'_>| {
            at.decode(&wire(&lan, 1, 2).encode(frame)[0]).map(|at| at.0)
        };
        let doubt = Frame::Doubt(HostId::new(2));
        let reply = |reaches_gateway| Frame::Reply {
            doubters: vec![HostId::new(1)],
            reaches_gateway,
        };
        for frame in [
            claim(24),
            beacon.clone(),
            doubt.clone(),
            reply(false),
            reply(true),
        ] {
            assert_eq!(decode_at(&frame, wire(&lan, 1, 1)), Some(frame.clone()));
            assert_eq!(decode_at(&frame, wire(&lan, 9, 1)), None);
        }
        for frame in [beacon, doubt, reply(true)] {
            assert_eq!(decode_at(&frame, wire(&other, 1, 1)), None);
        }
        assert_eq!(decode_at(&Frame::Loop, wire(&lan, 1, 2)), Some(Frame::Loop));
        assert_eq!(decode_at(&Frame::Loop, wire(&lan, 1, 1)), None);
        assert_eq!(
            Vec::from_iter(wire(&lan, 1, 2).encode(&claim(25)).iter().map(Vec::len)),
            [NOTICE_BYTES, 62]
        );
    }

    #[test]
    fn no_question_lays_claim_to_an_address() {
        let lan = network("lan");
        let sender = |address| {
            let question = Frame::WhoHas(lan.gateway, None);
            let frame = Wire {
                address,
                ..wire(&lan, 1, 2)
            }
            .encode(&question)
            .remove(0);
            Ipv4Addr::from(<[u8; 4]>::try_from(&frame[28..32]).unwrap())
        };
        let host_address = Ipv4Addr::new(192, 0, 2, 5);
        assert_eq!(sender(Some(host_address)), host_address);
        assert!(sender(None).is_link_local());
    }

    proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

        #[test]
        fn a_damaged_claim_names_nothing_new(at in 0..NOTICE_BYTES, byte: u8, length in 0..=NOTICE_BYTES) {
            let lan = network("lan");
            let mut bytes = wire(&lan, 1, 2).encode(&claim(24)).remove(0);
            bytes[at] = byte;
            if let Some((heard, _)) = wire(&lan, 1, 1).decode(&bytes[..length]) {
                prop_assert!((1..=24).any(|servers| heard == claim(servers)), "{heard:?}");
            }
        }
    }
}
