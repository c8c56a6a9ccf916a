//! The step that gives a server a certificate's name, and the check that no name belongs to two
//! servers.

use std::collections::BTreeSet;

use log_format::event::{AcmeSet, AcmeSettings, Sealed};
use log_format::ids::SecretId;
use projections::model::ComputeCommand;
use projections::networks::CertificateCommand;

use super::Check;
use super::steps::Choice;
use super::world::{Side, World};

impl World {
    pub(super) fn add_certificate(&mut self, choice: &mut Choice) -> Option<()> {
        let (side, server) = choice.any_server(self)?;
        let directory = "https://ca.example.com".to_owned();
        let email = "ops@example.com".to_owned();
        let settings = AcmeSettings {
            directory,
            email,
            directory_ca: None,
            dns_hook: None,
            may_be_inside: false,
        };
        let account = AcmeSet {
            settings,
            key: Sealed {
                key: SecretId::new([1; 16]),
                bytes: Vec::new(),
            },
        };
        self.submit_compute(
            side,
            "certificate acme",
            ComputeCommand::Certificate(CertificateCommand::SetAccount(account)),
        )
        .ok()?;
        let name = format!("sip{}.example.com", choice.prng.below(3));
        let line = format!("certificate add {name} --for {}", server.profile.name);
        self.submit_compute(
            side,
            &line,
            ComputeCommand::Certificate(CertificateCommand::Add {
                name: name.clone(),
                server: Some(server.id),
            }),
        )
        .ok()?;
        self.note_name((side, server.id), name);
        Some(())
    }

    pub(super) fn check_certificates(&mut self, side: Side) {
        let mut seen = BTreeSet::new();
        let duplicate = self
            .state(side)
            .networks()
            .certificates()
            .flat_map(|certificate| certificate.names)
            .find(|name| !seen.insert(*name));
        if let Some(name) = duplicate {
            self.record_violation(
                Check::AddressTwice,
                format!("two servers have a certificate for {name}"),
            );
        }
    }
}
