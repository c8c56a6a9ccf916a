//! Events about the limits that the provider imposes on a customer, and what counts against quotas.

use serde::{Deserialize, Serialize};

use super::{Fields, ServerOption, ServerSpec, Subject};
use crate::ids::{ServerId, TaskId};

/// The provider has set limits for one server of a customer, or for all of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LimitsImposed {
    #[serde(rename = "partition")]
    pub customer: String,
    /// The server; `None`: every server of the customer.
    #[serde(rename = "vps")]
    pub server: Option<ServerId>,
    /// The limits that were named. One with its default value is lifted.
    pub limits: Vec<ServerOption>,
    /// The grace period that the provider has given the server.
    pub grace_seconds: Option<u32>,
}

impl LimitsImposed {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("partition", &self.customer);
        out.list("id", self.server.iter());
        out.list(
            "limits",
            self.limits
                .iter()
                .map(|limit| format!("{}/{limit}", limit.name())),
        );
        out.list("grace_seconds", self.grace_seconds.iter());
    }
}

/// A customer has asked for a task that creates no server, so its resources count for the
/// customer's quotas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskCharged {
    #[serde(rename = "job")]
    pub task: TaskId,
}

impl TaskCharged {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("job", self.task);
    }
}

/// A server's volume is larger than its settings say, or is no longer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeMeasured {
    pub subject: Subject,
    /// A container's data, or a machine's whole disk with the files beside it.
    pub bytes: u64,
}

impl VolumeMeasured {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.subject.list_fields(out);
        out.word("bytes", self.bytes);
    }
}

/// A cluster whose state was restored had a server with these settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerRemembered {
    #[serde(rename = "vps")]
    pub server: ServerId,
    pub profile: ServerSpec,
}

impl ServerRemembered {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("vps", &self.profile.name);
        out.word("id", self.server);
        out.string("partition", &self.profile.customer);
    }
}

/// The days and months of usage follow another time zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BillingZoneSet {
    /// The IANA name, such as `Europe/Berlin`.
    pub time_zone: String,
}

impl BillingZoneSet {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("time_zone", &self.time_zone);
    }
}
