//! The site's rules for running the servers of a source, and for giving them back.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use log_format::event::{
    Actor, Event, FeedEvent, FeedRefreshed, FeedSubscribed, FeedUnsubscribed, Nic, Privilege,
    RecoveryPoint, RuleMode, ServerAdded, ServerLocation, ServerLocationSet, ServerOption,
    ServerPowerSet, ServerSpec, SharedFile, SiteAllowlistSet, SnapshotPurpose, SourcePolicy,
    SourceState, Subject, TaskKind, TaskOutcome, TaskStarted, Text,
};
use log_format::ids::{RecoveryPointId, RunId, ServerId, TaskId};

use super::incoming::MAX_FOUND_POINTS;
use crate::decide::compute::command::NicRequest;
use crate::decide::compute::networks::nics::OldAddresses;
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::servers::placement::Requirements;
use crate::decide::compute::servers::reachability::Origin;
use crate::decide::compute::state::{Compute, Server, ServerPhase};
use crate::decide::compute::values::LONGEST_NAME;
use crate::decide::{MAX_FEED_NAME, MAX_FEED_SECONDS, MAX_FEEDS, Refused};

/// The prefix of a feed's URL if a source sends its entries.
pub const SITE_FEED_SCHEME: &str = "site:";
/// The most servers that one log entry starts again after a failed failback.
const MAX_RESTARTS_PER_ENTRY: usize = 256;

/// The name of the feed that holds the blocks of a source.
pub fn site_feed_name(site: &str) -> Text {
    Text::new(format!("{:.MAX_FEED_NAME$}", format!("site-{site}")).as_bytes())
}

/// The address with the same host part in another range; `None` if the families differ.
fn translated_into(address: IpAddr, range: IpNet) -> Option<IpAddr> {
    match (address, range) {
        (IpAddr::V4(old), IpNet::V4(range)) => Some(
            Ipv4Addr::from_bits(range.network().to_bits() | (old & range.hostmask()).to_bits())
                .into(),
        ),
        (IpAddr::V6(old), IpNet::V6(range)) => Some(
            Ipv6Addr::from_bits(range.network().to_bits() | (old & range.hostmask()).to_bits())
                .into(),
        ),
        (IpAddr::V4(_), IpNet::V6(_)) | (IpAddr::V6(_), IpNet::V4(_)) => None,
    }
}

