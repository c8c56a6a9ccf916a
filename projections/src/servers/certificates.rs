//! Decides the commands about certificates, and which reports of an ACME order still apply.

use log_format::event::{CertificateChange, Event, Subject};

use super::Rules;
use crate::access::forbid_unless;
use crate::inventory::{Decided, Server};
use crate::networks::{Certificate, CertificateCommand, check_acme, normalize_dns_name};

impl Rules<'_> {
    pub(crate) fn decide_for_certificate(self, command: CertificateCommand) -> Decided {
        let report = |should_record: bool, event: Event| {
            forbid_unless(
                self.base.caller.credential.is_none(),
                "only a host reports that",
            )?;
            Ok(Vec::from_iter(should_record.then_some(event)))
        };
        // A name that was taken away during its order must not get a key.
        let is_wanted = |server: &Option<Subject>, names: &[String]| {
            let owner = |name: &String| {
                Some(
                    self.networks()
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
                .network_rules()
                .require_right_to_all_names()
                .and_then(|()| check_acme(&set.settings))
                .map(|()| vec![set.into()]),
            CertificateCommand::GiveNames { customer, names } => {
                self.copy_rules().assign_names(customer, &names)
            }
            CertificateCommand::Add {
                name,
                server: server_id,
            } => self
                .network_rules()
                .add_certificate(normalize_dns_name(&name), server_id),
            CertificateCommand::Renew(name) => self
                .network_rules()
                .change_certificate(&name, CertificateChange::Renew),
            CertificateCommand::Remove(name) => self
                .network_rules()
                .change_certificate(&name, CertificateChange::Remove),
            CertificateCommand::Issued(certificate_issued) => {
                let server = certificate_issued
                    .server
                    .as_ref()
                    .and_then(|server| self.inventory().server(server.id));
                let is_foreign = |server: &Server| {
                    certificate_issued.names.iter().any(|name| {
                        self.networks()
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
                    .find_map(|name| self.networks().certificate(name)?.record.issued.as_ref());
                report(
                    known.is_some_and(|known| known.serial == renewal_rescheduled.serial),
                    renewal_rescheduled.into(),
                )
            }
            CertificateCommand::Noted(noted) => {
                let should_record = self
                    .networks()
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
                self.networks()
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
                    self.networks()
                        .certificate_of(certificate_installed.subject.id)
                        .is_some_and(should_record),
                    certificate_installed.into(),
                )
            }
        }
    }
}
