//! The firewall's thread. It sends the sensors' provisional blocks and the log's decisions to the
//! firewall's process, in batches. It compares the kernel with the whole plan at its start, every
//! 30 s, after errors or lost commands, and when another program has changed the table.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, SyncSender};
use std::thread::JoinHandle;
use std::time::Duration;

use actuators::firewall::{Applied, Change, Desired, Enforcement, Layout, TableState, UseFastPath};
use config::{Config, OnStop};
use ipnet::IpNet;
use log_format::event::{EnforcementMode, PortRange};
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use node::Input;
use projections::cluster::host_status::FirewallMode;
use projections::lists::feeds::Dropped;
use projections::protection::firewall::{AddressPlan, FirewallChange, FirewallPlan};
use sensors::{BlockChange, Networks};

use super::at_systems::BlocksAtSystems;
use super::block_change;
use super::commands::{
    CommandReceiver, FirewallCommand, FirewallHandle, ProbeRefusal, ProvisionalAtSystem,
};
use super::conntrack;
use super::counters::{Counters, add_drift};
use super::enforced::{BlockFeed, BlockUpdate, SourceChange, SourceState};
use super::kernel_changes::{kernel_changes, traffic, without_refused};
use super::layout::adapt_to_bridges;
use super::local_switch::LocalSwitch;
use super::pairs::PairBlocks;
use super::process::FirewallProcess;
use super::provisional::ProvisionalBlocks;
use super::rate_limit::RateLimits;
use super::repairs::Repairs;
use super::status::{FirewallStatus, Report, state_of, why_watching};
use crate::runtime::handle::HostHandle;
use crate::runtime::priority_spawner::PrioritySpawner;
use crate::runtime::recent_registrations;
use crate::runtime::workers::Workers;

/// How often the kernel is compared with the plan.
const CONVERGE_INTERVAL: Duration = Duration::from_secs(30);
/// How soon the kernel is compared again after a failure.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// The maximum number of commands in one transaction of the kernel.
const MAX_BATCH: usize = 4_096;

/// Whether the kernel accepted changes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum KernelAccepted {
    Yes,
    No,
}

struct FirewallWorker {
    commands: CommandReceiver,
    /// This thread's own queue, to which the notices of the firewall's process go.
    own_handle: FirewallHandle,
    repairs: Repairs,
    host: Arc<HostHandle>,
    workers: Arc<Workers>,
    status: Arc<FirewallStatus>,
    /// Whether the kernel has matched the plan once: later differences count as drift.
    has_converged: bool,
    layout: Layout,
    /// What the configuration says about the fast path.
    fast_path: UseFastPath,
    /// Until when the fast path is paused, by the monotonic clock.
    fast_path_paused_until: Duration,
    /// `None` if the firewall is switched off or could not be opened.
    firewall: Option<FirewallProcess>,
    is_enabled: bool,
    on_stop: OnStop,
    switch: LocalSwitch,
    conntrack_sender: SyncSender<conntrack::BlockedSource>,
    /// Ports that a block closes; empty: all.
    closed_ports: Arc<[PortRange]>,
    /// Networks that this host never drops, besides those of the plan.
    never_block: BTreeSet<IpNet>,
    /// Addresses that feeds block; `None` before they are read.
    feeds: Option<Arc<Dropped>>,
    /// Whether some addresses of the feeds are still missing in the kernel.
    is_loading_feeds: bool,
    failure: Option<String>,
    /// Why the log has put this host into watch mode; `None` if it blocks.
    watch_only_reason: Option<String>,
    /// This host's ports for SIP over TCP, TLS and WebSocket.
    connection_ports: Vec<PortRange>,
    provisional: ProvisionalBlocks,
    pairs: PairBlocks,
    at_systems: BlocksAtSystems,
    rate_limits: RateLimits,
    /// Networks that country blocks drop.
    countries: Box<Networks>,
    /// Networks of the countries in the customers' rules.
    customer_countries: actuators::firewall::CountryNetworks,
    /// Whether a change waits for the next whole plan: the customers' rules, or a denied network
    /// that contains spared sources.
    awaits_plan: bool,
    /// Since when the countries are being loaded into the kernel; `None` once all are loaded.
    loads_countries_since: Option<Duration>,
    /// Addresses that the log has released: sensors must treat them as new sources.
    released: Vec<IpAddr>,
    /// The log entry of the last command.
    upto: LogIndex,
    next_converge: Duration,
    is_plan_requested: bool,
    block_feed: BlockFeed,
    counters: Counters,
}

