//! Routes for datasets and their backups, and for restoring, checking and removing recovery points.

use std::cmp::Reverse;

use api_types::access::Written;
use api_types::compute::{DatasetWritten, Point, PostDataset, PostRestore, StartedTask};
use api_types::routes::{self, BackupListQuery, JsonBody, RemoveDatasetQuery, UrlQuery};
use http::StatusCode;
use log_format::event::{Dataset, PoolRef, RecoveryPoint, Retention, SnapshotPurpose};
use log_format::ids::{HostId, RecoveryPointId, ServerId};
use projections::common::{RefusalText, normalise_name};
use projections::model::{CommandBody, ComputeCommand, RemoteCommand, Trusted};
use projections::servers::NewRestore;

use super::repositories::{self, NewRepository};
use crate::app::App;
use crate::dto::compute::ComputeView;
use crate::dto::page::{self, List};
use crate::error::{ApiError, Code};
use crate::routes::call::Call;
use crate::routes::compute::{find_point, named_or_local_host, paginate};
use crate::routes::read_context::ReadContext;
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};
use crate::routes::servers::archives::settings_not_kept_by_task;
use crate::routes::servers::server::parse_nic_request;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_DATASETS, list_datasets),
    bind!(routes::ADD_DATASET, add_dataset),
    bind!(routes::REMOVE_DATASET, remove_dataset),
    bind!(routes::LIST_BACKUPS, list_backups),
    bind!(routes::RESTORE_POINT, restore_point),
    bind!(routes::CHECK_POINT, check_point),
    bind!(routes::REMOVE_POINT, remove_point),
];

/// [`Retention::last`] after a request. If it names only one of `keep_recent` and `keep_last`, that
/// one replaces the other.
pub(super) fn parse_keep_last(
    before: Retention,
    recent: Option<bool>,
    last: Option<u16>,
) -> Result<u16, ApiError> {
    let too_many = |_| ApiError::invalid_field("keep_last", "use a number from 0 to 64");
    let last = last.map(u8::try_from).transpose().map_err(too_many)?;
    Ok(match (recent, last) {
        (None, None) => before.last,
        (Some(true), _) => Retention::encode_recent_and_newest(last.unwrap_or(0)),
        (None, Some(0)) if before.keeps_recent() => Retention::RECENT,
        (Some(false) | None, _) => last.map_or(before.newest_kept(), u16::from),
    })
}

fn parse_retention(form: &PostDataset) -> Result<Retention, ApiError> {
    let counts = [
        form.keep_last,
        form.keep_daily,
        form.keep_weekly,
        form.keep_monthly,
    ];
    let [_, daily, weekly, monthly] = counts.map(Option::unwrap_or_default);
    let requested = if counts == [None; 4] {
        Retention::BY_TIME
    } else {
        Retention {
            last: 0,
            daily,
            weekly,
            monthly,
        }
    };
    Ok(Retention {
        last: parse_keep_last(requested, form.keep_recent, form.keep_last)?,
        ..requested
    })
}

async fn list_datasets(
    mut call: Call,
) -> Result<Reply<List<api_types::compute::Dataset>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let now = context.now();
    let sees_all = call.rights()?.has_access_to_all();
    context.json(&context.view(|views| {
        let is_visible = |dataset: &&Dataset| {
            sees_all || views.compute.copies().repository(&dataset.name).is_none()
        };
        let items = views
            .compute
            .copies()
            .datasets()
            .filter(is_visible)
            .map(|dataset| ComputeView::new(views, now).dataset(dataset));
        List::whole(items.collect(), views.applied(), now)
    }))
}

/// The name of a host's first pool. It is empty if the host has none, which the rules then refuse.
pub(super) fn first_pool(app: &App, host: HostId) -> String {
    let views = app.ports.reads.views();
    views
        .compute
        .inventory()
        .host(host)
        .and_then(|known| Some(known.capabilities.pools.first()?.name.clone()))
        .unwrap_or_default()
}

async fn add_dataset(
    mut call: Call,
    body: JsonBody<PostDataset>,
) -> Result<Reply<DatasetWritten>, ApiError> {
    let form: PostDataset = call.json(body).await?;
    call.catch_up_with_log().await;
    let host = named_or_local_host(&call.app, form.host.as_deref())?;
    let retention = parse_retention(&form)?;
    let place = PoolRef {
        host,
        pool: form.pool.unwrap_or_else(|| first_pool(&call.app, host)),
    };
    let dataset = Dataset {
        name: form.name,
        place,
        retention,
        tests_each_backup: form.check,
    };
    let PostDataset {
        restic,
        password,
        variables,
        with_state,
        never_delete,
        ..
    } = form;
    if let Some(location) = restic {
        let variables = variables.unwrap_or_default();
        let new = NewRepository {
            location,
            password,
            variables,
            keeps_state: with_state,
            never_deletes: never_delete,
        };
        return repositories::add(call, dataset, new).await;
    }
    if password.is_some() || variables.is_some() || with_state == Some(true) || never_delete {
        return Err(ApiError::invalid_field(
            "restic",
            "a password, variables, the state and never_delete need a repository",
        ));
    }
    let index = call
        .submit(CommandBody::compute(ComputeCommand::AddDataset(dataset)))
        .await?;
    respond::json(
        StatusCode::CREATED,
        &DatasetWritten {
            log_index: index.get(),
            ..DatasetWritten::default()
        },
    )
}

