//! The rules for certificates: who may have which name, and how often.

use engine_protocol::is_hook_name;
use log_format::event::{
    AcmeSettings, CertificateChange, CertificateChanged, CertificateNamesGiven, Event, Privilege,
    Reachability, Subject,
};
use log_format::ids::ServerId;

use crate::decide::access::reach::forbid_unless;
use crate::decide::access::values::check_email;
use crate::decide::compute::command::CertificateCommand;
use crate::decide::compute::networks::routing::HOOK_ADVICE;
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::Server;
use crate::decide::compute::state::certificates::{Certificate, matches_any_name};
use crate::decide::{RefusalText, Refused, SYSTEM, quoted};
use crate::url::WebUrl;

/// The most names of the console, and the most that a customer is given.
const MAX_NAMES: usize = 200;
/// The most ACME orders that a customer may cause in a week. All customers share the CA's rate
/// limits.
const MAX_ORDERS_A_WEEK: usize = 10;
/// The most certificate names that are withdrawn from servers in one log entry.
const MAX_WITHDRAWN: usize = 500;
const MAX_URL_BYTES: usize = 512;
const MAX_CA_BYTES: usize = 32 << 10;

/// Normalizes a DNS name to the log's form: lower case, without a trailing dot.
pub fn normalize_dns_name(input: &str) -> String {
    input.trim().trim_end_matches('.').to_ascii_lowercase()
}

pub(super) fn is_dns_name(name: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.trim_matches('-') == label
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    let is_no_address = name
        .rsplit_once('.')
        .is_some_and(|(_, top)| top.contains(char::is_alphabetic));
    name.len() <= 253 && is_no_address && name.split('.').all(is_label)
}

/// Why a server gets no certificate for a name that belongs to another customer.
pub fn foreign_name_text(name: &str) -> RefusalText {
    RefusalText::advised(
        format!("{name} was given to another customer"),
        "see `palisade certificate names`",
    )
}

/// Refuses invalid ACME settings.
pub fn check_acme(
    AcmeSettings {
        directory,
        email,
        directory_ca,
        dns_hook,
        ..
    }: &AcmeSettings,
) -> Result<(), Refused> {
    if directory.len() > MAX_URL_BYTES
        || !directory.starts_with("https://")
        || WebUrl::parse(directory.as_bytes()).is_err()
    {
        return Err(Refused::invalid(
            "directory",
            directory,
            "is no URL such as https://acme-v02.api.letsencrypt.org/directory",
        ));
    }
    let is_public = |pem: &str| {
        pem.len() <= MAX_CA_BYTES && pem.contains("END CERTIFICATE") && !pem.contains("PRIVATE KEY")
    };
    if let Some(pem) = directory_ca.as_deref().filter(|pem| !is_public(pem)) {
        let advice = "begins a file that cannot be used; give whole certificates as PEM, without a key, up to 32 KiB";
        return Err(Refused::invalid(
            "directory_ca",
            pem.lines().next().unwrap_or_default(),
            advice,
        ));
    }
    match dns_hook {
        Some(hook) if !is_hook_name(hook) => Err(Refused::invalid("dns_hook", hook, HOOK_ADVICE)),
        _ => check_email(email),
    }
}