impl Compute {
    /// The servers of a source that this cluster has taken over, and has not given back.
    pub fn servers_taken_over_from<'a>(
        &'a self,
        site: &'a str,
    ) -> impl Iterator<Item = &'a Server> {
        let local_servers = self
            .servers_of_source(site)
            .filter_map(|(id, _)| self.server(id));
        local_servers.filter(|server| {
            !matches!(
                self.state_of(server),
                ServerPhase::Creating | ServerPhase::Deleting
            )
        })
    }

    /// The networks of a source's server that are not mapped to a local one.
    pub fn unmapped_networks<'a>(
        &self,
        spec: &'a ServerSpec,
        policy: &SourcePolicy,
    ) -> Vec<&'a str> {
        let names = spec.addresses().map(|address| address.network.as_str());
        let mut unmapped =
            Vec::from_iter(names.filter(|name| self.mapped_range(name, policy).is_none()));
        unmapped.dedup();
        unmapped
    }

    fn mapped_range(
        &self,
        source_network: &str,
        policy: &SourcePolicy,
    ) -> Option<(&String, IpNet)> {
        let (_, local) = policy
            .networks
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(source_network))?;
        self.network(local)
            .map(|network| (&network.name, network.range))
    }

    /// The settings that the source has last sent for a server, with the name, the addresses and
    /// the trunks that it has reported since. A NIC keeps the MAC address of the recovery point. A
    /// snapshot for a failback has the settings of this cluster, so these do not count.
    pub fn spec_at_source(&self, point: &RecoveryPoint) -> ServerSpec {
        let is_sent = |point: &&RecoveryPoint| {
            self.facts(point)
                .is_some_and(|facts| facts.arrival.is_some())
        };
        let sent = Some(point)
            .filter(is_sent)
            .or_else(|| self.points_from_site(point.server).rfind(is_sent));
        let mut spec = sent.unwrap_or(point).profile.clone();
        let newest = self
            .points_from_site(point.server)
            .rfind(is_sent)
            .unwrap_or(point);
        spec.set(ServerOption::Reachability(
            newest.profile.reachability().clone(),
        ));
        spec.set(ServerOption::Ports(newest.profile.ports().clone()));
        if let Some(reported) = self
            .reported_state_of(point.server)
            .and_then(|reported| reported.settings.as_ref())
        {
            let nic = |reported_nic: &Nic| {
                let sent_nic = spec
                    .nics
                    .iter()
                    .find(|sent_nic| sent_nic.number == reported_nic.number);
                Nic {
                    mac: sent_nic.map_or(reported_nic.mac, |sent_nic| sent_nic.mac),
                    ..reported_nic.clone()
                }
            };
            spec.nics = reported
                .nics
                .iter()
                .filter(|nic| !nic.addresses.is_empty())
                .map(nic)
                .collect();
            spec.nics.sort_by_key(|nic| nic.number);
            spec.nics.dedup_by_key(|nic| nic.number);
            spec.name.clone_from(&reported.name);
            spec.set(ServerOption::Trunks(reported.trunks));
        }
        spec
    }

    /// The addresses that the existing servers of all sources would get here, each with its
    /// server.
    pub(in crate::decide::compute) fn addresses_for_takeovers(
        &self,
    ) -> impl Iterator<Item = (ServerId, IpAddr)> {
        let reported = self
            .sites
            .reported
            .iter()
            .filter(|(_, reported)| reported.state != SourceState::Deleted);
        let reported = reported.filter_map(|(id, reported)| {
            Some((*id, &reported.site, &reported.settings.as_ref()?.nics))
        });
        let unreported = self
            .sites
            .servers
            .iter()
            .filter(|(id, _)| self.reported_state_of(**id).is_none());
        let unreported = unreported.filter_map(|(id, server)| {
            Some((
                *id,
                &server.site,
                &self.points_from_site(*id).next_back()?.profile.nics,
            ))
        });
        reported
            .chain(unreported)
            .flat_map(move |(id, site, nics)| {
                let policy = self.site(site).and_then(|state| state.site.policy());
                nics.iter()
                    .flat_map(|nic| &nic.addresses)
                    .filter_map(move |nic| {
                        let (_, range) = self.mapped_range(&nic.network, policy?)?;
                        Some((id, translated_into(nic.address, range)?))
                    })
            })
    }

    /// Whether an address is reserved for the takeover of a server other than `except`. A deleted
    /// server may have the address of one that was restored from it.
    pub(in crate::decide::compute) fn is_reserved_for_other_takeover(
        &self,
        address: IpAddr,
        except: Option<ServerId>,
    ) -> bool {
        let is_own = |id| {
            except.is_some_and(|server| {
                server == id
                    || (self.ancestor_of(server) == self.ancestor_of(id)
                        && self.points_of(id).is_empty())
            })
        };
        let servers = self
            .addresses_for_takeovers()
            .filter(|(_, reserved)| *reserved == address);
        servers.map(|(id, _)| is_own(id)).max() == Some(false)
    }
}

