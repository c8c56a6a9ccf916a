//! Certificates that are not issued, not renewed, or not in use.

use std::time::Duration;

use log_format::event::{Alert, CertificateFailed, SubjectKind};

use crate::common::{AlertKind, moment};
use crate::inventory::{AlertContext, AlertTarget, Findings, with_error};
use crate::networks::Networks;
use crate::networks::certificates::Certificate;

/// How long a renewal may be queued before it counts as failing.
const TIME_FOR_RENEWAL: Duration = Duration::from_secs(86_400);

pub(crate) fn find_alerts(
    context: AlertContext<'_>,
    networks: Networks<'_>,
    findings: &mut Findings,
) {
    let is_needed = |certificate: &Certificate<'_>| {
        certificate.server.is_none_or(|server| {
            server.is_on || networks.sites().taken_over_by(server.id).is_some()
        })
    };
    for certificate in networks.certificates().filter(is_needed) {
        let Some(name) = certificate.names.first() else {
            continue;
        };
        let target = || {
            certificate.server.map_or_else(
                || AlertTarget::named(SubjectKind::Cluster, name, name),
                AlertTarget::server,
            )
        };
        match (
            issuance_alert(context, certificate, name, target),
            certificate
                .installed()
                .map(|certificate_installed| &certificate_installed.problem),
        ) {
            (Some(alert), _) => findings.found.push(alert),
            (None, Some(Some(problem))) => {
                let text = format!(
                    "{} does not present its newest certificate",
                    target().name()
                );
                let remedy = "fix that in the server, or restart it when it has no call";
                findings.found.push(with_error(
                    target().alert(AlertKind::CertificateFailing, &text, remedy),
                    problem,
                ));
            }
            (None, None) if certificate.server.is_some() => {
                findings.undecided.extend(
                    [AlertKind::CertificateFailing, AlertKind::CertificateExpired]
                        .map(|kind| target().id(kind)),
                );
            }
            (None, _) => {}
        }
    }
}

fn issuance_alert(
    context: AlertContext<'_>,
    certificate: Certificate<'_>,
    name: &str,
    target: impl Fn() -> AlertTarget,
) -> Option<Alert> {
    let failure = certificate.record.failed.as_ref();
    let (kind, text) = match &certificate.record.issued {
        Some(issued) if issued.expires_at <= context.now => (
            AlertKind::CertificateExpired,
            format!("the certificate for {name} has expired"),
        ),
        Some(issued)
            if failure.is_some() || context.now.since(issued.renew_at) > TIME_FOR_RENEWAL =>
        {
            (
                AlertKind::CertificateFailing,
                format!(
                    "the certificate for {name} is not renewed, and expires {}",
                    moment(issued.expires_at)
                ),
            )
        }
        None if failure.is_some() => (
            AlertKind::CertificateFailing,
            format!("{name} gets no certificate"),
        ),
        Some(_) | None => return None,
    };
    let remedy = match certificate.is_running() {
        true if failure.is_some_and(CertificateFailed::is_rate_limited) => format!(
            "a rate limit of the CA holds the order until {}, and renewals go first; ask the CA for a higher \
             limit, or name another with `palisade certificate acme`",
            moment(certificate.next_order_at())
        ),
        true => {
            format!(
                "check that its DNS records point here and that no router closes port 80, and run `palisade certificate renew {name}`"
            )
        }
        false => "it is renewed once the server runs in this cluster again".to_owned(),
    };
    Some(with_error(
        target().alert(kind, &text, &remedy),
        failure.map_or("", |failure| &failure.problem),
    ))
}
