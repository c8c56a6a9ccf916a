//! Certificates whose keys have left their server: in a copy of a VM's disk, which no host opens,
//! or in a transfer of the server and its snapshots to another customer. They are replaced, and
//! then revoked.

use std::time::Duration;

use log_format::event::{
    CertificateIssued, CertificateNoted, CertificateRevoked, EngineKind, Event, Feature,
    KeysExposed, RecoveryPoint, Subject, TaskKind,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Certificates, Owner};
use crate::inventory::Task;
use crate::networks::Networks;

/// The minimum time between two replacements caused by copies. Let's Encrypt issues five
/// certificates a week for the same names, and a VM may be exported every night.
const BETWEEN_REPLACEMENTS: Duration = Duration::from_secs(3 * 86_400);

/// The most valid certificates of one server that can be revoked.
const MAX_PLACED: usize = 64;

/// Who else has a certificate's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Exposure {
    Copy,
    NewOwner,
}

/// A certificate that was delivered to a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Placed {
    pub(in crate::networks) noted: CertificateNoted,
    exposure: Option<Exposure>,
}

impl Certificates {
    pub(crate) fn apply_noted(&mut self, noted: &CertificateNoted, at: Timestamp) {
        self.forget_placed(|known| known.expires_at <= at);
        let Some(record) = self.all.get_mut(&Owner::Server(noted.subject.id)) else {
            return;
        };
        record.noted = Some(noted.serial.clone());
        // The key may have been exposed before its certificate was recorded.
        let exposure = record.replace_at.map(|_| Exposure::Copy);
        let placed = self.placed.entry(noted.subject.id).or_default();
        placed.push(Placed {
            noted: noted.clone(),
            exposure,
        });
        placed.drain(..placed.len().saturating_sub(MAX_PLACED));
    }

    pub(crate) fn apply_exposed(&mut self, exposed: &KeysExposed, at: Timestamp) {
        let exposure = if exposed.has_new_owner {
            Exposure::NewOwner
        } else {
            Exposure::Copy
        };
        for placed in self
            .placed
            .get_mut(&exposed.subject.id)
            .into_iter()
            .flatten()
        {
            placed.exposure = placed.exposure.max(Some(exposure));
        }
        let record = self.all.get_mut(&Owner::Server(exposed.subject.id));
        let Some(record) = record.filter(|record| record.issued.is_some()) else {
            return;
        };
        let after_pause = record
            .last_replace_at
            .map_or(at, |last| last.after(BETWEEN_REPLACEMENTS).max(at));
        record.replace_at = Some(match exposure {
            Exposure::NewOwner => at,
            Exposure::Copy => record.replace_at.unwrap_or(after_pause),
        });
    }

    pub(crate) fn apply_revoked(&mut self, revoked: &CertificateRevoked) {
        self.forget_placed(|known| {
            known.subject.id == revoked.subject.id && known.serial == revoked.serial
        });
    }

    fn forget_placed(&mut self, should_forget: impl Fn(&CertificateNoted) -> bool) {
        self.placed.retain(|_, of_server| {
            of_server.retain(|placed| !should_forget(&placed.noted));
            !of_server.is_empty()
        });
    }

    fn placed_in(&self, server: ServerId) -> &[Placed] {
        self.placed.get(&server).map_or(&[], Vec::as_slice)
    }
}

impl<'a> Networks<'a> {
    /// Whether the log has the public part of a server's certificate, and that is still current.
    pub(crate) fn has_recorded_certificate(self, server: ServerId, serial: &str) -> bool {
        self.state
            .certificates
            .placed_in(server)
            .iter()
            .any(|placed| placed.noted.serial == serial)
    }

    /// A server's present certificate whose public part the log still lacks.
    pub fn certificate_to_record(self, now: Timestamp) -> Option<(Subject, &'a CertificateIssued)> {
        if !self.inventory().has(Feature::Revocation) {
            return None;
        }
        self.certificates().find_map(|certificate| {
            let (server, issued) = certificate.server.zip(certificate.record.issued.as_ref())?;
            let is_due = now < issued.expires_at
                && certificate.record.noted.as_ref() != Some(&issued.serial);
            is_due.then(|| (server.subject(), issued))
        })
    }

    /// The exposed certificates that their servers no longer need.
    pub fn certificates_to_revoke(
        self,
        now: Timestamp,
    ) -> impl Iterator<Item = &'a CertificateNoted> {
        let valid = self
            .state
            .certificates
            .placed
            .values()
            .flatten()
            .filter(move |placed| now < placed.noted.expires_at);
        valid
            .filter(move |placed| self.is_to_be_revoked(placed))
            .map(|placed| &placed.noted)
    }

    /// Whether an exposed certificate can be revoked now. Phones may check it, so it stays valid
    /// until the server has another. A new owner gets no such delay for a name of another customer.
    fn is_to_be_revoked(self, Placed { noted, exposure }: &Placed) -> bool {
        let Some(exposure) = exposure else {
            return false;
        };
        let Some(server) = self.inventory().server(noted.subject.id) else {
            return true;
        };
        let has_lost_a_name = noted
            .names
            .iter()
            .any(|name| !server.profile.reachability().names.contains(name));
        let installed = self
            .certificate_of(server.id)
            .and_then(|certificate| certificate.installed());
        let is_replaced = installed
            .is_some_and(|newest| newest.serial != noted.serial && newest.problem.is_none());
        is_replaced || (*exposure == Exposure::NewOwner && has_lost_a_name)
    }

    /// The event that records the exposure of a server's keys; `None` if it has no valid
    /// certificate.
    pub(crate) fn keys_exposed_event(
        self,
        subject: Subject,
        has_new_owner: bool,
        now: Timestamp,
    ) -> Option<Event> {
        let current_certificate = self
            .certificate_of(subject.id)
            .and_then(|certificate| certificate.record.issued.as_ref());
        let former_expiries = self
            .state
            .certificates
            .placed_in(subject.id)
            .iter()
            .map(|placed| placed.noted.expires_at);
        let has_valid = former_expiries
            .chain(current_certificate.map(|issued| issued.expires_at))
            .any(|end| now < end);
        (has_valid && self.inventory().has(Feature::Revocation)).then(|| {
            KeysExposed {
                subject,
                has_new_owner,
            }
            .into()
        })
    }

    /// The event that records the exposure of keys by a copy of a VM. A container's copy gets other
    /// keys.
    pub(crate) fn keys_copied_event(
        self,
        subject: Subject,
        engine: EngineKind,
        now: Timestamp,
    ) -> Option<Event> {
        match engine {
            EngineKind::Lxc => None,
            EngineKind::Qemu => self.keys_exposed_event(subject, false, now),
        }
    }

    /// Whether a task restores a container for another customer than the one whose copy it reads.
    pub(crate) fn restores_for_new_owner(self, task: &Task) -> bool {
        let TaskKind::Restore { of, point } = task.work else {
            return false;
        };
        let Some(server) = task.server().and_then(|id| self.inventory().server(id)) else {
            return false;
        };
        let is_of_another = |copy: &RecoveryPoint| {
            copy.id == point && copy.profile.customer != server.profile.customer
        };
        // A server that a site runs for its source still belongs to the same owner.
        server.profile.engine == EngineKind::Lxc
            && self.sites().source_server(server.id).is_none()
            && self.inventory().points_of(of).iter().any(is_of_another)
    }
}
