//! Gets certificates from a certificate authority (CA) by ACME (RFC 8555). The library implements
//! the protocol, and sends its requests through a [`Fetcher`].

mod link;
mod renewal;

use std::time::Duration;

use anyhow::{Context, anyhow, bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use instant_acme::{
    Account, AccountBuilder, AuthorizationStatus, ChallengeType, Error, ExternalAccountKey,
    Identifier, Key, NewAccount, NewOrder, OrderStatus, Problem, RetryPolicy, RevocationReason,
    RevocationRequest,
};
use log_format::event::AcmeSettings;
use log_format::time::Timestamp;
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair, PublicKeyData};
use rustls::client::verify_server_name;
use rustls::server::ParsedCertificate;
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use sha2::{Digest, Sha256};

use self::link::AcmeHttpClient;
pub use self::renewal::RenewalWindow;
use super::Fetcher;

/// The key ID and the key of an external account.
type ExternalCredentials = (String, String);

/// How the CA is polled until it has validated the challenges, and until it has issued the
/// certificate.
const POLLING: RetryPolicy = RetryPolicy::new()
    .backoff(1.5)
    .timeout(Duration::from_secs(180));
/// The size of a chain is limited, because it is stored in the cluster's log with its key.
const MAX_CHAIN_BYTES: usize = 32 << 10;
/// The maximum length of a common name (RFC 5280, appendix A).
const MAX_COMMON_NAME: usize = 64;
const PEM_LINE_BYTES: usize = 48;

/// An ACME client for one certificate authority (CA), identified by its directory URL.
pub struct AcmeClient {
    link: AcmeHttpClient,
    directory: String,
}

/// The challenges that the CA offers for one name.
#[derive(Debug)]
pub struct Challenge {
    pub name: String,
    /// The response for HTTP-01 on port 80: the token, a dot, and the account's thumbprint.
    pub http: Option<String>,
    /// The text of the TXT record for DNS-01.
    pub dns: Option<String>,
}

/// An order whose challenges are not validated yet.
pub struct Order {
    order: instant_acme::Order,
    names: Vec<String>,
    /// The challenges of the names for which the CA has no valid authorization yet.
    pub challenges: Vec<Challenge>,
}

/// A certificate that has the ordered names and key.
pub struct IssuedCertificate {
    /// The key, and then the chain.
    pub pem: String,
    /// The serial number, in hexadecimal.
    pub serial: String,
    /// When to renew the certificate: after two thirds of its lifetime.
    pub renew_at: Timestamp,
    pub expires_at: Timestamp,
}

impl AcmeClient {
    /// Creates a client. No request is sent yet.
    pub fn new(fetcher: &Fetcher, settings: &AcmeSettings) -> Self {
        let fetcher = Fetcher {
            authorities: settings.directory_ca.clone(),
            ..fetcher.for_server(settings.may_be_inside)
        };
        Self {
            link: AcmeHttpClient::new(fetcher),
            directory: settings.directory.clone(),
        }
    }

    /// The time before which the CA wants no further request, according to its last `Retry-After`.
    pub fn not_before(&self, now: Timestamp) -> Option<Timestamp> {
        self.link.not_before(now)
    }

