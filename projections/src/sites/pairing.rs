//! The state of sites, and the rules that pair two clusters. See docs/internals/transfers.md.

use std::time::Duration;

use log_format::event::{
    Privilege, RecoveryPoint, Site, SiteAllowlistSet, SiteDefined, SiteJudged, SitePointExpected,
    SiteRole, SnapshotPurpose, SourcePolicy,
};
use log_format::ids::{Epoch, PairingId, ServerId};
use log_format::time::Timestamp;

use super::command::{NewInvitation, Pairing, SourceChange};
use super::state::{SiteState, SourceServer};
use super::{Fold, Rules, Sites};
use crate::access::{SYSTEM, forbid_unless};
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, HostTransfer, check_name, check_path, check_range};

/// How long an invitation can be used.
pub const INVITATION_LASTS: Duration = Duration::from_secs(86_400);

/// The most sites of a cluster, sources and targets together.
const MAX_SITES: usize = 64;

/// The most networks of one source that are mapped.
pub(crate) const MAX_MAPPED_NETWORKS: usize = 256;

/// The days for which a new site keeps the first recovery point of each day.
pub const DEFAULT_KEEP_DAYS: u16 = 7;

const MAX_KEEP_DAYS: u32 = 365;

impl<'a> Sites<'a> {
    /// Every site, in order of name.
    pub fn all(self) -> impl Iterator<Item = &'a SiteState> {
        self.state.sites.by_name.values()
    }

    pub fn site(self, name: &str) -> Option<&'a SiteState> {
        self.state.sites.by_name.get(name)
    }

    /// The source that uses a pairing to send its copies here.
    pub fn source_with_pairing(self, id: PairingId) -> Option<&'a Site> {
        self.all()
            .map(|state| &state.site)
            .find(|site| site.id == id && site.policy().is_some())
    }

    /// The servers of a source, by their ids in this cluster.
    pub fn servers_of_source(
        self,
        site: &'a str,
    ) -> impl Iterator<Item = (ServerId, &'a SourceServer)> {
        self.state
            .sites
            .servers
            .iter()
            .filter(move |(_, server)| server.site == site)
            .map(|(id, server)| (*id, server))
    }

    pub fn source_server(self, server: ServerId) -> Option<&'a SourceServer> {
        self.state.sites.servers.get(&server)
    }

    /// The recovery points of a source's server, the oldest first.
    pub fn points_from_site(
        self,
        server: ServerId,
    ) -> impl DoubleEndedIterator<Item = &'a RecoveryPoint> {
        self.inventory()
            .points_of(server)
            .iter()
            .filter(|point| matches!(point.purpose, SnapshotPurpose::FromSite(_)))
    }

    /// The newest snapshot of a server that a site has received.
    pub fn last_sent_to(self, site: &str, server: ServerId) -> Option<&'a RecoveryPoint> {
        let is_sent = |point: &&RecoveryPoint| matches!(&point.purpose, SnapshotPurpose::SentToSite(to) if to == site);
        self.inventory().points_of(server).iter().rfind(is_sent)
    }

    /// The servers of all sources whose recovery points this cluster keeps.
    pub(crate) fn source_servers(self) -> impl Iterator<Item = (&'a ServerId, &'a SourceServer)> {
        self.state.sites.servers.iter()
    }
}

impl Fold<'_> {
    pub(crate) fn apply_site_defined(&mut self, site: &Site) {
        let initial_state = || SiteState {
            site: site.clone(),
            problem: None,
            allowlist: Vec::new(),
        };
        self.state
            .sites
            .by_name
            .entry(site.name.clone())
            .or_insert_with(initial_state)
            .site = site.clone();
    }

    fn change_site(&mut self, name: &str, change: impl FnOnce(&mut SiteState)) {
        self.state.sites.by_name.get_mut(name).map(change);
    }

    pub(crate) fn apply_site_removed(&mut self, name: &str) {
        self.state.sites.by_name.remove(name);
        self.state
            .sites
            .servers
            .retain(|_, server| server.site != name);
        self.state.sites.away.retain(|_, away| away.site != name);
        self.state
            .sites
            .reported
            .retain(|_, reported| reported.site != name);
        if self.state.sites.sent.len() > 2 * MAX_SITES {
            let paired = Vec::from_iter(self.sites().all().map(|state| state.site.id));
            self.state.sites.sent.retain(|id, _| paired.contains(id));
        }
    }

    pub(crate) fn apply_point_expected(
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
            .state
            .sites
            .servers
            .entry(*server)
            .or_insert_with(initial_state);
        known.expected = Some((*point, place.clone()));
        known.offered_at = at;
    }

    pub(crate) fn change_source_server(
        &mut self,
        server: ServerId,
        change: impl FnOnce(&mut SourceServer),
    ) {
        self.state.sites.servers.get_mut(&server).map(change);
    }

    /// Applies the removal of a server. Its engine service refuses its last epoch from now on.
    pub(crate) fn forget_server_in_sites(&mut self, id: ServerId, epoch: Epoch) {
        self.state.sites.away.remove(&id);
        self.change_source_server(id, |server| {
            (server.epoch, server.returning) = (epoch.next(), None)
        });
        self.state
            .sites
            .reported
            .entry(id)
            .and_modify(|reported| reported.is_stopped_here = false);
    }

    pub(crate) fn apply_site_judged(&mut self, judged: &SiteJudged, at: Timestamp) {
        self.change_site(&judged.site, |state| {
            let since = state.problem.as_ref().map_or(at, |(since, _)| *since);
            state.problem = judged.problem.clone().map(|problem| (since, problem));
        });
    }

    pub(crate) fn apply_allowlist_set(&mut self, set: &SiteAllowlistSet) {
        self.change_site(&set.site, |state| state.allowlist.clone_from(&set.networks));
    }

    /// Lets a reinstalled host receive the copies that the former host received.
    pub(crate) fn transfer_host(&mut self, transfer: &HostTransfer) {
        for server in self.state.sites.servers.values_mut() {
            if let Some((_, place)) = &mut server.expected {
                transfer.apply_to_place(place);
            }
        }
        for state in self.state.sites.by_name.values_mut() {
            if let SiteRole::Source(policy) = &mut state.site.role {
                transfer.apply_to_host(&mut policy.host);
            }
        }
    }
}

