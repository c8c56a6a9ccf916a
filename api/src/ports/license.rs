//! The licence server, as the API sees it.

use thiserror::Error;

/// Why a licence file could not be downloaded.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum LicenseFetchError {
    /// The host's configuration names no server.
    #[error("no licence server is configured")]
    NoServer,
    /// The server did not deliver; the text says why, and what to do.
    #[error("{0}")]
    Failed(String),
}
