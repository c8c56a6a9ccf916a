//! Background task that renews this host's certificate with a new key: after 30 of its 90 days,
//! when another CA begins to sign, or for a new address. New connections of peers and browsers use
//! it at once. The task also updates the file of trusted CAs from the log.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use api::CertificateSetter;
use chrono::NaiveDateTime;
use consensus::rt::join::{self, Certified, HostKey, JoinHandler};
use consensus::rt::tls::{PeerTls, signing_authority_hash};
use consensus::rt::transport::PeerSender;
use log_format::time::Timestamp;
use node::Trust;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, UnixTime};
use tokio::sync::watch;

use super::authority::{self, KeyFile};
use super::enrolment::{EnrolmentService, NOT_RECORDED};
use super::temporary_signer::TemporarySigner;
use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::state::Certificates;

/// A certificate older than this is renewed. Two thirds of its life remain for retries.
const RENEW_AFTER: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// How often to check the certificate.
const POLL_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// How soon to check again after a failure.
const POLL_INTERVAL_SHORT: Duration = Duration::from_secs(10);
/// How often to check after a start, and while a new CA takes over. Renewal needs a leader, and the
/// leader renews first.
pub(crate) const POLL_INTERVAL_URGENT: Duration = Duration::from_secs(2);
/// For this long after its start, a host may be missing from the log without a warning.
const STARTUP_GRACE: Duration = Duration::from_secs(60);
/// The maximum number of hosts that are asked, one after the other, until one signs.
const MAX_HOSTS_ASKED: usize = 8;

pub(crate) struct CertificateTask {
    pub(crate) host: Arc<HostHandle>,
    pub(crate) enrolment: Arc<EnrolmentService>,
    pub(crate) peers: PeerSender,
    /// Sets the console's certificate; `None` if the console has a key of its own.
    pub(crate) console: Option<CertificateSetter>,
    pub(crate) ca_key: KeyFile,
    /// The CAs that the log has recorded.
    pub(crate) trust: watch::Receiver<Trust>,
    /// When to check again, by the monotonic clock.
    pub(crate) next_check_at: Duration,
    /// The result of [`Self::address_in_log`] at the last run.
    pub(crate) address: Option<IpAddr>,
}

impl BackgroundTask for CertificateTask {
    const NAME: &'static str = "certificates";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let now = self.host.clocks.now().monotonic;
        let has_other_authorities = self.trust.has_changed().unwrap_or_default();
        let address = self.address_in_log();
        let has_moved = std::mem::replace(&mut self.address, address) != address
            && self
                .host
                .certificate
                .tls()
                .is_ok_and(|tls| self.lacks_address(&tls));
        if now < self.next_check_at && !has_other_authorities && !has_moved {
            return BackgroundTaskOutcome::ok(Next::OnLogOrAfter(self.next_check_at - now));
        }
        self.trust.mark_unchanged();
        let polled = match self.update_trust_from_log() {
            Ok(()) => self.renew_if_due().await,
            Err(error) => Err(error),
        };
        let (pause, problem) = match polled {
            Ok(pause) => (pause, None),
            Err(error) if now < STARTUP_GRACE && error.to_string().ends_with(NOT_RECORDED) => {
                (POLL_INTERVAL_URGENT, None)
            }
            Err(error) => {
                let error = format!("{error:#}");
                tracing::warn!(error, "cannot renew the certificate; trying again soon");
                // Retry soon after a start, since the host that can sign may have started a moment
                // later.
                let is_urgent = now < STARTUP_GRACE && self.has_invalid_dates();
                (
                    if is_urgent {
                        POLL_INTERVAL_URGENT
                    } else {
                        POLL_INTERVAL_SHORT
                    },
                    Some(error),
                )
            }
        };
        self.next_check_at = self.host.clocks.now().monotonic + pause;
        let next = Next::OnLogOrAfter(pause);
        problem.map_or(BackgroundTaskOutcome::ok(next), |problem| {
            BackgroundTaskOutcome::failed(next, problem)
        })
    }
}

