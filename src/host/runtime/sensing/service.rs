//! The host's tracker of phones, calls and trunks. This module selects the systems that it follows,
//! and saves its state in a file across restarts. Accounts and addresses of phones are in that file
//! only, never in the log.

#![expect(clippy::disallowed_methods, reason = "this shell keeps a file")]

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::Duration;

use ipnet::IpNet;
use log_format::time::Timestamp;
use sensors::service::{TrackedServer, Tracker};

use crate::runtime::handle::HostHandle;
use crate::runtime::locks::lock;
use crate::runtime::storage::data_dir::DataDirectory;

/// The file in the data directory.
const FILE: &str = "phones";
/// The shortest time between two writes.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The longest time between two writes, in polls. Even an unchanged file must record until when the
/// host has watched.
const MAX_POLLS: usize = 12;
/// For every this many bytes of the file, a write waits one more poll, to spare the disk.
const BYTES_PER_POLL: usize = 50_000;

/// What the sensors have seen of the phones, calls and trunks of telephone systems.
#[derive(Default)]
pub(crate) struct ServiceState {
    tracker: Mutex<Tracker>,
    /// Locked for a whole write, so that an older state never replaces a newer one.
    file: Mutex<Option<File>>,
}

struct File {
    directory: PathBuf,
    /// The length that was last written or read; 0 if there is no file.
    bytes: usize,
    has_failed: bool,
}

impl ServiceState {
    pub(super) fn tracker(&self) -> MutexGuard<'_, Tracker> {
        lock(&self.tracker)
    }

    /// Reads the file, and starts the thread that writes it.
    pub(super) fn start(self: &Arc<Self>, directory: &Path, now: Timestamp) -> io::Result<()> {
        let path = directory.join(FILE);
        let bytes = std::fs::read(&path).unwrap_or_default();
        let restored = Tracker::restore(&bytes, now);
        if restored.is_none() && path.exists() {
            tracing::warn!(path = %path.display(), "ignored a damaged file; phones and calls are unknown at first");
        }
        *self.tracker() = restored.unwrap_or_else(|| Tracker::new(now));
        let file = File {
            directory: directory.to_owned(),
            bytes: bytes.len(),
            has_failed: false,
        };
        *lock(&self.file) = Some(file);
        let state = Arc::downgrade(self);
        std::thread::Builder::new()
            .name("phones".to_owned())
            .spawn(move || save_periodically(&state))?;
        Ok(())
    }

    /// Makes the tracker follow this host's servers and the named systems. Returns their addresses.
    pub(crate) fn update_tracked_systems(&self, host: &HostHandle) -> Vec<IpNet> {
        // Lock order: the read models first, then the tracker. The read models stay locked until
        // the tracker has the list, since an older list would make it forget a server that has just
        // arrived.
        let views = host.views();
        let local_servers = views
            .compute
            .inventory()
            .servers()
            .filter(|server| server.place.host == host.identity.host);
        let servers = Vec::from_iter(local_servers.map(|server| {
            TrackedServer {
                id: server.id,
                customer: server.profile.customer.clone(),
                addresses: server
                    .profile
                    .addresses()
                    .map(|address| address.address)
                    .collect(),
                created_here: server.former_place.is_none().then_some(server.created_at),
            }
        }));
        let named_systems = Vec::from_iter(views.endpoints.iter().map(|(network, _)| network));
        self.tracker()
            .set_followed(&servers, &named_systems, host.clocks.now().wall);
        let addresses = servers.iter().flat_map(|server| &server.addresses);
        addresses
            .map(|address| IpNet::from(*address))
            .chain(named_systems)
            .collect()
    }

    /// Writes the file, or removes it if there is nothing to keep.
    pub(super) fn save(&self) {
        let mut file = lock(&self.file);
        let Some(file) = file.as_mut() else { return };
        let directory = DataDirectory::open(&file.directory);
        let bytes = self.tracker().save();
        let Some(bytes) = bytes else {
            if std::mem::take(&mut file.bytes) != 0 {
                directory.remove(FILE);
            }
            return;
        };
        let written = directory.replace_bytes(FILE, &bytes);
        if let (Err(error), false) = (&written, file.has_failed) {
            tracing::warn!(%error, "cannot save phones and calls; they will be unknown after a restart");
        }
        file.bytes = bytes.len();
        file.has_failed = written.is_err();
    }
}

fn save_periodically(state: &Weak<ServiceState>) {
    let mut polls = 0;
    loop {
        std::thread::park_timeout(POLL_INTERVAL);
        let Some(state) = state.upgrade() else { return };
        let bytes = lock(&state.file).as_ref().map_or(0, |file| file.bytes);
        polls += 1;
        if polls >= MAX_POLLS || (bytes <= polls * BYTES_PER_POLL && state.tracker().has_changed())
        {
            polls = 0;
            state.save();
        }
    }
}
