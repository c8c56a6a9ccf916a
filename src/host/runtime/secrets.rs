//! Secrets of users. The log has each one encrypted (*sealed*) under a key of its own, and the
//! hosts that may vote keep those keys beside the log. Deleting a key thus erases its secret,
//! although the log never changes.
//!
//! The main type is `Vault`, which seals and opens secrets. A new key is on a majority of the
//! voters before its event is submitted. See docs/internals/access.md.

mod cipher;
pub(crate) mod maintenance;
mod store;
pub(crate) mod vault;

use config::Config;
use log_format::ids::SecretId;

use self::cipher::Key;
use self::store::{KeyStore, Stage};

/// Gives a stopped host the keys of another cluster's secrets.
pub(crate) fn store_keys(config: &Config, keys: &[(SecretId, [u8; 32])]) -> anyhow::Result<()> {
    let mut store = KeyStore::new(config);
    keys.iter()
        .try_for_each(|(id, key)| store.put(*id, Key(*key), Stage::Committed))
}
