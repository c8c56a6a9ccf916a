//! Files that grow with the log, and the reserve that follows them.

use super::*;
use crate::reserve::{Reserve, SpaceLimits, SpaceState};

const MIB: u64 = 1 << 20;
/// The size of an entry of which two do not fit into a first file.
const LARGE: usize = 4 << 20;
const OPTIONS: WalOptions = WalOptions {
    file_bytes: 20 * MIB,
};
const LIMITS: SpaceLimits = SpaceLimits {
    reserve_bytes: 9 * MIB,
    low_bytes: MIB,
    low_percent: 0,
};

#[test]
fn files_double_as_the_log_fills_them_and_a_restart_keeps_their_size() {
    let disk = Arc::new(MemoryDisk::new());
    let mut wal = create_growing_wal(&disk);
    prepare_all_spares(&mut wal);
    assert_eq!(file_sizes_in_mib(&disk), [8, 8, 8]);
    // A file that is left for an erasure was not filled.
    append_large(&mut wal, 1..=1);
    wal.start_new_file_after(LogIndex::new(1)).unwrap();
    prepare_all_spares(&mut wal);
    assert_eq!(file_sizes_in_mib(&disk), [8, 8, 8, 8]);
    append_large(&mut wal, 2..=3);
    prepare_all_spares(&mut wal);
    assert_eq!(file_sizes_in_mib(&disk), [8, 8, 8, 8, 16]);
    drop(wal);
    disk.crash(1);

    let setup = WalSetup {
        options: OPTIONS,
        ..setup(100)
    };
    let (mut wal, recovered) = Wal::open(Arc::clone(&disk), Path::new(DATA), setup).unwrap();
    assert_eq!(
        (recovered.last, recovered.ended),
        (position(3, 1), TailEnd::Clean)
    );
    append_large(&mut wal, 4..=8);
    assert_eq!(file_sizes_in_mib(&disk), [8, 8, 8, 8, 16, 16]);
    prepare_all_spares(&mut wal);
    assert_eq!(file_sizes_in_mib(&disk), [8, 8, 8, 8, 16, 16, 20, 20]);
    assert!(read(&wal, 1, 9) == (1..=8).map(large_entry).collect::<Vec<_>>());
}

#[test]
fn a_full_disk_takes_a_smaller_file_from_a_small_reserve() {
    let disk = Arc::new(MemoryDisk::with_capacity(26 * MIB));
    let mut wal = create_growing_wal(&disk);
    let reserve = Reserve::new(Arc::clone(&disk), Path::new(DATA), LIMITS);
    assert_eq!(reserve.keep().unwrap(), SpaceState::Ample);
    append_large(&mut wal, 1..=3);
    assert_eq!(
        file_sizes_in_mib(&disk),
        [8, 8, 8],
        "the third would have had 16 MiB"
    );
    assert_eq!(reserve.state().unwrap(), SpaceState::ReserveSpent);
    let error = append(&mut wal, 1, &[large_entry(4)]).unwrap_err();
    assert!(
        matches!(&error, AppendError::Disk { source } if source.is_full()),
        "{error:?}"
    );
}

#[test]
fn the_reserve_grows_with_the_files_if_there_is_room() {
    let disk = Arc::new(MemoryDisk::with_capacity(50 * MIB));
    let mut wal = create_growing_wal(&disk);
    let reserve = Reserve::new(Arc::clone(&disk), Path::new(DATA), LIMITS);
    let reserve_mebibytes = || {
        assert_eq!(reserve.keep().unwrap(), SpaceState::Ample);
        mebibytes(&disk, Path::new("/data/reserve"))
    };
    assert_eq!(reserve_mebibytes(), 9);
    append_large(&mut wal, 1..=3);
    assert_eq!(file_sizes_in_mib(&disk), [8, 8, 16]);
    assert_eq!(reserve_mebibytes(), 9);
    disk.set_capacity(60 * MIB);
    assert_eq!(reserve_mebibytes(), 16);
}

fn create_growing_wal(disk: &Arc<MemoryDisk>) -> Wal<MemoryDisk> {
    let setup = WalSetup {
        options: OPTIONS,
        ..setup(1)
    };
    Wal::create(Arc::clone(disk), Path::new(DATA), setup, members()).unwrap()
}

fn prepare_all_spares(wal: &mut Wal<MemoryDisk>) {
    while wal.prepare_spare().unwrap() == SpareProgress::Working {}
}

fn large_entry(index: u64) -> LogEntry {
    LogEntry {
        data: vec![u8::try_from(index).unwrap(); LARGE],
        ..entry(index, 1, 0)
    }
}

fn append_large(wal: &mut Wal<MemoryDisk>, indexes: std::ops::RangeInclusive<u64>) {
    for index in indexes {
        append(wal, 1, &[large_entry(index)]).unwrap();
    }
}

/// MiB of the log files, then of the spares.
fn file_sizes_in_mib(disk: &MemoryDisk) -> Vec<u64> {
    let directory = wal_directory(Path::new(DATA));
    disk.list(&directory)
        .unwrap()
        .iter()
        .map(|name| mebibytes(disk, &directory.join(name)))
        .collect()
}

fn mebibytes(disk: &MemoryDisk, path: &Path) -> u64 {
    disk.open(path, Access::Read).unwrap().length().unwrap() / MIB
}
