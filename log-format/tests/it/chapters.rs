//! Chapters: built, read, damaged, repaired, erased and fetched, with a crash at every change of
//! the disk.

use std::path::{Path, PathBuf};

use log_format::chapter::{self, ChapterError, ChapterReader, Part};
use log_format::disk::{Disk, DiskFile, MemoryDisk};
use log_format::event::{Class, Event};
use log_format::ids::ChapterNumber;
use log_format::seal::Seal;
use log_format::verify;
use log_format::wal::LogEntry;

use crate::samples;
use crate::samples::chapter::{build, disk_with_chapter, entries, plan};

const ATTACK: Part = Part::Class(Class::Attack);

#[test]
fn a_chapter_returns_its_entries_byte_for_byte_and_its_seal_can_be_read() {
    let (disk, seal) = disk_with_chapter();
    assert_eq!(read_entries(&disk, &seal).unwrap(), entries(1));
    assert_eq!(
        chapter::read_seals(&disk, data_dir()).unwrap(),
        std::slice::from_ref(&seal)
    );
    let next = build(&disk, &plan(Some(&seal))).unwrap();
    assert!(next.follows(Some(&seal)));
    assert_eq!(chapter::read_seals(&disk, data_dir()).unwrap().len(), 2);
    let checked = chapter::verify(&disk, data_dir(), &next).unwrap();
    assert_eq!(
        (checked.entries, checked.erased),
        (entries(1).len() as u64, 0)
    );
    assert_eq!(
        (seal.first.index.get(), seal.last.index.get()),
        (1, entries(1).len() as u64)
    );
}

#[test]
fn a_chapter_that_is_there_is_not_built_again_and_never_as_another() {
    let (disk, seal) = disk_with_chapter();
    let writes = disk.writes();
    assert_eq!(build(&disk, &plan(None)).unwrap(), seal);
    assert_eq!(disk.writes(), writes);
    let other = chapter::ChapterPlan {
        previous: [1; 32],
        ..plan(None)
    };
    assert!(matches!(
        build(&disk, &other),
        Err(ChapterError::Other { .. })
    ));
}

#[test]
fn entries_that_are_not_those_of_the_plan_are_refused() {
    let disk = MemoryDisk::new();
    let mut longer = plan(None);
    longer.last = longer.last.next();
    assert!(matches!(
        build(&disk, &longer),
        Err(ChapterError::Entries { .. })
    ));
    assert_eq!(chapter::read_seals(&disk, data_dir()).unwrap(), []);
}

#[test]
fn killed_at_every_change_of_the_disk_it_is_built_to_the_same_seal() {
    let (_, expected) = disk_with_chapter();
    let mut changes = 0;
    loop {
        let disk = MemoryDisk::new();
        disk.fail_after_changes(changes);
        let built = build(&disk, &plan(None));
        disk.crash(changes);
        let before = chapter::read_seal(&disk, data_dir(), ChapterNumber::new(1));
        assert!(
            before.is_ok_and(|seal| seal.is_none_or(|seal| seal == expected)),
            "after {changes} changes"
        );
        assert_eq!(
            build(&disk, &plan(None)).unwrap(),
            expected,
            "after {changes} changes"
        );
        assert_eq!(
            read_entries(&disk, &expected).unwrap(),
            entries(1),
            "after {changes} changes"
        );
        if built.is_ok() {
            break;
        }
        changes += 1;
    }
    assert!(
        changes > 15,
        "every file is written, synced and renamed: {changes} changes"
    );
}

