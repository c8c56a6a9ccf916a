//! Background task that detects problems which only an administrator can fix. Pings carry these
//! alerts to all hosts, where `cluster status`, `doctor` and the dashboard show them.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use actuators::fetch::Fetcher;
use actuators::system::has_address;
use api::ports::ClusterView;
use config::secret_files::SecretFiles;
use log_format::event::{LEVEL, OLDEST_LEVEL, TOO_OLD};
use log_format::ids::{HostId, Level};
use projections::cluster::Times;
use projections::cluster::host_status::Danger;
use projections::common::AlertKind;

use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::sensing::coverage::silence_warning;
use crate::runtime::sensing::sensor::SensorState;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long the alert about a refused clone of a host is shown after the clone's last attempt to
/// connect.
const TWIN_ALERT_DURATION: Duration = Duration::from_secs(3_600);

/// The features that wait for the upgrade of a host of each level, from [`OLDEST_LEVEL`] to the one
/// below [`LEVEL`]. Each sentence continues "Until it is upgraded,".
const WAITING_FEATURES: [&str; (LEVEL.get() - OLDEST_LEVEL.get()) as usize] =
    ["a takeover does not send the last changes first, and backups are not kept by their age"];

/// The description of a problem, and its remedy.
type AlertText = (String, String);

pub(crate) struct AlertTask {
    pub(crate) host: Arc<HostHandle>,
    pub(crate) secrets: SecretFiles,
    /// The address to which telephone systems mirror over HEP.
    pub(crate) reports: Option<SocketAddr>,
    pub(crate) sensors: Arc<SensorState>,
    pub(crate) fetcher: Fetcher,
    /// The current alerts that this host has already logged.
    pub(crate) logged: BTreeSet<(HostId, &'static str)>,
}

impl BackgroundTask for AlertTask {
    const NAME: &'static str = "alerts";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let this_host = self.host.identity.host;
        let cluster = self.host.cluster();
        let local = [
            (AlertKind::Clock, self.clock_alert()),
            (
                AlertKind::Secrets,
                self.secrets.exposure_warning().map(without_remedy),
            ),
            (
                AlertKind::Webhook,
                self.webhook_problem().map(without_remedy),
            ),
            (AlertKind::Reports, self.reports().map(without_remedy)),
        ];
        let local = local.into_iter().chain(self.coverage_alerts(&cluster));
        let local = local.filter_map(|(kind, text)| {
            text.map(|(trouble, remedy)| Danger {
                host: this_host,
                kind,
                trouble,
                remedy,
            })
        });
        let version_alerts = cluster.hosts.iter().filter_map(|host| {
            let (trouble, remedy) =
                old_version_alert(host.status.as_ref()?.level, &WAITING_FEATURES)?;
            Some(Danger {
                host: host.id,
                kind: AlertKind::Version,
                trouble,
                remedy,
            })
        });
        let alerts = Vec::from_iter(
            local
                .chain(self.twin_alerts())
                .chain(version_alerts)
                .take(Danger::MAX_PER_HOST),
        );
        let about_this = cluster
            .dangers()
            .into_iter()
            .filter(|danger| danger.host == this_host);
        self.log_new(alerts.iter().cloned().chain(about_this));
        self.host.state.dangers.send_replace(alerts);
        BackgroundTaskOutcome::ok(Next::After(POLL_INTERVAL))
    }
}

impl AlertTask {
    fn clock_alert(&self) -> Option<AlertText> {
        let times = Times {
            log: self.host.views().last_accepted_at(),
            clock: self.host.clocks.system(),
        };
        times.is_log_ahead().then(|| {
            let minutes = times.log.since(times.clock).as_secs() / 60;
            let hours = minutes / 60;
            let minutes = minutes % 60;
let remedy = "Set the clocks of all hosts, and restart a host that started with a wrong one; the log then \
                          runs at half speed until they agree";
(format!("the log is {hours} h {minutes} min ahead of the system's clock, and so are the times that it shows"), remedy.to_owned())
})
    }

    fn webhook_problem(&self) -> Option<String> {
        let url = Some(self.host.views().settings.current().webhook.visible())
            .filter(|url| !url.is_empty())?;
        let reason = self
            .fetcher
            .with_hosts(self.host.hosts_addresses())
            .refusal_reason(&url)?;
        Some(format!(
            "the webhook gets no incidents while this host leads: {reason}"
        ))
    }

