//! Other clusters, repositories, and pools that the cluster does not know.

use engine_protocol::{RepositoryAccess, StoredServer};
use futures_util::future::BoxFuture;
use log_format::event::{AcmeSettings, PoolRef, Problem, Rate, Sealed};
use log_format::ids::{ClusterId, HostId, PairingId, RecoveryPointId, ServerId};
use log_format::time::Timestamp;
use projections::sites::Pairing;
use serde::{Deserialize, Serialize};

/// The purpose for which the JSON of [`engine_protocol::RepositorySecrets`] is sealed.
pub const REPOSITORY_SECRETS: &str = "password and keys of a repository";

/// An invitation that is not in the log yet.
#[derive(Debug)]
pub struct DraftInvitation {
    /// The text to give to the other cluster's administrator. It is a secret, and is shown once.
    pub text: String,
    pub id: PairingId,
    /// This cluster's key for the pairing.
    pub key: Sealed,
    /// SHA-256 of the secret in the text.
    pub secret_hash: [u8; 32],
}

/// The recovery points that a site reports to keep for this cluster. Nothing here is verified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteInventory {
    /// The maximum size of all copies together.
    pub quota_bytes: Option<u64>,
    /// The bytes that count against the quota.
    pub used_bytes: u64,
    /// The recovery points, for each server the oldest first.
    pub points: Vec<PointAtSite>,
}

/// A recovery point that a site keeps of this cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PointAtSite {
    /// The server, by its id in this cluster.
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The server's name when the point was taken.
    pub name: String,
    pub id: RecoveryPointId,
    pub taken_at: Timestamp,
    /// No newer point displaces this one before this time.
    pub held_until: Timestamp,
    /// Whether the point passed its last restore test; `None` if it had none.
    pub has_passed: Option<bool>,
}

/// Talks to other clusters, repositories and CAs. Every call has a timeout, and its errors are
/// texts for users.
pub trait Remotes: Send + Sync + 'static {
    /// The id under which this cluster signs its manifests.
    fn cluster(&self) -> ClusterId;

    /// Makes the key and the text of an invitation. `id` is that of a source which is invited
    /// again. `address` is where the source reaches `host`; `None`: that host's cluster address.
    fn draft_invitation(
        &self,
        id: Option<PairingId>,
        host: HostId,
        address: Option<String>,
    ) -> BoxFuture<'_, Result<DraftInvitation, Problem>>;

    /// Redeems an invitation at its site. If a site is paired again, `id` is the pairing that the
    /// invitation must be for.
    fn pair(
        &self,
        invitation: String,
        id: Option<PairingId>,
    ) -> BoxFuture<'_, Result<Pairing, Problem>>;

    /// Asks the site with this name for the recovery points that it keeps.
    fn inventory(&self, site: String) -> BoxFuture<'_, Result<SiteInventory, Problem>>;

    /// Asks the named site which servers it runs now, and records its answer.
    fn refresh_site(&self, site: String) -> BoxFuture<'_, Result<(), Problem>>;

    /// Measures the link from this host to the site with this name.
    fn measure_site(&self, site: String) -> BoxFuture<'_, Result<Rate, Problem>>;

    /// Creates or updates the cluster's ACME account at a CA, and returns its key. `binding` has
    /// the id and the key of an external account.
    fn register_acme(
        &self,
        settings: AcmeSettings,
        binding: Option<(String, String)>,
    ) -> BoxFuture<'_, Result<Sealed, String>>;

    /// Applies the check for outside addresses to a repository's location.
    fn check_repository(&self, location: String) -> BoxFuture<'_, Result<(), Problem>>;

    /// Checks the address of a dataset's repository, and opens its secrets.
    fn repository_access(
        &self,
        dataset: String,
    ) -> BoxFuture<'_, Result<RepositoryAccess, Problem>>;

    /// The servers that have data in a pool, whether the log knows them or not.
    fn stored_servers(&self, place: PoolRef) -> BoxFuture<'_, Result<Vec<StoredServer>, Problem>>;
}
