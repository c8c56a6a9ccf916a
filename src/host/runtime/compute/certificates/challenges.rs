//! Answers the ACME challenges of one order: in DNS if a hook can, and otherwise on port 80.

use actuators::fetch::acme::Challenge;
use anyhow::{Context, bail};
use api::ports::GuestSession;
use engine_protocol::session::{CertificateSession, Frame, SessionRequest};
use futures_util::future::join_all;
use log_format::ids::{HostId, ServerId};
use projections::inventory::Server;
use projections::model::Compute;
use projections::networks::AddressFailover;

use super::to_short_line;
use crate::runtime::compute::host::EngineHost;

/// The machines that the names of a certificate may resolve to.
pub(super) struct ChallengeTargets {
    server: Option<(HostId, ServerId)>,
    /// The hosts that receive the CA's requests before the server's host does, or instead of it.
    hosts: Vec<HostId>,
}

impl ChallengeTargets {
    pub(super) fn of(compute: &Compute, server: Option<&Server>) -> Self {
        // If nothing moves the route, the provider sends the traffic to a host that the cluster
        // does not know.
        let has_unknown_entry_host = |server: &Server| {
            let mut addresses = server
                .profile
                .addresses()
                .map(|address| address.address)
                .chain(server.forwards().map(|forwards| forwards.outside.address));
            addresses.any(|address| {
                compute
                    .networks()
                    .network_with(address)
                    .is_some_and(|network| {
                        compute.networks().routing_of(network).is_routed
                            && compute.networks().address_failover_of(network)
                                == AddressFailover::No
                    })
            })
        };
        let hosts = match server.filter(|server| !has_unknown_entry_host(server)) {
            Some(server) => Vec::from_iter(
                server
                    .forwards()
                    .and_then(|forwards| compute.networks().forwarding_host(forwards)),
            ),
            None => compute
                .inventory()
                .engine_hosts()
                .filter(|host| {
                    !compute.inventory().is_away(*host)
                        && compute.inventory().capabilities_of(*host).is_ok()
                })
                .collect(),
        };
        Self {
            server: server.map(|server| (server.place.host, server.id)),
            hosts,
        }
    }

    /// The host that makes the key and runs the hook.
    pub(super) fn first_host(&self) -> anyhow::Result<HostId> {
        self.server
            .map(|(host, _)| host)
            .or(self.hosts.first().copied())
            .context("no engine service answers")
    }
}

/// The presented challenges. Each ends with its session, so a leader that dies leaves no firewall
/// rule and no DNS record behind.
pub(super) struct Challenges<'a> {
    engines: &'a EngineHost,
    targets: &'a ChallengeTargets,
    sessions: Vec<GuestSession>,
    hook_problem: Option<String>,
}

impl<'a> Challenges<'a> {
    pub(super) const fn new(engines: &'a EngineHost, targets: &'a ChallengeTargets) -> Self {
        Self {
            engines,
            targets,
            sessions: Vec::new(),
            hook_problem: None,
        }
    }

    /// Presents the challenges, and returns the names that are validated in DNS.
    pub(super) async fn present(
        &mut self,
        challenges: &[Challenge],
        hook: Option<&str>,
    ) -> anyhow::Result<Vec<String>> {
        let mut names_in_dns = Vec::new();
        let mut http_answers = Vec::new();
        for Challenge { name, http, dns } in challenges {
            if let Some((hook, value)) = hook.map(str::to_owned).zip(dns.clone()) {
                match self
                    .set_dns_record(CertificateSession::Dns {
                        hook,
                        name: name.clone(),
                        value,
                    })
                    .await
                {
                    Ok(()) => names_in_dns.push(name.clone()),
                    Err(error) => self.hook_problem = Some(to_short_line(&format!("{error:#}"))),
                }
            }
            if !names_in_dns.contains(name) {
                http_answers.extend(http.clone());
            }
        }
        if !http_answers.is_empty() {
            self.serve_http_challenges(http_answers).await?;
        }
        Ok(names_in_dns)
    }

    async fn set_dns_record(&mut self, request: CertificateSession) -> anyhow::Result<()> {
        let host = self.targets.first_host()?;
        let mut session = self
            .engines
            .open_session_at(host, SessionRequest::Certificate(request))
            .await?;
        if let Some(Frame::Failed(problem)) = session.output.recv().await {
            bail!("on {}: {problem}", self.engines.host_name(host));
        }
        self.sessions.push(session);
        Ok(())
    }

    /// Serves the HTTP challenges. Success at one target is enough, since the name may resolve to
    /// that one.
    async fn serve_http_challenges(&mut self, answers: Vec<String>) -> anyhow::Result<()> {
        let server_listener = self
            .targets
            .server
            .map(|(host, server)| (host, Some(server)));
        let listeners = self
            .targets
            .hosts
            .iter()
            .map(|host| (*host, None))
            .chain(server_listener);
        let listen = |(host, server)| {
            self.engines.open_session_at(
                host,
                SessionRequest::Certificate(CertificateSession::Http(server, answers.clone())),
            )
        };
        let mut open_results = join_all(listeners.map(listen)).await;
        if open_results.iter().all(Result::is_err) {
            open_results.pop().transpose()?;
        }
        self.sessions.extend(open_results.into_iter().flatten());
        Ok(())
    }

    /// Removes all challenges. Returns the hook's error, if it has failed.
    pub(super) fn end(self) -> Option<String> {
        self.hook_problem
    }
}
