//! Why a licence is refused, or refuses a host.

use log_format::seal::hex;
use log_format::time::Timestamp;
use thiserror::Error;

use super::moment::moment;

const CHANGE_ISSUER: &str = "to change the issuer, run `palisade license remove` first";
const FORCE_OLDER: &str = "use --force to apply it anyway";
const APPLY_ONE: &str = "`palisade update-license KEY` or `--file FILE` applies one";
const RENEW_OR_REMOVE: &str = "renew it with `palisade update-license`, or remove it";

/// A rejection that concerns the licence.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum LicenseRefused {
    /// The text has not the form of a licence file.
    #[error("not a licence file: {0}; a licence has the lines from {BEGIN} to {END}")]
    NoFile(String),
    /// The file was changed after it was signed.
    #[error(
        "the licence's signature is invalid: the file is forged or damaged; get it again from its issuer"
    )]
    BadSignature,
    /// The signature is valid, but the terms are not.
    #[error("the licence cannot be used: {0}; ask its issuer for another one")]
    BadTerms(String),
    /// The file has another key than the one that was asked for.
    #[error("the file is licence {found}, not {wanted}; check the key and the file")]
    OtherKey {
        /// The key that was asked for.
        wanted: String,
        /// The file's.
        found: String,
    },
    /// Another authority signed the licence in force.
    #[error(
        "the licence is signed by authority {}, not by the cluster's authority {}; {CHANGE_ISSUER}",
        fingerprint(.found), fingerprint(.trusted)
    )]
    OtherAuthority {
        /// The file's authority.
        found: [u8; 32],
        /// That of the licence in force.
        trusted: [u8; 32],
    },
    /// Its time is over.
    #[error("the licence expired at {}; ask its issuer to renew it", moment(*.0))]
    Expired(Timestamp),
    /// Its time has not begun.
    #[error("the licence is not valid before {}; apply it then", moment(*.0))]
    Early(Timestamp),
    /// The licence in force was issued later.
    #[error(
        "the licence is older than the one in force: it was issued at {}, that one at {}; {FORCE_OLDER}",
        moment(*.issued_at), moment(*.current)
    )]
    Older {
        /// When the file was issued.
        issued_at: Timestamp,
        /// When the licence in force was.
        current: Timestamp,
    },
    /// There is no licence to refresh or to remove.
    #[error("the cluster has no licence and needs none; {APPLY_ONE}")]
    NoLicense,
    /// The cluster has as many hosts as its licence allows.
    #[error(
        "the licence's host limit of {0} is reached; remove a host, or apply a licence for more hosts"
    )]
    HostLimit(u32),
    /// The licence and its grace period are over.
    #[error("the licence expired at {}, so no host can join; {RENEW_OR_REMOVE}", moment(*.0))]
    GraceOver(Timestamp),
}

impl LicenseRefused {
    /// The stable code for programs.
    pub fn code(&self) -> &'static str {
        match self {
            Self::NoFile(_) => "not_a_license",
            Self::BadSignature => "license_signature",
            Self::BadTerms(_) => "license_terms",
            Self::OtherKey { .. } => "license_other_key",
            Self::OtherAuthority { .. } => "license_other_authority",
            Self::Expired(_) | Self::GraceOver(_) => "license_expired",
            Self::Early(_) => "license_not_yet_valid",
            Self::Older { .. } => "license_older",
            Self::NoLicense => "no_license",
            Self::HostLimit(_) => "license_host_limit",
        }
    }

    /// The part of the text that advises a command or an option.
    pub fn remedy(&self) -> Option<&'static str> {
        match self {
            Self::OtherAuthority { .. } => Some(CHANGE_ISSUER),
            Self::Older { .. } => Some(FORCE_OLDER),
            Self::NoLicense => Some(APPLY_ONE),
            Self::GraceOver(_) => Some(RENEW_OR_REMOVE),
            Self::NoFile(_)
            | Self::BadSignature
            | Self::BadTerms(_)
            | Self::OtherKey { .. }
            | Self::Expired(_)
            | Self::Early(_)
            | Self::HostLimit(_) => None,
        }
    }

    /// The invalid field; `None` if a rule refuses a well-formed request.
    pub fn field(&self) -> Option<&'static str> {
        matches!(self, Self::NoFile(_)).then_some("file")
    }
}

pub(crate) const BEGIN: &str = "-----BEGIN PALISADE LICENSE-----";

pub(crate) const END: &str = "-----END PALISADE LICENSE-----";

/// A short fingerprint of a licence authority's key, for users to compare.
pub fn fingerprint(authority: &[u8; 32]) -> String {
    hex(authority.first_chunk::<8>().map_or(&[], |first| first))
}
