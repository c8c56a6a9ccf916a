//! Events about sites: other clusters that keep recovery points of this one, or whose recovery
//! points this one keeps. See docs/internals/transfers.md.

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Fields, ListFields, Nic, PoolRef, Problem, Sealed, Subject, Trunks};
use crate::ids::{HostId, PairingId, RecoveryPointId, ServerId};
use crate::time::Timestamp;

/// Another cluster with which this one is paired.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Site {
    /// The other cluster's name in this one.
    pub name: String,
    pub id: PairingId,
    /// This cluster's key and certificate for the pairing, encrypted.
    pub key: Sealed,
    /// SHA-256 of the other cluster's public key; `None`: no cluster is paired now.
    pub pin: Option<[u8; 32]>,
    pub role: SiteRole,
}

/// The other cluster's role in a pairing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteRole {
    /// The other cluster keeps copies of this one, and listens at this host and port.
    Target(String),
    /// The other cluster sends copies to this one.
    Source(SourcePolicy),
}

/// The conditions under which a cluster keeps the copies of another one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SourceTerms")]
pub struct SourcePolicy {
    /// The host that receives and holds the copies.
    pub host: HostId,
    /// The customer that owns the copies, and the servers that are taken over.
    #[serde(rename = "partition")]
    pub customer: String,
    /// The maximum size of the copies; `None`: as much as the pools can spare.
    pub quota_bytes: Option<u64>,
    /// For this many days the first recovery point of each day stays, whatever the source asks.
    pub keep_days: u16,
    /// SHA-256 of the secret of an unused invitation, and when that invitation expires.
    pub invitation: Option<([u8; 32], Timestamp)>,
    /// Maps networks of the source to networks of this cluster.
    pub networks: Vec<(String, String)>,
}

impl Site {
    /// The source's policy, if the other cluster sends its copies to this one.
    pub const fn policy(&self) -> Option<&SourcePolicy> {
        if let SiteRole::Source(policy) = &self.role {
            Some(policy)
        } else {
            None
        }
    }

    /// Turns a server's id at the source into its id at the site, and back.
    pub fn translate_server_id(&self, server: ServerId) -> ServerId {
        let mixed = u128::from_be_bytes(server.get()) ^ u128::from_be_bytes(self.id.get());
        ServerId::new(mixed.to_be_bytes())
    }
}

/// A site was invited, paired or changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SiteDefined {
    #[field(with = list_site)]
    pub site: Site,
}

fn list_site(site: &Site, out: &mut Fields) {
    out.string("site", &site.name);
    out.word("paired", site.pin.is_some());
    match &site.role {
        SiteRole::Target(address) => out.string("address", address),
        SiteRole::Source(policy) => {
            out.word("host", policy.host);
            out.string("partition", &policy.customer);
            out.list("quota_bytes", policy.quota_bytes.iter());
            out.word("keep_days", policy.keep_days);
            out.list(
                "invited_until",
                policy.invitation.iter().map(|(_, until)| until),
            );
            let networks = policy
                .networks
                .iter()
                .map(|(source_network, network)| format!("{source_network}/{network}"));
            out.strings("networks", &Vec::from_iter(networks));
        }
    }
}

/// A site was removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SiteRemoved {
    /// The site's name.
    pub site: String,
}

/// A site that keeps this cluster's copies does not answer, or answers again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SiteJudged {
    /// The site's name.
    pub site: String,
    /// Why the site does not answer; `None`: it answers.
    #[field(with = list_problem)]
    pub problem: Option<Problem>,
}

fn list_problem(problem: &Option<Problem>, out: &mut Fields) {
    out.word("answers", problem.is_none());
    if let Some(problem) = problem {
        problem.list_fields(out);
    }
}

/// A source begins to send a recovery point.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SitePointExpected {
    /// The source's name.
    pub site: String,
    /// The server, by its id in this cluster.
    #[serde(rename = "vps")]
    #[field(name = "id")]
    pub server: ServerId,
    pub point: RecoveryPointId,
    /// The pool that receives the recovery point.
    pub place: PoolRef,
}