/// The values with which the firewall's thread starts.
pub(crate) struct Setup {
    pub(crate) workers: Arc<Workers>,
    pub(crate) layout: Layout,
    /// This host's ports for SIP over TCP, TLS and WebSocket.
    pub(crate) connection_ports: Vec<PortRange>,
    /// Networks that this host never drops, whatever the log says.
    pub(crate) never_block: BTreeSet<IpNet>,
}

pub(crate) fn start(
    config: &Config,
    host: Arc<HostHandle>,
    setup: Setup,
    block_feed: BlockFeed,
    priority_spawner: &PrioritySpawner,
) -> std::io::Result<(FirewallHandle, Arc<FirewallStatus>, JoinHandle<()>)> {
    let Setup {
        workers,
        layout,
        connection_ports,
        never_block,
    } = setup;
    let (sender, commands) = FirewallHandle::channel();
    let status = Arc::new(FirewallStatus::default());
    let layout = adapt_to_bridges(layout, config);
    let worker = FirewallWorker {
        commands,
        own_handle: sender.clone(),
        repairs: Repairs::default(),
        host,
        status: Arc::clone(&status),
        has_converged: false,
        firewall: None,
        is_enabled: config.firewall.enabled,
        on_stop: config.firewall.on_stop,
        switch: LocalSwitch::new(&config.data),
        conntrack_sender: conntrack::start(Arc::clone(&workers))?,
        workers,
        closed_ports: layout.traffic().block_ports.as_slice().into(),
        layout,
        fast_path: config.firewall.fast_path,
        fast_path_paused_until: Duration::ZERO,
        never_block,
        feeds: None,
        is_loading_feeds: false,
        failure: None,
        watch_only_reason: None,
        connection_ports,
        provisional: ProvisionalBlocks::default(),
        pairs: PairBlocks::default(),
        at_systems: BlocksAtSystems::default(),
        rate_limits: RateLimits::default(),
        countries: Box::default(),
        customer_countries: BTreeMap::new(),
        awaits_plan: false,
        loads_countries_since: None,
        released: Vec::new(),
        upto: LogIndex::new(0),
        next_converge: Duration::ZERO,
        is_plan_requested: false,
        block_feed,
        counters: Counters::new(),
    };
    let thread = priority_spawner.spawn("firewall".to_owned(), move || worker.run())?;
    Ok((sender, status, thread))
}

impl FirewallWorker {
    fn run(mut self) {
        self.poll_switch();
        self.open_firewall();
        loop {
            self.poll_switch();
            self.add_new_devices();
            if let Err(error) = self
                .counters
                .read_if_due(self.firewall.as_mut(), &self.host)
            {
                self.record_failure(&error);
            }
            self.publish_status();
            self.load_countries();
            // Loading continues only with an open firewall.
            let has_more = self.firewall.is_some()
                && (self.loads_countries_since.is_some() || self.is_loading_feeds);
            let until = if has_more {
                Duration::ZERO
            } else {
                self.next_converge
                    .min(self.counters.next_read_at)
                    .min(self.switch.next_poll)
                    .min(self.repairs.next_check_at())
            };
            let wait = until.saturating_sub(self.host.clocks.now().monotonic);
            let first = match self.commands.next(wait) {
                Ok(command) => Some(command),
                Err(RecvTimeoutError::Timeout) => None,
                Err(RecvTimeoutError::Disconnected) => return,
            };
            let batch: Vec<FirewallCommand> = first
                .into_iter()
                .chain(self.commands.take_queued().take(MAX_BATCH))
                .collect();
            // Check the switch first: a plan would restore the table that `palisade panic-open` has
            // just removed.
            if batch
                .iter()
                .any(|command| matches!(command, FirewallCommand::Plan { .. }))
            {
                self.switch.next_poll = Duration::ZERO;
                self.poll_switch();
            }
            if self.execute(batch) {
                self.stop();
                return self.publish_status();
            }
            self.check_table();
            self.load_feeds();
            self.ask_for_plan_if_due();
        }
    }

