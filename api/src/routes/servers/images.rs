//! Routes that list, add, offer and remove the images from which servers are made.

use api_types::List;
use api_types::access::Written;
use api_types::compute::{Image, PatchImage, PostImage, StartedTask};
use api_types::routes::{self, JsonBody, PageQuery, UrlQuery};
use engine_protocol::ServerSource;
use http::StatusCode;
use log_format::event::{ImageOffer, Source};
use projections::access::{Rights, SYSTEM};
use projections::common::{Refused, short_name};
use projections::inventory::AddedImage;
use projections::model::{ComputeCommand, ReadModels};
use projections::servers::NewImage;

use crate::dto::compute::ComputeView;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::{find_server, named_or_local_host, paginate, requested_page};
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_IMAGES, list_images),
    bind!(routes::ADD_IMAGE, add_image),
    bind!(routes::OFFER_IMAGE, offer_image),
    bind!(routes::REMOVE_IMAGE, remove_image),
];

fn is_visible(added: &AddedImage, rights: &Rights) -> bool {
    match &added.image.offer {
        ImageOffer::All => true,
        ImageOffer::Customers(names) => {
            rights.has_access_to(SYSTEM) || names.iter().any(|name| rights.has_access_to(name))
        }
    }
}

/// Parses the image of a new server. A text with a slash is a path or a registry's address; any
/// other is the name of an added image.
pub(in crate::routes) fn find_source(
    views: &ReadModels,
    rights: &Rights,
    name_or_path: String,
) -> Result<Source, ApiError> {
    if name_or_path.contains('/') {
        return Ok(Source::Image(name_or_path));
    }
    let added = views
        .compute
        .inventory()
        .image_named(&name_or_path)
        .filter(|added| is_visible(added, rights));
    Ok(Source::Added(
        added
            .ok_or(Refused::NotFound("image", name_or_path))?
            .image
            .id,
    ))
}

async fn list_images(
    mut call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<List<Image>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let rights = call.rights()?;
    let page = requested_page(&call, query)?;
    let now = context.now();
    context.json(&context.view(|views| {
        let visible = views
            .compute
            .inventory()
            .images()
            .filter(|added| is_visible(added, rights));
        let compute_view = ComputeView::new(views, now);
        paginate(
            &call.pages,
            compute_view,
            Vec::from_iter(visible),
            page,
            |added| added.image.id,
        )
        .map(|added| compute_view.image(added, rights))
    }))
}

fn parse_offer(is_for_all: bool, customers: Vec<String>) -> Result<ImageOffer, ApiError> {
    match (is_for_all, customers.is_empty()) {
        (true, true) => Ok(ImageOffer::All),
        (true, false) => Err(ApiError::invalid_field(
            "offered_to",
            "name customers or offer it to all, not both",
        )),
        (false, _) => Ok(ImageOffer::Customers(
            customers.iter().map(|name| short_name(name)).collect(),
        )),
    }
}

async fn add_image(
    mut call: Call,
    body: JsonBody<PostImage>,
) -> Result<Reply<StartedTask>, ApiError> {
    let PostImage {
        name,
        source,
        from_server,
        host,
        pool,
        offered_to_all,
        offered_to,
    } = call.json(body).await?;
    let source = match from_server {
        None if source.is_empty() => {
            return Err(ApiError::invalid_field(
                "source",
                "give a path such as /srv/pbx.tar.zst, or from_server",
            ));
        }
        None => source,
        Some(_) if !source.is_empty() || host.is_some() => {
            let advice = "an image from a server is made on its host; leave source and host out";
            return Err(ApiError::invalid_field("from_server", advice));
        }
        Some(typed) => {
            call.catch_up_with_log().await;
            ServerSource(find_server(
                &call.app.ports.reads.views(),
                call.rights()?,
                &typed,
            )?)
            .to_source_text("")
        }
    };
    let host = named_or_local_host(&call.app, host.as_deref())?;
    let offer = parse_offer(offered_to_all, offered_to)?;
    call.submit_task(ComputeCommand::AddImage(NewImage {
        name,
        source,
        host,
        pool,
        offer,
    }))
    .await
}

async fn offer_image(
    mut call: Call,
    body: JsonBody<PatchImage>,
) -> Result<Reply<Written>, ApiError> {
    let PatchImage {
        offered_to_all,
        offered_to,
    } = call.json(body).await?;
    if offered_to_all.is_none() && offered_to.is_none() {
        return Err(ApiError::invalid_field(
            "offered_to",
            "send a list of customers, or offered_to_all",
        ));
    }
    let offer = parse_offer(
        offered_to_all.unwrap_or_default(),
        offered_to.unwrap_or_default(),
    )?;
    let name = call.path_value("image").to_owned();
    call.submit_compute(StatusCode::OK, ComputeCommand::OfferImage { name, offer })
        .await
}

async fn remove_image(call: Call) -> Result<Reply<Written>, ApiError> {
    let name = call.path_value("image").to_owned();
    call.submit_compute(StatusCode::OK, ComputeCommand::RemoveImage(name))
        .await
}
