//! Throttles a container that floods its console. LXC's monitor writes that output to the host's
//! own disk, outside the container's cgroup and so outside its limits.
//!
//! The kernel reports when the monitor renames a full log file, so quiet servers cost nothing.

use std::collections::BTreeMap;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use log_format::event::Problem;
use log_format::ids::ServerId;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};

use super::Service;
use crate::engine::ServerDir;
use crate::problem::IoContext;
use crate::records::held;
use crate::{console, lxc};

/// A monitor's throttle is lifted when it has not filled a log file for this long.
const UNTHROTTLE_AFTER: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Timespec = Timespec {
    tv_sec: 1,
    tv_nsec: 0,
};

pub(super) struct Floods {
    renames: OwnedFd,
    /// The server of each watched folder. The kernel removes a watch when its folder is deleted.
    watched: Mutex<BTreeMap<i32, ServerId>>,
}

impl Floods {
    pub(super) fn open() -> Result<Self, Problem> {
        let renames = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK);
        Ok(Self {
            renames: renames.failed_to("prepare to watch the servers' output")?,
            watched: Mutex::default(),
        })
    }

    pub(super) fn watch(&self, server_dir: &ServerDir) {
        match inotify::add_watch(&self.renames, &server_dir.folder, WatchFlags::MOVED_TO) {
            Ok(watch) => drop(held(&self.watched).insert(watch, server_dir.server)),
            Err(error) => {
                tracing::warn!("vps" = %server_dir.server, "a server's output is not limited: {error}")
            }
        }
    }

    /// Waits briefly, and returns the servers that have filled a log file.
    fn wait_for_flooding_servers(&self) -> Vec<ServerId> {
        // The events are read below, whatever has ended the wait.
        let _ = poll(
            &mut [PollFd::new(&self.renames, PollFlags::IN)],
            Some(&CHECK_INTERVAL),
        );
        let mut buffer = [MaybeUninit::uninit(); 4_096];
        let mut flooding_servers = Vec::new();
        let mut events = inotify::Reader::new(&self.renames, &mut buffer);
        while let Ok(event) = events.next() {
            let mut watched = held(&self.watched);
            if event.events().contains(ReadFlags::IGNORED) {
                watched.remove(&event.wd());
            } else if event
                .file_name()
                .is_some_and(|name| name.to_bytes() == console::OLDER_FILE.as_bytes())
            {
                flooding_servers.extend(watched.get(&event.wd()));
            }
            if events.is_buffer_empty() {
                break;
            }
        }
        flooding_servers
    }
}

impl Service {
    pub(super) fn watch_output(self: &Arc<Self>) {
        for server_dir in self.server_dirs.all() {
            self.floods.watch(&server_dir);
            // Lift any throttle, since an earlier service may have exited during a flood.
            lxc::set_monitor_throttle(&server_dir, false);
        }
        let mut throttled = BTreeMap::new();
        loop {
            for server in self.floods.wait_for_flooding_servers() {
                if throttled.insert(server, Instant::now()).is_none() {
                    lxc::set_monitor_throttle(&self.server_dirs.of(server), true);
                }
            }
            for (server, _) in
                throttled.extract_if(.., |_, flooded_at| flooded_at.elapsed() >= UNTHROTTLE_AFTER)
            {
                lxc::set_monitor_throttle(&self.server_dirs.of(server), false);
            }
        }
    }
}