impl<'a> Rules<'a> {
    pub(in crate::decide::compute) fn decide_for_certificate(
        &self,
        command: CertificateCommand,
    ) -> Decided {
        let report = |should_record: bool, event: Event| {
            forbid_unless(
                self.command.by.credential.is_none(),
                "only a host reports that",
            )?;
            Ok(Vec::from_iter(should_record.then_some(event)))
        };
        // A name that was taken away during its order must not get a key.
        let is_wanted = |server: &Option<Subject>, names: &[String]| {
            let owner = |name: &String| {
                Some(
                    self.compute
                        .certificate(name)?
                        .server
                        .map(|server| server.id),
                )
            };
            names
                .iter()
                .all(|name| owner(name) == Some(server.as_ref().map(|subject| subject.id)))
        };
        match command {
            CertificateCommand::SetAccount(set) => self
                .require_right_to_all_names()
                .and_then(|()| check_acme(&set.settings))
                .map(|()| vec![set.into()]),
            CertificateCommand::GiveNames { customer, names } => {
                self.assign_names(customer, &names)
            }
            CertificateCommand::Add {
                name,
                server: server_id,
            } => self.add_certificate(normalize_dns_name(&name), server_id),
            CertificateCommand::Renew(name) => {
                self.change_certificate(&name, CertificateChange::Renew)
            }
            CertificateCommand::Remove(name) => {
                self.change_certificate(&name, CertificateChange::Remove)
            }
            CertificateCommand::Issued(certificate_issued) => {
                let server = certificate_issued
                    .server
                    .as_ref()
                    .and_then(|server| self.compute.server(server.id));
                let is_foreign = |server: &Server| {
                    certificate_issued.names.iter().any(|name| {
                        self.compute
                            .is_name_of_another(name, &server.profile.customer)
                    })
                };
                report(
                    is_wanted(&certificate_issued.server, &certificate_issued.names)
                        && !server.is_some_and(is_foreign),
                    certificate_issued.into(),
                )
            }
            CertificateCommand::Rescheduled(renewal_rescheduled) => {
                let known = renewal_rescheduled
                    .names
                    .iter()
                    .find_map(|name| self.compute.certificate(name)?.record.issued.as_ref());
                report(
                    known.is_some_and(|known| known.serial == renewal_rescheduled.serial),
                    renewal_rescheduled.into(),
                )
            }
            CertificateCommand::Noted(noted) => {
                let should_record =
                    self.compute
                        .certificate_of(noted.subject.id)
                        .is_some_and(|known| {
                            let current_serial =
                                known.record.issued.as_ref().map(|issued| &issued.serial);
                            current_serial == Some(&noted.serial)
                                && known.record.noted.as_ref() != current_serial
                        });
                report(should_record, noted.into())
            }
            CertificateCommand::Revoked(revoked) => report(
                self.compute
                    .has_recorded_certificate(revoked.subject.id, &revoked.serial),
                revoked.into(),
            ),
            CertificateCommand::Failed(certificate_failed) => report(
                is_wanted(&certificate_failed.server, &certificate_failed.names),
                certificate_failed.into(),
            ),
            CertificateCommand::Installed(certificate_installed) => {
                let should_record = |known: Certificate<'_>| {
                    known
                        .server
                        .is_some_and(|server| server.condition.1 == certificate_installed.run)
                        && known.installed() != Some(&certificate_installed)
                };
                report(
                    self.compute
                        .certificate_of(certificate_installed.subject.id)
                        .is_some_and(should_record),
                    certificate_installed.into(),
                )
            }
        }
    }

    /// Requires the privilege to edit settings and access to all customers, since the ACME account
    /// can validate the names of all.
    fn require_right_to_all_names(&self) -> Result<(), Refused> {
        self.rights
            .require(Privilege::SettingsEdit)
            .and_then(|()| self.require_all_customers())
    }

    fn assign_names(&self, customer: String, requested_names: &[String]) -> Decided {
        self.require_right_to_all_names()
            .and_then(|()| self.check_customer(&customer))?;
        let mut names = Vec::from_iter(requested_names.iter().map(|name| normalize_dns_name(name)));
        names.sort();
        names.dedup();
        if let Some(bad) = names
            .iter()
            .find(|name| !is_dns_name(name.strip_prefix("*.").unwrap_or(name)))
        {
            return Err(Refused::invalid(
                "names",
                bad,
                "is no name such as pbx.example.com or *.bank.example.com",
            ));
        }
        if names.len() > MAX_NAMES {
            return Err(Refused::Full("names for one customer", MAX_NAMES));
        }
        let before = self.compute.certificate_names(&customer);
        let mut withdrawn = self.compute.certificate_additions();
        withdrawn.retain(|CertificateChanged { server, name, .. }| {
            server
                .as_ref()
                .is_some_and(|subject| subject.customer == customer)
                && matches_any_name(before, name)
                && !matches_any_name(&names, name)
        });
        if withdrawn.len() > MAX_WITHDRAWN {
            return Err(Refused::InUse(
                customer,
                "over 500 certificates for these names",
            ));
        }
        let removals = withdrawn.into_iter().map(|certificate_changed| {
            CertificateChanged {
                change: CertificateChange::Remove,
                ..certificate_changed
            }
            .into()
        });
        Ok(removals
            .chain((before != names).then(|| CertificateNamesGiven { customer, names }.into()))
            .collect())
    }

    fn add_certificate(&self, name: String, id: Option<ServerId>) -> Decided {
        let server = id
            .map(|id| self.server(id, Privilege::ServerEdit))
            .transpose()?;
        if !is_dns_name(&name) {
            let advice = "is no name such as pbx.example.com; use no address and no wildcard, and xn-- for other letters";
            return Err(Refused::invalid("name", &name, advice));
        }
        let events = self.certificate_changed(server, &name, CertificateChange::Add)?;
        let refuse = |detail: RefusalText| Err(Refused::conflict("refused", detail));
        if self.compute.acme().is_none() {
            return refuse(RefusalText::advised(
                "the cluster has no authority for certificates",
                "an administrator names one with `palisade certificate acme`",
            ));
        }
        if self.compute.engine_hosts().next().is_none() {
            return refuse(
                "the engine service proves names, and no host has one; run `systemctl enable --now palisade-engines` on each".into(),
            );
        }
        if server.is_some_and(|server| {
            self.compute
                .is_name_of_another(&name, &server.profile.customer)
        }) {
            return refuse(foreign_name_text(&name));
        }
        let is_own = |known: &Certificate<'_>| known.server.map(|server| server.id) == id;
        let count: usize = self
            .compute
            .certificates()
            .filter(is_own)
            .map(|certificate| certificate.names.len())
            .sum();
        match self.compute.certificate(&name) {
            Some(known) if !is_own(&known) => Err(Refused::Exists("certificate for", name)),
            // Repeating the command retries a failed order.
            Some(known) => Ok(if known.record.failed.is_some() {
                events
            } else {
                Vec::new()
            }),
            None if id.is_some() && count >= Reachability::MAX_NAMES => Err(Refused::Full(
                "names for this server",
                Reachability::MAX_NAMES,
            )),
            None if count >= MAX_NAMES => Err(Refused::Full("names for the console", MAX_NAMES)),
            None => Ok(events),
        }
    }

    fn change_certificate(&self, requested_name: &str, change: CertificateChange) -> Decided {
        let name = normalize_dns_name(requested_name);
        let is_visible = |certificate: &Certificate<'_>| {
            self.rights.has_access_to(
                certificate
                    .server
                    .map_or(SYSTEM, |server| &server.profile.customer),
            )
        };
        let known = self.compute.certificate(&name).filter(is_visible);
        let known = known.ok_or_else(|| Refused::NotFound("certificate for", name.clone()))?;
        self.rights.require(Privilege::ServerEdit)?;
        self.certificate_changed(known.server, &name, change)
    }

    /// The event for a change of a certificate. A customer's user may change only the names given
    /// to that customer, and within its weekly number of orders.
    fn certificate_changed(
        &self,
        server: Option<&'a Server>,
        name: &str,
        change: CertificateChange,
    ) -> Decided {
        let mut is_charged = false;
        if let Err(refusal) = self.require_right_to_all_names() {
            let customer = &server.ok_or(refusal)?.profile.customer;
            let advice = format!(
                "{} is not among the names that were given to {customer}; ask your provider",
                quoted(name)
            );
            forbid_unless(
                matches_any_name(self.compute.certificate_names(customer), name),
                &advice,
            )?;
            is_charged = change != CertificateChange::Remove;
            if is_charged
                && self
                    .compute
                    .certificates
                    .charged_order_count(customer, self.now.log)
                    >= MAX_ORDERS_A_WEEK
            {
                let detail = format!(
                    "{customer} has asked for {MAX_ORDERS_A_WEEK} certificates within a week; wait, or ask your provider"
                );
                return Err(Refused::conflict("quota_exceeded", detail));
            }
        }
        Ok(vec![
            CertificateChanged {
                server: server.map(Server::subject),
                name: name.to_owned(),
                change,
                is_charged,
            }
            .into(),
        ])
    }
}
