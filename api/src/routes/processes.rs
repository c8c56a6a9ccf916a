//! The processes of this host.

use api_types::cluster::{Guard, Process};
use log_format::event::Privilege;
use warp::reply::Response;

use super::call::Call;
use super::read_context::ReadContext;
use super::route::Route;
use crate::dto::page::List;
use crate::error::ApiError;
use crate::ports::{self, ProcessView};

pub(super) const ROUTES: &[Route] =
    &[Route::get("/processes", |call| Box::pin(list(call))).may(Privilege::HostRead)];

async fn list(mut call: Call) -> Result<Response, ApiError> {
    let instead = "this endpoint shows the processes that run now";
    let context = ReadContext::begin_present_only(&mut call, instead).await?;
    let reads = &call.app.ports.reads;
    let items = reads.processes().into_iter().map(process).collect();
    context.json(&List::whole(items, reads.cluster().applied, context.now()))
}

fn process(
    ProcessView {
        name,
        id,
        capabilities,
        seccomp,
        landlock,
    }: ProcessView,
) -> Process {
    let [seccomp, landlock] = [seccomp, landlock].map(|guard| match guard {
        ports::SandboxState::InForce => Guard::InForce,
        ports::SandboxState::Unavailable => Guard::Unavailable,
        ports::SandboxState::Unused => Guard::Unused,
    });
    Process {
        name,
        id,
        capabilities,
        seccomp,
        landlock,
    }
}
