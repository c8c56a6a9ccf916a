//! Routes for replication and backup jobs, their runs, and measuring the rate between two hosts.

use std::collections::{BTreeMap, BTreeSet};

use api_types::List;
use api_types::access::{ProblemCode, Written};
use api_types::cluster::HostName;
use api_types::compute::{
    LinkMeasured, PatchSchedule, PostLinkMeasure, PostSchedule, Run, RunOfJob, RunStarted,
    RunWithTasks, RunsStarted,
};
use api_types::routes::{self, JsonBody, PageQuery, ScheduleListQuery, UrlQuery};
use futures_util::future::join_all;
use http::StatusCode;
use log_format::event::{Destination, FailoverMode, FailoverPolicy, Rate, Schedule, Selection};
use log_format::ids::{HostId, ServerId};
use projections::common::quoted;
use projections::common::{Calendar, RefusalText, Refused, short_name};
use projections::copies::{
    DEFAULT_POINTS_KEPT, MIN_CYCLE_WITH_START_TIME, ScheduleDefinition, ScheduleState, link_mbps,
};
use projections::inventory::Task;
use projections::model::{CommandBody, ComputeCommand, ReadModels};
use serde::Serialize;

use crate::app::App;
use crate::dto::compute::{ComputeView, transfer_rate};
use crate::dto::page::{self, NameSearch};
use crate::error::{ApiError, Code};
use crate::routes::call::Call;
use crate::routes::compute::{
    fetch_task_progress, find_by_prefix, find_host, find_server, is_automatic_host, paginate,
    parse_choice, requested_page,
};
use crate::routes::read_context::ReadContext;
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};
use crate::routes::sites::{find_site, site_error};
use crate::visibility::Viewer;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_SCHEDULES, list_schedules),
    bind!(routes::ADD_SCHEDULE, add_schedule),
    bind!(routes::SHOW_SCHEDULE, show_schedule),
    bind!(routes::CHANGE_SCHEDULE, change_schedule),
    bind!(routes::REMOVE_SCHEDULE, remove_schedule),
    bind!(routes::LIST_RUNS, list_runs),
    bind!(routes::RUN_SCHEDULE, run_now),
    bind!(routes::SHOW_RUN, show_run),
    bind!(routes::REPLICATE_SERVER, |call| copy_server(
        call,
        ComputeCommand::Replicate
    )),
    bind!(routes::BACK_UP_SERVER, |call| copy_server(
        call,
        ComputeCommand::BackUp
    )),
    bind!(routes::MEASURE_LINK, measure_link),
];

/// The most servers whose size is fetched for an estimate. The rest are assumed to be average.
const MAX_SERVERS_SAMPLED_FOR_SIZE: usize = 32;

fn find_schedule<'a>(views: &'a ReadModels, call: &Call) -> Result<&'a ScheduleState, ApiError> {
    let name = call.path_value("schedule");
    Ok(views
        .compute
        .copies()
        .plan(name)
        .ok_or_else(|| Refused::NotFound("job", name.to_owned()))?)
}

/// Fetches the progress of all running copies, then responds with the JSON that `read` builds.
async fn respond_with_progress<T: Serialize>(
    mut call: Call,
    read: impl FnOnce(ComputeView<'_>, &Call) -> Result<T, ApiError>,
) -> Result<Reply<T>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let app = call.app.clone();
    let progress = context
        .fetch_unless_past(fetch_task_progress(&app, |task| task.run().is_some()))
        .await;
    let now = context.now();
    context.json(&context.view(|views| {
        read(
            ComputeView {
                progress: &progress,
                ..ComputeView::new(views, now)
            },
            &call,
        )
    })?)
}

