//! The one-time password: the host prints it at its own shell, and it is valid for one sign-in.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::Duration;

use subtle::ConstantTimeEq;
use tokio::time::Instant;

use super::lock;
use super::password::{Hash, Hasher, Salt, hash};
use crate::error::ApiError;
use crate::ports::{NoRandomness, Random};

/// Letters and digits that are hard to confuse on a terminal (Crockford's base 32, in lower case).
const ALPHABET: &[u8; 32] = b"0123456789abcdefghjkmnpqrstvwxyz";
/// Characters of a password: 125 bits.
const CHARACTERS: usize = 25;
/// Characters between hyphens.
const GROUP: usize = 5;
/// The maximum number of characters that are hashed. No password is longer.
const LONGEST_INPUT: usize = 128;
/// How long an unused password stays valid.
pub(super) const VALID_FOR: Duration = Duration::from_secs(15 * 60);
/// The maximum number of pending passwords. A further one replaces the oldest.
pub(super) const MAX_PENDING_PASSWORDS: usize = 8;

struct PendingPassword {
    hash: Hash,
    expires: Instant,
}

/// The passwords that were issued and not used yet, the oldest first.
pub(super) struct OneTimePasswords {
    pending: Mutex<VecDeque<PendingPassword>>,
    /// All pending passwords share one salt, so that an attempt costs only one hash.
    salt: Salt,
    hasher: Hasher,
}

impl OneTimePasswords {
    pub(super) fn new(random: &Random) -> Result<Self, NoRandomness> {
        let mut salt = Salt::default();
        random(&mut salt)?;
        Ok(Self {
            pending: Mutex::default(),
            salt,
            hasher: Hasher::default(),
        })
    }

    /// Makes a password. Only its hash is kept.
    pub(super) fn issue(&self, random: &Random, now: Instant) -> Result<String, NoRandomness> {
        let password = generate_password(random)?;
        let hash = hash(&normalised(&password), &self.salt);
        let mut pending = lock(&self.pending);
        if pending.len() >= MAX_PENDING_PASSWORDS {
            pending.pop_front();
        }
        pending.extend(hash.map(|hash| PendingPassword {
            hash,
            expires: now + VALID_FOR,
        }));
        Ok(password)
    }

    /// Consumes a pending password, and returns whether there was one. Of two concurrent callers
    /// only one succeeds.
    pub(super) async fn consume(&self, password: String, now: Instant) -> Result<bool, ApiError> {
        let computed = self.hasher.hash(normalised(&password), self.salt).await?;
        Ok(self
            .remove_by_hash(&computed)
            .is_some_and(|taken| now < taken.expires))
    }

    fn remove_by_hash(&self, hash: &Hash) -> Option<PendingPassword> {
        let mut pending = lock(&self.pending);
        let position = pending
            .iter()
            .position(|pending| bool::from(pending.hash.ct_eq(hash)))?;
        pending.remove(position)
    }
}

/// Generates a password that people can copy by hand.
pub(crate) fn generate_password(random: &Random) -> Result<String, NoRandomness> {
    let mut bytes = [0; CHARACTERS];
    random(&mut bytes)?;
    let characters = bytes.map(|byte| {
        char::from(
            ALPHABET
                .get(usize::from(byte % 32))
                .copied()
                .unwrap_or(b'0'),
        )
    });
    let groups: Vec<String> = characters
        .chunks(GROUP)
        .map(|group| group.iter().collect())
        .collect();
    Ok(groups.join("-"))
}

/// Undoes what people change when they copy a password: hyphens, white space, capitals.
pub(super) fn normalised(password: &str) -> String {
    let significant_chars = password
        .chars()
        .filter(|character| *character != '-' && !character.is_whitespace());
    significant_chars
        .take(LONGEST_INPUT)
        .collect::<String>()
        .to_ascii_lowercase()
}
