//! API responses about sites: other clusters that keep copies of this one, or send theirs here.

use api_types::Time;
use api_types::compute::{
    self as dto, CheckState, PairingState, ServerName, Site, SiteNetwork, SitePoint, SitePoints,
    SiteServer, TakeoverChange,
};
use log_format::event::{self, SiteRole, SourcePolicy};
use log_format::ids::ServerId;
use projections::inventory::Server;
use projections::sites::SiteState;

use super::{ComputeView, escape_for_display, server_problem, site_of};
use crate::ports::{PointAtSite, SiteInventory};

/// Compares a server with its settings at the source; `None` if it has kept them all.
pub(crate) fn takeover_change(
    source_spec: &event::ServerSpec,
    server: &Server,
) -> Option<TakeoverChange> {
    let profile = &server.profile;
    let lost_mac = |nic: &&event::Nic| profile.nics.iter().all(|kept| kept.mac != nic.mac);
    let lost = source_spec
        .addresses()
        .filter(|old| !profile.has_address(old.address));
    let unchanged = TakeoverChange {
        server: ServerName::new(server.id, &profile.name),
        ..TakeoverChange::default()
    };
    let change = TakeoverChange {
        former_name: (source_spec.name != profile.name).then(|| source_spec.name.clone()),
        former_mac: source_spec
            .nics
            .iter()
            .find(lost_mac)
            .map(|nic| nic.mac.to_string()),
        former_addresses: lost.map(|old| old.address.to_string()).collect(),
        server: unchanged.server.clone(),
    };
    (change != unchanged).then_some(change)
}

impl<'a> ComputeView<'a> {
    pub(crate) fn site(self, state: &SiteState) -> Site {
        let mut site = match &state.site.role {
            SiteRole::Target(address) => self.target_site(state, address),
            SiteRole::Source(policy) => self.source_site(&state.site, policy),
        };
        site.servers.sort_by(|one, other| one.name.cmp(&other.name));
        site
    }

    fn target_site(self, state: &SiteState, address: &str) -> Site {
        let name = &state.site.name;
        let plans = || {
            self.compute
                .copies()
                .plans()
                .filter(|plan| site_of(plan) == Some(name))
        };
        let sent_at = |server: &Server| {
            self.compute
                .sites()
                .last_sent_to(name, server.id)
                .map(|point| point.taken_at)
        };
        let is_taken_over = |server: &Server| {
            self.compute
                .sites()
                .taken_over_by(server.id)
                .is_some_and(|away| away.site == *name)
        };
        let is_concerned = |server: &&Server| {
            is_taken_over(server)
                || sent_at(server).is_some()
                || plans().any(|plan| self.compute.copies().schedule_copies(plan, server))
        };
        let servers = self
            .compute
            .inventory()
            .servers()
            .filter(is_concerned)
            .map(|server| SiteServer {
                id: server.id.to_string(),
                name: server.profile.name.clone(),
                newest_point_at: sent_at(server).map(Time::from),
                taken_over: is_taken_over(server),
                ..SiteServer::default()
            });
        Site {
            name: name.clone(),
            role: dto::SiteRole::Target,
            state: if state.problem.is_some() {
                PairingState::Unreachable
            } else {
                PairingState::Connected
            },
            problem: state
                .problem
                .as_ref()
                .map(|(_, problem)| server_problem(problem)),
            problem_since: state.problem.as_ref().map(|(since, _)| Time::from(*since)),
            address: Some(escape_for_display(address)),
            jobs: plans().map(|plan| plan.schedule.name.clone()).collect(),
            newest_point_at: self
                .compute
                .inventory()
                .servers()
                .filter_map(sent_at)
                .max()
                .map(Time::from),
            servers: servers.collect(),
            ..Site::default()
        }
    }

    fn source_site(self, site: &event::Site, policy: &SourcePolicy) -> Site {
        let invited_until = policy
            .invitation
            .map(|(_, until)| until)
            .filter(|until| self.now <= *until);
        let state = match (site.pin, invited_until) {
            (Some(_), _) => PairingState::Paired,
            (None, Some(_)) => PairingState::Invited,
            (None, None) => PairingState::Unpaired,
        };
        let newest_points = || self.newest_points_of(&site.name);
        Site {
            name: site.name.clone(),
            role: dto::SiteRole::Source,
            state,
            host: Some(self.host(policy.host)),
            customer: Some(policy.customer.clone()),
            keep_days: Some(policy.keep_days),
            invited_until: invited_until.map(Time::from),
            quota_bytes: policy.quota_bytes,
            used_bytes: Some(self.compute.copies().bytes_of_source(&site.name)),
            newest_point_at: newest_points()
                .map(|point| point.taken_at)
                .max()
                .map(Time::from),
            networks: self.networks_of_source(&site.name, policy),
            servers: newest_points()
                .map(|point| self.server_of_source(point, policy))
                .collect(),
            ..Site::default()
        }
    }

