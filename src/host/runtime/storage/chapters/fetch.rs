//! Fetches the files of chapters from another host, over the bulk connection.

use consensus::rt::bulk::{BulkClient, BulkError, FilePart};
use log_format::ids::{ChapterNumber, HostId};
use node::seal::fetch::RepairSource;
use tokio::runtime::Handle;

/// A connection to another host.
pub(in crate::runtime) struct Connected {
    pub(in crate::runtime) client: BulkClient,
    pub(in crate::runtime) tokio: Handle,
}

impl RepairSource for Connected {
    fn host(&self) -> HostId {
        self.client.host()
    }

    fn file(
        &mut self,
        chapter: ChapterNumber,
        name: &str,
        offset: u64,
    ) -> Result<FilePart, BulkError> {
        self.tokio
            .block_on(self.client.chapter_file(chapter.get(), name, offset))
    }
}
