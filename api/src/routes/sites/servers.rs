//! Routes that test and take over the servers of a source, and fetch them back from a site.

use std::sync::Arc;

use api_types::compute::{PostSiteServers, PostSiteTakeover, SiteTasksStarted, TakeoverChange};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use ipnet::IpNet;
use log_format::event::{AddressList, Privilege, RecoveryPoint, SourceState, TaskKind, Text};
use log_format::ids::ServerId;
use projections::common::{RefusalText, Refused, quoted};
use projections::inventory::Task;
use projections::model::{CommandBody, Compute, ComputeCommand, RemoteCommand};
use projections::protection::{Expiry, ListItem, MAX_BATCH};

use super::{find_site, site_error};
use crate::app::App;
use crate::dto::compute::{ComputeView, takeover_change};
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::{find_by_prefix, find_host};
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};
use crate::routes::servers::each_server::{ServerAction, TaskPerServer};
use crate::write::IdempotentWrite;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::DRILL_SITE, drill),
    bind!(routes::TAKE_OVER_SITE, take_over),
    bind!(routes::FAIL_BACK_SITE, fail_back),
];

/// How long the allowlist of a source applies here after a takeover: 30 days.
const ALLOWED_SECONDS: u64 = 30 * 86_400;

/// The servers that a request names, each with its name.
struct SelectedServers {
    servers: Vec<(String, ServerId)>,
    /// Whether exactly one server was named. If so, its refusal fails the whole request.
    is_single: bool,
}

/// Chooses among the servers in `known`. Of several with one name, the last one is meant. `reason`
/// says what is wrong with any other name.
fn select_servers(
    form: &PostSiteServers,
    known: Vec<(String, ServerId)>,
    reason: &RefusalText,
) -> Result<SelectedServers, ApiError> {
    // Exactly one of the two must be given: `all`, or a list of servers.
    if form.all != form.servers.is_empty() {
        return Err(ApiError::invalid_field(
            "vps",
            "name the servers, or choose all of them",
        ));
    }
    let find = |name_or_id: &String| {
        let found = known
            .iter()
            .rfind(|(name, id)| name == name_or_id || ServerId::parse(name_or_id) == Some(*id));
        let explain = |reason: &str| format!("{} {reason}", quoted(name_or_id));
        let missing = || Refused::conflict("not_at_site", reason.clone().map_text(explain));
        found.cloned().ok_or_else(missing)
    };
    let names = Vec::from_iter(known.iter().map(|(name, _)| name.clone()));
    let named = if form.all { &names } else { &form.servers };
    let mut servers: Vec<_> = named.iter().map(find).collect::<Result<_, _>>()?;
    servers.sort();
    servers.dedup();
    Ok(SelectedServers {
        servers,
        is_single: form.servers.len() == 1,
    })
}

/// Chooses among the servers of which this cluster keeps recovery points for a source.
fn select_servers_of_source(
    form: &PostSiteServers,
    call: &Call,
    verb: &str,
) -> Result<SelectedServers, ApiError> {
    let site = call.path_value("site");
    let views = call.app.ports.reads.views();
    if find_site(&views, call.rights()?, site)?
        .site
        .policy()
        .is_none()
    {
        let detail =
            format!("{site} keeps the replicas of this cluster; run `palisade site {verb}` there");
        return Err(Refused::conflict("wrong_side", detail).into());
    }
    // A server that was deleted and made again at the source has its name twice.
    let mut newest =
        Vec::from_iter(ComputeView::new(&views, views.last_accepted_at()).newest_points_of(site));
    let is_deleted =
        |id| views.compute.sites().reason_to_leave_out(id) == Some(SourceState::Deleted);
    newest.sort_by_key(|point| (!is_deleted(point.server), point.taken_at));
    let known = newest.into_iter().map(|point| {
        (
            views.compute.failover().spec_at_source(point).name,
            point.server,
        )
    });
    select_servers(
        form,
        known.collect(),
        &RefusalText::advised(
            "has no recovery point here",
            format!("see `palisade site points {site}`"),
        ),
    )
}

async fn start_for_each(
    app: Arc<App>,
    write: IdempotentWrite,
    chosen: &SelectedServers,
    action_for: impl Fn(&Compute, ServerId) -> Result<ServerAction, ApiError>,
) -> Result<SiteTasksStarted, ApiError> {
    let mut tasks = TaskPerServer::begin(Arc::clone(&app), write).await;
    for (name, id) in &chosen.servers {
        let action = action_for(&app.ports.reads.views().compute, *id);
        if chosen.is_single {
            tasks.start(*id, name, action?).await?;
        } else {
            tasks.start_or_skip(*id, name, action).await?;
        }
    }
    Ok(SiteTasksStarted {
        started: tasks.finish(),
        ..SiteTasksStarted::default()
    })
}