async fn list_schedules(
    call: Call,
    query: UrlQuery<ScheduleListQuery>,
) -> Result<Reply<List<api_types::compute::Schedule>>, ApiError> {
    respond_with_progress(call, |compute_view, call| {
        let rights = call.rights()?;
        let ScheduleListQuery { q, kind, page, per } = call.query(query)?;
        let search = NameSearch::new(&q);
        let kind = page::parse_word("kind", kind.as_deref(), &["replication", "backup"])?;
        let servers = compute_view
            .compute
            .inventory()
            .servers()
            .filter(|server| rights.has_access_to(&server.profile.customer));
        let found = servers.filter(|server| {
            search.matches(&server.profile.name)
                || compute_view.customer_matches(&search, &server.profile.customer)
        });
        let jobs_of_found_servers = BTreeSet::from_iter(
            found
                .flat_map(|server| compute_view.compute.copies().plans_of(server))
                .map(|plan| &plan.schedule.name),
        );
        let plans = compute_view.compute.copies().plans().filter(|plan| {
            kind.is_none_or(|kind| plan.is_replication() == (kind == "replication"))
                && (search.matches(&plan.schedule.name)
                    || jobs_of_found_servers.contains(&plan.schedule.name))
        });
        Ok(paginate(
            &call.pages,
            compute_view,
            Vec::from_iter(plans),
            page::parse_or_all(page, per)?,
            |plan| plan.schedule.name.clone(),
        )
        .map(|plan| compute_view.schedule(plan, rights)))
    })
    .await
}

async fn show_schedule(call: Call) -> Result<Reply<api_types::compute::Schedule>, ApiError> {
    respond_with_progress(call, |compute_view, call| {
        Ok(compute_view.schedule(find_schedule(compute_view.views, call)?, call.rights()?))
    })
    .await
}

async fn list_runs(call: Call, query: UrlQuery<PageQuery>) -> Result<Reply<List<Run>>, ApiError> {
    respond_with_progress(call, |compute_view, call| {
        let runs = Vec::from_iter(find_schedule(compute_view.views, call)?.runs.iter().rev());
        Ok(paginate(
            &call.pages,
            compute_view,
            runs,
            requested_page(call, query)?,
            |run| run.id,
        )
        .map(|run| compute_view.run(run)))
    })
    .await
}

async fn show_run(call: Call) -> Result<Reply<RunWithTasks>, ApiError> {
    respond_with_progress(call, |compute_view, call| {
        let runs = &find_schedule(compute_view.views, call)?.runs;
        let rights = call.rights()?;
        let id = find_by_prefix("run", runs.iter().map(|run| run.id), call.path_value("run"))?;
        let run = runs
            .iter()
            .find(|run| run.id == id)
            .ok_or_else(|| Refused::NotFound("run", id.to_string()))?;
        let is_own = |task: &&Task| {
            Viewer {
                rights,
                views: compute_view.views,
            }
            .sees_task(task)
        };
        let tasks = run
            .tasks
            .iter()
            .filter_map(|task| compute_view.compute.inventory().task(*task))
            .filter(is_own);
        Ok(RunWithTasks {
            run: compute_view.run(run),
            tasks: tasks.map(|task| compute_view.task(task)).collect(),
        })
    })
    .await
}

/// The job's new failover settings; `None` if they stay as they are.
fn changed_failover(
    form: &PostSchedule,
    to: &Destination,
    before: FailoverPolicy,
) -> Result<Option<FailoverPolicy>, ApiError> {
    let given = [
        ("failover", form.failover.is_some()),
        ("max_age_seconds", form.max_age_seconds.flatten().is_some()),
    ];
    let refusal = match to {
        Destination::Host(..) | Destination::AnyHost(_) => None,
        Destination::Dataset(_) => Some("a backup job takes no server over; leave it out"),
        Destination::Site(..) => {
            Some("a site takes over only by `palisade site takeover`; leave it out")
        }
    };
    if let Some((advice, (field, _))) = refusal.zip(given.iter().find(|(_, is_given)| *is_given)) {
        return Err(ApiError::invalid_field(field, advice));
    }
    let parse = |typed| parse_choice("failover", typed, &FailoverMode::ALL, FailoverMode::name);
    let policy = FailoverPolicy {
        mode: form
            .failover
            .as_ref()
            .map(|mode| mode.as_str())
            .map(parse)
            .transpose()?
            .unwrap_or(before.mode),
        max_age_seconds: form.max_age_seconds.unwrap_or(before.max_age_seconds),
    };
    Ok((policy != before).then_some(policy))
}

