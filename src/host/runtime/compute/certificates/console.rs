//! Gives this host's console the certificates for its names.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::CertificateSetter;
use log_format::event::CertificateIssued;
use log_format::ids::SecretId;

use crate::runtime::compute::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

const RETRY_AFTER: Duration = Duration::from_secs(1);

pub(crate) struct ConsoleCertificateTask {
    engines: Arc<EngineHost>,
    console: CertificateSetter,
    /// Which certificate the console has for each name.
    installed: BTreeMap<String, SecretId>,
}

impl BackgroundTask for ConsoleCertificateTask {
    const NAME: &'static str = "console_certificates";
    const PAUSE: Duration = Duration::from_millis(100);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let mut outcome = BackgroundTaskOutcome::ok(Next::OnLog);
        for issued in self.new_certificates() {
            let name = issued.names.concat();
            match self
                .engines
                .decrypt_certificate(&issued)
                .await
                .and_then(|pem| Ok(self.console.set_for_name(&name, &pem)?))
            {
                Ok(()) => _ = self.installed.insert(name, issued.pem.key),
                Err(error) => {
                    outcome = BackgroundTaskOutcome::failed(
                        Next::After(RETRY_AFTER),
                        format!("the console lacks its certificate for {name}: {error:#}"),
                    );
                }
            }
        }
        outcome
    }
}

impl ConsoleCertificateTask {
    pub(crate) const fn new(engines: Arc<EngineHost>, console: CertificateSetter) -> Self {
        Self {
            engines,
            console,
            installed: BTreeMap::new(),
        }
    }

    /// Forgets the names that were removed, and returns the certificates that the console does not
    /// have yet.
    fn new_certificates(&mut self) -> Vec<CertificateIssued> {
        let has_keys = !self.engines.is_sensor_only(self.engines.local_host_id());
        let views = self.engines.host.views();
        let console_certificates = views
            .compute
            .networks()
            .certificates()
            .take_while(|certificate| has_keys && certificate.server.is_none());
        let wanted = BTreeMap::from_iter(console_certificates.filter_map(|certificate| {
            certificate
                .names
                .first()
                .zip(certificate.record.issued.as_ref())
        }));
        for (name, _) in self
            .installed
            .extract_if(.., |name, _| !wanted.contains_key(name))
        {
            self.console.remove(&name);
        }
        let changes = wanted
            .into_iter()
            .filter(|(name, issued)| self.installed.get(*name) != Some(&issued.pem.key));
        changes.map(|(_, issued)| issued.clone()).collect()
    }
}
