//! Bytes once written decode for ever: every event kind, the envelope and the log against the files
//! in `golden/`.

#![expect(clippy::disallowed_methods, reason = "reads and adds golden files")]

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use log_format::chapter::{self, ChapterReader, Part};
use log_format::codec::{self, CodecError};
use log_format::disk::{Disk, DiskFile, MemoryDisk};
use log_format::envelope::Envelope;
use log_format::event::Kind;
use log_format::seal::Seal;
use log_format::time::Timestamp;
use log_format::wal::{FileStamp, LogEntry, TailEnd, Wal, WalOptions, WalSetup};
use log_format::{render, verify};

use crate::samples::{self, Sample};

const CHANGED_MESSAGE: &str = "differs: bytes once written must decode for ever, so a golden file is never edited. \
    A changed event is a new schema number (Kind::schema), with its old struct kept; \
    a changed envelope or log is a new version of it";
const ABSENT_MESSAGE: &str = "is missing: run `UPDATE_GOLDEN=1 cargo test -p log-format every_sample`, which \
    only adds files, and commit it";

#[test]
fn every_sample_encodes_to_its_golden_bytes_and_text() {
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        add_missing_files();
    }
    for sample in samples::all() {
        let name = &sample.name;
        let bytes = fs::read(path(name, "bin"))
            .unwrap_or_else(|_| panic!("golden/{name}.bin {ABSENT_MESSAGE}"));
        assert!(bytes == sample.bytes, "golden/{name}.bin {CHANGED_MESSAGE}");
        let text = fs::read_to_string(path(name, "txt"))
            .unwrap_or_else(|_| panic!("golden/{name}.txt {ABSENT_MESSAGE}"));
        assert_eq!(
            text, sample.text,
            "golden/{name}.txt differs from what its bytes are shown as"
        );
    }
}

/// An existing file is never changed.
fn add_missing_files() {
    let files_of = |Sample { name, bytes, text }| {
        [
            (format!("{name}.bin"), bytes),
            (format!("{name}.txt"), text.into_bytes()),
        ]
    };
    for (name, contents) in samples::all()
        .into_iter()
        .flat_map(files_of)
        .chain(samples::compressed_chapter_files())
    {
        let path = folder().join(name);
        if !path.exists() {
            fs::write(path, contents).unwrap();
        }
    }
}

#[test]
fn every_kind_has_a_golden_file_of_every_schema() {
    for kind in Kind::ALL {
        let is_read = |schema: &u16| {
            !matches!(
                codec::decode(kind, *schema, &[]),
                Err(CodecError::UnknownSchema { .. })
            )
        };
        for schema in (1..=kind.schema()).filter(is_read) {
            let name = format!("{}-{schema}", kind.name());
            assert!(
                path(&name, "bin").exists(),
                "golden/{name}.bin {ABSENT_MESSAGE}"
            );
        }
    }
}

#[test]
fn every_golden_payload_decodes_whatever_its_schema() {
    let mut decoded = 0;
    for name in golden_names() {
        let Some((kind, schema)) = kind_and_schema(&name) else {
            let is_whole = ["envelope-1", "wal-1", "chapter-1"]
                .iter()
                .any(|whole| name.starts_with(whole));
            assert!(is_whole, "golden/{name}.bin belongs to nothing");
            continue;
        };
        let bytes = fs::read(path(&name, "bin")).unwrap();
        let event = codec::decode(kind, schema, &bytes)
            .unwrap_or_else(|error| panic!("golden/{name}.bin: {error}"));
        assert_eq!(event.kind(), kind);
        let text = fs::read_to_string(path(&name, "txt")).unwrap();
        assert_eq!(render::event_text(&event) + "\n", text, "golden/{name}.txt");
        if schema == kind.schema() {
            assert_eq!(codec::encode(&event).unwrap(), bytes, "golden/{name}.bin");
        }
        decoded += 1;
    }
    assert!(decoded >= Kind::ALL.len());
}

#[test]
fn the_golden_envelope_decodes() {
    let written = [
        ("envelope-1-fourth", samples::envelope()),
        ("envelope-1-fifth", samples::envelope()),
        ("envelope-1-erased-third", samples::erased_envelope()),
        ("envelope-1-erased-fourth", samples::erased_envelope()),
    ];
    for (name, expected) in written {
        let bytes = fs::read(path(name, "bin")).unwrap();
        assert_eq!(Envelope::decode(&bytes).unwrap(), expected, "{name}");
        // Schemas have risen since the others were written.
        if ["envelope-1-fifth", "envelope-1-erased-fourth"].contains(&name) {
            assert_eq!(expected.encode().unwrap(), bytes, "{name}");
        }
    }
}

