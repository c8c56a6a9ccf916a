//! The projections of this host.

use api_types::cluster::{Projection, Rebuild, RebuildEnded, RebuildOutcome, Rebuilding};
use api_types::routes;
use http::StatusCode;
use projections::common::RefusalText;

use crate::dto::host::hex;
use crate::dto::page::List;
use crate::error::{ApiError, Code};
use crate::ports::{ProjectionView, RebuildEnd, RebuildView};
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_PROJECTIONS, list),
    bind!(routes::REBUILD_PROJECTIONS, rebuild),
];

async fn list(mut call: Call) -> Result<Reply<List<Projection>>, ApiError> {
    let instead = RefusalText::advised(
        "this endpoint shows the present",
        "`palisade replay --until` prints the hashes of the past",
    );
    let context = ReadContext::begin_present_only(&mut call, instead).await?;
    let reads = &call.app.ports.reads;
    let views = reads.projections().await.ok_or_else(|| {
        ApiError::new(
            Code::Busy,
            "this host did not hash its state in time; try again",
        )
        .retry_soon()
    })?;
    let items: Vec<Projection> = views.into_iter().map(projection).collect();
    context.json(&List::whole(items, reads.cluster().applied, context.now()))
}

async fn rebuild(call: Call) -> Result<Reply<Rebuilding>, ApiError> {
    let number = call.app.ports.submit.rebuild();
    respond::json(StatusCode::ACCEPTED, &Rebuilding { number })
}

fn projection(view: ProjectionView) -> Projection {
    let ProjectionView {
        progress,
        lag,
        checkpoint,
        rebuild,
        last_rebuild,
        diverged_at,
    } = view;
    Projection {
        name: progress.name.to_owned(),
        version: progress.version,
        applied: progress.applied.get(),
        lag,
        state_hash: hex(&progress.state_hash),
        checkpoint: checkpoint.map(|index| index.get()),
        rebuild: rebuild.map(|RebuildView { number, folded }| Rebuild {
            number,
            folded: folded.get(),
        }),
        last_rebuild: last_rebuild.map(|(number, end)| rebuild_ended(number, end)),
        diverged_at: diverged_at.map(|index| index.get()),
    }
}

fn rebuild_ended(number: u64, end: RebuildEnd) -> RebuildEnded {
    let (outcome, index, detail) = match end {
        RebuildEnd::Equal { index } => (RebuildOutcome::Equal, Some(index.get()), String::new()),
        RebuildEnd::Differed { index } => {
            (RebuildOutcome::Differed, Some(index.get()), String::new())
        }
        RebuildEnd::Failed { detail } => (RebuildOutcome::Failed, None, detail),
    };
    RebuildEnded {
        number,
        outcome,
        index,
        detail,
    }
}
