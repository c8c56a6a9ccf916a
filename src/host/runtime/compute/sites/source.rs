//! The source's end of a pairing. It opens every connection.

use std::net::SocketAddr;
use std::time::Duration;

use api::ports::SiteInventory;
use consensus::rt::bulk::RawStream;
use consensus::rt::pairing::{self, PairingKey};
use engine_protocol::{Priority, TransferRequest};
use engines::streams::{self, Admission};
use log_format::event::{Limiter, Problem, ProblemCode, Rate, SiteRole, Transfer};
use log_format::ids::{PairingId, ServerId};
use projections::model::RemoteReport;
use projections::sites::ReportedServer;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, timeout};

use super::wire::{self, MAX_MESSAGE_BYTES, SiteRequest, unreachable_problem};
use crate::runtime::compute::host::EngineHost;

/// How long one address of a site may take to connect, with the handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(8);
/// The most addresses of a site's name that are tried.
const MAX_ADDRESSES: usize = 3;
/// How long a request without a transfer may take.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// The longest name that DNS allows.
const MAX_HOST_BYTES: usize = 253;

/// Splits `HOST:PORT`, where an IPv6 address is in brackets.
pub(super) fn split_address(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let is_name = host
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte));
    let inside = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    let host = match inside {
        Some(inside) if address.parse::<SocketAddr>().is_ok() => inside,
        _ if is_name => host,
        _ => return None,
    };
    (1..=MAX_HOST_BYTES - 8)
        .contains(&host.len())
        .then_some((host, port.parse().ok().filter(|port| *port != 0)?))
}

/// A site, with everything that is needed to connect to it.
pub(super) struct Target {
    pub(super) name: String,
    pub(super) address: String,
    pub(super) id: PairingId,
    pub(super) own_key: PairingKey,
    pub(super) pin: [u8; 32],
}

impl Target {
    async fn connect(&self) -> Result<RawStream, Problem> {
        let (host, port) = split_address(&self.address)
            .ok_or_else(|| unreachable_problem("its address is none"))?;
        let resolving = timeout(CONNECT_TIMEOUT, actuators::resolver::resolve(host)).await;
        let addresses = resolving
            .map_err(|_| unreachable_problem("its name does not resolve"))?
            .map_err(unreachable_problem)?;
        let mut result = Err(unreachable_problem("its name has no address"));
        for address in addresses.into_iter().take(MAX_ADDRESSES) {
            let connecting =
                pairing::connect((address, port).into(), self.id, &self.own_key, self.pin);
            result = match timeout(CONNECT_TIMEOUT, connecting).await {
                Ok(Ok(stream)) => return Ok(stream),
                Ok(Err(error)) if is_refused_handshake(&error) => Err(unreachable_problem(
                    "it does not accept this pairing. It may have ended it, or made a newer invitation; \
                     `palisade site invite` there and `palisade site add` here pair them again",
                )),
                Ok(Err(error)) => Err(unreachable_problem(format!("{}: {error}", self.address))),
                Err(_) => Err(unreachable_problem(format!(
                    "{} does not answer",
                    self.address
                ))),
            };
        }
        result
    }

    /// Sends a request on a new connection, and returns that connection with the answer.
    async fn connect_and_request<T: DeserializeOwned>(
        &self,
        request: &SiteRequest,
    ) -> Result<(RawStream, T), Problem> {
        let exchange = async {
            let mut stream = self.connect().await?;
            wire::send(&mut stream, request).await?;
            let answer = wire::read(&mut stream, MAX_MESSAGE_BYTES).await?;
            Ok::<_, Problem>((stream, answer))
        };
        let with_site_name = |what: &str, problem: Problem| {
            Problem::new(
                problem.code,
                format!("the site {} {what}: {problem}", self.name),
            )
        };
        let (stream, answer) = exchange
            .await
            .map_err(|problem| with_site_name("is unreachable", problem))?;
        Ok((
            stream,
            answer.map_err(|problem| with_site_name("refuses", problem))?,
        ))
    }

