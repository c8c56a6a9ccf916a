//! RUSTSEC-2024-0437: protobuf 2 may recurse without limit on crafted input, and version 2 gets no
//! fix. This program parses peers' frames and raft's messages with it. These must return an error,
//! even on a small stack. `deny.toml` ignores the advisory because of these tests.

use protobuf::Message;
use protobuf::well_known_types::{Struct, Value};
use raft::eraftpb;

/// Deep enough to overflow any stack at a few bytes for each level.
const DEPTH: usize = 1_000_000;
const SMALL_STACK: usize = 64 << 10;

#[test]
fn deeply_nested_unknown_groups_are_an_error() {
    // Field 100 as the start of a group, then field 3, which the messages know with another wire
    // type.
    for tag in [&[0xa3, 0x06][..], &[0x1b]] {
        let bytes: Vec<u8> = tag
            .iter()
            .copied()
            .cycle()
            .take(tag.len() * DEPTH)
            .collect();
        assert!(fails_to_parse::<eraftpb::Message>(&bytes));
        assert!(fails_to_parse::<eraftpb::ConfChangeV2>(&bytes));
        assert!(fails_to_parse::<Struct>(&bytes));
    }
}

#[test]
fn deeply_nested_known_messages_are_an_error() {
    let mut bytes = Vec::new();
    // Builds a value that holds a list with one value, and so on. These are the only recursive
    // messages in the library.
    for _ in 0..2_000 {
        bytes = length_delimited_field(0x32, &length_delimited_field(0x0a, &bytes));
    }
    assert!(fails_on_stack::<Value>(&bytes, 2 << 20));
}

#[test]
fn flat_messages_are_still_read() {
    let message = eraftpb::Message {
        term: 7,
        ..eraftpb::Message::default()
    };
    let bytes = message.write_to_bytes().unwrap_or_default();
    assert!(!fails_to_parse::<eraftpb::Message>(&bytes));
    assert!(!fails_on_stack::<Value>(
        &length_delimited_field(0x32, &length_delimited_field(0x0a, &[])),
        SMALL_STACK
    ));
}

fn fails_to_parse<M: Message>(bytes: &[u8]) -> bool {
    fails_on_stack::<M>(bytes, SMALL_STACK)
}

fn fails_on_stack<M: Message>(bytes: &[u8], stack_size: usize) -> bool {
    let bytes = bytes.to_vec();
    let thread = std::thread::Builder::new().stack_size(stack_size);
    let parse = move || M::parse_from_bytes(&bytes).is_err();
    // A stack overflow is not returned as an error: it ends the test run.
    thread
        .spawn(parse)
        .is_ok_and(|thread| thread.join().is_ok_and(|failed| failed))
}

fn length_delimited_field(tag: u8, contents: &[u8]) -> Vec<u8> {
    let mut bytes = vec![tag];
    let mut length = contents.len();
    while length >= 128 {
        bytes.push(u8::try_from(length & 127).unwrap_or_default() | 128);
        length >>= 7;
    }
    bytes.push(u8::try_from(length).unwrap_or_default());
    bytes.extend(contents);
    bytes
}