    fn stop(&mut self) {
        let firewall = self.firewall.take();
        if self.on_stop == OnStop::Open
            && let Some(Err(error)) = firewall.map(FirewallProcess::remove)
        {
            self.record_failure(&error);
        }
    }

    /// Whether configuration and `palisade panic-open` let this host drop packets.
    fn may_drop(&self) -> bool {
        self.is_enabled && self.switch.may_drop()
    }

    /// Whether blocks reach the kernel; not in watch mode, nor before the first plan.
    fn is_blocking(&self) -> bool {
        self.may_drop() && self.has_converged && self.watch_only_reason.is_none()
    }

    /// Reads the switch of `palisade panic-open`, and acts on a change.
    fn poll_switch(&mut self) {
        let could_drop = self.may_drop();
        let ordered_at = self.switch.ordered_at();
        self.switch.poll(self.host.clocks.now().monotonic);
        if could_drop == self.may_drop() {
            // Panic-open began and ended between two polls, and its command has removed the table
            // by itself.
            if ordered_at != self.switch.ordered_at() {
                self.ask_for_plan();
            }
            return;
        }
        tracing::warn!(switch = ?self.switch.switch(), "palisade panic-open changed whether this host drops packets");
        if let Some(Err(error)) = self.firewall.take().map(FirewallProcess::remove) {
            self.record_failure(&error);
        }
        self.clear_provisional();
        self.block_feed.send(&BlockUpdate::Nothing);
        self.ask_for_plan();
    }

    /// Clears everything that this host has decided without the log.
    fn clear_provisional(&mut self) {
        self.provisional.clear();
        self.pairs.clear();
        self.at_systems.clear();
        self.rate_limits.clear();
    }

    fn open_firewall(&mut self) {
        if !self.may_drop() {
            return;
        }
        match FirewallProcess::open(&self.workers, &self.layout, self.own_handle.clone()) {
            Ok(firewall) => {
                match firewall.mode() {
                    mode @ Enforcement::Enforcing { .. } => tracing::info!(%mode, "firewall"),
                    mode @ (Enforcement::Partial { .. } | Enforcement::WatchOnly { .. }) => {
                        tracing::warn!(%mode, "firewall");
                    }
                }
                self.firewall = Some(firewall);
            }
            Err(error) => self.record_failure(&error),
        }
    }

