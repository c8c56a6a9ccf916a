//! The audit log.

use futures_util::future::BoxFuture;
use projections::audit::{Found, Query};
use tokio::sync::mpsc;

use super::PastError;

/// The chunks of a file. An error ends the stream.
pub type ChunkStream = mpsc::Receiver<Result<Vec<u8>, PastError>>;

/// Reads the audit log of this host.
pub trait AuditLog: Send + Sync + 'static {
    /// Searches a bounded part of the log. [`Found::next`] says where to continue.
    fn records(&self, query: Query) -> BoxFuture<'_, Result<Found, PastError>>;

    /// Writes the file that `palisade audit verify` checks, as fast as its chunks are read. Only
    /// the query's entries and times count, since a proof consists of whole chapters (closed files
    /// of the log).
    fn proof(&self, query: Query) -> Result<ChunkStream, PastError>;
}