async fn remove_dataset(
    call: Call,
    query: UrlQuery<RemoveDatasetQuery>,
) -> Result<Reply<Written>, ApiError> {
    let RemoveDatasetQuery { with_backups } = call.query(query)?;
    let name = call.path_value("dataset").to_owned();
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::RemoveDataset { name, with_backups },
    )
    .await
}

async fn list_backups(
    mut call: Call,
    query: UrlQuery<BackupListQuery>,
) -> Result<Reply<List<Point>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let BackupListQuery {
        dataset,
        server,
        page,
        per,
    } = call.query(query)?;
    let page = page::parse(page, per)?;
    let rights = call.rights()?;
    let now = context.now();
    context.json(&context.view(|views| {
        if let Some(name) = dataset.as_deref().filter(|name| views.compute.copies().dataset(name).is_none()) {
            let advice = RefusalText::advised(
                format!("there is no dataset {}", projections::common::quoted(name)),
                "`palisade backup dataset list` shows them",
            );
            return Err(ApiError::new(Code::NotFound, advice));
        }
        // A name refers to the existing server of that name. If there is none, it refers to deleted
        // servers of that name, since backups outlive their server.
        let existing_server = server.as_deref().and_then(|name_or_id| views.compute.inventory().server(crate::routes::compute::find_server(views, rights, name_or_id).ok()?));
        let is_of_server = |point: &RecoveryPoint, name_or_id: &String| match existing_server {
            Some(existing_server) => views.compute.copies().is_point_of_server(point, existing_server),
            None => views.compute.copies().is_of_deleted_server_named(point, name_or_id) || ServerId::parse(name_or_id) == Some(point.server),
        };
        let mut backups: Vec<_> = views.compute.inventory().points().filter(|point| rights.has_access_to(&point.profile.customer)).collect();
        backups.retain(|point| matches!(&point.purpose, SnapshotPurpose::Backup(name) if dataset.as_ref().is_none_or(|wanted| wanted == name)));
        backups.retain(|point| server.as_ref().is_none_or(|name_or_id| is_of_server(point, name_or_id)));
        backups.sort_by_cached_key(|point| Reverse((views.compute.copies().facts(point).map(|facts| facts.order), point.taken_at)));
        let compute_view = ComputeView::new(views, now);
        Ok(paginate(&call.pages, compute_view, backups, page, |point| (point.server, point.id, point.place.host, point.place.pool.clone())).map(|point| compute_view.point(point)))
    })?)
}

async fn point_from_path(call: &mut Call) -> Result<RecoveryPointId, ApiError> {
    call.catch_up_with_log().await;
    find_point(
        &call.app.ports.reads.views(),
        call.rights()?,
        call.path_value("point"),
    )
}

async fn restore_point(
    mut call: Call,
    body: JsonBody<PostRestore>,
) -> Result<Reply<StartedTask>, ApiError> {
    let point = point_from_path(&mut call).await?;
    let PostRestore {
        name,
        network,
        address,
        isolated,
        replace,
        with_trunks,
        keep_settings,
        customer,
    } = call.json(body).await?;
    if replace {
        if isolated
            || with_trunks
            || keep_settings
            || name.or(network).or(address).or(customer).is_some()
        {
            return Err(ApiError::invalid_field(
                "replace",
                "a replaced server keeps its name and its addresses",
            ));
        }
        return call.submit_task(ComputeCommand::Rollback(point)).await;
    }
    if isolated && (network.is_some() || address.is_some()) {
        return Err(ApiError::invalid_field(
            "isolated",
            "an isolated server has no network and no address",
        ));
    }
    let nic = parse_nic_request(network, address.as_deref(), None)?;
    let nic = (!isolated).then_some(nic);
    let app = call.app.clone();
    let customer = customer.as_deref().map(normalise_name);
    let original_spec = app
        .ports
        .reads
        .views()
        .compute
        .inventory()
        .points()
        .find(|candidate| candidate.id == point)
        .map(|candidate| candidate.profile.clone());
    let command = match (
        keep_settings,
        NewRestore {
            point,
            name,
            nic,
            with_trunks,
            customer,
        },
    ) {
        (true, new) => ComputeCommand::Remote(RemoteCommand::KeepSettings(Trusted::Restore(new))),
        (
            false,
            NewRestore {
                customer: None,
                name,
                nic,
                ..
            },
        ) => ComputeCommand::Restore {
            point,
            name,
            nic,
            with_trunks,
        },
        (false, new) => ComputeCommand::Remote(RemoteCommand::RestoreInto(new)),
    };
    let mut started = call.start_task(command).await?;
    started.dropped = original_spec
        .map(|original_spec| settings_not_kept_by_task(&app, &started, &original_spec, true))
        .unwrap_or_default();
    crate::routes::compute::accepted_response(&started, &started)
}

async fn check_point(mut call: Call) -> Result<Reply<StartedTask>, ApiError> {
    let point = point_from_path(&mut call).await?;
    call.submit_task(ComputeCommand::RestoreTest(point)).await
}

async fn remove_point(mut call: Call) -> Result<Reply<Written>, ApiError> {
    let point = point_from_path(&mut call).await?;
    call.submit_compute(StatusCode::OK, ComputeCommand::RemovePoint(point))
        .await
}