    /// Agrees to the CA's terms of service, and returns the key of an account with this contact.
    /// The account of a former key is kept unless it is closed, since CAA records may name it.
    /// `binding` has the id and the key of an external account (RFC 8555, 7.3.4).
    pub async fn register(
        &self,
        email: &str,
        former_key: Option<Vec<u8>>,
        binding: Option<&(String, String)>,
    ) -> anyhow::Result<Vec<u8>> {
        let binding = binding.map(external_account).transpose()?;
        let address = format!("mailto:{email}");
        let contact = &[address.as_str()];
        if binding.is_none()
            && let Some(key) = former_key
        {
            match self.find_or_create_account(&key).await {
                Ok(account) => {
                    return account
                        .update_contacts(contact)
                        .await
                        .map(|()| key)
                        .map_err(explain_error);
                }
                Err(Error::Api(Problem {
                    status: Some(400..=403),
                    ..
                })) => {}
                Err(error) => return Err(explain_error(error)),
            }
        }
        let new_account = NewAccount {
            contact,
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let (_, credentials) = self
            .builder()
            .create(&new_account, self.directory.clone(), binding.as_ref())
            .await
            .map_err(explain_error)?;
        Ok(credentials.private_key().secret_pkcs8_der().to_vec())
    }

    fn builder(&self) -> AccountBuilder {
        Account::builder_with_http(Box::new(self.link.clone()))
    }

    /// Finds the account of a key, or creates it again if the CA has forgotten it.
    async fn find_or_create_account(&self, key: &[u8]) -> Result<Account, Error> {
        let key_pair = || {
            Ok::<_, Error>((
                Key::from_pkcs8_der(key.into())?,
                PrivatePkcs8KeyDer::from(key.to_vec()).into(),
            ))
        };
        // Look the account up first: a CA that requires external account binding may refuse a
        // request to create one without it.
        match self
            .builder()
            .from_key(key_pair()?, self.directory.clone())
            .await
        {
            Err(Error::Api(Problem {
                status: Some(400), ..
            })) => {
                self.builder()
                    .create_from_key(key_pair()?, self.directory.clone())
                    .await
            }
            found => found,
        }
        .map(|(account, _)| account)
    }

    /// Revokes a certificate, given as DER, whose key is compromised. Returns the reason of a
    /// refusal that no retry would change.
    pub async fn revoke(
        &self,
        account_key: &[u8],
        certificate: &[u8],
    ) -> anyhow::Result<Option<String>> {
        let account = self
            .find_or_create_account(account_key)
            .await
            .map_err(explain_error)?;
        let certificate = CertificateDer::from(certificate);
        let request = RevocationRequest {
            certificate: &certificate,
            reason: Some(RevocationReason::KeyCompromise),
        };
        let Err(error) = account.revoke(&request).await else {
            return Ok(None);
        };
        let Error::Api(Problem {
            status: Some(400..=404),
            r#type,
            ..
        }) = &error
        else {
            return Err(explain_error(error));
        };
        match r#type.as_deref().and_then(|kind| kind.rsplit(':').next()) {
            Some("alreadyRevoked") => Ok(None),
            Some("badNonce") => Err(explain_error(error)),
            _ => Ok(Some(explain_error(error).to_string())),
        }
    }