#[test]
fn every_flipped_byte_of_every_file_is_seen_and_repaired_from_a_peer() {
    let (sound_disk, seal) = disk_with_chapter();
    let directory = chapter::directory_of(data_dir(), seal.chapter);
    for name in sound_disk.list(&directory).unwrap() {
        let path = directory.join(&name);
        for at in 0..sound_disk.contents(&path).unwrap().len() {
            let disk = sound_disk.fork();
            assert!(disk.flip_bit(&path, at as u64 * 8 + at as u64 % 8));
            let verified = chapter::read_seals(&disk, data_dir()).and_then(|seals| {
                chapter::verify(&disk, data_dir(), seals.first().unwrap()).map(drop)
            });
            assert!(
                verified.is_err_and(|error| error.is_damage()),
                "{name}, byte {at}"
            );
            let part = Part::ALL.into_iter().find(|part| part.file_name() == name);
            let damage = chapter::find_damage(&disk, data_dir(), &seal)
                .unwrap()
                .map(|damage| damage.parts);
            if let Some(part) = part {
                assert_eq!(damage, Some(vec![part]), "{name}, byte {at}");
                // A flipped bit in a compressed file may have no effect, so that the file still
                // matches its seal.
                if !chapter::rebuild_sidecar(&disk, data_dir(), &seal, None).unwrap() {
                    stage_from_peer(&disk, &sound_disk, part);
                }
            } else if name == chapter::FILES {
                assert_eq!(damage, Some(Part::ALL.to_vec()), "{name}, byte {at}");
                assert!(
                    chapter::rebuild_sidecar(&disk, data_dir(), &seal, None).unwrap(),
                    "{name}, byte {at}"
                );
            } else {
                assert_eq!(damage, None, "{name}, byte {at}");
            }
            chapter::install(&disk, data_dir(), &seal, None).unwrap();
            chapter::verify(&disk, data_dir(), &seal).unwrap();
            assert_eq!(
                chapter::read_seals(&disk, data_dir()).unwrap().len(),
                1,
                "{name}, byte {at}"
            );
        }
    }
}

#[test]
fn a_missing_file_is_seen_and_never_taken_for_an_erased_one() {
    let (sound, seal) = disk_with_chapter();
    for part in Part::ALL {
        let disk = sound.fork();
        disk.remove(&part_path(part)).unwrap();
        let error = chapter::verify(&disk, data_dir(), &seal).unwrap_err();
        assert!(matches!(error, ChapterError::Missing { .. }), "{error}");
    }
}

#[test]
fn erased_payloads_are_in_no_file_and_the_chapter_is_still_sound() {
    let (disk, seal) = disk_with_chapter();
    let salted = [0x5a; 16];
    let holds = |disk: &MemoryDisk, needle: &[u8]| {
        read_entries(disk, &seal)
            .unwrap()
            .iter()
            .any(|entry| entry.data.windows(needle.len()).any(|data| data == needle))
    };
    assert!(holds(&disk, &salted));
    assert_eq!(chapter::erase(&disk, data_dir(), seal.chapter).unwrap(), 1);
    assert_eq!(chapter::erase(&disk, data_dir(), seal.chapter).unwrap(), 0);
    assert!(!holds(&disk, &salted));
    assert!(disk.contents(&part_path(ATTACK)).is_none());
    let checked = chapter::verify(&disk, data_dir(), &seal).unwrap();
    assert!(0 < checked.erased && checked.erased < checked.events);
    for (read_back, written) in read_entries(&disk, &seal).unwrap().iter().zip(entries(1)) {
        let (Some(read_back), Some(written)) = (
            verify::decode(read_back).unwrap(),
            verify::decode(&written).unwrap(),
        ) else {
            assert_eq!(*read_back, written);
            continue;
        };
        assert_eq!(
            (read_back.command, read_back.accepted_at),
            (written.command, written.accepted_at)
        );
        for (read_back, written) in read_back.events.into_iter().zip(written.events) {
            let kind = written.event.kind();
            let expected = if kind.class().is_erasable() {
                Event::Erased(kind)
            } else {
                written.event.clone()
            };
            assert_eq!(read_back.event, expected);
        }
    }
}