/// A source's recovery point has arrived completely. The same entry lists it as kept.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SitePointReceived {
    /// The server, by its id in this cluster.
    #[serde(rename = "vps")]
    #[field(name = "id")]
    pub server: ServerId,
    pub point: RecoveryPointId,
    /// The time of arrival, by this cluster's clock.
    pub at: Timestamp,
    /// The length of the transferred stream.
    pub bytes: u64,
    /// Whether the server answered SIP when the recovery point was taken.
    pub answers_sip: bool,
}

/// A source's allowlist has changed. It applies here once the source's servers are taken over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SiteAllowlistSet {
    /// The source's name.
    pub site: String,
    /// The addresses and networks, at most [`Self::MAX`].
    #[field(count)]
    pub networks: Vec<IpNet>,
}

impl SiteAllowlistSet {
    /// The most networks of one source. That many fill about a third of an event's maximum size.
    pub const MAX: usize = 1_000;
}

/// Which of two paired clusters runs a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServerLocation {
    /// The site has taken the server over.
    AtSite,
    /// The server was stopped at the site, and goes back with this last snapshot.
    Returning(RecoveryPointId),
    /// The source runs the server, and the site has only its recovery points.
    AtSource,
}

/// A server was taken over by a site, or goes back to its source. Each cluster writes what it
/// knows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServerLocationSet {
    /// The other cluster's name.
    #[field(last)]
    pub site: String,
    /// The server in this cluster.
    pub subject: Subject,
    /// Where the server is now.
    #[serde(rename = "whereabouts")]
    #[field(with = list_location, last)]
    pub location: ServerLocation,
}

fn list_location(location: &ServerLocation, out: &mut Fields) {
    match location {
        ServerLocation::AtSite => out.word("is", "at_site"),
        ServerLocation::AtSource => out.word("is", "at_source"),
        ServerLocation::Returning(point) => {
            out.word("is", "returning");
            out.word("point", point);
        }
    }
}

named! {
    /// What a source says of one of its servers.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum SourceState {
        /// The server is switched on.
        Running = "running",
        /// The server is switched off.
        Stopped = "stopped",
        /// The server's customer is suspended.
        Suspended = "suspended",
        /// The server is deleted.
        Deleted = "deleted",
    }
}

/// The settings of a source's server that the site needs in their present form, not as of a
/// recovery point.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsAtSource {
    /// The server's name.
    pub name: String,
    /// The server's customer at the source.
    pub customer: String,
    /// The server's NICs, with the addresses and the networks of the source.
    pub nics: Vec<Nic>,
    /// Whether the server may use its trunks.
    pub trunks: Trunks,
    /// The first server that had this one's data, before any restore or import.
    pub ancestor: ServerId,
}

/// A source has reported the state of a server to its site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SourceServerSet {
    /// The source's name.
    pub site: String,
    /// The server, by its id in this cluster.
    #[serde(rename = "vps")]
    #[field(name = "id")]
    pub server: ServerId,
    /// The server's state at the source.
    pub state: SourceState,
    /// The server's settings at the source; `None` if they are unchanged since the last report.
    #[field(with = list_settings)]
    pub settings: Option<SettingsAtSource>,
    /// Whether this cluster has stopped the server because of that state.
    #[field(name = "stopped_here")]
    pub is_stopped_here: bool,
}

fn list_settings(settings: &Option<SettingsAtSource>, out: &mut Fields) {
    if let Some(settings) = settings {
        out.string("vps", &settings.name);
        out.string("customer", &settings.customer);
        out.list(
            "addresses",
            settings
                .nics
                .iter()
                .flat_map(|nic| &nic.addresses)
                .map(|nic| nic.address),
        );
    }
}

/// A user at a site has stopped or started a server that the site runs for this cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct PowerAtSiteSet {
    /// The site's name.
    #[field(last)]
    pub site: String,
    pub subject: Subject,
    /// Whether the server is switched on there.
    #[field(name = "on", last)]
    pub is_on: bool,
}

/// A new server is made from the archive of another one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServerImported {
    /// The new server.
    pub subject: Subject,
    /// The server that was exported, by its id in this cluster if it has one.
    pub original: ServerId,
}
