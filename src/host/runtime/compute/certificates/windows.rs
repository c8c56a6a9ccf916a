//! The leader asks the CA when each certificate should be renewed (ARI, RFC 9773). After a
//! revocation, the CA asks for an early renewal.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::ports::RunsOn;
use log_format::event::{AcmeSettings, CertificateIssued, RenewalRescheduled};
use log_format::ids::SecretId;
use log_format::time::Timestamp;
use projections::model::ComputeCommand;
use projections::networks::CertificateCommand;

use crate::runtime::compute::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// The bounds to which a CA's `Retry-After` is clamped.
const WAIT_BOUNDS: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(86_400));
/// The interval between polls if the CA sends no `Retry-After`, or does not answer.
const DEFAULT_WAIT: Duration = Duration::from_secs(6 * 3_600);
const POLL_INTERVAL: Duration = Duration::from_secs(10);

pub(crate) struct RenewalWindowTask {
    engines: Arc<EngineHost>,
    /// When to poll the CA next about each certificate.
    next_polls: BTreeMap<SecretId, Timestamp>,
}

impl BackgroundTask for RenewalWindowTask {
    const NAME: &'static str = "certificate_windows";
    const RUNS_ON: RunsOn = RunsOn::LeaderOnly;

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let now = self.engines.host.clocks.now().wall;
        let Some((settings, issued)) = self.due_certificate(now) else {
            return BackgroundTaskOutcome::ok(Next::After(POLL_INTERVAL));
        };
        let authority = self.engines.acme_client(&settings);
        let next = Next::After(Self::PAUSE);
        let window = async {
            authority
                .renewal_window(&self.engines.decrypt_certificate(&issued).await?)
                .await
        }
        .await;
        let wait = authority.not_before(now).map_or(DEFAULT_WAIT, |at| {
            at.since(now).clamp(WAIT_BOUNDS.0, WAIT_BOUNDS.1)
        });
        self.next_polls.insert(issued.pem.key, now.after(wait));
        // Without an answer, the renewal time still follows from the certificate's lifetime.
        let window = window
            .inspect_err(|error| tracing::warn!("no renewal information: {error:#}"))
            .ok()
            .flatten();
        let Some(renew_at) = window.and_then(|window| issued.renewal_time_within(&window)) else {
            return BackgroundTaskOutcome::ok(next);
        };
        let CertificateIssued {
            server,
            names,
            serial,
            ..
        } = issued;
        let report = CertificateCommand::Rescheduled(RenewalRescheduled {
            server,
            names,
            serial,
            renew_at,
        });
        match self
            .engines
            .submit_and_await(ComputeCommand::Certificate(report))
            .await
        {
            Ok(_) => BackgroundTaskOutcome::ok(next),
            Err(problem) => BackgroundTaskOutcome::failed(next, problem.detail),
        }
    }
}

impl RenewalWindowTask {
    pub(crate) const fn new(engines: Arc<EngineHost>) -> Self {
        Self {
            engines,
            next_polls: BTreeMap::new(),
        }
    }

    fn due_certificate(&mut self, now: Timestamp) -> Option<(AcmeSettings, CertificateIssued)> {
        let views = self.engines.host.views();
        let previous_polls = std::mem::take(&mut self.next_polls);
        let settings = &views.compute.networks().acme()?.settings;
        let certificates = views
            .compute
            .networks()
            .certificates()
            .filter_map(|certificate| certificate.record.issued.as_ref());
        let certificates = Vec::from_iter(
            certificates
                .filter(|issued| issued.directory == settings.directory && now < issued.renew_at),
        );
        // Delay a new certificate's first poll. A CA that finds each new certificate overdue then
        // causes only one order per delay.
        let next_poll_entry = |issued: &CertificateIssued| {
            (
                issued.pem.key,
                previous_polls
                    .get(&issued.pem.key)
                    .copied()
                    .unwrap_or(now.after(WAIT_BOUNDS.0)),
            )
        };
        self.next_polls = certificates.iter().copied().map(next_poll_entry).collect();
        let due = certificates.into_iter().find(|issued| {
            self.next_polls
                .get(&issued.pem.key)
                .is_some_and(|at| *at <= now)
        })?;
        Some((settings.clone(), due.clone()))
    }
}
