//! Keeps the packet filters of all ports up to date with their servers' settings and the host's
//! isolation rules.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use engine_protocol::{FilterReport, Isolation, PortVisits, RunConfig};
use log_format::event::{Mac, Problem};
use log_format::ids::ServerId;

use super::{ServerDirs, find_guest};
use crate::context::CallContext;
use crate::engine::{Guest, ServerDir};
use crate::network::filter::access::Access;
use crate::network::filter::kernel::{self, Kernel};
use crate::network::filter::reports::NicsWithCaughtPackets;
use crate::network::filter::rules::{self, NicId, PortRules, Table};
use crate::network::filter::settings::Settings;
use crate::network::filter::{self, PortFiles, visits};
use crate::network::netlink;
use crate::network::{ports, resets};
use crate::problem::IoContext;
use crate::program;
use crate::records::{self, held};

/// The file in the service's folder with the last isolation.
const ISOLATION_FILE: &str = "isolation.json";
/// How often the service checks whether chains or interfaces have changed.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// How often all filters are checked even if nothing has changed. This retries a failed repair.
const REPAIR_INTERVAL: Duration = Duration::from_secs(30);

pub(super) struct Filters {
    server_dirs: ServerDirs,
    table: Table,
    /// The lock also guards the table, and the files of all ports.
    state: Mutex<State>,
}

struct State {
    isolation: Isolation,
    /// The starting servers. They have no process yet, but their filters must not be removed.
    starting: BTreeSet<ServerId>,
}

/// A guard that marks a server as starting until the guard is dropped.
pub(super) struct Starting<'a>(&'a Filters, ServerId);

impl Drop for Starting<'_> {
    fn drop(&mut self) {
        held(&self.0.state).starting.remove(&self.1);
    }
}

/// A server with the rules of its NICs.
struct FilteredServer {
    server_dir: ServerDir,
    settings: Settings,
    nics: Vec<PortRules>,
}

impl Filters {
    pub(super) fn new(server_dirs: &ServerDirs) -> Self {
        let isolation =
            records::read(&server_dirs.directory.join(ISOLATION_FILE)).inspect_err(|problem| {
                tracing::warn!("guests are isolated again when the host asks: {problem}")
            });
        let state = State {
            isolation: isolation.ok().flatten().unwrap_or_default(),
            starting: BTreeSet::new(),
        };
        Self {
            server_dirs: server_dirs.clone(),
            table: kernel::table(&server_dirs.tag),
            state: Mutex::new(state),
        }
    }

