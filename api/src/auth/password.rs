//! Hashes and checks passwords with argon2id, a few at a time.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use argon2::Argon2;
use projections::common::{to_nfc, unicode_forms};
use subtle::ConstantTimeEq;
use tokio::sync::Semaphore;

use crate::error::{ApiError, Code};

/// The allowed length of a password in characters. Length is the only rule (NIST SP 800-63B).
const CHARACTERS: RangeInclusive<usize> = 12..=256;
/// The maximum number of concurrent hashes. Each takes 19 MiB and some 30 ms of a core.
const HASHES_AT_ONCE: usize = 2;
/// How long an attempt waits for a permit before the host answers that it is busy.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(5);
/// The first byte of a stored password, which names [`hash`] and its costs. Salt and hash follow.
const SCHEME: u8 = 1;

pub(super) type Hash = [u8; 32];
pub(super) type Salt = [u8; 16];

/// Hashes passwords on blocking threads.
pub(crate) struct Hasher {
    permits: Arc<Semaphore>,
}

impl Default for Hasher {
    fn default() -> Self {
        Self {
            permits: Arc::new(Semaphore::new(HASHES_AT_ONCE)),
        }
    }
}

impl Hasher {
    /// Hashes a new password for storage. It is normalised to composed Unicode, so that every
    /// keyboard can type it.
    pub(crate) async fn hash_for_storage(
        &self,
        password: String,
        salt: Salt,
    ) -> Result<Vec<u8>, ApiError> {
        self.stored_form(to_nfc(&password), salt).await
    }

    /// Whether this is the stored password, in any Unicode form. With nothing stored it takes as
    /// long as with a wrong one.
    pub(crate) async fn matches(&self, password: String, stored: &[u8]) -> Result<bool, ApiError> {
        let salt = stored
            .get(1..)
            .and_then(<[u8]>::first_chunk)
            .copied()
            .unwrap_or_default();
        for form in unicode_forms(&password) {
            if self.stored_form(form, salt).await?.ct_eq(stored).into() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn stored_form(&self, password: String, salt: Salt) -> Result<Vec<u8>, ApiError> {
        Ok([
            [SCHEME].as_slice(),
            &salt,
            &self.hash(password, salt).await?,
        ]
        .concat())
    }

    pub(super) async fn hash(&self, password: String, salt: Salt) -> Result<Hash, ApiError> {
        let permit =
            tokio::time::timeout(QUEUE_TIMEOUT, Arc::clone(&self.permits).acquire_owned()).await;
        let Ok(Ok(permit)) = permit else {
            return Err(
                ApiError::new(Code::Busy, "too many attempts are waiting; try again")
                    .retry_after(QUEUE_TIMEOUT),
            );
        };
        // The thread keeps the permit, even if the client disconnects.
        let hashed = tokio::task::spawn_blocking(move || (hash(&password, &salt), permit)).await;
        hashed
            .ok()
            .and_then(|(hash, _)| hash)
            .ok_or_else(|| ApiError::new(Code::Internal, "the password could not be hashed"))
    }
}

/// Checks the length of a new password. The error does not quote the password.
pub(crate) fn check_length(password: &str) -> Result<(), ApiError> {
    let count = to_nfc(password).chars().count();
    let min_chars = CHARACTERS.start();
    let max_chars = CHARACTERS.end();
    if CHARACTERS.contains(&count) {
        return Ok(());
    }
    Err(ApiError::invalid_field(
        "password",
        format!("it has {count} characters; use {min_chars} to {max_chars}, such as four words"),
    ))
}

/// argon2id with the crate's defaults (19 MiB, two passes, one lane: OWASP's first choice). A test
/// notices if they change.
pub(super) fn hash(password: &str, salt: &Salt) -> Option<Hash> {
    let mut hash = Hash::default();
    let hashed = Argon2::default().hash_password_into(password.as_bytes(), salt, &mut hash);
    hashed.ok().map(|()| hash)
}

#[cfg(test)]
mod tests {
    use argon2::{Algorithm, Params, Version};

    use super::*;

    #[tokio::test]
    async fn a_password_that_was_stored_in_either_unicode_form_is_typed_in_either() {
        let hasher = Hasher::default();
        let forms = ["J\u{f6}rg", "Jo\u{308}rg"].map(str::to_owned);
        for typed_then in &forms {
            let stored = hasher
                .stored_form(typed_then.clone(), [7; 16])
                .await
                .unwrap();
            for typed_now in &forms {
                assert!(hasher.matches(typed_now.clone(), &stored).await.unwrap());
            }
            assert!(!hasher.matches("Jorg".to_owned(), &stored).await.unwrap());
        }
    }

    #[test]
    fn the_costs_are_those_of_stored_passwords() {
        let costs = Params::new(19 * 1_024, 2, 1, None).unwrap();
        let mut expected = Hash::default();
        let first = Argon2::new(Algorithm::Argon2id, Version::V0x13, costs);
        first
            .hash_password_into(b"word", &[7; 16], &mut expected)
            .unwrap();
        assert_eq!(hash("word", &[7; 16]), Some(expected));
    }
}
