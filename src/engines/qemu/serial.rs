//! A machine's serial console. It normally writes into a ring buffer. While a user is attached, one
//! end of a socket pair replaces the buffer.

use std::fs::File;
use std::os::unix::net::UnixStream;

use log_format::event::Problem;
use serde_json::{Value, json};

use super::{CONSOLE_BYTES, Machine};
use crate::engine::ServerDir;
use crate::problem::{IoContext, invalid};

const LOCK_FILE: &str = "serial.lock";

/// One user's exclusive connection to the serial console.
pub(crate) struct SerialSession {
    pub(crate) socket: UnixStream,
    machine: Machine,
    _lock: File,
}

impl SerialSession {
    pub(crate) fn open(server_dir: &ServerDir) -> Result<Self, Problem> {
        let machine = Machine::find(server_dir)
            .ok_or_else(|| invalid("the server does not run; start it first"))?;
        let lock = try_lock_console(server_dir).ok_or_else(|| {
            invalid("another session has the serial console; leave that one first")
        })?;
        let (socket, qemu_end) = UnixStream::pair().failed_to("open the serial console")?;
        let mut qmp = machine.connect()?;
        qmp.pass_named_file("serial", &qemu_end)?;
        let address = json!({"type": "fd", "data": {"str": "serial"}});
        qmp.execute(
            "chardev-change",
            chardev_change_arguments("socket", json!({"addr": address, "server": false})),
        )?;
        Ok(Self {
            socket,
            machine,
            _lock: lock,
        })
    }
}

impl Drop for SerialSession {
    fn drop(&mut self) {
        // Fails only if the VM has exited.
        let _ = self.machine.ask("chardev-change", ring_buffer());
    }
}

/// Switches the console back to its ring buffer, if a killed service has left a socket attached.
pub(super) fn recover(machine: &Machine) {
    let Some(_lock) = try_lock_console(&machine.server_dir) else {
        return;
    };
    let devices = machine.ask("query-chardev", json!({})).unwrap_or_default();
    let is_ring = |device: &Value| device.get("filename").is_some_and(|name| name == "ringbuf");
    let mut consoles = devices
        .as_array()
        .into_iter()
        .flatten()
        .filter(|device| device.get("label") == Some(&json!("console")));
    if consoles.any(|console| !is_ring(console)) {
        // After a failure, the next session restores the ring buffer.
        let _ = machine.ask("chardev-change", ring_buffer());
    }
}

fn try_lock_console(server_dir: &ServerDir) -> Option<File> {
    File::create(server_dir.folder.join(LOCK_FILE))
        .ok()
        .filter(|file| file.try_lock().is_ok())
}

fn ring_buffer() -> Value {
    chardev_change_arguments("ringbuf", json!({"size": CONSOLE_BYTES}))
}

fn chardev_change_arguments(kind: &str, data: Value) -> Value {
    json!({"id": "console", "backend": {"type": kind, "data": data}})
}
