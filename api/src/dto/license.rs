//! The cluster's licence.

use log_format::time::Timestamp;
use projections::decide::{self, HostState};
use projections::license::fingerprint;
use projections::read::ReadModels;
use serde::{Deserialize, Serialize};

use super::block::actor_name;
use super::shown;

/// `GET /license`.
#[derive(Debug, Serialize)]
pub(crate) struct Licensing {
    /// Without one, the cluster has no limit.
    pub(crate) license: Option<License>,
    /// The hosts that count against the limit.
    pub(crate) hosts: usize,
}

/// The licence in force.
#[derive(Debug, Serialize)]
pub(crate) struct License {
    pub(crate) key: String,
    pub(crate) customer: String,
    pub(crate) authority: String,
    pub(crate) host_limit: u32,
    pub(crate) state: &'static str,
    pub(crate) issued_at: String,
    pub(crate) expires_at: String,
    pub(crate) grace_until: String,
    pub(crate) applied_at: String,
    pub(crate) by: String,
}

/// `PUT /license`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PutLicense {
    pub(crate) file: String,
    /// The key that the file must have.
    pub(crate) key: Option<String>,
    #[serde(default)]
    pub(crate) force: bool,
}

/// `POST /license/fetch`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FetchLicense {
    /// Without one, that of the licence in force.
    pub(crate) key: Option<String>,
    #[serde(default)]
    pub(crate) force: bool,
}

/// The answer to applying a licence.
#[derive(Debug, Serialize)]
pub(crate) struct Applied {
    #[serde(flatten)]
    pub(crate) licensing: Licensing,
    /// False if this licence was in force already.
    pub(crate) changed: bool,
    /// The name of the host that answers.
    pub(crate) host: String,
    /// The names of the hosts that load it now; the others do when they are back.
    pub(crate) active_hosts: Vec<String>,
    pub(crate) log_index: u64,
}

impl Licensing {
    pub(crate) fn new(views: &ReadModels, now: Timestamp) -> Self {
        // As for the rules, a clock that was turned back does not count.
        let now = now.max(views.last_accepted_at());
        let hosts = views.hosts.rows().filter(|row| row.state != HostState::Removed).count();
        Self { license: views.license.current().map(|license| License::new(license, now)), hosts }
    }
}

impl License {
    fn new(license: &decide::License, now: Timestamp) -> Self {
        let decide::License { terms, applied_at, by } = license;
        Self {
            key: terms.key.clone(),
            customer: terms.customer.clone(),
            authority: fingerprint(&terms.authority),
            host_limit: terms.host_limit,
            state: license.state(now).name(),
            issued_at: terms.issued_at.to_string(),
            expires_at: terms.expires_at.to_string(),
            grace_until: license.grace_until().to_string(),
            applied_at: applied_at.to_string(),
            by: actor_name(by),
        }
    }
}

/// The names of the hosts that answer.
pub(crate) fn active_hosts(views: &ReadModels) -> Vec<String> {
    let active = views.hosts.rows().filter(|row| row.state == HostState::Active);
    active.map(|row| shown(&row.name)).collect()
}
