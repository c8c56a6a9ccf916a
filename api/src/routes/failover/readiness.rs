//! Routes for the readiness for a host's failure, the safety defaults, and the hosts' balance.

use api_types::compute::{
    Balance, BalanceMove, DefaultsEffect, HostTasksStarted, PostBalance, PutDefaults, Readiness,
};
use api_types::routes::{self, JsonBody, UrlQuery};
use futures_util::future::{join, join_all};
use http::StatusCode;
use log_format::event::{BackupTarget, FailoverMode, ReplicationInterval};
use log_format::ids::{HostId, ServerId};
use projections::alerts::readiness_report::MemoryInUse;
use projections::common::quoted;
use projections::copies::DefaultsChange;
use projections::inventory::MAX_DEADLINE_SECONDS;
use projections::model::{CommandBody, ComputeCommand};
use projections::tasks::IdleWork;

use crate::app::App;
use crate::dto::compute::{ComputeView, may_see_server};
use crate::error::ApiError;
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::compute::{parse_choice, require_all_customers};
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};
use crate::routes::servers::each_server::{ServerAction, TaskPerServer};
use crate::routes::servers::options::parse_copy_every;
use crate::routes::servers::phones::{FetchedHealth, answering_hosts};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::GET_READINESS, show),
    bind!(routes::GET_DEFAULTS, show_defaults),
    bind!(routes::SET_DEFAULTS, set_defaults),
    bind!(routes::GET_BALANCE, show_balance),
    bind!(routes::APPLY_BALANCE, apply_balance),
];

async fn show(mut call: Call) -> Result<Reply<Readiness>, ApiError> {
    let context = read_present(&mut call).await?;
    let rights = call.rights()?;
    let cluster = context.cluster();
    let health = FetchedHealth::fetch_for_servers(&call.app, &context, |server| {
        rights.has_access_to(&server.profile.customer)
    });
    let (health, memory) = join(health, fetch_memory(&call.app)).await;
    context.json(&health.view(&context, |compute_view| {
        compute_view.readiness(&cluster, &memory, rights)
    }))
}

/// Fetches the latest memory usage of the hosts that answer.
pub(in crate::routes) async fn fetch_memory(app: &App) -> MemoryInUse {
    let hosts = answering_hosts(app);
    let answers = join_all(
        hosts
            .iter()
            .map(|host| app.ports.resource_metrics.memory(*host)),
    )
    .await;
    hosts
        .into_iter()
        .zip(answers)
        .filter_map(|(host, memory)| Some((host, memory?)))
        .collect()
}

fn parse_change(
    PutDefaults {
        copy_every,
        failover,
        backup,
        prove_every,
    }: PutDefaults,
) -> Result<DefaultsChange, ApiError> {
    let modes = [FailoverMode::Automatic, FailoverMode::Manual];
    let cycle = |text: &str| {
        let advice = || {
            format!(
                "{} is not a valid interval; use a time up to 45d, such as 7d, or off",
                quoted(text)
            )
        };
        ReplicationInterval::parse(text.trim())
            .ok_or_else(|| ApiError::invalid_field("prove_every", advice()))
    };
    Ok(DefaultsChange {
        copy_every: copy_every.as_deref().map(parse_copy_every).transpose()?,
        failover: failover
            .map(|text| parse_choice("failover", text.as_str(), &modes, FailoverMode::name))
            .transpose()?,
        backup: backup.as_deref().map(BackupTarget::parse),
        restore_test_every: prove_every.as_deref().map(cycle).transpose()?,
    })
}

/// Turns an error about a body field into one about the query parameter.
pub(in crate::routes) fn as_parameter_error(error: ApiError) -> ApiError {
    let parameter_error = |field: &str| {
        let without_field = |text: &str| text.trim_start_matches(&format!("{field}: ")).to_owned();
        ApiError::invalid_parameter(field, error.text().map_text(without_field))
    };
    error.field().map(parameter_error).unwrap_or(error)
}

/// Shows the defaults. With parameters, previews them after that change.
async fn show_defaults(
    mut call: Call,
    query: UrlQuery<PutDefaults>,
) -> Result<Reply<DefaultsEffect>, ApiError> {
    let context = read_present(&mut call).await?;
    let change = parse_change(call.query(query)?).map_err(as_parameter_error)?;
    let rights = call.rights()?;
    let now = context.now();
    context
        .view(|views| views.compute.copies().check_defaults(&change))
        .map_err(|refused| as_parameter_error(refused.into()))?;
    context
        .json(&context.view(|views| ComputeView::new(views, now).defaults_effect(&change, rights)))
}

async fn set_defaults(
    mut call: Call,
    body: JsonBody<PutDefaults>,
) -> Result<Reply<DefaultsEffect>, ApiError> {
    require_all_customers(call.rights()?)?;
    let change = parse_change(call.json(body).await?)?;
    call.catch_up_with_log().await;
    let reads = call.app.ports.reads.clone();
    let mut effect =
        ComputeView::new(&reads.views(), reads.now()).defaults_effect(&change, call.rights()?);
    let index = call
        .submit(CommandBody::compute(ComputeCommand::SetDefaults(change)))
        .await?;
    effect.defaults = ComputeView::new(&reads.views(), reads.now()).defaults();
    respond::json(
        StatusCode::OK,
        &DefaultsEffect {
            log_index: Some(index.get()),
            ..effect
        },
    )
}

async fn show_balance(mut call: Call) -> Result<Reply<Balance>, ApiError> {
    let context = read_present(&mut call).await?;
    let rights = call.rights()?;
    let now = context.now();
    context.json(&context.view(|views| {
        let compute_view = ComputeView::new(views, now);
        let moves = views
            .compute
            .failover()
            .balancing_moves()
            .into_iter()
            .filter(|(server, ..)| may_see_server(rights, server));
        let moves = moves.map(|(server, to, reason)| BalanceMove {
            server: server.id.to_string(),
            name: server.profile.name.clone(),
            from: compute_view.host(server.place.host),
            to: compute_view.host(to),
            reason: reason.name().into(),
        });
        Balance {
            moves: moves.collect(),
        }
    }))
}

async fn apply_balance(
    mut call: Call,
    body: JsonBody<PostBalance>,
) -> Result<Reply<HostTasksStarted>, ApiError> {
    let PostBalance { deadline_seconds } = call.optional_json(body).await?;
    call.catch_up_with_log().await;
    let write = call.idempotent_write()?;
    let app = call.app.clone();
    let rights = call.rights()?.clone();
    let mut tasks = TaskPerServer::begin(app.clone(), write).await;
    let moves: Vec<(ServerId, String, HostId)> = {
        let views = app.ports.reads.views();
        let moves = views
            .compute
            .failover()
            .balancing_moves()
            .into_iter()
            .filter(|(server, ..)| may_see_server(&rights, server));
        moves
            .map(|(server, to, _)| (server.id, server.profile.name.clone(), to))
            .collect()
    };
    for (id, name, to) in moves {
        let seconds = deadline_seconds.unwrap_or(MAX_DEADLINE_SECONDS);
        let command = ComputeCommand::WhenIdle {
            server: id,
            work: IdleWork::Move(Some(to)),
            idle_seconds: seconds,
        };
        tasks
            .start_or_skip(id, &name, Ok(ServerAction::Submit(Box::new(command))))
            .await?;
    }
    respond::json(StatusCode::ACCEPTED, &tasks.finish())
}
