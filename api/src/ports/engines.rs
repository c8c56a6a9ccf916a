//! Live data about servers that is not in the log. It is fetched from the host that has it; the
//! implementation limits the time.

use std::net::IpAddr;

use engine_protocol::session::{Frame, SessionRequest};
use engine_protocol::{PortVisits, Progress, Space, Usage};
use futures_util::future::BoxFuture;
use log_format::event::{Mac, Problem, Rate, TestCall};
use log_format::ids::{HostId, ServerId, TaskId};
use tokio::sync::mpsc;

/// The purpose for which root's password of a new server is sealed.
pub const ROOT_PASSWORD: &str = "root password of a virtual server";
/// The purpose for which the SSH keys, variables and SIP accounts of a new server are sealed.
pub const GUEST_SETUP: &str = "set-up of a virtual server";
/// The purpose for which the arguments of an update's command are sealed.
pub const UPDATE_COMMAND: &str = "command of an update";
/// The purpose for which the output of an update's command in one server is sealed.
pub const UPDATE_OUTPUT: &str = "output of an update";
/// The purpose for which the password of the account for test calls is sealed.
pub const TEST_ACCOUNT_PASSWORD: &str = "password for test calls";
/// The purpose for which the key of a new shared pool is sealed.
pub const CEPH_KEY: &str = "key of a pool of Ceph";

/// A session that an engine service has accepted. Dropping this value ends the session.
#[derive(Debug)]
pub struct GuestSession {
    /// Frames to the service.
    pub input: mpsc::Sender<Frame>,
    /// Frames from the service. The last one is `Exit` or `Failed`, even if the connection is lost.
    pub output: mpsc::Receiver<Frame>,
}

/// Asks the engine services of the cluster's hosts.
pub trait Engines: super::Remotes {
    /// The progress of the steps that a host is running; empty if it does not answer.
    fn progress(&self, host: HostId) -> BoxFuture<'_, Vec<(TaskId, Progress)>>;

    /// The size of a host's pools; empty if it does not answer.
    fn space(&self, host: HostId) -> BoxFuture<'_, Vec<Space>>;

    /// A server's resource usage on its host.
    fn usage(&self, host: HostId, server: ServerId) -> BoxFuture<'_, Option<Usage>>;

    /// The addresses that have reached a server's ports; `None` if they are unknown.
    fn port_visits(&self, host: HostId, server: ServerId) -> BoxFuture<'_, Option<PortVisits>>;

    /// Makes a server's host place a test call to the server's echo extension, which takes up to
    /// half a minute. An error means that no call was made.
    fn test_call(&self, host: HostId, server: ServerId)
    -> BoxFuture<'_, Result<TestCall, Problem>>;

    /// Has a host record its engine service's current capabilities, for example after an
    /// installation.
    fn refresh(&self, host: HostId) -> BoxFuture<'_, ()>;

    /// Has a host record which bridges it has now. Returns soon, even if that host does not answer.
    fn report_bridges(&self, host: HostId) -> BoxFuture<'_, ()>;

    /// Has a host probe a network for machines outside the cluster that use these addresses; `None`
    /// if it cannot probe.
    fn find_foreign_machines(
        &self,
        host: HostId,
        network: String,
        addresses: Vec<IpAddr>,
    ) -> BoxFuture<'_, Option<Vec<(IpAddr, Mac)>>>;

    /// Measures the link from one host to another. Errors are texts for users.
    fn measure(&self, from: HostId, to: HostId) -> BoxFuture<'_, Result<Rate, String>>;

    /// Opens a session with the engine service of a host. At a server's own host, the provider's
    /// sessions take none of the customer's slots.
    fn open_session(
        &self,
        host: HostId,
        request: SessionRequest,
        is_provider: bool,
    ) -> BoxFuture<'_, Result<GuestSession, Problem>>;
}