#[test]
fn killed_at_every_change_of_the_disk_an_erasure_is_finished_by_the_next() {
    let (sound, seal) = disk_with_chapter();
    for changes in 0.. {
        let disk = sound.fork();
        disk.fail_after_changes(changes);
        let erased = chapter::erase(&disk, data_dir(), seal.chapter);
        disk.crash(changes);
        let entries_after_crash = read_entries(&disk, &seal).unwrap();
        assert_eq!(
            entries_after_crash.len(),
            entries(1).len(),
            "after {changes} changes"
        );
        chapter::erase(&disk, data_dir(), seal.chapter).unwrap();
        chapter::verify(&disk, data_dir(), &seal).unwrap();
        assert!(
            disk.contents(&part_path(ATTACK)).is_none(),
            "after {changes} changes"
        );
        if erased.is_ok() {
            return;
        }
    }
}

#[test]
fn on_a_disk_without_a_byte_the_reserve_pays_for_an_erasure() {
    let (disk, seal) = disk_with_chapter();
    let reserve = data_dir().join("reserve");
    disk.create(&reserve)
        .unwrap()
        .write_at(0, &[1; 4_096])
        .unwrap();
    disk.sync_dir(data_dir()).unwrap();
    let space = disk.space(data_dir()).unwrap();
    disk.set_capacity(space.total - space.free);
    assert_eq!(chapter::erase(&disk, data_dir(), seal.chapter).unwrap(), 1);
    assert!(disk.contents(&part_path(ATTACK)).is_none() && disk.contents(&reserve).is_none());
    chapter::verify(&disk, data_dir(), &seal).unwrap();
}

#[test]
fn a_chapter_comes_from_a_peer_and_nothing_else_passes_for_it() {
    let (peer, seal) = disk_with_chapter();
    let other = Seal {
        cluster: log_format::ids::ClusterId::new([1; 16]),
        ..seal.clone()
    };
    let new = MemoryDisk::new();
    new.create_dir(data_dir()).unwrap();
    assert!(matches!(
        chapter::install(&new, data_dir(), &seal, Some(&other)),
        Err(ChapterError::Chain { .. })
    ));
    for part in Part::ALL {
        if part != ATTACK {
            let missing = chapter::install(&new, data_dir(), &seal, None);
            assert!(matches!(missing, Err(ChapterError::Missing { .. })));
        }
        stage_from_peer(&new, &peer, part);
    }
    let mut forged = seal.clone();
    forged.parts[3].root[0] ^= 1;
    assert!(matches!(
        chapter::install(&new, data_dir(), &forged, None),
        Err(ChapterError::Damaged { .. })
    ));
    assert_eq!(chapter::read_seals(&new, data_dir()).unwrap(), []);
    chapter::install(&new, data_dir(), &seal, None).unwrap();
    assert_eq!(read_entries(&new, &seal).unwrap(), entries(1));
}

#[test]
fn a_chapter_erased_on_every_host_is_installed_without_its_attack_data() {
    let (peer, seal) = disk_with_chapter();
    chapter::erase(&peer, data_dir(), seal.chapter).unwrap();
    let new = MemoryDisk::new();
    new.create_dir(data_dir()).unwrap();
    for part in Part::ALL.into_iter().filter(|part| *part != ATTACK) {
        stage_from_peer(&new, &peer, part);
    }
    chapter::install(&new, data_dir(), &seal, None).unwrap();
    assert_eq!(
        read_entries(&new, &seal).unwrap(),
        read_entries(&peer, &seal).unwrap()
    );
    chapter::verify(&new, data_dir(), &seal).unwrap();
}

fn data_dir() -> &'static Path {
    Path::new(samples::DATA_DIR)
}

fn part_path(part: Part) -> PathBuf {
    chapter::directory_of(data_dir(), ChapterNumber::new(1)).join(part.file_name())
}

fn read_entries(disk: &MemoryDisk, seal: &Seal) -> Result<Vec<LogEntry>, ChapterError> {
    ChapterReader::open(disk, data_dir(), seal)?.collect()
}

/// Fetches a file of the first chapter from another disk.
fn stage_from_peer(disk: &MemoryDisk, from: &MemoryDisk, part: Part) {
    let bytes = from.contents(&part_path(part)).unwrap();
    let file = chapter::begin_staging(disk, data_dir(), ChapterNumber::new(1), part).unwrap();
    file.write_at(0, &bytes).unwrap();
}
