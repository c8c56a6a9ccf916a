//! Every request that a host sends to another over the bulk connection, and its bytes.
//!
//! A request is a prefix and a body. Hosts of different releases exchange them, so released bytes
//! never change. `peers::bulk` answers them.

use std::net::IpAddr;

use api::ports::{CallQuery, HistoryStep, PhoneQuery};
use bytes::Bytes;
use calls::Held;
use consensus::rt::bulk::BulkClient;
use log_format::event::FileDigest;
use log_format::ids::{HostId, SecretId, ServerId};
use node::wire::{self, TestRequest, WireError};
use projections::access::Caller;
use serde::{Deserialize, Serialize};

const CA_KEY: &[u8] = b"ca-key";
/// The user's name follows.
const NEW_AUTHORITY: &[u8] = b"new-authority:";
/// The user's name and credential follow.
const NEW_AUTHORITY_AS_CALLER: &[u8] = b"new-authority-as:";
const KEEP_SECRET_KEY: &[u8] = b"keep-secret-key:";
const SEND_SECRET_KEY: &[u8] = b"send-secret-key:";
const FILE_PART: &[u8] = b"shared-file:";
const SELF_TEST: &[u8] = b"self-test:";
const ENGINES: &[u8] = b"engines:";
const HEALTH: &[u8] = b"health:";
const METRICS: &[u8] = b"figures:";

/// A request to another host. It has no `Debug`, since it may hold a key.
pub(crate) enum PeerRequest {
    /// Asks for the CA's key.
    CaKey,
    /// Asks the leader for a new CA. The answer is the hash of the new key.
    NewAuthority(Caller),
    /// Asks the host to store this new key. The empty answer comes once the key is durable.
    KeepSecretKey {
        id: SecretId,
        key: [u8; 32],
    },
    /// Asks the host for this key. The answer is empty if the host does not have it.
    SendSecretKey(SecretId),
    /// Asks for a part of a file that the log refers to.
    FilePart {
        digest: FileDigest,
        offset: u64,
    },
    SelfTest(TestRequest),
    Engines(PeerEngineRequest),
    Health(PeerHealthRequest),
    Metrics(PeerMetricsRequest),
}

/// The requests about a host's engines. None of them changes a server.
#[derive(Serialize, Deserialize)]
pub(crate) enum PeerEngineRequest {
    Progress,
    Space,
    Usage(ServerId),
    #[serde(rename = "Survey")]
    Capabilities,
    Measure(HostId),
    Bridges,
    #[serde(rename = "Holdings")]
    StoredServers(String),
    /// Asks the host to promise that it takes over none of these servers for this many seconds.
    Promise(u32, Vec<ServerId>),
    Borrowed,
    /// Asks which of these addresses of a network are used by machines outside the cluster.
    #[serde(rename = "Strangers")]
    ForeignMachines(String, Vec<IpAddr>),
    /// Asks which sources have reached the ports of a server.
    Visits(ServerId),
    /// Asks for a test call to a server.
    TestCall(ServerId),
}

/// The requests about a host's telephone systems.
#[derive(Serialize, Deserialize)]
pub(crate) enum PeerHealthRequest {
    Report,
    Phones(PhoneQuery),
    Calls(CallQuery),
    /// Requests the phone states of some servers, and the files of some.
    Handover(Vec<ServerId>, Vec<FilesRequest>),
}

/// The requests about the resources that a host and its servers use.
#[derive(Serialize, Deserialize)]
pub(crate) enum PeerMetricsRequest {
    History(ServerId, HistoryStep),
    Load,
    Usage,
    HostHistory(HistoryStep),
    RecentLoad,
    Memory,
}

/// Lists which parts of a server's files the requester has. The responder sends the rest.
#[derive(Serialize, Deserialize)]
pub(crate) struct FilesRequest {
    #[serde(rename = "vps")]
    pub(crate) server: ServerId,
    /// `None` if the requester only wants to know whether the calls have changed.
    pub(crate) calls: Option<Held>,
    /// `None` if the requester wants no metrics now.
    #[serde(rename = "figures")]
    pub(crate) metrics: Option<Gaps>,
}

