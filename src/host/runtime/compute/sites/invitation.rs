//! Invitations, and the keys of a pairing.

use std::fmt;
use std::str::FromStr;

use actuators::system;
use api::ports::DraftInvitation;
use consensus::rt::pairing::PairingKey;
use log_format::event::{Problem, ProblemCode, Sealed};
use log_format::ids::{HostId, PairingId};
use log_format::seal::hex;
use projections::sites::Pairing;
use sha2::{Digest, Sha256};

use super::source::{Target, split_address};
use super::wire::SiteRequest;
use crate::runtime::compute::host::EngineHost;

const VERSION: &str = "S1";
/// The purpose under which a cluster's key for a pairing is encrypted.
const PAIRING_KEY_PURPOSE: &str = "key of a pairing with a site";

/// The invitation to pair, which a site's administrator gives to the source's administrator.
#[derive(Clone, PartialEq, Eq)]
struct Invitation {
    id: PairingId,
    /// The hash of the site's key.
    pin: [u8; 32],
    secret: [u8; 32],
    address: String,
}

impl Invitation {
    /// Computes a checksum, so that a typing mistake is not mistaken for another site or another
    /// secret.
    fn check_digits(&self) -> String {
        let hash = Sha256::new()
            .chain_update(self.id.get())
            .chain_update(self.pin)
            .chain_update(self.secret);
        hex(&hash.finalize()).chars().take(8).collect()
    }
}

impl fmt::Display for Invitation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            id,
            pin,
            secret,
            address,
        } = self;
        write!(
            out,
            "{VERSION}.{id}{}{}{}@{address}",
            hex(pin),
            hex(secret),
            self.check_digits()
        )
    }
}

impl FromStr for Invitation {
    type Err = Problem;

    /// Parses an invitation, ignoring the line breaks and quote marks that mail programs add. The
    /// text is a secret, so the error does not quote it.
    fn from_str(text: &str) -> Result<Self, Problem> {
        let is_noise =
            |letter: &char| letter.is_whitespace() || "\"'`<>\u{feff}\u{200b}".contains(*letter);
        let text: String = text.chars().filter(|letter| !is_noise(letter)).collect();
        let parse = || {
            let (digits, address) = text
                .strip_prefix(VERSION)?
                .strip_prefix('.')?
                .split_once('@')?;
            // The digits are five groups of 32: the id, the pin (two) and the secret (two). The
            // check digits follow.
            let read_16_bytes = |index: usize| {
                PairingId::parse(digits.get(index * 32..(index + 1) * 32)?).map(PairingId::get)
            };
            let read_32_bytes = |index: usize| {
                [read_16_bytes(index)?, read_16_bytes(index + 1)?]
                    .concat()
                    .try_into()
                    .ok()
            };
            let id = PairingId::new(read_16_bytes(0)?);
            let address = address.to_owned();
            let invitation = Self {
                id,
                pin: read_32_bytes(1)?,
                secret: read_32_bytes(3)?,
                address,
            };
            let is_intact = digits.get(160..)? == invitation.check_digits()
                && split_address(&invitation.address).is_some();
            is_intact.then_some(invitation)
        };
        parse().ok_or_else(|| {
            let detail = "that is no invitation, or only a part of one; give all that `palisade site invite` has \
                          printed at the site, which looks like S1.3f9a…@192.0.2.7:7443";
            Problem::new(ProblemCode::Invalid, detail)
        })
    }
}

fn key_problem(error: impl fmt::Display) -> Problem {
    Problem::new(
        ProblemCode::EngineFailed,
        format!("make the key of the pairing: {error}"),
    )
}

impl EngineHost {
    /// Generates a key, and stores it on a majority of the hosts.
    async fn new_pairing_key(&self) -> Result<(PairingKey, Sealed), Problem> {
        let pair = rcgen::KeyPair::generate().map_err(key_problem)?;
        let certificate = rcgen::CertificateParams::default()
            .self_signed(&pair)
            .map_err(key_problem)?;
        let key = PairingKey {
            certificate: certificate.der().to_vec(),
            key: pair.serialize_der(),
        };
        let length = u16::try_from(key.key.len())
            .map_err(key_problem)?
            .to_be_bytes();
        let bytes = [&length[..], &key.key, &key.certificate].concat();
        Ok((
            key,
            self.secrets
                .seal(bytes, PAIRING_KEY_PURPOSE.to_owned())
                .await
                .map_err(key_problem)?,
        ))
    }

