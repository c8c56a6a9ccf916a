//! The rules for certificates: who may have which name, and how often.

use engine_protocol::is_hook_name;
use log_format::event::{
    AcmeSettings, CertificateChange, CertificateChanged, Event, Privilege, Reachability, Subject,
};
use log_format::ids::ServerId;

use super::{Certificate, matches_any_name, name_addition};
use crate::access::{SYSTEM, forbid_unless};
use crate::common::url::WebUrl;
use crate::common::{RefusalText, Refused, check_email, quoted};
use crate::inventory::{Decided, Server, is_dns_name, lost_event};
use crate::networks::routing::HOOK_ADVICE;
use crate::networks::{Networks, Rules};

/// The most names of the console, and the most that a customer is given.
pub(crate) const MAX_NAMES: usize = 200;

/// The most ACME orders that a customer may cause in a week. All customers share the CA's rate
/// limits.
const MAX_ORDERS_A_WEEK: usize = 10;

/// The most certificate names that are withdrawn from servers in one log entry.
pub(crate) const MAX_WITHDRAWN: usize = 500;

const MAX_URL_BYTES: usize = 512;

const MAX_CA_BYTES: usize = 32 << 10;

impl Networks<'_> {
    /// Whether a server keeps this name when it is transferred between these customers.
    pub(crate) fn keeps_name_in_transfer(self, name: &str, from: &str, to: &str) -> bool {
        #[cfg(bug = "handover_keeps_name")]
        if log_format::planted::is_on("handover_keeps_name") {
            return true;
        }
        match (from, to) {
            _ if from == to || from == SYSTEM => !self.is_name_of_another(name, to),
            (_, SYSTEM) => !matches_any_name(self.certificate_names(from), name),
            _ => matches_any_name(self.certificate_names(to), name),
        }
    }
}

impl<'a> Rules<'a> {
    /// Requires the privilege to edit settings and access to all customers, since the ACME account
    /// can validate the names of all.
    pub(crate) fn require_right_to_all_names(self) -> Result<(), Refused> {
        self.base
            .rights
            .require(Privilege::SettingsEdit)
            .and_then(|()| self.site_rules().require_all_customers())
    }

    pub(crate) fn add_certificate(self, name: String, id: Option<ServerId>) -> Decided {
        let server = id
            .map(|id| self.base.server(id, Privilege::ServerEdit))
            .transpose()?;
        if !is_dns_name(&name) {
            let advice = "is no name such as pbx.example.com; use no address and no wildcard, and xn-- for other letters";
            return Err(Refused::invalid("name", &name, advice));
        }
        let events = self.certificate_changed(server, &name, CertificateChange::Add)?;
        let refuse = |detail: RefusalText| Err(Refused::conflict("refused", detail));
        if self.networks().acme().is_none() {
            return refuse(RefusalText::advised(
                "the cluster has no authority for certificates",
                "an administrator names one with `palisade certificate acme`",
            ));
        }
        if self.inventory().engine_hosts().next().is_none() {
            return refuse(
                "the engine service proves names, and no host has one; run `systemctl enable --now palisade-engines` on each".into(),
            );
        }
        if server.is_some_and(|server| {
            self.networks()
                .is_name_of_another(&name, &server.profile.customer)
        }) {
            return refuse(foreign_name_text(&name));
        }
        let is_own = |known: &Certificate<'_>| known.server.map(|server| server.id) == id;
        let count: usize = self
            .networks()
            .certificates()
            .filter(is_own)
            .map(|certificate| certificate.names.len())
            .sum();
        match self.networks().certificate(&name) {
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

    pub(crate) fn change_certificate(
        self,
        requested_name: &str,
        change: CertificateChange,
    ) -> Decided {
        let name = normalize_dns_name(requested_name);
        let is_visible = |certificate: &Certificate<'_>| {
            self.base.rights.has_access_to(
                certificate
                    .server
                    .map_or(SYSTEM, |server| &server.profile.customer),
            )
        };
        let known = self.networks().certificate(&name).filter(is_visible);
        let known = known.ok_or_else(|| Refused::NotFound("certificate for", name.clone()))?;
        self.base.rights.require(Privilege::ServerEdit)?;
        self.certificate_changed(known.server, &name, change)
    }

    /// The event for a change of a certificate. A customer's user may change only the names given
    /// to that customer, and within its weekly number of orders.
    pub(crate) fn certificate_changed(
        self,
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
                matches_any_name(self.networks().certificate_names(customer), name),
                &advice,
            )?;
            is_charged = change != CertificateChange::Remove;
            if is_charged
                && self
                    .networks()
                    .state
                    .certificates
                    .charged_order_count(customer, self.base.now.log)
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

    /// The events that remove the names which a server's next owner may not have. The removals come
    /// before its `ServerChanged`, and the record of the loss after it.
    pub(crate) fn leave_names_behind(
        self,
        server: &Server,
        to: &str,
    ) -> (Vec<Event>, Option<Event>) {
        let mut names = server.profile.reachability().names.clone();
        names.retain(|name| {
            !self
                .networks()
                .keeps_name_in_transfer(name, &server.profile.customer, to)
        });
        let removal = |name: &String| {
            CertificateChanged {
                change: CertificateChange::Remove,
                ..name_addition(Some(server.subject()), name)
            }
            .into()
        };
        let removals = names.iter().map(removal).collect();
        let subject = Subject {
            customer: to.to_owned(),
            ..server.subject()
        };
        (
            removals,
            lost_event(
                subject,
                Reachability {
                    forwards: None,
                    names,
                },
            ),
        )
    }
}

/// Normalizes a DNS name to the log's form: lower case, without a trailing dot.
pub fn normalize_dns_name(input: &str) -> String {
    input.trim().trim_end_matches('.').to_ascii_lowercase()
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
