use proptest::prelude::*;

use super::*;

const NOW: Timestamp = Timestamp::from_seconds(1_000);

fn fragments() -> Fragments {
    Fragments::new(Key::new([7; 16]))
}

fn piece(identification: u32, offset: usize, is_last: bool, bytes: &[u8]) -> Fragment<'_> {
    let source = IpAddr::from([192, 0, 2, 1]);
    let destination = IpAddr::from([192, 0, 2, 2]);
    Fragment {
        source,
        destination,
        protocol: 17,
        identification,
        offset,
        is_last,
        bytes,
        tunnel: None,
    }
}

/// The incomplete packets, as their senders count them.
fn incomplete_count(fragments: &Fragments) -> usize {
    fragments
        .senders
        .values()
        .map(|sender| sender.packets.len())
        .sum()
}

/// Cuts bytes into fragments of this size.
fn split_into_fragments(bytes: &[u8], size: usize) -> Vec<Fragment<'_>> {
    let count = bytes.len().div_ceil(size);
    let chunks = bytes.chunks(size).enumerate();
    chunks
        .map(|(number, chunk)| piece(1, number * size, number + 1 == count, chunk))
        .collect()
}

#[test]
fn a_packet_may_come_in_the_smallest_pieces() {
    let bytes = vec![7; 9_000];
    let mut fragments = fragments();
    let whole = split_into_fragments(&bytes, 8)
        .iter()
        .find_map(|piece| fragments.add(piece, NOW));
    assert_eq!(whole.map(|whole| whole.bytes).as_ref(), Some(&bytes));
}

#[test]
fn pieces_make_the_packet_in_any_order_and_however_often_they_come() {
    let bytes: Vec<u8> = (0..=255).cycle().take(5_000).collect();
    let pieces = split_into_fragments(&bytes, 1_480);
    for order in [[0, 1, 2, 3], [3, 2, 1, 0], [2, 0, 3, 1]] {
        let mut fragments = fragments();
        let twice = order.iter().flat_map(|index| [index, index]);
        let wholes: Vec<ReassembledPacket> = twice
            .filter_map(|index| fragments.add(&pieces[*index], NOW))
            .collect();
        assert_eq!(wholes.len(), 1, "{order:?}");
        assert_eq!((&wholes[0].bytes, wholes[0].protocol), (&bytes, 17));
        // The last fragment came again, and starts a packet that never completes.
        assert_eq!(fragments.incomplete.len(), 1);
        fragments.add(&piece(9, 0, false, &[0; 8]), NOW.after(TIMEOUT));
        assert_eq!((fragments.incomplete.len(), fragments.bytes), (1, 8));
    }
}

#[test]
fn packets_of_the_same_moment_do_not_mix() {
    let one = [1_u8; 16];
    let two = [2_u8; 16];
    let mut fragments = fragments();
    assert_eq!(fragments.add(&piece(1, 0, false, &one[..8]), NOW), None);
    assert_eq!(fragments.add(&piece(2, 0, false, &two[..8]), NOW), None);
    let other = Fragment {
        destination: IpAddr::from([192, 0, 2, 3]),
        ..piece(1, 8, true, &two[..8])
    };
    assert_eq!(fragments.add(&other, NOW), None);
    assert_eq!(
        fragments
            .add(&piece(1, 8, true, &one[8..]), NOW)
            .unwrap()
            .bytes,
        one
    );
    assert_eq!(
        fragments
            .add(&piece(2, 8, true, &two[8..]), NOW)
            .unwrap()
            .bytes,
        two
    );
    assert_eq!(incomplete_count(&fragments), 1);
}

#[test]
fn a_forged_piece_in_a_tunnel_spoils_nothing_outside_it() {
    let one = [1_u8; 16];
    let two = [2_u8; 16];
    let ends = (IpAddr::from([203, 0, 113, 7]), IpAddr::from([192, 0, 2, 2]));
    let tunnel = Tunnel::nested_in(None, ends);
    let mut fragments = fragments();
    assert_eq!(fragments.add(&piece(1, 0, false, &one[..8]), NOW), None);
    assert_eq!(
        fragments.add(
            &Fragment {
                tunnel,
                ..piece(1, 0, false, &two[..8])
            },
            NOW
        ),
        None
    );
    let plain = fragments.add(&piece(1, 8, true, &one[8..]), NOW).unwrap();
    assert_eq!((&plain.bytes[..], plain.tunnel), (&one[..], None));
    let tunnelled = fragments
        .add(
            &Fragment {
                tunnel,
                ..piece(1, 8, true, &two[8..])
            },
            NOW,
        )
        .unwrap();
    assert_eq!((&tunnelled.bytes[..], tunnelled.tunnel), (&two[..], tunnel));
}