impl CertificateTask {
    /// Updates the trusted CAs from the log, and switches to a key that was prepared for the newest
    /// CA.
    pub(crate) fn update_trust_from_log(&self) -> anyhow::Result<()> {
        let trust = self.host.state.trust.borrow().clone();
        self.ca_key
            .activate_prepared_key(&trust)
            .context("use the key of the new authority")?;
        let mut tls = self.host.certificate.tls()?;
        let trusted = authority::trusted_cas_pem(&tls.ca_pem, &trust)?;
        if trusted != tls.ca_pem {
            let old_hashes = authority::ca_key_hashes(&tls.ca_pem)?;
            tls.ca_pem = trusted;
            self.peers
                .set_tls(&tls)
                .context("trust other authorities")?;
            self.host.certificate.replace_authorities(&tls.ca_pem)?;
            let new_hashes = authority::ca_key_hashes(&tls.ca_pem)?;
            tracing::info!(
                authorities = new_hashes.len(),
                "the trusted authorities changed"
            );
            if old_hashes.iter().any(|hash| !new_hashes.contains(hash)) {
                self.peers.reconnect();
            }
        }
        self.publish_certificates(&tls)
    }

    /// Publishes the CA that signed this host's certificate, and the trusted CAs.
    fn publish_certificates(&self, tls: &PeerTls) -> anyhow::Result<()> {
        let at = valid_from(&tls.cert_pem).context("read the certificate's age")?;
        let at = UnixTime::since_unix_epoch(Duration::from_nanos(at.nanos()));
        let signer = signing_authority_hash(&tls.cert_pem, &tls.ca_pem, at)?;
        let certificates = Certificates {
            signer,
            trusted: authority::ca_key_hashes(&tls.ca_pem)?,
            ends: latest_expiry(&tls.ca_pem),
        };
        self.host.state.certificates.send_replace(certificates);
        Ok(())
    }

    async fn renew_if_due(&self) -> anyhow::Result<Duration> {
        let tls = self.host.certificate.tls()?;
        let issued_at = valid_from(&tls.cert_pem).context("read the certificate's age")?;
        // A certificate that is not valid yet was signed while the clock was ahead.
        let now = self.host.clocks.system();
        let is_due =
            now.since(issued_at) >= RENEW_AFTER || now < issued_at || self.lacks_address(&tls);
        let newest = authority::newest_ca_hash(&self.host.state.trust.borrow());
        let has_old_signer =
            newest.is_some() && self.host.state.certificates.borrow().signer != newest;
        if !is_due && has_old_signer && !self.leader_signs_with(newest) {
            return Ok(POLL_INTERVAL_URGENT);
        }
        if !is_due && !has_old_signer {
            return Ok(POLL_INTERVAL);
        }
        let key = HostKey::generate()?;
        let temporary_signer = TemporarySigner {
            host: Arc::clone(&self.host),
            ca_key: self.ca_key.clone(),
        };
        let was_out_of_date = self.has_invalid_dates();
        let (cert_pem, ca_pem) = match was_out_of_date && temporary_signer.may_sign() {
            true => temporary_signer.sign(self.host.identity.host, &key.public_key())?,
            false => self.request_certificate(&tls, &key).await?,
        };
        // The leader may have applied more of the log than this host.
        let ca_pem = authority::trusted_cas_pem(
            &[tls.ca_pem, ca_pem].concat(),
            &self.host.state.trust.borrow(),
        )?;
        let new_tls = PeerTls {
            ca_pem,
            cert_pem,
            key_pem: key.pem().into_bytes(),
        };
        // Check that peers would accept the new certificate. If not, keep the old one, which is
        // valid for weeks.
        let signer = signing_authority_hash(&new_tls.cert_pem, &new_tls.ca_pem, UnixTime::now())?;
        ensure!(
            signer.is_some(),
            "the new certificate is not good now: compare this host's clock with the leader's"
        );
        // Fails if key and certificate do not match, or if it names another host.
        self.peers
            .set_tls(&new_tls)
            .context("use the new certificate")?;
        self.host.certificate.replace(&new_tls)?;
        if let Some(console) = &self.console {
            console
                .set(&new_tls.cert_pem, &new_tls.key_pem)
                .context("show the new certificate to browsers")?;
        }
        self.publish_certificates(&new_tls)?;
        if was_out_of_date
            && valid_from(&new_tls.cert_pem)
                .is_some_and(|issued_at| now.since(issued_at) >= RENEW_AFTER)
        {
            tracing::info!("using a stopgap until a leader signs");
            return Ok(POLL_INTERVAL_SHORT);
        }
        tracing::info!("certificate renewed");
        Ok(if has_old_signer {
            POLL_INTERVAL_URGENT
        } else {
            POLL_INTERVAL
        })
    }