    pub(super) async fn request<T: DeserializeOwned>(
        &self,
        request: &SiteRequest,
    ) -> Result<T, Problem> {
        let timeout_problem =
            |_| unreachable_problem(format!("the site {} does not answer in time", self.name));
        timeout(REQUEST_TIMEOUT, self.connect_and_request(request))
            .await
            .map_err(timeout_problem)?
            .map(|(_, answer)| answer)
    }

    /// Adds the site's name to the error of a transfer, which speaks only of "source" and "target".
    fn with_site_name(&self, prefix: &str, problem: Problem) -> Problem {
        let detail = problem
            .detail
            .strip_prefix(prefix)
            .map(|rest| format!("the site {}{rest}", self.name));
        Problem::new(problem.code, detail.unwrap_or(problem.detail))
    }
}

/// Whether a site has answered, but has no key or a different key for the pairing.
fn is_refused_handshake(error: &std::io::Error) -> bool {
    matches!(
        error.kind(),
        std::io::ErrorKind::UnexpectedEof | std::io::ErrorKind::InvalidData
    )
}

impl EngineHost {
    pub(super) async fn site_target(&self, name: &str) -> Result<Target, Problem> {
        let site = self
            .host
            .views()
            .compute
            .sites()
            .site(name)
            .map(|state| state.site.clone());
        let connection_details = site.and_then(|site| match site.role {
            SiteRole::Target(address) => Some((address, site.id, site.key, site.pin?)),
            SiteRole::Source(_) => None,
        });
        let unknown = || {
            Problem::new(
                ProblemCode::Missing,
                format!("no site {name} keeps replicas of this cluster"),
            )
        };
        let (address, id, key, pin) = connection_details.ok_or_else(unknown)?;
        Ok(Target {
            name: name.to_owned(),
            address,
            id,
            own_key: self.decrypt_pairing_key(key).await?,
            pin,
        })
    }

    pub(in crate::runtime::compute) async fn send_to_site(
        &self,
        site: &str,
        transfer: &TransferRequest,
        offer: SiteRequest,
    ) -> Result<Transfer, Problem> {
        let target = self.site_target(site).await?;
        if !self
            .host
            .views()
            .compute
            .sites()
            .returned_from(site)
            .is_empty()
        {
            // The site accepts no replica of a server until it has learned of the server's
            // failback.
            self.poll_site(site).await?;
        }
        // The state is sent first, so that no recovery point arrives before it.
        let reported = {
            let views = self.host.views();
            views
                .compute
                .sites()
                .report_for_sites(&views.accounts, transfer.epoch_token.server)
        };
        self.exchange_server_states(site, vec![reported]).await?;
        let connect = || async {
            target
                .connect_and_request::<()>(&offer)
                .await
                .map(|(stream, ())| stream)
        };
        let report_progress = |progress| {
            self.progress().insert(transfer.task, progress);
        };
        let sent = streams::ship(
            &self.client_with_priority_of(transfer.task),
            connect,
            transfer,
            report_progress,
        )
        .await;
        sent.map_err(|problem| target.with_site_name("the target", problem))
    }

    pub(in crate::runtime::compute) async fn fetch_from_site(
        &self,
        site: &str,
        request: TransferRequest,
        is_last: bool,
    ) -> Result<Transfer, Problem> {
        let target = self.site_target(site).await?;
        let return_request = SiteRequest::Return {
            server: request.epoch_token.server,
            point: request.point,
            is_last,
        };
        let (stream, ()) = target.connect_and_request(&return_request).await?;
        let began = Instant::now();
        let admission = Admission {
            request,
            limit: None,
            priority: Priority::Usual,
        };
        let arrival =
            streams::receive_admitted(&self.client, stream, admission, |_| async { Ok(()) }).await;
        let arrival = arrival.map_err(|problem| target.with_site_name("the source", problem))?;
        let millis = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.record_power_states_at_site(site).await;
        // Only a sender can measure what has limited a transfer's speed.
        let rate = Rate {
            bytes: arrival.bytes,
            millis,
            busy_millis: 0,
            limiter: Limiter::TooLittleData,
        };
        Ok(Transfer {
            base: arrival.base,
            fallback: None,
            resumed_from: 0,
            rate,
        })
    }

