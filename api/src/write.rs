//! Writes that clients may repeat: a request that is sent again with the same `Idempotency-Key`
//! takes effect once.

use std::sync::atomic::{AtomicU64, Ordering};

use http::HeaderMap;
use log_format::ids::{CommandId, LogIndex};
use projections::decide::{Caller, CommandBody};

use crate::auth::{self, digest};
use crate::error::{ApiError, Code};
use crate::ports::{NoRandomness, Ports, Random, SubmitError};

const IDEMPOTENCY_KEY: &str = "idempotency-key";
/// Characters of a key: room for a UUID and a prefix.
const LONGEST_KEY: usize = 128;

/// Keys for requests without one. They must be unique, not secret: a random text for each run of
/// the process and a counter, so that a write needs no system call for randomness.
#[derive(Debug)]
pub(crate) struct IdempotencyKeys {
    run: String,
    next: AtomicU64,
}

impl IdempotencyKeys {
    /// Draws this run's text.
    pub(crate) fn new(random: &Random) -> Result<Self, NoRandomness> {
        Ok(Self { run: auth::random_text(random)?, next: AtomicU64::new(1) })
    }

    /// The id of a command that the server submits by itself.
    pub(crate) fn own_command(&self, number: u64) -> CommandId {
        command_id(&[self.run.as_bytes(), &number.to_be_bytes()])
    }

    fn next(&self) -> String {
        format!("{}-{}", self.run, self.next.fetch_add(1, Ordering::Relaxed))
    }
}

/// The identity of a write, made of its key and of the request itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct IdempotentWrite {
    /// The command's id: the leader applies a command once.
    pub(crate) id: CommandId,
    /// The `Idempotency-Key` with which the client can repeat the request.
    key: String,
    /// The client, with its credential.
    by: Caller,
}

impl IdempotentWrite {
    /// Takes the client's key, or the next of `keys`. `request` is what tells one request from
    /// another: caller, method, path, query and body.
    pub(crate) fn new(
        headers: &HeaderMap,
        keys: &IdempotencyKeys,
        by: Caller,
        request: [&[u8]; 5],
    ) -> Result<Self, ApiError> {
        let key = match headers.get(IDEMPOTENCY_KEY) {
            Some(value) => {
                value.to_str().ok().filter(|key| is_key(key)).map(str::to_owned).ok_or_else(|| {
                    let reason = format!("send 1 to {LONGEST_KEY} visible ASCII characters");
                    ApiError::invalid_parameter(IDEMPOTENCY_KEY, reason)
                })?
            }
            None => keys.next(),
        };
        Ok(Self { id: command_id(&[&digest(&request), key.as_bytes()]), key, by })
    }

    /// The identity of one part, for a write that needs several commands.
    pub(crate) fn part(&self, place: usize) -> Self {
        let place = u64::try_from(place).unwrap_or(u64::MAX).to_be_bytes();
        Self { id: command_id(&[&self.id.get(), &place]), ..self.clone() }
    }

    /// Submits a command and waits until this host has applied its events; returns their entry.
    pub(crate) async fn submit(&self, ports: &Ports, command: CommandBody) -> Result<LogIndex, ApiError> {
        let submitted = ports.submit.submit(self.id, self.by.clone(), command).await;
        submitted.map(|accepted| accepted.index).map_err(|error| self.problem(error, ports))
    }

    fn problem(&self, error: SubmitError, ports: &Ports) -> ApiError {
        match error {
            SubmitError::Rejected(refusal) => ApiError::rejected(&refusal),
            SubmitError::NoLeader { .. } if ports.reads.cluster().is_removed => {
                let advice = "this host was removed from the cluster; use another host, and stop this one";
                ApiError::new(Code::NoLeader, advice).with("removed", true)
            }
            SubmitError::NoLeader { hint } => {
                let advice = "no host can accept changes; try again when a majority of hosts is up";
                let leader = hint.map(|host| host.to_string());
                ApiError::new(Code::NoLeader, advice).with("leader", leader).retry_soon()
            }
            SubmitError::Unknown => {
                let advice = "send the same request again with this idempotency_key";
                ApiError::new(Code::OutcomeUnknown, advice)
                    .with("idempotency_key", self.key.as_str())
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
    id.iter_mut().zip(digest(parts)).for_each(|(byte, hashed)| *byte = hashed);
    CommandId::new(id)
}

fn is_key(key: &str) -> bool {
    (1..=LONGEST_KEY).contains(&key.len()) && key.bytes().all(|byte| byte.is_ascii_graphic())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn generated_keys_are_unique_and_valid() {
        let random = |seed: u8| -> Random {
            Arc::new(move |bytes: &mut [u8]| {
                bytes.fill(seed);
                Ok(())
            })
        };
        let (one, other) =
            (IdempotencyKeys::new(&random(1)).unwrap(), IdempotencyKeys::new(&random(2)).unwrap());
        let keys = [one.next(), one.next(), other.next()];
        assert!(keys.iter().all(|key| is_key(key)));
        assert!(keys[0] != keys[1] && keys[0] != keys[2]);
    }
}
