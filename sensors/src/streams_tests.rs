use proptest::prelude::*;

use super::*;

const PHONE: (IpAddr, u16) = (IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1)), 40_000);
const PBX: (IpAddr, u16) = (IpAddr::V4(std::net::Ipv4Addr::new(198, 51, 100, 10)), 5060);

fn streams() -> Streams {
    Streams::new(Key::new([7; 16]))
}

fn segment(sequence: u32, flags: u8, payload: &[u8]) -> Segment<'_> {
    Segment {
        source: PHONE.0,
        source_port: PHONE.1,
        destination: PBX.0,
        destination_port: PBX.1,
        sequence,
        acknowledged: 0,
        flags,
        payload,
        is_tunnelled: false,
    }
}

/// A segment from the server.
fn server_segment(sequence: u32, acknowledged: u32, flags: u8) -> Segment<'static> {
    Segment {
        source: PBX.0,
        source_port: PBX.1,
        destination: PHONE.0,
        destination_port: PHONE.1,
        acknowledged,
        ..segment(sequence, flags, b"")
    }
}

/// An opened connection, from the phone's SYN to its first acknowledgement. The phone's data begins
/// at 101, the server's at 5,001.
fn opening() -> [Segment<'static>; 3] {
    let last = Segment {
        acknowledged: 5_001,
        ..segment(101, ACK, b"")
    };
    [
        segment(100, SYN, b""),
        server_segment(5_000, 101, SYN | ACK),
        last,
    ]
}

fn total_buffered_bytes(streams: &Streams) -> usize {
    streams.settled_bytes + streams.unsettled_bytes
}

fn connections(streams: &Streams) -> usize {
    streams.settled.len() + streams.unsettled.len()
}

/// Recounts what the totals should be.
fn recount_buffered_bytes(streams: &mut Streams) -> (usize, usize) {
    let mut count = |is_settled: bool| {
        let table = if is_settled {
            &mut streams.settled
        } else {
            &mut streams.unsettled
        };
        let mut buffered_bytes = 0;
        for _ in 0..table.len() {
            let (ends, connection) = table.pop_oldest().unwrap();
            assert_eq!(connection.is_settled, is_settled);
            buffered_bytes += connection.buffered_bytes();
            table.insert(ends, connection);
        }
        buffered_bytes
    };
    (count(true), count(false))
}

fn message(number: usize, body: &str) -> Vec<u8> {
    let length = body.len();
    format!("REGISTER sip:pbx SIP/2.0\r\nCSeq: {number} REGISTER\r\nContent-Length: {length}\r\n\r\n{body}")
        .into_bytes()
}

/// The messages after these segments, in this order.
fn read_messages(streams: &mut Streams, segments: &[Segment<'_>]) -> Vec<Vec<u8>> {
    let mut messages = Vec::new();
    for segment in segments {
        streams.add(segment);
        while let Some(message) = streams.next_message(&segment.direction()) {
            messages.push(message.bytes);
        }
    }
    messages
}

fn sequence_after(sequence: u32, bytes: &[u8]) -> u32 {
    sequence.wrapping_add(u32::try_from(bytes.len()).unwrap())
}

/// Cuts a stream at these offsets.
fn split_into_segments<'a>(first: u32, bytes: &'a [u8], offsets: &[usize]) -> Vec<Segment<'a>> {
    let mut ends: Vec<usize> = offsets
        .iter()
        .map(|offset| offset % (bytes.len() + 1))
        .collect();
    ends.extend([0, bytes.len()]);
    ends.sort_unstable();
    let pieces = ends.windows(2).filter(|pair| pair[0] < pair[1]);
    pieces
        .map(|pair| {
            segment(
                sequence_after(first, &bytes[..pair[0]]),
                ACK,
                &bytes[pair[0]..pair[1]],
            )
        })
        .collect()
}

#[test]
fn several_messages_share_a_segment_and_one_takes_many() {
    let one = message(1, "");
    let two = message(2, "v=0\r\n");
    let three = message(3, "");
    let all = [&one[..], b"\r\n\r\n", &two, b"\r\n", &three].concat();
    let expected = vec![one, two, three];
    assert_eq!(
        read_messages(&mut streams(), &split_into_segments(1, &all, &[])),
        expected
    );
    let every_byte: Vec<usize> = (0..all.len()).collect();
    // The sequence numbers wrap around.
    assert_eq!(
        read_messages(
            &mut streams(),
            &split_into_segments(u32::MAX - 20, &all, &every_byte)
        ),
        expected
    );
}

