//! Keeps the deadlines of the ports in step with the leases.
//!
//! The script `port-up` gives a new port a classifier of its own, with the deadline that is on
//! disk. The service replaces that with its own classifier, whose maps it can change. A new service
//! goes on with that of the last one, which has what gateways have renewed since.
//!
//! ```text
//! port-up:   notes the port, then reads the deadline
//! service:   saves the deadline, then looks for ports
//! ```
//! With this order, either the script reads the new deadline or the service finds the port.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use log_format::event::Problem;
use log_format::ids::ServerId;

use super::leases::{self, Expiry, Leases};
use super::{ServerDirs, find_guest};
use crate::engine::ServerDir;
use crate::network::classifier::{Existing, is_port_gone};
use crate::network::deadline::{self, Classifier, Deadline, KernelIds};
use crate::network::filter::{self, PortFiles};
use crate::network::netlink::{self, Link};
use crate::network::ports;
use crate::problem::{IoContext, invalid, missing, quoted};
use crate::process::since_boot;
use crate::records::{self, held};

/// The file in a server's folder that makes `port-up` call [`set_port_deadline`]. Its lines are
/// this program, the service's folder and the server's id.
const HOOK_FILE: &str = "lease";
/// The file in the service's folder with the boot id, and the kernel's ids of the classifier.
const CLASSIFIER_FILE: &str = "classifier.json";
/// The maximum number of ports with a deadline: many times those of a full host.
const MAX_PORTS: u32 = 16_384;
/// How long to wait before loading the classifier again after a failure.
const RETRY_DELAY: Duration = Duration::from_secs(60);

pub(super) struct Deadlines {
    server_dirs: ServerDirs,
    leases: Arc<Leases>,
    /// This program's path. It is read at the start, since an upgrade unlinks the running file.
    program: PathBuf,
    /// The lock is never held during a write, so that a busy disk delays no renewal.
    state: Mutex<State>,
    /// Held while a server's [`HOOK_FILE`] is changed.
    writing: Mutex<()>,
}

#[derive(Default)]
struct State {
    classifier: Option<Classifier>,
    failed_at: Option<Instant>,
    /// The ports that have this service's classifier, by interface index.
    attached: BTreeMap<u32, ServerId>,
    /// The running containers that LXC would reboot without this version's `port-up`.
    without_script: Vec<ServerDir>,
}

/// Gives a new port the deadline of its server's lease, as the service in `directory` has saved it.
/// The script `port-up` calls this, so it must work while no service runs.
pub fn set_port_deadline(directory: &Path, server: &str, port: &str) -> Result<(), Problem> {
    let not_an_id = || {
        invalid(format!(
            "{} is not a server's id, which has 32 hex digits",
            quoted(server)
        ))
    };
    let server_id = ServerId::parse(server).ok_or_else(not_an_id)?;
    let Some(deadline) = leases::saved_deadline(directory, server_id)? else {
        return Ok(());
    };
    let links = netlink::links().failed_to("list the host's interfaces")?;
    let found = ports::find_by_name(&links, port).filter(|link| ports::is_server_port(link));
    let port = found
        .ok_or_else(|| missing(format!("{} is not a server's port", quoted(port))))?
        .number;
    // Only the service's classifier knows what the gateway has renewed.
    let shared = deadline
        .fenced_server
        .as_ref()
        .and_then(|_| saved_classifier(directory));
    let mut classifier = shared.map_or_else(|| Classifier::load(1), Ok)?;
    // A classifier that the service has attached meanwhile has the newer deadline.
    let attach_result = classifier
        .set_deadline_if_absent(port, &deadline)
        .and_then(|()| classifier.attach(port, Existing::Keep));
    attach_result.failed_to("give the port the deadline of its lease")?;
    // The service may have released the lease before the classifier was there.
    if leases::saved_deadline(directory, server_id)?.is_none() {
        deadline::detach(port).failed_to("remove the deadline of a port")?;
    }
    Ok(())
}

fn saved_classifier(directory: &Path) -> Option<Classifier> {
    let (boot, ids): (String, KernelIds) =
        records::read(&directory.join(CLASSIFIER_FILE)).ok()??;
    if leases::boot_id() != Ok(boot) {
        return None;
    }
    Classifier::find(&ids)
}

impl Deadlines {
    pub(super) fn new(server_dirs: &ServerDirs, leases: &Arc<Leases>) -> Result<Self, Problem> {
        let mut without_script = server_dirs.all();
        for server_dir in &without_script {
            // After a failure, the repair of the filters tries again.
            let _ = PortFiles(&server_dir.folder).update_script();
        }
        without_script.retain(runs_without_script);
        Ok(Self {
            server_dirs: server_dirs.clone(),
            leases: Arc::clone(leases),
            program: std::env::current_exe().failed_to("find this program")?,
            state: Mutex::new(State {
                without_script,
                classifier: saved_classifier(&server_dirs.directory),
                ..State::default()
            }),
            writing: Mutex::default(),
        })
    }

