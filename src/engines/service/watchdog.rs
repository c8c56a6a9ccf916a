//! Stops the servers whose leases have expired, so that none runs on two hosts after a takeover. It
//! skips servers that the kernel unplugs instead.
//!
//! The watchdog takes no server's lock: a slow request could otherwise delay the stop beyond the
//! grace period, after which another host starts the server.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread::{self, Builder, JoinHandle};
use std::time::Duration;

use log_format::event::Problem;
use log_format::ids::ServerId;

use super::leases::Leases;
use super::runs::Runs;
use super::{ServerDirs, find_guest};
use crate::problem::IoContext;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) fn start(
    server_dirs: ServerDirs,
    leases: Arc<Leases>,
    runs: Arc<Runs>,
) -> Result<(), Problem> {
    Builder::new()
        .spawn(move || watch(&server_dirs, &leases, &runs))
        .map(drop)
        .failed_to("start the watchdog")
}

fn watch(server_dirs: &ServerDirs, leases: &Leases, runs: &Runs) {
    let mut stopping: BTreeMap<ServerId, JoinHandle<()>> = BTreeMap::new();
    loop {
        stopping.retain(|_, stop| !stop.is_finished());
        for (server, grace) in leases.servers_to_stop() {
            if stopping.contains_key(&server) {
                continue;
            }
            let Some(guest) = find_guest(&server_dirs.of(server)) else {
                continue;
            };
            runs.expect_end(server);
            let started = Builder::new().spawn(move || {
                let stop = guest.stop(grace);
                tracing::warn!("vps" = %server, ?stop, "stopped a server whose lease has run out; it starts again once \
                     Palisade runs here and has quorum");
            });
            stopping.extend(started.map(|stop| (server, stop)));
        }
        thread::sleep(POLL_INTERVAL);
    }
}
