//! Writes that clients may repeat: a request that is sent again with the same `Idempotency-Key`
//! takes effect once. Another request with that key is refused by the host that took the first.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use http::{HeaderMap, HeaderValue};
use log_format::ids::{CommandId, LogIndex};
use projections::access::Caller;
use projections::model::CommandBody;

use crate::auth::{self, digest, lock};
use crate::error::{ApiError, Code};
use crate::ports::{NoRandomness, Ports, Random, SubmitError};

const IDEMPOTENCY_KEY: &str = "idempotency-key";
/// The maximum length of a key: enough for a UUID and a prefix.
const MAX_KEY_LENGTH: usize = 128;
/// A host remembers at least this many idempotency keys, and at most twice as many: about 2 MiB.
const REMEMBERED_KEYS: usize = 8_192;

/// Keys for requests without one. They must be unique, not secret: a random text for each run of
/// the process and a counter, so that a write needs no system call for randomness.
#[derive(Debug)]
pub(crate) struct IdempotencyKeys {
    run: String,
    next: AtomicU64,
    used: Arc<Mutex<UsedKeys>>,
}

impl IdempotencyKeys {
    /// Generates this run's random text.
    pub(crate) fn new(random: &Random) -> Result<Self, NoRandomness> {
        Ok(Self {
            run: auth::random_text(random)?,
            next: AtomicU64::new(1),
            used: Arc::default(),
        })
    }

    /// The id of a command that the server submits by itself.
    pub(crate) fn own_command_id(&self, number: u64) -> CommandId {
        command_id(&[self.run.as_bytes(), &number.to_be_bytes()])
    }

    fn next(&self) -> String {
        format!("{}-{}", self.run, self.next.fetch_add(1, Ordering::Relaxed))
    }
}

/// Maps the hash of a key, with its caller, method and path, to the hash of the request that used
/// it.
#[derive(Debug, Default)]
struct UsedKeys {
    newer: BTreeMap<[u8; 32], [u8; 32]>,
    older: BTreeMap<[u8; 32], [u8; 32]>,
}

/// A client's idempotency key, and the request that uses it.
#[derive(Debug, Clone)]
struct KeyClaim {
    key: [u8; 32],
    request: [u8; 32],
    used: Arc<Mutex<UsedKeys>>,
}

impl KeyClaim {
    /// Whether the key is unused; an error if another request has used it.
    fn is_free(&self, used: &UsedKeys) -> Result<bool, ApiError> {
        match used
            .newer
            .get(&self.key)
            .or_else(|| used.older.get(&self.key))
        {
            Some(request) if *request != self.request => Err(ApiError::new(
                Code::KeyReused,
                "this Idempotency-Key was used with another body or query; send a new key with a new request",
            )),
            known => Ok(known.is_none()),
        }
    }

    /// Marks the key as used; returns whether it was free.
    fn mark_used(&self) -> Result<bool, ApiError> {
        let mut used = lock(&self.used);
        let is_free = self.is_free(&used)?;
        if used.newer.len() >= REMEMBERED_KEYS {
            used.older = std::mem::take(&mut used.newer);
        }
        used.newer.insert(self.key, self.request);
        Ok(is_free)
    }
}

/// The identity of a write, made of its key and of the request itself.
#[derive(Debug, Clone)]
pub(crate) struct IdempotentWrite {
    /// The command's id: the leader applies a command once.
    pub(crate) id: CommandId,
    /// The `Idempotency-Key` with which the client can repeat the request.
    key: String,
    /// The client, with its credential.
    by: Caller,
    /// `None` if the client has sent no key.
    claim: Option<KeyClaim>,
}

impl IdempotentWrite {
    /// Uses the client's key, or else the next of `keys`. `request` identifies the request: caller,
    /// method, path, query and body.
    pub(crate) fn new(
        headers: &HeaderMap,
        keys: &IdempotencyKeys,
        by: Caller,
        request: [&[u8]; 5],
    ) -> Result<Self, ApiError> {
        let client_key = headers.get(IDEMPOTENCY_KEY).map(read_key).transpose()?;
        let [caller, method, path, ..] = request;
        let request = digest(&request);
        let claim = client_key.as_ref().map(|key| KeyClaim {
            key: digest(&[caller, method, path, key.as_bytes()]),
            request,
            used: Arc::clone(&keys.used),
        });
        let key = client_key.unwrap_or_else(|| keys.next());
        Ok(Self {
            id: command_id(&[&request, key.as_bytes()]),
            key,
            by,
            claim,
        })
    }

    /// Refuses a key that another request has used, before anything is done.
    pub(crate) fn ensure_key_not_reused(self) -> Result<Self, ApiError> {
        self.claim
            .as_ref()
            .map(|claim| claim.is_free(&lock(&claim.used)))
            .transpose()?;
        Ok(self)
    }

    /// Skips the check of the key and leaves it unused, for a request that cannot be compared with
    /// an earlier one.
    pub(crate) fn without_key_check(self) -> Self {
        Self {
            claim: None,
            ..self
        }
    }

