//! Routes that start a batch (the same work on many servers) and show its progress.

use std::collections::BTreeMap;

use api_types::access::Written;
use api_types::compute::{Batch, PostServerBatch, PostWhenIdle, UpdateOutput};
use api_types::routes::{self, JsonBody, PageQuery, UrlQuery};
use http::StatusCode;
use log_format::event::{BatchAction, BatchWork, Privilege, UpdateCommand};
use log_format::ids::{BatchId, ServerId};
use projections::access::SYSTEM;
use projections::common::{Page, RefusalText, Refused};
use projections::inventory::Task;
use projections::model::{CommandBody, ComputeCommand, ReadModels};
use projections::tasks::{
    BatchCommand, DEFAULT_AT_ONCE, DEFAULT_TIMEOUT_SECONDS, MAX_BATCH_SERVERS,
};

use super::idle::idle_deadline;
use crate::dto::compute::ComputeView;
use crate::dto::page::{self, List};
use crate::error::ApiError;
use crate::escape_for_display;
use crate::packages;
use crate::ports::{UPDATE_COMMAND, UPDATE_OUTPUT};
use crate::routes::App;
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::compute::{
    find_by_prefix, find_host, find_server, is_automatic_host, parse_choice,
    request_missing_bridge_reports, requested_page,
};
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};

// The two commands check for the privilege that the batch's action needs.
pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_BATCHES, list),
    bind!(routes::ORDER_BATCH, start_batch),
    bind!(routes::SHOW_BATCH, show),
    bind!(routes::SHOW_UPDATE_OUTPUT, show_output),
    bind!(routes::CANCEL_BATCH, cancel),
];

/// Enough for the ids of the largest batch, each on a line of its own.
const MAX_BODY_BYTES: usize = 64 * MAX_BATCH_SERVERS + MAX_COMMAND_BYTES;
/// The most bytes of the command of an update, as JSON.
const MAX_COMMAND_BYTES: usize = 16 << 10;

fn find_servers(call: &Call, name_or_id: &[String]) -> Result<Vec<ServerId>, ApiError> {
    if !(1..=MAX_BATCH_SERVERS).contains(&name_or_id.len()) {
        let advice = format!(
            "it has {} servers; name 1 to {MAX_BATCH_SERVERS}, as in [\"pbx1\", \"pbx2\"]",
            name_or_id.len()
        );
        return Err(ApiError::invalid_field("vps", advice));
    }
    let rights = call.rights()?;
    let views = call.app.ports.reads.views();
    let visible_servers = views
        .compute
        .inventory()
        .servers()
        .filter(|server| rights.has_access_to(&server.profile.customer));
    let ids_by_name =
        BTreeMap::from_iter(visible_servers.map(|server| (&server.profile.name, server.id)));
    name_or_id
        .iter()
        .map(|name_or_id| {
            ids_by_name
                .get(name_or_id)
                .copied()
                .map_or_else(|| find_server(&views, rights, name_or_id), Ok)
        })
        .collect()
}

async fn start_batch(
    mut call: Call,
    body: JsonBody<PostServerBatch>,
) -> Result<Reply<Batch>, ApiError> {
    call.request.body.set_max_bytes(MAX_BODY_BYTES);
    let mut form: PostServerBatch = call.json(body).await?;
    if !form.command.is_empty() {
        call.mark_body_secret()?;
    }
    call.catch_up_with_log().await;
    let action = parse_choice(
        "action",
        form.action.as_str(),
        &BatchAction::ALL,
        BatchAction::name,
    )?;
    let waits_by_default = matches!(action, BatchAction::Move | BatchAction::Restart);
    let when_idle =
        Some(form.when_idle.unwrap_or(waits_by_default) || action == BatchAction::Update);
    let to = form
        .to
        .take()
        .filter(|typed| !is_automatic_host(&call.app, typed));
    let work = BatchWork {
        action,
        to: to
            .map(|typed| find_host(&call.app, "to", &typed))
            .transpose()?,
        idle_seconds: idle_deadline(PostWhenIdle {
            when_idle,
            deadline_seconds: form.deadline_seconds,
        })?,
    };
    let servers = find_servers(&call, &form.servers)?;
    let write = call.idempotent_write()?;
    let app = call.app.clone();
    // A customer's rate limit is charged as for one request per server.
    if !call.rights()?.has_access_to(SYSTEM) {
        servers
            .iter()
            .skip(1)
            .try_for_each(|_| call.charge_audit_record())?;
    } else if work.action == BatchAction::Move {
        request_missing_bridge_reports(&app).await;
    }
    let may_enter = call.rights()?.has(Privilege::ServerEnter);
    let batch_command = match update_command(&app, work, may_enter, form).await? {
        Some(command) => BatchCommand::Update {
            command,
            idle_seconds: work.idle_seconds.unwrap_or(0),
            servers,
        },
        None => BatchCommand::Order { work, servers },
    };
    write
        .submit(
            &app.ports,
            CommandBody::compute(ComputeCommand::Batch(batch_command)),
        )
        .await?;
    let now = app.ports.reads.now();
    let views = app.ports.reads.views();
    let batch = views
        .compute
        .inventory()
        .batches()
        .rfind(|batch| batch.command == write.id);
    let batch =
        batch.ok_or_else(|| Refused::NotFound("batch of the request", write.id.to_string()))?;
    respond::json(
        StatusCode::ACCEPTED,
        &ComputeView::new(&views, now).batch(batch, &Default::default(), page::parse(None, None)?),
    )
}

