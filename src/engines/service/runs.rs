//! A table of each server's current run and of its *endings*, which are its unrequested exits. The
//! kernel reports when a run's process exits, so quiet servers cost nothing, and `Liveness` only
//! copies the table.
//!
//! The table's lock is never held during IO. A run is recorded under its server's lock `Power`.

mod history;
mod machines;
mod oom;

use std::collections::BTreeMap;
use std::fs;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use engine_protocol::{ExitCause, MemoryKills, PauseReason, ServerLiveness};
use log_format::event::{EngineKind, Problem};
use log_format::ids::ServerId;
use rustix::buffer::spare_capacity;
use rustix::event::{Timespec, epoll};

use self::history::{History, Run};
use self::machines::Follower;
use self::oom::OomKills;
use super::test_boot::is_test_boot;
use super::{ServerDirs, find_guest};
use crate::engine::{Guest, MainProcess, ServerDir};
use crate::problem::IoContext;
use crate::process::{since_boot, wait_for};
use crate::records::{self, held};
use crate::{console, lxc};

/// The file in a server's folder that holds the boot's id and the server's [`History`].
const FILE: &str = "runs.json";
/// The maximum number of exits that one wait returns.
const MAX_EVENTS: usize = 64;
/// How long to wait for QEMU's last events after a machine has exited.
const LAST_EVENTS_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Runs {
    boot: String,
    /// At most one entry for each server's folder.
    table: Mutex<BTreeMap<ServerId, Entry>>,
    /// An epoll instance with the descriptor of each run's process.
    exit_epoll: OwnedFd,
    oom_kills: Mutex<OomKills>,
}

#[derive(Default)]
struct Entry {
    history: History,
    /// The run of `history`, unless its process is known to have ended.
    live: Option<LiveRun>,
    /// When the process was seen to exit; `None` once the exit is recorded.
    ended: Option<Duration>,
    follower: Option<Follower>,
    /// Whether the service itself is stopping the server.
    is_stopping: bool,
    /// Whether something has happened that [`Runs::record`] has yet to record.
    needs_recording: bool,
    /// The software name in the PBX's last answer, with the PID of that run.
    pbx: Option<(u32, String)>,
}

/// A run whose main process is alive.
#[derive(Clone)]
pub(super) struct LiveRun {
    pub(super) engine: EngineKind,
    /// The PID of the container's first process, or of QEMU.
    pub(super) id: u32,
    pub(super) pidfd: Arc<OwnedFd>,
    pub(super) freezer_files: Arc<[PathBuf]>,
    pub(super) pause: Option<PauseReason>,
}

impl Entry {
    fn set_pause(&mut self, pause: Option<PauseReason>) {
        if let Some(live) = &mut self.live {
            live.pause = pause;
        }
    }
}

impl Runs {
    /// Loads the histories that an earlier service has saved. Nothing is recorded yet.
    pub(super) fn open(server_dirs: &ServerDirs) -> Result<Self, Problem> {
        let boot = super::leases::boot_id()?;
        let load_entry = |server_dir: ServerDir| {
            let (saved_boot, history): (String, History) =
                records::read(&server_dir.folder.join(FILE)).ok()??;
            (saved_boot == boot).then(|| {
                (
                    server_dir.server,
                    Entry {
                        history,
                        ..Entry::default()
                    },
                )
            })
        };
        let table = Mutex::new(
            server_dirs
                .all()
                .into_iter()
                .filter_map(load_entry)
                .collect(),
        );
        let ends =
            epoll::create(epoll::CreateFlags::CLOEXEC).failed_to("prepare to watch the servers")?;
        Ok(Self {
            boot,
            table,
            exit_epoll: ends,
            oom_kills: Mutex::new(OomKills::open()),
        })
    }

    pub(super) fn liveness(&self) -> Vec<ServerLiveness> {
        let table = held(&self.table);
        let now = since_boot();
        let liveness = |(server, entry): (&ServerId, &Entry)| {
            let pause = entry.live.as_ref().and_then(|live| live.pause);
            let pbx = entry
                .pbx
                .clone()
                .filter(|(id, _)| entry.live.as_ref().is_some_and(|live| live.id == *id));
            let pbx = pbx.map(|(_, name)| name);
            Some(ServerLiveness {
                pause,
                pbx,
                ..entry.history.liveness(*server, entry.live.is_some(), now)?
            })
        };
        table.iter().filter_map(liveness).collect()
    }

    /// The servers whose main process is alive, except those in a test boot.
    pub(super) fn live_runs(&self) -> BTreeMap<ServerId, LiveRun> {
        held(&self.table)
            .iter()
            .filter_map(|(server, entry)| Some((*server, entry.live.clone()?)))
            .collect()
    }

    pub(super) fn is_live(&self, server: ServerId) -> bool {
        held(&self.table)
            .get(&server)
            .is_some_and(|entry| entry.live.is_some())
    }