#[test]
fn segments_in_any_order_and_twice_give_the_same() {
    let all = [message(1, "one"), message(2, ""), message(3, "three")].concat();
    let opening = segment(99, SYN, b"");
    let mut segments = split_into_segments(100, &all, &[30, 70, 90, 140]);
    segments.swap(1, 3);
    segments.push(segments[2]);
    segments.insert(1, segments[4]);
    let mut streams = streams();
    streams.add(&opening);
    assert_eq!(read_messages(&mut streams, &segments).concat(), all);
    assert_eq!(streams.lost(), 0);
}

#[test]
fn the_first_version_of_a_byte_counts() {
    let honest = message(1, "");
    let other = message(9, "");
    let mut streams = streams();
    let half = honest.len() / 2;
    let segments = [
        segment(100, ACK, &honest[..half]),
        segment(100, ACK, &other[..half]),
        segment(sequence_after(100, &honest[..10]), ACK, &honest[10..]),
    ];
    assert_eq!(read_messages(&mut streams, &segments), [honest]);
}

#[test]
fn a_stream_is_picked_up_where_a_message_begins() {
    let rest = b"half a header\r\nContent-Length: 7\r\n\r\nSIP/2.0";
    let request = message(1, "");
    let response = b"SIP/2.0 200 OK\r\nContent-Length: 0\r\n\r\n".to_vec();
    for whole in [request, response] {
        let bytes = [&rest[..], b"\r\n", &whole].concat();
        for offset in 0..bytes.len() {
            assert_eq!(
                read_messages(&mut streams(), &split_into_segments(5, &bytes, &[offset])),
                [&whole[..]],
                "{offset}"
            );
        }
    }
}

#[test]
fn after_a_gap_the_next_message_is_read() {
    let lost = message(1, "never seen whole\r\n");
    let next = message(2, "");
    let bytes = [&lost[..], &next].concat();
    let mut streams = streams();
    let begins = segment(100, ACK, &bytes[..20]);
    // From the middle of the first message on, byte by byte: more pieces than may wait for a
    // missing one.
    let offsets: Vec<usize> = (0..bytes.len()).collect();
    let after_gap: Vec<Segment<'_>> = split_into_segments(100, &bytes, &offsets).split_off(30);
    assert_eq!(
        read_messages(&mut streams, &[begins]),
        Vec::<Vec<u8>>::new()
    );
    assert_eq!(read_messages(&mut streams, &after_gap), [next]);
    assert_eq!(streams.lost(), 1);
}

#[test]
fn the_header_of_a_message_that_is_too_long_is_read_and_what_follows_it() {
    let body = "x".repeat(100_000);
    let long = message(1, &body);
    let next = message(2, "");
    let bytes = [&long[..], &next].concat();
    let offsets: Vec<usize> = (0..bytes.len()).step_by(1_400).collect();
    let mut streams = streams();
    let messages = read_messages(&mut streams, &split_into_segments(1, &bytes, &offsets));
    assert_eq!(messages, [long[..long.len() - body.len()].to_vec(), next]);
    let endless = vec![b'a'; 200_000];
    let offsets: Vec<usize> = (0..endless.len()).step_by(1_400).collect();
    let begin = sequence_after(1, &bytes);
    assert_eq!(
        read_messages(
            &mut streams,
            &split_into_segments(begin, &endless, &offsets)
        ),
        Vec::<Vec<u8>>::new()
    );
    assert!(
        total_buffered_bytes(&streams) <= 70_000,
        "{}",
        total_buffered_bytes(&streams)
    );
}