    /// Prepares the rules that a server's ports get as soon as its engine creates them.
    pub(super) fn prepare(
        &self,
        server_dir: &ServerDir,
        definition: &RunConfig,
    ) -> Result<Starting<'_>, Problem> {
        let mut state = held(&self.state);
        PortFiles(&server_dir.folder).forget_last_run()?;
        self.apply(&state.isolation, server_dir, Settings::of(definition))?;
        state.starting.insert(server_dir.server);
        Ok(Starting(self, server_dir.server))
    }

    /// Gives a running server the filter of a definition; see [`Settings::updated_for`].
    pub(super) fn apply_definition(
        &self,
        server_dir: &ServerDir,
        definition: &RunConfig,
    ) -> Result<(), Problem> {
        filter::check(definition)?;
        let state = held(&self.state);
        let files = PortFiles(&server_dir.folder);
        let old = files.settings().unwrap_or_else(|| Settings::of(definition));
        let new = old.updated_for(definition);
        let links = netlink::links().failed_to("list the host's interfaces")?;
        // Unplug each port whose VLAN has changed. The caller then attaches every port that has no
        // bridge, which gives it the new VLAN.
        for nic in &new.nics {
            let has_moved = old
                .nics
                .iter()
                .any(|old| old.number == nic.number && old.vlan != nic.vlan);
            if has_moved && let Some(port) = files.port(nic.number, &links) {
                ports::unplug(port)?;
            }
        }
        self.apply(&state.isolation, server_dir, new)
    }

    /// Changes the MAC address of a running server. During the change its filter allows both
    /// addresses.
    pub(super) fn set_mac(
        &self,
        server_dir: &ServerDir,
        guest: &dyn Guest,
        mac: Mac,
    ) -> Result<(), Problem> {
        let Some(old) = PortFiles(&server_dir.folder).settings() else {
            return guest.set_mac(mac);
        };
        let apply = |settings| self.apply(&held(&self.state).isolation, server_dir, settings);
        apply(old.clone().with_mac(mac, false))?;
        let change_result = guest.set_mac(mac);
        let applied = apply(if change_result.is_ok() {
            old.with_mac(mac, true)
        } else {
            old
        });
        change_result.and(applied)
    }

    /// Exempts INVITEs to these URIs from a server's blocked destinations for one minute.
    pub(super) fn exempt_uris(
        &self,
        server_dir: &ServerDir,
        uris: &[String],
    ) -> Result<(), Problem> {
        if uris.is_empty() {
            return Ok(());
        }
        let Some(settings) = PortFiles(&server_dir.folder).settings() else {
            return Ok(());
        };
        for nic in &settings.nics {
            let script = rules::allow_invites_commands(
                &self.table,
                &NicId::of(&server_dir.folder, nic.number),
                uris,
            );
            program::run(program::command("nft").arg(script), &CallContext::default())?;
        }
        Ok(())
    }

    /// Stores and applies an isolation, and returns the packets that the filters have caught.
    pub(super) fn apply_isolation(
        &self,
        isolation: &Isolation,
    ) -> Result<Vec<FilterReport>, Problem> {
        let mut state = held(&self.state);
        if state.isolation != *isolation {
            records::write(&self.server_dirs.directory.join(ISOLATION_FILE), isolation)?;
            state.isolation.clone_from(isolation);
            self.repair(&state)?;
        }
        drop(state);
        self.reports(isolation)
            .failed_to("read what the filters have met")
    }

    fn reports(&self, isolation: &Isolation) -> std::io::Result<Vec<FilterReport>> {
        let nics_with_packets = NicsWithCaughtPackets::read(&self.table)?;
        let mut reports = Vec::new();
        if nics_with_packets.is_empty() {
            return Ok(reports);
        }
        for server_dir in self.server_dirs.all() {
            let Some(settings) = PortFiles(&server_dir.folder).settings() else {
                continue;
            };
            let packets = nics_with_packets.packets(
                &server_dir.folder,
                &settings,
                &Access::of(isolation, server_dir.server, &settings),
            )?;
            if !packets.is_empty() && find_guest(&server_dir).is_some() {
                reports.push(FilterReport {
                    server: server_dir.server,
                    packets,
                });
            }
        }
        Ok(reports)
    }

    /// The clients that have reached a server's ports; `None` if it does not run, or its filter
    /// records none.
    pub(super) fn visits(&self, server: ServerId) -> Result<Option<PortVisits>, Problem> {
        let server_dir = self.server_dirs.of(server);
        let files = PortFiles(&server_dir.folder);
        let Some(settings) = files.settings() else {
            return Ok(None);
        };
        if find_guest(&server_dir).is_none() || files.is_unguarded() {
            return Ok(None);
        }
        let port_visits = visits::read(&self.table, &server_dir.folder, &settings)
            .failed_to("read a server's visitors")?;
        let phones = Access::of(&held(&self.state).isolation, server, &settings)
            .phones
            .to_vec();
        Ok(port_visits.map(|port_visits| PortVisits {
            phones,
            ..port_visits
        }))
    }

    /// Restores rules that another program has removed, and removes those of ports that have gone.
    pub(super) fn watch(&self) {
        let mut last_state = None::<Kernel>;
        let mut repaired_at = Instant::now();
        loop {
            let current_state = Kernel::read(&self.table).ok();
            let has_changed = current_state.as_ref().is_some_and(|current_state| {
                last_state
                    .as_ref()
                    .is_none_or(|last_state| !current_state.is_unchanged_since(last_state))
            });
            if has_changed || repaired_at.elapsed() >= REPAIR_INTERVAL {
                if let Err(problem) = self.repair(&held(&self.state)) {
                    tracing::warn!("cannot restore the filters of the ports: {problem}");
                }
                last_state = current_state;
                repaired_at = Instant::now();
            }
            thread::sleep(WATCH_INTERVAL);
        }
    }

    /// Removes the table and the queues, once no server runs.
    pub(super) fn remove(&self) -> Result<(), Problem> {
        // A failure is ignored: the table's entries expire soon, and a host without `nft` has no
        // such table.
        let _ = resets::remove();
        // A kernel whose chains cannot be listed has no nftables, and so nothing to remove.
        Kernel::read(&self.table).map_or(Ok(()), |kernel| kernel.remove_all())
    }

    fn repair(&self, state: &State) -> Result<(), Problem> {
        let mut servers = Vec::new();
        let mut ended_servers = Vec::new();
        let mut wanted_nics = BTreeSet::new();
        let mut outcome = Ok(());
        for server_dir in self.server_dirs.all() {
            let Some(settings) = PortFiles(&server_dir.folder).settings() else {
                continue;
            };
            if !state.starting.contains(&server_dir.server) && find_guest(&server_dir).is_none() {
                ended_servers.push(server_dir);
                continue;
            }
            wanted_nics.extend(
                settings
                    .nics
                    .iter()
                    .map(|nic| NicId::of(&server_dir.folder, nic.number)),
            );
            // The rules are loaded even if saving them fails, for example on a full disk.
            let server = self.build_rules(&state.isolation, &server_dir, settings);
            outcome = outcome.and(server.save());
            servers.push(server);
        }
        // One transaction is much faster, but a port that vanishes meanwhile makes all of it fail.
        // Each server is then loaded by itself.
        if self.load(&state.isolation, &servers).is_err() {
            for server in servers.chunks(1) {
                outcome = outcome.and(self.load(&state.isolation, server));
            }
        }
        let kernel = Kernel::read(&self.table)?;
        kernel.remove_stale_nics(&wanted_nics)?;
        let all_files = ended_servers
            .iter()
            .map(|server_dir| PortFiles(&server_dir.folder));
        all_files
            .filter(|files| files.ports(&kernel.links).is_empty())
            .try_for_each(PortFiles::remove)
            .and(outcome)
    }

    /// Saves and loads the filter of one server. If the server may run without its rules, as when
    /// it is only observed, a failure to load them is only logged.
    fn apply(
        &self,
        isolation: &Isolation,
        server_dir: &ServerDir,
        settings: Settings,
    ) -> Result<(), Problem> {
        let needs_rules = settings.needs_rules();
        let server = self.build_and_save_rules(isolation, server_dir, settings)?;
        match self.load(isolation, &[server]) {
            Err(problem) if !needs_rules => {
                tracing::warn!("vps" = %server_dir.server, "a server runs without its filter: {problem}");
                Ok(())
            }
            outcome => outcome,
        }
    }

    fn build_rules(
        &self,
        isolation: &Isolation,
        server_dir: &ServerDir,
        settings: Settings,
    ) -> FilteredServer {
        let access = Access::of(isolation, server_dir.server, &settings);
        let nics = settings.nics.iter().map(|nic| {
            PortRules::new(
                &self.table,
                NicId::of(&server_dir.folder, nic.number),
                nic,
                &settings,
                &access,
            )
        });
        let nics = nics.collect();
        FilteredServer {
            server_dir: server_dir.clone(),
            settings,
            nics,
        }
    }

    fn build_and_save_rules(
        &self,
        isolation: &Isolation,
        server_dir: &ServerDir,
        settings: Settings,
    ) -> Result<FilteredServer, Problem> {
        let server = self.build_rules(isolation, server_dir, settings);
        server.save()?;
        Ok(server)
    }

    /// Loads the rules for the ports that these servers have now. If that fails for a single
    /// server, its rules are loaded again without the inbound ones, so that a failure there cuts
    /// off no phone.
    fn load(&self, isolation: &Isolation, servers: &[FilteredServer]) -> Result<(), Problem> {
        let mut outcome = self.install_in_kernel(isolation, servers, |rules| rules);
        let has_inbound = outcome.is_ok() && self.table.has_egress;
        if let Err(problem) = &outcome {
            let [server] = servers else { return outcome };
            tracing::warn!("vps" = %server.server_dir.server, "cannot load a server's inbound rules: {problem}");
            outcome = self.install_in_kernel(isolation, servers, PortRules::without_inbound);
        }
        for server in servers {
            server
                .files()
                .set_failed(outcome.is_err() && server.settings.needs_rules());
            server
                .files()
                .set_unguarded(!has_inbound && server.settings.has_port_rules());
        }
        outcome
    }

    /// Installs the variant of each NIC's rules that `choose` selects, in one transaction.
    fn install_in_kernel(
        &self,
        isolation: &Isolation,
        servers: &[FilteredServer],
        choose: fn(&PortRules) -> &PortRules,
    ) -> Result<(), Problem> {
        if servers.iter().all(|server| server.nics.is_empty()) {
            return Ok(());
        }
        let kernel = Kernel::read(&self.table)?;
        let mut wanted = Vec::new();
        for server in servers {
            let port = |rules: &PortRules| server.files().port(rules.nic.number, &kernel.links);
            wanted.extend(
                server
                    .nics
                    .iter()
                    .filter_map(|rules| Some((choose(rules), port(rules)?))),
            );
        }
        kernel.provide(isolation, &wanted)
    }
}

impl FilteredServer {
    fn files(&self) -> PortFiles<'_> {
        PortFiles(&self.server_dir.folder)
    }

    fn save(&self) -> Result<(), Problem> {
        self.files().save(&self.settings, &self.nics)
    }
}
