//! The site's rules for running the servers of a source, and for giving them back.

use ipnet::IpNet;
use log_format::event::{
    Actor, Event, FeedEvent, FeedRefreshed, FeedSubscribed, Nic, Privilege, RecoveryPoint,
    RuleMode, ServerAdded, ServerLocation, ServerLocationSet, ServerOption, ServerPowerSet,
    ServerSpec, SharedFile, SiteAllowlistSet, SnapshotPurpose, SourcePolicy, SourceState, Subject,
    TaskKind, TaskOutcome, TaskStarted,
};
use log_format::ids::{RecoveryPointId, RunId, ServerId, TaskId};

use super::{Failover, Rules};
use crate::common::{MAX_FEEDS, Refused};
use crate::inventory::{
    Decided, LONGEST_NAME, MAX_FOUND_POINTS, Requirements, Server, ServerPhase,
};
use crate::lists::MAX_FEED_SECONDS;
use crate::networks::{NicRequest, OldAddresses, translated_into};
use crate::servers::Origin;
use crate::sites::{feed_url, site_feed_name};

/// The most servers that one log entry starts again after a failed failback.
const MAX_RESTARTS_PER_ENTRY: usize = 256;

impl<'a> Failover<'a> {
    /// The servers of a source that this cluster has taken over, and has not given back.
    pub fn servers_taken_over_from(self, site: &'a str) -> impl Iterator<Item = &'a Server> {
        let local_servers = self
            .sites()
            .servers_of_source(site)
            .filter_map(move |(id, _)| self.inventory().server(id));
        local_servers.filter(move |server| {
            !matches!(
                self.inventory().state_of(server),
                ServerPhase::Creating | ServerPhase::Deleting
            )
        })
    }

    /// The networks of a source's server that are not mapped to a local one.
    pub fn unmapped_networks(self, spec: &'a ServerSpec, policy: &SourcePolicy) -> Vec<&'a str> {
        let names = spec.addresses().map(|address| address.network.as_str());
        let mut unmapped = Vec::from_iter(
            names.filter(|name| self.networks().mapped_range(name, policy).is_none()),
        );
        unmapped.dedup();
        unmapped
    }

    /// The settings that the source has last sent for a server, with the name, the addresses and
    /// the trunks that it has reported since. A NIC keeps the MAC address of the recovery point. A
    /// snapshot for a failback has the settings of this cluster, so these do not count.
    pub fn spec_at_source(self, point: &RecoveryPoint) -> ServerSpec {
        let is_sent = |point: &&RecoveryPoint| {
            self.copies()
                .facts(point)
                .is_some_and(|facts| facts.arrival.is_some())
        };
        let sent = Some(point)
            .filter(is_sent)
            .or_else(|| self.sites().points_from_site(point.server).rfind(is_sent));
        let mut spec = sent.unwrap_or(point).profile.clone();
        let newest = self
            .sites()
            .points_from_site(point.server)
            .rfind(is_sent)
            .unwrap_or(point);
        spec.set(ServerOption::Reachability(
            newest.profile.reachability().clone(),
        ));
        spec.set(ServerOption::Ports(newest.profile.ports().clone()));
        if let Some(reported) = self
            .sites()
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
}

impl<'a> Rules<'a> {
    pub(crate) fn take_over_from_source(
        self,
        id: ServerId,
        point: Option<RecoveryPointId>,
    ) -> Decided {
        self.base.rights.require(Privilege::ServerTakeover)?;
        self.base.rights.require(Privilege::ServerTakeoverForce)?;
        self.site_rules().require_all_customers()?;
        let not_found = || {
            Refused::NotFound(
                "recovery point",
                point.map_or(id.to_string(), |recovery_point| recovery_point.to_string()),
            )
        };
        let site = &self.sites().source_server(id).ok_or_else(not_found)?.site;
        let (_, policy) = self.site_rules().source_site(site)?;
        let start_point = self
            .sites()
            .points_from_site(id)
            .rfind(|recovery_point| point.is_none_or(|wanted| recovery_point.id == wanted));
        let start_point = start_point.ok_or_else(not_found)?;
        if self.inventory().server(id).is_some() || self.copy_rules().has_volume_to_remove(id) {
            let detail = format!(
                "{} is taken over already, or is still being removed",
                start_point.profile.name
            );
            return Err(Refused::conflict("taken_over", detail));
        }
        let source_spec = self.failover().spec_at_source(start_point);
        let mut profile = self.spec_at_site(site, policy, id, &source_spec)?;
        if self.sites().reason_to_leave_out(id) == Some(SourceState::Deleted) {
            self.servers()
                .avoid_conflicts_with_original(&mut profile, id, false);
        }
        let place = self.network_rules().place_on(
            start_point.place.host,
            Requirements {
                pool: Some(&start_point.place.pool),
                ..Requirements::of(&profile)
            },
        )?;
        self.server_rules().require_room_for_server()?;
        self.customers().add_limits_for_quotas(&mut profile);
        let subject = Subject {
            id,
            name: profile.name.clone(),
            customer: profile.customer.clone(),
        };
        let reachability_events = self.server_rules().restore_reachability_events(
            id,
            &profile,
            &source_spec,
            Origin::Source(policy),
        );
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
        events.extend(self.base.start_task(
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
        self,
        site: &str,
        policy: &SourcePolicy,
        id: ServerId,
        source_spec: &ServerSpec,
    ) -> Result<ServerSpec, Refused> {
        if let Some(network) = self
            .failover()
            .unmapped_networks(source_spec, policy)
            .first()
        {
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
            if let Some((name, range)) = self.networks().mapped_range(&address.network, policy) {
                address.network = name.clone();
                address.address =
                    translated_into(address.address, range).unwrap_or(address.address);
            }
        }
        if self.server_rules().check_name_is_free(&old.name).is_err() {
            old.name = format!("{:.LONGEST_NAME$}", format!("{}-{site}", old.name));
            self.server_rules().check_name_is_free(&old.name)?;
        }
        match old.nics.is_empty() {
            true => Ok(old),
            false => self.copy_rules().spec_with_copied_nics(
                &old,
                &NicRequest::default(),
                OldAddresses::KeptForTakeover(id),
            ),
        }
    }

    /// Records the blocks of a source as a feed, which is off until a takeover, and its allowlist.
    pub(crate) fn record_lists(
        self,
        site: &str,
        file: SharedFile,
        entries: u32,
        left_out: u32,
        mut allowed: Vec<IpNet>,
    ) -> Decided {
        self.site_rules().source_site(site)?;
        let feed = site_feed_name(site);
        let mut events = Vec::new();
        match self.base.feeds.get(&feed) {
            Some(existing_feed) if existing_feed.url == feed_url(site) => {}
            None if self.base.feeds.iter().count() < MAX_FEEDS => {
                let is_serving = self
                    .failover()
                    .servers_taken_over_from(site)
                    .next()
                    .is_some();
                events.push(subscription(
                    site,
                    if is_serving {
                        RuleMode::Enforce
                    } else {
                        RuleMode::Off
                    },
                    self.base.actor(),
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
            .sites()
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

    fn set_site_feed_mode(self, site: &str, mode: RuleMode) -> Option<Event> {
        let existing_feed = self
            .base
            .feeds
            .get(&site_feed_name(site))
            .filter(|existing_feed| existing_feed.url == feed_url(site))?;
        (existing_feed.mode != mode).then(|| subscription(site, mode, self.base.actor()))
    }

    /// Finds a server that this cluster runs for a source.
    fn taken_server(self, site: &'a str, id: ServerId) -> Option<&'a Server> {
        self.failover()
            .servers_taken_over_from(site)
            .find(|server| server.id == id)
    }

    /// Advances the snapshot that a source requests for its failback: stops the server if this is
    /// the last snapshot, and then starts the task that takes it.
    pub(crate) fn snapshot_for_source(
        self,
        name: &str,
        id: ServerId,
        point: RecoveryPointId,
        is_last: bool,
    ) -> Decided {
        let (site, policy) = self.site_rules().source_site(name)?;
        let refuse = |detail: String| Err(Refused::conflict("cannot_fail_back", detail));
        let Some(server) = self.taken_server(&site.name, id) else {
            return refuse("the site does not have this server any more".to_owned());
        };
        let server_name = &server.profile.name;
        let task = TaskId::new(point.get());
        if server.place.host != policy.host {
            let host = self.base.host_name(policy.host);
            return refuse(format!(
                "{server_name} has moved at the site; run `palisade server move {server_name} --to {host}` there"
            ));
        }
        if self.copies().is_point_of_another(point, id)
            || self.inventory().points_of(id).len() >= MAX_FOUND_POINTS
        {
            return Err(Refused::Exists("recovery point", point.to_string()));
        }
        let is_stopped_for_point = self
            .sites()
            .source_server(id)
            .is_some_and(|source_server| source_server.returning == Some(point));
        match self
            .inventory()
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
            None if is_last && self.inventory().state_of(server) != ServerPhase::Stopped => {
                Ok(Vec::new())
            }
            None => {
                self.base.refuse_if_busy(server, |task| {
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
                        by: self.base.actor(),
                    }
                    .into(),
                ])
            }
        }
    }

    /// Removes one server that runs at its source again, or else restarts those whose failback has
    /// failed. A server is removed only if it is unchanged since its last snapshot, which is kept.
    pub(crate) fn settle_failbacks(
        self,
        name: &str,
        open_failbacks: &[ServerId],
        finished_failbacks: &[(ServerId, RecoveryPointId)],
    ) -> Decided {
        let (site, _) = self.site_rules().source_site(name)?;
        let stopped = || {
            let taken = self.failover().servers_taken_over_from(&site.name);
            taken.filter_map(|server| {
                Some((server, self.sites().source_server(server.id)?.returning?))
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
                    .inventory()
                    .point(server.id, *last, &server.place)
                    .is_some()
        };
        if let Some((server, _)) = stopped().find(is_back) {
            let is_last = self.failover().servers_taken_over_from(&site.name).count() == 1;
            let feed_event = if is_last {
                self.set_site_feed_mode(name, RuleMode::Off)
            } else {
                None
            };
            return Ok([
                vec![location_event(server, ServerLocation::AtSource).into()],
                self.server_rules().delete(server.id, true)?,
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
            let stays_off = self.sites().is_off_here(server.id)
                || self.sites().is_stopped_for_source(server.id);
            [location_event(server, ServerLocation::AtSite).into()]
                .into_iter()
                .chain((!stays_off).then(|| start.into()))
        });
        Ok(started.collect())
    }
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
