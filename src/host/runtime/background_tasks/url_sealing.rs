//! Background task that encrypts the URLs which events of older versions hold in plain text.

use std::sync::Arc;
use std::time::Duration;

use api::ports::{RunsOn, Secrets};
use log_format::event::{Actor, Kind, Text, UrlSealed};
use projections::access::{Caller, HOUSEKEEPING};
use projections::common::url::shortened;
use projections::model::CommandBody;
use projections::protection::first_unsealed_url;

use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::secrets::vault::Vault;

const RETRY_DELAY: Duration = Duration::from_secs(10);

pub(crate) struct UrlSealingTask {
    pub(crate) host: Arc<HostHandle>,
    pub(crate) vault: Vault,
}

impl BackgroundTask for UrlSealingTask {
    const NAME: &'static str = "url_sealing";
    const RUNS_ON: RunsOn = RunsOn::LeaderOnly;

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let Some((feed, url)) = self.next_plaintext_url() else {
            return BackgroundTaskOutcome::ok(Next::OnLog);
        };
        match self.encrypt_and_submit(feed, &url).await {
            Ok(()) => BackgroundTaskOutcome::ok(Next::OnLogOrAfter(RETRY_DELAY)),
            Err(problem) => BackgroundTaskOutcome::failed(
                Next::After(RETRY_DELAY),
                format!("cannot seal a URL: {problem}"),
            ),
        }
    }
}

impl UrlSealingTask {
    fn next_plaintext_url(&self) -> Option<(Option<Text>, Text)> {
        let views = self.host.views();
        if views.level() < Kind::UrlSealed.level() {
            return None;
        }
        first_unsealed_url(views.settings.current(), &views.feeds)
    }

    async fn encrypt_and_submit(&self, feed: Option<Text>, url: &Text) -> Result<(), String> {
        let sealed = self
            .vault
            .seal(url.as_bytes().to_vec(), UrlSealed::purpose(feed.as_ref()))
            .await;
        let sealed = sealed.map_err(|error| error.to_string())?;
        let event = UrlSealed {
            feed,
            shortened: shortened(url),
            url: sealed,
            by: Actor::System,
        };
        let written = self
            .host
            .submit(HOUSEKEEPING, Caller::SYSTEM, CommandBody::SealUrl(event))
            .await;
        written.map(drop).map_err(|error| error.to_string())
    }
}
