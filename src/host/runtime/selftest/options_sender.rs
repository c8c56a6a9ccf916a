//! Sends OPTIONS requests to telephone systems for a host that tests its protection.
//!
//! All requests of a test come from the same ports, so that the tested host can drop these and
//! nothing else. Requests are limited to the cluster's SIP ports, to addresses that are not local
//! to a machine or link, and to a rate for each host.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell draws branches and closes its sockets after a while"
)]
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use log_format::event::PortRange;
use log_format::ids::HostId;
use log_format::seal::hex;
use node::wire::{Question, SystemAnswer};
use tokio::net::UdpSocket;
use tokio::time::{Instant, sleep_until, timeout_at};

/// How many requests each system gets per round, since one may be lost.
const REQUESTS_PER_ROUND: u32 = 3;
/// How long to wait for answers after each request.
const TIMEOUT: Duration = Duration::from_millis(500);
/// How long a test's sockets stay open; its three rounds take a few seconds.
const SOCKET_LIFETIME: Duration = Duration::from_secs(30);
/// The burst of each host's rate limit, which is enough for the largest test.
const RATE_LIMIT_BURST: u32 = 1_024;
/// How many requests are added to a host's allowance each second.
const RATE_LIMIT_PER_SECOND: u32 = 8;
/// The most bytes that are read of an answer.
const MAX_ANSWER: usize = 4_096;
/// Prefix of every Call-ID.
const CALL_ID_PREFIX: &str = "palisade-selftest-";

/// Sends OPTIONS requests on behalf of other hosts. It has one entry for each host.
#[derive(Default)]
pub(in crate::runtime) struct OptionsSender(Mutex<BTreeMap<HostId, Client>>);

/// The state that is kept for another host that tests itself.
#[derive(Default)]
struct Client {
    rate_limit: RateLimit,
    sockets: Option<Arc<Sockets>>,
}

/// A test's sockets, one for each address family.
struct Sockets {
    token: [u8; 16],
    v4: Option<UdpSocket>,
    v6: Option<UdpSocket>,
}

impl OptionsSender {
    /// Sends the requests and waits for answers. Errors go to the host that tests itself.
    pub(in crate::runtime) async fn send_requests(
        self: &Arc<Self>,
        from: HostId,
        question: &Question,
        sip_ports: &[PortRange],
    ) -> Result<Vec<SystemAnswer>, String> {
        let sockets = self.sockets(from, question).await?;
        let mut answers = Vec::new();
        let mut unanswered = BTreeMap::new();
        for &(number, system) in &question.systems {
            let source =
                check_destination(system, sip_ports).and_then(|()| sockets.source_towards(system));
            let refusal = source.as_ref().err().cloned().unwrap_or_default();
            let source = source.ok();
            if let Some(source) = source {
                unanswered.insert(number, (system, source));
            }
            answers.push(SystemAnswer {
                number,
                has_answered: false,
                source,
                refusal,
            });
        }
        let answered = sockets
            .send_until_answered(question.round, unanswered)
            .await;
        for answers in answers.iter_mut() {
            answers.has_answered = answered.contains(&answers.number);
        }
        Ok(answers)
    }

    /// Returns the sockets of this test. They are closed after `SOCKET_LIFETIME`, or when the host
    /// starts its next test.
    async fn sockets(
        self: &Arc<Self>,
        from: HostId,
        question: &Question,
    ) -> Result<Arc<Sockets>, String> {
        let now = Instant::now();
        {
            let mut clients = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            let client = clients.entry(from).or_default();
            let count = u32::try_from(question.systems.len()).unwrap_or(u32::MAX);
            if !client.rate_limit.try_consume(count, now) {
                return Err("too many questions; try again in a few minutes".to_owned());
            }
            if let Some(sockets) = client
                .sockets
                .as_ref()
                .filter(|sockets| sockets.token == question.token)
            {
                return Ok(Arc::clone(sockets));
            }
        }
        let sockets = Arc::new(Sockets::open(question.token).await?);
        self.replace_sockets(from, Some(Arc::clone(&sockets)), None);
        let options_sender = Arc::clone(self);
        let token = question.token;
        tokio::spawn(async move {
            sleep_until(now + SOCKET_LIFETIME).await;
            options_sender.replace_sockets(from, None, Some(token));
        });
        Ok(sockets)
    }

    /// Replaces a host's sockets, if they belong to this test.
    fn replace_sockets(
        &self,
        host: HostId,
        sockets: Option<Arc<Sockets>>,
        only_if_token: Option<[u8; 16]>,
    ) {
        let mut clients = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let client = clients.entry(host).or_default();
        let current_token = client.sockets.as_ref().map(|current| current.token);
        if only_if_token.is_none() || only_if_token == current_token {
            client.sockets = sockets;
        }
    }
}

