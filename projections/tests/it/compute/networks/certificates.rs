//! When a certificate is ordered, and what becomes of it when its server changes.

use std::time::Duration;

use crate::compute::*;

const NAME: &str = "pbx.example.com";
const DAY: u64 = 86_400;

fn account(directory: &str) -> ComputeCommand {
    let directory = directory.to_owned();
    let email = "ops@example.com".to_owned();
    let settings = AcmeSettings {
        directory,
        email,
        directory_ca: None,
        dns_hook: None,
        may_be_inside: false,
    };
    ComputeCommand::Certificate(CertificateCommand::SetAccount(AcmeSet {
        settings,
        key: sealed(),
    }))
}

fn add(name: &str, server: Option<ServerId>) -> ComputeCommand {
    ComputeCommand::Certificate(CertificateCommand::Add {
        name: name.to_owned(),
        server,
    })
}

impl Cluster {
    pub(in crate::compute) fn add_certificate_name(&mut self) -> &mut Self {
        self.grant(account("https://ca.example.com"));
        self.grant(add(" PBX.example.com. ", Some(self.pbx)));
        self
    }

    fn submit_certificate_command(&mut self, command: CertificateCommand) {
        self.grant(ComputeCommand::Certificate(command));
    }

    fn time_after(&self, seconds: u64) -> Timestamp {
        self.world.now.after(Duration::from_secs(seconds))
    }

    pub(in crate::compute) fn issue(&mut self, days: u64) -> &mut Self {
        self.submit_certificate_command(CertificateCommand::Issued(CertificateIssued {
            server: Some(self.server("pbx").subject()),
            names: vec![NAME.to_owned()],
            directory: "https://ca.example.com".to_owned(),
            serial: days.to_string(),
            renew_at: self.time_after(days * DAY * 2 / 3),
            expires_at: self.time_after(days * DAY),
            pem: Sealed {
                key: SecretId::new([0xce; 16]),
                bytes: Vec::new(),
            },
        }));
        self
    }

    pub(in crate::compute) fn fail_order(&mut self, not_before: Option<Timestamp>) {
        let server = Some(self.server("pbx").subject());
        let names = vec![NAME.to_owned()];
        let problem = "no".to_owned();
        self.submit_certificate_command(CertificateCommand::Failed(CertificateFailed {
            server,
            names,
            at: self.world.now,
            problem,
            hook_problem: None,
            not_before,
        }));
    }

    pub(in crate::compute) fn install(&mut self, problem: Option<&str>) {
        self.submit_certificate_command(CertificateCommand::Installed(CertificateInstalled {
            subject: self.server("pbx").subject(),
            serial: self
                .certificate()
                .record
                .issued
                .as_ref()
                .unwrap()
                .serial
                .clone(),
            run: self.server("pbx").condition.1,
            is_in_use: problem.is_none(),
            problem: problem.map(str::to_owned),
        }));
    }

    fn certificate(&self) -> Certificate<'_> {
        self.state().networks().certificate(NAME).unwrap()
    }

    fn minutes_to_order(&self) -> u64 {
        self.certificate()
            .next_order_at()
            .since(self.world.now)
            .as_secs()
            .div_ceil(60)
    }
}

#[test]
fn failures_wait_ever_longer_and_no_person_shortens_the_wait_that_the_authority_asks_for() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.add_certificate_name().minutes_to_order(), 0);
    for minutes in [2, 4, 8, 16, 32, 64, 128, 256, 360, 360] {
        cluster.fail_order(None);
        assert_eq!(cluster.minutes_to_order(), minutes);
    }
    cluster.submit_certificate_command(CertificateCommand::Renew(NAME.to_owned()));
    assert_eq!(cluster.minutes_to_order(), 0);
    cluster.fail_order(Some(cluster.time_after(3_600)));
    cluster.submit_certificate_command(CertificateCommand::Renew(NAME.to_owned()));
    assert_eq!(cluster.add_certificate_name().minutes_to_order(), 60);
    assert_eq!(
        cluster.issue(90).add_certificate_name().minutes_to_order(),
        60 * DAY / 60
    );
    cluster.grant(account("https://other.example.com"));
    assert_eq!(cluster.minutes_to_order(), 0);
}

#[test]
fn a_name_must_be_one_of_dns_and_has_one_owner() {
    let mut cluster = Cluster::new();
    cluster.refuse(add(NAME, None), "refused", "certificate acme");
    cluster
        .add_certificate_name()
        .refuse(add(NAME, None), "already_exists", NAME);
    for name in [
        "pbx",
        "*.example.com",
        "192.0.2.1",
        "a..com",
        "-a.com",
        "a b.com",
        "bücher.example",
        "a.com/..",
    ] {
        cluster.refuse(add(name, None), "invalid_value", "such as pbx.example.com");
    }
}

#[test]
fn after_a_failover_the_certificate_stays_and_is_not_known_to_be_in_use() {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    cluster.add_certificate_name().issue(90).install(None);
    assert!(cluster.certificate().installed().is_some());
    cluster.fail_over();
    assert!(cluster.certificate().installed().is_none() && cluster.minutes_to_order() > 0);
}

#[test]
fn a_rate_limit_holds_up_the_new_names_of_its_domain_and_no_renewal() {
    let mut cluster = Cluster::new();
    cluster.observe("pbx", Condition::Running(None));
    cluster.add_certificate_name().issue(3);
    let next_names_to_order = |cluster: &Cluster| {
        Some(
            cluster
                .state()
                .networks()
                .certificate_to_order(cluster.world.now)?
                .names
                .concat(),
        )
    };
    for name in ["a.example.com", "b.example.com"] {
        cluster.grant(add(name, None));
    }
    cluster.world.advance_seconds(2 * DAY);
    assert_eq!(
        next_names_to_order(&cluster).as_deref(),
        Some(NAME),
        "the renewal goes first"
    );
    cluster.submit_certificate_command(CertificateCommand::Failed(CertificateFailed {
        server: None,
        names: vec!["a.example.com".to_owned()],
        at: cluster.world.now,
        problem: format!("{}: too many", CertificateFailed::RATE_LIMITED),
        hook_problem: None,
        not_before: Some(cluster.time_after(DAY)),
    }));
    assert_eq!(next_names_to_order(&cluster).as_deref(), Some(NAME));
    assert_eq!(next_names_to_order(cluster.issue(90)), None);
    cluster.grant(add("a.example.net", None));
    assert_eq!(
        next_names_to_order(&cluster).as_deref(),
        Some("a.example.net")
    );
}

#[test]
fn an_authority_brings_a_renewal_forward_and_puts_none_off_until_the_end() {
    let mut cluster = Cluster::new();
    let issued = cluster
        .add_certificate_name()
        .issue(90)
        .certificate()
        .record
        .issued
        .clone()
        .unwrap();
    let window = |from, to| {
        issued.renewal_time_within(&(cluster.time_after(from * DAY)..cluster.time_after(to * DAY)))
    };
    assert_eq!((window(59, 61), window(88, 89)), (None, None));
    let server = issued.server.clone();
    let names = issued.names.clone();
    let renew_at = window(1, 2).unwrap();
    for (serial, days) in [("another", 60), ("90", 1)] {
        let rescheduled = RenewalRescheduled {
            server: server.clone(),
            names: names.clone(),
            serial: serial.to_owned(),
            renew_at,
        };
        cluster.submit_certificate_command(CertificateCommand::Rescheduled(rescheduled));
        assert_eq!(cluster.minutes_to_order() / (24 * 60), days);
    }
}