    /// Carries out a batch of commands, in order. Returns whether the thread must end.
    fn execute(&mut self, batch: Vec<FirewallCommand>) -> bool {
        let now = self.host.clocks.now().wall;
        let mut changes = Vec::new();
        let mut trigger_times = Vec::new();
        let mut must_stop = false;
        for command in batch {
            match command {
                FirewallCommand::Change { change, upto } => {
                    changes.extend(self.apply_plan_change(&change, now));
                    self.upto = upto;
                }
                FirewallCommand::Provisional {
                    warning,
                    triggered_at,
                } => {
                    if self.is_blocking()
                        && let Some(change) = self.provisional.block(&warning, now)
                    {
                        trigger_times.extend(triggered_at);
                        changes.push(change);
                    }
                }
                FirewallCommand::ProvisionalPair { pair, lasts } => {
                    if self.is_blocking() {
                        changes.extend(self.pairs.block(pair, lasts, now));
                    }
                }
                FirewallCommand::ProvisionalAtSystem(block) => {
                    changes.extend(self.block_at_system(*block, &mut trigger_times, now));
                }
                FirewallCommand::Lift { source } => changes.extend(self.lift(source, now)),
                FirewallCommand::ExemptRegistered { sources } => {
                    let exempt = |address| Change::ExemptRegistered {
                        address,
                        lasts: recent_registrations::RETENTION,
                    };
                    changes.extend(sources.into_iter().map(exempt));
                }
                FirewallCommand::RateLimit { system, lasts } => {
                    let rate_limit = self
                        .is_blocking()
                        .then(|| self.rate_limits.start(system, lasts, now));
                    changes.extend(rate_limit.flatten());
                }
                // The caller waits, so probes go to the kernel at once.
                FirewallCommand::Probe {
                    source,
                    lasts,
                    reply,
                } => {
                    let address = source.ip();
                    let port = source.port();
                    let _ = reply.send(self.probe(
                        Change::Probe {
                            address,
                            port,
                            lasts,
                        },
                        now,
                    ));
                }
                FirewallCommand::EndProbe { source, reply } => {
                    let address = source.ip();
                    let port = source.port();
                    let _ = reply.send(self.probe(Change::EndProbe { address, port }, now));
                }
                FirewallCommand::Countries { networks } => {
                    self.countries = networks;
                    self.set_countries();
                }
                FirewallCommand::CustomerCountries(networks) => {
                    self.set_customer_countries(networks)
                }
                FirewallCommand::SetExemptions { networks } => {
                    self.never_block = networks;
                    self.ask_for_plan();
                }
                FirewallCommand::Feeds { dropped } => {
                    self.feeds = Some(dropped);
                    self.ask_for_plan();
                }
                FirewallCommand::Plan { plan, upto } => {
                    // Apply the batch's earlier changes first, since the plan may lack them.
                    self.apply_to_kernel(&std::mem::take(&mut changes), now);
                    self.converge(&plan, upto, now);
                }
                FirewallCommand::PauseFastPath { lasts } => self.pause_fast_path(lasts),
                FirewallCommand::Noticed => self.repairs.record_change_notice(),
                FirewallCommand::Stop => must_stop = true,
            }
        }
        let accepted = self.apply_to_kernel(&changes, now);
        self.notify_released();
        if accepted == KernelAccepted::Yes {
            let now = self.host.clocks.now().monotonic;
            for at in trigger_times {
                self.host
                    .state
                    .monitoring_counters
                    .record_drop_delay(now.saturating_sub(at));
            }
        }
        must_stop
    }

    /// Pauses the XDP fast path. On a mirror port it protects nothing, and hides blocked sources
    /// from the sensor.
    fn pause_fast_path(&mut self, lasts: Duration) {
        let now = self.host.clocks.now().monotonic;
        if self.fast_path == UseFastPath::Auto && self.fast_path_paused_until <= now {
            tracing::info!("a telephone system answers blocked sources; pausing the fast path");
            self.ask_for_plan();
        }
        self.fast_path_paused_until = self
            .fast_path_paused_until
            .max(now + lasts.min(BlockChange::PROOF_LASTS));
    }

    /// Records a change of the plan, and returns the kernel's changes for it.
    fn apply_plan_change(&mut self, change: &FirewallChange, now: Timestamp) -> Vec<Change> {
        let mut changes: Vec<Change> = change
            .overruled
            .iter()
            .filter_map(|source| self.lift_global_blocks(*source))
            .collect();
        self.record_plan_change(change);
        changes.extend(kernel_changes(change, now));
        changes.extend(self.pair_changes(change, now));
        for (source, blocks) in &change.at_systems {
            changes.extend(self.at_systems.replace_decisions(*source, blocks, now));
        }
        changes.extend(
            change
                .addresses
                .keys()
                .flat_map(|source| self.at_systems.lift(*source, now)),
        );
        changes
    }

    /// Returns the kernel's changes for a sensor's block at one system.
    fn block_at_system(
        &mut self,
        block: ProvisionalAtSystem,
        trigger_times: &mut Vec<Duration>,
        now: Timestamp,
    ) -> Vec<Change> {
        let ProvisionalAtSystem {
            at,
            sparing,
            triggered_at,
        } = block;
        let changes = if self.is_blocking() {
            self.at_systems.block(at, sparing, now)
        } else {
            Vec::new()
        };
        if !changes.is_empty() {
            trigger_times.extend(triggered_at);
        }
        changes
    }

