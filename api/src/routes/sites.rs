//! Routes that pair this cluster with another one, and list what the two keep of each other. A site
//! concerns all customers, so other callers see none.
//!
//! Of two paired clusters, the *source* sends replicas of its servers, and the *site* keeps them.

pub(super) mod servers;

use api_types::access::Written;
use api_types::compute::{
    PatchSite, PostSite, PostSiteInvitation, PutSiteNetwork, SiteInvitation, SitePoints,
    SiteRemoval,
};
use api_types::routes::{self, JsonBody, PageQuery, RemoveSiteQuery, UrlQuery};
use http::StatusCode;
use log_format::event::{Privilege, Problem, Site};
use projections::access::Rights;
use projections::common::{Refused, normalise_name};
use projections::model::{CommandBody, ComputeCommand, ReadModels, RemoteCommand};
use projections::sites::{NewInvitation, SiteState, SourceChange};

use super::compute::{
    MAX_NAME_LENGTH, is_valid_name, named_or_local_host, requested_page, require_all_customers,
};
use super::servers::server_access::api_error;
use crate::dto::compute::ComputeView;
use crate::dto::page::List;
use crate::error::{ApiError, Code};
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};

pub(super) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_SITES, list_sites),
    bind!(routes::ADD_SITE, add_site),
    bind!(routes::INVITE_SOURCE, invite),
    bind!(routes::SHOW_SITE, show_site),
    bind!(routes::CHANGE_SOURCE, change_source),
    bind!(routes::REMOVE_SITE, remove_site),
    bind!(routes::LIST_SITE_POINTS, list_points),
    bind!(routes::MAP_SITE_NETWORK, map_network),
    bind!(routes::UNMAP_SITE_NETWORK, unmap_network),
];

pub(super) fn find_site<'a>(
    views: &'a ReadModels,
    rights: &Rights,
    name: &str,
) -> Result<&'a SiteState, ApiError> {
    let found = if rights.has_access_to_all() {
        views.compute.sites().site(name)
    } else {
        None
    };
    Ok(found.ok_or_else(|| Refused::NotFound("site", name.to_owned()))?)
}

/// The API's error for a site that has refused a request, or does not answer.
pub(super) fn site_error(problem: Problem) -> ApiError {
    match api_error(problem) {
        error if error.status() != StatusCode::BAD_GATEWAY => error,
        error => ApiError::new(Code::SiteUnreachable, error.text()),
    }
}

async fn list_sites(mut call: Call) -> Result<Reply<List<api_types::compute::Site>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let now = context.now();
    let sees_sites = call.rights()?.has_access_to_all();
    context.json(&context.view(|views| {
        let sites = if sees_sites {
            views
                .compute
                .sites()
                .all()
                .map(|site| ComputeView::new(views, now).site(site))
                .collect()
        } else {
            Vec::new()
        };
        List::whole(sites, views.applied(), now)
    }))
}

async fn show_site(mut call: Call) -> Result<Reply<api_types::compute::Site>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let now = context.now();
    let rights = call.rights()?;
    context.json(&context.view(|views| {
        find_site(views, rights, call.path_value("site"))
            .map(|site| ComputeView::new(views, now).site(site))
    })?)
}

