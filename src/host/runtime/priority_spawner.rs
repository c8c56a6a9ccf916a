//! Starts the high-priority threads that must react to attacks quickly. Raising a priority needs a
//! capability that the host gives up, but a new thread inherits the priority of the thread that
//! starts it.

use std::io;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::{Builder, JoinHandle};

use actuators::system;
use rustix::process::{getpriority_process, setpriority_process};

/// A thread with a high priority that starts others. It ends when this is dropped.
pub(crate) struct PrioritySpawner(SyncSender<Box<dyn FnOnce() + Send>>);

impl PrioritySpawner {
    /// Runs `confine` on the calling thread, and starts the high-priority thread under that
    /// confinement.
    pub(crate) fn start_confined<T>(
        confine: impl FnOnce() -> anyhow::Result<T>,
    ) -> anyhow::Result<(Self, T)> {
        let original_priority = getpriority_process(None)?;
        system::raise_priority();
        let confined = confine()?;
        let (job_sender, jobs) = sync_channel::<Box<dyn FnOnce() + Send>>(1);
        Builder::new()
            .name("urgent".to_owned())
            .spawn(move || jobs.iter().for_each(|start| start()))?;
        setpriority_process(None, original_priority)?;
        Ok((Self(job_sender), confined))
    }

    pub(crate) fn spawn(
        &self,
        name: String,
        run: impl FnOnce() + Send + 'static,
    ) -> io::Result<JoinHandle<()>> {
        let (reply, started) = sync_channel(1);
        let start = move || drop(reply.send(Builder::new().name(name).spawn(run)));
        drop(self.0.send(Box::new(start))); // Then no reply comes.
        started.recv().map_err(io::Error::other)?
    }
}
