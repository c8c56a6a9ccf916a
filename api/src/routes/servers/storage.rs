//! Routes that list the hosts' capabilities, pools and server templates, and make, grow,
//! repair and remove a pool.

use api_types::compute::{
    HostStorage, PatchPool, PostPool, PostPoolReplace, PostPoolScrub, StartedTask, TemplateList,
};
use api_types::routes::{self, JsonBody, PoolQuery, UrlQuery};
use engine_protocol::read_ceph_files;
use futures_util::future::join_all;
use log_format::event::{PoolChange, PoolRef, PoolSite, StoreKind};
use log_format::ids::HostId;
use projections::model::ComputeCommand;

use crate::dto::compute::{ComputeView, hosts_for_servers};
use crate::dto::page::List;
use crate::error::ApiError;
use crate::ports::CEPH_KEY;
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::compute::{named_or_local_host, parse_choice};
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_STORAGE, list_storage),
    bind!(routes::MAKE_POOL, make_pool),
    bind!(routes::GROW_POOL, grow_pool),
    bind!(routes::REMOVE_POOL, remove_pool),
    bind!(routes::SCRUB_POOL, scrub_pool),
    bind!(routes::REPLACE_POOL_DISK, replace_disk),
    bind!(routes::LIST_TEMPLATES, list_templates),
];

async fn list_storage(mut call: Call) -> Result<Reply<List<HostStorage>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let now = context.now();
    let app = call.app.clone();
    let queried: Vec<HostId> = context.view(|views| {
        let is_answering = |host: &HostId| {
            ComputeView::new(views, now).is_active(*host)
                && views.compute.inventory().capabilities_of(*host).is_ok()
        };
        hosts_for_servers(views).filter(is_answering).collect()
    });
    let spaces = context
        .fetch_unless_past(async {
            join_all(queried.iter().map(|host| app.ports.engines.space(*host))).await
        })
        .await;
    context.json(&context.view(|views| {
        let space = |host| {
            queried
                .iter()
                .zip(&spaces)
                .find(|(queried, _)| **queried == host)
                .map(|(_, space)| space.as_slice())
        };
        let rows = hosts_for_servers(views).map(|host| {
            ComputeView::new(views, now).storage(host, space(host).unwrap_or_default())
        });
        List::whole(rows.collect(), views.applied(), now)
    }))
}

async fn make_pool(
    mut call: Call,
    body: JsonBody<PostPool>,
) -> Result<Reply<StartedTask>, ApiError> {
    let PostPool {
        host,
        name,
        kind,
        loop_bytes,
        path,
        ceph_config,
        ceph_keyring,
        ceph_user,
    } = call.json(body).await?;
    let has_ceph = ceph_config.is_some() || ceph_keyring.is_some() || ceph_user.is_some();
    if has_ceph {
        call.mark_body_secret()?;
    }
    let kind = kind.map_or(Ok(StoreKind::Btrfs), |typed| {
        parse_choice("kind", typed.as_str(), &StoreKind::ALL, StoreKind::name)
    })?;
    let site = match (loop_bytes, path) {
        (None, Some(pool))
            if kind == StoreKind::Rbd
                && let Some((config, keyring)) =
                    ceph_config.as_ref().zip(ceph_keyring.as_ref()) =>
        {
            let read = read_ceph_files(config, keyring, &pool, ceph_user.as_deref());
            let (pool, key) = read.map_err(|(member, why)| ApiError::invalid_field(member, why))?;
            let secrets = call.app.ports.secrets.clone();
            PoolSite::Ceph(Box::new((
                pool,
                secrets
                    .seal(key.0.into_bytes(), CEPH_KEY.to_owned())
                    .await?,
            )))
        }
        _ if has_ceph || kind == StoreKind::Rbd => {
            let advice = "a shared pool needs the kind rbd, Ceph's pool as its path, ceph.conf and a keyring";
            return Err(ApiError::invalid_field("kind", advice));
        }
        (None, None) => PoolSite::Default,
        (Some(bytes), None) => PoolSite::Loop(bytes),
        (None, Some(path)) => PoolSite::Existing(path),
        (Some(_), Some(_)) => {
            return Err(ApiError::invalid_field(
                "path",
                "give a size for a loop file or a path, not both",
            ));
        }
    };
    let app = call.app.clone();
    let host = named_or_local_host(&app, host.as_deref())?;
    app.ports.engines.refresh(host).await;
    call.submit_task(ComputeCommand::MakePool {
        host,
        name: name.unwrap_or_else(|| kind.name().to_owned()),
        kind,
        site,
    })
    .await
}

async fn grow_pool(
    mut call: Call,
    body: JsonBody<PatchPool>,
) -> Result<Reply<StartedTask>, ApiError> {
    let PatchPool { host, loop_bytes } = call.json(body).await?;
    change_pool(call, host, PoolChange::Grow(loop_bytes)).await
}

async fn scrub_pool(
    mut call: Call,
    body: JsonBody<PostPoolScrub>,
) -> Result<Reply<StartedTask>, ApiError> {
    let PostPoolScrub { host } = call.json(body).await?;
    change_pool(call, host, PoolChange::Scrub).await
}

async fn replace_disk(
    mut call: Call,
    body: JsonBody<PostPoolReplace>,
) -> Result<Reply<StartedTask>, ApiError> {
    let PostPoolReplace {
        host,
        old_disk,
        new_disk,
    } = call.json(body).await?;
    change_pool(
        call,
        host,
        PoolChange::Replace {
            old: old_disk,
            new: new_disk,
        },
    )
    .await
}

async fn remove_pool(
    call: Call,
    query: UrlQuery<PoolQuery>,
) -> Result<Reply<StartedTask>, ApiError> {
    let PoolQuery { host } = call.query(query)?;
    change_pool(call, host, PoolChange::Remove).await
}

async fn change_pool(
    call: Call,
    host: Option<String>,
    change: PoolChange,
) -> Result<Reply<StartedTask>, ApiError> {
    let host = named_or_local_host(&call.app, host.as_deref())?;
    let place = PoolRef {
        host,
        pool: call.path_value("name").to_owned(),
    };
    call.submit_task(ComputeCommand::ChangePool {
        pool: place,
        change,
    })
    .await
}

async fn list_templates(mut call: Call) -> Result<Reply<TemplateList>, ApiError> {
    let context = read_present(&mut call).await?;
    let now = context.now();
    let this_host = context.cluster().this_host;
    context.json(&context.view(|views| ComputeView::new(views, now).templates(this_host)))
}