    /// The identity of one part, for a write that needs several commands.
    pub(crate) fn part(&self, position: usize) -> Self {
        self.part_named(&u64::try_from(position).unwrap_or(u64::MAX).to_be_bytes())
    }

    /// The identity of one part by its name, for parts whose positions may differ when the request
    /// is repeated.
    pub(crate) fn part_named(&self, name: &[u8]) -> Self {
        Self {
            id: command_id(&[&self.id.get(), name]),
            ..self.clone()
        }
    }

    /// Submits a command and waits until this host has applied its events; returns their entry.
    pub(crate) async fn submit(
        &self,
        ports: &Ports,
        command: CommandBody,
    ) -> Result<LogIndex, ApiError> {
        let was_free = self.claim.as_ref().map(KeyClaim::mark_used).transpose()? == Some(true);
        let submitted = ports.submit.submit(self.id, self.by.clone(), command).await;
        // A request without effect may be corrected under the same key.
        let had_no_effect = submitted
            .as_ref()
            .is_err_and(|error| !matches!(error, SubmitError::Unknown));
        if was_free
            && had_no_effect
            && let Some(claim) = &self.claim
        {
            lock(&claim.used).newer.remove(&claim.key);
        }
        submitted
            .map(|accepted| accepted.index)
            .map_err(|error| self.to_api_error(error, ports))
    }

    fn to_api_error(&self, error: SubmitError, ports: &Ports) -> ApiError {
        match error {
            SubmitError::Rejected(refusal) => ApiError::rejected(&refusal),
            SubmitError::NoLeader { .. } if ports.reads.cluster().is_removed => {
                let advice =
                    "this host was removed from the cluster; use another host, and stop this one";
                ApiError::new(Code::NoLeader, advice).with(|problem| problem.removed = Some(true))
            }
            SubmitError::NoLeader { hint } => {
                let advice = "no host can accept changes; try again when a majority of hosts is up";
                let leader = hint.map(|host| host.to_string());
                ApiError::new(Code::NoLeader, advice)
                    .with(|problem| problem.leader = Some(leader))
                    .retry_soon()
            }
            SubmitError::Unknown => {
                let advice = "send the same request again with this idempotency_key";
                ApiError::new(Code::OutcomeUnknown, advice)
                    .with(|problem| problem.idempotency_key = Some(self.key.clone()))
                    .retry_soon()
            }
            SubmitError::Busy => {
                ApiError::new(Code::Busy, "the change did not take effect; try again").retry_soon()
            }
        }
    }
}

fn command_id(parts: &[&[u8]]) -> CommandId {
    let mut id = [0; 16];
    for (byte, hashed) in id.iter_mut().zip(digest(parts)) {
        *byte = hashed;
    }
    CommandId::new(id)
}

/// Reads a key, bare or as a quoted string of a structured field (RFC 8941, 3.3.3).
fn read_key(value: &HeaderValue) -> Result<String, ApiError> {
    let text = value.to_str().unwrap_or_default();
    let key = match text
        .strip_prefix('"')
        .and_then(|text| text.strip_suffix('"'))
    {
        Some(quoted) => {
            let parts = quoted.split("\\\\").map(|part| part.replace("\\\"", "\""));
            parts.collect::<Vec<_>>().join("\\")
        }
        None => text.to_owned(),
    };
    let reason = || format!("send 1 to {MAX_KEY_LENGTH} visible ASCII characters");
    Some(key)
        .filter(|key| is_valid_key(key))
        .ok_or_else(|| ApiError::invalid_parameter(IDEMPOTENCY_KEY, reason()))
}

fn is_valid_key(key: &str) -> bool {
    (1..=MAX_KEY_LENGTH).contains(&key.len()) && key.bytes().all(|byte| byte.is_ascii_graphic())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_are_no_part_of_a_key() {
        let read = |text| read_key(&HeaderValue::from_static(text)).ok();
        assert_eq!(read(r#""a\"b\\c""#).as_deref(), Some(r#"a"b\c"#));
        assert_eq!([read("\"a\""), read("\"\"")], [read("a"), None]);
    }

    #[test]
    fn old_keys_are_forgotten() {
        let used = Arc::<Mutex<UsedKeys>>::default();
        let claim = |number: usize| KeyClaim {
            key: digest(&[&number.to_be_bytes()]),
            request: [0; 32],
            used: used.clone(),
        };
        assert!((0..=2 * REMEMBERED_KEYS).all(|number| claim(number).mark_used().unwrap()));
        assert_eq!(
            [0, REMEMBERED_KEYS].map(|number| claim(number).is_free(&lock(&used)).unwrap()),
            [true, false]
        );
    }

    #[test]
    fn generated_keys_are_unique_and_valid() {
        let random = |seed: u8| -> Random {
            Arc::new(move |bytes: &mut [u8]| {
                bytes.fill(seed);
                Ok(())
            })
        };
        let one = IdempotencyKeys::new(&random(1)).unwrap();
        let other = IdempotencyKeys::new(&random(2)).unwrap();
        let keys = [one.next(), one.next(), other.next()];
        assert!(keys.iter().all(|key| is_valid_key(key)));
        assert!(keys[0] != keys[1] && keys[0] != keys[2]);
    }
}
