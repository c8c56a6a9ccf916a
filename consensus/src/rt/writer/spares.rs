//! The thread that prepares spare log files, so that a busy log never has to wait for a new one.

use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use log_format::disk::Disk;
use log_format::wal::{SpareMaker, SpareProgress};

/// While a spare file is ready, the thread rests this many times as long as it works. That leaves
/// the log nine tenths of the disk's throughput, and a file is still prepared faster than a log
/// with one producer fills one.
const REST_FACTOR: u32 = 9;

/// Pause after an error. A disk rarely recovers or gets free space sooner.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// The writer's handle of the thread. Dropping it ends the thread after its current step.
pub(super) struct Spares {
    wanted: Option<SyncSender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Spares {
    pub(super) fn start<D: Disk>(maker: SpareMaker<D>) -> io::Result<Self> {
        let (wanted, requests) = sync_channel(1);
        let thread = std::thread::Builder::new()
            .name("wal-spares".to_owned())
            .spawn(move || run(&maker, &requests))?;
        let spares = Self {
            wanted: Some(wanted),
            thread: Some(thread),
        };
        spares.request_spare();
        Ok(spares)
    }

    /// Prepares no files, for tests that count disk operations.
    #[cfg(test)]
    pub(super) fn none() -> Self {
        Self {
            wanted: None,
            thread: None,
        }
    }

    /// Wakes the thread after a file was started or removed. One pending request is enough.
    pub(super) fn request_spare(&self) {
        if let Some(wanted) = &self.wanted {
            let _ = wanted.try_send(());
        }
    }
}

impl Drop for Spares {
    fn drop(&mut self) {
        self.wanted = None;
        if let Some(thread) = self.thread.take() {
            // The panic hook has reported the panic of the thread.
            let _ = thread.join();
        }
    }
}

fn run<D: Disk>(maker: &SpareMaker<D>, requests: &Receiver<()>) {
    while requests.recv().is_ok() {
        let mut rest = Duration::ZERO;
        while requests.recv_timeout(rest) != Err(RecvTimeoutError::Disconnected) {
            let started = Instant::now();
            rest = match maker.step() {
                Ok(SpareProgress::Ready) => break,
                // While no file is ready, the thread leaves the log half of the disk's throughput.
                Ok(SpareProgress::Working) => {
                    started.elapsed() * if maker.has_ready() { REST_FACTOR } else { 1 }
                }
                Err(error) => {
                    // This error is not fatal. The process ends only if a batch finds no space.
                    tracing::warn!(%error, "cannot prepare a spare log file");
                    RETRY_PAUSE
                }
            };
        }
    }
}