    /// What this host can guarantee at the end of a lease. The answer only ever changes to
    /// `Unplug`.
    pub(super) fn expiry(&self) -> Expiry {
        let mut state = held(&self.state);
        state.without_script.retain(runs_without_script);
        if state.without_script.is_empty() && state.ensure_classifier() {
            Expiry::Unplug
        } else {
            Expiry::Stop
        }
    }

    /// The kernel ids by which the fence agent finds the classifier.
    pub(super) fn classifier_ids(&self) -> Option<KernelIds> {
        let mut state = held(&self.state);
        state.ensure_classifier();
        state
            .classifier
            .as_ref()
            .map(|classifier| classifier.ids().clone())
    }

    /// Whether any port is fenced by its gateway.
    pub(super) fn has_fenced_ports(&self) -> bool {
        held(&self.state)
            .classifier
            .as_ref()
            .is_some_and(|classifier| !classifier.fenced_ports().is_empty())
    }

    /// Whether a server's gateway keeps it on the network.
    pub(super) fn is_kept_by_gateway(&self, server: ServerId) -> bool {
        let state = held(&self.state);
        let Some(classifier) = &state.classifier else {
            return false;
        };
        if !self.leases.is_renewed_by_gateway(server) {
            return false;
        }
        // A new service attaches nothing before the first grant.
        let attached_port = state
            .attached
            .iter()
            .find(|(_, server_id)| **server_id == server)
            .map(|(port, _)| vec![*port]);
        let ports = attached_port.unwrap_or_else(|| classifier.fenced_ports());
        ports
            .into_iter()
            .filter_map(|port| classifier.fenced_port(port))
            .any(|port| port.server == server && port.gate.is_open(since_boot()))
    }

    /// Updates the deadlines in the kernel from the leases. It writes no file.
    pub(super) fn sync_kernel(&self) -> Result<(), Problem> {
        let mut state = held(&self.state);
        let wanted = self.leases.deadlines();
        if wanted.is_empty() && state.attached.is_empty() {
            return Ok(());
        }
        state.ensure_classifier();
        let State {
            classifier: Some(classifier),
            attached,
            ..
        } = &mut *state
        else {
            return self.set_expired_ports_down(&wanted);
        };
        // Update the known ports first, since listing the interfaces can block on a busy kernel.
        attached.retain(|port, server| {
            wanted
                .get(server)
                .is_none_or(|deadline| classifier.set_deadline(*port, deadline).is_ok())
        });
        // Read the known ports first, so that one which `port-up` adds meanwhile is not mistaken
        // for one that has gone.
        let known_ports = classifier.ports();
        let links = netlink::links().failed_to("list the host's interfaces")?;
        let present_ports: BTreeSet<_> = links.iter().map(|link| link.number).collect();
        let is_done = |port: &u32, server: &mut ServerId| {
            !present_ports.contains(port)
                || (!wanted.contains_key(server) && deadline::detach(*port).is_ok())
        };
        for (port, _) in attached.extract_if(.., is_done) {
            classifier.remove_deadline(port);
        }
        for port in known_ports
            .into_iter()
            .filter(|port| !present_ports.contains(port))
        {
            classifier.remove_deadline(port);
        }
        classifier.retain_fenced_servers(|server| {
            wanted
                .get(&server)
                .is_some_and(|deadline| deadline.fenced_server.is_some())
        });
        let mut outcome = Ok(());
        for (server, deadline) in wanted {
            for port in ports_of(&self.server_dirs.of(server), &links) {
                if attached.contains_key(&port.number) {
                    continue;
                }
                let set_result = classifier.set_deadline(port.number, &deadline);
                match set_result.and_then(|()| classifier.attach(port.number, Existing::Replace)) {
                    Ok(()) => drop(attached.insert(port.number, server)),
                    Err(error) => {
                        classifier.remove_deadline(port.number);
                        outcome = outcome.and(fail_closed(server, port, &error));
                    }
                }
            }
        }
        outcome
    }

    /// Brings down the ports whose lease has expired. This is the fallback if an earlier service
    /// could load the classifier and this one cannot.
    fn set_expired_ports_down(&self, wanted: &BTreeMap<ServerId, Deadline>) -> Result<(), Problem> {
        let links = netlink::links().failed_to("list the host's interfaces")?;
        let expired = wanted
            .iter()
            .filter(|(_, deadline)| deadline.end <= since_boot());
        let expired_ports =
            expired.flat_map(|(server, _)| ports_of(&self.server_dirs.of(*server), &links));
        expired_ports
            .filter(|port| port.is_up)
            .try_for_each(ports::unplug)
    }