#[test]
fn acknowledging_a_syn_or_being_acknowledged_proves_the_sender() {
    let register = message(1, "");
    let is_proven = |segments: &[Segment<'_>]| {
        let mut streams = streams();
        let mut found = None;
        for segment in segments {
            streams.add(segment);
            found = streams
                .next_message(&segment.direction())
                .map(|message| message.is_proven)
                .or(found);
        }
        found.expect("a message")
    };
    let data = Segment {
        acknowledged: 5_001,
        ..segment(101, ACK, &register)
    };
    let opening = [
        segment(100, SYN, b""),
        server_segment(5_000, 101, SYN | ACK),
    ];
    assert!(is_proven(&[opening[0], opening[1], data]));
    // In a tunnel, both sides can be forged.
    assert!(!is_proven(&[opening[0], opening[1], data].map(|segment| {
        Segment {
            is_tunnelled: true,
            ..segment
        }
    })));
    // A sender that did not receive the victim's SYN cannot know its number.
    assert!(!is_proven(&[
        opening[0],
        opening[1],
        Segment {
            acknowledged: 77,
            ..data
        }
    ]));
    assert!(!is_proven(&[data]));
    // From the middle of a connection, the first message is unproven and the second is proven.
    let second = segment(sequence_after(101, &register), ACK, &register);
    assert!(is_proven(&[
        data,
        server_segment(9, sequence_after(101, &register), ACK),
        second
    ]));
    // A reset also acknowledges forged data.
    assert!(!is_proven(&[
        data,
        server_segment(0, sequence_after(101, &register), RST | ACK),
        second
    ]));
}

#[test]
fn a_connection_ends_and_another_begins_on_its_ports() {
    let register = message(1, "");
    let mut streams = streams();
    let first = [segment(1, SYN, b""), segment(2, ACK | FIN, &register)];
    assert_eq!(read_messages(&mut streams, &first), [&register[..]]);
    assert_eq!(
        (connections(&streams), total_buffered_bytes(&streams)),
        (0, 0)
    );
    let second = [
        segment(70_000, SYN, b""),
        segment(70_001, ACK, &register[..10]),
    ];
    assert_eq!(read_messages(&mut streams, &second), Vec::<Vec<u8>>::new());
    streams.add(&segment(70_000, RST, b""));
    assert_eq!(connections(&streams), 1, "not its number");
    streams.add(&segment(70_011, RST, b""));
    assert_eq!(
        (connections(&streams), total_buffered_bytes(&streams)),
        (0, 0)
    );
}

#[test]
fn memory_is_bounded() {
    let mut streams = streams();
    let half = &message(1, &"y".repeat(2_000))[..1_400];
    for number in 0..40_000_u32 {
        let source = IpAddr::from(number.to_be_bytes());
        streams.add(&Segment {
            source,
            ..segment(1, ACK, half)
        });
    }
    assert!(
        streams.unsettled_bytes <= MAX_UNSETTLED_BYTES && streams.unsettled.len() <= MAX_UNSETTLED
    );
    assert!(streams.lost() > 0);
    for number in 0..100_000_u32 {
        streams.add(&Segment {
            source: IpAddr::from(number.to_be_bytes()),
            ..segment(1, SYN, b"")
        });
    }
    assert_eq!(streams.half_open.len(), MAX_HALF_OPEN);
}

#[test]
fn a_flood_from_false_addresses_pushes_no_honest_connection_out() {
    let first = message(1, "one");
    let second = message(2, "two");
    let mut streams = streams();
    for segment in opening() {
        streams.add(&segment);
    }
    let data = |sequence, payload| Segment {
        acknowledged: 5_001,
        ..segment(sequence, ACK, payload)
    };
    assert_eq!(
        read_messages(&mut streams, &[data(101, &first[..20])]),
        Vec::<Vec<u8>>::new()
    );
    for number in 0..100_000_u32 {
        let source = IpAddr::from(number.to_be_bytes());
        streams.add(&Segment {
            source,
            ..segment(number, SYN, b"")
        });
        streams.add(&Segment {
            source,
            ..segment(number, ACK, &second[..30])
        });
    }
    let rest = [
        data(sequence_after(101, &first[..20]), &first[20..]),
        data(sequence_after(101, &first), &second),
    ];
    assert_eq!(read_messages(&mut streams, &rest), [first, second]);
    // A new connection succeeds during the flood, since the answer arrives within some thousand
    // SYNs.
    let other = |segment| Segment {
        source_port: 1,
        ..segment
    };
    let [syn, answered, last] = opening();
    streams.add(&other(syn));
    for number in 0..20_000_u32 {
        streams.add(&Segment {
            source: IpAddr::from(number.to_be_bytes()),
            ..segment(number, SYN, b"")
        });
    }
    streams.add(&Segment {
        destination_port: 1,
        ..answered
    });
    streams.add(&other(last));
    assert_eq!(streams.settled.len(), 2);
}

