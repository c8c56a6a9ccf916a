//! The audit log.

use futures_util::future::BoxFuture;
use projections::audit::{Found, Query};
use tokio::sync::mpsc;

use super::PastError;

/// The pieces of a file. An error is the last one.
pub type ChunkStream = mpsc::Receiver<Result<Vec<u8>, PastError>>;

/// Reads the audit log of this host.
pub trait AuditLog: Send + Sync + 'static {
    /// Finds records with bounded work; [`Found::next`] says where the search goes on.
    fn records(&self, query: Query) -> BoxFuture<'_, Result<Found, PastError>>;

    /// Writes the file that `palisade audit verify` checks, as fast as its pieces are taken. Only
    /// the query's entries and times count: a proof has whole chapters.
    fn proof(&self, query: Query) -> Result<ChunkStream, PastError>;
}
