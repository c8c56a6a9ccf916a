//! A source, its site and a repository, and the time that passes between two steps.

use std::collections::BTreeMap;
use std::time::Duration;

use engine_protocol::Manifest;
use log_format::event::{CustomerCreated, RecoveryPoint};
use log_format::ids::{HostId, RecoveryPointId, ServerId};
use projections::inventory::Server;
use projections::model::{CommandBody, Compute, ComputeCommand};

use super::cluster::{Cluster, Power};
use super::commands::name_of;
use super::link::Link;
use super::rules::Judge;
use super::writes::Write;
use super::{Check, Exemption};
use crate::servers::engine::{SHARED, Store};
use crate::servers::shell::Shell;
use crate::servers::{STEP, users};

pub(super) const CUSTOMERS: [&str; 2] = ["acme", "bolt"];
/// The time without a log entry after which all work counts as done. It is longer than the pause
/// between two starts.
const QUIET_PERIOD: Duration = Duration::from_secs(17);
/// The time after a fault by which a failover, or the end of a stuck task, has begun.
pub(super) const AFTERMATH: Duration = Duration::from_secs(36);
/// The longest wait for [`QUIET_PERIOD`]. With jobs that run every minute, the logs may never be
/// quiet.
const LONGEST_WAIT: Duration = Duration::from_secs(280);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Side {
    Source,
    Site,
}

impl Side {
    pub(super) const BOTH: [Self; 2] = [Self::Source, Self::Site];

    /// The prefix of the lines about this side.
    pub(super) const fn prefix(self) -> &'static str {
        match self {
            Self::Source => "",
            Self::Site => "at the site: ",
        }
    }
}

/// A server in one of the two clusters.
pub(super) type ServerKey = (Side, ServerId);

pub(super) struct World {
    pub(super) now: Duration,
    pub(super) source: Cluster,
    pub(super) site: Cluster,
    pub(super) link: Link,
    pub(super) repository: BTreeMap<RecoveryPointId, Write>,
    /// The last export, with the side that has made it.
    pub(super) archive: Option<(Side, Manifest, Write)>,
    pub(super) judge: Judge,
    /// When a machine or a link last failed or came back.
    pub(super) last_fault_at: Duration,
    /// When an entry was last added to a log.
    pub(super) last_entry_at: Duration,
}

impl World {
    /// Three hosts with two customers, paired with a site of one host. Both have the same network.
    pub(super) fn new() -> Self {
        let mut world = Self {
            now: Duration::ZERO,
            source: Cluster::new(1, 3),
            site: Cluster::new(2, 1),
            link: Link::default(),
            repository: BTreeMap::new(),
            archive: None,
            judge: Judge::default(),
            last_fault_at: Duration::ZERO,
            last_entry_at: Duration::ZERO,
        };
        for _ in 0..16 {
            world.advance_one_step();
        }
        for (side, network) in Side::BOTH
            .into_iter()
            .filter_map(|side| Some((side, users::add_network_command()?)))
        {
            drop(world.submit_compute(side, "network add lan", network));
        }
        for name in CUSTOMERS {
            world.add_customer(name);
        }
        world.pair();
        world.judge.verdict.lines.clear();
        world
    }

    pub(super) fn add_customer(&mut self, name: &str) {
        let body = CommandBody::account(CustomerCreated {
            customer: name.to_owned(),
        });
        drop(self.submit(Side::Source, &format!("customer add {name}"), body));
    }

    pub(super) const fn cluster(&self, side: Side) -> &Cluster {
        match side {
            Side::Source => &self.source,
            Side::Site => &self.site,
        }
    }

    pub(super) const fn cluster_mut(&mut self, side: Side) -> &mut Cluster {
        match side {
            Side::Source => &mut self.source,
            Side::Site => &mut self.site,
        }
    }

    pub(super) fn state(&self, side: Side) -> &Compute {
        self.cluster(side).state()
    }

    pub(super) fn server(&self, key: ServerKey) -> Option<&Server> {
        let (side, id) = key;
        self.state(side).inventory().server(id)
    }

    pub(super) fn name(&self, server: ServerKey) -> String {
        self.server(server).map_or_else(
            || format!("{:.8}", server.1.to_string()),
            |server| server.profile.name.clone(),
        )
    }