/// Opens a connection from this source and port.
fn open(streams: &mut Streams, source: IpAddr, port: u16) {
    let [syn, answered, last] = opening();
    streams.add(&Segment {
        source,
        source_port: port,
        ..syn
    });
    streams.add(&Segment {
        destination: source,
        destination_port: port,
        ..answered
    });
    streams.add(&Segment {
        source,
        source_port: port,
        ..last
    });
}

#[test]
fn each_source_has_a_limited_share() {
    let mut streams = streams();
    for port in 0..2_000 {
        open(&mut streams, PHONE.0, port);
    }
    assert_eq!(
        (streams.settled.len(), streams.unsettled.len()),
        (1_024, 976)
    );
    open(&mut streams, IpAddr::from([203, 0, 113, 1]), 5);
    assert_eq!(streams.settled.len(), 1_025);
    // Unsettled connections are also read and proven.
    let register = message(1, "");
    let last = Segment {
        source_port: 1_999,
        acknowledged: 5_001,
        ..segment(101, ACK, &register)
    };
    streams.add(&last);
    assert!(streams.next_message(&last.direction()).unwrap().is_proven);
    let v6 =
        |host: u16| "2001:db8::".parse::<Ipv6Addr>().unwrap() | Ipv6Addr::from(u128::from(host));
    for host in 0..2_000 {
        open(&mut streams, v6(host).into(), 9);
    }
    assert_eq!(streams.settled.len(), 1_025 + 1_024, "a /64 is one source");
}

#[test]
fn the_bytes_of_a_source_are_bounded() {
    let mut streams = streams();
    let half = &message(1, &"y".repeat(60_000))[..50_000];
    for port in 0..100 {
        open(&mut streams, PHONE.0, port);
        let data = Segment {
            source_port: port,
            acknowledged: 5_001,
            ..segment(101, ACK, half)
        };
        assert_eq!(read_messages(&mut streams, &[data]), Vec::<Vec<u8>>::new());
        assert!(streams.settled_bytes <= MAX_BYTES_OF_A_SOURCE);
    }
    assert_eq!(streams.lost(), 90);
    assert_eq!(streams.shares[&PHONE.0].bytes, streams.settled_bytes);
    // The number of segments that wait for a missing one is bounded for each stream.
    let mut early = super::tests::streams();
    open(&mut early, PHONE.0, 1);
    for number in 0..40 {
        let data = segment(102 + number * 50_010, ACK, half);
        read_messages(
            &mut early,
            &[Segment {
                source_port: 1,
                acknowledged: 5_001,
                ..data
            }],
        );
        assert!(
            total_buffered_bytes(&early) <= 3 * 65_535,
            "{}",
            total_buffered_bytes(&early)
        );
    }
}

#[test]
fn segments_with_wrong_numbers_are_ignored_in_a_proven_connection() {
    let honest = message(1, "honest");
    let forged = message(2, "forged");
    let mut streams = streams();
    for segment in opening() {
        streams.add(&segment);
    }
    let data = |sequence, payload| Segment {
        acknowledged: 5_001,
        ..segment(sequence, ACK, payload)
    };
    let cut = honest.len() / 2;
    let segments = [
        data(101, &honest[..cut]),
        data(0x8000_0000, &forged),
        Segment {
            flags: SYN,
            ..data(0x9000_0000, b"")
        },
        Segment {
            flags: SYN,
            ..data(0x9000_0000, &forged)
        },
        Segment {
            flags: FIN | ACK,
            ..data(0x9000_0000, b"")
        },
        data(sequence_after(101, &honest[..cut]), &honest[cut..]),
    ];
    assert_eq!(read_messages(&mut streams, &segments), [&honest[..]]);
    // The server acknowledges far more than was captured: the capture lost it and continues.
    let far = 101 + (1 << 21);
    let next = message(3, "");
    let late = [
        server_segment(5_001, 150, ACK),
        server_segment(5_001, far, ACK),
        data(far, &next),
    ];
    assert_eq!(read_messages(&mut streams, &late), [next]);
}

