//! The leader revokes the certificates whose keys have left their servers. Before that, it puts the
//! public part of each server's certificate into the log.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actuators::fetch::acme::first_certificate;
use anyhow::anyhow;
use api::ports::RunsOn;
use log_format::event::{AcmeSet, CertificateNoted, CertificateRevoked};
use log_format::time::Timestamp;
use projections::model::ComputeCommand;
use projections::networks::CertificateCommand;
use tokio::time::timeout;

use super::orders::ACCOUNT_KEY_PURPOSE;
use super::to_short_line;
use crate::runtime::compute::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// The pause before a revocation that has failed is tried again.
const RETRY_DELAY: Duration = Duration::from_secs(300);
/// How long the task counts as failed after a refusal, so that an administrator sees its alert.
const REFUSAL_ALERT_DURATION: Duration = Duration::from_secs(86_400);
const MAX_REVOCATION_TIME: Duration = Duration::from_secs(120);

pub(crate) struct RevocationTask {
    engines: Arc<EngineHost>,
    /// The due revocations that have failed, by serial number: their next attempt, and the reason.
    failed: BTreeMap<String, (Timestamp, String)>,
    /// The last revocation that will not be tried again: until when it is shown, and why.
    refused: Option<(Timestamp, String)>,
}

impl BackgroundTask for RevocationTask {
    const NAME: &'static str = "certificate_revocations";
    const RUNS_ON: RunsOn = RunsOn::LeaderOnly;

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let now = self.engines.host.clocks.now().wall;
        let record_result = self.record_public_certificate(now).await;
        if let Some((account, certificate)) = self.due_revocation(now) {
            let names = certificate.names.join(", ");
            let describe = |why: String| {
                to_short_line(&format!("cannot revoke a certificate for {names}: {why}"))
            };
            match self.revoke(account, certificate.clone()).await {
                Ok(None) => {}
                Ok(Some(refusal)) => {
                    self.refused = Some((now.after(REFUSAL_ALERT_DURATION), describe(refusal)))
                }
                Err(error) => {
                    let problem = describe(format!("{error:#}"));
                    self.failed
                        .insert(certificate.serial, (now.after(RETRY_DELAY), problem));
                }
            }
        }
        if let Err(error) = record_result {
            let problem = format!("cannot read a server's certificate: {error:#}");
            return BackgroundTaskOutcome::failed(Next::After(POLL_INTERVAL), problem);
        }
        let next = Next::OnLogOrAfter(POLL_INTERVAL);
        self.refused.take_if(|(until, _)| *until <= now);
        match self.failed.values().next().or(self.refused.as_ref()) {
            Some((_, problem)) => BackgroundTaskOutcome::failed(next, problem.clone()),
            None => BackgroundTaskOutcome::ok(next),
        }
    }
}

impl RevocationTask {
    pub(crate) const fn new(engines: Arc<EngineHost>) -> Self {
        Self {
            engines,
            failed: BTreeMap::new(),
            refused: None,
        }
    }

    async fn record_public_certificate(&self, now: Timestamp) -> anyhow::Result<()> {
        let due = {
            let views = self.engines.host.views();
            views
                .compute
                .networks()
                .certificate_to_record(now)
                .map(|(subject, issued)| (subject, issued.clone()))
        };
        let Some((subject, issued)) = due else {
            return Ok(());
        };
        let certificate = first_certificate(&self.engines.decrypt_certificate(&issued).await?)?;
        let noted = CertificateNoted {
            subject,
            names: issued.names,
            directory: issued.directory,
            serial: issued.serial,
            expires_at: issued.expires_at,
            certificate,
        };
        self.submit_command(CertificateCommand::Noted(noted)).await
    }

    fn due_revocation(&mut self, now: Timestamp) -> Option<(AcmeSet, CertificateNoted)> {
        let views = self.engines.host.views();
        let due = Vec::from_iter(views.compute.networks().certificates_to_revoke(now));
        self.failed
            .retain(|serial, _| due.iter().any(|certificate| certificate.serial == *serial));
        let is_ready = |certificate: &&CertificateNoted| {
            self.failed
                .get(&certificate.serial)
                .is_none_or(|(retry, _)| *retry <= now)
        };
        Some((
            views.compute.networks().acme()?.clone(),
            due.into_iter().find(is_ready)?.clone(),
        ))
    }

    /// Revokes a certificate. Returns the reason if it cannot ever be revoked.
    async fn revoke(
        &self,
        account: AcmeSet,
        noted: CertificateNoted,
    ) -> anyhow::Result<Option<String>> {
        let problem = if noted.directory == account.settings.directory {
            let key = self
                .engines
                .secrets
                .open(account.key, ACCOUNT_KEY_PURPOSE.to_owned())
                .await?;
            let authority = self.engines.acme_client(&account.settings);
            let answer = timeout(
                MAX_REVOCATION_TIME,
                authority.revoke(&key, &noted.certificate),
            )
            .await;
            answer.map_err(|_| anyhow!("the authority has not answered in time"))??
        } else {
            Some(format!(
                "the cluster has no account at {} any more",
                noted.directory
            ))
        };
        let CertificateNoted {
            subject,
            names,
            serial,
            ..
        } = noted;
        let problem = problem.as_deref().map(to_short_line);
        let revoked = CertificateRevoked {
            subject,
            names,
            serial,
            problem: problem.clone(),
        };
        self.submit_command(CertificateCommand::Revoked(revoked))
            .await?;
        Ok(problem)
    }

    async fn submit_command(&self, command: CertificateCommand) -> anyhow::Result<()> {
        let written = self
            .engines
            .submit_and_await(ComputeCommand::Certificate(command))
            .await;
        written.map(drop).map_err(|problem| anyhow!(problem.detail))
    }
}
