//! The thread that owns the write-ahead log. It waits for one request, takes all that are queued
//! behind it, and makes them durable with one write and one sync. Meanwhile the next batch gathers,
//! so group commit needs no timer.
//!
//! Any error ends the process. After a failed sync, the content of the disk is unknown, and a retry
//! proves nothing.

mod gather;
mod held;
mod spares;
#[cfg(test)]
mod tests;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use log_format::disk::Disk;
use log_format::ids::{HostId, LogIndex, WalSequence};
use log_format::wal::{HardState, Wal};
use raft::eraftpb::Message;

pub use self::gather::{Gathered, WriterError, write_hard_state};
pub use self::held::HeldCommit;
use self::spares::Spares;
use crate::core::PersistRequest;

/// Maximum number of queued requests. An iteration of the driver makes a few at most. If the disk
/// is this far behind, the driver waits too.
const MAX_REQUESTS: usize = 1_024;
const IDLE_STEP: Duration = Duration::from_millis(10);
/// Idle steps after which a commit index is written in a batch of its own, in addition to the step
/// that it waits in [`HeldCommit`]. Recovery cannot tell an incomplete last batch from damage, and
/// this keeps the last batch short.
const IDLE_STEPS_TO_COMMIT: u32 = 4;

/// The driver's handle of the writer.
pub struct Writer {
    requests: Option<SyncSender<PersistRequest>>,
    durable: Arc<Durable>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Durable {
    number: AtomicU64,
    commit: AtomicU64,
    /// Set by the driver: entries below this index may be removed.
    retire_below: AtomicU64,
    /// Set by the driver: entries up to this index must not stay in the current file.
    leave_behind: AtomicU64,
}

/// A handle that reads the durable commit index. No checkpoint may cover entries after that index.
pub struct DurableCommit(Arc<Durable>);

impl DurableCommit {
    pub fn get(&self) -> LogIndex {
        LogIndex::new(self.0.commit.load(Ordering::Acquire))
    }
}

impl Writer {
    /// Starts the thread. `output` sends one message and never blocks. `wake` makes the driver read
    /// [`Self::persisted`] and never blocks either. It may do nothing while the driver has other
    /// input.
    pub fn start<D: Disk>(
        wal: Wal<D>,
        output: impl FnMut(HostId, Box<Message>) + Send + 'static,
        wake: impl FnMut() + Send + 'static,
    ) -> io::Result<Self> {
        let (requests, waiting) = sync_channel(MAX_REQUESTS);
        let durable = Arc::new(Durable::default());
        let spares = Spares::start(wal.spare_maker())?;
        let writing = Writing::new(wal, waiting, spares, Arc::clone(&durable), output, wake);
        let thread = std::thread::Builder::new()
            .name("wal-writer".to_owned())
            .spawn(move || writing.run_or_abort())?;
        Ok(Self {
            requests: Some(requests),
            durable,
            thread: Some(thread),
        })
    }

    /// Queues a request. Blocks while the queue is full.
    pub fn submit(&self, request: PersistRequest) {
        if let Some(requests) = &self.requests {
            // The thread ends only after this handle was dropped, or with the process.
            let _ = requests.send(request);
        }
    }

    /// The highest request that is durable together with all earlier ones. The driver must read
    /// this after the inbox, and pass it to the core before the inputs from the inbox.
    pub fn persisted(&self) -> u64 {
        self.durable.number.load(Ordering::Acquire)
    }

    /// The durable commit index, for other threads.
    pub fn durable_commit(&self) -> DurableCommit {
        DurableCommit(Arc::clone(&self.durable))
    }

    /// Removes whole files whose entries are all below `index`, with the next write or idle step.
    /// The core must have been informed already ([`Input::Retired`](crate::core::Input::Retired)),
    /// and the removed entries must be durable elsewhere.
    pub fn retire_below(&self, index: LogIndex) {
        self.durable
            .retire_below
            .fetch_max(index.get(), Ordering::AcqRel);
    }

    /// Starts a new file, with the next write or idle step, if the current one began before
    /// `index`. Data that is erased elsewhere must also leave the log, however slowly it grows.
    pub fn leave_behind(&self, index: LogIndex) {
        self.durable
            .leave_behind
            .fetch_max(index.get(), Ordering::AcqRel);
    }

    /// Writes all queued requests, then ends the thread.
    pub fn shutdown(mut self) {
        self.finish();
    }