    /// The servers for which [`Self::record`] has something to do.
    pub(super) fn servers_to_record(&self) -> Vec<ServerId> {
        held(&self.table)
            .iter()
            .filter(|(_, entry)| entry.needs_recording)
            .map(|(server, _)| *server)
            .collect()
    }

    /// Sets the pause of the run whose process has this PID.
    pub(super) fn set_pause(&self, server: ServerId, id: u32, pause: Option<PauseReason>) {
        let mut table = held(&self.table);
        if let Some(live) = table
            .get_mut(&server)
            .and_then(|entry| entry.live.as_mut())
            .filter(|live| live.id == id)
        {
            live.pause = pause;
        }
    }

    pub(super) fn set_pbx(&self, server: ServerId, id: u32, name: Option<String>) {
        held(&self.table)
            .entry(server)
            .and_modify(|entry| entry.pbx = name.map(|name| (id, name)));
    }

    /// The last program that was killed for lack of memory in a run of this length.
    pub(super) fn memory_kills(
        &self,
        server_dir: &ServerDir,
        run_millis: u64,
    ) -> Option<MemoryKills> {
        held(&self.oom_kills)
            .last_kill_in(&server_dir.name)
            .filter(|kills| kills.ago_millis < run_millis)
    }

    /// Waits until the process of a run exits, or the timeout expires.
    pub(super) fn wait_for_ends(&self, timeout: Duration) {
        let mut events = Vec::with_capacity(MAX_EVENTS);
        let timeout = Timespec::try_from(timeout).unwrap_or_default();
        // An interrupted wait returns no events.
        let _ = epoll::wait(
            &self.exit_epoll,
            spare_capacity(&mut events),
            Some(&timeout),
        );
        for id in events.iter().map(|event| event.data.u64()) {
            for entry in held(&self.table).values_mut() {
                if entry
                    .live
                    .take_if(|live| u64::from(live.id) == id)
                    .is_some()
                {
                    entry.ended = Some(since_boot());
                    entry.needs_recording = true;
                }
            }
        }
        held(&self.oom_kills).read_new();
    }

    /// Notes that the service is stopping a server, so that the exit is not recorded as an ending.
    /// The caller needs no lock of the server.
    pub(super) fn expect_end(&self, server: ServerId) {
        held(&self.table)
            .entry(server)
            .and_modify(|entry| entry.is_stopping = entry.history.run.is_some());
    }

    /// Whether the service is ending a server's run.
    pub(super) fn is_stopping(&self, server: ServerId) -> bool {
        held(&self.table)
            .get(&server)
            .is_some_and(|entry| entry.is_stopping)
    }

    /// Forgets a server that was stopped or wiped.
    pub(super) fn forget(&self, server_dir: &ServerDir) {
        held(&self.table).remove(&server_dir.server);
        remove_record(server_dir);
    }

    /// Compares a server with the table, and records the end of a run and the start of another.
    pub(super) fn record(self: &Arc<Self>, server_dir: &ServerDir) {
        let mut guest = find_guest(server_dir);
        if guest.is_some() && is_test_boot(server_dir) {
            guest = None;
        }
        let main = guest.as_ref().map(|guest| guest.main_process());
        // LXC is starting, rebooting or tearing down the container.
        let is_changing = matches!(main, Some(None));
        let (recorded_run, is_watched) = {
            let mut table = held(&self.table);
            if guest.is_none() && !table.contains_key(&server_dir.server) {
                return;
            }
            let entry = table.entry(server_dir.server).or_default();
            entry.needs_recording = is_changing;
            (entry.history.run, entry.live.is_some())
        };
        match (guest.zip(main.flatten()), recorded_run) {
            _ if is_changing => return,
            (Some((_, main)), Some(recorded_run))
                if is_watched && recorded_run.process == main.identity => {}
            (Some((guest, main)), _) => self.record_run(server_dir, guest, main, recorded_run),
            (None, Some(recorded_run)) => self.record_end(server_dir, recorded_run),
            (None, None) => return,
        }
        self.save(server_dir);
    }

    /// Records the outcome of a start. A container may have exited before it was seen running.
    pub(super) fn record_start(self: &Arc<Self>, server_dir: &ServerDir, began: Duration) {
        self.record(server_dir);
        let has_run = held(&self.table)
            .get(&server_dir.server)
            .is_some_and(|entry| entry.history.run.is_some());
        if let Some(id) = (!has_run)
            .then(|| lxc::log::last_init_pid(&server_dir.folder))
            .flatten()
        {
            let run = Run {
                engine: EngineKind::Lxc,
                process: (id, began),
                began,
                is_reboot: false,
            };
            self.edit(server_dir.server, |entry| entry.history.run = Some(run));
            self.record(server_dir);
        }
    }

