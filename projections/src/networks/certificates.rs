//! The certificates that the cluster manages, and when each needs an ACME order.

mod exposure;
pub(super) mod rules;

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{
    AcmeSet, CertificateChange, CertificateChanged, CertificateFailed, CertificateInstalled,
    CertificateIssued, CertificateNamesGiven, CertificateNoted, CertificateRevoked, Condition,
    Event, KeysExposed, RenewalRescheduled, Subject,
};
use log_format::ids::{SecretId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::certificates::exposure::Placed;
use super::{Fold, Networks};
use crate::access::SYSTEM;
use crate::inventory::Server;

/// The first and the longest delay after a failed order. The delay doubles with each failure. Let's
/// Encrypt allows five failed validations of a name in an hour.
const RETRY_DELAYS: (Duration, Duration) =
    (Duration::from_secs(120), Duration::from_secs(6 * 3_600));

/// For how long an order counts against the customer who has caused it.
const CHARGED_FOR: Duration = Duration::from_secs(7 * 86_400);

/// Whether a name is in `given`, or matches a wildcard (`*.`) in it.
pub(crate) fn matches_any_name(given: &[String], name: &str) -> bool {
    given.iter().any(|pattern| {
        pattern == name
            || pattern
                .strip_prefix('*')
                .is_some_and(|domain| name.ends_with(domain))
    })
}

fn domain_of(name: &str) -> &str {
    name.split_once('.').map_or(name, |(_, domain)| domain)
}

/// The owner of a certificate. A server has one certificate for all its names, since Asterisk
/// presents only one. The console has one per name, so that a dead host's name blocks no other.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Owner {
    Console(String),
    Server(ServerId),
}

impl Owner {
    pub(crate) fn of(server: Option<&Subject>, names: &[String]) -> Self {
        server.map_or_else(
            || Self::Console(names.concat()),
            |server| Self::Server(server.id),
        )
    }
}

/// What the log knows of one certificate.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CertificateRecord {
    /// The newest certificate that was issued.
    pub issued: Option<CertificateIssued>,
    /// The last order, if it has failed.
    pub failed: Option<CertificateFailed>,
    /// The number of failed orders since the last request by a user.
    pub(crate) failures: u32,
    wants_renewal: bool,
    pub(super) installed: Option<CertificateInstalled>,
    /// The serial number of the last certificate whose public part is recorded in the log.
    #[serde(default)]
    pub(crate) noted: Option<String>,
    /// When `issued` is to be replaced, because its key has left the server.
    #[serde(default)]
    pub(super) replace_at: Option<Timestamp>,
    /// The `replace_at` of the last certificate that had one.
    #[serde(default)]
    pub(super) last_replace_at: Option<Timestamp>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Certificates {
    account: Option<AcmeSet>,
    /// The records by owner. A server's names are in its settings.
    pub(super) all: BTreeMap<Owner, CertificateRecord>,
    given: BTreeMap<String, Vec<String>>,
    /// The times of the orders that count against each customer.
    charged: BTreeMap<String, Vec<Timestamp>>,
    /// Until when the CA refuses orders for new names under each domain.
    #[serde(default)]
    limited: BTreeMap<String, Timestamp>,
    /// The certificates whose keys a server or its copies may hold, the oldest first.
    #[serde(default)]
    pub(super) placed: BTreeMap<ServerId, Vec<Placed>>,
}

/// The names that a customer was given, and the times of the orders that count against it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct CustomerCertificates {
    pub(super) names: Vec<String>,
    orders: Vec<Timestamp>,
}

/// The certificate of the console, or of a server that exists.
#[derive(Debug, Clone, Copy)]
pub struct Certificate<'a> {
    /// The server; `None`: the console.
    pub server: Option<&'a Server>,
    /// The names that the certificate should cover.
    pub names: &'a [String],
    pub record: &'a CertificateRecord,
    pub(crate) directory: &'a str,
    limited: &'a BTreeMap<String, Timestamp>,
}

impl<'a> Certificate<'a> {
    /// Whether the certificate's server is running. A stopped server can neither validate a name
    /// nor receive a certificate.
    pub fn is_running(self) -> bool {
        self.server.is_none_or(|server| {
            server.is_on && matches!(server.condition.0, Condition::Running(_))
        })
    }

