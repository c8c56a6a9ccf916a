//! Events about the limits that the provider imposes on a customer, and what counts against quotas.

use serde::{Deserialize, Serialize};

use super::{Fields, ListFields, ServerOption, ServerSpec, Subject};
use crate::ids::{ServerId, TaskId};

/// The provider has set limits for one server of a customer, or for all of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct LimitsImposed {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    /// The server; `None`: every server of the customer.
    #[serde(rename = "vps")]
    #[field(name = "id", list)]
    pub server: Option<ServerId>,
    /// The limits that were named. One with its default value is lifted.
    #[field(with = list_limits)]
    pub limits: Vec<ServerOption>,
    /// The grace period that the provider has given the server.
    #[field(list)]
    pub grace_seconds: Option<u32>,
}

fn list_limits(limits: &[ServerOption], out: &mut Fields) {
    out.list(
        "limits",
        limits
            .iter()
            .map(|limit| format!("{}/{limit}", limit.name())),
    );
}

/// A customer has asked for a task that creates no server, so its resources count for the
/// customer's quotas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TaskCharged {
    #[serde(rename = "job")]
    #[field(name = "job")]
    pub task: TaskId,
}

/// A server's volume is larger than its settings say, or is no longer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct VolumeMeasured {
    pub subject: Subject,
    /// A container's data, or a machine's whole disk with the files beside it.
    pub bytes: u64,
}

/// A cluster whose state was restored had a server with these settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerRemembered {
    #[serde(rename = "vps")]
    pub server: ServerId,
    pub profile: ServerSpec,
}

impl ListFields for ServerRemembered {
    fn list_fields(&self, out: &mut Fields) {
        out.string("vps", &self.profile.name);
        out.word("id", self.server);
        out.string("partition", &self.profile.customer);
    }
}

/// The days and months of usage follow another time zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct BillingZoneSet {
    /// The IANA name, such as `Europe/Berlin`.
    pub time_zone: String,
}
