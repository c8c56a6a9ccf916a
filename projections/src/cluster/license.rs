//! The cluster's licence. It limits which hosts may join, and once it has expired, new
//! servers and schedules. No rule of protection reads it.
//!
//! ```text
//!          applied         30 days before its end        its end          14 days later
//!  (none) ────────> Valid ───────────────────────> Expiring ─────> Grace ─────────────> Expired
//!     ^                                                                          no host may join
//!     └─────────────── removed, from any state
//! ```
//!
//! The first licence names the authority that must sign the next ones. Times are the log's, which
//! never go back.

#[cfg(test)]
mod tests;

use std::time::Duration;

use log_format::event::{Actor, Event, LicenseApplied, LicenseEvent, LicenseRemoved, LicenseTerms};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::license_file::LicenseFile;
use crate::common::{LicenseRefused, Rejection};

/// How long before its expiry a licence is reported, which leaves time to order another one.
const WARNING_PERIOD: Duration = Duration::from_secs(30 * 86_400);
/// How long after a licence's expiry hosts may still join.
const GRACE_PERIOD: Duration = Duration::from_secs(14 * 86_400);

/// The licence in force, if there is one.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Licensing(Option<License>);

/// A licence in force.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct License {
    /// The contents of the licence file.
    pub terms: LicenseTerms,
    pub applied_at: Timestamp,
    /// Who applied the licence.
    pub by: Actor,
}

/// The stage of a licence's lifetime. The module's documentation has the diagram.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LicenseState {
    Valid,
    /// The licence expires within 30 days.
    Expiring,
    /// The licence has expired, but hosts may still join.
    Grace,
    /// No host may join.
    Expired,
}

impl LicenseState {
    /// The name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Valid => "valid",
            Self::Expiring => "expiring",
            Self::Grace => "grace",
            Self::Expired => "expired",
        }
    }
}

impl License {
    /// The end of the grace period, after which no host may join.
    pub fn grace_until(&self) -> Timestamp {
        self.terms.expires_at.after(GRACE_PERIOD)
    }

    /// The licence's state at a time of the log.
    pub fn state(&self, now: Timestamp) -> LicenseState {
        if now < self.terms.expires_at.before(WARNING_PERIOD) {
            LicenseState::Valid
        } else if now < self.terms.expires_at {
            LicenseState::Expiring
        } else if now < self.grace_until() {
            LicenseState::Grace
        } else {
            LicenseState::Expired
        }
    }
}

impl Licensing {
    /// The licence in force; without one the cluster has no limit.
    pub fn current(&self) -> Option<&License> {
        self.0.as_ref()
    }

    /// Each host verifies the file itself, and ignores one that the leader should have refused.
    pub(crate) fn evolve(&mut self, event: &LicenseEvent, applied_at: Timestamp) {
        match event {
            LicenseEvent::Applied(LicenseApplied {
                terms: _,
                file,
                forced: _,
                by,
            }) => {
                if let Ok((_, terms)) = self.verify(file) {
                    self.0 = Some(License {
                        terms,
                        applied_at,
                        by: by.clone(),
                    });
                }
            }
            LicenseEvent::Removed(_) => self.0 = None,
        }
    }

    /// Decides on a new licence or a removal. Only `file` and `forced` are read from the request.
    pub(crate) fn decide(
        &self,
        requested: LicenseEvent,
        by: Actor,
        now: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        match requested {
            LicenseEvent::Applied(requested) => {
                Ok(self.decide_new_license(LicenseApplied { by, ..requested }, now)?)
            }
            LicenseEvent::Removed(_) => {
                let key = self
                    .current()
                    .ok_or(LicenseRefused::NoLicense)?
                    .terms
                    .key
                    .clone();
                Ok(vec![LicenseRemoved { key, by }.into()])
            }
        }
    }

    /// Checks that the licence allows one more host in a cluster with `members` hosts.
    pub(crate) fn require_room_for_host(
        &self,
        members: usize,
        now: Timestamp,
    ) -> Result<(), LicenseRefused> {
        let Some(license) = self.current() else {
            return Ok(());
        };
        if license.state(now) == LicenseState::Expired {
            return Err(LicenseRefused::GraceOver(license.terms.expires_at));
        }
        let limit = license.terms.host_limit;
        let has_room = u32::try_from(members).is_ok_and(|members| members < limit);
        if has_room {
            Ok(())
        } else {
            Err(LicenseRefused::HostLimit(limit))
        }
    }

    /// Decides on a new licence. A limit below the current number of hosts is accepted, and removes
    /// none of them.
    fn decide_new_license(
        &self,
        requested: LicenseApplied,
        now: Timestamp,
    ) -> Result<Vec<Event>, LicenseRefused> {
        let (file, terms) = self.verify(&requested.file)?;
        if terms.expires_at <= now {
            return Err(LicenseRefused::Expired(terms.expires_at));
        }
        if let Some(start) = terms.not_before.filter(|start| now < *start) {
            return Err(LicenseRefused::Early(start));
        }
        let current = self.current().map(|license| &license.terms);
        if current == Some(&terms) {
            return Ok(Vec::new());
        }
        let newer_issued_at = current
            .map(|current| current.issued_at)
            .filter(|current| terms.issued_at < *current);
        if !requested.forced
            && let Some(current) = newer_issued_at
        {
            return Err(LicenseRefused::Older {
                issued_at: terms.issued_at,
                current,
            });
        }
        let file = file.to_string();
        let forced = newer_issued_at.is_some();
        Ok(vec![
            LicenseApplied {
                terms,
                file,
                forced,
                by: requested.by,
            }
            .into(),
        ])
    }

    fn verify(&self, file: &str) -> Result<(LicenseFile, LicenseTerms), LicenseRefused> {
        let file = LicenseFile::read(file.as_bytes())?;
        let terms = file.verify()?;
        match self.current().map(|license| license.terms.authority) {
            Some(trusted) if trusted != terms.authority => Err(LicenseRefused::OtherAuthority {
                found: terms.authority,
                trusted,
            }),
            Some(_) | None => Ok((file, terms)),
        }
    }
}
