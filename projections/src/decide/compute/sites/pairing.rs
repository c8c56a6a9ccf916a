//! The state of sites, and the rules that pair two clusters. See docs/internals/transfers.md.

use std::time::Duration;

use log_format::event::{
    Destination, FailoverPolicy, Privilege, RecoveryPoint, Schedule, ServerLocation,
    ServerLocationSet, Site, SiteDefined, SitePointExpected, SiteRemoved, SiteRole,
    SnapshotPurpose, SourcePolicy,
};
use log_format::ids::{Epoch, PairingId, RecoveryPointId, ServerId};
use log_format::time::Timestamp;

use crate::decide::access::reach::forbid_unless;
use crate::decide::compute::command::{NewInvitation, Pairing, SourceChange};
use crate::decide::compute::leftovers::snapshot_leftover;
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::Compute;
use crate::decide::compute::state::sites::{ServerAtSite, SiteState, SourceServer};
use crate::decide::compute::values::{check_name, check_path, check_range};
use crate::decide::{RefusalText, Refused, SYSTEM};

/// How long an invitation can be used.
pub const INVITATION_LASTS: Duration = Duration::from_secs(86_400);
/// The most sites of a cluster, sources and targets together.
const MAX_SITES: usize = 64;
/// The most networks of one source that are mapped.
const MAX_MAPPED_NETWORKS: usize = 256;
/// The days for which a new site keeps the first recovery point of each day.
pub const DEFAULT_KEEP_DAYS: u16 = 7;
const MAX_KEEP_DAYS: u32 = 365;

impl Compute {
    /// Every site, in order of name.
    pub fn sites(&self) -> impl Iterator<Item = &SiteState> {
        self.sites.by_name.values()
    }

    pub fn site(&self, name: &str) -> Option<&SiteState> {
        self.sites.by_name.get(name)
    }

    /// The source that uses a pairing to send its copies here.
    pub fn source_with_pairing(&self, id: PairingId) -> Option<&Site> {
        self.sites()
            .map(|state| &state.site)
            .find(|site| site.id == id && site.policy().is_some())
    }