impl<'a> Rules<'a> {
    pub(in crate::decide::compute) fn take_over_from_source(
        &self,
        id: ServerId,
        point: Option<RecoveryPointId>,
    ) -> Decided {
        self.rights.require(Privilege::ServerTakeover)?;
        self.rights.require(Privilege::ServerTakeoverForce)?;
        self.require_all_customers()?;
        let not_found = || {
            Refused::NotFound(
                "recovery point",
                point.map_or(id.to_string(), |recovery_point| recovery_point.to_string()),
            )
        };
        let site = &self.compute.source_server(id).ok_or_else(not_found)?.site;
        let (_, policy) = self.source_site(site)?;
        let start_point = self
            .compute
            .points_from_site(id)
            .rfind(|recovery_point| point.is_none_or(|wanted| recovery_point.id == wanted));
        let start_point = start_point.ok_or_else(not_found)?;
        if self.compute.server(id).is_some() || self.has_volume_to_remove(id) {
            let detail = format!(
                "{} is taken over already, or is still being removed",
                start_point.profile.name
            );
            return Err(Refused::conflict("taken_over", detail));
        }
        let source_spec = self.compute.spec_at_source(start_point);
        let mut profile = self.spec_at_site(site, policy, id, &source_spec)?;
        if self.compute.reason_to_leave_out(id) == Some(SourceState::Deleted) {
            self.compute
                .avoid_conflicts_with_original(&mut profile, id, false);
        }
        let place = self.place_on(
            start_point.place.host,
            Requirements {
                pool: Some(&start_point.place.pool),
                ..Requirements::of(&profile)
            },
        )?;
        self.require_room_for_server()?;
        self.compute.add_limits_for_quotas(&mut profile);
        let subject = Subject {
            id,
            name: profile.name.clone(),
            customer: profile.customer.clone(),
        };
        let reachability_events =
            self.restore_reachability_events(id, &profile, &source_spec, Origin::Source(policy));
        let location = ServerLocation::AtSite;
        let mut events = vec![
            ServerLocationSet {
                site: site.clone(),
                subject: subject.clone(),
                location,
            }
            .into(),
            ServerAdded {
                server: id,
                profile,
                place: place.clone(),
                is_on: true,
            }
            .into(),
        ];
        events.extend(self.start_task(
            Some(subject),
            place,
            TaskKind::Restore {
                of: id,
                point: start_point.id,
            },
        )?);
        events.extend(self.set_site_feed_mode(site, RuleMode::Enforce));
        events.extend(reachability_events);
        Ok(events)
    }

    /// The settings of a source's server here. An address keeps its host part if that is free, and
    /// a NIC its MAC address. A name that is taken gets the source's name as a suffix.
    fn spec_at_site(
        &self,
        site: &str,
        policy: &SourcePolicy,
        id: ServerId,
        source_spec: &ServerSpec,
    ) -> Result<ServerSpec, Refused> {
        if let Some(network) = self.compute.unmapped_networks(source_spec, policy).first() {
            let detail = format!(
                "no network stands for {network} of {site}; run `palisade site map {site} {network} --to NETWORK`"
            );
            return Err(Refused::conflict("network_missing", detail));
        }
        let mut old = ServerSpec {
            customer: policy.customer.clone(),
            ..source_spec.clone()
        };
        for address in old.nics.iter_mut().flat_map(|nic| &mut nic.addresses) {
            if let Some((name, range)) = self.compute.mapped_range(&address.network, policy) {
                address.network = name.clone();
                address.address =
                    translated_into(address.address, range).unwrap_or(address.address);
            }
        }
        if self.check_name_is_free(&old.name).is_err() {
            old.name = format!("{:.LONGEST_NAME$}", format!("{}-{site}", old.name));
            self.check_name_is_free(&old.name)?;
        }
        match old.nics.is_empty() {
            true => Ok(old),
            false => self.spec_with_copied_nics(
                &old,
                &NicRequest::default(),
                OldAddresses::KeptForTakeover(id),
            ),
        }
    }

