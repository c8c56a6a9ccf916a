//! The hosts that can provide lost data to another one, as over the product's bulk connections.

use std::path::PathBuf;

use consensus::rt::bulk::{BulkError, FilePart};
use log_format::disk::MemoryDisk;
use log_format::ids::{ChapterNumber, HostId};
use node::seal::fetch::{RepairSource, read_file_part};
use node::seal::repair::RepairSources;

/// Maximum size of a response: more than most files of a run, and less than some.
const MAX_RESPONSE_BYTES: usize = 8 << 10;

/// A running host and its disk.
#[derive(Debug, Clone)]
pub(crate) struct RunningHost {
    pub(crate) host: HostId,
    pub(crate) disk: MemoryDisk,
    pub(crate) data: PathBuf,
}

/// All other running hosts.
#[derive(Debug, Clone, Default)]
pub(crate) struct OtherHosts(pub(crate) Vec<RunningHost>);

impl RepairSources for OtherHosts {
    fn each(&mut self) -> Box<dyn Iterator<Item = Box<dyn RepairSource>> + '_> {
        Box::new(
            self.0
                .iter()
                .map(|running| Box::new(running.clone()) as Box<dyn RepairSource>),
        )
    }
}

impl RepairSource for RunningHost {
    fn host(&self) -> HostId {
        self.host
    }

    fn file(
        &mut self,
        chapter: ChapterNumber,
        name: &str,
        offset: u64,
    ) -> Result<FilePart, BulkError> {
        let Self { host, disk, data } = self;
        let refused = |reason| BulkError::Refused {
            host: *host,
            reason,
        };
        read_file_part(
            &*disk,
            data.as_path(),
            chapter,
            name,
            offset,
            MAX_RESPONSE_BYTES,
        )
        .map_err(refused)
    }
}
