//! The one-time password: the host prints it at its own shell, and it is valid for one sign-in.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::Duration;

use argon2::Argon2;
use subtle::ConstantTimeEq;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::lock;
use crate::error::{ApiError, Code};
use crate::ports::{NoRandomness, Random};

/// Letters and digits that are hard to confuse on a terminal (Crockford's base 32, in lower case).
const ALPHABET: &[u8; 32] = b"0123456789abcdefghjkmnpqrstvwxyz";
/// Characters of a password: 125 bits.
const CHARACTERS: usize = 25;
/// Characters between hyphens.
const GROUP: usize = 5;
/// Characters that are hashed at most: no password is longer.
const LONGEST_INPUT: usize = 128;
/// Hashes at once: each takes 19 MiB and some 30 ms of a core.
const HASHES_AT_ONCE: usize = 2;
/// How long an attempt waits for its turn to be hashed before the host answers that it is busy.
const LONGEST_QUEUE: Duration = Duration::from_secs(5);
/// How long a password waits for its use.
pub(super) const VALID_FOR: Duration = Duration::from_secs(15 * 60);
/// Passwords that are pending at once; another one replaces the oldest.
pub(super) const MOST_PENDING: usize = 8;

type Hash = [u8; 32];
type Salt = [u8; 16];

/// What is kept of an issued password.
struct Pending {
    hash: Hash,
    expires: Instant,
}

/// The passwords that were issued and not used yet, the oldest first.
pub(super) struct OneTimePasswords {
    pending: Mutex<VecDeque<Pending>>,
    /// One for all, so that an attempt costs one hash however many are pending.
    salt: Salt,
    turns: Semaphore,
}

impl OneTimePasswords {
    /// Starts without a pending password.
    pub(super) fn new(random: &Random) -> Result<Self, NoRandomness> {
        let mut salt = Salt::default();
        random(&mut salt)?;
        Ok(Self { pending: Mutex::default(), salt, turns: Semaphore::new(HASHES_AT_ONCE) })
    }

    /// Makes a password. Only its hash is kept.
    pub(super) fn issue(&self, random: &Random, now: Instant) -> Result<String, NoRandomness> {
        let mut draw = [0; CHARACTERS];
        random(&mut draw)?;
        let characters =
            draw.map(|byte| char::from(ALPHABET.get(usize::from(byte % 32)).copied().unwrap_or(b'0')));
        let groups: Vec<String> = characters.chunks(GROUP).map(|group| group.iter().collect()).collect();
        let password = groups.join("-");
        let hash = hash(&normalised(&password), &self.salt);
        let mut pending = lock(&self.pending);
        if MOST_PENDING <= pending.len() {
            pending.pop_front();
        }
        pending.extend(hash.map(|hash| Pending { hash, expires: now + VALID_FOR }));
        Ok(password)
    }

    /// Whether this is a pending password, which is then used up: of two callers at the same time
    /// one gets in.
    pub(super) async fn spend(&self, password: String, now: Instant) -> Result<bool, ApiError> {
        let turn = tokio::time::timeout(LONGEST_QUEUE, self.turns.acquire()).await;
        let Ok(Ok(_turn)) = turn else {
            return Err(ApiError::new(Code::Busy, "too many attempts are waiting; try again")
                .retry_after(LONGEST_QUEUE));
        };
        let (input, salt) = (normalised(&password), self.salt);
        let computed = tokio::task::spawn_blocking(move || hash(&input, &salt)).await.ok().flatten();
        Ok(computed.and_then(|computed| self.take(&computed)).is_some_and(|taken| now < taken.expires))
    }

    fn take(&self, hash: &Hash) -> Option<Pending> {
        let mut pending = lock(&self.pending);
        let place = pending.iter().position(|pending| bool::from(pending.hash.ct_eq(hash)))?;
        pending.remove(place)
    }
}

/// Undoes what people change when they copy a password: hyphens, white space, capitals.
fn normalised(password: &str) -> String {
    let kept = password.chars().filter(|character| *character != '-' && !character.is_whitespace());
    kept.take(LONGEST_INPUT).collect::<String>().to_ascii_lowercase()
}

/// argon2id with the crate's defaults (19 MiB, two passes, one lane: OWASP's first choice).
fn hash(password: &str, salt: &Salt) -> Option<Hash> {
    let mut hash = Hash::default();
    let hashed = Argon2::default().hash_password_into(password.as_bytes(), salt, &mut hash);
    hashed.ok().map(|()| hash)
}