impl Sockets {
    async fn open(token: [u8; 16]) -> Result<Self, String> {
        let v4 = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await;
        // Without IPv6 all requests go over IPv4.
        let v6 = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).await.ok();
        let v4 = v4.map_err(|error| format!("no socket: {error}"))?;
        Ok(Self {
            token,
            v4: Some(v4),
            v6,
        })
    }

    fn socket_for(&self, address: IpAddr) -> Option<&UdpSocket> {
        match address {
            IpAddr::V4(_) => self.v4.as_ref(),
            IpAddr::V6(_) => self.v6.as_ref(),
        }
    }

    /// Finds the source address for reaching a system, without sending anything. A system on this
    /// machine is refused, since requests to it would use the loopback device.
    fn source_towards(&self, system: SocketAddr) -> Result<SocketAddr, String> {
        let towards = || -> std::io::Result<IpAddr> {
            let any: IpAddr = if system.is_ipv4() {
                Ipv4Addr::UNSPECIFIED.into()
            } else {
                Ipv6Addr::UNSPECIFIED.into()
            };
            let socket = std::net::UdpSocket::bind((any, 0))?;
            socket.connect(system)?;
            Ok(socket.local_addr()?.ip())
        };
        let address = towards().map_err(|error| format!("{system} cannot be reached: {error}"))?;
        if address == system.ip() {
            return Err(format!("{system} is the host that asks"));
        }
        let port = self
            .socket_for(address)
            .and_then(|socket| socket.local_addr().ok())
            .map(|local_address| local_address.port());
        port.map(|port| SocketAddr::new(address, port))
            .ok_or_else(|| "no socket of that family".to_owned())
    }

    /// Sends requests until all systems have answered or the time is over. Returns the numbers of
    /// those that answered.
    async fn send_until_answered(
        &self,
        round: u32,
        mut unanswered: BTreeMap<u32, (SocketAddr, SocketAddr)>,
    ) -> BTreeSet<u32> {
        let mut answered = BTreeSet::new();
        for send in 0..REQUESTS_PER_ROUND {
            for (number, (system, source)) in &unanswered {
                let options_request = OptionsRequest {
                    token: &self.token,
                    round,
                    number: *number,
                    send,
                };
                let request = options_request.text(*system, *source);
                if let Some(socket) = self.socket_for(system.ip()) {
                    let _ = socket.send_to(request.as_bytes(), system).await; // No answer is a result, too.
                }
            }
            let until = Instant::now() + TIMEOUT;
            while !unanswered.is_empty() {
                let Some(number) = self.await_answer(round, until).await else {
                    break;
                };
                if unanswered.remove(&number).is_some() {
                    answered.insert(number);
                }
            }
            if unanswered.is_empty() {
                break;
            }
        }
        answered
    }

    /// Waits for the next answer, and returns the number of the system that sent it.
    async fn await_answer(&self, round: u32, until: Instant) -> Option<u32> {
        let mut v4_buffer = [0; MAX_ANSWER];
        let mut v6_buffer = [0; MAX_ANSWER];
        loop {
            let (length, bytes) = timeout_at(until, async {
                tokio::select! {
                    length = receive(self.v4.as_ref(), &mut v4_buffer) => (length, true),
                    length = receive(self.v6.as_ref(), &mut v6_buffer) => (length, false),
                }
            })
            .await
            .ok()?;
            let bytes = if bytes { &v4_buffer } else { &v6_buffer };
            let answer = bytes
                .get(..length)
                .filter(|answer| answer.starts_with(b"SIP/2.0 "));
            if let Some((answer_round, number)) =
                answer.and_then(|answer| round_and_system_of(answer, &self.token))
                && answer_round == round
            {
                return Some(number);
            }
        }
    }
}

/// Receives the next datagram, and returns its length. ICMP errors caused by earlier requests are
/// skipped.
async fn receive(socket: Option<&UdpSocket>, bytes: &mut [u8]) -> usize {
    let Some(socket) = socket else {
        return std::future::pending().await;
    };
    loop {
        if let Ok((length, _)) = socket.recv_from(bytes).await {
            return length;
        }
    }
}

/// The round and the system's number in a request or answer with this token.
pub(super) fn round_and_system_of(message: &[u8], token: &[u8; 16]) -> Option<(u32, u32)> {
    let prefix = format!("{CALL_ID_PREFIX}{}-", hex(token));
    let at = memchr::memmem::find(message, prefix.as_bytes())?;
    let rest = message.get(at + prefix.len()..)?;
    let end = rest
        .iter()
        .position(|byte| !byte.is_ascii_digit() && *byte != b'-')?;
    let (round, number) = std::str::from_utf8(rest.get(..end)?)
        .ok()?
        .split_once('-')?;
    Some((round.parse().ok()?, number.parse().ok()?))
}

/// One OPTIONS request (RFC 3261, 11.1). Each is a transaction of its own, since its answer may be
/// dropped.
struct OptionsRequest<'a> {
    token: &'a [u8; 16],
    round: u32,
    number: u32,
    send: u32,
}