    /// Orders one certificate for these names, to replace the `former` one.
    pub async fn order(
        &self,
        account_key: &[u8],
        names: &[String],
        former: Option<&[u8]>,
    ) -> anyhow::Result<Order> {
        let account = self
            .find_or_create_account(account_key)
            .await
            .map_err(explain_error)?;
        let identifiers = Vec::from_iter(names.iter().cloned().map(Identifier::Dns));
        let new_order = || NewOrder::new(&identifiers);
        let replacing = match former.and_then(renewal::identifier) {
            Some(former) => Some(account.new_order(&new_order().replaces(former)).await),
            None => None,
        };
        let mut order = match replacing {
            Some(Err(
                error @ Error::Api(Problem {
                    status: Some(429 | 500..),
                    ..
                }),
            )) => {
                return Err(explain_error(error));
            }
            Some(Ok(order)) => order,
            // The CA has no renewal information (ARI), or knows the former certificate under
            // another account or as already replaced.
            Some(Err(_)) | None => account
                .new_order(&new_order())
                .await
                .map_err(explain_error)?,
        };
        ensure!(
            order.state().authorizations.len() <= names.len(),
            "the authority wants more proofs than names"
        );
        let mut authorizations = order.authorizations();
        let mut challenges = Vec::new();
        while let Some(handle) = authorizations
            .next()
            .await
            .transpose()
            .map_err(explain_error)?
        {
            let name = handle.identifier().to_string();
            ensure!(
                names.contains(&name),
                "the authority wants a proof for {name}, which was not ordered"
            );
            let is_token = |text: &str| {
                (1..=255).contains(&text.len())
                    && text
                        .bytes()
                        .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
            };
            let [http, dns] = [ChallengeType::Http01, ChallengeType::Dns01].map(|kind| {
                let found = handle
                    .challenges
                    .iter()
                    .find(|challenge| challenge.r#type == kind && is_token(&challenge.token))?;
                Some(format!("{}.{}", found.token, account.key_thumbprint()))
            });
            let dns = dns.map(|answer| URL_SAFE_NO_PAD.encode(Sha256::digest(answer)));
            if handle.status == AuthorizationStatus::Pending {
                challenges.push(Challenge { name, http, dns });
            }
        }
        Ok(Order {
            order,
            names: names.to_vec(),
            challenges,
        })
    }
}

impl Order {
    /// Has the CA validate the challenges: DNS-01 for these names, and HTTP-01 for the others.
    pub async fn validate(&mut self, dns_names: &[String]) -> anyhow::Result<()> {
        let mut authorizations = self.order.authorizations();
        while let Some(mut handle) = authorizations
            .next()
            .await
            .transpose()
            .map_err(explain_error)?
        {
            let kind = if dns_names.contains(&handle.identifier().to_string()) {
                ChallengeType::Dns01
            } else {
                ChallengeType::Http01
            };
            if handle.status == AuthorizationStatus::Pending {
                let mut challenge = handle
                    .challenge(kind)
                    .context("the authority takes no proof by HTTP")?;
                challenge.set_ready().await.map_err(explain_error)?;
            }
        }
        if self
            .order
            .poll_ready(&POLLING)
            .await
            .map_err(explain_error)?
            == OrderStatus::Ready
        {
            return Ok(());
        }
        let mut authorizations = self.order.authorizations();
        while let Some(mut handle) = authorizations
            .next()
            .await
            .transpose()
            .map_err(explain_error)?
        {
            let state = handle.refresh().await.map_err(explain_error)?;
            if let Some(problem) = state
                .challenges
                .iter()
                .find_map(|challenge| challenge.error.clone())
            {
                bail!(
                    "{} is not proven: {}",
                    state.identifier(),
                    explain_error(problem.into())
                );
            }
        }
        bail!("the authority has refused the order without a reason")
    }

