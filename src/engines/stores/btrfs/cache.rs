//! Keeps the files of a stream out of the page cache, which the running servers need. Sent data is
//! evicted from the cache. Received data is written to the disk while the rest arrives, instead of
//! all at the end.
//!
//! This is only advice to the kernel: the snapshot is what makes received data durable.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::num::NonZeroU64;
use std::sync::mpsc::{self, SyncSender};
use std::thread;

use rustix::fs::{Advice, Mode, OFlags, ResolveFlags};

use super::stream::Chunk;
use crate::records;

/// The bytes of a stream in one batch. The kernel is advised (`fadvise`) after each batch.
const BATCH_BYTES: usize = 16 << 20;
/// The maximum number of files in one batch.
const BATCH_FILES: usize = 1_024;
/// The fewest bytes of a file for which `fadvise` is called; below that it costs more than it
/// saves.
const MIN_FILE_BYTES: usize = 128 << 10;
/// The maximum number of batches that wait for a slow disk. Further ones are left to the kernel.
const MAX_BATCHES: usize = 4;

/// For each path in a stream: the bytes transferred, and the offset at which the last chunk ends.
type Batch = BTreeMap<Vec<u8>, (usize, u64)>;

pub(super) struct Advisor {
    batch: Batch,
    bytes: usize,
    batches: SyncSender<Batch>,
}

/// Runs `transfer` while another thread calls `fadvise` for the chunks that `transfer` reports.
/// Their paths are relative to `prefix` in `folder`.
pub(super) fn with_advisor<T>(
    folder: &File,
    prefix: &str,
    transfer: impl FnOnce(&mut Advisor) -> T,
) -> T {
    let (batches, receiver) = mpsc::sync_channel::<Batch>(MAX_BATCHES);
    thread::scope(|scope| {
        // If the thread cannot start, the transfer still works, only without the cache advice.
        let _ = thread::Builder::new().spawn_scoped(scope, move || {
            let large_files = receiver
                .into_iter()
                .flatten()
                .filter(|(_, (bytes, _))| *bytes >= MIN_FILE_BYTES);
            for (path, (_, end)) in large_files {
                // An error is ignored, since the stream may have renamed the file by now.
                let _ = advise(folder, &[prefix.as_bytes(), b"/", &path].concat(), end);
            }
        });
        transfer(&mut Advisor {
            batch: Batch::new(),
            bytes: 0,
            batches,
        })
    })
}

impl Advisor {
    pub(super) fn record_chunk(
        &mut self,
        Chunk {
            path,
            offset,
            bytes,
        }: Chunk<'_>,
    ) {
        let progress = self.batch.entry(path.to_vec()).or_default();
        *progress = (progress.0 + bytes, offset.saturating_add(bytes as u64));
        self.bytes += bytes;
        if self.bytes >= BATCH_BYTES || self.batch.len() >= BATCH_FILES {
            self.bytes = 0;
            let _ = self.batches.try_send(std::mem::take(&mut self.batch));
        }
    }
}

/// Starts writing a file's dirty pages before `end`, and frees the clean ones. The path may be
/// hostile.
fn advise(folder: &File, path: &[u8], end: u64) -> io::Result<()> {
    let flags = OFlags::PATH | OFlags::CLOEXEC;
    let resolve_flags = ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS;
    let file = records::reopen_regular_file(&rustix::fs::openat2(
        folder,
        path,
        flags,
        Mode::empty(),
        resolve_flags,
    )?)?;
    Ok(rustix::fs::fadvise(
        file,
        0,
        NonZeroU64::new(end),
        Advice::DontNeed,
    )?)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn only_a_plain_file_inside_the_folder_is_opened() {
        let top = std::env::temp_dir().join(format!("advice-{}", std::process::id()));
        let inner = top.join("inner");
        fs::create_dir_all(inner.join("folder")).unwrap();
        fs::write(top.join("outside"), "x")
            .and(fs::write(inner.join("file"), "x"))
            .unwrap();
        symlink("../outside", inner.join("link")).unwrap();
        let folder = File::open(&inner).unwrap();
        let absolute = top.join("outside").display().to_string();
        let opened = ["file", "folder", "link", "../outside", &absolute]
            .map(|path| advise(&folder, path.as_bytes(), 1).is_ok());
        fs::remove_dir_all(top).unwrap();
        assert_eq!(opened, [true, false, false, false, false]);
    }
}
