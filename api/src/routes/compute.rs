//! The routes for servers, and their shared helpers: lookups by name or id, and responses that name
//! the task which a request has started.
//!
//! A handler parses the request and submits a `ComputeCommand`; the rules are the leader's. Lookups
//! treat anything outside the caller's customers as not found.

use std::collections::BTreeSet;
use std::str::FromStr;

use api_types::access::Written;
use api_types::compute::StartedTask;
use api_types::routes::{PageQuery, UrlQuery};
use engine_protocol::Progress;
use futures_util::future::join_all;
use http::StatusCode;
use log_format::ids::{HostId, LogIndex, RecoveryPointId, ServerId, TaskId};
use projections::access::Rights;
use projections::cluster::HostState;
use projections::common::{Page, RefusalText, Refused, quoted};
use projections::inventory::Task;
use projections::model::{CommandBody, ComputeCommand, ReadModels};

use super::call::Call;
use super::respond::{self, Reply};
use crate::app::App;
use crate::dto::compute::ComputeView;
use crate::dto::page::{self, List};
use crate::error::ApiError;
use crate::write::IdempotentWrite;

/// The minimum length of an id prefix that identifies a task, a run or a recovery point.
const MIN_ID_PREFIX_LENGTH: usize = 4;
/// The most characters in the name of a server, a network or a site.
pub(super) const MAX_NAME_LENGTH: usize = 31;

pub(super) fn requested_page(call: &Call, query: UrlQuery<PageQuery>) -> Result<Page, ApiError> {
    let PageQuery { page, per } = call.query(query)?;
    page::parse(page, per)
}

pub(super) fn paginate<T, K: std::hash::Hash>(
    pages: &crate::pages::Pages,
    compute_view: ComputeView<'_>,
    rows: Vec<T>,
    page: Page,
    key: impl Fn(&T) -> K,
) -> List<T> {
    pages.page(compute_view.views, compute_view.now, rows, page, key)
}

/// Finds a server by id or name, among the customers that the caller may access.
pub(super) fn find_server(
    views: &ReadModels,
    rights: &Rights,
    name_or_id: &str,
) -> Result<ServerId, ApiError> {
    let server = ServerId::parse(name_or_id).map_or_else(
        || views.compute.inventory().server_named(name_or_id),
        |id| views.compute.inventory().server(id),
    );
    let server = server.filter(|server| rights.has_access_to(&server.profile.customer));
    Ok(server
        .ok_or_else(|| Refused::NotFound("virtual server", name_or_id.to_owned()))?
        .id)
}

/// Finds the only one of `ids` that starts with `prefix`. An ambiguous prefix is not found.
pub(super) fn find_by_prefix<T: Ord + ToString>(
    kind: &'static str,
    ids: impl Iterator<Item = T>,
    prefix: &str,
) -> Result<T, ApiError> {
    let mut found: BTreeSet<T> = ids
        .filter(|id| prefix.len() >= MIN_ID_PREFIX_LENGTH && id.to_string().starts_with(prefix))
        .collect();
    let only = if found.len() == 1 {
        found.pop_first()
    } else {
        None
    };
    Ok(only.ok_or_else(|| Refused::NotFound(kind, prefix.to_owned()))?)
}

pub(super) fn find_point(
    views: &ReadModels,
    rights: &Rights,
    id_prefix: &str,
) -> Result<RecoveryPointId, ApiError> {
    let visible = views
        .compute
        .inventory()
        .points()
        .filter(|point| rights.has_access_to(&point.profile.customer));
    find_by_prefix("recovery point", visible.map(|point| point.id), id_prefix)
}

/// Finds a snapshot, a recovery point or a backup of one server: by its label, or else by the
/// first digits of its id.
pub(super) fn find_point_of(
    views: &ReadModels,
    server: ServerId,
    label_or_id: &str,
) -> Result<RecoveryPointId, ApiError> {
    let by_id = || {
        find_by_prefix(
            "snapshot",
            views
                .compute
                .inventory()
                .points_of(server)
                .iter()
                .map(|point| point.id),
            label_or_id,
        )
    };
    views
        .compute
        .copies()
        .snapshot_by_label(server, label_or_id)
        .map_or_else(by_id, |point| Ok(point.id))
}

/// Finds a host of the cluster by name or id.
pub(super) fn find_host(app: &App, field: &str, name_or_id: &str) -> Result<HostId, ApiError> {
    let views = app.ports.reads.views();
    let members = || {
        views
            .hosts
            .rows()
            .filter(|row| row.state != HostState::Removed)
    };
    let found = members().find(|row| row.name.as_bytes() == name_or_id.as_bytes());
    let found = found.or_else(|| members().find(|row| row.host.to_string() == name_or_id));
    let advice = || {
        RefusalText::advised(
            format!("{} is no host of the cluster", quoted(name_or_id)),
            "`palisade cluster status` shows them",
        )
    };
    found
        .map(|row| row.host)
        .ok_or_else(|| ApiError::invalid_field(field, advice()))
}