#[test]
fn the_golden_log_opens_and_holds_its_entries() {
    for name in ["wal-1-fourth", "wal-1-fifth"] {
        open_golden_log(&fs::read(path(name, "bin")).unwrap());
    }
}

fn open_golden_log(bytes: &[u8]) {
    let disk = MemoryDisk::new();
    disk.create_dir(Path::new("/data/wal")).expect("a folder");
    let file = disk.create(Path::new(samples::LOG_FILE)).expect("a file");
    file.write_at(0, bytes).expect("write the log");
    assert_eq!(
        samples::describe_log(&disk),
        fs::read_to_string(path("wal-1-fifth", "txt")).expect("the golden log is sound")
    );
    assert!(
        verify::verify(&disk, Path::new(samples::DATA_DIR), &|_, _, _| false)
            .expect("the golden log is sound")
            .is_sound()
    );

    let setup = WalSetup {
        identity: samples::identity(),
        options: WalOptions::default(),
        stamps: Box::new(|| FileStamp {
            nonce: 9,
            created_at: Timestamp::ZERO,
        }),
    };
    let (wal, recovered) = Wal::open(Arc::new(disk), Path::new(samples::DATA_DIR), setup)
        .expect("the golden log is sound");
    assert_eq!(recovered.ended, TailEnd::Clean);
    assert_eq!(recovered.conf_state.learners.len(), 1);
    assert_eq!(wal.reader().last(), recovered.last);
}

#[test]
fn the_golden_chapter_is_read_byte_for_byte() {
    for (name, _) in samples::compressed_chapter_files() {
        assert!(
            folder().join(&name).exists(),
            "golden/{name} {ABSENT_MESSAGE}"
        );
    }
    assert_eq!(
        golden_chapter("chapter-1-fourth"),
        samples::chapter::entries(1)
    );
}

#[test]
fn a_chapter_of_older_schemas_decodes() {
    let entries = golden_chapter("chapter-1-third");
    let envelopes = entries
        .iter()
        .filter_map(|entry| verify::decode(entry).expect("an old envelope decodes"));
    assert_eq!(entries.len(), 23);
    assert_eq!(envelopes.flat_map(|envelope| envelope.events).count(), 55);
}

fn golden_chapter(name: &str) -> Vec<LogEntry> {
    let disk = MemoryDisk::new();
    let data = Path::new(samples::DATA_DIR);
    let seal =
        Seal::decode(&fs::read(path(&format!("{name}-seal"), "bin")).expect("a golden seal"))
            .expect("a seal");
    for part in Part::ALL {
        let name = format!("{name}-{}", part.file_name());
        let bytes = fs::read(folder().join(&name)).expect("a golden part");
        let file = chapter::begin_staging(&disk, data, seal.chapter, part).expect("a file");
        file.write_at(0, &bytes).expect("write the part");
    }
    chapter::install(&disk, data, &seal, None).expect("the golden chapter is sound");
    ChapterReader::open(&disk, data, &seal)
        .expect("a reader")
        .collect::<Result<_, _>>()
        .expect("entries")
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("golden")
}

fn path(name: &str, extension: &str) -> PathBuf {
    folder().join(format!("{name}.{extension}"))
}

/// The names of all files with bytes.
fn golden_names() -> Vec<String> {
    let files = fs::read_dir(folder()).expect("the golden folder");
    let paths = files.map(|file| file.expect("a golden file").path());
    let bytes = paths.filter(|path| path.extension().is_some_and(|extension| extension == "bin"));
    bytes
        .filter_map(|path| path.file_stem()?.to_str().map(str::to_owned))
        .collect()
}

/// Reads `<Kind>-<schema>` and an optional case behind it.
fn kind_and_schema(name: &str) -> Option<(Kind, u16)> {
    let mut parts = name.splitn(3, '-');
    let kind = parts.next()?;
    let kind = Kind::ALL.into_iter().find(|known| known.name() == kind)?;
    Some((kind, parts.next()?.parse().ok()?))
}