/// Follows the server's open task that `is_same_work` selects, or else submits the command.
fn follow_or_submit(
    compute: &Compute,
    id: ServerId,
    is_same_work: fn(&Task) -> bool,
    command: RemoteCommand,
) -> ServerAction {
    let open = compute
        .inventory()
        .open_tasks()
        .find(|task| task.server() == Some(id) && is_same_work(task));
    open.map_or_else(
        || ServerAction::Submit(Box::new(ComputeCommand::Remote(command))),
        |task| ServerAction::Follow(task.id),
    )
}

async fn drill(
    mut call: Call,
    body: JsonBody<PostSiteServers>,
) -> Result<Reply<SiteTasksStarted>, ApiError> {
    let form: PostSiteServers = call.json(body).await?;
    if form.to.is_some() {
        return Err(ApiError::invalid_field(
            "to",
            "a restore test runs on the host that has the recovery point",
        ));
    }
    call.catch_up_with_log().await;
    let chosen = select_servers_of_source(&form, &call, "drill")?;
    let write = call.idempotent_write()?;
    let started = start_for_each(call.app.clone(), write, &chosen, |compute, id| {
        let newest = compute.sites().points_from_site(id).next_back();
        let newest = newest.ok_or_else(|| Refused::NotFound("recovery point", id.to_string()))?;
        Ok(ServerAction::Submit(Box::new(ComputeCommand::RestoreTest(
            newest.id,
        ))))
    });
    respond::json(StatusCode::ACCEPTED, &started.await?)
}

async fn take_over(
    mut call: Call,
    body: JsonBody<PostSiteTakeover>,
) -> Result<Reply<SiteTasksStarted>, ApiError> {
    let PostSiteTakeover {
        servers,
        all,
        source_is_off,
        point,
    } = call.json(body).await?;
    call.catch_up_with_log().await;
    call.rights()?.require(Privilege::ServerTakeoverForce)?;
    let chosen = select_servers_of_source(
        &PostSiteServers {
            servers,
            all,
            to: None,
        },
        &call,
        "takeover",
    )?;
    if !source_is_off {
        let advice = "confirm that the servers do not run at the source, or else each runs twice";
        return Err(ApiError::invalid_field("source_is_off", advice));
    }
    if point.is_some() && !chosen.is_single {
        return Err(ApiError::invalid_field(
            "point",
            "a recovery point belongs to one server; name that one",
        ));
    }
    let app = call.app.clone();
    let write = call.idempotent_write()?;
    let site = call.path_value("site").to_owned();
    let mut answer = start_for_each(Arc::clone(&app), write.clone(), &chosen, |compute, id| {
        if all
            && compute.inventory().server(id).is_none()
            && let Some(state) = compute.sites().reason_to_leave_out(id)
        {
            return Ok(ServerAction::LeftOut(format!(
                "it is {} at {site}; name it to start it all the same",
                state.name()
            )));
        }
        let ids = || compute.sites().points_from_site(id).map(|point| point.id);
        let point = point
            .as_ref()
            .map(|typed| find_by_prefix("recovery point", ids(), typed))
            .transpose()?;
        let is_takeover = |task: &Task| matches!(task.work, TaskKind::Restore { .. });
        Ok(follow_or_submit(
            compute,
            id,
            is_takeover,
            RemoteCommand::TakeOver { server: id, point },
        ))
    })
    .await?;
    if !answer.started.tasks.is_empty() {
        answer.changes = takeover_changes(&app.ports.reads.views().compute, &chosen);
        (answer.allowed, answer.allowlist_problem) =
            copy_source_allowlist(&app, &write, &site).await;
    }
    respond::json(StatusCode::ACCEPTED, &answer)
}

fn takeover_changes(compute: &Compute, chosen: &SelectedServers) -> Vec<TakeoverChange> {
    let change = |id: ServerId| {
        let restored = compute
            .inventory()
            .tasks()
            .filter(|task| task.server() == Some(id))
            .filter_map(|task| {
                if let TaskKind::Restore { point, .. } = task.work {
                    Some((task.started_at, point))
                } else {
                    None
                }
            });
        let (_, from) = restored.max()?;
        let point: &RecoveryPoint = compute
            .sites()
            .points_from_site(id)
            .find(|point| point.id == from)?;
        takeover_change(
            &compute.failover().spec_at_source(point),
            compute.inventory().server(id)?,
        )
    };
    chosen
        .servers
        .iter()
        .filter_map(|(_, id)| change(*id))
        .collect()
}