    fn finish(&mut self) {
        self.requests = None;
        if let Some(thread) = self.thread.take() {
            // The panic hook has reported the panic of the thread.
            let _ = thread.join();
        }
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.finish();
    }
}

struct Writing<D: Disk, O, W> {
    // This field is declared before the log, so that it is dropped while the log's lock is still
    // held.
    spares: Spares,
    wal: Wal<D>,
    requests: Receiver<PersistRequest>,
    durable: Arc<Durable>,
    output: O,
    wake: W,
    /// The newest hard state, durable or not.
    hard_state: HardState,
    /// A request that was taken from the queue, but must begin a batch of its own.
    held: Option<PersistRequest>,
    /// Entries below this index were removed.
    retired_below: u64,
    /// The last file that was written.
    file: WalSequence,
}

impl<D, O, W> Writing<D, O, W>
where
    D: Disk,
    O: FnMut(HostId, Box<Message>),
    W: FnMut(),
{
    fn new(
        wal: Wal<D>,
        requests: Receiver<PersistRequest>,
        spares: Spares,
        durable: Arc<Durable>,
        output: O,
        wake: W,
    ) -> Self {
        let hard_state = wal.durable_hard_state();
        durable
            .commit
            .store(hard_state.commit.get(), Ordering::Release);
        let file = wal.current_file();
        Self {
            spares,
            wal,
            requests,
            durable,
            output,
            wake,
            hard_state,
            held: None,
            retired_below: 0,
            file,
        }
    }

    fn run_or_abort(self) {
        if let Err(error) = self.run() {
            let reason = crate::rt::format_error_chain(&error);
            tracing::error!(%reason, "cannot write the log; ending the process");
            std::process::abort();
        }
    }

    /// Writes until the driver drops its handle.
    fn run(mut self) -> Result<(), WriterError> {
        while let Some(first) = self.wait_for_request()? {
            let gathered = self.gather(first);
            self.write(gathered)?;
        }
        self.write_commit()
    }

    /// Waits for a request and does maintenance meanwhile; `None` once there will be no more.
    fn wait_for_request(&mut self) -> Result<Option<PersistRequest>, WriterError> {
        if let Some(request) = self.held.take() {
            return Ok(Some(request));
        }
        let mut idle_steps = 0_u32;
        loop {
            if !self.has_unwritten_commit() {
                return Ok(self.requests.recv().ok());
            }
            match self.requests.recv_timeout(IDLE_STEP) {
                Ok(request) => return Ok(Some(request)),
                Err(RecvTimeoutError::Disconnected) => return Ok(None),
                Err(RecvTimeoutError::Timeout) => idle_steps = idle_steps.saturating_add(1),
            }
            if idle_steps >= IDLE_STEPS_TO_COMMIT && self.has_unwritten_commit() {
                self.write_commit()?;
            }
        }
    }

    /// Combines all queued requests. A reset starts a batch of its own, so that requests
    /// acknowledged before it are also written before it.
    fn gather(&mut self, first: PersistRequest) -> Gathered {
        let mut gathered = Gathered::default();
        gathered.add(first);
        while !gathered.is_full()
            && let Ok(request) = self.requests.try_recv()
        {
            if !gathered.can_add(&request) {
                self.held = Some(request);
                break;
            }
            gathered.add(request);
        }
        gathered
    }

    fn write(&mut self, gathered: Gathered) -> Result<(), WriterError> {
        self.hard_state = gathered.hard_state().unwrap_or(self.hard_state);
        gathered.write(&mut self.wal, self.hard_state)?;
        let (number, messages) = gathered.into_released();
        // The number is stored before the messages are sent, so that it is up to date when an
        // answer to one of them arrives.
        self.durable.number.fetch_max(number, Ordering::Release);
        self.publish_commit_and_request_spare();
        for (to, message) in messages {
            (self.output)(to, message);
        }
        (self.wake)();
        self.remove_retired_files()
    }

    fn remove_retired_files(&mut self) -> Result<(), WriterError> {
        let erased = LogIndex::new(self.durable.leave_behind.load(Ordering::Acquire));
        self.wal
            .start_new_file_after(erased)
            .map_err(|source| WriterError::Retire {
                below: erased,
                source,
            })?;
        let below = self.durable.retire_below.load(Ordering::Acquire);
        if below <= self.retired_below {
            return Ok(());
        }
        self.retired_below = below;
        let below = LogIndex::new(below);
        let files = self
            .wal
            .retire(below)
            .map_err(|source| WriterError::Retire { below, source })?;
        if files != 0 {
            tracing::info!(%below, files, "log files retired");
            self.spares.request_spare();
        }
        Ok(())
    }

    fn publish_commit_and_request_spare(&mut self) {
        let commit = self.wal.durable_hard_state().commit;
        self.durable.commit.store(commit.get(), Ordering::Release);
        let file = self.wal.current_file();
        if std::mem::replace(&mut self.file, file) != file {
            self.spares.request_spare();
        }
    }

    fn has_unwritten_commit(&self) -> bool {
        self.wal.durable_hard_state() != self.hard_state
    }

    fn write_commit(&mut self) -> Result<(), WriterError> {
        if !self.has_unwritten_commit() {
            return Ok(());
        }
        write_hard_state(&mut self.wal, self.hard_state)?;
        self.publish_commit_and_request_spare();
        Ok(())
    }
}