    /// Finalizes the order: has the CA issue a certificate for this key.
    pub async fn finish(mut self, key_pem: &str) -> anyhow::Result<IssuedCertificate> {
        let key = KeyPair::from_pem(key_pem)?;
        let mut request = CertificateParams::new(self.names.clone())?;
        request.distinguished_name = DistinguishedName::new();
        // Older phones check only the common name, and not the alternative names.
        if let Some(name) = self.names.iter().find(|name| name.len() <= MAX_COMMON_NAME) {
            request.distinguished_name.push(DnType::CommonName, name);
        }
        self.order
            .finalize_csr(request.serialize_request(&key)?.der())
            .await
            .map_err(explain_error)?;
        let chain = self
            .order
            .poll_certificate(&POLLING)
            .await
            .map_err(explain_error)?;
        verify_chain(&chain, &key, &self.names)
            .context("the authority's certificate cannot be used")
    }
}

/// The first certificate of a PEM text, as DER.
pub fn first_certificate(pem: &[u8]) -> anyhow::Result<Vec<u8>> {
    Ok(CertificateDer::from_pem_slice(pem)?.to_vec())
}

/// Decodes the key of an external account. CAs show it in either alphabet of Base64, with or
/// without padding.
fn external_account(credentials: &ExternalCredentials) -> anyhow::Result<ExternalAccountKey> {
    let (id, key) = credentials;
    let key = URL_SAFE_NO_PAD.decode(
        key.trim()
            .trim_end_matches('=')
            .replace('+', "-")
            .replace('/', "_"),
    );
    let key = key.ok().filter(|key| !key.is_empty());
    let key = key.context(
        "the HMAC key of the external account is not Base64; copy it as the CA shows it",
    )?;
    Ok(ExternalAccountKey::new(id.trim().to_owned(), &key))
}

/// Checks that a chain is for this key and these names. Keeps only its certificates, as RFC 8555,
/// 11.4 asks.
fn verify_chain(chain: &str, key: &KeyPair, names: &[String]) -> anyhow::Result<IssuedCertificate> {
    ensure!(
        chain.len() <= MAX_CHAIN_BYTES,
        "its chain has more than {MAX_CHAIN_BYTES} bytes"
    );
    let chain: Vec<_> =
        CertificateDer::pem_slice_iter(chain.as_bytes()).collect::<Result<_, _>>()?;
    let first = chain.first().context("it is not PEM")?;
    for name in names {
        verify_server_name(
            &ParsedCertificate::try_from(first)?,
            &name.as_str().try_into()?,
        )?;
    }
    let (_, parsed) = x509_parser::parse_x509_certificate(first)?;
    ensure!(
        parsed.public_key().raw == key.subject_public_key_info(),
        "it is for another key"
    );
    let [valid_from, expires_at] = [parsed.validity.not_before, parsed.validity.not_after]
        .map(|time| Timestamp::from_seconds(time.timestamp().try_into().unwrap_or_default()));
    let mut pem = key.serialize_pem();
    for der in &chain {
        let lines =
            Vec::from_iter(der.chunks(PEM_LINE_BYTES).map(|line| STANDARD.encode(line))).join("\n");
        pem += &format!("-----BEGIN CERTIFICATE-----\n{lines}\n-----END CERTIFICATE-----\n");
    }
    Ok(IssuedCertificate {
        pem,
        serial: format!("{:x}", parsed.serial),
        renew_at: expires_at.before(expires_at.since(valid_from) / 3),
        expires_at,
    })
}

fn explain_error(error: Error) -> anyhow::Error {
    let Error::Api(Problem {
        r#type,
        detail,
        subproblems,
        ..
    }) = error
    else {
        let is_untrusted = error.to_string().contains("invalid peer certificate");
        return anyhow!(
            "{error}{}",
            if is_untrusted {
                "; a private authority needs --directory-ca"
            } else {
                ""
            }
        );
    };
    let kind = r#type
        .as_deref()
        .and_then(|problem_type| problem_type.rsplit(':').next())
        .unwrap_or("no");
    let details = detail.into_iter().chain(
        subproblems
            .into_iter()
            .filter_map(|subproblem| subproblem.detail),
    );
    let advice = if kind == "externalAccountRequired" {
        "; give --eab-key-id and --eab-key-stdin"
    } else {
        ""
    };
    anyhow!(
        "the authority says {kind}: {}{advice}",
        Vec::from_iter(details).join("; ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chain_must_have_the_ordered_names_and_key_and_brings_no_key_of_its_own() {
        let names = vec!["pbx.example.com".to_owned()];
        let [key, other] = [(); 2].map(|()| KeyPair::generate().unwrap());
        let mut params = CertificateParams::new(names.clone()).unwrap();
        params.not_before = rcgen::date_time_ymd(2027, 1, 1);
        params.not_after = rcgen::date_time_ymd(2027, 4, 1);
        let chain = params.self_signed(&key).unwrap().pem();
        let issued = verify_chain(&(other.serialize_pem() + &chain), &key, &names).unwrap();
        assert_eq!(issued.pem, key.serialize_pem() + &chain);
        assert_eq!(
            issued.expires_at.since(issued.renew_at).as_secs(),
            30 * 86_400
        );
        assert!(verify_chain(&chain, &other, &names).is_err());
        assert!(verify_chain(&chain, &key, &["other.example.com".to_owned()]).is_err());
        assert!(verify_chain("<html>", &key, &names).is_err());
    }
}