    fn record_run(
        self: &Arc<Self>,
        server_dir: &ServerDir,
        guest: Box<dyn Guest>,
        main: MainProcess,
        recorded_run: Option<Run>,
    ) {
        let MainProcess {
            engine,
            identity: (id, began),
            pidfd,
            freezer_files,
        } = main;
        let run = Run {
            engine,
            process: (id, began),
            began,
            is_reboot: false,
        };
        // A start records the end of the last run first, so another process means a reboot.
        let has_rebooted = recorded_run.is_some_and(|recorded_run| recorded_run.process.0 != id);
        let last_output = has_rebooted.then(|| {
            lxc::log::truncate_if_large(&server_dir.folder);
            console::last_lines(&server_dir.folder)
        });
        let pidfd = Arc::new(pidfd);
        let live = LiveRun {
            engine,
            id,
            pidfd: Arc::clone(&pidfd),
            freezer_files: freezer_files.into(),
            pause: None,
        };
        self.edit(server_dir.server, |entry| {
            match last_output {
                Some(last_output) => entry.history.record_reboot(run, last_output),
                None => {
                    entry.history.run = recorded_run
                        .filter(|recorded_run| recorded_run.process == run.process)
                        .or(Some(run))
                }
            }
            entry.live = Some(live);
            entry.ended = None;
        });
        let one_shot = epoll::EventFlags::IN | epoll::EventFlags::ONESHOT;
        let mut watch_result = epoll::add(
            &self.exit_epoll,
            &pidfd,
            epoll::EventData::new_u64(id.into()),
            one_shot,
        )
        .failed_to("watch a process");
        if watch_result.is_ok() && engine == EngineKind::Qemu {
            let follower =
                machines::spawn_follower(Arc::clone(self), server_dir.clone(), guest, run);
            watch_result = follower.map(|follower| {
                self.edit(server_dir.server, |entry| entry.follower = Some(follower))
            });
        }
        if let Err(problem) = watch_result {
            tracing::warn!("vps" = %server_dir.server, "cannot follow a server's run: {problem}");
            self.edit(server_dir.server, |entry| {
                (entry.live, entry.needs_recording) = (None, true)
            });
        }
    }

    fn record_end(&self, server_dir: &ServerDir, run: Run) {
        let id = run.process.0;
        let (ended_at, follower) = self.edit(server_dir.server, |entry| {
            (entry.ended.take(), entry.follower.take())
        });
        let (mut cause, last_output) = match run.engine {
            EngineKind::Lxc => (
                lxc::log::exit_cause(&server_dir.folder, id),
                console::last_lines(&server_dir.folder),
            ),
            EngineKind::Qemu => follower
                .filter(|follower| wait_for(LAST_EVENTS_TIMEOUT, || follower.is_finished()))
                .and_then(|follower| follower.join().ok())
                .unwrap_or((ExitCause::Unknown, Vec::new())),
        };
        let ended_at = ended_at.unwrap_or_else(since_boot);
        if held(&self.oom_kills).caused_exit(id, &server_dir.name, cause, ended_at) {
            cause = ExitCause::OutOfMemory;
        }
        let was_requested = self.edit(server_dir.server, |entry| {
            if !entry.is_stopping {
                entry.history.record_exit(ended_at, cause, last_output);
            }
            entry.history.run = None;
            entry.live = None;
            entry.ended = None;
            std::mem::take(&mut entry.is_stopping)
        });
        if !was_requested {
            tracing::warn!("vps" = %server_dir.server, "a server has ended by itself: {cause}");
        }
    }

    fn edit<T>(&self, server: ServerId, change: impl FnOnce(&mut Entry) -> T) -> T {
        change(held(&self.table).entry(server).or_default())
    }

    /// Changes a server's entry, unless the entry now refers to another process than that of `run`.
    fn edit_run(&self, server: ServerId, run: Run, change: impl FnOnce(&mut Entry)) {
        let mut table = held(&self.table);
        let is_same = |entry: &&mut Entry| {
            entry
                .history
                .run
                .is_some_and(|recorded| recorded.process == run.process)
        };
        if let Some(entry) = table.get_mut(&server).filter(is_same) {
            change(entry);
        }
    }

    fn save(&self, server_dir: &ServerDir) {
        let history = self.edit(server_dir.server, |entry| entry.history.clone());
        if let Err(problem) =
            records::replace_without_sync(&server_dir.folder.join(FILE), &(&self.boot, history))
        {
            tracing::warn!("vps" = %server_dir.server, "a server's endings will not outlive this service: {problem}");
        }
    }
}

/// Removes a server's history before a stop, so that no later service mistakes the stop for an
/// unrequested exit.
pub(super) fn remove_record(server_dir: &ServerDir) {
    // Fails if there is no history.
    let _ = fs::remove_file(server_dir.folder.join(FILE));
}