#[test]
fn a_new_connection_on_the_same_ports_takes_the_old_ones_place_once_it_is_answered() {
    let register = message(1, "");
    let mut streams = streams();
    for segment in opening() {
        streams.add(&segment);
    }
    let syn = segment(0x9000_0000, SYN, b"");
    let answered = server_segment(77, 0x9000_0001, SYN | ACK);
    let data = Segment {
        acknowledged: 78,
        ..segment(0x9000_0001, ACK, &register)
    };
    assert_eq!(
        read_messages(&mut streams, &[syn, answered, data]),
        [register]
    );
    assert_eq!(connections(&streams), 1);
    assert_eq!(streams.shares[&PHONE.0].connections, 1);
}

#[test]
fn an_early_fin_waits_for_the_missing_bytes() {
    let register = message(1, "");
    let (one, two) = register.split_at(20);
    let mut streams = streams();
    for segment in opening() {
        streams.add(&segment);
    }
    let data = |sequence, flags, payload| Segment {
        acknowledged: 5_001,
        ..segment(sequence, flags, payload)
    };
    let segments = [
        data(sequence_after(101, one), ACK | FIN, two),
        data(101, ACK, one),
    ];
    assert_eq!(read_messages(&mut streams, &segments), [&register[..]]);
    assert_eq!(connections(&streams), 1, "the other end may still speak");
    assert_eq!(
        read_messages(&mut streams, &[server_segment(5_001, 200, FIN | ACK)]),
        Vec::<Vec<u8>>::new()
    );
    assert_eq!((connections(&streams), streams.shares.len()), (0, 0));
}

proptest! {
    /// Cuts, repeats and small swaps change nothing, and the bytes are counted correctly.
    #[test]
    fn random_splits_give_the_same_messages(
        bodies in proptest::collection::vec("[a-z]{0,40}", 1..6),
        offsets in proptest::collection::vec(0_usize..2_000, 0..20),
        swaps in proptest::collection::vec(any::<proptest::sample::Index>(), 0..6),
        first in any::<u32>(),
    ) {
        let messages: Vec<Vec<u8>> = bodies.iter().enumerate().map(|(number, body)| message(number, body)).collect();
        let all = messages.concat();
        let mut segments = split_into_segments(first, &all, &offsets);
        for swap in swaps {
            let index = swap.index(segments.len());
            segments.push(segments[index]);
            if index + 1 < segments.len() {
                segments.swap(index, index + 1);
            }
        }
        let mut streams = streams();
        streams.add(&segment(first.wrapping_sub(1), SYN, b""));
        prop_assert_eq!(read_messages(&mut streams, &segments), messages);
        let counted = recount_buffered_bytes(&mut streams);
        prop_assert_eq!((streams.settled_bytes, streams.unsettled_bytes), counted);
    }

    /// No input causes a panic or wrong totals.
    #[test]
    fn no_segments_confuse_the_books(
        segments in proptest::collection::vec(
            (any::<bool>(), 0_u32..3_000, any::<u8>(), proptest::sample::select(vec![0_usize, 1, 7, 60, 400])),
            0..120,
        ),
    ) {
        let text = [message(1, "abc"), b"\x16\x03\x01junk\r\n\r\n".to_vec(), message(2, "")].concat().repeat(40);
        let mut streams = streams();
        for (is_back, sequence, flags, length) in segments {
            let at = sequence as usize;
            let payload = text.get(at..at + length).unwrap_or_default();
            let to_server = segment(sequence, flags, payload);
            let segment = if is_back { Segment { payload, ..server_segment(sequence, sequence, flags) } } else { to_server };
            streams.add(&segment);
            while streams.next_message(&segment.direction()).is_some() {}
            let counted = recount_buffered_bytes(&mut streams);
            prop_assert_eq!((streams.settled_bytes, streams.unsettled_bytes), counted);
            let shares = streams.shares.values().map(|share| share.bytes).sum::<usize>();
            prop_assert_eq!(shares, streams.settled_bytes);
        }
    }
}
