#![expect(
    clippy::disallowed_methods,
    reason = "a test is a shell: it writes capture files"
)]

use proptest::prelude::*;

use super::*;

const MICROSECOND_MAGIC: u32 = 0xa1b2_c3d4;
const NANOSECOND_MAGIC: u32 = 0xa1b2_3c4d;

#[test]
fn ordinary_records_are_read_without_libpcap() {
    for magic in [MICROSECOND_MAGIC, NANOSECOND_MAGIC] {
        // Several blocks, whose borders cut records.
        let records: Vec<[u32; 3]> = (0..700)
            .map(|number| [number, number * 1_000, number * 3])
            .collect();
        assert_eq!(
            compare_with_libpcap("ordinary", &capture_bytes(magic, 65_535, &records)),
            (700, 0)
        );
    }
}

#[test]
fn libpcap_goes_on_at_an_odd_record() {
    for odd in [[1 << 31, 0, 60], [1, 1_000_000, 60], [1, 0, 200_000]] {
        assert_eq!(
            compare_with_libpcap(
                "odd",
                &capture_bytes(MICROSECOND_MAGIC, 262_144, &[[1, 0, 60], odd, [2, 0, 60]])
            ),
            (3, 3)
        );
    }
}

proptest! {
    #[test]
    fn any_file_gives_the_frames_and_the_error_of_libpcap(
        magic in proptest::sample::select(vec![MICROSECOND_MAGIC, NANOSECOND_MAGIC]),
        snap_length in proptest::sample::select(vec![0, 90, 65_535, u32::MAX]),
        records in proptest::collection::vec([0..9_u32, 0..1_100_000_u32, 0..100_u32], 0..8),
        cut in 0..40_usize,
    ) {
        let bytes = capture_bytes(magic, snap_length, &records);
        compare_with_libpcap("any", &bytes[..bytes.len().saturating_sub(cut).max(24)]);
    }
}

/// Compares with libpcap alone. Returns the number of frames, and how many libpcap had to read.
fn compare_with_libpcap(name: &str, bytes: &[u8]) -> (u64, u64) {
    let path = std::env::temp_dir().join(format!("palisade-records-{name}-{}", std::process::id()));
    std::fs::write(&path, bytes).unwrap();
    let with_fast_reader = PcapFile::open(&path);
    let libpcap_only = PcapFile::open(&path);
    std::fs::remove_file(&path).unwrap();
    let mut with_fast_reader = with_fast_reader.unwrap();
    let mut libpcap_only = PcapFile {
        records: None,
        ..libpcap_only.unwrap()
    };
    loop {
        match (with_fast_reader.next(), libpcap_only.next()) {
            (Some(Ok(frame)), Some(Ok(expected))) => assert_eq!(frame, expected),
            (end, expected) => {
                assert_eq!(format!("{end:?}"), format!("{expected:?}"));
                return (
                    with_fast_reader.frame_count,
                    with_fast_reader.read_by_libpcap,
                );
            }
        }
    }
}

/// An Ethernet capture. Each record is its seconds, its fraction of a second and its length.
fn capture_bytes(magic: u32, snap_length: u32, records: &[[u32; 3]]) -> Vec<u8> {
    let mut bytes = magic.to_ne_bytes().to_vec();
    bytes.extend([2_u16, 4].into_iter().flat_map(u16::to_ne_bytes));
    bytes.extend(
        [0, 0, snap_length, 1]
            .into_iter()
            .flat_map(u32::to_ne_bytes),
    );
    for [seconds, fraction, length] in records.iter().copied() {
        bytes.extend(
            [seconds, fraction, length, length + 4]
                .into_iter()
                .flat_map(u32::to_ne_bytes),
        );
        bytes.extend((0..length).map(|offset| (offset + seconds) as u8));
    }
    bytes
}