/// The minutes and the hours that a ring lacks. Each of the two has the number of its first step,
/// and a bitmap with one bit per step.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Gaps(pub(crate) [(u32, Vec<u32>); 2]);

/// Why bytes are no request. The other host gets the text.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unreadable {
    #[error("this version does not know the request")]
    Request,
    #[error("this version does not know the question")]
    EngineQuestion,
    /// A question about health or metrics.
    #[error("this version does not know the question")]
    ReportQuestion,
    #[error(transparent)]
    Caller(WireError),
}

impl PeerRequest {
    /// Sends the request, and returns the answer.
    pub(crate) async fn send(self, client: &mut BulkClient) -> anyhow::Result<Bytes> {
        let bytes = self.encode()?;
        Ok(client.owner(bytes.into()).await?)
    }

    fn encode(&self) -> serde_json::Result<Vec<u8>> {
        Ok(match self {
            Self::CaKey => CA_KEY.to_vec(),
            Self::NewAuthority(caller) => match wire::encode_caller(caller) {
                Some(body) => [NEW_AUTHORITY_AS_CALLER, &body].concat(),
                None => [NEW_AUTHORITY, &wire::actor_bytes(&caller.actor)].concat(),
            },
            Self::KeepSecretKey { id, key } => [KEEP_SECRET_KEY, &id.get(), key].concat(),
            Self::SendSecretKey(id) => [SEND_SECRET_KEY, &id.get()].concat(),
            Self::FilePart { digest, offset } => {
                [FILE_PART, &digest.get(), &offset.to_be_bytes()].concat()
            }
            Self::SelfTest(request) => [SELF_TEST, &request.encode()].concat(),
            Self::Engines(request) => [ENGINES, &serde_json::to_vec(request)?].concat(),
            Self::Health(request) => [HEALTH, &serde_json::to_vec(request)?].concat(),
            Self::Metrics(request) => [METRICS, &serde_json::to_vec(request)?].concat(),
        })
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, Unreadable> {
        let (prefix, body) = split_after_colon(bytes);
        match prefix {
            CA_KEY => Ok(Self::CaKey),
            NEW_AUTHORITY => Ok(Self::NewAuthority(wire::decode_actor(body).into())),
            NEW_AUTHORITY_AS_CALLER => wire::decode_caller(body)
                .map(Self::NewAuthority)
                .map_err(Unreadable::Caller),
            KEEP_SECRET_KEY => Self::decode_keep_secret_key(body).ok_or(Unreadable::Request),
            SEND_SECRET_KEY => body
                .try_into()
                .map(|id| Self::SendSecretKey(SecretId::new(id)))
                .map_err(|_| Unreadable::Request),
            FILE_PART => Self::decode_file_part(body).ok_or(Unreadable::Request),
            SELF_TEST => TestRequest::decode(body)
                .map(Self::SelfTest)
                .ok_or(Unreadable::Request),
            ENGINES => serde_json::from_slice(body)
                .map(Self::Engines)
                .map_err(|_| Unreadable::EngineQuestion),
            HEALTH => serde_json::from_slice(body)
                .map(Self::Health)
                .map_err(|_| Unreadable::ReportQuestion),
            METRICS => serde_json::from_slice(body)
                .map(Self::Metrics)
                .map_err(|_| Unreadable::ReportQuestion),
            _ => Err(Unreadable::Request),
        }
    }

    fn decode_keep_secret_key(body: &[u8]) -> Option<Self> {
        let (id, key) = body.split_first_chunk()?;
        Some(Self::KeepSecretKey {
            id: SecretId::new(*id),
            key: key.try_into().ok()?,
        })
    }

    fn decode_file_part(body: &[u8]) -> Option<Self> {
        let (digest, offset) = body.split_first_chunk()?;
        Some(Self::FilePart {
            digest: FileDigest::new(*digest),
            offset: u64::from_be_bytes(offset.try_into().ok()?),
        })
    }
}

/// Splits a request into its prefix and its body. Without a colon, all of it is the prefix.
fn split_after_colon(bytes: &[u8]) -> (&[u8], &[u8]) {
    match bytes.iter().position(|byte| *byte == b':') {
        Some(colon) => bytes.split_at(colon + 1),
        None => (bytes, &[]),
    }
}

#[cfg(test)]
mod tests;
