//! The firewall's process, which is the only one that may change nftables and XDP, and the host's
//! handle for it. The process receives typed requests about one table, and answers each before it
//! reads the next. On a second socket it writes a byte whenever the table may have changed.

use std::borrow::Cow;
use std::io::{Read, Write};
use std::net::IpAddr;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::time::Duration;

use actuators::firewall::{
    Applied, Change, Desired, Drift, DropCount, Enforcement, Firewall, FirewallError, Layout,
    Notices, SetFill, TableState,
};
use actuators::system;
use actuators::xdp::FastPathState;
use anyhow::{Context, anyhow, ensure};
use log_format::time::Timestamp;
use projections::lists::feeds::Dropped;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::commands::FirewallHandle;
use crate::runtime::workers::channel::Sender;
use crate::runtime::workers::role::WorkerRole;
use crate::runtime::workers::worker::{Link, UnconfinedWorker};
use crate::runtime::workers::{Worker, Workers};

/// How long a request may take: `nft` gets a minute, and up to four tries.
const TIMEOUT: Duration = Duration::from_secs(300);

/// A method of [`Firewall`] with its arguments.
#[derive(Serialize, Deserialize)]
enum FirewallRequest<'a> {
    Apply {
        changes: Cow<'a, [Change]>,
        now: Timestamp,
    },
    /// Sets the addresses from feeds, which all later convergences use.
    Feeds(Cow<'a, Dropped>),
    Converge {
        desired: Box<Cow<'a, Desired>>,
        now: Timestamp,
    },
    LoadFeeds,
    Relayout(Layout),
    SetCountries(Vec<(IpAddr, IpAddr)>),
    #[serde(rename = "SetPartitionCountries")]
    SetCustomerCountries(Cow<'a, actuators::firewall::CountryNetworks>),
    StepCountries,
    FollowDevices,
    IsIntact,
    Count(Timestamp),
    Remove,
}

#[derive(Serialize, Deserialize)]
struct Answer<T> {
    outcome: Result<T, String>,
    /// The firewall's enforcement mode, if it has changed.
    mode: Option<Enforcement>,
}

/// The kernel's counters.
#[derive(Serialize, Deserialize)]
pub(crate) struct Counts {
    pub(crate) fast_path: FastPathState,
    pub(crate) fast_path_drops: u64,
    pub(crate) fills: Vec<SetFill>,
    pub(crate) drops: Result<Vec<DropCount>, String>,
}

/// A [`Firewall`] in its own process. Its blocks stay in nftables when it is dropped.
pub(crate) struct FirewallProcess {
    worker: Worker,
    mode: Enforcement,
    /// The addresses from feeds that were last sent to the process.
    feeds: Option<Arc<Dropped>>,
}

impl FirewallProcess {
    /// Starts the process. Its notices about changes of the table go to `thread`.
    pub(crate) fn open(
        workers: &Arc<Workers>,
        layout: &Layout,
        firewall_thread: FirewallHandle,
    ) -> anyhow::Result<Self> {
        let role = WorkerRole::Firewall(layout.table().get().to_owned());
        let (mut notice_socket, worker_socket) = UnixStream::pair()?;
        let started = workers.start(&role, layout, Some(worker_socket.as_fd()));
        let mut worker = started.context("start the firewall's process")?;
        std::thread::Builder::new()
            .name("table notices".to_owned())
            .spawn(move || {
                while notice_socket.read_exact(&mut [0]).is_ok() {
                    firewall_thread.request_table_check();
                }
            })?;
        worker.reports.set_timeout(Some(TIMEOUT))?;
        let opened: Result<_, String> = worker
            .reports
            .receive()
            .context("ask the firewall's process")?;
        Ok(Self {
            worker,
            mode: opened.map_err(|why| anyhow!(why))?,
            feeds: None,
        })
    }

    pub(crate) const fn mode(&self) -> &Enforcement {
        &self.mode
    }

    pub(crate) fn apply(&mut self, changes: &[Change], now: Timestamp) -> anyhow::Result<Applied> {
        self.request(&FirewallRequest::Apply {
            changes: changes.into(),
            now,
        })
    }

    pub(crate) fn converge(&mut self, desired: &Desired, now: Timestamp) -> anyhow::Result<Drift> {
        if let Some(feeds) = &desired.feeds
            && !self
                .feeds
                .as_ref()
                .is_some_and(|sent| Arc::ptr_eq(sent, feeds))
        {
            self.request::<()>(&FirewallRequest::Feeds(Cow::Borrowed(feeds)))?;
            self.feeds = Some(Arc::clone(feeds));
        }
        self.request(&FirewallRequest::Converge {
            desired: Box::new(Cow::Borrowed(desired)),
            now,
        })
    }

    pub(crate) fn load_feeds(&mut self) -> anyhow::Result<bool> {
        self.request(&FirewallRequest::LoadFeeds)
    }

    pub(crate) fn relayout(&mut self, layout: Layout) -> anyhow::Result<TableState> {
        self.request(&FirewallRequest::Relayout(layout))
    }

    pub(crate) fn set_countries(&mut self, ranges: Vec<(IpAddr, IpAddr)>) -> anyhow::Result<()> {
        self.request(&FirewallRequest::SetCountries(ranges))
    }

    pub(crate) fn set_customer_countries(
        &mut self,
        networks: &actuators::firewall::CountryNetworks,
    ) -> anyhow::Result<()> {
        self.request(&FirewallRequest::SetCustomerCountries(Cow::Borrowed(
            networks,
        )))
    }

    pub(crate) fn step_countries(&mut self) -> anyhow::Result<usize> {
        self.request(&FirewallRequest::StepCountries)
    }

    pub(crate) fn follow_devices(&mut self) -> anyhow::Result<bool> {
        self.request(&FirewallRequest::FollowDevices)
    }

    pub(crate) fn is_intact(&mut self) -> anyhow::Result<bool> {
        self.request(&FirewallRequest::IsIntact)
    }

    pub(crate) fn counts(&mut self, now: Timestamp) -> anyhow::Result<Counts> {
        self.request(&FirewallRequest::Count(now))
    }

    pub(crate) fn remove(mut self) -> anyhow::Result<()> {
        self.request(&FirewallRequest::Remove)
    }

    fn request<T: DeserializeOwned>(&mut self, request: &FirewallRequest<'_>) -> anyhow::Result<T> {
        // Read the answer even if sending fails: if the process has ended, reading gives the
        // clearer error.
        let sent = self.worker.commands.send(request);
        let answer = self
            .worker
            .reports
            .receive()
            .and_then(|answer: Answer<T>| sent.map(|()| answer));
        let Answer { outcome, mode } = answer.context("ask the firewall's process")?;
        if let Some(mode) = mode {
            self.mode = mode;
        }
        outcome.map_err(|why| anyhow!(why))
    }
}

/// The state inside the firewall's process.
struct FirewallService {
    firewall: Firewall,
    host: Sender,
    /// The mode that was last reported to the host.
    mode: Enforcement,
}

/// Carries out requests about this table until the host ends.
pub(crate) fn serve(table: &str) -> anyhow::Result<()> {
    let (mut starting, layout) =
        UnconfinedWorker::begin::<Layout>(&WorkerRole::Firewall(table.to_owned()))?;
    let require_own_table = |layout: &Layout| {
        ensure!(
            layout.table().get() == table,
            "this process changes only the table {table}"
        );
        Ok(())
    };
    require_own_table(&layout)?;
    system::raise_priority();
    let notice_socket = starting
        .file
        .take()
        .context("the host has passed no socket for notices")?;
    let Link {
        mut commands,
        reports: mut host,
    } = starting.confine()?;
    let watch = TableWatcher::start(&layout, notice_socket.into())?;
    let opened = Firewall::open(layout).map_err(describe);
    host.send(&opened.as_ref().map(Firewall::mode))?;
    let Ok(firewall) = opened else { return Ok(()) };
    let mut service = FirewallService {
        mode: firewall.mode(),
        firewall,
        host,
    };
    let mut feeds = None;
    while let Ok(request) = commands.receive() {
        match request {
            FirewallRequest::Apply { changes, now } => {
                service.run_and_reply(|firewall| firewall.apply(&changes, now))
            }
            FirewallRequest::Feeds(dropped) => {
                feeds = Some(Arc::new(dropped.into_owned()));
                service.run_and_reply(|_| Ok(()))
            }
            FirewallRequest::Converge { desired, now } => {
                let desired = Desired {
                    feeds: feeds.clone(),
                    ..desired.into_owned()
                };
                service.run_and_reply(|firewall| firewall.converge(&desired, now))
            }
            FirewallRequest::LoadFeeds => service
                .run_and_reply(|firewall| watch.load_chunk_muted(|| firewall.load_feeds(), &false)),
            FirewallRequest::Relayout(layout) => {
                require_own_table(&layout)?;
                service.run_and_reply(|firewall| firewall.relayout(layout))
            }
            FirewallRequest::SetCountries(ranges) => {
                service.firewall.set_countries(ranges.into_iter());
                service.run_and_reply(|_| Ok(()))
            }
            FirewallRequest::SetCustomerCountries(networks) => service
                .run_and_reply(|firewall| firewall.set_customer_countries(networks.into_owned())),
            FirewallRequest::StepCountries => service.run_and_reply(|firewall| {
                watch.load_chunk_muted(|| firewall.load_more_countries(), &0)
            }),
            FirewallRequest::FollowDevices => service.run_and_reply(Firewall::hook_new_devices),
            FirewallRequest::IsIntact => service.run_and_reply(Firewall::is_intact),
            FirewallRequest::Count(now) => {
                service.run_and_reply(|firewall| Ok(counts(firewall, now)))
            }
            FirewallRequest::Remove => {
                let outcome = service.firewall.remove().map_err(describe);
                return Ok(service.host.send(&Answer {
                    outcome,
                    mode: None,
                })?);
            }
        }?;
    }
    Ok(())
}

/// Passes the kernel's notices about the table on to the host.
struct TableWatcher {
    /// `None` if the process lacks the privilege to receive notices. Then there is no table either.
    notices: Option<Notices>,
    notice_socket: UnixStream,
}

impl TableWatcher {
    fn start(layout: &Layout, notice_socket: UnixStream) -> std::io::Result<Arc<Self>> {
        let watch = Arc::new(Self {
            notices: Notices::open(layout.table().clone()).ok(),
            notice_socket,
        });
        let shared = Arc::clone(&watch);
        std::thread::Builder::new()
            .name("table notices".to_owned())
            .spawn(move || {
                while shared
                    .notices
                    .as_ref()
                    .is_some_and(|notices| notices.wait_for_change().is_ok())
                {
                    shared.notify_host();
                }
            })?;
        Ok(watch)
    }

    fn notify_host(&self) {
        let _ = (&self.notice_socket).write_all(&[0]); // The host has ended.
    }

    /// Loads one chunk of a long list with notices switched off. A result equal to `last` marks the
    /// last chunk. The host is then asked to check the table, since a notice may have been missed.
    fn load_chunk_muted<T: PartialEq>(
        &self,
        load_chunk: impl FnOnce() -> Result<T, FirewallError>,
        final_result: &T,
    ) -> Result<T, FirewallError> {
        let Some(notices) = &self.notices else {
            return load_chunk();
        };
        let remaining = notices.while_muted(load_chunk)?;
        if remaining == *final_result {
            self.notify_host();
        }
        Ok(remaining)
    }
}

impl FirewallService {
    fn run_and_reply<T: Serialize>(
        &mut self,
        work: impl FnOnce(&mut Firewall) -> Result<T, FirewallError>,
    ) -> std::io::Result<()> {
        let outcome = work(&mut self.firewall).map_err(describe);
        let mode = Some(self.firewall.mode()).filter(|mode| *mode != self.mode);
        if let Some(mode) = &mode {
            self.mode.clone_from(mode);
        }
        self.host.send(&Answer { outcome, mode })
    }
}

fn counts(firewall: &mut Firewall, now: Timestamp) -> Counts {
    Counts {
        fast_path: firewall.fast_path(),
        fast_path_drops: firewall.fast_path_drops(),
        fills: firewall.fill_levels(now),
        drops: firewall.drop_counts().map_err(describe),
    }
}

/// Formats an error with its chain of causes.
pub(super) fn describe(error: FirewallError) -> String {
    format!("{:#}", anyhow::Error::from(error))
}