    fn reports(&self) -> Option<String> {
        let address = self.reports.filter(|address| !has_address(*address))?.ip();
        Some(format!(
            "HEP mirroring is off until this host has the address {address} (sensor.hep)"
        ))
    }

    /// Builds the alerts about unprotected traffic. A telephone system may mirror its SIP to any
    /// host of the cluster.
    fn coverage_alerts(&self, cluster: &ClusterView) -> [(AlertKind, Option<AlertText>); 4] {
        let now = self.host.clocks.now();
        let (_, policy) = self.sensors.policy();
        let listen = self.reports.filter(|address| has_address(*address));
        let others = cluster
            .hosts
            .iter()
            .filter(|host| host.id != cluster.this_host && host.unknown_since.is_none());
        let others = others.filter_map(|host| host.status.as_ref()?.reports.as_ref());
        let coverage_hints = self.sensors.coverage_hints();
        let local_status = listen.map(|listen| coverage_hints.reports(listen, now.wall));
        let statuses: Vec<_> = local_status.iter().chain(others).collect();
        [
            (
                AlertKind::Unprotected,
                coverage_hints.blocks_warning(now.wall),
            ),
            (
                AlertKind::Tls,
                coverage_hints.tls_warning(&statuses, now.wall),
            ),
            (
                AlertKind::Ports,
                coverage_hints.filter_warning().or_else(|| {
                    coverage_hints
                        .ports_warning(&policy, now.wall)
                        .map(without_remedy)
                }),
            ),
            (
                AlertKind::NoReports,
                local_status
                    .as_ref()
                    .and_then(|status| silence_warning(status, now.monotonic, now.wall))
                    .map(without_remedy),
            ),
        ]
    }

    fn twin_alerts(&self) -> Vec<Danger> {
        let now = self.host.clocks.now().monotonic;
        let mut twins = self
            .host
            .state
            .refused_clones
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        twins.retain(|_, (_, seen_at)| now < *seen_at + TWIN_ALERT_DURATION);
        let danger = |(host, (source, _)): (&HostId, &(IpAddr, Duration))| Danger {
            host: *host,
            kind: AlertKind::Twin,
            trouble: format!(
                "two machines have this host's identity; the copy at {source} was refused"
            ),
            remedy: "Empty the copy's folder and let it join as a new host".to_owned(),
        };
        twins.iter().map(danger).collect()
    }

    fn log_new(&mut self, dangers: impl Iterator<Item = Danger>) {
        let before = std::mem::take(&mut self.logged);
        for danger in dangers {
            let key = (danger.host, danger.kind.name());
            let is_new = !before.contains(&key);
            if self.logged.insert(key) && is_new {
                tracing::warn!("host {}: {}", danger.host, danger.detail());
            }
        }
    }
}

/// Builds the alert that lists the features which wait for the upgrade of a host at this level.
fn old_version_alert(level: Level, sentences: &[&str]) -> Option<AlertText> {
    let Some(row) = level.get().checked_sub(OLDEST_LEVEL.get()) else {
        return Some((
            "its version is too old, so newer hosts refuse it".to_owned(),
            TOO_OLD.to_owned(),
        ));
    };
    let waiting_features = sentences.get(row as usize)?;
    Some((
        "it runs an older version".to_owned(),
        format!("Until it is upgraded, {waiting_features}"),
    ))
}

fn without_remedy(trouble: String) -> AlertText {
    (trouble, String::new())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_host_is_named_with_what_waits_for_it_or_with_the_way_to_upgrade_it() {
        let alert_for = |level| old_version_alert(Level::new(level), &["there are no sites"]);
        let oldest = OLDEST_LEVEL.get();
        assert!(alert_for(oldest - 1).unwrap().1.ends_with(TOO_OLD));
        assert!(
            alert_for(oldest)
                .unwrap()
                .1
                .ends_with("Until it is upgraded, there are no sites")
        );
        assert_eq!(
            [
                alert_for(oldest + 1),
                old_version_alert(LEVEL, &WAITING_FEATURES)
            ],
            [None, None]
        );
    }
}