    /// Records the blocks of a source as a feed, which is off until a takeover, and its allowlist.
    pub(in crate::decide::compute) fn record_lists(
        &self,
        site: &str,
        file: SharedFile,
        entries: u32,
        left_out: u32,
        mut allowed: Vec<IpNet>,
    ) -> Decided {
        self.source_site(site)?;
        let feed = site_feed_name(site);
        let mut events = Vec::new();
        match self.model.feeds.get(&feed) {
            Some(existing_feed) if existing_feed.url == feed_url(site) => {}
            None if self.model.feeds.iter().count() < MAX_FEEDS => {
                let is_serving = self.compute.servers_taken_over_from(site).next().is_some();
                events.push(subscription(
                    site,
                    if is_serving {
                        RuleMode::Enforce
                    } else {
                        RuleMode::Off
                    },
                    self.actor(),
                ));
            }
            None => return Err(Refused::Full("feeds", MAX_FEEDS)),
            Some(_) => return Err(Refused::Exists("feed", feed.visible())),
        }
        events.push(Event::Feed(FeedEvent::Refreshed(FeedRefreshed {
            feed,
            file,
            entries,
            left_out,
        })));
        allowed.truncate(SiteAllowlistSet::MAX);
        if self
            .compute
            .site(site)
            .is_some_and(|state| state.allowlist != allowed)
        {
            events.push(
                SiteAllowlistSet {
                    site: site.to_owned(),
                    networks: allowed,
                }
                .into(),
            );
        }
        Ok(events)
    }

    fn set_site_feed_mode(&self, site: &str, mode: RuleMode) -> Option<Event> {
        let existing_feed = self
            .model
            .feeds
            .get(&site_feed_name(site))
            .filter(|existing_feed| existing_feed.url == feed_url(site))?;
        (existing_feed.mode != mode).then(|| subscription(site, mode, self.actor()))
    }

    pub(super) fn unsubscribe_site_feed(&self, site: &str) -> Option<Event> {
        let feed = site_feed_name(site);
        self.model
            .feeds
            .get(&feed)
            .filter(|existing_feed| existing_feed.url == feed_url(site))?;
        Some(Event::Feed(FeedEvent::Unsubscribed(FeedUnsubscribed {
            feed,
            by: self.actor(),
        })))
    }