impl<'a> Rules<'a> {
    /// Refuses a caller who does not have access to all customers.
    pub(crate) fn require_all_customers(self) -> Result<(), Refused> {
        forbid_unless(
            self.base.rights.has_access_to_all(),
            "that concerns all customers; ask an administrator of all",
        )
    }

    pub(crate) fn require_right_to_pair(self) -> Result<(), Refused> {
        self.base.rights.require(Privilege::ReplicationEdit)?;
        self.base.rights.require(Privilege::HostMembers)?;
        self.require_all_customers()
    }

    pub(crate) fn site(self, name: &str) -> Result<&'a Site, Refused> {
        self.sites()
            .site(name)
            .map(|state| &state.site)
            .ok_or_else(|| Refused::NotFound("site", name.to_owned()))
    }

    /// Finds a cluster that sends its copies here.
    pub(crate) fn source_site(self, name: &str) -> Result<(&'a Site, &'a SourcePolicy), Refused> {
        let site = self.site(name)?;
        let advice = "keeps replicas of this cluster and sends none; run the command there";
        Ok((
            site,
            site.policy()
                .ok_or_else(|| Refused::invalid("site", name, advice))?,
        ))
    }

    /// Finds a cluster that keeps copies of this one.
    pub(crate) fn target_site(self, name: &str) -> Result<&'a Site, Refused> {
        let site = self.site(name)?;
        let advice = "sends its replicas here and keeps none; run the command there";
        Some(site)
            .filter(|site| site.policy().is_none())
            .ok_or_else(|| Refused::invalid("site", name, advice))
    }

    /// Checks the name of a site that is new, or is paired again with the same id and direction.
    fn check_site(
        self,
        name: &str,
        id: PairingId,
        is_source: bool,
    ) -> Result<Option<&'a Site>, Refused> {
        self.require_right_to_pair()?;
        check_name("name", name)?;
        let conflicts = |site: &&Site| {
            (site.name == name) != (site.id == id && site.policy().is_some() == is_source)
        };
        if let Some(other) = self.sites().all().map(|state| &state.site).find(conflicts) {
            return Err(Refused::Exists("site", other.name.clone()));
        }
        let before = self.site(name).ok();
        if before.is_none() {
            self.base.require_license()?;
            if self.sites().all().count() >= MAX_SITES {
                return Err(Refused::Full("sites", MAX_SITES));
            }
        }
        Ok(before)
    }

    pub(crate) fn invite(self, new: NewInvitation) -> Decided {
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
        self.base.capabilities_of_active_host(host)?;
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
        self.base.check_customer(&policy.customer)?;
        policy.invitation = Some((secret_hash, self.base.now.clock.after(INVITATION_LASTS)));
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
    pub(crate) fn record_pairing(
        self,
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
            Some((hash, until)) if hash == secret_hash && until < self.base.now.clock => {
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

    pub(crate) fn add_site(
        self,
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

    pub(crate) fn change_source(self, name: &str, change: SourceChange) -> Decided {
        self.require_right_to_pair()?;
        let (site, policy) = self.source_site(name)?;
        Ok(policy_change_events(
            site,
            changed_policy(policy.clone(), change)?,
        ))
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

pub(crate) fn policy_change_events(
    before: &Site,
    policy: SourcePolicy,
) -> Vec<log_format::event::Event> {
    let site = Site {
        role: SiteRole::Source(policy),
        ..before.clone()
    };
    Vec::from_iter((site != *before).then(|| SiteDefined { site }.into()))
}
