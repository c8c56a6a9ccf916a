//! API responses about sites: other clusters that keep copies of this one, or send theirs here.

use log_format::event::{self, Destination, SiteRole, SourceTerms};
use log_format::ids::VpsId;
use projections::decide::{ScheduleState, SiteState, Vps};
use serde::{Deserialize, Serialize};

use super::{
    ComputeView, HostName, HostTasksStarted, PointCheck, Time, VpsName, VpsProblem, escape_for_display,
};
use crate::ports::{PointAtSite, SiteInventory};

/// Another cluster with which this one is paired.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Site {
    pub name: String,
    /// A `target` keeps copies of this cluster. A `source` sends its copies here.
    #[cfg_attr(test, schemars(extend("enum" = ["target", "source"])))]
    pub role: String,
    /// A target is `connected` or `unreachable`. A source is `unpaired` if its invitation has
    /// expired, or if it was removed and its recovery points have stayed.
    #[cfg_attr(test, schemars(extend("enum" = ["connected", "unreachable", "invited", "paired", "unpaired"])))]
    pub state: String,
    /// Why a target does not answer.
    pub problem: Option<VpsProblem>,
    pub problem_since: Option<Time>,
    /// The host and port at which a target listens.
    pub address: Option<String>,
    /// The replication jobs that copy to a target.
    pub jobs: Vec<String>,
    /// The host that receives the copies of a source.
    pub host: Option<HostName>,
    /// The partition that owns the copies of a source.
    pub partition: Option<String>,
    /// For how many days the first recovery point of each day stays, whatever the source asks.
    pub keep_days: Option<u16>,
    /// The end of a source's unused invitation.
    pub invited_until: Option<Time>,
    /// The quota of a source. The list of a target's points has the quota there.
    pub quota_bytes: Option<u64>,
    /// The bytes that count against the quota of a source. Null for a target.
    pub used_bytes: Option<u64>,
    pub newest_point_at: Option<Time>,
    /// The networks of a source that its servers use, or that are mapped.
    pub networks: Vec<SiteNetwork>,
    pub servers: Vec<SiteServer>,
}

/// A network of a source.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SiteNetwork {
    pub network: String,
    /// The network that stands for it here. While it is null, its servers cannot be taken over.
    pub to: Option<String>,
}

/// A server that is copied to a target, or from a source.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SiteServer {
    /// The server's id in this cluster.
    pub id: String,
    /// The server's name at the source.
    pub name: String,
    pub newest_point_at: Option<Time>,
    /// The number of its recovery points here. Null for a target.
    pub points: Option<usize>,
    /// Whether the site has taken the server over.
    pub taken_over: bool,
    /// The name that a source's server has here while it is taken over.
    pub running_as: Option<String>,
    /// The drill of its newest recovery point that had one. Null for a target.
    pub check: Option<PointCheck>,
}

/// The recovery points that a site keeps of its source, the newest first.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SitePoints {
    pub quota_bytes: Option<u64>,
    /// The bytes that count against the quota.
    pub used_bytes: u64,
    pub items: Vec<SitePoint>,
    /// The number of recovery points on all pages.
    pub total: usize,
}

/// A recovery point that a site keeps of its source.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SitePoint {
    pub id: String,
    /// The name of the other cluster.
    pub site: String,
    pub vps: VpsName,
    pub taken_at: Time,
    pub age_seconds: u64,
    /// Before this time the source cannot displace the point.
    pub held_until: Time,
    /// The state of the point's last drill.
    #[cfg_attr(test, schemars(extend("enum" = ["running", "passed", "failed"])))]
    pub check: Option<String>,
}

/// A new invitation. The API shows its text only here.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SiteInvitation {
    pub log_index: u64,
    pub invitation: String,
    pub valid_until: Option<Time>,
}

/// The response to the end of a pairing.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SiteRemoval {
    pub log_index: u64,
    /// The number of a source's recovery points that stay. While there are any, it is listed.
    pub points_kept: usize,
}