    /// When the next order is due.
    pub fn next_order_at(self) -> Timestamp {
        let CertificateRecord {
            issued,
            failed,
            failures,
            wants_renewal,
            ..
        } = self.record;
        let is_up_to_date = |issued: &&CertificateIssued| {
            !wants_renewal
                && issued.directory == self.directory
                && self.names.iter().all(|name| issued.names.contains(name))
        };
        let pause = failures.checked_sub(1).map(|doublings| {
            RETRY_DELAYS
                .0
                .saturating_mul(2_u32.saturating_pow(doublings))
                .min(RETRY_DELAYS.1)
        });
        let retry = failed.as_ref().and_then(|failed| {
            pause
                .map(|pause| failed.at.after(pause))
                .max(failed.not_before)
        });
        let renewal = issued
            .as_ref()
            .filter(is_up_to_date)
            .map(|issued| issued.renew_at);
        let renewal = renewal.map(|regular_time| {
            self.record
                .replace_at
                .map_or(regular_time, |early| early.min(regular_time))
        });
        renewal
            .max(retry)
            .max(self.limited_until())
            .unwrap_or(Timestamp::ZERO)
    }

    /// Whether a CA has issued all these names before. Only other orders count towards its rate
    /// limits.
    pub fn is_renewal(self) -> bool {
        let issued = self.record.issued.as_ref();
        issued.is_some_and(|issued| self.names.iter().all(|name| issued.names.contains(name)))
    }

    /// Until when a rate limit of the CA delays this certificate. Any order for the same domain may
    /// have hit that limit.
    pub fn limited_until(self) -> Option<Timestamp> {
        if self.is_renewal() {
            return None;
        }
        self.names
            .iter()
            .filter_map(|name| self.limited.get(domain_of(name)))
            .max()
            .copied()
    }

    /// The host's report about installing the newest certificate since the server's last start.
    pub fn installed(self) -> Option<&'a CertificateInstalled> {
        let (server, issued) = self.server.zip(self.record.issued.as_ref())?;
        self.record
            .installed
            .as_ref()
            .filter(|certificate_installed| {
                certificate_installed.serial == issued.serial
                    && certificate_installed.run == server.condition.1
            })
    }
}

impl Certificates {
    pub(crate) fn secret_keys(&self) -> impl Iterator<Item = SecretId> {
        let issued = self
            .all
            .values()
            .filter_map(|record| Some(record.issued.as_ref()?.pem.key));
        issued.chain(self.account.iter().map(|account| account.key.key))
    }

    pub(super) fn charged_order_count(&self, customer: &str, now: Timestamp) -> usize {
        self.charged
            .get(customer)
            .into_iter()
            .flatten()
            .filter(|at| now.since(**at) < CHARGED_FOR)
            .count()
    }

    pub(crate) fn forget_customer(&mut self, customer: &str) {
        self.given.remove(customer);
        self.charged.remove(customer);
    }

    pub(crate) fn of_customer(&self, customer: &str) -> CustomerCertificates {
        CustomerCertificates {
            names: self.given.get(customer).cloned().unwrap_or_default(),
            orders: self.charged.get(customer).cloned().unwrap_or_default(),
        }
    }

    /// Restores an undeleted customer's names, except those that another customer was given
    /// meanwhile.
    fn restore_customer(&mut self, customer: &str, saved: CustomerCertificates) {
        let CustomerCertificates { mut names, orders } = saved;
        for (_, other_names) in self.given.iter().filter(|(to, _)| *to != SYSTEM) {
            names.retain(|name| !other_names.contains(name));
        }
        if !names.is_empty() {
            self.given.insert(customer.to_owned(), names);
        }
        if !orders.is_empty() {
            self.charged.insert(customer.to_owned(), orders);
        }
    }

    fn apply_account(&mut self, set: &AcmeSet) {
        let is_same_directory = self
            .account
            .replace(set.clone())
            .is_some_and(|old| old.settings.directory == set.settings.directory);
        self.limited.retain(|_, _| is_same_directory);
        for record in self.all.values_mut() {
            record.failures = 0;
            record.failed.take_if(|_| !is_same_directory);
        }
    }

    fn apply_given(&mut self, given: &CertificateNamesGiven) {
        self.given
            .insert(given.customer.clone(), given.names.clone());
    }

