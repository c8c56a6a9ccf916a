//! Ceph's files for `palisade storage init`, and what `palisade doctor` says of shared pools.

use std::path::PathBuf;

use api_types::compute::PostPool;
use clap::Args;
use config::Config;
use engine_protocol::{EngineRequest, EngineResponse, SharedRequest};
use engines::Client;
use log_format::event::StoreKind;

use crate::finding::{Finding, Health};
use crate::print::escape_for_terminal;
use crate::{Failure, block_on};

/// The maximum size of Ceph's configuration and of its keyring, so that both fit into one request.
const MAX_FILE_BYTES: usize = 24 << 10;

#[derive(Args)]
pub(super) struct CephFiles {
    /// For rbd: Ceph's configuration, of which only the monitors are used
    #[arg(
        long = "ceph-config",
        id = "ceph_config",
        value_name = "FILE",
        required_if_eq("kind", "rbd"),
        requires = "kind"
    )]
    config: Option<PathBuf>,
    /// For rbd: the keyring of Ceph's user
    #[arg(
        long = "ceph-keyring",
        id = "ceph_keyring",
        value_name = "FILE",
        required_if_eq("kind", "rbd"),
        requires = "kind"
    )]
    keyring: Option<PathBuf>,
    /// For rbd: Ceph's user [default: the only one in the keyring]
    #[arg(
        long = "ceph-user",
        id = "ceph_user",
        value_name = "NAME",
        requires = "kind"
    )]
    user: Option<String>,
}

impl CephFiles {
    /// Builds a request with the contents of the files.
    pub(super) fn to_pool_request(&self) -> Result<PostPool, Failure> {
        let read = |path: &PathBuf| {
            let reason = match config::text_file::read(path) {
                Ok(text) if text.len() <= MAX_FILE_BYTES => return Ok(text),
                Ok(_) => {
                    "it has more than 24 KiB; leave out what this user does not need".to_owned()
                }
                Err(error) => error.to_string(),
            };
            Err(Failure::Usage(format!("read {}: {reason}", path.display())))
        };
        if let Some(keyring) = &self.keyring {
            crate::secret::warn_if_readable_by_others(keyring);
        }
        let [config, keyring] =
            [&self.config, &self.keyring].map(|path| path.as_ref().map(read).transpose());
        Ok(PostPool {
            ceph_config: config?,
            ceph_keyring: keyring?,
            ceph_user: self.user.clone(),
            ..PostPool::default()
        })
    }
}

/// The state of each shared pool of this host; nothing if it has none.
pub fn findings(config: &Config) -> Vec<Finding> {
    let client = Client::at(config.engines.clone());
    let pools = super::storage::query_capabilities(&client)
        .into_iter()
        .flat_map(|capabilities| capabilities.pools);
    let examine = |pool: String| {
        let finding = |health, text: &str| Finding {
            subject: "ceph",
            health,
            detail: escape_for_terminal(&format!("{pool}: {text}")),
        };
        let request = EngineRequest::Shared(SharedRequest::Examine(pool.clone()));
        match block_on(async { anyhow::Ok(client.execute(request).await) }) {
            Ok(Ok(EngineResponse::Advice(advice))) if advice.is_empty() => {
                vec![finding(
                    Health::Good,
                    "the key can write and fence, and Ceph notices a dead disk quickly",
                )]
            }
            Ok(Ok(EngineResponse::Advice(advice))) => advice
                .iter()
                .map(|prerequisite| finding(Health::Limited, &prerequisite.to_string()))
                .collect(),
            Ok(Err(problem)) => vec![finding(Health::Limited, &problem.detail)],
            Ok(Ok(_)) | Err(_) => vec![finding(
                Health::Limited,
                "the engine service does not answer",
            )],
        }
    };
    pools
        .filter(|pool| pool.kind == StoreKind::Rbd)
        .flat_map(|pool| examine(pool.name))
        .collect()
}