/// Whether a request leaves the choice of a host to the cluster. A real host may be named `auto`.
pub(super) fn is_automatic_host(app: &App, host_name: &str) -> bool {
    host_name == "auto" && find_host(app, "host", host_name).is_err()
}

/// Finds the named host, or returns the host that handles the request if no name is given.
pub(super) fn named_or_local_host(app: &App, name_or_id: Option<&str>) -> Result<HostId, ApiError> {
    name_or_id.map_or_else(
        || Ok(app.ports.reads.cluster().this_host),
        |name_or_id| find_host(app, "host", name_or_id),
    )
}

/// Whether the rules accept a text as the name of a server, a network or a site.
pub(super) fn is_valid_name(text: &str) -> bool {
    let is_allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
    (1..=MAX_NAME_LENGTH).contains(&text.len())
        && !text.starts_with('-')
        && text.bytes().all(is_allowed)
}

/// Refuses a caller who cannot access every customer. Call it before contacting anything outside
/// the log.
pub(super) fn require_all_customers(rights: &Rights) -> Result<(), Refused> {
    let advice = "that concerns all customers; ask an administrator of all";
    rights
        .has_access_to_all()
        .then_some(())
        .ok_or_else(|| Refused::Forbidden(advice.to_owned()))
}

/// Parses a request field such as an IP address. `form` describes a valid value in the error.
pub(super) fn parse_field<T: FromStr>(field: &str, text: &str, form: &str) -> Result<T, ApiError> {
    text.trim()
        .parse()
        .map_err(|_| ApiError::invalid_field(field, format!("{} is not {form}", quoted(text))))
}

/// Parses a request field that must be the name of one of the `choices`.
pub(super) fn parse_choice<T: Copy>(
    field: &str,
    text: &str,
    choices: &[T],
    name: fn(T) -> &'static str,
) -> Result<T, ApiError> {
    choices
        .iter()
        .copied()
        .find(|known| name(*known) == text)
        .ok_or_else(|| {
            let known = choices
                .iter()
                .map(|known| name(*known))
                .collect::<Vec<_>>()
                .join(", ");
            ApiError::invalid_field(
                field,
                format!("{} is not known; use one of {known}", quoted(text)),
            )
        })
}

impl Call {
    /// Waits until this host has applied the latest log entries, so that a name just created
    /// through another host is found. A missing quorum is ignored here: the write that follows
    /// reports it.
    pub(super) async fn catch_up_with_log(&mut self) {
        self.app.ports.reads.confirm().await;
    }

    /// Finds the server named in the URL path, after catching up with the cluster's log.
    pub(super) async fn server(&mut self) -> Result<ServerId, ApiError> {
        self.catch_up_with_log().await;
        find_server(
            &self.app.ports.reads.views(),
            self.rights()?,
            self.path_value("vps"),
        )
    }

    /// Submits a command that starts no task, and responds with its log index.
    pub(super) async fn submit_compute(
        self,
        status: StatusCode,
        command: ComputeCommand,
    ) -> Result<Reply<Written>, ApiError> {
        respond::written(status, self.submit(CommandBody::compute(command)).await?)
    }

    /// Submits several commands that take effect together or not at all.
    pub(super) async fn submit_together(
        self,
        status: StatusCode,
        changes: Vec<ComputeCommand>,
    ) -> Result<Reply<Written>, ApiError> {
        let command = CommandBody::together(changes.into_iter().map(CommandBody::compute));
        respond::written(status, self.submit(command).await?)
    }

    /// Submits a command, and responds with the id of the task that the command has started.
    pub(super) async fn submit_task(
        self,
        command: ComputeCommand,
    ) -> Result<Reply<StartedTask>, ApiError> {
        let started = self.start_task(command).await?;
        accepted_response(&started, &started)
    }

    /// Submits a command, and returns the ids of the task that it has started and of its server.
    pub(super) async fn start_task(self, command: ComputeCommand) -> Result<StartedTask, ApiError> {
        let write = self.idempotent_write()?;
        let app = std::sync::Arc::clone(&self.app);
        let max_wait = self.wait();
        let started = start_task(&app, &write, command).await?;
        Ok(await_task(&app, started, max_wait).await)
    }

    /// Submits a command that starts or stops a server, and waits as long as the caller has asked.
    pub(super) async fn submit_power_change(
        self,
        server: ServerId,
        command: ComputeCommand,
    ) -> Result<Reply<Written>, ApiError> {
        let app = std::sync::Arc::clone(&self.app);
        let max_wait = self.wait();
        let index = self.submit(CommandBody::compute(command)).await?;
        let is_done = |views: &ReadModels| {
            views
                .compute
                .inventory()
                .server(server)
                .is_none_or(|server| has_settled_power_state(views, server))
        };
        super::waiting::until(&app, max_wait, is_done).await;
        respond::written(StatusCode::OK, index)
    }
}