    /// Ends the provisional blocks of a source, and returns the kernel's changes for that.
    fn lift(&mut self, source: IpAddr, now: Timestamp) -> Vec<Change> {
        let mut changes = self.pairs.lift(source);
        changes.extend(self.at_systems.lift(source, now));
        changes.extend(self.lift_global_blocks(source));
        changes
    }

    /// Ends only those provisional blocks of a source that apply at all telephone systems, and
    /// returns the kernel's change.
    fn lift_global_blocks(&mut self, source: IpAddr) -> Option<Change> {
        if self.provisional.lift_ports(source) {
            self.ask_for_plan(); // The plan has the other blocked ports of this address.
        }
        self.provisional
            .lift(source)
            .then_some(Change::Unblock { address: source })
    }

    /// Returns the kernel's changes for the blocks between servers in a change of the plan.
    fn pair_changes(&mut self, change: &FirewallChange, now: Timestamp) -> Vec<Change> {
        let mut changes: Vec<Change> = change
            .addresses
            .keys()
            .flat_map(|source| self.pairs.lift(*source))
            .collect();
        if let Some(pairs) = &change.pairs {
            // Lift mistaken blocks: a sensor that did not know a server's new address yet has
            // blocked it as an unknown source.
            let mistaken = pairs
                .keys()
                .filter(|pair| self.provisional.lift(pair.source));
            changes.extend(mistaken.map(|pair| Change::Unblock {
                address: pair.source,
            }));
            changes.extend(self.pairs.decide(pairs, now));
        }
        changes
    }

    /// Starts or ends the drop for a protection test. An error says why the kernel drops nothing.
    fn probe(&mut self, change: Change, now: Timestamp) -> Result<(), ProbeRefusal> {
        if !self.is_enabled {
            return Err(ProbeRefusal::SwitchedOff);
        }
        if !self.may_drop() {
            return Err(ProbeRefusal::PanicOpen(self.switch.description()));
        }
        if let Some(reason) = &self.watch_only_reason {
            return Err(ProbeRefusal::Watching(reason.clone()));
        }
        let Some(firewall) = &mut self.firewall else {
            let failure = self.failure.clone();
            return Err(ProbeRefusal::Failing(
                failure.unwrap_or_else(|| "it is not opened yet".to_owned()),
            ));
        };
        if let Enforcement::WatchOnly { reason } = firewall.mode() {
            return Err(ProbeRefusal::Watching(reason.to_string()));
        }
        match firewall.apply(&[change], now) {
            Ok(Applied { refused, .. }) if refused.is_empty() => Ok(()),
            Ok(_) => Err(ProbeRefusal::Busy),
            Err(error) => {
                self.record_failure(&error);
                Err(ProbeRefusal::Failing(format!("{error:#}")))
            }
        }
    }

    fn record_plan_change(&mut self, change: &FirewallChange) {
        for (&address, plan) in &change.addresses {
            self.provisional.record_decision(address, *plan);
            if *plan == AddressPlan::Free {
                self.released.push(address);
            }
        }
        for &address in change.port_blocks.keys() {
            self.provisional.lift_ports(address);
        }
        self.released.extend(&change.customers.forgotten);
        let needs_plan = change.customers.is_outdated || change.spared.is_some();
        self.awaits_plan |= needs_plan;
        // These changes are rare and affect everything, so requesting the whole plan is simpler.
        if change.never_block.is_some() || change.settings.is_some() || needs_plan {
            self.ask_for_plan();
        }
    }

    fn apply_to_kernel(&mut self, changes: &[Change], now: Timestamp) -> KernelAccepted {
        let is_watching = self.watch_only_reason.is_some();
        let mut accepted = KernelAccepted::No;
        if let (Some(firewall), false, false) =
            (&mut self.firewall, changes.is_empty(), is_watching)
        {
            match firewall.apply(changes, now) {
                Ok(applied) if applied.table == TableState::Rebuilt => self.ask_for_plan(),
                Ok(applied) => {
                    accepted = KernelAccepted::Yes;
                    let dropped = without_refused(changes, &applied.refused);
                    self.block_feed.send_changes(&dropped, now);
                    let block_changes = block_change::from_kernel_changes(&dropped);
                    if !block_changes.is_empty()
                        && matches!(firewall.mode(), Enforcement::Enforcing { .. })
                    {
                        self.block_feed
                            .send(&BlockUpdate::Checked(block_changes.into()));
                    }
                    self.end_connections(&dropped);
                }
                Err(error) => {
                    self.record_failure(&error);
                    return KernelAccepted::No;
                }
            }
        }
        self.mark_enforced_if_current();
        accepted
    }

