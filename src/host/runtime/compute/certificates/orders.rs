//! The leader orders the certificates that are due, one after the other.

use std::sync::Arc;
use std::time::Duration;

use actuators::fetch::Fetcher;
use actuators::fetch::acme::AcmeClient;
use anyhow::{Context, bail, ensure};
use api::ports::RunsOn;
use engine_protocol::session::{CertificateSession, SessionRequest};
use log_format::event::{
    AcmeSet, AcmeSettings, CertificateFailed, CertificateIssued, Sealed, Subject,
};
use projections::inventory::Server;
use projections::model::ComputeCommand;
use projections::networks::{CertificateCommand, foreign_name_text};
use tokio::time::timeout;

use super::challenges::{ChallengeTargets, Challenges};
use super::{CERTIFICATE_PURPOSE, to_short_line};
use crate::runtime::compute::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// The purpose under which the account's key is encrypted.
pub(super) const ACCOUNT_KEY_PURPOSE: &str = "key of the account for certificates";
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// The pause after an order that the log has not recorded. The CA counts each order against its
/// rate limit.
const PAUSE_WITHOUT_LOG: Duration = Duration::from_secs(300);
const MAX_ORDER_TIME: Duration = Duration::from_secs(1_800);

pub(crate) struct CertificateOrderTask(pub(crate) Arc<EngineHost>);

struct DueOrder {
    account: AcmeSet,
    server: Option<Subject>,
    names: Vec<String>,
    /// A name in the certificate that belongs to another customer, if there is one.
    foreign_name: Option<String>,
    previous_certificate: Option<CertificateIssued>,
    targets: ChallengeTargets,
}

impl BackgroundTask for CertificateOrderTask {
    const NAME: &'static str = "certificate_orders";
    const RUNS_ON: RunsOn = RunsOn::LeaderOnly;

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        // A new leader may not have applied its predecessor's last order yet.
        if self.due_order().is_some()
            && self.0.host.catch_up_with_leader().await.is_some()
            && let Some(due) = self.due_order()
            && let Err(problem) = self
                .0
                .submit_and_await(ComputeCommand::Certificate(self.attempt_order(due).await))
                .await
        {
            return BackgroundTaskOutcome::failed(Next::After(PAUSE_WITHOUT_LOG), problem.detail);
        }
        BackgroundTaskOutcome::ok(Next::OnLogOrAfter(POLL_INTERVAL))
    }
}

impl CertificateOrderTask {
    fn due_order(&self) -> Option<DueOrder> {
        let now = self.0.host.clocks.now().wall;
        let compute = &self.0.host.views().compute;
        let certificate = compute.networks().certificate_to_order(now)?;
        let is_foreign = |name: &&String| {
            certificate.server.is_some_and(|server| {
                compute
                    .networks()
                    .is_name_of_another(name, &server.profile.customer)
            })
        };
        Some(DueOrder {
            account: compute.networks().acme()?.clone(),
            server: certificate.server.map(Server::subject),
            names: certificate.names.to_vec(),
            foreign_name: certificate.names.iter().find(is_foreign).cloned(),
            previous_certificate: certificate.record.issued.clone(),
            targets: ChallengeTargets::of(compute, certificate.server),
        })
    }

    async fn attempt_order(&self, due: DueOrder) -> CertificateCommand {
        let authority = self.0.acme_client(&due.account.settings);
        let mut challenges = Challenges::new(&self.0, &due.targets);
        let result = timeout(
            MAX_ORDER_TIME,
            self.order_certificate(&due, &authority, &mut challenges),
        )
        .await;
        let now = self.0.host.clocks.now().wall;
        let hook_problem = challenges.end();
        match result.context("the order takes too long").flatten() {
            Ok(issued) => CertificateCommand::Issued(issued),
            Err(error) => {
                let prefix = if hook_problem.is_some()
                    && !error
                        .to_string()
                        .starts_with(CertificateFailed::RATE_LIMITED)
                {
                    "the hook for DNS has failed, and so has HTTP: "
                } else {
                    ""
                };
                let problem = to_short_line(&format!("{prefix}{error:#}"));
                let not_before = authority.not_before(now);
                CertificateCommand::Failed(CertificateFailed {
                    server: due.server,
                    names: due.names,
                    at: now,
                    problem,
                    hook_problem,
                    not_before,
                })
            }
        }
    }

    async fn order_certificate(
        &self,
        due: &DueOrder,
        authority: &AcmeClient,
        challenges: &mut Challenges<'_>,
    ) -> anyhow::Result<CertificateIssued> {
        let engines = &self.0;
        let DueOrder {
            account: AcmeSet { settings, key },
            server,
            names,
            targets,
            ..
        } = due;
        if let Some(name) = &due.foreign_name {
            bail!("{}", foreign_name_text(name));
        }
        let previous_pem = match due
            .previous_certificate
            .as_ref()
            .filter(|certificate_issued| certificate_issued.directory == settings.directory)
        {
            Some(previous_pem) => engines.decrypt_certificate(previous_pem).await.ok(),
            None => None,
        };
        let account_key = engines
            .secrets
            .open(key.clone(), ACCOUNT_KEY_PURPOSE.to_owned())
            .await?;
        let (_, key) = engines
            .run_session(
                targets.first_host()?,
                SessionRequest::Certificate(CertificateSession::Key),
                Vec::new(),
            )
            .await?;
        let mut order = authority
            .order(&account_key, names, previous_pem.as_deref())
            .await?;
        let names_in_dns = challenges
            .present(&order.challenges, settings.dns_hook.as_deref())
            .await?;
        order.validate(&names_in_dns).await?;
        let issued = order.finish(&key).await?;
        ensure!(
            engines.host.clocks.now().wall < issued.renew_at,
            "the new certificate is old already; check the hosts' clocks"
        );
        Ok(CertificateIssued {
            server: server.clone(),
            names: names.clone(),
            directory: settings.directory.clone(),
            serial: issued.serial,
            renew_at: issued.renew_at,
            expires_at: issued.expires_at,
            pem: engines
                .secrets
                .seal(issued.pem.into_bytes(), CERTIFICATE_PURPOSE.to_owned())
                .await?,
        })
    }
}

impl EngineHost {
    pub(super) fn acme_client(&self, settings: &AcmeSettings) -> AcmeClient {
        AcmeClient::new(
            &Fetcher::new(self.outside.clone(), self.host.hosts_addresses()),
            settings,
        )
    }

    /// Creates or updates the ACME account at a CA, and returns the account's key.
    pub(in crate::runtime::compute) async fn register_account(
        &self,
        settings: AcmeSettings,
        binding: Option<(String, String)>,
    ) -> anyhow::Result<Sealed> {
        let former = self
            .host
            .views()
            .compute
            .networks()
            .acme()
            .filter(|acme| acme.settings.directory == settings.directory)
            .cloned();
        let former = match former {
            Some(former) => self
                .secrets
                .open(former.key, ACCOUNT_KEY_PURPOSE.to_owned())
                .await
                .ok(),
            None => None,
        };
        let key = self
            .acme_client(&settings)
            .register(&settings.email, former, binding.as_ref())
            .await?;
        Ok(self
            .secrets
            .seal(key, ACCOUNT_KEY_PURPOSE.to_owned())
            .await?)
    }
}