    fn server_of_source(self, newest: &event::RecoveryPoint, policy: &SourcePolicy) -> SiteServer {
        let source_spec = self.compute.failover().spec_at_source(newest);
        let lost = self
            .compute
            .servers()
            .lost_in_takeover(&source_spec, policy);
        let points = || self.compute.sites().points_from_site(newest.server);
        let local_server = self.compute.inventory().server(newest.server);
        let reported = self.compute.sites().reported_state_of(newest.server);
        SiteServer {
            id: newest.server.to_string(),
            name: source_spec.name,
            would_lose: (!lost.is_empty()).then(|| lost.to_string()),
            newest_point_at: Some(newest.taken_at.into()),
            points: Some(points().count()),
            taken_over: local_server.is_some(),
            running_as: local_server.map(|server| server.profile.name.clone()),
            check: points()
                .rev()
                .find_map(|point| self.restore_test_result(point)),
            at_source: reported.map(|reported| reported.state.name().into()),
            customer: reported
                .and_then(|reported| reported.settings.as_ref())
                .map(|source| source.customer.clone()),
        }
    }

    fn networks_of_source(self, source: &str, policy: &SourcePolicy) -> Vec<SiteNetwork> {
        let mapped = policy
            .networks
            .iter()
            .map(|(source_network, network)| SiteNetwork {
                network: source_network.clone(),
                to: self
                    .compute
                    .networks()
                    .network(network)
                    .map(|network| network.name.clone()),
            });
        let mut networks = Vec::from_iter(mapped);
        for spec in self
            .newest_points_of(source)
            .map(|point| self.compute.failover().spec_at_source(point))
        {
            let unmapped = self
                .compute
                .failover()
                .unmapped_networks(&spec, policy)
                .into_iter();
            networks.extend(unmapped.map(|name| SiteNetwork {
                network: name.to_owned(),
                to: None,
            }));
        }
        networks.sort_by(|one, other| one.network.cmp(&other.network));
        networks.dedup();
        networks
    }

    /// The recovery points that this cluster keeps for a source cluster.
    pub(crate) fn points_of_source(self, source: &str, policy: &SourcePolicy) -> SitePoints {
        let of_server =
            |(server, _): (ServerId, _)| self.compute.copies().held_points(server, policy);
        let mut points = Vec::from_iter(
            self.compute
                .sites()
                .servers_of_source(source)
                .flat_map(of_server),
        );
        points.sort_by_key(|(point, _)| point.taken_at);
        let items = points.iter().rev().map(|(point, until)| SitePoint {
            id: point.id.to_string(),
            site: source.to_owned(),
            server: ServerName::new(
                point.server,
                &self.compute.failover().spec_at_source(point).name,
            ),
            taken_at: point.taken_at.into(),
            age_seconds: self.now.since(point.taken_at).as_secs(),
            held_until: Time::from(*until),
            check: self.restore_test_result(point).map(|check| check.state),
        });
        let quota_bytes = policy.quota_bytes;
        let used_bytes = self.compute.copies().bytes_of_source(source);
        SitePoints {
            quota_bytes,
            used_bytes,
            items: items.collect(),
            total: points.len(),
            as_of: 0,
        }
    }

    /// The recovery points of this cluster's servers that a target site reports.
    pub(crate) fn points_at_target(self, target: &str, inventory: SiteInventory) -> SitePoints {
        let SiteInventory {
            quota_bytes,
            used_bytes,
            mut points,
        } = inventory;
        points.sort_by_key(|point| point.taken_at);
        let name = |point: &PointAtSite| match self.compute.inventory().server(point.server) {
            Some(server) => server.profile.name.clone(),
            None => escape_for_display(&format!("{:.64}", point.name)),
        };
        let items = points.iter().rev().map(|point| SitePoint {
            id: point.id.to_string(),
            site: target.to_owned(),
            server: ServerName::new(point.server, &name(point)),
            taken_at: point.taken_at.into(),
            age_seconds: self.now.since(point.taken_at).as_secs(),
            held_until: point.held_until.into(),
            check: point.has_passed.map(|has_passed| {
                if has_passed {
                    CheckState::Passed
                } else {
                    CheckState::Failed
                }
            }),
        });
        SitePoints {
            quota_bytes,
            used_bytes,
            items: items.collect(),
            total: points.len(),
            as_of: 0,
        }
    }
}