    /// What a pool holds, if it is Ceph's, or its disk is there and belongs to the cluster.
    fn store(&self, side: Side, host: HostId, pool: &str) -> Option<&Store> {
        let site = &self.cluster(side).site;
        if pool != SHARED && !self.has_disk(side, host) {
            return None;
        }
        let engine = site.engines.get(&host)?;
        Some(engine.peek_store(&site.ceph, pool))
    }

    /// What a server's volume on a host holds.
    pub(super) fn volume_contents(&self, key: ServerKey, host: HostId) -> Option<Write> {
        let (side, id) = key;
        let logged_pool = self
            .server(key)
            .filter(|server| server.place.host == host)
            .map(|server| server.place.pool.as_str());
        let pool =
            logged_pool.or_else(|| self.cluster(side).site.engines.get(&host)?.pool_of(id))?;
        Some(self.store(side, host, pool)?.volume(id, pool)?.writes)
    }

    /// What a recovery point in the log holds.
    pub(super) fn point_contents(&self, side: Side, point: &RecoveryPoint) -> Option<Write> {
        if self.state(side).copies().repository_of(point).is_some() {
            return self.repository.get(&point.id).copied();
        }
        self.store(side, point.place.host, &point.place.pool)?
            .snapshot(&point.place.pool, point.server, point.id)
            .ok()
    }

    pub(super) fn has_disk(&self, side: Side, host: HostId) -> bool {
        let cluster = self.cluster(side);
        cluster.is_member(host)
            && cluster.machine_matches(host, |machine| machine.power != Power::Gone)
    }

    /// Adds an action to the verdict. Any action discards the pending forecast.
    pub(super) fn log_action(&mut self, line: &str) {
        // A forecast is about a death after which nothing else happens.
        self.judge.plain.hung.clear();
        if self.judge.forecast.take().is_some() {
            self.note_exemption(Check::ForecastWrong, Exemption::NoForecast);
        }
        if let Some(actions) = self.judge.verdict.actions.last_mut() {
            let refused = line
                .split_once(" (refused: ")
                .map(|(command, _)| format!("{command} (refused)"));
            actions.push(refused.unwrap_or_else(|| line.trim_end().to_owned()));
        }
        self.judge
            .verdict
            .lines
            .push(format!("{:<6} {line}", format!("{}s", self.now.as_secs())));
    }

    /// Submits a user's command about servers. The error is the text of its refusal.
    pub(super) fn submit_compute(
        &mut self,
        side: Side,
        line: &str,
        command: ComputeCommand,
    ) -> Result<(), String> {
        let name = name_of(&command);
        self.submit(side, line, CommandBody::compute(command))?;
        self.judge.verdict.accepted.insert(name);
        Ok(())
    }

    pub(super) fn submit(
        &mut self,
        side: Side,
        line: &str,
        body: CommandBody,
    ) -> Result<(), String> {
        self.process_new_events();
        let result = self.cluster_mut(side).submit_command(body);
        let refusal = result
            .as_ref()
            .err()
            .map(|reason| format!(" (refused: {reason})"))
            .unwrap_or_default();
        self.log_action(&format!("{}{line}{refusal}", side.prefix()));
        result
    }

    /// Lets half a second pass.
    pub(super) fn advance_one_step(&mut self) {
        self.now += STEP;
        self.source.step_to(self.now);
        self.site.step_to(self.now);
        self.serve_link();
        self.process_new_events();
        self.check_every_step();
    }

    /// Lets time pass until nothing happens any more, and checks what must hold then.
    pub(super) fn come_to_rest(&mut self) {
        let began = self.now;
        let end = self.now + LONGEST_WAIT;
        while self.now < end {
            self.advance_one_step();
            // After a cold start, failovers wait for a late host.
            let state = self.source.state();
            let clock = self.source.clock().before(AFTERMATH);
            let is_awaited = state
                .inventory()
                .engine_hosts()
                .any(|host| Some(clock) < state.inventory().cold_start_wait_until(host));
            if self.last_entry_at.max(began) + QUIET_PERIOD <= self.now
                && self.last_fault_at + AFTERMATH <= self.now
                && !is_awaited
                && !self.source.site.shells.values().any(Shell::is_sending)
            {
                return self.check_at_rest();
            }
        }
        self.judge
            .verdict
            .exemptions
            .entry(Exemption::NoRest)
            .or_default();
    }
}