    /// Finds a server that this cluster runs for a source.
    fn taken_server(&self, site: &'a str, id: ServerId) -> Option<&'a Server> {
        self.compute
            .servers_taken_over_from(site)
            .find(|server| server.id == id)
    }

    /// Advances the snapshot that a source requests for its failback: stops the server if this is
    /// the last snapshot, and then starts the task that takes it.
    pub(in crate::decide::compute) fn snapshot_for_source(
        &self,
        name: &str,
        id: ServerId,
        point: RecoveryPointId,
        is_last: bool,
    ) -> Decided {
        let (site, policy) = self.source_site(name)?;
        let refuse = |detail: String| Err(Refused::conflict("cannot_fail_back", detail));
        let Some(server) = self.taken_server(&site.name, id) else {
            return refuse("the site does not have this server any more".to_owned());
        };
        let server_name = &server.profile.name;
        let task = TaskId::new(point.get());
        if server.place.host != policy.host {
            let host = self.host_name(policy.host);
            return refuse(format!(
                "{server_name} has moved at the site; run `palisade server move {server_name} --to {host}` there"
            ));
        }
        if self.compute.is_point_of_another(point, id)
            || self.compute.points_of(id).len() >= MAX_FOUND_POINTS
        {
            return Err(Refused::Exists("recovery point", point.to_string()));
        }
        let is_stopped_for_point = self
            .compute
            .source_server(id)
            .is_some_and(|source_server| source_server.returning == Some(point));
        match self
            .compute
            .task(task)
            .map(|task| (task, task.end.as_ref().map(|(_, outcome)| outcome)))
        {
            Some(_) if is_last && !is_stopped_for_point => {
                refuse(format!("{server_name} was started again at the site"))
            }
            Some((_, Some(TaskOutcome::Failed(problem)))) => refuse(format!(
                "the site cannot take a snapshot of {server_name}: {problem}"
            )),
            Some((_, Some(TaskOutcome::Cancelled(_)))) => refuse(format!(
                "another task at the site has cancelled the snapshot of {server_name}"
            )),
            Some(_) => Ok(Vec::new()),
            None if is_last && !is_stopped_for_point => {
                let subject = server.subject();
                let grace_seconds = server.profile.grace_seconds;
                let stop = ServerPowerSet {
                    subject: subject.clone(),
                    is_on: false,
                    grace_seconds,
                };
                let location = ServerLocation::Returning(point);
                Ok(vec![
                    ServerLocationSet {
                        site: name.to_owned(),
                        subject,
                        location,
                    }
                    .into(),
                    stop.into(),
                ])
            }
            None if is_last && self.compute.state_of(server) != ServerPhase::Stopped => {
                Ok(Vec::new())
            }
            None => {
                self.refuse_if_busy(server, |task| {
                    task.controls_start_and_stop() || task.has_own_epoch()
                })?;
                let at = server.place.clone();
                let purpose = SnapshotPurpose::FromSite(name.to_owned());
                let work = TaskKind::Copy {
                    run: RunId::new(point.get()),
                    to: at.clone(),
                    purpose,
                    limit_mbps: None,
                };
                Ok(vec![
                    TaskStarted {
                        task,
                        subject: Some(server.subject()),
                        at,
                        work,
                        by: self.actor(),
                    }
                    .into(),
                ])
            }
        }
    }

    /// Removes one server that runs at its source again, or else restarts those whose failback has
    /// failed. A server is removed only if it is unchanged since its last snapshot, which is kept.
    pub(in crate::decide::compute) fn settle_failbacks(
        &self,
        name: &str,
        open_failbacks: &[ServerId],
        finished_failbacks: &[(ServerId, RecoveryPointId)],
    ) -> Decided {
        let (site, _) = self.source_site(name)?;
        let stopped = || {
            let taken = self.compute.servers_taken_over_from(&site.name);
            taken.filter_map(|server| {
                Some((server, self.compute.source_server(server.id)?.returning?))
            })
        };
        let location_event = |server: &Server, location| ServerLocationSet {
            site: name.to_owned(),
            subject: server.subject(),
            location,
        };
        let is_back = |(server, last): &(&Server, RecoveryPointId)| {
            finished_failbacks.contains(&(server.id, *last))
                && self
                    .compute
                    .point(server.id, *last, &server.place)
                    .is_some()
        };
        if let Some((server, _)) = stopped().find(is_back) {
            let is_last = self.compute.servers_taken_over_from(&site.name).count() == 1;
            let feed_event = if is_last {
                self.set_site_feed_mode(name, RuleMode::Off)
            } else {
                None
            };
            return Ok([
                vec![location_event(server, ServerLocation::AtSource).into()],
                self.delete(server.id, true)?,
                Vec::from_iter(feed_event),
            ]
            .concat());
        }
        let given_up = stopped()
            .filter(|(server, _)| !open_failbacks.contains(&server.id))
            .take(MAX_RESTARTS_PER_ENTRY);
        let started = given_up.flat_map(|(server, _)| {
            let start = ServerPowerSet {
                subject: server.subject(),
                is_on: true,
                grace_seconds: server.profile.grace_seconds,
            };
            let stays_off = self.compute.is_off_here(server.id)
                || self.compute.is_stopped_for_source(server.id);
            [location_event(server, ServerLocation::AtSite).into()]
                .into_iter()
                .chain((!stays_off).then(|| start.into()))
        });
        Ok(started.collect())
    }
}

fn feed_url(site: &str) -> Text {
    Text::new(format!("{SITE_FEED_SCHEME}{site}").as_bytes())
}

fn subscription(site: &str, mode: RuleMode, by: Actor) -> Event {
    let feed = site_feed_name(site);
    let url = feed_url(site);
    Event::Feed(FeedEvent::Subscribed(FeedSubscribed {
        feed,
        url,
        lasts_seconds: MAX_FEED_SECONDS,
        mode,
        by,
    }))
}