/// Whether a server has reached its desired power state, or has failed to.
pub(super) fn has_settled_power_state(
    views: &ReadModels,
    server: &projections::inventory::Server,
) -> bool {
    use projections::inventory::ServerPhase::{Failed, Running, Stopped};
    matches!(
        views.compute.inventory().state_of(server),
        Running | Stopped | Failed
    )
}

/// The answer to a request that has started a task, with that task as its `Location`.
pub(super) fn accepted_response<T: serde::Serialize>(
    started: &StartedTask,
    body: &T,
) -> Result<Reply<T>, ApiError> {
    let mut response = respond::json(StatusCode::ACCEPTED, body)?;
    let location = started
        .task
        .as_ref()
        .and_then(|task| format!("/api/v1/vps-tasks/{task}").parse().ok());
    response
        .headers_mut()
        .extend(location.map(|location| (http::header::LOCATION, location)));
    Ok(response)
}

/// Waits until a task has ended and its server is in its desired state, and returns the task's
/// state.
pub(super) async fn await_task(
    app: &App,
    started: StartedTask,
    max_wait: std::time::Duration,
) -> StartedTask {
    let Some(id) = started.task.as_deref().and_then(TaskId::parse) else {
        return started;
    };
    super::waiting::until(app, max_wait, |views| is_task_done(views, id)).await;
    let views = app.ports.reads.views();
    let task = views
        .compute
        .inventory()
        .task(id)
        .map(|task| ComputeView::new(&views, views.last_accepted_at()).task(task));
    StartedTask {
        state: task.as_ref().map(|task| task.state.clone()),
        problem: task.and_then(|task| task.problem),
        ..started
    }
}

pub(super) fn is_task_done(views: &ReadModels, id: TaskId) -> bool {
    views
        .compute
        .inventory()
        .task(id)
        .is_none_or(|task| match &task.end {
            Some((_, log_format::event::TaskOutcome::Completed))
                if task.work.target().is_none() =>
            {
                task.server()
                    .and_then(|server| views.compute.inventory().server(server))
                    .is_none_or(|server| has_settled_power_state(views, server))
            }
            end => end.is_some(),
        })
}

pub(super) async fn start_task(
    app: &App,
    write: &IdempotentWrite,
    command: ComputeCommand,
) -> Result<StartedTask, ApiError> {
    request_missing_bridge_reports(app).await;
    let index =
        super::networks::probes::submit_after_probing(app, write, CommandBody::compute(command))
            .await?;
    Ok(task_started_by(app, write, index))
}

/// The task that a write has started in this entry.
pub(super) fn task_started_by(app: &App, write: &IdempotentWrite, index: LogIndex) -> StartedTask {
    let views = app.ports.reads.views();
    let started = views
        .compute
        .inventory()
        .tasks()
        .find(|task| task.command == write.id);
    let task = started.map(|task| task.id.to_string());
    let server = started.and_then(Task::server).map(|id| id.to_string());
    let is_new = |task: &&Task| {
        matches!(
            task.work,
            log_format::event::TaskKind::Restore { .. } | log_format::event::TaskKind::Import
        )
    };
    let lost = started.filter(is_new).and_then(|task| {
        crate::dto::compute::lost_reachability(views.compute.inventory().server(task.server()?)?)
    });
    StartedTask {
        log_index: index.get(),
        task,
        server,
        lost,
        ..StartedTask::default()
    }
}

/// Asks hosts to report again on bridges that the log lists as missing, since one may have been set
/// up a moment ago.
pub(super) async fn request_missing_bridge_reports(app: &App) {
    let hosts = Vec::from_iter(
        app.ports
            .reads
            .views()
            .compute
            .networks()
            .hosts_without_a_bridge(),
    );
    request_bridge_reports(app, hosts).await;
}

/// Asks each of these hosts that is active to report the state of its bridges to the log.
pub(super) async fn request_bridge_reports(app: &App, mut hosts: Vec<HostId>) {
    {
        let views = app.ports.reads.views();
        hosts.retain(|host| ComputeView::new(&views, views.last_accepted_at()).is_active(*host));
    }
    join_all(
        hosts
            .into_iter()
            .map(|host| app.ports.engines.report_bridges(host)),
    )
    .await;
}

/// Fetches from the hosts the progress of the running tasks that `is_shown` selects.
pub(super) async fn fetch_task_progress(
    app: &App,
    is_shown: impl Fn(&Task) -> bool,
) -> Vec<(TaskId, Progress)> {
    let hosts: BTreeSet<HostId> = {
        let views = app.ports.reads.views();
        let compute_view = ComputeView::new(&views, views.last_accepted_at());
        views
            .compute
            .inventory()
            .open_tasks()
            .filter(|task| is_shown(task))
            .map(Task::host)
            .filter(|host| compute_view.is_active(*host))
            .collect()
    };
    join_all(
        hosts
            .into_iter()
            .map(|host| app.ports.engines.progress(host)),
    )
    .await
    .concat()
}
