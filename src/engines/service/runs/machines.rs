//! Follows one run of QEMU: its pauses, its guest's reboots and its console.

use std::sync::Arc;
use std::thread::{self, Builder, JoinHandle};
use std::time::Duration;

use engine_protocol::ExitCause;
use log_format::event::Problem;

use super::history::Run;
use super::{Entry, Runs};
use crate::console::{TAIL_BYTES, last_lines_of};
use crate::engine::{Guest, Pause, ServerDir};
use crate::problem::IoContext;
use crate::process::{since_boot, wait_for};
use crate::qemu::events::{Event, Events};

/// How often a machine without an event socket is polled for its state.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// A reset this soon after the start of a run does not count as a reboot, since the firmware resets
/// a machine one extra time.
const FIRMWARE_RESET_WINDOW: Duration = Duration::from_secs(1);

/// The thread that follows a machine. It ends with QEMU, and returns the cause and the last output.
pub(super) type Follower = JoinHandle<(ExitCause, Vec<String>)>;

pub(super) fn spawn_follower(
    runs: Arc<Runs>,
    server_dir: ServerDir,
    guest: Box<dyn Guest>,
    run: Run,
) -> Result<Follower, Problem> {
    let work = move || {
        let edit = |change: &dyn Fn(&mut Entry)| runs.edit_run(server_dir.server, run, change);
        let mut cause = ExitCause::Unknown;
        let mut console = Vec::new();
        let events = Events::connect(&server_dir.folder);
        let has_events = events.is_ok();
        for event in events.into_iter().flatten() {
            match event {
                Event::State(pause) => edit(&|entry| entry.set_pause(pause.map(pause_reason))),
                Event::Output(bytes) if bytes.is_empty() => {}
                Event::Output(bytes) => {
                    // An error is ignored: a full disk costs only the log.
                    let _ = crate::console::append(&server_dir.folder, &bytes);
                    console.extend(bytes);
                    console.drain(..console.len().saturating_sub(TAIL_BYTES));
                }
                Event::Reset => {
                    crate::qemu::agent::remove_freeze_markers(&server_dir);
                    edit(&|entry| record_reset(entry, &console));
                }
                Event::PowerOff => cause = ExitCause::Exit(0),
            }
        }
        // QEMU closes its sockets a moment before it ends.
        wait_for(
            if has_events {
                POLL_INTERVAL
            } else {
                Duration::ZERO
            },
            || guest.has_ended(),
        );
        while !guest.has_ended() {
            let pause = guest.state().pause;
            edit(&|entry| entry.set_pause(pause.map(pause_reason)));
            thread::sleep(POLL_INTERVAL);
        }
        (cause, last_lines_of(&String::from_utf8_lossy(&console)))
    };
    Builder::new().spawn(work).failed_to("start a thread")
}

fn record_reset(entry: &mut Entry, console: &[u8]) {
    let began = since_boot();
    if let Some(run) = entry
        .history
        .run
        .filter(|run| run.began + FIRMWARE_RESET_WINDOW <= began)
    {
        entry.history.record_reboot(
            Run { began, ..run },
            last_lines_of(&String::from_utf8_lossy(console)),
        );
        entry.needs_recording = true;
    }
}

const fn pause_reason(pause: Pause) -> engine_protocol::PauseReason {
    match pause {
        Pause::Write => engine_protocol::PauseReason::PoolFull,
        Pause::Other => engine_protocol::PauseReason::Other,
    }
}
