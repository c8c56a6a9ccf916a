//! Writes small databases for the demo, tests and the fuzzer.

use std::net::Ipv6Addr;

use ipnet::{IpNet, Ipv6Net};
use log_format::time::Timestamp;

/// Bits before an IPv4 address in an IPv6 tree.
const V4_PREFIX_BITS: u8 = 96;
/// Separates the tree from the data.
const SEPARATOR: [u8; 16] = [0; 16];

/// The target of a record in the tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Record {
    Nothing,
    Node(u32),
    /// An offset in the data.
    Data(u32),
}

/// A database with a country for each network. If several networks contain an address, the last one
/// counts. An IPv6 network must not contain IPv4 addresses.
pub fn database(networks: &[(IpNet, &str)], built_at: Timestamp) -> Vec<u8> {
    let mut nodes = vec![[Record::Nothing; 2]];
    let mut data = Vec::new();
    for (network, country) in networks {
        let index = to_u32(data.len());
        data.extend(encode_map(&[("country_code", encode_text(country))]));
        insert_network(&mut nodes, network, Record::Data(index));
    }
    let count = to_u32(nodes.len());
    let record = |record: &Record| match record {
        Record::Nothing => count,
        Record::Node(node) => *node,
        Record::Data(index) => count + to_u32(SEPARATOR.len()) + index,
    };
    let tree = nodes
        .iter()
        .flatten()
        .flat_map(|target| record(target).to_be_bytes());
    let metadata = encode_map(&[
        ("node_count", [&[0xc4][..], &count.to_be_bytes()].concat()),
        ("record_size", vec![0xa1, 32]),
        ("ip_version", vec![0xa1, 6]),
        ("database_type", encode_text("country")),
        ("languages", vec![0x00, 0x04]),
        ("binary_format_major_version", vec![0xa1, 2]),
        ("binary_format_minor_version", vec![0xa0]),
        (
            "build_epoch",
            [
                &[0x08, 0x02][..],
                &built_at.since(Timestamp::ZERO).as_secs().to_be_bytes(),
            ]
            .concat(),
        ),
        ("description", vec![0xe0]),
    ]);
    tree.chain(SEPARATOR)
        .chain(data)
        .chain(*b"\xab\xcd\xefMaxMind.com")
        .chain(metadata)
        .collect()
}

/// Adds a network to the tree.
fn insert_network(nodes: &mut Vec<[Record; 2]>, network: &IpNet, data: Record) {
    let network = match network {
        IpNet::V6(network) => *network,
        IpNet::V4(v4) => {
            let address = Ipv6Addr::from_bits(v4.network().to_bits().into());
            Ipv6Net::new(address, V4_PREFIX_BITS + v4.prefix_len()).unwrap_or_default()
        }
    };
    let mut node = 0;
    for depth in 0..network.prefix_len() {
        let bit = usize::from(network.network().to_bits() >> (127 - depth) & 1 == 1);
        let next = to_u32(nodes.len());
        let is_last = depth + 1 == network.prefix_len();
        let Some(record) = nodes.get_mut(node).and_then(|node| node.get_mut(bit)) else {
            return;
        };
        let before = *record;
        node = match before {
            _ if is_last => {
                *record = data;
                return;
            }
            Record::Node(node) => to_index(node),
            // The rest of the wider network keeps its data.
            Record::Nothing | Record::Data(_) => {
                *record = Record::Node(next);
                nodes.push([before; 2]);
                to_index(next)
            }
        };
    }
}

fn to_u32(length: usize) -> u32 {
    u32::try_from(length).unwrap_or(u32::MAX)
}

fn to_index(number: u32) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

/// The first byte of a value: its type, and a length below 29.
fn control_byte(kind: u8, length: usize) -> u8 {
    kind | u8::try_from(length).unwrap_or_default()
}

fn encode_text(text: &str) -> Vec<u8> {
    [&[control_byte(0x40, text.len())], text.as_bytes()].concat()
}

fn encode_map(pairs: &[(&str, Vec<u8>)]) -> Vec<u8> {
    let written = pairs
        .iter()
        .flat_map(|(name, value)| [encode_text(name), value.clone()].concat());
    std::iter::once(control_byte(0xe0, pairs.len()))
        .chain(written)
        .collect()
}
