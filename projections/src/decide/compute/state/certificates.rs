//! The certificates that the cluster keeps, and when each needs an order.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{
    AcmeSet, CertificateChange, CertificateChanged, CertificateFailed, CertificateInstalled,
    CertificateIssued, CertificateNamesGiven, Condition, Event, Subject,
};
use log_format::ids::{SecretId, VpsId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Compute, Vps};

/// The pause after a first failure doubles up to the second one. Let's Encrypt allows five failed
/// proofs of a name in an hour.
const PAUSES: (Duration, Duration) = (Duration::from_secs(120), Duration::from_secs(6 * 3_600));
/// For how long an order counts against the customer who has caused it.
const CHARGED_FOR: Duration = Duration::from_secs(7 * 86_400);

/// A server has one certificate for all its names, since Asterisk shows only one. The console has
/// one for each name, so that a dead host's name holds up no other.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Owner {
    Console(String),
    Server(VpsId),
}

impl Owner {
    fn of(server: Option<&Subject>, names: &[String]) -> Self {
        server.map_or_else(|| Self::Console(names.concat()), |server| Self::Server(server.id))
    }
}

/// What the log knows of one certificate.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CertificateRecord {
    /// The names that it should have.
    pub names: Vec<String>,
    /// The newest one that an authority has issued.
    pub issued: Option<CertificateIssued>,
    /// The last order, if it has failed.
    pub failed: Option<CertificateFailed>,
    /// The orders that have failed since a person last asked.
    failures: u32,
    wants_renewal: bool,
    installed: Option<CertificateInstalled>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(in crate::decide::compute) struct Certificates {
    account: Option<AcmeSet>,
    /// A deleted server keeps its names while it can be restored.
    all: BTreeMap<Owner, CertificateRecord>,
    given: BTreeMap<String, Vec<String>>,
    /// When each customer has caused orders.
    charged: BTreeMap<String, Vec<Timestamp>>,
}

/// The certificate of the console, or of a server that exists.
#[derive(Debug, Clone, Copy)]
pub struct Certificate<'a> {
    /// The server; `None`: the console.
    pub server: Option<&'a Vps>,
    /// Its names and its orders.
    pub record: &'a CertificateRecord,
    directory: &'a str,
}

impl<'a> Certificate<'a> {
    /// Whether its server runs. Another one can neither prove a name nor take a certificate.
    pub fn is_running(self) -> bool {
        self.server.is_none_or(|vps| vps.is_on && matches!(vps.condition.0, Condition::Running(_)))
    }

    /// When the authority is to be asked next.
    pub fn next_order(self) -> Timestamp {
        let CertificateRecord { names, issued, failed, failures, wants_renewal, .. } = self.record;
        let suits = |issued: &&CertificateIssued| {
            !wants_renewal
                && issued.directory == self.directory
                && names.iter().all(|name| issued.names.contains(name))
        };
        let pause = failures
            .checked_sub(1)
            .map(|more| PAUSES.0.saturating_mul(2_u32.saturating_pow(more)).min(PAUSES.1));
        let retry = failed
            .as_ref()
            .and_then(|failed| pause.map(|pause| failed.at.after(pause)).max(failed.not_before));
        issued.as_ref().filter(suits).map(|issued| issued.renew_at).max(retry).unwrap_or(Timestamp::ZERO)
    }

    /// What the server's host has reported about the newest certificate in the present run.
    pub fn installed(self) -> Option<&'a CertificateInstalled> {
        let (vps, issued) = self.server.zip(self.record.issued.as_ref())?;
        self.record.installed.as_ref().filter(|own| own.serial == issued.serial && own.run == vps.condition.1)
    }
}

impl Certificates {
    pub(in crate::decide::compute) fn secret_keys(&self) -> impl Iterator<Item = SecretId> {
        let issued = self.all.values().filter_map(|own| Some(own.issued.as_ref()?.pem.key));
        issued.chain(self.account.iter().map(|account| account.key.key))
    }

    pub(in crate::decide::compute) fn orders_of(&self, partition: &str, now: Timestamp) -> usize {
        self.charged.get(partition).into_iter().flatten().filter(|at| now.since(**at) < CHARGED_FOR).count()
    }

    pub(in crate::decide::compute) fn forget_partition(&mut self, partition: &str) {
        self.given.remove(partition);
        self.charged.remove(partition);
    }

    pub(super) fn apply_account(&mut self, set: &AcmeSet) {
        let is_same = self
            .account
            .replace(set.clone())
            .is_some_and(|old| old.settings.directory == set.settings.directory);
        for own in self.all.values_mut() {
            own.failures = 0;
            own.failed.take_if(|_| !is_same);
        }
    }

    pub(super) fn apply_given(&mut self, given: &CertificateNamesGiven) {
        self.given.insert(given.partition.clone(), given.names.clone());
    }

    pub(super) fn apply_changed(&mut self, changed: &CertificateChanged, at: Timestamp) {
        let CertificateChanged { server, name, change, is_charged } = changed;
        if let Some(server) = server.as_ref().filter(|_| *is_charged) {
            let times = self.charged.entry(server.partition.clone()).or_default();
            times.retain(|earlier| at.since(*earlier) < CHARGED_FOR);
            times.push(at);
        }
        if *change != CertificateChange::Renew {
            self.all.values_mut().for_each(|own| own.names.retain(|other| other != name));
        }
        let own = self.all.entry(Owner::of(server.as_ref(), std::slice::from_ref(name))).or_default();
        own.failures = 0;
        match change {
            CertificateChange::Add => own.names.push(name.clone()),
            CertificateChange::Renew => own.wants_renewal = true,
            // That name may be the one that has failed.
            CertificateChange::Remove => own.failed = None,
        }
        self.all.retain(|_, own| !own.names.is_empty());
    }

