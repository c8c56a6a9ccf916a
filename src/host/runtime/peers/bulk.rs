//! Serves other hosts over the bulk connection: log entries, files of chapters, and files that the
//! log refers to. Voters also get the CA's key and the keys of secrets.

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
use node::wire;
use projections::decide::{Caller, Rejection};
use tokio::runtime::Handle;

use super::enrolment::EnrolmentService;
use super::file_sync;
use crate::runtime::compute::host::EngineHost;
use crate::runtime::handle::HostHandle;
use crate::runtime::health::reports::HealthReports;
use crate::runtime::resource_metrics::reports::MetricsReports;
use crate::runtime::secrets::vault::Vault;
use crate::runtime::selftest::SelfTest;
use crate::shared_files::SharedFiles;

/// A voter's request for the CA's key.
pub(crate) const CA_KEY_REQUEST: &[u8] = b"ca-key";
/// A request to the leader for a new CA, followed by the user's name. The answer is the hash of the
/// new key.
const NEW_AUTHORITY_REQUEST: &[u8] = b"new-authority:";
/// A request for a new CA that carries the caller's credential.
const NEW_AUTHORITY_AS_CALLER_REQUEST: &[u8] = b"new-authority-as:";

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
        if let Some(caller_bytes) = request.strip_prefix(NEW_AUTHORITY_REQUEST) {
            return self.rotate_authority(from, wire::decode_actor(caller_bytes).into());
        }
        if let Some(caller_bytes) = request.strip_prefix(NEW_AUTHORITY_AS_CALLER_REQUEST) {
            return self.rotate_authority(
                from,
                wire::decode_caller(caller_bytes).map_err(|error| error.to_string())?,
            );
        }
        if let Some(answer) = self.vault.answer(from, &request) {
            return answer;
        }
        if let Some(part) = file_sync::answer_part_request(&self.shared_files, &request) {
            return part;
        }
        if let Some(answer) = self.tokio.block_on(self.selftest.answer(from, &request)) {
            return answer;
        }
        if let Some(answer) = self
            .tokio
            .block_on(self.engines.answer_peer_request(from, &request))
        {
            return answer;
        }
        if let Some(answer) = self.health.answer(from, &request) {
            return answer;
        }
        if let Some(answer) = self.tokio.block_on(self.metrics.answer(from, &request)) {
            return answer;
        }
        if request != CA_KEY_REQUEST {
            return Err("this version does not know the request".to_owned());
        }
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
}

impl BulkService {
    /// Creates a new CA at another host's request. Sensor-only hosts are refused here: the leader
    /// submits the command as its own, so the rules cannot see which host asked.
    fn rotate_authority(&self, from: HostId, caller: Caller) -> Result<Bytes, String> {
        if self
            .host
            .views()
            .hosts
            .get(from)
            .is_none_or(|row| row.role == HostRole::SensorOnly)
        {
            return Err(Rejection::SensorOnly { host: from }.to_string());
        }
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
    let request = match wire::encode_caller(by) {
        Some(encoded_caller) => [NEW_AUTHORITY_AS_CALLER_REQUEST, &encoded_caller].concat(),
        None => [NEW_AUTHORITY_REQUEST, &wire::actor_bytes(&by.actor)].concat(),
    };
    let answer = client.owner(request.into()).await?;
    answer
        .as_ref()
        .try_into()
        .context("the leader's answer does not make sense")
}