    /// The address of this host's start-up configuration, once the log has it as the host's own.
    fn address_in_log(&self) -> Option<IpAddr> {
        let this_host = self.host.identity.host;
        let address = self.host.addresses.configured.get(&this_host)?.ip();
        self.host
            .views()
            .hosts
            .get(this_host)?
            .addresses
            .contains(&address)
            .then_some(address)
    }

    fn lacks_address(&self, tls: &PeerTls) -> bool {
        self.address
            .is_some_and(|address| !names_address(&tls.cert_pem, address))
    }

    /// Whether a trusted CA signed this host's certificate, and only its dates are wrong.
    fn has_invalid_dates(&self) -> bool {
        let Ok(tls) = self.host.certificate.tls() else {
            return false;
        };
        self.host.state.certificates.borrow().signer.is_some()
            && matches!(
                signing_authority_hash(&tls.cert_pem, &tls.ca_pem, UnixTime::now()),
                Ok(None)
            )
    }

    /// Whether the leader has renewed its own certificate under the CA `newest`. The leader renews
    /// before all other hosts.
    fn leader_signs_with(&self, newest: Option<[u8; 32]>) -> bool {
        let overview = self.host.overview().clone();
        let Some(overview) = overview else {
            return false;
        };
        if overview.leader == Some(overview.host) {
            return self.ca_key.hash() == newest;
        }
        let leader = overview
            .hosts
            .iter()
            .find(|host| overview.leader == Some(host.host));
        leader.is_some_and(|leader| leader.status.authority == newest)
    }

    /// Requests a new certificate from the leader, which may be this host, or from any host if the
    /// leader is unknown.
    async fn request_certificate(
        &self,
        tls: &PeerTls,
        key: &HostKey,
    ) -> anyhow::Result<(Vec<u8>, Vec<u8>)> {
        let this_host = self.host.identity.host;
        let leader = self.host.leader();
        if leader == Some(this_host) {
            return issued_pems(self.enrolment.renew(this_host, key.public_key()).await)?
                .context("nobody leads now");
        }
        let members = self.host.peers();
        let candidates = leader
            .and_then(|leader| members.get_key_value(&leader))
            .into_iter()
            .chain(&members);
        let mut refusal = None;
        let mut last_error = None;
        for (member, address) in candidates.take(MAX_HOSTS_ASKED) {
            let address = self.host.paths.address_for(*member, *address);
            match join::renew(tls, self.host.identity.cluster, this_host, address, key).await {
                Ok(Certified::Elsewhere { .. }) => {}
                // Without a leader, the next host may have the key for a temporary certificate.
                Ok(Certified::Refused { reason }) if leader.is_none() => {
                    refusal = refusal.or(Some(reason))
                }
                Ok(answer) => return issued_pems(answer)?.context("nobody leads now"),
                Err(error) => last_error = Some(error),
            }
        }
        match (refusal, last_error) {
            (Some(reason), _) => bail!("no host signs now: {reason}"),
            (None, Some(error)) => Err(error.into()),
            (None, None) => bail!("no host signs now"),
        }
    }
}

fn issued_pems(answer: Certified) -> anyhow::Result<Option<(Vec<u8>, Vec<u8>)>> {
    match answer {
        Certified::Issued {
            certificate_pem,
            ca_pem,
            details: _,
        } => Ok(Some((certificate_pem, ca_pem))),
        Certified::Elsewhere { .. } => Ok(None),
        Certified::Refused { reason } => bail!("the leader refuses: {reason}"),
    }
}

/// Whether a certificate has this `iPAddress` among its names (RFC 5280, section 4.2.1.6).
fn names_address(pem: &[u8], address: IpAddr) -> bool {
    // 0x87 is the DER tag of an `iPAddress` name. Its length and the address follow.
    let name = match address {
        IpAddr::V4(address) => [&[0x87, 4], address.octets().as_slice()].concat(),
        IpAddr::V6(address) => [&[0x87, 16], address.octets().as_slice()].concat(),
    };
    CertificateDer::from_pem_slice(pem)
        .is_ok_and(|der| der.windows(name.len()).any(|part| part == name))
}

fn valid_from(pem: &[u8]) -> Option<Timestamp> {
    validity(&CertificateDer::from_pem_slice(pem).ok()?).map(|(from, _)| from)
}

/// The latest expiry among these certificates.
fn latest_expiry(pem: &[u8]) -> Option<Timestamp> {
    CertificateDer::pem_slice_iter(pem)
        .filter_map(|certificate| Some(validity(&certificate.ok()?)?.1))
        .max()
}

