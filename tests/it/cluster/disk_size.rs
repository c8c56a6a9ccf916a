//! The space that a new host takes on its disk.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::Cluster;
use crate::support::wait_until;

const MAX_BYTES: u64 = 64_000_000;
/// The number of spare files that the log and the spool each keep.
const SPARES: usize = 2;

#[test]
fn a_new_host_takes_at_most_64_mb_with_its_spares_and_its_reserve() {
    let mut cluster = Cluster::start(1);
    assert_eq!(cluster.block(0, 1), 201);
    let data = cluster.data(0).to_owned();
    wait_until("the host has its spare files and its reserve", || {
        ["wal", "spool"]
            .iter()
            .all(|folder| spare_file_count(&data.join(folder)) == SPARES)
            && data.join("reserve").exists()
    });
    assert!(cluster.sigterm(0).success());
    let bytes = bytes_of(&data);
    assert!(bytes <= MAX_BYTES, "the data directory takes {bytes} bytes");
}

fn spare_file_count(folder: &Path) -> usize {
    let paths = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    paths
        .filter(|path| {
            path.extension()
                .is_some_and(|extension| extension == "zero")
        })
        .count()
}

/// Counts each file by its length or by its blocks, whichever is more.
fn bytes_of(path: &Path) -> u64 {
    let metadata = fs::symlink_metadata(path).unwrap();
    let entries = metadata
        .is_dir()
        .then(|| fs::read_dir(path).unwrap())
        .into_iter()
        .flatten();
    let children_bytes: u64 = entries.map(|entry| bytes_of(&entry.unwrap().path())).sum();
    children_bytes + metadata.len().max(metadata.blocks() * 512)
}
