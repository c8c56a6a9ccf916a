//! Installs certificates in this host's servers. The newest certificate is installed again after
//! each start, since the server's disk may be older than the last renewal.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use log_format::event::{CertificateInstalled, CertificateIssued, Subject};
use log_format::ids::SecretId;
use log_format::time::Timestamp;
use projections::model::ComputeCommand;
use projections::networks::CertificateCommand;

use super::{shell_request, to_short_line};
use crate::runtime::compute::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// The exit code of `install.sh` for a server that has the files, but whose use of them cannot be
/// checked.
const UNCHECKED_EXIT_CODE: u8 = 90;
/// The first and the longest pause between checks. The pause doubles until the certificate is seen
/// in use.
const PAUSES: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(600));
const CHECK_INTERVAL: Duration = Duration::from_secs(3_600);
/// This many failures in a row are not recorded, since the server may still be booting.
const MAX_UNRECORDED_FAILURES: u32 = 4;
const MAX_CONCURRENT_INSTALLATIONS: usize = 8;

pub(crate) struct GuestCertificateTask {
    engines: Arc<EngineHost>,
    /// For each certificate and start of its server: the monotonic time of the next poll, and the
    /// number of failed polls.
    next_polls: BTreeMap<(SecretId, Timestamp), (Duration, u32)>,
}

struct DueInstallation {
    subject: Subject,
    /// When the server was last started.
    run: Timestamp,
    issued: CertificateIssued,
}

impl BackgroundTask for GuestCertificateTask {
    const NAME: &'static str = "vps_certificates";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let due = self.due_installations();
        let next = if self.next_polls.is_empty() {
            Next::OnLog
        } else {
            Next::After(Self::PAUSE)
        };
        let results = join_all(due.iter().map(|installation| self.install(installation))).await;
        let mut outcome = BackgroundTaskOutcome::ok(next);
        for (
            DueInstallation {
                subject,
                run: started_at,
                issued,
            },
            result,
        ) in due.into_iter().zip(results)
        {
            let (next_poll, failed_polls) = self
                .next_polls
                .entry((issued.pem.key, started_at))
                .or_default();
            let is_in_use = matches!(result, Ok(true));
            let problem = result
                .err()
                .map(|error| to_short_line(&format!("{error:#}")));
            let mut pause = if is_in_use {
                CHECK_INTERVAL
            } else {
                PAUSES
                    .0
                    .saturating_mul(2_u32.saturating_pow(*failed_polls))
                    .min(PAUSES.1)
            };
            *failed_polls = if is_in_use {
                0
            } else {
                failed_polls.saturating_add(1)
            };
            if problem.is_none() || *failed_polls > MAX_UNRECORDED_FAILURES {
                let report = CertificateInstalled {
                    subject,
                    serial: issued.serial,
                    run: started_at,
                    is_in_use,
                    problem,
                };
                if let Err(problem) = self
                    .engines
                    .submit_and_await(ComputeCommand::Certificate(CertificateCommand::Installed(
                        report,
                    )))
                    .await
                {
                    outcome = BackgroundTaskOutcome::failed(next, problem.detail);
                    pause = PAUSES.0;
                }
            }
            *next_poll = self.engines.host.clocks.now().monotonic + pause;
        }
        outcome
    }
}

impl GuestCertificateTask {
    pub(crate) const fn new(engines: Arc<EngineHost>) -> Self {
        Self {
            engines,
            next_polls: BTreeMap::new(),
        }
    }

    /// The due installations that have waited longest.
    fn due_installations(&mut self) -> Vec<DueInstallation> {
        let host = &self.engines.host;
        let previous_polls = std::mem::take(&mut self.next_polls);
        let mut due = Vec::new();
        let views = host.views();
        let now = host.clocks.now().monotonic;
        let running = views
            .compute
            .networks()
            .certificates()
            .filter(|certificate| certificate.is_running());
        for (server, issued) in running
            .filter_map(|certificate| certificate.server.zip(certificate.record.issued.as_ref()))
        {
            if server.place.host == host.identity.host {
                let key = (issued.pem.key, server.condition.1);
                let (next_poll, _) = *self
                    .next_polls
                    .entry(key)
                    .or_insert(previous_polls.get(&key).copied().unwrap_or_default());
                if next_poll <= now {
                    due.push((next_poll, server, issued));
                }
            }
        }
        due.sort_by_key(|(next_poll, ..)| *next_poll);
        let longest_waiting = due.into_iter().take(MAX_CONCURRENT_INSTALLATIONS);
        longest_waiting
            .map(|(_, server, issued)| DueInstallation {
                subject: server.subject(),
                run: server.condition.1,
                issued: issued.clone(),
            })
            .collect()
    }

    /// Installs a certificate in its server. Returns whether the server was seen to present it.
    async fn install(
        &self,
        DueInstallation {
            subject, issued, ..
        }: &DueInstallation,
    ) -> anyhow::Result<bool> {
        let pem = self.engines.decrypt_certificate(issued).await?;
        let request = shell_request(subject.id, include_str!("install.sh"));
        match self
            .engines
            .run_session(self.engines.local_host_id(), request, pem)
            .await?
        {
            (0, _) => Ok(true),
            (UNCHECKED_EXIT_CODE, _) => Ok(false),
            (code, output) if output.trim().is_empty() => {
                anyhow::bail!("its shell has ended with {code}")
            }
            (_, output) => anyhow::bail!("in {}: {output}", subject.name),
        }
    }
}