fn changed_schedule(
    form: PostSchedule,
    call: &Call,
    mut schedule: Schedule,
) -> Result<Schedule, ApiError> {
    schedule.selection =
        parse_server_selection(call, form.servers, form.customer)?.unwrap_or(schedule.selection);
    schedule.is_enabled = form.enabled.unwrap_or(schedule.is_enabled);
    schedule.cycle_minutes = form.every_minutes.unwrap_or(schedule.cycle_minutes);
    schedule.time_zone = form.time_zone.unwrap_or(schedule.time_zone);
    schedule.limit_mbps = form
        .limit_mbps
        .map_or(schedule.limit_mbps, |limit| (limit > 0).then_some(limit));
    match (&mut schedule.destination, form.keep) {
        (
            Destination::Host(_, keep) | Destination::AnyHost(keep) | Destination::Site(_, keep),
            Some(new),
        ) => *keep = new,
        (Destination::Dataset(_), Some(_)) => {
            return Err(ApiError::invalid_field(
                "keep",
                "the dataset says which backups stay",
            ));
        }
        (_, None) => {}
    }
    if let Some(start_time) = form.at {
        if schedule.cycle_minutes < MIN_CYCLE_WITH_START_TIME {
            let reason = "a start time needs an interval of two hours or more";
            return Err(ApiError::invalid_field("at", reason).with(|problem| {
                problem.rejection = Some(ProblemCode::InitialReplicationNotAllowed)
            }));
        }
        let advice = || {
            ApiError::invalid_field(
                "at",
                format!("{} is not a time of day such as 23:15", quoted(&start_time)),
            )
        };
        let (hour, minute) = start_time
            .trim()
            .split_once(':')
            .filter(|(_, minute)| minute.len() == 2)
            .ok_or_else(advice)?;
        let parse_below = |text: &str, limit: u16| {
            text.parse::<u16>()
                .ok()
                .filter(|number| *number < limit)
                .ok_or_else(advice)
        };
        schedule.start_minute = parse_below(hour, 24)? * 60 + parse_below(minute, 60)?;
    }
    Ok(schedule)
}

/// Parses which servers a job copies. An empty `vps` list means all servers.
fn parse_server_selection(
    call: &Call,
    servers: Option<Vec<String>>,
    customer: Option<String>,
) -> Result<Option<Selection>, ApiError> {
    let views = call.app.ports.reads.views();
    let rights = call.rights()?;
    let find = |name: &String| {
        let advice = RefusalText::advised(
            format!("{} is no virtual server", quoted(name)),
            "`palisade server list` shows them",
        );
        find_server(&views, rights, name).map_err(|_| ApiError::invalid_field("vps", advice))
    };
    Ok(match (servers.as_deref(), customer) {
        (None, None) => None,
        (Some([]), None) => Some(Selection::All),
        (None | Some([]), Some(customer)) => Some(Selection::Customer(short_name(&customer))),
        (Some(names), None) => Some(Selection::Listed(
            names.iter().map(find).collect::<Result<_, _>>()?,
        )),
        (Some(_), Some(_)) => {
            return Err(ApiError::invalid_field(
                "partition",
                "give servers or a customer, not both",
            ));
        }
    })
}

fn host_destination(app: &App, host_name: &str, keep: u16) -> Result<Destination, ApiError> {
    Ok(if is_automatic_host(app, host_name) {
        Destination::AnyHost(keep)
    } else {
        Destination::Host(find_host(app, "to", host_name)?, keep)
    })
}

async fn add_schedule(
    mut call: Call,
    body: JsonBody<PostSchedule>,
) -> Result<Reply<Written>, ApiError> {
    let mut form: PostSchedule = call.json(body).await?;
    call.catch_up_with_log().await;
    let destination = match (form.to.take(), form.to_site.take(), form.dataset.take()) {
        (Some(host), None, None) => host_destination(&call.app, &host, DEFAULT_POINTS_KEPT)?,
        (None, Some(site), None) => Destination::Site(site, DEFAULT_POINTS_KEPT),
        (None, None, Some(dataset)) => Destination::Dataset(dataset),
        _ => {
            return Err(ApiError::invalid_field(
                "to",
                "give a host or a site to replicate to, or a dataset for backups",
            ));
        }
    };
    let missing = |field, example| {
        ApiError::invalid_field(field, format!("it is missing; give one such as {example}"))
    };
    let default_zone = Calendar::of(&call.app.ports.reads.views().mail.notifications);
    let zone = form
        .time_zone
        .as_deref()
        .and_then(Calendar::named)
        .unwrap_or(default_zone);
    let schedule = Schedule {
        name: form.name.take().ok_or_else(|| missing("name", "offsite"))?,
        destination,
        selection: Selection::All,
        is_enabled: true,
        cycle_minutes: form
            .every_minutes
            .ok_or_else(|| missing("every_minutes", "240"))?,
        // A job without a start time counts from now, so that such jobs do not all run at once.
        start_minute: zone.minute_at(call.app.ports.reads.now()),
        time_zone: zone.name().to_owned(),
        limit_mbps: None,
    };
    let awaits_start_time = form.at.is_some();
    let failover = changed_failover(&form, &schedule.destination, FailoverPolicy::default())?;
    let schedule = changed_schedule(form, &call, schedule)?;
    let command = ComputeCommand::DefineSchedule(ScheduleDefinition {
        schedule,
        is_new: true,
        awaits_start_time,
        failover,
    });
    call.submit_compute(StatusCode::CREATED, command).await
}

