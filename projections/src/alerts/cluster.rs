//! The problems of the whole cluster: its leader, settings, feeds, outbox and licence.

use log_format::event::{Alert, EnforcementMode, RuleMode, SubjectKind, Text};
use log_format::time::Timestamp;

use crate::cluster::LicenseState;
use crate::cluster::cluster_view::ClusterView;
use crate::common::AlertKind;
use crate::inventory::AlertTarget;
use crate::lists::Feed;
use crate::mail::{ALERT_MAILS_PER_CUSTOMER, Channel};
use crate::model::ReadModels;

/// Without a leader nothing can be recorded, so each host finds this alert by itself.
pub(super) fn no_leader(cluster: &ClusterView) -> Option<Alert> {
    let text = "the cluster has no leader: nothing can be changed";
    let remedy = "bring back the hosts that `palisade cluster status` shows as missing";
    cluster
        .leader
        .is_none()
        .then(|| AlertTarget::cluster().alert(AlertKind::NoLeader, text, remedy))
}

/// The alert `no-leader` as this host sends it. The alert lists the missing hosts, since this
/// host may be the one that is cut off.
pub fn no_leader_alert(cluster: &ClusterView) -> Option<Alert> {
    let alert = no_leader(cluster)?;
    let this_host = cluster
        .hosts
        .iter()
        .find(|host| host.id == cluster.this_host)?;
    let missing = cluster
        .hosts
        .iter()
        .filter(|host| host.unknown_since.is_some());
    let missing = Vec::from_iter(missing.map(|host| host.name.as_str())).join(", ");
    let text = format!(
        "{}; {} gets no answer from {missing}",
        alert.text, this_host.name
    );
    Some(if missing.is_empty() {
        alert
    } else {
        Alert { text, ..alert }
    })
}

pub(super) fn cluster_alerts(views: &ReadModels, now: Timestamp) -> Vec<Alert> {
    let target = AlertTarget::cluster();
    let settings = views.settings.current();
    let watch_only_alert = (settings.mode == EnforcementMode::Watch).then(|| {
        target.alert(
            AlertKind::WatchOnly,
            "the cluster is in watch-only mode",
            "`palisade settings mode block` makes it drop packets",
        )
    });
    let trial_alert = settings.geo_trial.is_some().then(|| {
        let text = "a change of countries is on trial";
        target.alert(
            AlertKind::CountriesOnTrial,
            text,
            "`palisade settings confirm` keeps it",
        )
    });
    let feeds = views
        .feeds
        .iter()
        .filter_map(|(name, subscribed_feed)| feed_alert(name, subscribed_feed, now));
    [
        watch_only_alert,
        trial_alert,
        unsent_messages_alert(views),
        license_alert(views, now),
    ]
    .into_iter()
    .flatten()
    .chain(feeds)
    .chain(
        views
            .mail
            .alerts
            .rate_limited(now)
            .map(|customer| rate_limit_alert(customer)),
    )
    .collect()
}

/// The alert about messages that a mail server or webhook does not accept, or that were given up.
fn unsent_messages_alert(views: &ReadModels) -> Option<Alert> {
    let mut troubles = Vec::new();
    let mut failed_count = 0;
    for channel in Channel::ALL {
        let queue = views.mail.outbox.queue(channel);
        failed_count += queue.failed().len();
        let trouble = match channel {
            Channel::Mail => "mails wait, since the mail server takes none",
            Channel::Webhook => "messages wait, since the webhook takes none",
        };
        if queue.held_up_count() != 0 {
            troubles.push(trouble.to_owned());
        }
    }
    if failed_count > 0 {
        troubles.push(format!(
            "{failed_count} message{} could not be sent",
            if failed_count == 1 { "" } else { "s" }
        ));
    }
    let remedy = "`palisade mail queue` says why";
    (!troubles.is_empty()).then(|| {
        AlertTarget::cluster().alert(AlertKind::MessagesFailed, &troubles.join("; "), remedy)
    })
}

fn rate_limit_alert(customer: &str) -> Alert {
    let text = format!(
        "the servers of {customer} have caused {ALERT_MAILS_PER_CUSTOMER} mails within an hour; further alerts about \
         them are sent when that hour is over"
    );
    let target = AlertTarget::named(SubjectKind::Cluster, customer, customer);
    target.alert(
        AlertKind::AlertsRateLimited,
        &text,
        "`palisade alerts` lists all that are open",
    )
}

fn license_alert(views: &ReadModels, now: Timestamp) -> Option<Alert> {
    let license = views.license.current()?;
    let state = license.state(now.max(views.last_accepted_at()));
    let verb = if state == LicenseState::Expiring {
        "expires"
    } else {
        "expired"
    };
    let text = format!(
        "the licence {verb} on {:.10}",
        license.terms.expires_at.to_string()
    );
    let remedy = "`palisade license show` has its terms, and `palisade update-license` renews it";
    (state != LicenseState::Valid)
        .then(|| AlertTarget::cluster().alert(AlertKind::License, &text, remedy))
}

fn feed_alert(name: &Text, feed: &Feed, now: Timestamp) -> Option<Alert> {
    let (trouble, since) = match (&feed.failure, &feed.file) {
        _ if feed.mode == RuleMode::Off => return None,
        (Some((since, reason)), _) => (
            log_format::readers::without_secrets(&reason.visible()),
            *since,
        ),
        (None, Some(file)) if feed.valid_file(now).is_none() => {
            ("its last file has expired".to_owned(), feed.expiry_of(file))
        }
        (None, _) => return None,
    };
    let name = name.visible();
    let target = AlertTarget::named(SubjectKind::Feed, &name, &name);
    let text = format!("feed {name}: {trouble}");
    Some(Alert {
        since,
        ..target.alert(
            AlertKind::FeedFailing,
            &text,
            "`palisade feeds list` shows it",
        )
    })
}
