//! Secrets that the log holds only encrypted.

use futures_util::future::BoxFuture;
use log_format::event::Sealed;
use thiserror::Error;

/// Seals (encrypts) and opens (decrypts) secrets. `purpose` names the secret and its owner, and
/// must be the same in both calls.
pub trait Secrets: Send + Sync + 'static {
    /// Encrypts a secret under a new key. Returns once a majority of the voters has the key.
    fn seal(&self, secret: Vec<u8>, purpose: String) -> BoxFuture<'_, Result<Sealed, SecretError>>;

    /// Decrypts a secret. A key that this host lacks is fetched from another one.
    fn open(&self, sealed: Sealed, purpose: String) -> BoxFuture<'_, Result<Vec<u8>, SecretError>>;
}

/// Why a secret cannot be sealed or opened now, as a text for users.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct SecretError(pub String);