    fn converge(&mut self, plan: &FirewallPlan, upto: LogIndex, now: Timestamp) {
        self.is_plan_requested = false;
        self.awaits_plan = false;
        self.next_converge = self.host.clocks.now().monotonic + CONVERGE_INTERVAL;
        self.counters.next_read_at = Duration::ZERO;
        let watching = why_watching(&plan.settings, self.host.identity.host);
        let has_mode_changed = self.watch_only_reason.is_some() != watching.is_some();
        self.watch_only_reason = watching;
        self.upto = upto;
        self.provisional.decide_all(plan, now);
        self.pairs.decide(&plan.pairs, now);
        self.at_systems.replace_all_decisions(&plan.at_systems);
        let was_closed = self.firewall.is_none();
        if was_closed {
            self.open_firewall();
            if self.firewall.is_none() && self.may_drop() {
                return; // The failure is reported, and the thread tries again.
            }
        }
        let needs_full_reload = was_closed || has_mode_changed;
        if needs_full_reload {
            self.set_countries();
            self.set_customer_countries(self.customer_countries.clone());
            if self.firewall.is_none() && self.may_drop() {
                return;
            }
        }
        if let Err(error) = self.try_converge(plan, now) {
            return self.record_failure(&error);
        }
        self.failure = None;
        if needs_full_reload {
            // Sensors report a registered source once an hour, and none that a country block drops.
            let lasts = |until: Timestamp| until.since(now);
            let registered = self.host.state.registered.all(now);
            let exempt = registered
                .into_iter()
                .map(|(address, until)| Change::ExemptRegistered {
                    address,
                    lasts: lasts(until),
                });
            self.apply_to_kernel(&exempt.collect::<Vec<_>>(), now);
        }
        self.is_loading_feeds = true;
        self.loads_countries_since
            .get_or_insert(self.host.clocks.now().monotonic); // Another program may have removed some.
        self.mark_enforced_if_current();
    }

    /// Loads feeds in steps: a million addresses take a second, and other commands must not wait.
    fn load_feeds(&mut self) {
        if !self.is_loading_feeds {
            return;
        }
        let Some(firewall) = self.firewall.as_mut() else {
            return;
        };
        match firewall.load_feeds() {
            Ok(has_more) => {
                self.is_loading_feeds = has_more;
                if !has_more && let Some(feeds) = self.feeds.as_ref() {
                    let v4 = feeds.v4.len();
                    let v6 = feeds.v6.len();
                    tracing::debug!(v4, v6, "feed addresses loaded into nftables");
                }
            }
            Err(error) => self.record_failure(&error),
        }
    }

    fn try_converge(&mut self, plan: &FirewallPlan, now: Timestamp) -> anyhow::Result<()> {
        let desired = self.desired(plan, now);
        let Some(firewall) = &mut self.firewall else {
            self.block_feed.send(&BlockUpdate::Nothing);
            return Ok(());
        };
        let layout = self
            .layout
            .with_traffic(traffic(&plan.settings, &self.connection_ports))?;
        let is_paused = self.host.clocks.now().monotonic < self.fast_path_paused_until;
        let layout = layout.with_fast_path(if is_paused {
            UseFastPath::Off
        } else {
            self.fast_path
        });
        if layout != self.layout {
            firewall.relayout(layout.clone())?;
            self.closed_ports = layout.traffic().block_ports.as_slice().into();
            self.layout = layout;
        }
        let drift = firewall.converge(&desired, now)?;
        if !drift.is_none() {
            tracing::info!(?drift, "firewall converged");
        }
        if self.has_converged {
            add_drift(
                &drift,
                &mut self.host.state.monitoring_counters.firewall().drift,
            );
        }
        self.has_converged = true;
        let is_enforcing = matches!(firewall.mode(), Enforcement::Enforcing { .. });
        if !is_enforcing || plan.settings.mode == EnforcementMode::Watch {
            self.block_feed.send(&BlockUpdate::Nothing);
            return Ok(());
        }
        self.block_feed.send(&BlockUpdate::AllChecked(
            block_change::from_desired_state(&desired, now).into(),
        ));
        let dropped = desired.provisional.into_iter().chain(desired.blocked);
        self.block_feed
            .send(&BlockUpdate::All(Arc::new(dropped.collect())));
        Ok(())
    }