/// Copies a source's allowlist into this cluster's, since this cluster's blocks apply to the
/// source's servers from now on. Returns the number of new entries, and the last refusal. An
/// existing entry keeps its expiry.
async fn copy_source_allowlist(
    app: &App,
    write: &IdempotentWrite,
    site: &str,
) -> (usize, Option<String>) {
    let new: Vec<IpNet> = {
        let now = app.ports.reads.now();
        let views = app.ports.reads.views();
        let source_allowlist = views
            .compute
            .sites()
            .site(site)
            .into_iter()
            .flat_map(|state| &state.allowlist)
            .copied();
        source_allowlist
            .filter(|network| {
                views
                    .denylist
                    .list_entry(AddressList::Allow, *network, now)
                    .is_none()
            })
            .collect()
    };
    let note = Text::new(format!("allowed at {site}, whose servers were taken over").as_bytes());
    let item = |network: &IpNet| ListItem {
        network: *network,
        expiry: Expiry::After(ALLOWED_SECONDS),
        note: note.clone(),
    };
    let mut pending_batches = Vec::from_iter(new.chunks(MAX_BATCH));
    let mut allowed = 0;
    let mut problem = None;
    while let Some(networks) = pending_batches.pop() {
        let items = networks.iter().map(item).collect();
        let part = write.part_named(format!("{networks:?}").as_bytes());
        match part
            .submit(
                &app.ports,
                CommandBody::ListNetworks {
                    list: AddressList::Allow,
                    items,
                },
            )
            .await
        {
            Ok(_) => allowed += networks.len(),
            Err(error)
                if ![StatusCode::CONFLICT, StatusCode::UNPROCESSABLE_ENTITY]
                    .contains(&error.status()) =>
            {
                return (allowed, Some(error.detail().to_owned()));
            }
            // One refused entry must not keep the others out.
            Err(_) if networks.len() > 1 => pending_batches.extend(networks.chunks(1)),
            Err(error) => problem = Some(error.detail().to_owned()),
        }
    }
    (allowed, problem)
}

async fn fail_back(
    mut call: Call,
    body: JsonBody<PostSiteServers>,
) -> Result<Reply<SiteTasksStarted>, ApiError> {
    let form: PostSiteServers = call.json(body).await?;
    call.catch_up_with_log().await;
    let to = form
        .to
        .as_ref()
        .map(|typed| find_host(&call.app, "to", typed))
        .transpose()?;
    let app = call.app.clone();
    let write = call.idempotent_write()?;
    let site = call.path_value("site").to_owned();
    if find_site(&app.ports.reads.views(), call.rights()?, &site)?
        .site
        .policy()
        .is_some()
    {
        let detail =
            format!("a source fetches its servers back; run `palisade site failback` at {site}");
        return Err(Refused::conflict("wrong_side", detail).into());
    }
    // This cluster may have come back a moment ago, and not know of the takeover yet.
    app.ports
        .engines
        .refresh_site(site.clone())
        .await
        .map_err(site_error)?;
    call.catch_up_with_log().await;
    let chosen = {
        let compute = &app.ports.reads.views().compute;
        let is_taken_over = |id| {
            compute
                .sites()
                .taken_over_by(id)
                .is_some_and(|away| away.site == site)
        };
        let known = compute
            .inventory()
            .servers()
            .filter(|server| is_taken_over(server.id))
            .map(|server| (server.profile.name.clone(), server.id));
        select_servers(
            &form,
            known.collect(),
            &RefusalText::advised(
                format!("is no server that {site} has taken over"),
                "see `palisade site list`",
            ),
        )?
    };
    let started = start_for_each(app, write, &chosen, |compute, id| {
        let command = to.map_or(RemoteCommand::FailBack(id), |to| {
            RemoteCommand::FailBackTo {
                server: id,
                host: to,
            }
        });
        // A failback whose host has stopped answering is replaced by a new one.
        let is_stuck = compute.inventory().open_tasks().any(|task| {
            task.server() == Some(id)
                && task.is_replacing_volume()
                && compute.inventory().is_away(task.at.host)
        });
        Ok(follow_or_submit(
            compute,
            id,
            if is_stuck {
                |_| false
            } else {
                Task::is_failback
            },
            command,
        ))
    });
    respond::json(StatusCode::ACCEPTED, &started.await?)
}