    /// The servers of a source, by their ids in this cluster.
    pub fn servers_of_source<'a>(
        &'a self,
        site: &'a str,
    ) -> impl Iterator<Item = (ServerId, &'a SourceServer)> {
        self.sites
            .servers
            .iter()
            .filter(move |(_, server)| server.site == site)
            .map(|(id, server)| (*id, server))
    }

    pub fn source_server(&self, server: ServerId) -> Option<&SourceServer> {
        self.sites.servers.get(&server)
    }

    /// The recovery points of a source's server, the oldest first.
    pub fn points_from_site(
        &self,
        server: ServerId,
    ) -> impl DoubleEndedIterator<Item = &RecoveryPoint> {
        self.points_of(server)
            .iter()
            .filter(|point| matches!(point.purpose, SnapshotPurpose::FromSite(_)))
    }

    /// The newest snapshot of a server that a site has received.
    pub fn last_sent_to(&self, site: &str, server: ServerId) -> Option<&RecoveryPoint> {
        let is_sent = |point: &&RecoveryPoint| matches!(&point.purpose, SnapshotPurpose::SentToSite(to) if to == site);
        self.points_of(server).iter().rfind(is_sent)
    }

    /// The site that has taken over a server of this cluster. The server cannot start here
    /// meanwhile.
    pub fn taken_over_by(&self, server: ServerId) -> Option<&ServerAtSite> {
        self.sites
            .away
            .get(&server)
            .filter(|away| away.returned.is_none())
    }

    /// The finished failbacks that have yet to be reported to a site.
    pub fn returned_from(&self, site: &str) -> Vec<(ServerId, RecoveryPointId)> {
        let at_site = self.sites.away.iter().filter(|(_, away)| away.site == site);
        at_site
            .filter_map(|(id, away)| Some((*id, away.returned?)))
            .collect()
    }

    pub(in crate::decide::compute) fn apply_site_defined(&mut self, site: &Site) {
        let initial_state = || SiteState {
            site: site.clone(),
            problem: None,
            allowlist: Vec::new(),
        };
        self.sites
            .by_name
            .entry(site.name.clone())
            .or_insert_with(initial_state)
            .site = site.clone();
    }

    pub(in crate::decide::compute) fn change_site(
        &mut self,
        name: &str,
        change: impl FnOnce(&mut SiteState),
    ) {
        self.sites.by_name.get_mut(name).map(change);
    }

    pub(in crate::decide::compute) fn apply_site_removed(&mut self, name: &str) {
        self.sites.by_name.remove(name);
        self.sites.servers.retain(|_, server| server.site != name);
        self.sites.away.retain(|_, away| away.site != name);
        self.sites
            .reported
            .retain(|_, reported| reported.site != name);
        if self.sites.sent.len() > 2 * MAX_SITES {
            let paired = Vec::from_iter(self.sites().map(|state| state.site.id));
            self.sites.sent.retain(|id, _| paired.contains(id));
        }
    }

    pub(in crate::decide::compute) fn apply_point_expected(
        &mut self,
        SitePointExpected {
            site,
            server,
            point,
            place,
        }: &SitePointExpected,
        at: Timestamp,
    ) {
        let initial_state = || SourceServer {
            site: site.clone(),
            epoch: Epoch::new(1),
            expected: None,
            offered_at: at,
            returning: None,
            was_off: false,
        };
        let known = self
            .sites
            .servers
            .entry(*server)
            .or_insert_with(initial_state);
        known.expected = Some((*point, place.clone()));
        known.offered_at = at;
    }

    pub(in crate::decide::compute) fn change_source_server(
        &mut self,
        server: ServerId,
        change: impl FnOnce(&mut SourceServer),
    ) {
        self.sites.servers.get_mut(&server).map(change);
    }

    pub(in crate::decide::compute) fn apply_server_location(
        &mut self,
        set: &ServerLocationSet,
        at: Timestamp,
    ) {
        let id = set.subject.id;
        let site = set.site.clone();
        let returning = if let ServerLocation::Returning(point) = set.location {
            Some(point)
        } else {
            None
        };
        if self
            .site(&site)
            .is_some_and(|state| state.site.policy().is_some())
        {
            let was_off = self.is_off_here(id);
            self.change_source_server(id, |server| {
                (server.returning, server.was_off) = (returning, was_off)
            });
        } else if self.kept_server(id).is_some() {
            self.kept
                .servers
                .entry(id)
                .and_modify(|kept| kept.is_of_two_clusters = true);
        } else if set.location == ServerLocation::AtSource {
            self.sites.away.remove(&id);
        } else {
            self.sites.away.insert(
                id,
                ServerAtSite {
                    site,
                    since: at,
                    returned: returning,
                    is_off: false,
                },
            );
        }
    }

    /// Applies the removal of a server. Its engine service refuses its last epoch from now on.
    pub(in crate::decide::compute) fn forget_server_in_sites(
        &mut self,
        id: ServerId,
        epoch: Epoch,
    ) {
        self.sites.away.remove(&id);
        self.change_source_server(id, |server| {
            (server.epoch, server.returning) = (epoch.next(), None)
        });
        self.sites
            .reported
            .entry(id)
            .and_modify(|reported| reported.is_stopped_here = false);
    }
}

impl<'a> Rules<'a> {
    /// Refuses a caller who does not have access to all customers.
    pub(in crate::decide::compute) fn require_all_customers(&self) -> Result<(), Refused> {
        forbid_unless(
            self.rights.has_access_to_all(),
            "that concerns all customers; ask an administrator of all",
        )
    }

    fn require_right_to_pair(&self) -> Result<(), Refused> {
        self.rights.require(Privilege::ReplicationEdit)?;
        self.rights.require(Privilege::HostMembers)?;
        self.require_all_customers()
    }