    /// Ends the open connections of newly blocked sources. If the queue is full, the connections
    /// are left to time out.
    fn end_connections(&self, changes: &[Change]) {
        for change in changes {
            if let Change::Block { address, .. } | Change::Provisional { address, .. } = change {
                let _ = self
                    .conntrack_sender
                    .try_send((*address, Arc::clone(&self.closed_ports)));
            }
        }
    }

    /// Notifies the sensors of released addresses, in watch mode, too.
    fn notify_released(&mut self) {
        let released: Arc<[SourceChange]> = self
            .released
            .drain(..)
            .map(|address| (address, SourceState::Released))
            .collect();
        if !released.is_empty() {
            self.block_feed.send(&BlockUpdate::Changed(released));
        }
    }

    fn desired(&mut self, plan: &FirewallPlan, now: Timestamp) -> Desired {
        if plan.settings.mode == EnforcementMode::Watch {
            self.clear_provisional();
            return Desired {
                feeds: Some(Arc::default()),
                ..Desired::default()
            };
        }
        let narrow = plan.port_blocks.iter().flat_map(|(&address, ports)| {
            ports
                .iter()
                .map(move |(&port, &until)| ((address, port), until))
        });
        let mut desired = Desired {
            blocked: plan.blocked.clone(),
            soft_blocked: plan.soft_blocked.clone(),
            narrow: narrow.collect(),
            pairs: self.pairs.desired(now),
            at_systems: self.at_systems.desired(now),
            provisional: BTreeMap::new(),
            blocked_nets: plan.blocked_nets.clone(),
            denied: plan.denied.clone(),
            spared: plan.spared.clone(),
            allowed: plan.allowed.clone(),
            never_block: plan.never_block.union(&self.never_block).copied().collect(),
            flooded: self.rate_limits.current(now),
            customers: plan.customers.clone(),
            feeds: self.feeds.clone(),
        };
        self.provisional.renew(&mut desired, now);
        desired
    }

    /// Starts to load the country blocks; in watch mode there are none.
    fn set_countries(&mut self) {
        let Some(firewall) = &mut self.firewall else {
            return;
        };
        let Networks { v4, v6 } = &*self.countries;
        let v4 = v4
            .iter()
            .map(|range| ((*range.start()).into(), (*range.end()).into()));
        let v6 = v6
            .iter()
            .map(|range| ((*range.start()).into(), (*range.end()).into()));
        let ranges = if self.watch_only_reason.is_some() {
            Vec::new()
        } else {
            v4.chain(v6).collect()
        };
        match firewall.set_countries(ranges) {
            Ok(()) => self.loads_countries_since = Some(self.host.clocks.now().monotonic),
            Err(error) => self.record_failure(&error),
        }
    }

    fn set_customer_countries(&mut self, networks: actuators::firewall::CountryNetworks) {
        self.customer_countries = networks;
        match self
            .firewall
            .as_mut()
            .map(|firewall| firewall.set_customer_countries(&self.customer_countries))
        {
            Some(Ok(())) => self.loads_countries_since = Some(self.host.clocks.now().monotonic),
            Some(Err(error)) => self.record_failure(&error),
            None => {}
        }
    }

