//! The processes of this host.

use api_types::cluster::{Guard, Process};
use api_types::routes;

use crate::dto::page::List;
use crate::error::ApiError;
use crate::ports::{self, ProcessView};
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[bind!(routes::LIST_PROCESSES, list)];

async fn list(mut call: Call) -> Result<Reply<List<Process>>, ApiError> {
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
