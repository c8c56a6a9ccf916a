//! Virtual servers, their tasks and their copies.

mod point;
mod schedule;
mod task;
mod vps;

pub(crate) use self::task::rate;

use engine_protocol::Progress;
use log_format::event::{MissingPrerequisite, Problem, Text};
use log_format::ids::{HostId, JobId};
use log_format::time::Timestamp;
use projections::decide::{Compute, HostState};
use projections::read::ReadModels;
use serde_json::{Value, json};

/// Writes the JSON of one state at one time.
#[derive(Clone, Copy)]
pub(crate) struct ComputeView<'a> {
    pub(crate) views: &'a ReadModels,
    pub(crate) compute: &'a Compute,
    pub(crate) now: Timestamp,
    /// What hosts say of the steps at work.
    pub(crate) progress: &'a [(JobId, Progress)],
}

impl<'a> ComputeView<'a> {
    pub(crate) const fn new(views: &'a ReadModels, now: Timestamp) -> Self {
        Self { views, compute: &views.compute, now, progress: &[] }
    }

    pub(crate) fn host_name(self, host: HostId) -> String {
        self.views.hosts.get(host).map(|row| row.name.visible()).unwrap_or_default()
    }

    pub(crate) fn host(self, host: HostId) -> Value {
        json!({ "id": host.to_string(), "name": self.host_name(host) })
    }

    pub(crate) fn is_active(self, host: HostId) -> bool {
        self.views.hosts.get(host).is_some_and(|row| row.state == HostState::Active)
    }
}

pub(crate) fn lack(lack: Option<&MissingPrerequisite>) -> Value {
    lack.map(|lack| json!({ "what": visible(&lack.what), "remedy": visible(&lack.remedy) })).into()
}

fn problem(problem: Option<&Problem>) -> Value {
    problem.map(|problem| json!({ "code": problem.code.name(), "detail": visible(&problem.detail) })).into()
}

fn time(at: Option<Timestamp>) -> Value {
    at.map(|at| at.to_string()).into()
}

/// Text of another host or of a virtual server, safe to show.
pub(crate) fn visible(text: &str) -> String {
    text.split_inclusive(|_| true).map(|character| Text::new(character.as_bytes()).visible()).collect()
}
