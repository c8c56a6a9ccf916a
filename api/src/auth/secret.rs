//! Random secrets, shown once and kept as SHA-256. 256 random bits cannot be guessed, so no slower
//! hash is needed.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use thiserror::Error;

use crate::ports::{NoRandomness, Random};

const LENGTH: usize = 32;

/// Thirty-two random bytes as base64url: 43 characters.
pub(crate) fn random_text(random: &Random) -> Result<String, NoRandomness> {
    Ok(URL_SAFE_NO_PAD.encode(generate::<LENGTH>(random)?))
}

pub(crate) fn generate<const N: usize>(random: &Random) -> Result<[u8; N], NoRandomness> {
    let mut bytes = [0; N];
    random(&mut bytes).map(|()| bytes)
}

/// SHA-256 over the parts, each preceded by its length, so that no two lists of parts share a
/// digest.
pub(crate) fn digest(parts: &[&[u8]]) -> [u8; LENGTH] {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update(u64::try_from(part.len()).unwrap_or(u64::MAX).to_le_bytes());
        hasher.update(part);
    }
    hasher.finalize().into()
}

/// A token in a file that only the host's own user can read: one for the command line, one for
/// monitoring. Only its hash is kept in memory.
#[derive(Clone, PartialEq, Eq)]
pub struct LocalToken([u8; LENGTH]);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("a local token is 32 bytes in base64url")]
pub struct NotALocalToken;

impl LocalToken {
    /// Generates a token, and returns it with the text for its file.
    pub fn generate(random: &Random) -> Result<(Self, String), NoRandomness> {
        let text = random_text(random)?;
        Ok((Self(digest(&[text.as_bytes()])), text))
    }

    /// Reads the text of the file; surrounding white space is ignored.
    pub fn from_text(text: &str) -> Result<Self, NotALocalToken> {
        let text = text.trim();
        let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| NotALocalToken)?;
        if bytes.len() != LENGTH {
            return Err(NotALocalToken);
        }
        Ok(Self(digest(&[text.as_bytes()])))
    }

    /// Whether `text` is this token, in constant time.
    pub(super) fn matches(&self, text: &str) -> bool {
        digest(&[text.as_bytes()]).ct_eq(&self.0).into()
    }
}

impl fmt::Debug for LocalToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LocalToken(…)")
    }
}
