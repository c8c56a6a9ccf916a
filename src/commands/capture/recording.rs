//! Capture files, plain or compressed with gzip.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it reads the recording"
)]

use std::fs::File;
use std::io::{self, Read as _, Seek as _};
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};

use anyhow::Context as _;
use flate2::read::MultiGzDecoder;
use sensors::{Frame, PcapFile};

/// First bytes of a gzip file (RFC 1952, 2.3.1).
const GZIP: [u8; 2] = [0x1f, 0x8b];

/// An open capture file.
pub(super) struct Recording {
    file: PcapFile,
    /// The thread that decompresses the file into the pipe from which the capture is read, so that
    /// no uncompressed copy is needed.
    unpacker: Option<JoinHandle<io::Result<u64>>>,
}

impl Recording {
    pub(super) fn open(path: &Path) -> anyhow::Result<Self> {
        let Some(packed) = open_if_gzip(path) else {
            return Ok(Self {
                file: PcapFile::open(path)?,
                unpacker: None,
            });
        };
        let (reader, mut writer) = io::pipe().context("open a pipe to unpack a capture")?;
        let unpacker =
            thread::spawn(move || io::copy(&mut MultiGzDecoder::new(packed), &mut writer));
        let pipe = PathBuf::from(format!("/proc/self/fd/{}", reader.as_raw_fd()));
        Ok(Self {
            file: PcapFile::open_as(&pipe, path)?,
            unpacker: Some(unpacker),
        })
    }

    /// The next frame; `None` at the end.
    pub(super) fn next(&mut self) -> Option<anyhow::Result<Frame<'_>>> {
        match self.file.next() {
            Some(frame) => Some(frame.map_err(anyhow::Error::from)),
            // The pipe is closed, so the unpacker ends too. If it failed, packets may be missing.
            None => match self.unpacker.take()?.join() {
                Ok(Ok(_)) => None,
                Ok(Err(error)) => Some(Err(anyhow::Error::from(error).context("unpack a capture"))),
                Err(_) => Some(Err(anyhow::anyhow!(
                    "unpack a capture: the thread ended early"
                ))),
            },
        }
    }
}

/// Opens the file if it is compressed. Pipes are not tested, since the test would consume their
/// first bytes.
fn open_if_gzip(path: &Path) -> Option<File> {
    let mut file = File::open(path)
        .ok()
        .filter(|file| file.metadata().is_ok_and(|file| file.is_file()))?;
    let mut start = [0; GZIP.len()];
    file.read_exact(&mut start)
        .ok()
        .filter(|()| start == GZIP)?;
    file.rewind().ok()?;
    Some(file)
}
