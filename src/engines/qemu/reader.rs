//! The *reader*: a QEMU without a guest, which opens the disk of a stopped machine for a snapshot.
//! It is ended when the machine starts.

use std::fs::{self, File};
use std::path::Path;

use log_format::event::Problem;

use super::{Machine, PROGRAM, basic_arguments, disk_arguments, help_text, image, jail};
use crate::context::CallContext;
use crate::engine::{Guest, KILL_TIMEOUT, ServerDir};
use crate::problem::{IoContext, failed};
use crate::program;

const FOLDER: &str = "reader";
const LOCK_FILE: &str = "disk.lock";

fn reader_dir_of(machine: &ServerDir) -> ServerDir {
    ServerDir {
        server: machine.server,
        folder: machine.folder.join(FOLDER),
        name: format!("reader-of-{}", machine.server),
    }
}

/// The lock that is held while a QEMU opens the machine's disk or a reader closes it.
fn lock(server_dir: &ServerDir) -> Result<File, Problem> {
    let file = fs::create_dir_all(&server_dir.folder)
        .and_then(|()| File::create(server_dir.folder.join(LOCK_FILE)));
    file.and_then(|file| file.lock().map(|()| file))
        .failed_to("lock the machine's disk")
}

/// Returns the QEMU that has the disk open: the running machine, or else a new reader.
pub(super) fn find_or_start(server_dir: &ServerDir, disk: &Path) -> Result<Machine, Problem> {
    let _lock = stop_and_lock(server_dir)?;
    let reader_dir = reader_dir_of(server_dir);
    if let Some(machine) = Machine::find(server_dir) {
        return Ok(machine);
    }
    image::disk_bytes(disk)?;
    fs::create_dir_all(&reader_dir.folder).failed_to("make a folder for QEMU")?;
    let mut command = program::command(PROGRAM);
    command
        .current_dir(&reader_dir.folder)
        .args(basic_arguments(&reader_dir))
        .args(["-machine", "none"]);
    command.args(jail::arguments(server_dir, &help_text()?)?);
    program::run(command.args(disk_arguments(disk)?), &CallContext::default())?;
    Machine::find(&reader_dir).ok_or_else(|| failed("QEMU ended at once"))
}

/// Stops the reader if there is one. No new reader starts until the returned lock is dropped.
pub(super) fn stop_and_lock(server_dir: &ServerDir) -> Result<File, Problem> {
    let lock = lock(server_dir)?;
    if let Some(reader) = Machine::find(&reader_dir_of(server_dir)) {
        reader.terminate(KILL_TIMEOUT);
        reader.kill()?;
    }
    Ok(lock)
}

/// Ends the reader that a killed service has left.
pub(crate) fn recover(server_dir: &ServerDir) {
    if Machine::find(&reader_dir_of(server_dir)).is_some() {
        // After a failure, the machine's next start ends the reader. The returned lock is dropped
        // with this block.
        let _lock = stop_and_lock(server_dir);
    }
}
