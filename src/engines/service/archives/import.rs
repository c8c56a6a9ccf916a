//! Imports an archive as a server's volume, and lets the host's task wait for that.

use std::collections::VecDeque;
use std::net::Shutdown;
use std::sync::Mutex;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use engine_protocol::{Contents, EpochToken, GuestSetup};
use log_format::event::{EngineKind, Problem, ProblemCode};
use log_format::ids::RecoveryPointId;

use super::leftovers::Leftover;
use super::passes::send_import_result;
use crate::context::CallContext;
use crate::engine::VolumeSource;
use crate::folder;
use crate::images::archive::Incoming;
use crate::images::passes;
use crate::problem::{IoContext, failed, invalid, quoted};
use crate::records::held;
use crate::service::locks::LockKind;
use crate::service::session::{DISCONNECT_CHECK_INTERVAL, Session};
use crate::service::{Service, engine};

/// How long a task waits for its session to open.
const OPENING_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a session stays open after the task has cancelled its wait. A host that is only
/// retrying its request returns within this time.
const ABANDON_DELAY: Duration = Duration::from_secs(5);
/// How many ended imports are remembered for a task that asks late.
const MAX_ENDED_IMPORTS: usize = 256;

/// The open imports and the most recently ended ones, newest first. The limit on sessions bounds
/// the number of open ones.
#[derive(Default)]
pub(in crate::service) struct Imports(Mutex<VecDeque<Import>>);

struct Import {
    epoch_token: EpochToken,
    state: State,
    /// When the host's task last waited for this import; `None` if it has not yet.
    awaited_at: Option<Instant>,
}

/// What the archive of an import holds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ArchiveContents {
    Export,
    /// The root of a machine.
    Root,
}

/// The state of an import. An ended one is remembered, so that a late task still gets its result.
///
/// ```text
/// (session opens) ──> Open ──upload done, failed or cancelled──> Ended
/// ```
#[derive(Clone)]
enum State {
    Open,
    Ended(Result<(), Problem>),
}

impl Imports {
    fn open(&self, epoch_token: EpochToken) -> Result<(), Problem> {
        let mut imports = held(&self.0);
        if imports
            .iter()
            .any(|import| import.epoch_token == epoch_token && matches!(import.state, State::Open))
        {
            return Err(invalid(format!(
                "another upload for {} is under way",
                epoch_token.server
            )));
        }
        let mut ended_count = 0;
        imports.retain(|import| {
            ended_count += usize::from(matches!(import.state, State::Ended(_)));
            import.epoch_token != epoch_token
                && (matches!(import.state, State::Open) || ended_count < MAX_ENDED_IMPORTS)
        });
        imports.push_front(Import {
            epoch_token,
            state: State::Open,
            awaited_at: None,
        });
        Ok(())
    }

    fn with_import<T>(
        &self,
        epoch_token: EpochToken,
        visit: impl FnOnce(&mut Import) -> T,
    ) -> Option<T> {
        held(&self.0)
            .iter_mut()
            .find(|import| import.epoch_token == epoch_token)
            .map(visit)
    }
}

impl Service {
    /// Imports an archive. `disk_bytes` is the maximum size that the server may have.
    pub(super) fn import(
        &self,
        pool: &str,
        disk_bytes: Option<u64>,
        epoch_token: EpochToken,
        contents: ArchiveContents,
        session: &Session,
    ) -> Result<(), Problem> {
        self.imports.open(epoch_token)?;
        let result = self.run_unless_cancelled(epoch_token, session, |context| {
            let result =
                self.receive_volume(pool, disk_bytes, epoch_token, contents, session, context);
            if result
                .as_ref()
                .is_err_and(|problem| problem.code == ProblemCode::NoSpace)
            {
                // Free space for the user's next attempt, since an upload cannot be retried from
                // here.
                self.evict_cached_images(pool, 0);
                self.pools.get(pool)?.await_freed_space(context);
            }
            result
        });
        self.imports.with_import(epoch_token, |import| {
            import.state = State::Ended(result.clone())
        });
        result
    }

    pub(super) fn await_import(
        &self,
        epoch_token: EpochToken,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let began = Instant::now();
        let mut has_polled = false;
        loop {
            let state = self.imports.with_import(epoch_token, |import| {
                import.awaited_at = Some(Instant::now());
                import.state.clone()
            });
            match state {
                Some(State::Open) => {}
                Some(State::Ended(_)) if self.has_volume_of(epoch_token) == Ok(true) => {
                    return Ok(());
                }
                Some(State::Ended(result)) => {
                    return result.and(Err(failed(format!(
                        "the imported volume of {} is gone",
                        epoch_token.server
                    ))));
                }
                // An earlier service may have made the volume.
                None if !std::mem::replace(&mut has_polled, true)
                    && self.has_volume_of(epoch_token)? =>
                {
                    return Ok(());
                }
                None if began.elapsed() >= OPENING_TIMEOUT => {
                    return Err(failed(
                        "no archive has arrived for a minute; start the import again",
                    ));
                }
                None => self.epochs.admit(epoch_token).map(drop)?,
            }
            context.check_cancelled()?;
            thread::sleep(DISCONNECT_CHECK_INTERVAL);
        }
    }

