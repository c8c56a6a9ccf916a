//! Starts one task for each of several servers, for a request that names a host or a site.

use std::sync::Arc;

use api_types::compute::{HostTasksStarted, SkippedServer};
use http::StatusCode;
use log_format::ids::{ServerId, TaskId};
use projections::common::RefusalText;
use projections::model::{CommandBody, ComputeCommand};

use crate::app::App;
use crate::dto::compute::ComputeView;
use crate::error::ApiError;
use crate::routes::compute::request_missing_bridge_reports;
use crate::write::IdempotentWrite;

/// What a request does with one server.
pub(in crate::routes) enum ServerAction {
    Submit(Box<ComputeCommand>),
    /// An existing task already does the work.
    Follow(TaskId),
    /// The server is skipped, for this reason.
    LeftOut(String),
}

/// The tasks that a request has started so far, and the servers that got none.
pub(in crate::routes) struct TaskPerServer {
    app: Arc<App>,
    write: IdempotentWrite,
    tasks: Vec<TaskId>,
    skipped: Vec<SkippedServer>,
}

impl TaskPerServer {
    pub(in crate::routes) async fn begin(app: Arc<App>, write: IdempotentWrite) -> Self {
        request_missing_bridge_reports(&app).await;
        Self {
            app,
            write,
            tasks: Vec::new(),
            skipped: Vec::new(),
        }
    }

    /// Carries out the action for a server, and returns a refusal as an error.
    pub(in crate::routes) async fn start(
        &mut self,
        id: ServerId,
        name: &str,
        action: ServerAction,
    ) -> Result<(), ApiError> {
        match action {
            ServerAction::Follow(task) => self.tasks.push(task),
            ServerAction::LeftOut(reason) => {
                self.skip(id, name, SkippedServer::SWITCHED_OFF, &reason.into())
            }
            ServerAction::Submit(command) => {
                let write = self.write.part_named(&id.get());
                write
                    .submit(&self.app.ports, CommandBody::compute(*command))
                    .await?;
                let views = self.app.ports.reads.views();
                self.tasks.extend(
                    views
                        .compute
                        .inventory()
                        .tasks()
                        .find(|task| task.command == write.id)
                        .map(|task| task.id),
                );
            }
        }
        Ok(())
    }

    /// Like [`Self::start`], but a server that is refused is left out.
    pub(in crate::routes) async fn start_or_skip(
        &mut self,
        id: ServerId,
        name: &str,
        action: Result<ServerAction, ApiError>,
    ) -> Result<(), ApiError> {
        let started = match action {
            Ok(action) => self.start(id, name, action).await,
            Err(error) => Err(error),
        };
        match started {
            Err(error) if concerns_one_server(&error) => {
                self.skip(id, name, error.code(), &error.text())
            }
            other => other?,
        }
        Ok(())
    }

    fn skip(&mut self, id: ServerId, name: &str, code: &str, text: &RefusalText) {
        self.skipped.push(SkippedServer {
            server: id.to_string(),
            name: name.to_owned(),
            code: code.to_owned(),
            detail: text.to_string(),
            brief: text.brief().map(str::to_owned),
            remedy: text.remedy().map(str::to_owned),
        });
    }

    pub(in crate::routes) fn finish(self) -> HostTasksStarted {
        let now = self.app.ports.reads.now();
        let views = self.app.ports.reads.views();
        let tasks = self
            .tasks
            .iter()
            .filter_map(|id| views.compute.inventory().task(*id));
        let tasks = tasks
            .map(|task| ComputeView::new(&views, now).task(task))
            .collect();
        HostTasksStarted {
            tasks,
            skipped: self.skipped,
        }
    }
}

/// Whether an error is about one server only. Any other would recur for each, so it ends the
/// request.
fn concerns_one_server(error: &ApiError) -> bool {
    match error.status() {
        StatusCode::CONFLICT | StatusCode::NOT_FOUND => true,
        StatusCode::UNPROCESSABLE_ENTITY => error
            .field()
            .is_some_and(|field| !["reason", "deadline_seconds"].contains(&field)),
        _ => false,
    }
}
