//! Seals (encrypts for the log) a new URL of the webhook or of a feed before it leaves this host.

use log_format::event::{Actor, Sealed, Text, UrlSealed};
use projections::common::url::{WebUrl, is_shortened, shortened};
use projections::model::CommandBody;

use crate::app::App;
use crate::error::ApiError;

/// Whether `entered` is the stored URL, in full or shortened as readers see it. A sealed URL whose
/// key is lost matches nothing, so that it can be set again.
pub(in crate::routes) async fn is_same_url(
    app: &App,
    feed: Option<&Text>,
    entered: &Text,
    stored: &Text,
    sealed: Option<&Sealed>,
) -> bool {
    if entered == stored || *entered == shortened(stored) {
        return true;
    }
    let Some(sealed) = sealed else { return false };
    let full_url = app
        .ports
        .secrets
        .open(sealed.clone(), UrlSealed::purpose(feed))
        .await;
    full_url.is_ok_and(|full_url| full_url == entered.as_bytes())
}

/// Shortens a new URL, and returns the command that has to follow the one that sets it. There is
/// none for a URL that hides nothing, or that the leader will refuse.
pub(in crate::routes) async fn shorten_and_seal(
    app: &App,
    feed: Option<&Text>,
    url: &mut Text,
) -> Result<Option<CommandBody>, ApiError> {
    if is_shortened(url) {
        let field = if feed.is_some() { "url" } else { "webhook" };
        return Err(ApiError::invalid_field(
            field,
            "this is the shortened form; give the whole URL",
        ));
    }
    let short = shortened(url);
    if short == *url || WebUrl::parse(url.as_bytes()).is_err() {
        return Ok(None);
    }
    let sealed = app
        .ports
        .secrets
        .seal(url.as_bytes().to_vec(), UrlSealed::purpose(feed))
        .await?;
    url.clone_from(&short);
    // The leader fills in the author.
    let event = UrlSealed {
        feed: feed.cloned(),
        shortened: short,
        url: sealed,
        by: Actor::System,
    };
    Ok(Some(CommandBody::SealUrl(event)))
}