    fn has_volume_of(&self, epoch_token: EpochToken) -> Result<bool, Problem> {
        match self.epochs.admit(epoch_token)?.volume {
            Some((pool, epoch)) if epoch == epoch_token.epoch => {
                Ok(self.pools.get(&pool)?.volume(epoch_token.server)?.is_some())
            }
            Some(_) | None => Ok(false),
        }
    }

    /// Runs `work`, and interrupts it if the import is cancelled or abandoned. The error then names
    /// that cause.
    fn run_unless_cancelled(
        &self,
        epoch_token: EpochToken,
        session: &Session,
        work: impl FnOnce(&CallContext) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let context = &CallContext::default();
        let (done_sender, done_receiver) = mpsc::channel::<()>();
        let watch = move || {
            while done_receiver.recv_timeout(DISCONNECT_CHECK_INTERVAL)
                == Err(RecvTimeoutError::Timeout)
            {
                if let Err(problem) = self.check_not_cancelled(epoch_token, session) {
                    context.cancel();
                    session.shut_down(Shutdown::Read);
                    return Some(problem);
                }
            }
            None
        };
        thread::scope(|scope| {
            let watcher = thread::Builder::new()
                .spawn_scoped(scope, watch)
                .failed_to("start a thread")?;
            let result = work(context);
            drop(done_sender);
            result.map_err(|problem| watcher.join().ok().flatten().unwrap_or(problem))
        })
    }

    fn check_not_cancelled(
        &self,
        epoch_token: EpochToken,
        session: &Session,
    ) -> Result<(), Problem> {
        if session.is_disconnected() {
            return Err(failed("the upload was interrupted; start the import again"));
        }
        let awaited_at = self
            .imports
            .with_import(epoch_token, |import| import.awaited_at)
            .flatten();
        if awaited_at.is_some_and(|time| time.elapsed() >= ABANDON_DELAY) {
            return Err(failed("the import's task was cancelled"));
        }
        self.epochs.admit(epoch_token).map(drop)
    }

    fn receive_volume(
        &self,
        pool: &str,
        disk_bytes: Option<u64>,
        epoch_token: EpochToken,
        archive_contents: ArchiveContents,
        session: &Session,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let server = epoch_token.server;
        let store = self.pools.get(pool)?;
        let _lock = self.lock(epoch_token, LockKind::Volume, context)?;
        if let Some((_, folder)) = self.find_volume(server)? {
            return Err(invalid(format!(
                "{server} has a volume here already, in {}",
                folder.display()
            )));
        }
        session.accept()?;
        let archive = (archive_contents == ArchiveContents::Export)
            .then(|| Incoming::begin(session.input()))
            .transpose()?;
        let needed_engine = archive
            .as_ref()
            .map_or(EngineKind::Lxc, |archive| archive.manifest.engine);
        if needed_engine != store.kind().engine() {
            let (guest, kinds) = match needed_engine {
                EngineKind::Lxc => ("a container", "btrfs or ZFS"),
                EngineKind::Qemu => ("a virtual machine", "qcow2"),
            };
            return Err(invalid(format!(
                "the archive holds {guest}, which the pool {} cannot keep; choose a pool of {kinds}",
                quoted(pool)
            )));
        }
        self.epochs.record_volume(epoch_token, Some(pool))?;
        let _removal = self.record_leftover(Leftover {
            pool: pool.to_owned(),
            server,
            point: None,
        })?;
        let draft = store.draft(server, None, context)?;
        let original = archive
            .as_ref()
            .map_or(server, |archive| archive.manifest.id);
        if let Some(archive) = archive {
            archive.unpack(&draft, disk_bytes, context)?;
        } else {
            let root = passes::Incoming {
                input: session.input(),
                is_incremental: false,
                disk_bytes,
                reader: self.user,
            };
            send_import_result(&root.stage(&draft, context)?.apply(&draft)?, session)?;
        }
        // As after a restore, the engine checks the files, and the guest keeps its identity.
        let source = VolumeSource {
            contents: &Contents::Point {
                of: original,
                point: RecoveryPointId::default(),
            },
            password: None,
            setup: &GuestSetup::default(),
            reader: self.user,
            cache: &self.server_dirs.directory.join(folder::CACHE),
        };
        engine(store.kind().engine()).fill(&draft, &source, context)?;
        context.check_cancelled()?;
        self.epochs.admit(epoch_token)?;
        store.finish(server).map(drop)
    }
}