/// The tasks of a drill, a takeover or a failback, and the servers that got none.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SiteTasksStarted {
    #[serde(flatten)]
    pub started: HostTasksStarted,
    /// The servers that a takeover has given another name, MAC address or IP address.
    pub changes: Vec<TakeoverChange>,
    /// How many networks of the source's allowlist a takeover has put on this one for 30 days.
    pub allowed: usize,
    /// Why some of them are not on this allowlist.
    pub allowlist_problem: Option<String>,
}

/// What a server had at its source, and does not have here.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TakeoverChange {
    pub vps: VpsName,
    pub former_name: Option<String>,
    pub former_mac: Option<String>,
    pub former_addresses: Vec<String>,
}

impl TakeoverChange {
    /// Compares a server with its settings at the source; `None` if it has kept them all.
    pub(crate) fn between(theirs: &event::VpsSpec, vps: &Vps) -> Option<Self> {
        let own = &vps.profile;
        let lost_mac = |card: &&event::Nic| own.nics.iter().all(|kept| kept.mac != card.mac);
        let lost = theirs.addresses().filter(|old| !own.has_address(old.address));
        let unchanged = Self { vps: VpsName::new(vps.id, &own.name), ..Self::default() };
        let change = Self {
            former_name: (theirs.name != own.name).then(|| theirs.name.clone()),
            former_mac: theirs.nics.iter().find(lost_mac).map(|card| card.mac.to_string()),
            former_addresses: lost.map(|old| old.address.to_string()).collect(),
            vps: unchanged.vps.clone(),
        };
        (change != unchanged).then_some(change)
    }
}

/// The site to which a job copies.
pub(crate) const fn site_of(plan: &ScheduleState) -> Option<&String> {
    if let Destination::Site(site, _) = &plan.schedule.destination { Some(site) } else { None }
}

impl<'a> ComputeView<'a> {
    pub(crate) fn site(self, state: &SiteState) -> Site {
        let mut site = match &state.site.role {
            SiteRole::Target(address) => self.target(state, address),
            SiteRole::Source(terms) => self.source(&state.site, terms),
        };
        site.servers.sort_by(|one, other| one.name.cmp(&other.name));
        site
    }

    fn target(self, state: &SiteState, address: &str) -> Site {
        let name = &state.site.name;
        let plans = || self.compute.plans().filter(|plan| site_of(plan) == Some(name));
        let sent_at = |vps: &Vps| self.compute.last_sent_to(name, vps.id).map(|point| point.taken_at);
        let is_there = |vps: &Vps| self.compute.taken_over_by(vps.id).is_some_and(|away| away.site == *name);
        let is_concerned = |vps: &&Vps| {
            is_there(vps) || sent_at(vps).is_some() || plans().any(|plan| self.compute.copies(plan, vps))
        };
        let servers = self.compute.servers().filter(is_concerned).map(|vps| SiteServer {
            id: vps.id.to_string(),
            name: vps.profile.name.clone(),
            newest_point_at: sent_at(vps).map(Time::from),
            taken_over: is_there(vps),
            ..SiteServer::default()
        });
        Site {
            name: name.clone(),
            role: "target".to_owned(),
            state: if state.problem.is_some() { "unreachable" } else { "connected" }.to_owned(),
            problem: state.problem.as_ref().map(|(_, problem)| problem.into()),
            problem_since: state.problem.as_ref().map(|(since, _)| Time::from(*since)),
            address: Some(escape_for_display(address)),
            jobs: plans().map(|plan| plan.schedule.name.clone()).collect(),
            newest_point_at: self.compute.servers().filter_map(sent_at).max().map(Time::from),
            servers: servers.collect(),
            ..Site::default()
        }
    }

    fn source(self, site: &event::Site, terms: &SourceTerms) -> Site {
        let invited_until = terms.invitation.map(|(_, until)| until).filter(|until| self.now <= *until);
        let state = match (site.pin, invited_until) {
            (Some(_), _) => "paired",
            (None, Some(_)) => "invited",
            (None, None) => "unpaired",
        };
        let newest = || self.newest_points_of(&site.name);
        Site {
            name: site.name.clone(),
            role: "source".to_owned(),
            state: state.to_owned(),
            host: Some(self.host(terms.host)),
            partition: Some(terms.partition.clone()),
            keep_days: Some(terms.keep_days),
            invited_until: invited_until.map(Time::from),
            quota_bytes: terms.quota_bytes,
            used_bytes: Some(self.compute.bytes_of_source(&site.name)),
            newest_point_at: newest().map(|point| point.taken_at).max().map(Time::from),
            networks: self.networks_of_source(&site.name, terms),
            servers: newest().map(|point| self.server_of_source(point)).collect(),
            ..Site::default()
        }
    }

