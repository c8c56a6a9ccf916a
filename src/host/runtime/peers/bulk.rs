//! Serves other hosts over the bulk connection: log entries, files of chapters, and files that the
//! log refers to. It also passes each [`PeerRequest`] to the part of the host that answers it.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context;
use bytes::Bytes;
use consensus::rt::bulk::{BulkSource, FilePart, Serving, StreamRequest};
use log_format::disk::StdDisk;
use log_format::event::HostRole;
use log_format::history::History;
use log_format::ids::{ChapterNumber, HostId, LogIndex};
use log_format::wal::LogEntry;
use node::seal::fetch;
use projections::access::Caller;
use projections::common::Rejection;
use tokio::runtime::Handle;

use super::enrolment::EnrolmentService;
use super::file_sync;
use crate::runtime::compute::host::EngineHost;
use crate::runtime::handle::HostHandle;
use crate::runtime::health::reports::HealthReports;
use crate::runtime::peer_request::{PeerRequest, Unreadable};
use crate::runtime::resource_metrics::reports::MetricsReports;
use crate::runtime::secrets::vault::Vault;
use crate::runtime::selftest::SelfTest;
use crate::shared_files::SharedFiles;

pub(crate) struct BulkService {
    pub(crate) history: History<StdDisk>,
    pub(crate) ca_key: PathBuf,
    pub(crate) host: Arc<HostHandle>,
    pub(crate) enrolment: Arc<EnrolmentService>,
    pub(crate) shared_files: Arc<SharedFiles>,
    pub(crate) selftest: Arc<SelfTest>,
    pub(crate) vault: Vault,
    pub(crate) engines: Arc<EngineHost>,
    pub(crate) health: Arc<HealthReports>,
    pub(crate) metrics: Arc<MetricsReports>,
    pub(crate) tokio: Handle,
}

impl BulkSource for BulkService {
    fn entries(
        &self,
        from: LogIndex,
        until: LogIndex,
        max_bytes: usize,
    ) -> Result<Vec<LogEntry>, String> {
        let until = until.min(self.history.wal().last().index.next());
        self.history
            .entries(from, until, max_bytes as u64)
            .map_err(|error| error.to_string())
    }

    fn chapter_file(
        &self,
        chapter: u64,
        name: &str,
        offset: u64,
        max_bytes: usize,
    ) -> Result<FilePart, String> {
        fetch::read_file_part(
            &StdDisk,
            &self.host.data,
            ChapterNumber::new(chapter),
            name,
            offset,
            max_bytes,
        )
    }

    fn stream(&self, from: HostId, request: StreamRequest) -> Serving {
        Box::pin(Arc::clone(&self.engines).serve_stream(from, request))
    }

    fn owner(&self, from: HostId, request: Bytes) -> Result<Bytes, String> {
        match PeerRequest::decode(&request) {
            Ok(request) => self.answer(from, request),
            Err(error) => {
                if matches!(error, Unreadable::ReportQuestion) {
                    // A host that may ask for no report does not learn which ones there are.
                    self.refuse_sensor_only(from)?;
                }
                Err(error.to_string())
            }
        }
    }
}

impl BulkService {
    fn answer(&self, from: HostId, request: PeerRequest) -> Result<Bytes, String> {
        match request {
            PeerRequest::CaKey => self.ca_key_for(from),
            PeerRequest::NewAuthority(caller) => self.rotate_authority(from, caller),
            PeerRequest::KeepSecretKey { id, key } => {
                self.vault.keep_key_of_peer(from, id, key)?;
                Ok(Bytes::new())
            }
            PeerRequest::SendSecretKey(id) => self.vault.key_for_peer(from, id),
            PeerRequest::FilePart { digest, offset } => {
                file_sync::read_part(&self.shared_files, digest, offset)
            }
            PeerRequest::SelfTest(request) => {
                self.tokio.block_on(self.selftest.answer(from, request))
            }
            PeerRequest::Engines(request) => self
                .tokio
                .block_on(self.engines.answer_peer_request(from, request)),
            PeerRequest::Health(request) => {
                self.refuse_sensor_only(from)?;
                self.health.answer(from, request)
            }
            PeerRequest::Metrics(request) => {
                self.refuse_sensor_only(from)?;
                self.tokio.block_on(self.metrics.answer(request))
            }
        }
    }

    /// Refuses a sensor-only host, and one that the log does not name.
    fn refuse_sensor_only(&self, from: HostId) -> Result<(), String> {
        let role = self.host.views().hosts.get(from).map(|row| row.role);
        if role.is_none_or(|role| role == HostRole::SensorOnly) {
            return Err(Rejection::SensorOnly { host: from }.to_string());
        }
        Ok(())
    }

    fn ca_key_for(&self, from: HostId) -> Result<Bytes, String> {
        let overview = self.host.overview().clone();
        let overview = overview.ok_or("this host has just started")?;
        if !overview.voters.contains(&from) {
            return Err("only hosts with a vote get the key".to_owned());
        }
        if self.host.views().hosts.is_witness(from) {
            return Err("a witness does not get the key".to_owned());
        }
        let key = config::text_file::read_pem(&self.ca_key)
            .map_err(|_| "this host has no key".to_owned())?;
        tracing::info!(to = %from, "sent the authority's key to a voter");
        Ok(key.into())
    }

    /// Creates a new CA at another host's request. Sensor-only hosts are refused here: the leader
    /// submits the command as its own, so the rules cannot see which host asked.
    fn rotate_authority(&self, from: HostId, caller: Caller) -> Result<Bytes, String> {
        self.refuse_sensor_only(from)?;
        self.tokio
            .block_on(self.enrolment.rotate(caller))
            .map(|key_hash| Bytes::copy_from_slice(&key_hash))
    }
}

/// Asks the leader for a new CA, when the leader is another host.
pub(crate) async fn request_new_authority(
    host: &HostHandle,
    leader: HostId,
    address: SocketAddr,
    by: &Caller,
) -> anyhow::Result<[u8; 32]> {
    let mut client = host.connect(leader, address).await?;
    let request = PeerRequest::NewAuthority(by.clone());
    let answer = request.send(&mut client).await?;
    answer
        .as_ref()
        .try_into()
        .context("the leader's answer does not make sense")
}