impl OptionsRequest<'_> {
    fn text(&self, system: SocketAddr, source: SocketAddr) -> String {
        let Self {
            round,
            number,
            send,
            ..
        } = self;
        let token = hex(self.token);
        format!(
            "OPTIONS sip:{system} SIP/2.0\r\n\
             Via: SIP/2.0/UDP {source};rport;branch=z9hG4bK{token}{round}-{number}-{send}\r\n\
             Max-Forwards: 70\r\n\
             From: <sip:palisade@{source}>;tag={round}{number}\r\n\
             To: <sip:{system}>\r\n\
             Call-ID: {CALL_ID_PREFIX}{token}-{round}-{number}@{}\r\n\
             CSeq: {} OPTIONS\r\n\
             Contact: <sip:palisade@{source}>\r\n\
             Accept: application/sdp\r\n\
             User-Agent: Palisade selftest\r\n\
             Content-Length: 0\r\n\r\n",
            source.ip(),
            send + 1
        )
    }
}

/// Whether requests to this address are allowed; an error says why not.
pub(super) fn check_destination(system: SocketAddr, sip_ports: &[PortRange]) -> Result<(), String> {
    let is_sip = sip_ports
        .iter()
        .any(|range| (range.first..=range.last).contains(&system.port()));
    if !is_sip {
        return Err(format!(
            "{} is no SIP port of the cluster (`palisade settings show`)",
            system.port()
        ));
    }
    let is_local = match system.ip().to_canonical() {
        IpAddr::V4(address) => {
            address.is_loopback()
                || address.is_link_local()
                || address.is_multicast()
                || address.is_broadcast()
                || address.octets().first() == Some(&0)
        }
        IpAddr::V6(address) => {
            address.is_loopback()
                || address.is_unicast_link_local()
                || address.is_multicast()
                || address.is_unspecified()
        }
    };
    if is_local {
        return Err(format!(
            "{} means another machine on each host",
            system.ip()
        ));
    }
    Ok(())
}

/// The rate limit for the requests that are sent on one host's behalf.
#[derive(Debug, Default)]
struct RateLimit {
    used: u32,
    at: Option<Instant>,
}

impl RateLimit {
    fn try_consume(&mut self, count: u32, now: Instant) -> bool {
        let elapsed_seconds = self
            .at
            .map_or(0, |at| now.saturating_duration_since(at).as_secs());
        let refill = u32::try_from(elapsed_seconds)
            .unwrap_or(u32::MAX)
            .saturating_mul(RATE_LIMIT_PER_SECOND);
        if self.at.is_none() || refill != 0 {
            self.at = Some(now);
        }
        self.used = self.used.saturating_sub(refill);
        let used = self.used.saturating_add(count);
        let is_allowed = used <= RATE_LIMIT_BURST;
        if is_allowed {
            self.used = used;
        }
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIP: [PortRange; 1] = [PortRange {
        first: 5060,
        last: 5061,
    }];

    #[test]
    fn only_sip_ports_of_other_machines_may_be_asked() {
        for allowed in ["192.0.2.1:5060", "10.1.2.3:5061", "[2001:db8::1]:5060"] {
            assert_eq!(
                check_destination(allowed.parse().unwrap(), &SIP),
                Ok(()),
                "{allowed}"
            );
        }
        for refused in [
            "192.0.2.1:22",
            "192.0.2.1:5062",
            "127.0.0.1:5060",
            "0.0.0.0:5060",
            "169.254.1.1:5060",
            "224.0.0.1:5060",
            "255.255.255.255:5060",
            "[::1]:5060",
            "[::]:5060",
            "[fe80::1]:5060",
            "[ff02::1]:5060",
            "[::ffff:127.0.0.1]:5060",
            "[::ffff:169.254.1.1]:5060",
        ] {
            assert!(
                check_destination(refused.parse().unwrap(), &SIP).is_err(),
                "{refused}"
            );
        }
    }

    #[test]
    fn requests_are_valid_sip_and_carry_round_and_system() {
        let token = [0xab; 16];
        let question = OptionsRequest {
            token: &token,
            round: 2,
            number: 31,
            send: 1,
        };
        let question = question.text(
            "192.0.2.1:5060".parse().unwrap(),
            "192.0.2.9:4000".parse().unwrap(),
        );
        assert_eq!(
            round_and_system_of(question.as_bytes(), &token),
            Some((2, 31))
        );
        assert_eq!(round_and_system_of(question.as_bytes(), &[0xac; 16]), None);
        assert_eq!(
            round_and_system_of(
                &question.as_bytes()[..question.find("Call-ID").unwrap() + 60],
                &token
            ),
            None
        );
        let message = sip::parse(question.as_bytes()).unwrap();
        assert!(message.defects.is_empty(), "{question}");
    }

    #[test]
    fn a_host_may_test_itself_again_but_not_for_ever() {
        let mut allowance = RateLimit::default();
        let start = Instant::now();
        assert!(allowance.try_consume(RATE_LIMIT_BURST, start));
        assert!(!allowance.try_consume(1, start));
        let later = start + Duration::from_secs(1);
        assert!(
            allowance.try_consume(RATE_LIMIT_PER_SECOND, later) && !allowance.try_consume(1, later)
        );
        assert!(allowance.try_consume(RATE_LIMIT_BURST, start + Duration::from_secs(3_600)));
    }
}