    /// Notifies a site of the failbacks, and records which servers it runs, or that it does not
    /// answer.
    pub(in crate::runtime::compute) async fn poll_site(&self, site: &str) -> Result<(), Problem> {
        let (open, done) = {
            let compute = &self.host.views().compute;
            (
                compute.failover().failbacks_from(site),
                compute.sites().returned_from(site),
            )
        };
        let request = SiteRequest::Status {
            open,
            done: done.clone(),
        };
        let taken_over = async {
            self.site_target(site)
                .await?
                .request::<Vec<ServerId>>(&request)
                .await
        }
        .await;
        let problem = taken_over.as_ref().err().cloned();
        let (taken_over, has_changed) = {
            let compute = &self.host.views().compute;
            let is_own = |id: &ServerId| {
                compute.inventory().server(*id).is_some()
                    || compute.customers().keeps_id_on_undelete(*id)
            };
            let known_servers =
                taken_over.map(|servers| Vec::from_iter(servers.into_iter().filter(is_own)));
            let has_nothing_to_record = known_servers == Ok(Vec::new())
                && done.is_empty()
                && compute
                    .sites()
                    .site(site)
                    .is_some_and(|state| state.problem.is_none())
                && compute
                    .inventory()
                    .servers()
                    .all(|server| compute.sites().taken_over_by(server.id).is_none());
            (known_servers, !has_nothing_to_record)
        };
        if has_changed {
            self.report_remote(RemoteReport::SiteAnswered {
                site: site.to_owned(),
                reported: done,
                taken_over,
            })
            .await?;
        }
        if problem.is_none() {
            self.record_power_states_at_site(site).await;
        }
        problem.map_or(Ok(()), Err)
    }

    /// Sends a site the states of these servers. Returns the servers that it has taken over, each
    /// with whether it is switched on.
    pub(in crate::runtime::compute) async fn exchange_server_states(
        &self,
        site: &str,
        servers: Vec<ReportedServer>,
    ) -> Result<Vec<(ServerId, bool)>, Problem> {
        self.site_target(site)
            .await?
            .request(&SiteRequest::Servers(servers))
            .await
    }

    /// Records which servers a user has switched off at a site, so that their failback does not
    /// start them.
    async fn record_power_states_at_site(&self, site: &str) {
        let has_taken_over_any = {
            let compute = &self.host.views().compute;
            compute.inventory().servers().any(|server| {
                compute
                    .sites()
                    .taken_over_by(server.id)
                    .is_some_and(|takeover| takeover.site == site)
            })
        };
        let servers = if has_taken_over_any {
            self.exchange_server_states(site, Vec::new())
                .await
                .unwrap_or_default()
        } else {
            Vec::new()
        };
        let changes = self
            .host
            .views()
            .compute
            .sites()
            .unrecorded_from_site(site, &servers);
        if !changes.is_empty() {
            drop(
                self.report_remote(RemoteReport::PowerAtSite {
                    site: site.to_owned(),
                    servers: changes,
                })
                .await,
            );
        }
    }

    pub(in crate::runtime::compute) async fn points_at_site(
        &self,
        site: &str,
    ) -> Result<SiteInventory, Problem> {
        self.site_target(site)
            .await?
            .request(&SiteRequest::Points)
            .await
    }

    pub(in crate::runtime::compute) async fn measure_link_to_site(
        &self,
        site: &str,
    ) -> Result<Rate, Problem> {
        let target = self.site_target(site).await?;
        let (stream, ()) = target.connect_and_request(&SiteRequest::Measure).await?;
        streams::measure(stream)
            .await
            .map_err(|problem| target.with_site_name("the target", problem))
    }
}
