//! Fetches the damaged parts of this host's log and chapters from other hosts, at its start.

use std::net::SocketAddr;

use anyhow::Context;
use config::Config;
use consensus::rt::bulk::BulkClient;
use log_format::ids::{HostId, LogIndex};
use log_format::repair::NeededRecords;
use log_format::wal::{ConfState, LogEntry, WalIdentity};
use node::seal::fetch::RepairSource;
use tokio::runtime::Runtime;

use crate::runtime::identity::{Addresses, CertificateFiles};
use crate::runtime::storage::chapters::fetch::Connected;
use crate::runtime::storage::data_dir::DataDirectory;
use crate::runtime::storage::log::{Fetched, RecordSources};

/// The other hosts, as sources for damaged data.
pub(crate) struct PeerRepairSources<'a> {
    identity: WalIdentity,
    files: CertificateFiles,
    peers: Vec<(HostId, SocketAddr)>,
    first_members: ConfState,
    tokio: &'a Runtime,
}

impl<'a> PeerRepairSources<'a> {
    pub(crate) fn new(config: &Config, identity: WalIdentity, tokio: &'a Runtime) -> Self {
        let remembered = DataDirectory::open(&config.data).members();
        Self {
            identity,
            files: CertificateFiles::new(&config.cluster),
            peers: Addresses::new(config).hosts_to_ask(&remembered),
            first_members: config.cluster.first_members(),
            tokio,
        }
    }

    async fn connect(&self, host: HostId, address: SocketAddr) -> anyhow::Result<BulkClient> {
        Ok(BulkClient::connect(&self.files.tls()?, self.identity, host, address).await?)
    }
}

async fn fetch(
    mut client: BulkClient,
    mut next: LogIndex,
    last: LogIndex,
) -> anyhow::Result<Vec<LogEntry>> {
    let mut entries = Vec::new();
    while next <= last {
        let part = client.entries(next, last.next()).await?;
        next = part
            .last()
            .context("the peer has not got so far")?
            .index
            .next();
        entries.extend(part);
    }
    Ok(entries)
}

impl RecordSources for PeerRepairSources<'_> {
    fn fetch_from_each_host(
        &mut self,
        need: NeededRecords,
    ) -> Box<dyn Iterator<Item = Fetched> + '_> {
        let members = vec![self.first_members.clone()];
        let Some(range) = need.entries else {
            return Box::new(std::iter::empty());
        };
        let this = &*self;
        let (from, upto) = range;
        let answers = this.peers.iter().filter_map(move |(peer, address)| {
            tracing::info!(%peer, %from, %upto, "fetching the records of a damaged batch");
            let fetched = this.tokio.block_on(async {
                let client = this.connect(*peer, *address).await?;
                fetch(client, from, upto).await
            });
            let entries = fetched
                .map_err(|error| tracing::warn!(%peer, %error, "peer returned no entries"))
                .ok()?;
            Some(Fetched {
                entries,
                members: members.clone(),
            })
        });
        Box::new(answers)
    }
}

impl node::seal::repair::RepairSources for PeerRepairSources<'_> {
    fn each(&mut self) -> Box<dyn Iterator<Item = Box<dyn RepairSource>> + '_> {
        let this = &*self;
        let connected_sources = this.peers.iter().filter_map(move |(peer, address)| {
            tracing::info!(%peer, "fetching the damaged parts of a chapter");
            let connected = this.tokio.block_on(this.connect(*peer, *address));
            let client = connected
                .map_err(|error| tracing::warn!(%peer, %error, "cannot connect to peer"))
                .ok()?;
            let repair_source: Box<dyn RepairSource> = Box::new(Connected {
                client,
                tokio: this.tokio.handle().clone(),
            });
            Some(repair_source)
        });
        Box::new(connected_sources)
    }
}