/// The beginning and the end of a certificate's validity. A minimal DER reader is enough, since the
/// certificate is this cluster's own.
fn validity(certificate: &[u8]) -> Option<(Timestamp, Timestamp)> {
    let (_, certificate, _) = split_der_element(certificate)?;
    let (_, mut signed, _) = split_der_element(certificate)?;
    // Skips the optional version, the serial number, the algorithm and the issuer.
    // 0xa0 is the DER tag of the version.
    if signed.first() == Some(&0xa0) {
        signed = split_der_element(signed)?.2;
    }
    for _ in 0..3 {
        signed = split_der_element(signed)?.2;
    }
    let (_, validity, _) = split_der_element(signed)?;
    Some((
        parse_der_time(validity)?,
        parse_der_time(split_der_element(validity)?.2)?,
    ))
}

fn parse_der_time(der: &[u8]) -> Option<Timestamp> {
    let (kind, time, _) = split_der_element(der)?;
    let text = std::str::from_utf8(time).ok()?;
    let text = match kind {
        // UTCTime: years until 2049 in two digits.
        0x17 => format!("20{text}"),
        _ => text.to_owned(),
    };
    let parsed = NaiveDateTime::parse_from_str(&text, "%Y%m%d%H%M%SZ").ok()?;
    u64::try_from(parsed.and_utc().timestamp())
        .ok()
        .map(Timestamp::from_seconds)
}

/// Splits off the first DER element: its tag, its contents, and the remaining bytes.
fn split_der_element(der: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (tag, rest) = der.split_first()?;
    let (length_byte, rest) = rest.split_first()?;
    let (length, rest) = match length_byte {
        0..=0x7f => (usize::from(*length_byte), rest),
        _ => {
            let (bytes, rest) = rest.split_at_checked(usize::from(length_byte & 0x7f))?;
            let fold =
                |length: usize, byte: &u8| length.checked_mul(256)?.checked_add(usize::from(*byte));
            (bytes.iter().try_fold(0, fold)?, rest)
        }
    };
    let (contents, remaining) = rest.split_at_checked(length)?;
    Some((*tag, contents, remaining))
}

#[cfg(test)]
mod tests {
    use config::provision::{Authority, Subject};
    use log_format::ids::{ClusterId, HostId};
    use rcgen::{CertificateParams, KeyPair};

    use super::*;

    #[test]
    fn a_certificates_age_is_read_from_it() {
        for (year, seconds) in [(2026, 1_773_964_800), (2051, 2_562_883_200)] {
            let mut params = CertificateParams::default();
            params.not_before = rcgen::date_time_ymd(year, 3, 20);
            params.not_after = rcgen::date_time_ymd(year + 1, 1, 1);
            let pem = params
                .self_signed(&KeyPair::generate().unwrap())
                .unwrap()
                .pem();
            assert_eq!(
                valid_from(pem.as_bytes()),
                Some(Timestamp::from_seconds(seconds)),
                "{year}"
            );
        }
        assert_eq!(valid_from(b"nothing"), None);
        assert_eq!(split_der_element(&[0x30, 0x82, 0xff]), None);
    }

    #[test]
    fn a_certificate_is_valid_by_either_clock_of_its_signer() {
        const CLUSTER: ClusterId = ClusterId::new([7; 16]);
        const DAY: Duration = Duration::from_secs(86_400);
        let (ca, ca_key) = Authority::create_first_pem(CLUSTER).unwrap();
        let authority = Authority::load(CLUSTER, ca.clone(), ca_key).unwrap();
        let earliest = Timestamp::from_seconds(1_770_000_000);
        let latest = earliest.after(200 * DAY);
        let subject = Subject {
            cluster: CLUSTER,
            host: HostId::new(2),
            name: "two".to_owned(),
            addresses: Vec::new(),
        };
        let key = HostKey::generate().unwrap();
        let certificate = authority
            .sign(&subject, &key.public_key(), earliest, latest)
            .unwrap();
        let is_good = |at: Timestamp| {
            let at = UnixTime::since_unix_epoch(Duration::from_nanos(at.nanos()));
            signing_authority_hash(certificate.as_bytes(), ca.as_bytes(), at)
                .unwrap()
                .is_some()
        };
        assert_eq!(
            [earliest, latest, latest.after(91 * DAY)].map(is_good),
            [true, true, false]
        );
    }
}
