//! Alerts about servers that have come back, as after a restore, without their forwards or without
//! a name of their certificate.

use log_format::event::Trunks;

use crate::common::AlertKind;
use crate::inventory::{AlertContext, AlertTarget, Findings, Server};
use crate::networks::Networks;

/// The text about the forwards that a server lacks, and the command that restores them.
pub fn forwards_lost_text(server: &Server) -> Option<(String, String)> {
    let name = &server.profile.name;
    let lost = server.lost.outside()?;
    let command = match server.forwards() {
        None => format!(
            "`palisade server forward move {name} --at ADDRESS` restores them at that address"
        ),
        Some(_) => format!("add others with `palisade server forward add {name}`"),
    };
    Some((format!("{name} has lost its forwards {lost}"), command))
}

/// The text about the certificate names that a server lacks, and the command that restores one.
pub fn names_lost_text(server: &Server, names: &[String]) -> Option<(String, String)> {
    let server = &server.profile.name;
    let first = names.first()?;
    Some((
        format!(
            "the certificate in {server} is not renewed for {}",
            names.join(", ")
        ),
        format!(
            "if that name should point there, run `palisade certificate add {first} --for {server}`"
        ),
    ))
}

/// A copy whose trunks are off runs beside its original, so it needs neither forwards nor names.
pub(crate) fn find(context: AlertContext<'_>, networks: Networks<'_>, findings: &mut Findings) {
    let is_lacking = |server: &&Server| {
        !server.lost.is_empty() && server.is_on && server.profile.trunks() == Trunks::On
    };
    for server in context.inventory.servers().filter(is_lacking) {
        let mut names = server.lost.names.clone();
        names.retain(|name| networks.certificate(name).is_none());
        let candidates = [
            (AlertKind::ForwardsLost, forwards_lost_text(server)),
            (
                AlertKind::CertificateNameLost,
                names_lost_text(server, &names),
            ),
        ];
        for (kind, (text, command)) in candidates
            .into_iter()
            .filter_map(|(kind, texts)| Some((kind, texts?)))
        {
            let remedy = format!("{command}; if it needs none, dismiss this alert");
            findings
                .found
                .push(AlertTarget::server(server).alert(kind, &text, &remedy));
        }
    }
}
