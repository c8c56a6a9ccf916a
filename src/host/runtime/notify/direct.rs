//! The task `direct_alerts`: sends the alert that the log cannot record, `no-leader`, without the
//! outbox. See docs/internals/log.md.

use std::sync::Arc;
use std::time::Duration;

use actuators::fetch::Undelivered;
use api::ports::{ClusterView, HostView};
use futures_util::future::join;
use log_format::event::{HostRole, OLDEST_LEVEL};
use projections::alerts::{
    DirectAlerts, DirectFindings, DirectMessage, DirectOutbox, no_leader_alert,
};
use projections::cluster::HostState;
use projections::mail::Channel;
use projections::model::ReadModels;
use tokio::task::spawn_blocking;

use super::notifier::Notifier;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::storage::data_dir::DataDirectory;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The file in the data directory with the open alerts and the waiting messages.
const OUTBOX_FILE: &str = "direct-alerts.json";

pub(crate) struct DirectAlertTask {
    notifier: Arc<Notifier>,
    alerts: DirectAlerts,
    saved: DirectOutbox,
    /// The error of the last failed attempt, as long as messages are waiting.
    error: Option<String>,
}

impl BackgroundTask for DirectAlertTask {
    const NAME: &'static str = "direct_alerts";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let host = Arc::clone(&self.notifier.host);
        let cluster = host.cluster();
        let now = host.clocks.now().wall;
        // Before its first tick a host does not know whether there is a leader.
        if !cluster.hosts.is_empty() {
            let findings = findings(&host.views(), &cluster);
            self.alerts.update(&findings, now);
            self.save().await;
        }
        let [mail, webhook] = Channel::ALL.map(|channel| self.alerts.next_messages(channel, now));
        let results = join(self.send(&mail), self.send(&webhook)).await;
        if let Err(Undelivered {
            retry_after: Some(pause),
            ..
        }) = results.1
        {
            self.alerts.defer_webhook(pause, host.clocks.now().wall);
        }
        for (messages, result) in [(mail, results.0), (webhook, results.1)] {
            let failure = result
                .as_ref()
                .err()
                .map(|undelivered| undelivered.failure_scope);
            self.alerts
                .record_attempt(&messages, failure, host.clocks.now().wall);
            if let Err(Undelivered { reason, .. }) = result {
                tracing::warn!(reason, "a direct alert was not delivered");
                self.error = Some(reason);
            }
        }
        self.save().await;
        self.error.take_if(|_| !self.alerts.outbox().has_waiting());
        let next = Next::After(POLL_INTERVAL);
        self.error
            .clone()
            .map_or(BackgroundTaskOutcome::ok(next), |error| {
                BackgroundTaskOutcome::failed(next, error)
            })
    }
}

impl DirectAlertTask {
    pub(crate) fn new(notifier: Arc<Notifier>, delay: Duration) -> Self {
        let saved = load(&DataDirectory::open(&notifier.host.data)).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read {OUTBOX_FILE}; an alert may be sent again");
            DirectOutbox::default()
        });
        Self {
            notifier,
            alerts: DirectAlerts::new(saved.clone(), delay),
            saved,
            error: None,
        }
    }

    async fn send(&self, messages: &[DirectMessage]) -> Result<(), Undelivered> {
        let Some(first) = messages.first() else {
            return Ok(());
        };
        let alerts = Vec::from_iter(messages.iter().map(|message| message.alert.clone()));
        self.notifier.deliver_directly(first, &alerts).await
    }

    /// Saves the state. A failing disk does not stop the messages, since it may be why the cluster
    /// has no leader.
    async fn save(&mut self) {
        if self.saved == *self.alerts.outbox() {
            return;
        }
        self.saved = self.alerts.outbox().clone();
        let data = DataDirectory::open(&self.notifier.host.data);
        let outbox = self.saved.clone();
        let write =
            move || anyhow::Ok(data.replace(OUTBOX_FILE, &serde_json::to_string(&outbox)?)?);
        if let Err(error) = spawn_blocking(write)
            .await
            .unwrap_or_else(|error| Err(error.into()))
        {
            tracing::warn!(%error, "cannot save {OUTBOX_FILE}; an alert may be sent again after a restart");
        }
    }
}

fn load(data: &DataDirectory) -> anyhow::Result<DirectOutbox> {
    let text = data.read_text(OUTBOX_FILE)?;
    Ok(if text.is_empty() {
        DirectOutbox::default()
    } else {
        serde_json::from_str(&text)?
    })
}

fn findings(views: &ReadModels, cluster: &ClusterView) -> DirectFindings {
    let row = |host: &HostView| {
        views
            .hosts
            .get(host.id)
            .filter(|row| row.state != HostState::Removed)
    };
    // Two kinds of hosts cannot send: a sensor-only host lacks the key for the mail server's
    // password, and a host that is too old is no part of the cluster.
    let can_send = |host: &&HostView| {
        let has_keys = row(host).is_some_and(|row| row.role != HostRole::SensorOnly);
        host.unknown_since.is_none()
            && has_keys
            && host
                .status
                .as_ref()
                .is_some_and(|status| status.level >= OLDEST_LEVEL)
    };
    let sender = cluster
        .hosts
        .iter()
        .filter(can_send)
        .map(|host| host.id)
        .min();
    let found = Vec::from_iter(no_leader_alert(cluster));
    let addresses = if views.mail.server.is_some() {
        views.recipients().alert_addresses()
    } else {
        Vec::new()
    };
    let recipients = addresses.into_iter().map(Some);
    let webhook = (!views.settings.current().webhook.is_empty()).then_some(None);
    let is_sender = sender == Some(cluster.this_host) && !cluster.is_removed;
    DirectFindings {
        found,
        is_sender,
        addressees: recipients.chain(webhook).collect(),
    }
}
