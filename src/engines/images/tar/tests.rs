//! Tests the reader on archives that are truncated or damaged at random.

use std::io::{self, Read};

use ::tar::{Builder, EntryType, Header};
use proptest::prelude::*;

use super::{BLOCK_BYTES, EndProof, Kind, Reader};

/// An archive with a long name, a link, and a sparse file in each of two PAX forms.
fn sample() -> Vec<u8> {
    let mut builder = Builder::new(Vec::new());
    let mut add = |path: &str, records: &[(&str, &str)], data: &[u8]| {
        builder
            .append_pax_extensions(records.iter().map(|(key, value)| (*key, value.as_bytes())))
            .unwrap();
        builder
            .append_data(&mut header(EntryType::Regular, data.len()), path, data)
            .unwrap();
    };
    add(
        &"long/name".repeat(20),
        &[("SCHILY.xattr.user.note", "two\nlines"), ("uid", "70000")],
        b"text",
    );
    add(
        "listed",
        &[
            ("GNU.sparse.size", "9000"),
            ("GNU.sparse.map", "0,2,8000,3"),
        ],
        b"12345",
    );
    let mut map_and_data = b"2\n0\n2\n8000\n3\n".to_vec();
    map_and_data.resize(BLOCK_BYTES as usize, 0);
    map_and_data.extend(b"12345");
    add("inline", &[("GNU.sparse.realsize", "9000")], &map_and_data);
    builder
        .append_link(&mut header(EntryType::Symlink, 0), "link", "listed")
        .unwrap();
    builder.into_inner().unwrap()
}

fn header(kind: EntryType, size: usize) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_size(size as u64);
    header.set_mode(0o644);
    header.set_uid(0);
    header.set_gid(0);
    header
}

/// Reads all entries, checks that each file's extents fit its size and its data, and counts them.
fn count_entries(archive: &[u8]) -> io::Result<usize> {
    let mut reader = Reader::new(archive, EndProof::Marked);
    let mut count = 0;
    while let Some(entry) = reader.next_entry()? {
        let length = reader.read_to_end(&mut Vec::new())? as u64;
        if let Kind::File { size, extents } = entry.kind {
            assert_eq!(
                extents.iter().map(|extent| extent.length).sum::<u64>(),
                length
            );
            assert!(
                extents
                    .iter()
                    .all(|extent| extent.offset + extent.length <= size)
            );
        }
        count += 1;
    }
    Ok(count)
}

#[test]
fn an_archive_that_is_cut_anywhere_before_its_end_mark_is_refused() {
    let archive = sample();
    assert_eq!(count_entries(&archive).unwrap(), 4);
    for length in 0..archive.len() - BLOCK_BYTES as usize {
        assert!(
            count_entries(&archive[..length]).is_err(),
            "cut after {length} bytes"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn a_damaged_archive_is_refused_or_gives_files_that_fit_their_sizes(
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..8),
    ) {
        let mut archive = sample();
        let used: Vec<_> = (0..archive.len()).filter(|index| archive[*index] != 0).collect();
        for (index, value) in changes {
            // Half of the changes are digits, which get past the parsers of numbers.
            archive[*index.get(&used)] = if value < 128 { b'0' + value % 10 } else { value };
        }
        // With right checksums, the damage in a header gets past the first check.
        for block in archive.as_chunks_mut::<512>().0.iter_mut().filter(|block| block[257..262] == *b"ustar") {
            let mut header = Header::from_byte_slice(block).clone();
            header.set_cksum();
            *block = *header.as_bytes();
        }
        if let Ok(count) = count_entries(&archive) {
            prop_assert!(count <= archive.len() / BLOCK_BYTES as usize);
        }
    }
}
