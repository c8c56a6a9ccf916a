//! Live health data about servers and telephone systems. None of it is in the log.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine_protocol::Connection;
use futures_util::future::BoxFuture;
use ipnet::IpNet;
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
pub use projections::alerts::ServerCondition;
use projections::customers::RecordedSystem;
use serde::{Deserialize, Serialize};

use crate::dto::compute::{
    CallFilter, CallGap, CallRecord, PhoneList, QualitySeries, ServerEndings, Service,
    TracedMessage,
};

/// The result of one host's latest poll. Hosts of other versions read it as JSON.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct HostHealth {
    /// The host's own servers, by id.
    pub servers: BTreeMap<String, ServerHealth>,
    /// The named telephone systems whose traffic the host sees.
    pub systems: BTreeMap<IpNet, Service>,
}

/// What a host has seen of one of its servers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ServerHealth {
    /// When the server entered the state that the log had at the time of the poll. If the log has
    /// another time now, the poll may have seen an earlier run of the server.
    pub log_since: Timestamp,
    /// Whether the server serves; `None` if the engine service does not report that.
    pub condition: Option<ServerCondition>,
    /// The server's phones, calls and trunks.
    pub service: Service,
    /// How often the server has stopped without being asked to, and when and why it last did.
    pub endings: Option<ServerEndings>,
    /// Whether the server is on the network, judging by its port.
    #[serde(default)]
    pub connection: Option<Connection>,
    /// The call quality of the server's offices and trunks in the last hour, for this host's
    /// metrics.
    #[serde(skip)]
    pub peers: Vec<QualitySeries>,
}

/// A filter for the phones that a host lists.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhoneQuery {
    /// List the phones of these servers of the host.
    pub servers: Vec<ServerId>,
    /// List the phones of these named telephone systems.
    pub systems: Vec<IpNet>,
    /// List only phones with this address, or with this text in their account.
    pub text: String,
    pub skip: usize,
    pub take: usize,
}

/// A query of a host's call records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallQuery {
    /// The systems, each with its customer. Only [`CallQuestion::List`] has several.
    pub systems: Vec<(RecordedSystem, String)>,
    pub question: CallQuestion,
}

/// The kind of a [`CallQuery`]. Times are in microseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallQuestion {
    /// The newest calls.
    List(CallFilter),
    /// A call, with its messages after a time.
    Call(String, u64),
    /// The messages of an account after a time.
    Account(String, u64),
    /// The quality over time.
    Quality {
        since: u64,
        /// The time that one point covers.
        step: u64,
    },
}

/// One host's reply to a [`CallQuery`].
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct CallAnswer {
    /// The calls, the newest first.
    pub calls: Vec<(RecordedSystem, CallRecord)>,
    /// The messages, the oldest first.
    pub messages: Vec<TracedMessage>,
    /// Whether earlier messages were left out.
    pub more: bool,
    pub series: Vec<QualitySeries>,
    /// The gaps in the host's records. The caller adds the host's name and the explanation.
    pub gaps: Vec<CallGap>,
    /// The periods whose records the former hosts of the servers have not handed over.
    pub lacks: Vec<(HostId, CallGap)>,
}

/// Fetches health data from the cluster's hosts. The implementation applies a timeout.
pub trait Health: Send + Sync + 'static {
    /// This host's latest report.
    fn own_report(&self) -> Arc<HostHealth>;

    /// A host's report from the last few seconds; `None` if the host does not answer.
    fn report(&self, host: HostId) -> BoxFuture<'_, Option<Arc<HostHealth>>>;

    /// Queries a host's call records; `None` if the host does not answer.
    fn calls(&self, host: HostId, query: CallQuery) -> BoxFuture<'_, Option<CallAnswer>>;

    /// The phones that a host knows; `None` if it does not answer.
    fn phones(&self, host: HostId, query: PhoneQuery) -> BoxFuture<'_, Option<PhoneList>>;
}