fn fixed_field_error(field: &str) -> ApiError {
    ApiError::invalid_field(
        field,
        "a job keeps its name, its site and its kind of target; add another job",
    )
}

async fn change_schedule(
    mut call: Call,
    body: JsonBody<PatchSchedule>,
) -> Result<Reply<Written>, ApiError> {
    let PatchSchedule(form) = call.json(body).await?;
    let (mut before, policy) = find_schedule(&call.app.ports.reads.views(), &call)
        .map(|plan| (plan.schedule.clone(), plan.failover))?;
    let failover = changed_failover(&form, &before.destination, policy)?;
    match (&mut before.destination, &form.to, &form.dataset) {
        (_, None, None) => {}
        (Destination::Host(_, keep) | Destination::AnyHost(keep), Some(typed), None) => {
            before.destination = host_destination(&call.app, typed, *keep)?;
        }
        (Destination::Dataset(name), None, Some(typed)) => name.clone_from(typed),
        (_, to, _) => {
            return Err(fixed_field_error(if to.is_some() {
                "to"
            } else {
                "dataset"
            }));
        }
    }
    if let Some((field, _)) = [("name", &form.name), ("to_site", &form.to_site)]
        .iter()
        .find(|(_, given)| given.is_some())
    {
        return Err(fixed_field_error(field));
    }
    // The console sends the start time with every change. An unchanged time must not postpone the
    // next run.
    let old_start = before.start_minute;
    let schedule = changed_schedule(form, &call, before)?;
    let awaits_start_time = schedule.start_minute != old_start;
    let command = ComputeCommand::DefineSchedule(ScheduleDefinition {
        schedule,
        is_new: false,
        awaits_start_time,
        failover,
    });
    call.submit_compute(StatusCode::OK, command).await
}

async fn remove_schedule(call: Call) -> Result<Reply<Written>, ApiError> {
    let name = call.path_value("schedule").to_owned();
    call.submit_compute(StatusCode::OK, ComputeCommand::RemoveSchedule(name))
        .await
}

async fn run_now(call: Call) -> Result<Reply<RunStarted>, ApiError> {
    let write = call.idempotent_write()?;
    let ports = call.app.ports.clone();
    let name = call.path_value("schedule").to_owned();
    let index = write
        .submit(
            &ports,
            CommandBody::compute(ComputeCommand::Run(name.clone())),
        )
        .await?;
    let views = ports.reads.views();
    let run = views
        .compute
        .copies()
        .plan(&name)
        .and_then(|plan| plan.runs.iter().rfind(|run| run.command == write.id));
    respond::json(
        StatusCode::ACCEPTED,
        &RunStarted {
            log_index: index.get(),
            run: run.map(|run| run.id.to_string()),
        },
    )
}

async fn copy_server(
    mut call: Call,
    command: fn(ServerId) -> ComputeCommand,
) -> Result<Reply<RunsStarted>, ApiError> {
    let server = call.server().await?;
    let write = call.idempotent_write()?;
    let ports = call.app.ports.clone();
    let index = write
        .submit(&ports, CommandBody::compute(command(server)))
        .await?;
    let run_of = |plan: &ScheduleState| {
        let run = plan.runs.iter().rfind(|run| run.command == write.id)?;
        Some(RunOfJob {
            job: plan.schedule.name.clone(),
            run: run.id.to_string(),
        })
    };
    let runs = ports
        .reads
        .views()
        .compute
        .copies()
        .plans()
        .filter_map(run_of)
        .collect();
    respond::json(
        StatusCode::ACCEPTED,
        &RunsStarted {
            log_index: index.get(),
            runs,
        },
    )
}