    /// `has_names` says whether the certificate's owner has any names after the change.
    fn apply_changed(&mut self, changed: &CertificateChanged, has_names: bool, at: Timestamp) {
        let CertificateChanged {
            server,
            name,
            change,
            is_charged,
        } = changed;
        if *is_charged && let Some(server) = server {
            let times = self.charged.entry(server.customer.clone()).or_default();
            times.retain(|earlier| at.since(*earlier) < CHARGED_FOR);
            times.push(at);
        }
        let owner = Owner::of(server.as_ref(), std::slice::from_ref(name));
        let mut record = self.all.remove(&owner).unwrap_or_default();
        record.failures = 0;
        match change {
            CertificateChange::Add => {}
            CertificateChange::Renew => record.wants_renewal = true,
            // The removed name may be the one that has failed.
            CertificateChange::Remove => record.failed = None,
        }
        if has_names {
            self.all.insert(owner, record);
        }
    }

    fn apply_rescheduled(&mut self, rescheduled: &RenewalRescheduled) {
        let record = self
            .all
            .get_mut(&Owner::of(rescheduled.server.as_ref(), &rescheduled.names));
        if let Some(issued) = record.and_then(|record| record.issued.as_mut())
            && issued.serial == rescheduled.serial
        {
            issued.renew_at = rescheduled.renew_at;
        }
    }

    fn apply_issued(&mut self, issued: &CertificateIssued) {
        self.all
            .entry(Owner::of(issued.server.as_ref(), &issued.names))
            .and_modify(|record| {
                record.issued = Some(issued.clone());
                record.failed = None;
                record.failures = 0;
                record.wants_renewal = false;
                record.last_replace_at = record.replace_at.take().or(record.last_replace_at);
            });
    }

    fn apply_failed(&mut self, failed: &CertificateFailed) {
        self.limited.retain(|_, until| failed.at < *until);
        if failed.is_rate_limited()
            && let Some(until) = failed.not_before
        {
            self.limited.extend(
                failed
                    .names
                    .iter()
                    .map(|name| (domain_of(name).to_owned(), until)),
            );
        }
        self.all
            .entry(Owner::of(failed.server.as_ref(), &failed.names))
            .and_modify(|record| {
                record.failed = Some(failed.clone());
                record.failures = record.failures.saturating_add(1);
            });
    }

    fn apply_installed(&mut self, installed: &CertificateInstalled) {
        self.all
            .entry(Owner::Server(installed.subject.id))
            .and_modify(|record| record.installed = Some(installed.clone()));
    }
}

impl<'a> Networks<'a> {
    /// The cluster's ACME account.
    pub const fn acme(self) -> Option<&'a AcmeSet> {
        self.state.certificates.account.as_ref()
    }

    /// The console's certificates, and then those of servers.
    pub fn certificates(self) -> impl Iterator<Item = Certificate<'a>> {
        self.state
            .certificates
            .all
            .iter()
            .filter_map(move |(owner, record)| self.certificate_with(owner, record))
    }

    fn certificate_with(
        self,
        owner: &'a Owner,
        record: &'a CertificateRecord,
    ) -> Option<Certificate<'a>> {
        let (server, names) = match owner {
            Owner::Console(name) => (None, std::slice::from_ref(name)),
            Owner::Server(id) => self
                .inventory()
                .server(*id)
                .map(|server| (Some(server), server.profile.reachability().names.as_slice()))?,
        };
        let directory = &self.acme()?.settings.directory;
        let limited = &self.state.certificates.limited;
        Some(Certificate {
            server,
            names,
            record,
            directory,
            limited,
        })
    }

    /// The certificate that has this name.
    pub fn certificate(self, name: &str) -> Option<Certificate<'a>> {
        self.certificates()
            .find(|certificate| certificate.names.iter().any(|other| other == name))
    }

    pub fn certificate_of(self, id: ServerId) -> Option<Certificate<'a>> {
        let (owner, record) = self
            .state
            .certificates
            .all
            .get_key_value(&Owner::Server(id))?;
        self.certificate_with(owner, record)
    }

    /// The most urgent certificate that needs an order: renewals by expiry, then new names.
    pub fn certificate_to_order(self, now: Timestamp) -> Option<Certificate<'a>> {
        let due = self
            .certificates()
            .filter(|certificate| certificate.is_running() && certificate.next_order_at() <= now);
        due.min_by_key(|certificate| {
            let end = certificate
                .record
                .issued
                .as_ref()
                .map(|issued| issued.expires_at);
            (
                end.is_none(),
                certificate.record.failures,
                end,
                certificate.next_order_at(),
            )
        })
    }

    /// Whether a name was given to another customer than this one. The provider may use any.
    pub fn is_name_of_another(self, name: &str, customer: &str) -> bool {
        customer != SYSTEM
            && !matches_any_name(self.certificate_names(customer), name)
            && self
                .state
                .certificates
                .given
                .iter()
                .any(|(to, names)| to != SYSTEM && matches_any_name(names, name))
    }

    /// The names that the provider has given to a customer.
    pub fn certificate_names(self, customer: &str) -> &'a [String] {
        self.state
            .certificates
            .given
            .get(customer)
            .map_or(&[], Vec::as_slice)
    }

    /// The events that give a new cluster the same account and names. Servers' names travel with
    /// their granted settings instead.
    pub fn certificate_setup_events(self) -> impl Iterator<Item = Event> {
        let given = self
            .state
            .certificates
            .given
            .clone()
            .into_iter()
            .map(|(customer, names)| CertificateNamesGiven { customer, names }.into());
        let of_console = self
            .certificates()
            .take_while(|certificate| certificate.server.is_none())
            .flat_map(|certificate| certificate.names);
        let additions = of_console.map(|name| name_addition(None, name).into());
        self.acme()
            .cloned()
            .map(Event::from)
            .into_iter()
            .chain(given)
            .chain(additions)
    }

    /// The keys that encrypt the certificates and the ACME account.
    pub(crate) fn keys_of_certificates(self) -> impl Iterator<Item = SecretId> {
        self.state.certificates.secret_keys()
    }

    pub(crate) fn certificates_of_customer(self, customer: &str) -> CustomerCertificates {
        self.state.certificates.of_customer(customer)
    }
}