    /// Loads the countries' networks a few at a time, so that no block waits for them.
    fn load_countries(&mut self) {
        let (Some(firewall), Some(since)) = (&mut self.firewall, self.loads_countries_since) else {
            return;
        };
        match firewall.step_countries() {
            Ok(0) => {
                self.loads_countries_since = None;
                let networks = self.countries.v4.len() + self.countries.v6.len();
                let took = self.host.clocks.now().monotonic.saturating_sub(since);
                tracing::debug!(networks, ?took, "country networks loaded into nftables");
            }
            Ok(_) => {}
            Err(error) => self.record_failure(&error),
        }
    }

    fn mark_enforced_if_current(&self) {
        if self.failure.is_none() && !self.awaits_plan {
            self.status.record_enforced(self.upto);
        }
    }

    fn record_failure(&mut self, error: &anyhow::Error) {
        tracing::error!(error = format!("{error:#}"), "firewall");
        self.failure = Some(format!("{error:#}"));
        self.block_feed.send(&BlockUpdate::Nothing);
        self.is_loading_feeds = false;
        self.loads_countries_since = None;
        self.firewall = None; // The next attempt starts a new process and reads the table again.
        self.next_converge = self.host.clocks.now().monotonic + RETRY_INTERVAL;
        self.is_plan_requested = false;
    }

    fn ask_for_plan_if_due(&mut self) {
        let is_due = self.next_converge <= self.host.clocks.now().monotonic;
        // The requested plan may have been lost in a full queue.
        self.is_plan_requested &= !is_due;
        if self.commands.take_lost_flag() || is_due {
            self.ask_for_plan();
        }
    }

    fn ask_for_plan(&mut self) {
        if !self.is_plan_requested && self.host.inbox.offer(Input::Plan).is_ok() {
            self.is_plan_requested = true;
        }
        self.next_converge = self.host.clocks.now().monotonic + RETRY_INTERVAL;
    }

    /// Checks the table after a notice. This thread's own changes leave it intact. A repair goes
    /// through the plan, so that the switch of `palisade panic-open` is read first: that command
    /// removes the table on purpose.
    fn check_table(&mut self) {
        let now = self.host.clocks.now().monotonic;
        let is_due = self.repairs.take_due(now);
        if !is_due {
            return;
        }
        let Some(firewall) = self.firewall.as_mut() else {
            return;
        };
        // The table may change while it is read, so an error leads to a repair and is not reported
        // as a failure.
        if !firewall.is_intact().unwrap_or(false) {
            if self.repairs.record_repair(now) {
                tracing::info!("the firewall's table was changed from outside");
            }
            self.ask_for_plan();
        }
    }

    /// Adds new network devices to the firewall, so that a guest is protected within a second of
    /// its start. It shares the counters' timer, so it must run before reading the counters resets
    /// that timer.
    fn add_new_devices(&mut self) {
        let is_due = self.counters.are_due(&self.host);
        if !is_due {
            return;
        }
        let Some(firewall) = self.firewall.as_mut() else {
            return;
        };
        match firewall.follow_devices() {
            Ok(false) => {}
            Ok(true) => {
                tracing::info!(mode = %firewall.mode(), "network devices came or went");
                self.ask_for_plan(); // The table's content is read again.
            }
            Err(error) => self.record_failure(&error),
        }
    }

    fn publish_status(&self) {
        let (state, detail) = match (&self.failure, &self.firewall) {
            (Some(failure), _) => (FirewallMode::Failing, failure.clone()),
            (None, None) if !self.is_enabled => (
                FirewallMode::Off,
                "switched off in this host's configuration (firewall.enabled)".to_owned(),
            ),
            (None, None) if !self.may_drop() => {
                (FirewallMode::WatchOnly, self.switch.description())
            }
            (None, None) => (FirewallMode::Failing, "not opened yet".to_owned()),
            (None, Some(firewall)) => state_of(
                firewall.mode(),
                self.watch_only_reason.as_deref(),
                &self.counters.fast_path_text,
            ),
        };
        let provisional = self.provisional.count();
        let switch = self.switch.switch().cloned();
        self.status.publish(Report {
            state,
            detail,
            provisional,
            switch,
        });
    }
}
