//! Listens to a machine on a QMP socket of its own, which stays connected while the machine runs.

use std::collections::VecDeque;
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};

use data_encoding::BASE64;
use log_format::event::Problem;
use serde_json::{Value, json};

use super::{CONSOLE_BYTES, pause_of, qmp};
use crate::engine::Pause;
use crate::problem::IoContext;
use crate::wire::MAX_LINE;

/// The name of the socket in a machine's folder. A machine of an earlier version has none.
pub(super) const SOCKET: &str = "events.sock";
/// How often the console's ring buffer is read. Unread output is lost when QEMU exits.
const CONSOLE_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) enum Event {
    /// Whether and why the machine is paused. Sent on connecting, and after each change.
    State(Option<Pause>),
    /// What the guest has written to its serial console.
    Output(Vec<u8>),
    /// The guest has rebooted. This event follows the output from before the reboot.
    Reset,
    /// The guest has powered itself off.
    PowerOff,
}

/// The events of a machine. They end when QEMU closes the connection.
pub(crate) struct Events {
    stream: BufReader<UnixStream>,
    /// The incomplete line that has been received so far.
    line: Vec<u8>,
    /// When the console is read next; `None` while QEMU's answer is pending.
    next_read: Option<Instant>,
    /// The events from the last line that were not returned yet; at most two.
    ready: VecDeque<Event>,
}

impl Events {
    pub(crate) fn connect(folder: &Path) -> Result<Self, Problem> {
        let stream = BufReader::new(
            qmp::connect_socket(&folder.join(SOCKET), CONSOLE_INTERVAL).failed_to("reach QEMU")?,
        );
        let events = Self {
            stream,
            line: Vec::new(),
            next_read: Some(Instant::now()),
            ready: VecDeque::new(),
        };
        events.send("qmp_capabilities", "", json!({}));
        events.ask_for_state();
        Ok(events)
    }

    /// Sends a command, whose answer will have this id. If QEMU has gone, the next read fails.
    fn send(&self, command: &str, id: &str, arguments: Value) {
        let line = format!(
            "{}\n",
            json!({"execute": command, "id": id, "arguments": arguments})
        );
        let _ = self.stream.get_ref().write_all(line.as_bytes());
    }

    fn ask_for_state(&self) {
        self.send("query-status", "state", json!({}));
    }

    fn ask_for_output(&self, id: &str) {
        self.send(
            "ringbuf-read",
            id,
            json!({"device": "console", "size": CONSOLE_BYTES, "format": "base64"}),
        );
    }

    fn handle_message(&mut self, message: &Value) {
        let text = |pointer| {
            message
                .pointer(pointer)
                .and_then(Value::as_str)
                .unwrap_or_default()
        };
        let output = || {
            Event::Output(
                BASE64
                    .decode(text("/return").as_bytes())
                    .unwrap_or_default(),
            )
        };
        match (text("/event"), text("/id")) {
            ("STOP" | "RESUME" | "SUSPEND" | "WAKEUP", _) => self.ask_for_state(),
            ("RESET", _) => self.ask_for_output("reset"),
            ("SHUTDOWN", _) if text("/data/reason") == "guest-shutdown" => {
                self.ready.push_back(Event::PowerOff)
            }
            (_, "state") => self
                .ready
                .push_back(Event::State(pause_of(text("/return/status")))),
            (_, "reset") => self.ready.extend([output(), Event::Reset]),
            (_, "output") => {
                self.next_read = Some(Instant::now() + CONSOLE_INTERVAL);
                self.ready.push_back(output());
            }
            _ => {}
        }
    }
}

impl Iterator for Events {
    type Item = Event;

    fn next(&mut self) -> Option<Event> {
        while self.ready.is_empty() {
            if self
                .next_read
                .take_if(|next| *next <= Instant::now())
                .is_some()
            {
                self.ask_for_output("output");
            }
            let max_bytes = MAX_LINE.saturating_sub(self.line.len() as u64);
            match (&mut self.stream)
                .take(max_bytes)
                .read_until(b'\n', &mut self.line)
            {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Ok(0) | Err(_) => return None,
                Ok(_) => {
                    let message = serde_json::from_slice(&std::mem::take(&mut self.line)).ok()?;
                    self.handle_message(&message);
                }
            }
        }
        self.ready.pop_front()
    }
}