/// The event that gives a name to a server, or to the console, and counts against no customer.
pub(crate) fn name_addition(server: Option<Subject>, name: &str) -> CertificateChanged {
    CertificateChanged {
        server,
        name: name.to_owned(),
        change: CertificateChange::Add,
        is_charged: false,
    }
}

impl Fold<'_> {
    /// Gives a server an empty record, so that it gets a new certificate.
    pub(crate) fn reset_certificate_of(&mut self, server: ServerId) {
        self.state
            .certificates
            .all
            .insert(Owner::Server(server), CertificateRecord::default());
    }

    /// Erases a server's certificate and its key.
    pub(crate) fn erase_certificate_of(&mut self, server: ServerId) {
        self.state.certificates.all.remove(&Owner::Server(server));
    }

    pub(crate) fn restore_certificates(&mut self, customer: &str, saved: CustomerCertificates) {
        self.state.certificates.restore_customer(customer, saved);
    }

    /// Updates the record of a certificate, after its server's settings have got the new names.
    pub(crate) fn record_certificate_change(
        &mut self,
        changed: &CertificateChanged,
        at: Timestamp,
    ) {
        let has_names = match &changed.server {
            Some(subject) => self
                .inventory()
                .server(subject.id)
                .is_some_and(|server| !server.profile.reachability().names.is_empty()),
            None => changed.change != CertificateChange::Remove,
        };
        self.state
            .certificates
            .apply_changed(changed, has_names, at);
    }

    pub(crate) fn apply_acme_set(&mut self, set: &AcmeSet) {
        self.state.certificates.apply_account(set);
    }

    pub(crate) fn apply_names_given(&mut self, given: &CertificateNamesGiven) {
        self.state.certificates.apply_given(given);
    }

    pub(crate) fn apply_renewal_rescheduled(&mut self, new: &RenewalRescheduled) {
        self.state.certificates.apply_rescheduled(new);
    }

    pub(crate) fn apply_certificate_noted(&mut self, noted: &CertificateNoted, at: Timestamp) {
        self.state.certificates.apply_noted(noted, at);
    }

    pub(crate) fn apply_keys_exposed(&mut self, exposed: &KeysExposed, at: Timestamp) {
        self.state.certificates.apply_exposed(exposed, at);
    }

    pub(crate) fn apply_certificate_revoked(&mut self, revoked: &CertificateRevoked) {
        self.state.certificates.apply_revoked(revoked);
    }

    pub(crate) fn apply_certificate_issued(&mut self, issued: &CertificateIssued) {
        self.state.certificates.apply_issued(issued);
    }

    pub(crate) fn apply_certificate_failed(&mut self, failed: &CertificateFailed) {
        self.state.certificates.apply_failed(failed);
    }

    pub(crate) fn apply_certificate_installed(&mut self, installed: &CertificateInstalled) {
        self.state.certificates.apply_installed(installed);
    }
}