#[test]
fn a_contradicted_packet_is_discarded_and_can_start_again() {
    let a = [1_u8; 16];
    let b = [2_u8; 16];
    let spoilers = [
        ("overlaps in part", piece(1, 8, false, &b)),
        ("is empty", piece(1, 16, false, &b[..7])),
        ("ends before what has come", piece(1, 0, true, &b[..8])),
        ("is longer than a packet", piece(1, 65_528, true, &b)),
    ];
    for (why, spoiler) in spoilers {
        let mut fragments = fragments();
        for fragment in [piece(1, 0, false, &b), spoiler, piece(1, 16, true, &a[..5])] {
            assert_eq!(fragments.add(&fragment, NOW), None, "{why}");
        }
        assert_eq!(
            fragments.add(&piece(1, 0, false, &a), NOW).unwrap().bytes,
            [1; 21],
            "{why}"
        );
    }
    let mut two_ends = fragments();
    two_ends.add(&piece(1, 16, true, &a[..5]), NOW);
    two_ends.add(&piece(1, 24, true, &a[..5]), NOW);
    assert_eq!(
        two_ends.add(&piece(1, 0, false, &a), NOW),
        None,
        "two last pieces"
    );
}

#[test]
fn of_two_fragments_for_the_same_bytes_the_first_counts() {
    let a = [1_u8; 20];
    let b = [2_u8; 16];
    let mut fragments = fragments();
    // The four bytes beyond whole units are cut off.
    for fragment in [
        piece(1, 0, false, &a),
        piece(1, 0, false, &b),
        piece(1, 8, false, &b[..8]),
    ] {
        assert_eq!(fragments.add(&fragment, NOW), None);
    }
    assert_eq!(
        fragments
            .add(&piece(1, 16, true, &a[..5]), NOW)
            .unwrap()
            .bytes,
        [1; 21]
    );
}

#[test]
fn a_sender_hides_no_packet_behind_his_incomplete_ones() {
    for (between, is_whole) in [(MAX_DISTANCE - 1, true), (MAX_DISTANCE, false)] {
        let mut fragments = fragments();
        let before = 100..300;
        let after = 300..300 + between;
        for identification in before.chain([1]).chain(after) {
            fragments.add(&piece(identification, 0, false, &[0; 8]), NOW);
        }
        assert_eq!(
            fragments.add(&piece(1, 8, true, &[0; 8]), NOW).is_some(),
            is_whole
        );
    }
}

#[test]
fn incomplete_packets_are_dropped() {
    let mut fragments = fragments();
    let from = |source: u32, identification| Fragment {
        source: IpAddr::from(source.to_be_bytes()),
        ..piece(identification, 0, false, &[0; 8])
    };
    for identification in 0..2 * MAX_DISTANCE {
        fragments.add(&from(1, identification), NOW);
    }
    assert_eq!(
        (fragments.incomplete.len(), fragments.lost()),
        (64, 64),
        "one source has its share"
    );
    for source in 2..5_000 {
        fragments.add(&from(source, 1), NOW);
    }
    assert_eq!(
        (fragments.incomplete.len(), fragments.senders.len()),
        (MAX_INCOMPLETE, MAX_INCOMPLETE)
    );
    fragments.add(&from(9, 9), NOW.after(TIMEOUT));
    assert_eq!(
        (
            fragments.incomplete.len(),
            fragments.senders.len(),
            fragments.bytes
        ),
        (1, 1, 8)
    );
}

#[test]
fn bytes_are_bounded() {
    let mut fragments = fragments();
    let large = vec![0; 60_000];
    for source in 0..1_000_u32 {
        let source = IpAddr::from(source.to_be_bytes());
        fragments.add(
            &Fragment {
                source,
                ..piece(1, 0, false, &large)
            },
            NOW,
        );
        assert!(fragments.bytes <= MAX_BYTES + large.len());
        let expected_bytes = fragments.incomplete.len() * large.len();
        assert_eq!(fragments.bytes, expected_bytes);
    }
}

proptest! {
    /// For any fragments, bytes and sources are counted correctly, and a complete packet has its
    /// full length.
    #[test]
    fn no_pieces_confuse_the_books(
        pieces in proptest::collection::vec((0_u32..4, 0_usize..9, 0_usize..26, any::<bool>(), 0_u64..40), 0..200),
    ) {
        let mut fragments = fragments();
        let mut now = NOW;
        for (identification, offset_units, length, is_last, wait) in pieces {
            now = now.after(Duration::from_secs(wait / 30));
            let bytes = vec![u8::try_from(offset_units).unwrap_or(0); length];
            if let Some(whole) = fragments.add(&piece(identification, offset_units * FRAGMENT_UNIT, is_last, &bytes), now) {
                prop_assert!(whole.bytes.len() <= 9 * FRAGMENT_UNIT + 26);
            }
            let mut buffered_bytes = 0;
            for _ in 0..fragments.incomplete.len() {
                let Some((name, partial)) = fragments.incomplete.pop_oldest() else { break };
                buffered_bytes += partial.bytes.len();
                fragments.incomplete.insert(name, partial);
            }
            prop_assert_eq!(fragments.bytes, buffered_bytes);
            prop_assert_eq!(incomplete_count(&fragments), fragments.incomplete.len());
        }
    }
}
