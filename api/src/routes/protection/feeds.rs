//! Routes for third-party blocklists, and for the blocklist that the cluster publishes.

use api_types::access::Written;
use api_types::protection::{Feed, PostFeed};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use http::header::{ETAG, HeaderValue};
use log_format::event::{FeedEvent, FeedSubscribed, FeedUnsubscribed, RuleMode};
use projections::lists::USUAL_FEED_SECONDS;
use projections::model::CommandBody;
use sha2::{Digest, Sha256};
use warp::reply::Response;

use super::sealed_urls;
use crate::dto::feeds::feed;
use crate::dto::page::List;
use crate::dto::settings::parse_text;
use crate::entity_tag;
use crate::error::{ApiError, Code};
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_FEEDS, list),
    bind!(routes::FOLLOW_FEED, subscribe),
    bind!(routes::REFRESH_FEED, refresh),
    bind!(routes::LEAVE_FEED, unsubscribe),
    bind!(routes::PUBLISH_FEED, publish),
];

async fn list(mut call: Call) -> Result<Reply<List<Feed>>, ApiError> {
    let context = ReadContext::begin(&mut call).await?;
    let now = context.now();
    context.json(&context.view(|views| {
        let items: Vec<Feed> = views.feeds.iter().map(|row| feed(row, now)).collect();
        List::whole(items, views.applied(), now)
    }))
}

/// Subscribes to a feed, or changes the given members of an existing subscription.
async fn subscribe(mut call: Call, body: JsonBody<PostFeed>) -> Result<Reply<Written>, ApiError> {
    let PostFeed {
        name,
        url,
        lasts_seconds,
        mode,
    } = call.json(body).await?;
    let feed = parse_text("name", &name)?;
    let mut url = parse_text("url", &url)?;
    let existing = call.app.ports.reads.views().feeds.get(&feed).cloned();
    if let Some(existing) = &existing {
        if !sealed_urls::is_same_url(
            &call.app,
            Some(&feed),
            &url,
            &existing.url,
            existing.sealed_url.as_ref(),
        )
        .await
        {
            let advice = format!(
                "the feed '{}' has another URL; choose another name, or remove that feed first",
                feed.visible()
            );
            return Err(ApiError::invalid_field("name", advice));
        }
        url.clone_from(&existing.url);
    }
    let mode = match mode {
        Some(typed) => RuleMode::from_name(typed.as_str())
            .filter(|mode| RuleMode::COMMON.contains(mode))
            .ok_or_else(|| ApiError::invalid_field("mode", "choose enforce, observe or off"))?,
        None => existing
            .as_ref()
            .map_or(RuleMode::Enforce, |existing| existing.mode),
    };
    let seal_command = match existing {
        Some(_) => None,
        None => sealed_urls::shorten_and_seal(&call.app, Some(&feed), &mut url).await?,
    };
    let lasts_before = existing.map_or(USUAL_FEED_SECONDS, |existing| existing.lasts.as_secs());
    let lasts_seconds = lasts_seconds.unwrap_or(lasts_before);
    let subscribed = FeedSubscribed {
        feed,
        url,
        lasts_seconds,
        mode,
        by: call.actor()?,
    };
    let parts = [CommandBody::Feed(FeedEvent::Subscribed(subscribed))]
        .into_iter()
        .chain(seal_command);
    let command = CommandBody::together(parts);
    let index = call.submit(command).await?;
    respond::written(StatusCode::CREATED, index)
}

/// Fetches a feed at once, and accepts the file even if its size changed suspiciously.
async fn refresh(call: Call) -> Result<Reply<Written>, ApiError> {
    let feed = parse_text("feed", call.path_value("feed"))?;
    let by = call.actor()?;
    let existing = call.app.ports.reads.views().feeds.get(&feed).cloned();
    let existing = existing.ok_or_else(|| {
        let advice = format!(
            "this cluster follows no feed '{}'; GET /feeds lists them",
            feed.visible()
        );
        ApiError::new(Code::NotFound, advice)
    })?;
    if let Some(until) = existing
        .waits_until()
        .filter(|until| call.app.ports.reads.now() < *until)
    {
        let advice = format!(
            "the server of '{}' asks to wait until {until}; it is asked then",
            feed.visible()
        );
        return Err(ApiError::new(Code::Refused, advice));
    }
    let url = existing.url;
    let lasts_seconds = existing.lasts.as_secs();
    let mode = existing.mode;
    let subscribed = FeedSubscribed {
        feed,
        url,
        lasts_seconds,
        mode,
        by,
    };
    let index = call
        .submit(CommandBody::Feed(FeedEvent::Subscribed(subscribed)))
        .await?;
    respond::written(StatusCode::OK, index)
}

async fn unsubscribe(call: Call) -> Result<Reply<Written>, ApiError> {
    let unsubscribed = FeedUnsubscribed {
        feed: parse_text("feed", call.path_value("feed"))?,
        by: call.actor()?,
    };
    let index = call
        .submit(CommandBody::Feed(FeedEvent::Unsubscribed(unsubscribed)))
        .await?;
    respond::written(StatusCode::OK, index)
}

/// Lists the addresses that this cluster blocks for proven attacks. The output is deterministic.
async fn publish(call: Call) -> Result<Response, ApiError> {
    let reads = &call.app.ports.reads;
    let now = reads.now();
    let proven = reads.views().proven_attackers(now);
    let text = proven.to_text();
    let tag = entity_tag::from_hash(&Sha256::digest(&text).into());
    let is_known = entity_tag::matches_if_none_match(&call.request.headers, &tag);
    let body = if is_known { String::new() } else { text };
    let mut response = respond::with_body("text/plain; charset=utf-8", body);
    if is_known {
        *response.status_mut() = StatusCode::NOT_MODIFIED;
    }
    if let Ok(tag) = HeaderValue::from_str(&tag) {
        response.headers_mut().insert(ETAG, tag);
    }
    Ok(response)
}
