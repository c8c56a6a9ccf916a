//! Reads capture files: pcap and pcapng, with microseconds or nanoseconds, also from pipes.

use std::fs::File;
use std::path::{Path, PathBuf};

use log_format::time::Timestamp;
use pcap::{Capture, Offline, Precision};

use crate::frame::{Frame, LinkType};
use crate::records::{Next, Records};

/// An error of a capture file.
#[derive(Debug, thiserror::Error)]
pub enum ReadCapture {
    /// The file is missing, unreadable or no capture.
    #[error("open capture file {path}")]
    Open { path: PathBuf, source: pcap::Error },
    /// A packet is incomplete or damaged.
    #[error("read packet {number} of capture file {path}")]
    Read {
        path: PathBuf,
        /// Number of the packet, from 1.
        number: u64,
        source: pcap::Error,
    },
}

/// An open capture file. A pipe delivers packets as they are written.
pub struct PcapFile {
    capture: Capture<Offline>,
    /// The fast reader. It is used until the first unusual record, after which libpcap reads the
    /// file.
    records: Option<Records<File>>,
    /// Packets that libpcap has read.
    read_by_libpcap: u64,
    path: PathBuf,
    link: LinkType,
    frame_count: u64,
}

impl PcapFile {
    /// Opens a file. For a pipe, waits for the writer.
    pub fn open(path: &Path) -> Result<Self, ReadCapture> {
        Self::open_as(path, path)
    }

    /// Opens a file and uses `name` in errors, such as the compressed file that a pipe delivers.
    pub fn open_as(path: &Path, name: &Path) -> Result<Self, ReadCapture> {
        let capture =
            Capture::from_file_with_precision(path, Precision::Nano).map_err(|source| {
                ReadCapture::Open {
                    path: name.to_owned(),
                    source,
                }
            })?;
        let link = LinkType::from_number(capture.get_datalink().0);
        let records = records(path, link);
        Ok(Self {
            capture,
            records,
            read_by_libpcap: 0,
            path: name.to_owned(),
            link,
            frame_count: 0,
        })
    }

    /// The next frame; `None` at the end.
    #[expect(
        clippy::should_implement_trait,
        reason = "the frame borrows from the file, as no Iterator's item can"
    )]
    pub fn next(&mut self) -> Option<Result<Frame<'_>, ReadCapture>> {
        let number = self.frame_count + 1;
        match self.records.as_mut().map(Records::next) {
            Some(Next::Record(record)) => {
                self.frame_count = number;
                let bytes = self.records.as_ref()?.bytes(&record);
                let link = self.link;
                return Some(Ok(Frame {
                    at: record.at,
                    link,
                    bytes,
                    original_length: record.original_length,
                    number,
                }));
            }
            Some(Next::End) => return None,
            Some(Next::Odd) => self.records = None,
            None => {}
        }
        // libpcap cannot seek, so it has to read all records before the unusual one.
        let skipped = (self.read_by_libpcap..self.frame_count)
            .try_for_each(|_| self.capture.next_packet().map(drop));
        self.read_by_libpcap = self.frame_count;
        match skipped.and_then(|()| self.capture.next_packet()) {
            Ok(packet) => {
                self.frame_count = number;
                self.read_by_libpcap = number;
                Some(Ok(frame_of_packet(&packet, self.link, number)))
            }
            Err(pcap::Error::NoMorePackets) => None,
            Err(source) => Some(Err(ReadCapture::Read {
                path: self.path.clone(),
                number,
                source,
            })),
        }
    }
}

/// Opens a regular file a second time. libpcap takes `-` for the standard input, and corrects the
/// headers of some link types that are not decoded here.
#[expect(
    clippy::disallowed_methods,
    reason = "this shell reads the capture file"
)]
fn records(path: &Path, link: LinkType) -> Option<Records<File>> {
    if path == Path::new("-") || matches!(link, LinkType::Other(_)) || !path.is_file() {
        return None;
    }
    Records::open(File::open(path).ok()?)
}

/// Converts a libpcap packet to a frame. With nanosecond precision, libpcap stores nanoseconds in
/// the microseconds field. A time before 1970 becomes 1970.
pub(crate) fn frame_of_packet<'a>(
    packet: &pcap::Packet<'a>,
    link: LinkType,
    number: u64,
) -> Frame<'a> {
    let seconds = u64::try_from(packet.header.ts.tv_sec).unwrap_or(0);
    let nanos = u64::try_from(packet.header.ts.tv_usec).unwrap_or(0);
    Frame {
        at: Timestamp::from_nanos(seconds.saturating_mul(1_000_000_000).saturating_add(nanos)),
        link,
        bytes: packet.data,
        original_length: packet.header.len,
        number,
    }
}

#[cfg(test)]
#[path = "pcap_file_tests.rs"]
mod tests;
