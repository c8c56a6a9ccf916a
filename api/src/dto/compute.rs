//! Builds the API's responses about servers, their tasks and their replicas from the read models.
//!
//! [`ComputeView`] joins the log's state with what hosts report live. Each submodule adds the
//! methods for one subject. Nothing here changes any state.

mod answers;
mod batch;
mod customer;
mod deleted;
mod failover;
mod filter;
mod health;
mod host_servers;
mod image;
mod network;
mod overview;
mod point;
mod ports;
mod quota;
mod readiness;
mod schedule;
mod server;
mod service;
mod site;
mod storage;
mod task;
pub(crate) mod test_call;
#[cfg(test)]
mod tests;
mod ties;
mod toll_fraud;
mod usage;

pub(crate) use api_types::cluster::HostName;
pub(crate) use api_types::compute::*;
pub(crate) use projections::alerts::hosts_for_servers;
pub use projections::common::escape_for_display;
pub(crate) use projections::copies::site_of;
pub(crate) use projections::failover::is_former_host;

pub(crate) use self::customer::{
    customer_address, customer_block, customer_countries, customer_list_entry, forgotten_line,
};

pub(crate) use self::health::{ServerRow, health_of_rows};
pub(crate) use self::network::lost_reachability;
pub(crate) use self::ports::{protocol_of_visit, server_ports};
pub(crate) use self::readiness::may_see_server;
pub(crate) use self::site::takeover_change;
pub(crate) use self::task::{server_created, transfer_rate};
pub(crate) use self::test_call::{server_test_calls, test_call};
pub(crate) use self::usage::with_rows;

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use engine_protocol::{FailureSentence, Progress, Recognised};
use log_format::event::{self};
use log_format::ids::{HostId, TaskId};
use log_format::time::Timestamp;
use projections::alerts::Hosting;
use projections::common::RefusalText;
use projections::model::ReadModels;

use crate::ports::HostHealth;

/// Builds the API's responses about servers from the read models at one point in time.
#[derive(Clone, Copy)]
pub(crate) struct ComputeView<'a> {
    pub(crate) hosting: Hosting<'a>,
    /// The progress that hosts report for the current step of each running task.
    pub(crate) progress: &'a [(TaskId, Progress)],
    /// Each host's latest report on the health of its servers.
    pub(crate) health: &'a [(HostId, Arc<HostHealth>)],
    /// Whether the read models show an earlier time, for which there are no live reports.
    pub(crate) is_past: bool,
    /// How long this host has been without contact to a leader.
    pub(crate) staleness: Duration,
}

impl<'a> Deref for ComputeView<'a> {
    type Target = Hosting<'a>;

    fn deref(&self) -> &Hosting<'a> {
        &self.hosting
    }
}

impl<'a> ComputeView<'a> {
    pub(crate) fn new(views: &'a ReadModels, now: Timestamp) -> Self {
        Self {
            hosting: Hosting::new(views, now),
            progress: &[],
            health: &[],
            is_past: false,
            staleness: Duration::ZERO,
        }
    }

    pub(crate) fn host(self, host: HostId) -> HostName {
        HostName {
            id: host.to_string(),
            name: self.host_name(host),
        }
    }
}

fn server_problem(problem: &event::Problem) -> ServerProblem {
    let detail = escape_for_display(&problem.detail);
    let cause = FailureSentence::recognise(&detail).map(cause);
    let brief = RefusalText::from_plain_text(detail.clone())
        .brief()
        .map(str::to_owned);
    ServerProblem {
        code: problem.code.name().into(),
        detail,
        brief,
        cause,
    }
}

fn cause<C: From<&'static str>>(Recognised { code, name, error }: Recognised<'_>) -> Cause<C> {
    Cause {
        code: code.into(),
        name: name.map(str::to_owned),
        error: error.map(str::to_owned),
    }
}
