//! Finds the addresses of outside servers through the system's resolver, with a cache.
//!
//! ```text
//!  answer ──1 minute──> asked again at the next use ──1 day without an answer──> forgotten
//! ```
//!
//! The name server may be the very machine that is under attack, and that is when notifications
//! matter. So the last answer is used while there is no newer one (RFC 8767). The system's resolver
//! follows `/etc/hosts` and `nsswitch.conf`, but does not report times to live.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell reads the clock and asks in a task of its own"
)]

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::time::timeout;

/// How long a cached answer is used without a new lookup: the shortest common time to live.
const FRESH_FOR: Duration = Duration::from_secs(60);
/// How long a cached answer is used if the resolver fails: time enough to repair it.
const MAX_STALE_AGE: Duration = Duration::from_secs(24 * 3_600);
/// How long a caller waits for a newer answer if there is an old one (RFC 8767, section 5).
const REFRESH_TIMEOUT: Duration = Duration::from_millis(1_800);
/// The maximum number of cached names: many times the feeds and servers of a cluster.
const MAX_NAMES: usize = 256;
/// The maximum number of addresses for one name. Pools have a handful.
const MAX_ADDRESSES: usize = 32;

/// One cache serves the whole process, like the system's resolver behind it.
static CACHE: Mutex<Cache> = Mutex::new(Cache(BTreeMap::new()));

/// Resolves a name to at least one address, in the resolver's order. An IP address resolves to
/// itself.
pub async fn resolve(name: &str) -> io::Result<Vec<IpAddr>> {
    if let Ok(address) = name.parse::<IpAddr>() {
        return Ok(vec![address.to_canonical()]);
    }
    let name = name.to_ascii_lowercase();
    let cached = lock_cache().get(&name, Instant::now());
    match cached {
        Cached::Fresh(addresses) => Ok(addresses),
        // The task goes on after the timeout, so that a slow answer reaches the cache.
        Cached::Stale(addresses) => {
            match timeout(REFRESH_TIMEOUT, tokio::spawn(lookup_and_cache(name))).await {
                Ok(Ok(Ok(newer))) => Ok(newer),
                Ok(Ok(Err(_)) | Err(_)) | Err(_) => Ok(addresses),
            }
        }
        Cached::Nothing => lookup_and_cache(name).await,
    }
}

/// Marks all cached names as stale, so that each is resolved again at its next use.
pub fn expire() {
    lock_cache().expire();
}

async fn lookup_and_cache(name: String) -> io::Result<Vec<IpAddr>> {
    let found = tokio::net::lookup_host((name.as_str(), 0)).await?;
    let addresses: Vec<_> = found
        .map(|found| found.ip().to_canonical())
        .take(MAX_ADDRESSES)
        .collect();
    if addresses.is_empty() {
        return Err(ErrorKind::NotFound.into());
    }
    lock_cache().put(name, addresses.clone(), Instant::now());
    Ok(addresses)
}

fn lock_cache() -> MutexGuard<'static, Cache> {
    CACHE.lock().unwrap_or_else(PoisonError::into_inner)
}

#[derive(Default)]
struct Cache(BTreeMap<String, Answer>);

struct Answer {
    addresses: Vec<IpAddr>,
    resolved_at: Instant,
    fresh_for: Duration,
}

#[derive(Debug, PartialEq, Eq)]
enum Cached {
    Fresh(Vec<IpAddr>),
    Stale(Vec<IpAddr>),
    Nothing,
}

impl Cache {
    fn get(&self, name: &str, now: Instant) -> Cached {
        match self
            .0
            .get(name)
            .map(|answer| (answer, now.duration_since(answer.resolved_at)))
        {
            Some((answer, age)) if age < answer.fresh_for => {
                Cached::Fresh(answer.addresses.clone())
            }
            Some((answer, age)) if age < MAX_STALE_AGE => Cached::Stale(answer.addresses.clone()),
            Some(_) | None => Cached::Nothing,
        }
    }

    /// Caches an answer. A full cache drops its oldest one.
    fn put(&mut self, name: String, addresses: Vec<IpAddr>, now: Instant) {
        self.0.insert(
            name,
            Answer {
                addresses,
                resolved_at: now,
                fresh_for: FRESH_FOR,
            },
        );
        let oldest = self
            .0
            .iter()
            .min_by_key(|(_, answer)| answer.resolved_at)
            .map(|(name, _)| name.clone());
        if self.0.len() > MAX_NAMES
            && let Some(oldest) = oldest
        {
            self.0.remove(&oldest);
        }
    }

    fn expire(&mut self) {
        for answer in self.0.values_mut() {
            answer.fresh_for = Duration::ZERO;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAME: &str = "hooks.example.net";

    fn addresses() -> Vec<IpAddr> {
        vec![IpAddr::from([192, 0, 2, 1])]
    }

    #[test]
    fn an_answer_is_fresh_for_a_minute_and_kept_for_a_day() {
        let mut cache = Cache::default();
        let start = Instant::now();
        assert_eq!(cache.get(NAME, start), Cached::Nothing);
        cache.put(NAME.to_owned(), addresses(), start);
        let after = |seconds| cache.get(NAME, start + Duration::from_secs(seconds));
        assert_eq!(after(59), Cached::Fresh(addresses()));
        assert_eq!(
            [after(60), after(86_399)],
            [Cached::Stale(addresses()), Cached::Stale(addresses())]
        );
        assert_eq!(after(86_400), Cached::Nothing);
        cache.expire();
        assert_eq!(cache.get(NAME, start), Cached::Stale(addresses()));
    }

    #[test]
    fn a_full_cache_drops_its_oldest_answer() {
        let mut cache = Cache::default();
        let start = Instant::now();
        cache.put(NAME.to_owned(), addresses(), start);
        for number in 0..MAX_NAMES {
            cache.put(
                format!("{number}.example.net"),
                addresses(),
                start + FRESH_FOR,
            );
        }
        assert_eq!(
            (cache.0.len(), cache.get(NAME, start + FRESH_FOR)),
            (MAX_NAMES, Cached::Nothing)
        );
    }
}