    pub(super) async fn decrypt_pairing_key(&self, sealed: Sealed) -> Result<PairingKey, Problem> {
        let opened = self
            .secrets
            .open(sealed, PAIRING_KEY_PURPOSE.to_owned())
            .await;
        let bytes = opened.map_err(|error| Problem::new(ProblemCode::TargetUnreachable, error))?;
        let parts = bytes
            .split_first_chunk()
            .and_then(|(length, rest)| rest.split_at_checked(u16::from_be_bytes(*length).into()));
        let (key, certificate) = parts.ok_or_else(|| key_problem("it is damaged"))?;
        Ok(PairingKey {
            certificate: certificate.to_vec(),
            key: key.to_vec(),
        })
    }

    pub(in crate::runtime::compute) async fn new_invitation(
        &self,
        id: Option<PairingId>,
        host: HostId,
        address: Option<String>,
    ) -> Result<DraftInvitation, Problem> {
        let address = address
            .or_else(|| Some(self.host.address_of(host)?.to_string()))
            .unwrap_or_default();
        if split_address(&address).is_none() {
            let detail = format!(
                "{address:?} is no address of this site; use a form such as site.example.net:7443"
            );
            return Err(Problem::new(ProblemCode::Invalid, detail));
        }
        let id = id
            .map_or_else(|| system::random().map(PairingId::new), Ok)
            .map_err(key_problem)?;
        let (own_key, key) = self.new_pairing_key().await?;
        let secret = system::random().map_err(key_problem)?;
        let pin = own_key
            .pin()
            .ok_or_else(|| key_problem("its certificate cannot be read"))?;
        let text = Invitation {
            id,
            pin,
            secret,
            address,
        }
        .to_string();
        Ok(DraftInvitation {
            text,
            id,
            key,
            secret_hash: Sha256::digest(secret).into(),
        })
    }

    pub(in crate::runtime::compute) async fn accept_invitation(
        &self,
        text: &str,
        expected_id: Option<PairingId>,
    ) -> Result<Pairing, Problem> {
        let Invitation {
            id,
            pin,
            secret,
            address,
        } = text.parse()?;
        let refuse = |detail: &str| Err(Problem::new(ProblemCode::Invalid, detail));
        if self
            .host
            .views()
            .compute
            .sites()
            .source_with_pairing(id)
            .is_some()
        {
            return refuse(
                "this invitation is this cluster's own; use it at the cluster that is to replicate here",
            );
        }
        if expected_id.is_some_and(|expected_id| expected_id != id) {
            return refuse(
                "this invitation is for another pairing than the site of this name; choose another name",
            );
        }
        let existing_site = self
            .host
            .views()
            .compute
            .sites()
            .all()
            .find(|state| state.site.id == id)
            .map(|state| state.site.clone());
        if expected_id.is_none()
            && let Some(existing_site) = existing_site
        {
            return refuse(&match existing_site.pin == Some(pin) {
                true => format!(
                    "this invitation was used already, for the site {}",
                    existing_site.name
                ),
                false => {
                    format!(
                        "this invitation is for the site {0}; run `palisade site add {0}`",
                        existing_site.name
                    )
                }
            });
        }
        let (own_key, key) = self.new_pairing_key().await?;
        let target = Target {
            name: format!("at {address}"),
            address: address.clone(),
            id,
            own_key,
            pin,
        };
        target.request::<()>(&SiteRequest::Pair(secret)).await?;
        Ok(Pairing {
            id,
            key,
            pin,
            address,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invitation_is_read_as_mail_programs_leave_it_and_refused_with_any_digit_changed() {
        let address = "[2001:db8::1]:7443".to_owned();
        let invitation = Invitation {
            id: PairingId::new([1; 16]),
            pin: [2; 32],
            secret: [3; 32],
            address,
        };
        let text = invitation.to_string();
        let (start, end) = text.split_at(72);
        assert!(format!("\u{feff}> \"{start}\r\n> {end}\"\r\n").parse() == Ok(invitation));
        for at in 0..text.find('@').unwrap() {
            let mut changed = text.clone();
            changed.replace_range(at..=at, if &text[at..=at] == "7" { "8" } else { "7" });
            assert!(changed.parse::<Invitation>().is_err(), "{at}");
            assert!(text[..at].parse::<Invitation>().is_err(), "{at}");
        }
    }
}