/// The command of an update, sealed; `None` for another action.
async fn update_command(
    app: &App,
    work: BatchWork,
    may_enter: bool,
    PostServerBatch {
        command,
        packages: is_for_packages,
        at_once,
        timeout_seconds,
        ..
    }: PostServerBatch,
) -> Result<Option<UpdateCommand>, ApiError> {
    let is_update = work.action == BatchAction::Update;
    let given = [
        ("command", !command.is_empty()),
        ("packages", is_for_packages),
        ("at_once", at_once.is_some()),
        ("timeout_seconds", timeout_seconds.is_some()),
    ];
    if let Some((field, _)) = given
        .into_iter()
        .find(|(_, is_given)| *is_given && !is_update)
    {
        return Err(ApiError::invalid_field(
            field,
            "it is only for an update; leave it out",
        ));
    }
    if is_for_packages && !command.is_empty() {
        return Err(ApiError::invalid_field(
            "packages",
            "it takes the place of the command; leave one out",
        ));
    }
    let timeout_seconds = timeout_seconds.unwrap_or(DEFAULT_TIMEOUT_SECONDS);
    let program = if is_for_packages {
        Some(packages::PROGRAM.to_owned())
    } else {
        command.first().cloned()
    };
    let command = if is_for_packages {
        packages::command(timeout_seconds)
    } else {
        command
    };
    // The leader refuses an update without a command, with a host, or without the privilege.
    if !may_enter || work.to.is_some() {
        return Ok(None);
    }
    let Some(program) = program else {
        return Ok(None);
    };
    let json = serde_json::to_vec(&command).unwrap_or_default();
    if json.len() > MAX_COMMAND_BYTES || command.iter().any(|argument| argument.contains('\0')) {
        let advice = RefusalText::advised(
            "it may have 16 KiB of text",
            "copy a longer script in with `palisade server cp`",
        );
        return Err(ApiError::invalid_field("command", advice));
    }
    Ok(Some(UpdateCommand {
        program,
        words: app
            .ports
            .secrets
            .seal(json, UPDATE_COMMAND.to_owned())
            .await?,
        at_once: at_once.unwrap_or(DEFAULT_AT_ONCE),
        timeout_seconds,
    }))
}

async fn show_output(mut call: Call) -> Result<Reply<UpdateOutput>, ApiError> {
    let context = read_present(&mut call).await?;
    let rights = call.rights()?;
    let server_name = call.path_value("vps");
    let sealed = context.view(|views| {
        let server = find_server(views, rights, server_name)?;
        let compute = &views.compute;
        let task = compute
            .inventory()
            .batch(batch_from_path(&call, views)?)
            .and_then(|batch| compute.inventory().update_task_in(batch, server));
        let run = task
            .filter(|task| compute.tasks().snapshot_before(task).is_some())
            .and_then(Task::command_run);
        let run = run
            .ok_or_else(|| Refused::NotFound("output of the update of", server_name.to_owned()))?;
        Ok::<_, ApiError>(run.output.clone())
    })?;
    let bytes = match sealed {
        Some(sealed) => {
            call.app
                .ports
                .secrets
                .open(sealed, UPDATE_OUTPUT.to_owned())
                .await?
        }
        None => Vec::new(),
    };
    // A progress bar rewrites its line after each carriage return.
    let text = String::from_utf8_lossy(&bytes);
    let lines = text.lines().map(|line| {
        escape_for_display(
            &line
                .rsplit('\r')
                .find(|part| !part.is_empty())
                .unwrap_or_default()
                .replace('\t', "    "),
        )
    });
    respond::json(
        StatusCode::OK,
        &UpdateOutput {
            lines: lines.collect(),
        },
    )
}

async fn list(mut call: Call) -> Result<Reply<List<Batch>>, ApiError> {
    let context = read_present(&mut call).await?;
    let rights = call.rights()?;
    let now = context.now();
    context.json(&context.view(|views| {
        let visible = views
            .compute
            .inventory()
            .batches()
            .rev()
            .filter(|batch| batch.is_shown_to(rights));
        let rows = visible.map(|batch| {
            ComputeView::new(views, now).batch(
                batch,
                &Default::default(),
                Page { skip: 0, take: 0 },
            )
        });
        List::whole(rows.collect(), views.applied(), now)
    }))
}

fn batch_from_path(call: &Call, views: &ReadModels) -> Result<BatchId, ApiError> {
    let rights = call.rights()?;
    let visible = views
        .compute
        .inventory()
        .batches()
        .filter(|batch| batch.is_shown_to(rights));
    find_by_prefix(
        "batch",
        visible.map(|batch| batch.order.batch),
        call.path_value("id"),
    )
}

async fn show(mut call: Call, query: UrlQuery<PageQuery>) -> Result<Reply<Batch>, ApiError> {
    let context = read_present(&mut call).await?;
    let page = requested_page(&call, query)?;
    let now = context.now();
    context.json(&context.view(|views| {
        let id = batch_from_path(&call, views)?;
        let batch = views.compute.inventory().batch(id);
        let batch = batch.ok_or_else(|| Refused::NotFound("batch", id.to_string()))?;
        Ok::<_, ApiError>(ComputeView::new(views, now).batch(batch, &call.pages, page))
    })?)
}

async fn cancel(mut call: Call) -> Result<Reply<Written>, ApiError> {
    call.catch_up_with_log().await;
    let id = batch_from_path(&call, &call.app.ports.reads.views())?;
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::Batch(BatchCommand::Cancel(id)),
    )
    .await
}
