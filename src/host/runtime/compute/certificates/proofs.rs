//! Proves the names of one order: in DNS if a hook can, and else on port 80.

use actuators::fetch::acme::Challenge;
use anyhow::{Context, bail};
use api::ports::GuestSession;
use engine_protocol::session::{CertificateSession, Frame, SessionRequest};
use futures_util::future::join_all;
use log_format::ids::{HostId, VpsId};
use projections::decide::{Compute, Vps};

use super::{one_line, script};
use crate::runtime::compute::host::EngineHost;

/// Scripts for a guest whose own web server has port 80. They read one answer from each line.
const PUT_FILES: &str = "cd /var/www/html && umask 022 && mkdir -p .well-known/acme-challenge && \
    while read -r line; do printf %s \"$line\" >\".well-known/acme-challenge/${line%.*}\"; done";
const REMOVE_FILES: &str =
    "while read -r line; do rm -f \"/var/www/html/.well-known/acme-challenge/${line%.*}\"; done";

/// Where the names of a certificate may lead.
pub(super) struct Places {
    server: Option<(HostId, VpsId)>,
    /// For the console, and for a server whose forwards are at a host's own address.
    hosts: Vec<HostId>,
}

impl Places {
    pub(super) fn of(compute: &Compute, server: Option<&Vps>) -> Self {
        let hosts = match server {
            Some(vps) => Vec::from_iter(compute.forwards_of(vps.id).and_then(|own| own.host)),
            None => compute
                .engine_hosts()
                .filter(|host| !compute.is_away(*host) && compute.survey_of(*host).is_ok())
                .collect(),
        };
        Self { server: server.map(|vps| (vps.place.host, vps.id)), hosts }
    }

    /// The host that makes the key and runs the hook.
    pub(super) fn first_host(&self) -> anyhow::Result<HostId> {
        self.server.map(|(host, _)| host).or(self.hosts.first().copied()).context("no engine service answers")
    }
}

/// A proof lasts as long as its session, so a leader that dies leaves no port and no record.
pub(super) struct Proofs<'a> {
    engines: &'a EngineHost,
    places: &'a Places,
    sessions: Vec<GuestSession>,
    /// The answers that are files in the server.
    files: Option<Vec<u8>>,
    hook_problem: Option<String>,
}

impl<'a> Proofs<'a> {
    pub(super) const fn new(engines: &'a EngineHost, places: &'a Places) -> Self {
        Self { engines, places, sessions: Vec::new(), files: None, hook_problem: None }
    }

    /// Returns the names that are proven in DNS.
    pub(super) async fn present(
        &mut self,
        challenges: &[Challenge],
        hook: Option<&str>,
    ) -> anyhow::Result<Vec<String>> {
        let (mut in_dns, mut answers) = (Vec::new(), Vec::new());
        for Challenge { name, http, dns } in challenges {
            if let Some((hook, value)) = hook.map(str::to_owned).zip(dns.clone()) {
                match self.set_record(CertificateSession::Dns { hook, name: name.clone(), value }).await {
                    Ok(()) => in_dns.push(name.clone()),
                    Err(error) => self.hook_problem = Some(one_line(&format!("{error:#}"))),
                }
            }
            answers.extend(http.clone().filter(|_| !in_dns.contains(name)));
        }
        if !answers.is_empty() {
            self.serve(answers).await?;
        }
        Ok(in_dns)
    }

    async fn set_record(&mut self, request: CertificateSession) -> anyhow::Result<()> {
        let host = self.places.first_host()?;
        let mut session = self.engines.open_session_at(host, SessionRequest::Certificate(request)).await?;
        if let Some(Frame::Failed(problem)) = session.output.recv().await {
            bail!("on {}: {problem}", self.engines.host_name(host));
        }
        self.sessions.push(session);
        Ok(())
    }

    /// One place is enough, since the name may lead just there.
    async fn serve(&mut self, answers: Vec<String>) -> anyhow::Result<()> {
        let mut listeners = Vec::from_iter(self.places.hosts.iter().map(|host| (*host, None)));
        if let Some((host, vps)) = self.places.server {
            let lines = (answers.join("\n") + "\n").into_bytes();
            match self.engines.run_session(host, script(vps, PUT_FILES), lines.clone()).await {
                Ok((0, _)) => self.files = Some(lines),
                Ok(_) | Err(_) => listeners.push((host, Some(vps))),
            }
        }
        let listen = |(host, vps)| {
            self.engines.open_session_at(
                host,
                SessionRequest::Certificate(CertificateSession::Http(vps, answers.clone())),
            )
        };
        let mut opened = join_all(listeners.into_iter().map(listen)).await;
        if self.files.is_none() && opened.iter().all(Result::is_err) {
            opened.pop().transpose()?;
        }
        self.sessions.extend(opened.into_iter().flatten());
        Ok(())
    }

    /// Takes all proofs down, and returns why the hook has failed.
    pub(super) async fn end(self) -> Option<String> {
        drop(self.sessions);
        if let Some(((host, vps), lines)) = self.places.server.zip(self.files) {
            let _they_prove_nothing_else =
                self.engines.run_session(host, script(vps, REMOVE_FILES), lines).await;
        }
        self.hook_problem
    }
}
