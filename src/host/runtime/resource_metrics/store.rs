//! The files of the histories: one ring for each server and one for the host, in the folder
//! `figures` of the data directory. Samples are not synced, since losing the last ones in a power
//! failure is acceptable.

use std::fmt::Display;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind, Read};
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use log_format::disk::{NO_LINK, chown_to_directory_owner};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use super::ring::{self, History, Point, RING_BYTES, Ring};

const FOLDER: &str = "figures";
/// The file name of the host's own ring. A server's file is named by its id.
pub(super) const HOST_RING_NAME: &str = "host";
/// The most files that are listed.
const MAX_FILES: usize = 65_536;
/// The unit in which a merge writes. It writes only the pages that it has changed.
const PAGE_BYTES: usize = 4_096;

pub(crate) struct Store {
    folder: PathBuf,
    /// A reusable buffer for recording samples. Each sample uses only a few of its slots.
    scratch: Ring,
}

impl Store {
    pub(super) fn new(data: &Path) -> Self {
        Self {
            folder: data.join(FOLDER),
            scratch: Ring::empty(),
        }
    }

    fn path(&self, owner: impl Display) -> PathBuf {
        self.folder.join(owner.to_string())
    }

    /// The servers that have a file.
    pub(crate) fn servers(&self) -> Vec<ServerId> {
        let entries = fs::read_dir(&self.folder)
            .into_iter()
            .flatten()
            .flatten()
            .take(MAX_FILES);
        entries
            .filter_map(|entry| ServerId::parse(entry.file_name().to_str()?))
            .collect()
    }

    /// Reads a ring. Unreadable parts become gaps.
    pub(crate) fn read(&self, owner: impl Display) -> Ring {
        let mut bytes = Vec::with_capacity(RING_BYTES);
        if let Ok(file) = OpenOptions::new()
            .read(true)
            .custom_flags(NO_LINK)
            .open(self.path(owner))
        {
            // After an error, the unread rest is filled with zeros, which are gaps.
            let _ = file.take(RING_BYTES as u64).read_to_end(&mut bytes);
        }
        bytes.resize(RING_BYTES, 0);
        Ring(bytes)
    }

    /// Opens a ring's file for writing, and makes it if there is none.
    fn open(&self, owner: impl Display) -> io::Result<File> {
        let path = self.path(owner);
        let mut options = OpenOptions::new();
        options
            .read(true)
            .write(true)
            .mode(0o600)
            .custom_flags(NO_LINK);
        let file = match options.open(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                DirBuilder::new()
                    .recursive(true)
                    .mode(0o700)
                    .create(&self.folder)?;
                let folder = OpenOptions::new()
                    .read(true)
                    .custom_flags(NO_LINK)
                    .open(&self.folder)?;
                chown_to_directory_owner(&folder, &self.folder)?;
                let file = options.create(true).open(&path)?;
                chown_to_directory_owner(&file, &path)?;
                file
            }
            opened => opened?,
        };
        if file.metadata()?.len() != RING_BYTES as u64 {
            file.set_len(RING_BYTES as u64)?;
        }
        Ok(file)
    }

    pub(super) fn record(&mut self, owner: impl Display, sample: Point) -> io::Result<()> {
        let file = self.open(owner)?;
        let hour = ring::bytes_read_for(sample.number);
        file.read_exact_at(
            self.scratch.0.get_mut(hour.clone()).unwrap_or_default(),
            hour.start as u64,
        )?;
        self.scratch.record(sample);
        let write = |slot: Range<usize>| {
            file.write_all_at(
                self.scratch.0.get(slot.clone()).unwrap_or_default(),
                slot.start as u64,
            )
        };
        ring::bytes_written_for(sample.number)
            .into_iter()
            .try_for_each(write)
    }

    /// Adds another host's history durably, since that host may then remove its own.
    pub(crate) fn merge(
        &mut self,
        server: ServerId,
        other: &History,
        now: Timestamp,
    ) -> io::Result<()> {
        let file = self.open(server)?;
        let mut ring = Ring::empty();
        file.read_exact_at(&mut ring.0, 0)?;
        self.scratch.0.clone_from(&ring.0);
        ring.merge(other, now);
        let pages = ring
            .0
            .chunks(PAGE_BYTES)
            .zip(self.scratch.0.chunks(PAGE_BYTES))
            .zip((0..).step_by(PAGE_BYTES));
        let mut changed = pages.filter(|((new, old), _)| new != old).peekable();
        if changed.peek().is_none() {
            return Ok(());
        }
        changed.try_for_each(|((page, _), offset)| file.write_all_at(page, offset))?;
        file.sync_all()
    }

    pub(crate) fn remove(&mut self, server: ServerId) -> io::Result<()> {
        fs::remove_file(self.path(server))
    }
}

#[cfg(test)]
mod tests {
    use api::ports::HistoryStep;

    use super::super::ring::Values;
    use super::*;

    #[test]
    fn servers_keep_their_own_samples_and_a_damaged_file_begins_again() {
        let data = std::env::temp_dir().join(format!("palisade-figures-{}", std::process::id()));
        let [one, other] = ["1", "2"].map(|digit| ServerId::parse(&digit.repeat(32)).unwrap());
        let sample = |number, cpu| Point {
            number,
            values: Values {
                cpu: Some(cpu),
                ..Values::default()
            },
        };
        let hours = |server| {
            Store::new(&data)
                .read(server)
                .points(HistoryStep::Hour, Timestamp::from_seconds(7_000))
        };
        let mut store = Store::new(&data);
        for (server, minute, cpu) in [(one, 60, 10), (other, 61, 500), (one, 62, 20)] {
            store.record(server, sample(minute, cpu)).unwrap();
        }
        assert_eq!(
            [hours(one), hours(other)],
            [[sample(1, 15)], [sample(1, 500)]]
        );
        for length in [5_000, 2 * RING_BYTES] {
            fs::write(store.path(one), vec![7; length]).unwrap();
            assert_eq!(hours(one), []);
            store.record(one, sample(63, 40)).unwrap();
            assert_eq!(hours(one), [sample(1, 40)]);
        }
        store.remove(one).unwrap();
        assert_eq!(store.servers(), [other]);
        fs::remove_dir_all(&data).unwrap();
    }
}