    pub(super) fn apply_issued(&mut self, issued: &CertificateIssued) {
        self.all.entry(Owner::of(issued.server.as_ref(), &issued.names)).and_modify(|own| {
            (own.issued, own.failed, own.failures, own.wants_renewal) =
                (Some(issued.clone()), None, 0, false);
        });
    }

    pub(super) fn apply_failed(&mut self, failed: &CertificateFailed) {
        self.all.entry(Owner::of(failed.server.as_ref(), &failed.names)).and_modify(|own| {
            (own.failed, own.failures) = (Some(failed.clone()), own.failures.saturating_add(1));
        });
    }

    pub(super) fn apply_installed(&mut self, installed: &CertificateInstalled) {
        self.all
            .entry(Owner::Server(installed.subject.id))
            .and_modify(|own| own.installed = Some(installed.clone()));
    }
}

impl Compute {
    /// The cluster's account at an authority.
    pub const fn acme(&self) -> Option<&AcmeSet> {
        self.certificates.account.as_ref()
    }

    /// The console's certificates, and then those of servers.
    pub fn certificates(&self) -> impl Iterator<Item = Certificate<'_>> {
        self.certificates.all.iter().filter_map(|(owner, record)| {
            let server = if let Owner::Server(id) = owner { Some(self.vps(*id)?) } else { None };
            Some(Certificate { server, record, directory: &self.acme()?.settings.directory })
        })
    }

    /// The certificate that has this name.
    pub fn certificate(&self, name: &str) -> Option<Certificate<'_>> {
        self.certificates().find(|own| own.record.names.iter().any(|other| other == name))
    }

    /// The certificate of a server.
    pub fn certificate_of(&self, id: VpsId) -> Option<Certificate<'_>> {
        let record = self.certificates.all.get(&Owner::Server(id))?;
        Some(Certificate { server: Some(self.vps(id)?), record, directory: &self.acme()?.settings.directory })
    }

    /// The names that the provider has given to a customer.
    pub fn certificate_names(&self, partition: &str) -> &[String] {
        self.certificates.given.get(partition).map_or(&[], Vec::as_slice)
    }

    /// An event that adds each name. Of two for the same name, that of a deleted server is first.
    pub(in crate::decide::compute) fn certificate_additions(&self) -> Vec<CertificateChanged> {
        let mut additions = Vec::new();
        for (owner, record) in &self.certificates.all {
            let server = if let Owner::Server(id) = owner {
                let Some(spec) = self.granted_to(*id) else { continue };
                Some(Subject { id: *id, name: spec.name.clone(), partition: spec.partition.clone() })
            } else {
                None
            };
            additions.extend(record.names.iter().map(|name| CertificateChanged {
                server: server.clone(),
                name: name.clone(),
                change: CertificateChange::Add,
                is_charged: false,
            }));
        }
        additions.sort_by_key(|own| own.server.as_ref().is_none_or(|server| self.vps(server.id).is_some()));
        additions
    }

    /// The events that give a new cluster the same account and names.
    pub fn certificate_choices(&self) -> impl Iterator<Item = Event> {
        let given = self
            .certificates
            .given
            .clone()
            .into_iter()
            .map(|(partition, names)| CertificateNamesGiven { partition, names }.into());
        let additions = self.certificate_additions().into_iter().map(Event::from);
        self.acme().cloned().map(Event::from).into_iter().chain(given).chain(additions)
    }

    /// Gives the names of a deleted server to one that was restored from it. That one has the old
    /// certificate on its disk, which would else end without a word.
    pub(in crate::decide::compute) fn pass_certificate_on(
        &mut self,
        deleted: VpsId,
        ancestor: VpsId,
        partition: &str,
    ) {
        let Some(old) = self.certificates.all.get(&Owner::Server(deleted)) else { return };
        let names = Vec::from_iter(old.names.iter().filter(|name| self.certificate(name).is_none()).cloned());
        let is_heir = |vps: &&Vps| {
            vps.history.ancestor == ancestor
                && vps.profile.partition == partition
                && !vps.profile.nics.is_empty()
        };
        let heir = self.servers().filter(is_heir).max_by_key(|vps| vps.created_at);
        if let Some(heir) = heir.map(|vps| Owner::Server(vps.id)).filter(|_| !names.is_empty()) {
            self.certificates.all.entry(heir).or_insert(CertificateRecord { names, ..Default::default() });
        }
    }

    /// Erases the key of a deleted server, and the names of all that cannot be restored.
    pub(super) fn forget_certificate(&mut self, deleted: &Vps) {
        self.pass_certificate_on(deleted.id, deleted.history.ancestor, &deleted.profile.partition);
        let mut all = std::mem::take(&mut self.certificates.all);
        all.entry(Owner::Server(deleted.id)).and_modify(|own| own.issued = None);
        all.retain(|owner, _| !matches!(owner, Owner::Server(id) if self.granted_to(*id).is_none()));
        self.certificates.all = all;
    }
}
