//! What hosts see of the service of their servers and telephone systems. None of it is in the log.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine_protocol::Connection;
use futures_util::future::BoxFuture;
use ipnet::IpNet;
use log_format::ids::{HostId, VpsId};
use log_format::time::Timestamp;
pub use projections::alerts::ServerCondition;
use serde::{Deserialize, Serialize};

use crate::dto::compute::{PhoneList, Service, VpsEndings};

/// What one host has seen at its last look. Hosts of other versions read it as JSON.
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
    /// Since when the log had the server's state before the host looked. If the log has another
    /// time now, the look may have been at an earlier run.
    pub log_since: Timestamp,
    /// Whether it serves; `None` if the engine service does not tell.
    pub condition: Option<ServerCondition>,
    /// Its phones, calls and trunks.
    pub service: Service,
    /// Its ends that were not asked for.
    pub endings: Option<VpsEndings>,
    /// Whether its port shows it on the network.
    #[serde(default)]
    pub connection: Option<Connection>,
}

/// Which phones a host is to list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhoneQuery {
    /// Those of these servers of the host.
    pub servers: Vec<VpsId>,
    /// Those of these named telephone systems.
    pub systems: Vec<IpNet>,
    /// Only those with this address, or with this text in their account.
    pub text: String,
    /// How many are left out at the beginning.
    pub skip: usize,
    /// The most that are listed.
    pub take: usize,
}

/// Asks the cluster's hosts. The implementation limits the time.
pub trait Health: Send + Sync + 'static {
    /// What this host has last seen.
    fn own_report(&self) -> Arc<HostHealth>;

    /// What a host has seen in the last seconds; `None` if it does not answer.
    fn report(&self, host: HostId) -> BoxFuture<'_, Option<Arc<HostHealth>>>;

    /// The phones that a host knows; `None` if it does not answer.
    fn phones(&self, host: HostId, query: PhoneQuery) -> BoxFuture<'_, Option<PhoneList>>;
}