async fn list_points(
    mut call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<SitePoints>, ApiError> {
    let context = read_present(&mut call).await?;
    let page = requested_page(&call, query)?;
    let now = context.now();
    let app = call.app.clone();
    let rights = call.rights()?.clone();
    let name = call.path_value("site").to_owned();
    let of_source = context.view(|views| {
        let policy = find_site(views, &rights, &name)?.site.policy();
        Ok::<_, ApiError>(
            policy.map(|policy| ComputeView::new(views, now).points_of_source(&name, policy)),
        )
    })?;
    let mut points = match of_source {
        Some(points) => points,
        None => {
            let inventory = app
                .ports
                .engines
                .inventory(name.clone())
                .await
                .map_err(site_error)?;
            context.view(|views| ComputeView::new(views, now).points_at_target(&name, inventory))
        }
    };
    let rows = std::mem::take(&mut points.items);
    let list = context.view(|views| {
        call.pages
            .page(views, now, rows, page, |point| point.id.clone())
    });
    points.items = list.items;
    points.total = list.total;
    points.as_of = list.as_of;
    context.json(&points)
}

/// Checks what the leader will check, before a key is made or an invitation is used up. Returns the
/// site that is paired again.
async fn check_pairing(
    call: &mut Call,
    name: &str,
    is_source: bool,
) -> Result<Option<Site>, ApiError> {
    call.revalidate_caller().await?;
    call.catch_up_with_log().await;
    let rights = call.rights()?;
    rights.require(Privilege::HostMembers)?;
    rights.require(Privilege::ReplicationEdit)?;
    require_all_customers(rights)?;
    if !is_valid_name(name) {
        let advice = format!(
            "is not a name; use up to {MAX_NAME_LENGTH} of a-z, 0-9 and hyphens, as in offsite"
        );
        return Err(Refused::Invalid {
            field: "name",
            value: name.to_owned(),
            advice: advice.into(),
        }
        .into());
    }
    let known = call
        .app
        .ports
        .reads
        .views()
        .compute
        .sites()
        .site(name)
        .map(|state| state.site.clone());
    match known {
        Some(site) if site.policy().is_some() != is_source => {
            Err(Refused::Exists("site", site.name).into())
        }
        known => Ok(known),
    }
}

async fn invite(
    mut call: Call,
    body: JsonBody<PostSiteInvitation>,
) -> Result<Reply<SiteInvitation>, ApiError> {
    // A repeated request makes another secret, so it must be a command of its own.
    let PostSiteInvitation {
        name,
        quota_bytes,
        keep_days,
        customer,
        address,
        host,
    } = call.secret_json(body).await?;
    let before = check_pairing(&mut call, &name, true).await?;
    let app = call.app.clone();
    let former_host = if host.is_none() {
        before
            .as_ref()
            .and_then(Site::policy)
            .map(|policy| policy.host)
    } else {
        None
    };
    let host = former_host.map_or_else(|| named_or_local_host(&app, host.as_deref()), Ok)?;
    let draft = app
        .ports
        .engines
        .draft_invitation(before.map(|site| site.id), host, address);
    let draft = draft.await.map_err(api_error)?;
    let new = NewInvitation {
        name: name.clone(),
        id: draft.id,
        key: draft.key,
        secret_hash: draft.secret_hash,
        host,
        customer: customer.as_deref().map(normalise_name),
        policy: SourceChange {
            quota_bytes,
            keep_days,
        },
    };
    let index = call
        .submit(CommandBody::compute(ComputeCommand::Remote(
            RemoteCommand::Invite(new),
        )))
        .await?;
    let views = app.ports.reads.views();
    let valid_until = views
        .compute
        .sites()
        .site(&name)
        .and_then(|state| Some(state.site.policy()?.invitation?.1.into()));
    let answer = SiteInvitation {
        log_index: index.get(),
        invitation: draft.text,
        valid_until,
    };
    respond::json(StatusCode::CREATED, &answer)
}

async fn add_site(mut call: Call, body: JsonBody<PostSite>) -> Result<Reply<Written>, ApiError> {
    let PostSite { name, invitation } = call.secret_json(body).await?;
    let before = check_pairing(&mut call, &name, false).await?;
    let app = call.app.clone();
    let pairing = app
        .ports
        .engines
        .pair(invitation.trim().to_owned(), before.map(|site| site.id));
    let command = RemoteCommand::AddSite {
        name,
        pairing: pairing.await.map_err(site_error)?,
    };
    call.submit_compute(StatusCode::CREATED, ComputeCommand::Remote(command))
        .await
}

async fn change_source(
    mut call: Call,
    body: JsonBody<PatchSite>,
) -> Result<Reply<Written>, ApiError> {
    let PatchSite {
        quota_bytes,
        keep_days,
    } = call.json(body).await?;
    let name = call.path_value("site").to_owned();
    let command = RemoteCommand::ChangeSource {
        name,
        change: SourceChange {
            quota_bytes,
            keep_days,
        },
    };
    call.submit_compute(StatusCode::OK, ComputeCommand::Remote(command))
        .await
}

async fn remove_site(
    call: Call,
    query: UrlQuery<RemoveSiteQuery>,
) -> Result<Reply<SiteRemoval>, ApiError> {
    let RemoveSiteQuery { with_points } = call.query(query)?;
    let name = call.path_value("site").to_owned();
    let app = call.app.clone();
    let command = ComputeCommand::Remote(RemoteCommand::RemoveSite {
        name: name.clone(),
        with_points,
    });
    let index = call.submit(CommandBody::compute(command)).await?;
    let compute = &app.ports.reads.views().compute;
    let kept = compute
        .sites()
        .servers_of_source(&name)
        .flat_map(|(id, _)| compute.sites().points_from_site(id));
    respond::json(
        StatusCode::OK,
        &SiteRemoval {
            log_index: index.get(),
            points_kept: kept.count(),
        },
    )
}

async fn map_network(
    mut call: Call,
    body: JsonBody<PutSiteNetwork>,
) -> Result<Reply<Written>, ApiError> {
    let PutSiteNetwork { to } = call.json(body).await?;
    set_mapping(call, Some(to)).await
}

async fn unmap_network(call: Call) -> Result<Reply<Written>, ApiError> {
    set_mapping(call, None).await
}

async fn set_mapping(call: Call, to: Option<String>) -> Result<Reply<Written>, ApiError> {
    let [site, network] = ["site", "network"].map(|name| call.path_value(name).to_owned());
    let command = RemoteCommand::MapNetwork {
        source: site,
        network,
        local_network: to,
    };
    call.submit_compute(StatusCode::OK, ComputeCommand::Remote(command))
        .await
}