    /// The newest recovery point of each server of a source.
    pub(crate) fn newest_points_of<'b>(self, source: &'b str) -> impl Iterator<Item = &'b event::Point>
    where
        'a: 'b,
    {
        let compute = self.compute;
        compute.servers_of_source(source).filter_map(move |(id, _)| compute.points_from_site(id).next_back())
    }

    fn server_of_source(self, newest: &event::Point) -> SiteServer {
        let (points, here) = (|| self.compute.points_from_site(newest.vps), self.compute.vps(newest.vps));
        SiteServer {
            id: newest.vps.to_string(),
            name: self.compute.spec_at_source(newest).name,
            newest_point_at: Some(newest.taken_at.into()),
            points: Some(points().count()),
            taken_over: here.is_some(),
            running_as: here.map(|vps| vps.profile.name.clone()),
            check: points().rev().find_map(|point| self.point_check(point)),
        }
    }

    fn networks_of_source(self, source: &str, terms: &SourceTerms) -> Vec<SiteNetwork> {
        let mapped = terms.networks.iter().map(|(theirs, own)| SiteNetwork {
            network: theirs.clone(),
            to: self.compute.network(own).map(|network| network.name.clone()),
        });
        let mut networks = Vec::from_iter(mapped);
        for spec in self.newest_points_of(source).map(|point| self.compute.spec_at_source(point)) {
            let unmapped = self.compute.unmapped_networks(&spec, terms).into_iter();
            networks.extend(unmapped.map(|name| SiteNetwork { network: name.to_owned(), to: None }));
        }
        networks.sort_by(|one, other| one.network.cmp(&other.network));
        networks.dedup();
        networks
    }

    /// The recovery points that this cluster keeps of a source.
    pub(crate) fn points_of_source(self, source: &str, terms: &SourceTerms) -> SitePoints {
        let of_server = |(vps, _): (VpsId, _)| self.compute.held_points(vps, terms);
        let mut held = Vec::from_iter(self.compute.servers_of_source(source).flat_map(of_server));
        held.sort_by_key(|(point, _)| point.taken_at);
        let items = held.iter().rev().map(|(point, until)| SitePoint {
            id: point.id.to_string(),
            site: source.to_owned(),
            vps: VpsName::new(point.vps, &self.compute.spec_at_source(point).name),
            taken_at: point.taken_at.into(),
            age_seconds: self.now.since(point.taken_at).as_secs(),
            held_until: Time::from(*until),
            check: self.point_check(point).map(|check| check.state),
        });
        let (quota_bytes, used_bytes) = (terms.quota_bytes, self.compute.bytes_of_source(source));
        SitePoints { quota_bytes, used_bytes, items: items.collect(), total: held.len() }
    }

    /// The recovery points that a target says it keeps of this cluster.
    pub(crate) fn points_at_target(self, target: &str, inventory: SiteInventory) -> SitePoints {
        let SiteInventory { quota_bytes, used_bytes, mut points } = inventory;
        points.sort_by_key(|point| point.taken_at);
        let name = |point: &PointAtSite| match self.compute.vps(point.vps) {
            Some(vps) => vps.profile.name.clone(),
            None => escape_for_display(&format!("{:.64}", point.name)),
        };
        let items = points.iter().rev().map(|point| SitePoint {
            id: point.id.to_string(),
            site: target.to_owned(),
            vps: VpsName::new(point.vps, &name(point)),
            taken_at: point.taken_at.into(),
            age_seconds: self.now.since(point.taken_at).as_secs(),
            held_until: point.held_until.into(),
            check: point.has_passed.map(|has_passed| if has_passed { "passed" } else { "failed" }.to_owned()),
        });
        SitePoints { quota_bytes, used_bytes, items: items.collect(), total: points.len() }
    }
}