    /// Makes `port-up` give a server's new ports their deadline, if its lease has one.
    pub(super) fn update_hook_file(&self, server_dir: &ServerDir) -> Result<(), Problem> {
        let _guard = held(&self.writing);
        let path = server_dir.folder.join(HOOK_FILE);
        // A server without a folder cannot run, and must not fail the renewal of all leases.
        if !server_dir.folder.is_dir() {
            return Ok(());
        }
        if !self.leases.has_deadline(server_dir.server) {
            return records::remove(&path).failed_to("remove the note of a lease");
        }
        let paths = [&self.program, &self.server_dirs.directory]
            .map(|path| path.as_os_str().as_encoded_bytes());
        let text = [
            paths.join(&b'\n'),
            format!("\n{}\n", server_dir.server).into_bytes(),
        ]
        .concat();
        let write_result = records::write_if_changed(&path, &text);
        // The server may have been wiped meanwhile.
        write_result.or_else(|problem| {
            if server_dir.folder.exists() {
                Err(problem)
            } else {
                Ok(())
            }
        })
    }

    /// Brings the files and ports of all servers in line with the saved leases.
    pub(super) fn sync_files_and_ports(&self) -> Result<(), Problem> {
        let server_dirs = self.server_dirs.all();
        let prepared = server_dirs
            .iter()
            .try_for_each(|server_dir| self.update_hook_file(server_dir));
        self.sync_kernel()
            .and(self.detach_released(&server_dirs))
            .and(prepared)
            .and(self.save_classifier())
    }

    fn save_classifier(&self) -> Result<(), Problem> {
        let ids = held(&self.state)
            .classifier
            .as_ref()
            .map(|classifier| classifier.ids().clone());
        let Some(ids) = ids else { return Ok(()) };
        let text =
            serde_json::to_vec(&(leases::boot_id()?, ids)).failed_to("note the classifier")?;
        records::write_if_changed(&self.server_dirs.directory.join(CLASSIFIER_FILE), &text)
    }

    /// Removes the classifiers of `port-up` and of earlier services where no lease needs them.
    fn detach_released(&self, server_dirs: &[ServerDir]) -> Result<(), Problem> {
        let links = netlink::links().failed_to("list the host's interfaces")?;
        for server_dir in server_dirs {
            let mut state = held(&self.state);
            if self.leases.has_deadline(server_dir.server) {
                continue;
            }
            for port in ports_of(server_dir, &links) {
                deadline::detach(port.number).failed_to("remove the deadline of a port")?;
                state.attached.remove(&port.number);
                if let Some(classifier) = &mut state.classifier {
                    classifier.remove_deadline(port.number);
                }
            }
        }
        Ok(())
    }
}

impl State {
    /// Loads the classifier if necessary, and returns whether it is loaded.
    fn ensure_classifier(&mut self) -> bool {
        if self.classifier.is_none() && self.failed_at.is_none_or(|at| at.elapsed() >= RETRY_DELAY)
        {
            match Classifier::load(MAX_PORTS)
                .and_then(|loaded| loaded.check_attachable().map(|()| loaded))
            {
                Ok(classifier) => self.classifier = Some(classifier),
                Err(problem) => {
                    if self.failed_at.replace(Instant::now()).is_none() {
                        tracing::warn!(
                            "a server is stopped, not unplugged, when its lease ends: {problem}"
                        );
                    }
                }
            }
        }
        self.classifier.is_some()
    }
}

/// Brings a port down because its deadline cannot be set.
fn fail_closed(server: ServerId, port: &Link, error: &std::io::Error) -> Result<(), Problem> {
    if is_port_gone(error) || !port.is_up {
        return Ok(());
    }
    tracing::warn!("vps" = %server, "a port is set down, since it cannot get the deadline of its lease: {error}");
    ports::unplug(port)
}

fn ports_of<'a>(server_dir: &ServerDir, links: &'a [Link]) -> Vec<&'a Link> {
    let recorded = PortFiles(&server_dir.folder).ports(links);
    if !recorded.is_empty() {
        return recorded;
    }
    // Ask the engine, since earlier versions did not record the ports.
    find_guest(server_dir)
        .and_then(|guest| guest.ports(links).ok())
        .unwrap_or_default()
}

fn runs_without_script(server_dir: &ServerDir) -> bool {
    let config = std::fs::read_to_string(server_dir.folder.join("config")).unwrap_or_default();
    (filter::lacks_script(&config) || PortFiles(&server_dir.folder).has_old_script())
        && find_guest(server_dir).is_some()
}