/// Measures the transfer rate from the host that has most of the selected servers to the target,
/// and estimates the size and duration of their first full copy. The link to a site is measured
/// from the host that handles the request.
async fn measure_link(
    mut call: Call,
    body: JsonBody<PostLinkMeasure>,
) -> Result<Reply<LinkMeasured>, ApiError> {
    let PostLinkMeasure {
        to,
        to_site,
        servers,
        customer,
    } = call.json(body).await?;
    call.revalidate_caller().await?;
    let app = call.app.clone();
    let selection = parse_server_selection(&call, servers, customer)?.unwrap_or(Selection::All);
    let to = to.map(|typed| find_host(&app, "to", &typed)).transpose()?;
    let servers: Vec<(HostId, ServerId)> = {
        let views = app.ports.reads.views();
        let selected =
            views.compute.inventory().servers().filter(|server| {
                Some(server.place.host) != to && server.is_selected_by(&selection)
            });
        selected
            .map(|server| (server.place.host, server.id))
            .collect()
    };
    let (from, measured) = match (to, &to_site) {
        (Some(to), None) => measure_to_host(&app, &servers, to).await?,
        (None, Some(site)) => {
            if find_site(&app.ports.reads.views(), call.rights()?, site)?
                .site
                .policy()
                .is_some()
            {
                let advice = format!(
                    "{} sends its replicas here and keeps none; measure there",
                    quoted(site)
                );
                return Err(ApiError::invalid_field("to_site", advice));
            }
            (
                app.ports.reads.cluster().this_host,
                app.ports
                    .engines
                    .measure_site(site.clone())
                    .await
                    .map_err(site_error)?,
            )
        }
        _ => return Err(ApiError::invalid_field("to", "give a host or a site")),
    };
    let sizes = join_all(
        servers
            .iter()
            .take(MAX_SERVERS_SAMPLED_FOR_SIZE)
            .map(|(host, server)| app.ports.engines.usage(*host, *server)),
    )
    .await;
    let sizes: Vec<u64> = sizes
        .into_iter()
        .filter_map(|usage| usage?.referenced_bytes)
        .collect();
    let average = sizes
        .iter()
        .fold(0_u64, |sum, size| sum.saturating_add(*size))
        .checked_div(sizes.len() as u64);
    let bytes = average.map(|average| average.saturating_mul(servers.len() as u64));
    let seconds = bytes
        .map(|bytes| (bytes as f64 * 8.0 / 1e6 / link_mbps(&measured).max(0.001)).ceil() as u64);
    let views = app.ports.reads.views();
    let compute_view = ComputeView::new(&views, views.last_accepted_at());
    let site = || HostName {
        id: String::new(),
        name: to_site.clone().unwrap_or_default(),
    };
    let answer = LinkMeasured {
        from: compute_view.host(from),
        to: to.map_or_else(site, |host| compute_view.host(host)),
        to_site,
        rate: transfer_rate(measured),
        first_copy_bytes: bytes,
        first_copy_seconds: seconds,
    };
    respond::json(StatusCode::OK, &answer)
}

/// Measures from the host that has most of these servers, and returns that host too.
async fn measure_to_host(
    app: &App,
    servers: &[(HostId, ServerId)],
    to: HostId,
) -> Result<(HostId, Rate), ApiError> {
    let mut counts = BTreeMap::<HostId, usize>::new();
    for (host, _) in servers.iter() {
        *counts.entry(*host).or_default() += 1;
    }
    let from = counts
        .into_iter()
        .max_by_key(|(_, count)| *count)
        .map_or(app.ports.reads.cluster().this_host, |(host, _)| host);
    if from == to {
        return Err(ApiError::invalid_field(
            "to",
            "no other host has one of these servers, so there is no link to measure",
        ));
    }
    let measured = app.ports.engines.measure(from, to).await;
    let unmeasured = |why| {
        let text = format!("the link cannot be measured: {why}");
        ApiError::new(Code::Refused, RefusalText::from_plain_text(text))
    };
    Ok((from, measured.map_err(unmeasured)?))
}
