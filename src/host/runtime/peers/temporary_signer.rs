//! Signs temporary certificates while there is no leader. Normally the leader signs, but hosts with
//! expired certificates cannot elect one. So a host with the CA's key signs for itself at any time,
//! since that key proves more than a certificate. It also signs for another member within the grace
//! period.
//!
//! A temporary certificate is due for renewal at once, so the next leader replaces it.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use config::provision::{self, Authority, Subject};
use consensus::rt::join::{Answer, Certified, JoinHandler, JoinRequest};
use log_format::ids::HostId;
use projections::cluster::HostState;

use super::authority::{self, KeyFile};
use super::enrolment::EnrolmentService;
use crate::runtime::handle::HostHandle;

/// How far a temporary certificate is backdated, which is as far as it is valid ahead. A wrong
/// clock may be why it is needed.
const BACKDATED_BY: Duration = Duration::from_secs(90 * 24 * 60 * 60);

pub(crate) struct TemporarySigner {
    pub(crate) host: Arc<HostHandle>,
    pub(crate) ca_key: KeyFile,
}

impl TemporarySigner {
    /// Whether there is no leader, and this host has the key of a CA that it trusts.
    pub(crate) fn may_sign(&self) -> bool {
        let is_trusted = |hash| {
            self.host
                .state
                .certificates
                .borrow()
                .trusted
                .contains(&hash)
        };
        self.host.leader().is_none() && self.ca_key.hash().is_some_and(is_trusted)
    }

    /// Signs a temporary certificate for a member. Returns it with the trusted CAs, in PEM.
    pub(crate) fn sign(
        &self,
        member: HostId,
        public_key: &[u8],
    ) -> anyhow::Result<(Vec<u8>, Vec<u8>)> {
        let subject = self.subject(member)?;
        let ca_pem = self.host.certificate.tls()?.ca_pem;
        let key =
            config::text_file::read_pem(&self.ca_key.0).context("read the authority's key")?;
        let cross_signed_certificate = authority::cross_signed_certificate(
            &self.host.state.trust.borrow(),
            provision::key_hash(&key)?,
        );
        let authority = Authority::load(subject.cluster, String::from_utf8(ca_pem.clone())?, key)?;
        let (earliest, latest) = self.host.clocks.earlier_and_later_now();
        let mut certificate =
            authority.sign(&subject, public_key, earliest.before(BACKDATED_BY), latest)?;
        certificate.extend(cross_signed_certificate);
        tracing::warn!(host = %member, "signed a stopgap: the certificate is out of date, and nobody leads");
        Ok((certificate.into_bytes(), ca_pem))
    }

    /// Builds a certificate's subject from the log, or from the configuration for a founding host
    /// that has never run.
    fn subject(&self, host: HostId) -> anyhow::Result<Subject> {
        let cluster = self.host.identity.cluster;
        let configured = &self.host.addresses;
        let Some(row) = self.host.views().hosts.get(host).cloned() else {
            let name = configured
                .names
                .get(&host)
                .context("the host is not in the log")?
                .clone();
            let addresses = configured
                .of(host, None)
                .iter()
                .map(|address| address.ip())
                .collect();
            return Ok(Subject {
                cluster,
                host,
                name,
                addresses,
            });
        };
        ensure!(
            row.state != HostState::Removed,
            "the host does not belong to the cluster any more"
        );
        // A joining host's address counts only if the host has connected from it. It is then among
        // the addresses in its row.
        let founder_address = if row.token.is_none() {
            configured.of(host, row.peer)
        } else {
            None
        };
        let addresses = row
            .addresses
            .iter()
            .copied()
            .chain(founder_address.map(|address| address.ip()))
            .collect();
        Ok(Subject {
            cluster,
            host,
            name: row.name.visible(),
            addresses,
        })
    }
}

/// The join handler, extended by temporary certificates for members that lack the CA's key.
pub(crate) struct EnrolmentHandler {
    pub(crate) enrolment: Arc<EnrolmentService>,
    pub(crate) temporary_signer: TemporarySigner,
}

impl JoinHandler for EnrolmentHandler {
    fn join(&self, request: JoinRequest) -> Answer<'_> {
        self.enrolment.join(request)
    }

    fn renew(&self, host: HostId, public_key: Bytes) -> Answer<'_> {
        self.enrolment.renew(host, public_key)
    }

    fn renew_expired(&self, host: HostId, public_key: Bytes) -> Answer<'_> {
        if !self.temporary_signer.may_sign() {
            return self.renew(host, public_key);
        }
        Box::pin(std::future::ready(
            match self.temporary_signer.sign(host, &public_key) {
                Ok((certificate_pem, ca_pem)) => Certified::Issued {
                    certificate_pem,
                    ca_pem,
                    details: Bytes::new(),
                },
                Err(error) => Certified::Refused {
                    reason: format!("{error:#}"),
                },
            },
        ))
    }

    fn was_removed(&self, host: HostId) -> bool {
        self.enrolment.was_removed(host)
    }

    fn may_be_new(&self, host: HostId) -> bool {
        self.enrolment.may_be_new(host)
    }
}