    fn site(&self, name: &str) -> Result<&'a Site, Refused> {
        self.compute
            .site(name)
            .map(|state| &state.site)
            .ok_or_else(|| Refused::NotFound("site", name.to_owned()))
    }

    /// Finds a cluster that sends its copies here.
    pub(super) fn source_site(&self, name: &str) -> Result<(&'a Site, &'a SourcePolicy), Refused> {
        let site = self.site(name)?;
        let advice = "keeps replicas of this cluster and sends none; run the command there";
        Ok((
            site,
            site.policy()
                .ok_or_else(|| Refused::invalid("site", name, advice))?,
        ))
    }

    /// Finds a cluster that keeps copies of this one.
    pub(in crate::decide::compute) fn target_site(&self, name: &str) -> Result<&'a Site, Refused> {
        let site = self.site(name)?;
        let advice = "sends its replicas here and keeps none; run the command there";
        Some(site)
            .filter(|site| site.policy().is_none())
            .ok_or_else(|| Refused::invalid("site", name, advice))
    }

    /// Checks the name of a site that is new, or is paired again with the same id and direction.
    fn check_site(
        &self,
        name: &str,
        id: PairingId,
        is_source: bool,
    ) -> Result<Option<&'a Site>, Refused> {
        self.require_right_to_pair()?;
        check_name("name", name)?;
        let conflicts = |site: &&Site| {
            (site.name == name) != (site.id == id && site.policy().is_some() == is_source)
        };
        if let Some(other) = self
            .compute
            .sites()
            .map(|state| &state.site)
            .find(conflicts)
        {
            return Err(Refused::Exists("site", other.name.clone()));
        }
        let before = self.site(name).ok();
        if before.is_none() {
            self.require_license()?;
            if self.compute.sites().count() >= MAX_SITES {
                return Err(Refused::Full("sites", MAX_SITES));
            }
        }
        Ok(before)
    }

    pub(in crate::decide::compute) fn invite(&self, new: NewInvitation) -> Decided {
        let NewInvitation {
            name,
            id,
            key,
            secret_hash,
            host,
            customer,
            policy: change,
        } = new;
        let before = self.check_site(&name, id, true)?.and_then(Site::policy);
        self.capabilities_of_active_host(host)?;
        let mut policy = before.cloned().unwrap_or_else(|| SourcePolicy {
            host,
            customer: SYSTEM.to_owned(),
            quota_bytes: None,
            keep_days: DEFAULT_KEEP_DAYS,
            invitation: None,
            networks: Vec::new(),
        });
        policy.host = host;
        policy.customer = customer.unwrap_or(policy.customer);
        self.check_customer(&policy.customer)?;
        policy.invitation = Some((secret_hash, self.now.clock.after(INVITATION_LASTS)));
        let role = SiteRole::Source(changed_policy(policy, change)?);
        Ok(vec![
            SiteDefined {
                site: Site {
                    name,
                    id,
                    key,
                    pin: None,
                    role,
                },
            }
            .into(),
        ])
    }

    /// Redeems an invitation. The same key may ask again, since it may have missed the answer.
    pub(in crate::decide::compute) fn record_pairing(
        &self,
        name: &str,
        secret_hash: [u8; 32],
        pin: [u8; 32],
    ) -> Decided {
        let (site, policy) = self.source_site(name)?;
        let refuse = |why: &str| {
            let detail = RefusalText::advised(
                format!("this invitation {why}"),
                format!("ask for a new one with `palisade site invite {name}` at the site"),
            );
            Err(Refused::conflict("invitation_refused", detail))
        };
        match policy.invitation {
            _ if site.pin == Some(pin) => Ok(Vec::new()),
            None if site.pin.is_some() => refuse("was used already"),
            Some((hash, until)) if hash == secret_hash && until < self.now.clock => {
                refuse("has expired")
            }
            Some((hash, _)) if hash == secret_hash => {
                let role = SiteRole::Source(SourcePolicy {
                    invitation: None,
                    ..policy.clone()
                });
                Ok(vec![
                    SiteDefined {
                        site: Site {
                            pin: Some(pin),
                            role,
                            ..site.clone()
                        },
                    }
                    .into(),
                ])
            }
            Some(_) | None => refuse("is not valid"),
        }
    }

    pub(in crate::decide::compute) fn add_site(
        &self,
        name: String,
        Pairing {
            id,
            key,
            pin,
            address,
        }: Pairing,
    ) -> Decided {
        self.check_site(&name, id, false)?;
        check_path("address", &address)?;
        Ok(vec![
            SiteDefined {
                site: Site {
                    name,
                    id,
                    key,
                    pin: Some(pin),
                    role: SiteRole::Target(address),
                },
            }
            .into(),
        ])
    }

    pub(in crate::decide::compute) fn change_source(
        &self,
        name: &str,
        change: SourceChange,
    ) -> Decided {
        self.require_right_to_pair()?;
        let (site, policy) = self.source_site(name)?;
        Ok(policy_change_events(
            site,
            changed_policy(policy.clone(), change)?,
        ))
    }

    pub(in crate::decide::compute) fn map_network(
        &self,
        name: &str,
        source_network: &str,
        local_name: Option<&str>,
    ) -> Decided {
        self.rights.require(Privilege::ReplicationEdit)?;
        self.require_all_customers()?;
        let (site, policy) = self.source_site(name)?;
        let mut policy = policy.clone();
        check_name("network", &source_network.to_ascii_lowercase())?;
        policy
            .networks
            .retain(|(other, _)| !other.eq_ignore_ascii_case(source_network));
        if let Some(local_name) = local_name {
            let advice = RefusalText::advised(
                "is no network that this site's servers can use",
                "`palisade network list` shows them",
            );
            let local = self
                .former_network(local_name, &policy.customer)
                .ok_or_else(|| Refused::invalid("to", local_name, advice))?;
            if policy.networks.len() >= MAX_MAPPED_NETWORKS {
                return Err(Refused::Full("mapped networks", MAX_MAPPED_NETWORKS));
            }
            policy
                .networks
                .push((source_network.to_owned(), local.name.clone()));
            policy.networks.sort();
        }
        Ok(policy_change_events(site, policy))
    }

    pub(in crate::decide::compute) fn remove_site(&self, name: &str, with_points: bool) -> Decided {
        self.require_right_to_pair()?;
        let site = self.site(name)?;
        let is_own = |point: &&RecoveryPoint| matches!(&point.purpose, SnapshotPurpose::FromSite(site_name) | SnapshotPurpose::SentToSite(site_name) if site_name == name);
        let points = Vec::from_iter(self.compute.points().filter(is_own));
        if !points.is_empty()
            && !with_points
            && let Some(policy) = site.policy()
        {
            let role = SiteRole::Source(SourcePolicy {
                invitation: None,
                ..policy.clone()
            });
            return Ok(vec![
                SiteDefined {
                    site: Site {
                        pin: None,
                        role,
                        ..site.clone()
                    },
                }
                .into(),
            ]);
        }
        let targets_site = |destination: &Destination| matches!(destination, Destination::Site(to, _) if to == name);
        if self
            .compute
            .plans()
            .any(|plan| targets_site(&plan.schedule.destination))
        {
            return Err(Refused::InUse(name.to_owned(), "replication jobs"));
        }
        let is_busy = self
            .compute
            .open_tasks()
            .any(|task| task.site.as_deref() == Some(name));
        if is_busy || points.iter().any(|point| self.is_used_by_open_task(point)) {
            return Err(Refused::InUse(name.to_owned(), "tasks at work"));
        }
        let unfinished_points = self
            .compute
            .servers_of_source(name)
            .filter_map(|(id, server)| server.unfinished_point(id));
        let mut events = vec![
            SiteRemoved {
                site: name.to_owned(),
            }
            .into(),
        ];
        events.extend(
            self.mark_for_removal(
                None,
                points
                    .into_iter()
                    .map(snapshot_leftover)
                    .chain(unfinished_points)
                    .collect(),
            ),
        );
        events.extend(self.unsubscribe_site_feed(name));
        Ok(events)
    }

    /// Refuses failover settings for a job that copies to a site.
    pub(in crate::decide::compute) fn check_failover_to_site(
        schedule: &Schedule,
        policy: FailoverPolicy,
    ) -> Result<(), Refused> {
        if matches!(schedule.destination, Destination::Site(..))
            && policy != FailoverPolicy::default()
        {
            let advice =
                "is for jobs inside the cluster; a site takes over only by a person's word";
            return Err(Refused::invalid("failover", policy.mode.name(), advice));
        }
        Ok(())
    }
}

fn changed_policy(mut policy: SourcePolicy, change: SourceChange) -> Result<SourcePolicy, Refused> {
    policy.quota_bytes = change
        .quota_bytes
        .or(policy.quota_bytes)
        .filter(|bytes| *bytes > 0);
    policy.keep_days = change.keep_days.unwrap_or(policy.keep_days);
    check_range("keep_days", policy.keep_days.into(), 0, MAX_KEEP_DAYS).map(|_| policy)
}

fn policy_change_events(before: &Site, policy: SourcePolicy) -> Vec<log_format::event::Event> {
    let site = Site {
        role: SiteRole::Source(policy),
        ..before.clone()
    };
    Vec::from_iter((site != *before).then(|| SiteDefined { site }.into()))
}
