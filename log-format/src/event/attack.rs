//! Events of sensors: attacks, notes and failed authentications.

use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Country, Fields, ListFields, Text};

/// A source triggered a rule at a victim.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AttackObserved {
    /// From the packet's IP header, never from its text.
    pub source: IpAddr,
    /// Source port of the packet that triggered the rule.
    pub source_port: u16,
    /// The protected address.
    pub victim: IpAddr,
    /// The protected port.
    pub victim_port: u16,
    /// SIP method or protocol.
    pub attack: AttackKind,
    /// The rule that was triggered.
    pub rule: Rule,
    /// How certain it is that the source address is genuine.
    pub evidence: Evidence,
    /// The sanction that the sensor suggests.
    pub sanction: Sanction,
    /// The client's User-Agent; empty if it sent none.
    pub user_agent: Text,
    /// Whether that agent is a known attack tool.
    pub known_user_agent: bool,
    /// How often the condition was met within the rule's window.
    pub count: u32,
    /// The part of the source that the sensor suggests to block.
    pub scope: Scope,
    /// The account that is attacked, as `user@host`; empty if unknown.
    pub account: Text,
    /// First line of the packet that triggered the rule, without secrets; empty if it has none.
    pub line: Text,
    /// The source's country at that time, by the sensor's GeoIP database; `None` if unknown.
    pub country: Option<Country>,
}

/// An observation worth reporting that is no attack, or that is not punished as one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct NoteObserved {
    /// Its kind.
    #[field(name = "note")]
    pub kind: NoteKind,
    /// From the packet's IP header, never from its text. For [`NoteKind::SpoofSuspected`], the
    /// forged address.
    pub source: IpAddr,
    /// Source port of the packet.
    pub source_port: u16,
    /// The protected address.
    pub victim: IpAddr,
    /// The protected port.
    pub victim_port: u16,
    /// SIP method or protocol.
    pub attack: AttackKind,
    /// The rule concerned, if any.
    pub rule: Option<Rule>,
    /// The account concerned, as `user@host`; may be empty.
    pub account: Text,
    /// The client's User-Agent; empty if it sent none.
    pub user_agent: Text,
    /// How often it was seen.
    pub count: u32,
    /// First line of the packet, without secrets; may be empty.
    pub line: Text,
}

named! {
    /// The kind of a note.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum NoteKind {
        /// A phone keeps trying an old password.
        StaleCredential = "stale-credential",
        /// Packets with this source address seem to be forged.
        SpoofSuspected = "spoof-suspected",
        /// A rule was triggered that only observes, or by a protected system or a business partner.
        RuleObserved = "rule-observed",
        /// The victim does not answer what the source sends.
        VictimSilent = "victim-silent",
        /// Many sources try the password of one account.
        AccountUnderAttack = "account-under-attack",
        /// An unknown caller's call was answered.
        CallFromUnknown = "call-from-unknown",
        /// A protected system registers at this address, calls it or sends it OPTIONS: a carrier or
        /// another telephone system.
        BusinessPartner = "business-partner",
        /// The source only checks at a steady pace whether systems answer, as monitoring does.
        Monitoring = "monitoring",
        /// Many sources attack one telephone system together. This source is one of them and is not
        /// blocked for it.
        TargetUnderAttack = "target-under-attack",
        /// Clients refuse the server's certificate and retry.
        CertificateRefused = "certificate-refused",
        /// A sensor's list of phones is full, and the victim holds most of it. Until it has room,
        /// wrong passwords of that system's offices are only reported.
        TooManyPhones = "too-many-phones",
    }
}

named! {
    /// SIP method or protocol of an attack.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum AttackKind {
        Register = "REGISTER",
        Options = "OPTIONS",
        Invite = "INVITE",
        Tftp = "TFTP",
        Dns = "DNS",
        Other = "OTHER",
    }
}

named! {
    /// A detection rule. The comments say what triggers each with the default limits, and become a
    /// table of docs/reference/settings.md.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum Rule {
        /// A source fails to authenticate 10 times within a minute, in any kind of request. The
        /// setting `bad_registrations_per_minute` changes the number.
        BadRegistrations = "bad-registrations",
        /// One request has a User-Agent that is in `blocked_user_agents`. `sipsak` may send one
        /// OPTIONS a second.
        BlockedUserAgent = "blocked-user-agent",
        /// A source fails to authenticate 30 times within an hour, or with 15 different accounts.
        SlowGuessing = "slow-guessing",
        /// A source fails to authenticate 60 times within a day, unless all failures are of one
        /// account that is in use.
        VerySlowGuessing = "very-slow-guessing",
        /// A source asks within a minute for 8 users that do not exist, or gives up on 8 users when
        /// it is asked for a password. It may ask for up to 16 if it also asks for users that
        /// exist, or looks like a gateway.
        Enumeration = "enumeration",
        /// A source probes 3 protected addresses within a minute, or 5 within an hour, and is known
        /// at none of them. Monitoring that repeats its checks is spared.
        Sweep = "sweep",
        /// One packet goes to an address in `sensor.decoys`, or asks for a user in
        /// `sensor.canary_users`.
        Decoy = "decoy",
        /// One request has a form that only a known attack tool writes, whatever its User-Agent
        /// says.
        ToolFingerprint = "tool-fingerprint",
        /// A source dials one number with 3 different prefixes within an hour.
        PrefixWalk = "prefix-walk",
        /// A source sends 25 unreadable messages within 30 seconds, or 5 over a connection.
        Malformed = "malformed",
        /// A source sends more than 5 requests a second without credentials, after its first 100. A
        /// known source may send 50 a second, after 1,000. A proven address gets a soft block, and
        /// an unproven one is only reported.
        RequestRate = "request-rate",
        /// A source speaks another protocol on 3 connections to a SIP port within a minute.
        NotSip = "not-sip",
        /// A source asks for the files of more than 10 phones a minute, or for 60 files at once,
        /// and is then rate-limited. A proven address is blocked after 20 phones without files, or
        /// 20 files that belong to no phone.
        Tftp = "tftp",
        /// A /28 (in IPv6 a /56) sends more than 20 queries a second after its first 100, or more
        /// than one of type ANY a second after its first 10. It is rate-limited, and never blocked.
        Dns = "dns",
        /// An unknown source fails 5 times within a minute with an account with which 5 other
        /// sources have failed within a day. Only a proven address is blocked.
        AccountUnderAttack = "account-under-attack",
        /// A source sends 20 registrations within a minute that get no answer, each at least the
        /// third in a row for its account.
        Volume = "volume",
        /// A source opens 10 empty TLS sessions within a minute. Load balancers check servers in
        /// this way too.
        TlsSessions = "tls-sessions",
        /// A caller answers a telephone system's BYE with a challenge, to get the hash of its
        /// password, although the system has no account there. Only a proven address is blocked.
        DigestLeak = "digest-leak",
        /// A source sends 4 requests within a minute with SQL or shell code in a user name.
        UriInjection = "uri-injection",
        /// An unknown source makes 5 refused calls to international numbers within a minute, unless
        /// it looks like a new trunk.
        TollFraud = "toll-fraud",
        /// Within an hour, 10 unknown sources fail at one telephone system and that is three times
        /// the usual number, or 4 sources of one /24 do. From then on, a proven address is blocked
        /// at its second failure, or at its fifth if the account is in use.
        DistributedGuessing = "distributed-guessing",
        /// Within 10 seconds, 100 new sources with unproven addresses contact one telephone system.
        /// All unknown sources together may then send it 20 SIP packets a second. No address is
        /// blocked.
        Flood = "flood",
        /// DNS answers arrive that the receiver did not ask for. They are reported, and no address
        /// is blocked.
        Reflection = "reflection",
        /// A telephone system makes unusually many international or premium-rate calls. In the mode
        /// `stop-new`, which only this rule has, calls to new costly destinations are stopped. With
        /// `enforce`, all such calls are stopped. No address is blocked.
        AccountFraud = "account-fraud",
    }
}

/// How certain it is that a source address is genuine. It caps the sanction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Evidence {
    /// A datagram that could have been forged.
    Unproven,
    /// The source echoed data that only its address had received.
    Proven,
    /// Proven, and confirmed by a second victim, host or block.
    Corroborated,
}

impl Evidence {
    /// The name in API, console and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unproven => "unproven",
            Self::Proven => "proven",
            Self::Corroborated => "corroborated",
        }
    }
}

/// The response to an attack, mildest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Sanction {
    /// Only recorded.
    Observe,
    /// Rate limited.
    Shape,
    /// Blocked on SIP ports for minutes: the most that unproven evidence may cause.
    SoftBlock,
    /// Blocked for a time.
    Block,
    /// Blocked until an administrator unblocks it.
    Permanent,
}

impl Sanction {
    /// The name in API, console and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Observe => "observe",
            Self::Shape => "shape",
            Self::SoftBlock => "soft-block",
            Self::Block => "block",
            Self::Permanent => "permanent",
        }
    }
}

/// The part of a source that is blocked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Scope {
    /// The whole address.
    Address,
    /// One port of the address: one phone behind a NAT.
    AddressPort(u16),
    /// The network of this prefix length that holds the address.
    Prefix(u8),
    /// One port of the address, at the attacked system only.
    PortAtSystem(u16),
    /// The address at the attacked system only, except the ports of its working phones. Of IPv6
    /// it is the address's whole /64.
    AroundPhones,
}

/// The prefix length of one site's IPv6 network.
pub const SITE_PREFIX: u8 = 64;

/// The network that a block with this scope covers.
pub fn network_of(address: IpAddr, scope: Scope) -> IpNet {
    let whole = IpNet::from(address);
    match scope {
        Scope::AroundPhones if address.is_ipv6() => network_of(address, Scope::Prefix(SITE_PREFIX)),
        Scope::Address | Scope::AddressPort(_) | Scope::PortAtSystem(_) | Scope::AroundPhones => {
            whole
        }
        Scope::Prefix(length) => {
            IpNet::new(address, length).map_or(whole, |network| network.trunc())
        }
    }
}

impl Scope {
    /// The one port that is blocked.
    pub const fn port(self) -> Option<u16> {
        match self {
            Self::AddressPort(port) | Self::PortAtSystem(port) => Some(port),
            Self::Address | Self::Prefix(_) | Self::AroundPhones => None,
        }
    }

    /// Whether the block holds at the attacked system only.
    pub const fn is_at_system(self) -> bool {
        matches!(self, Self::PortAtSystem(_) | Self::AroundPhones)
    }

    /// Whether all ports of the source are blocked, at all systems.
    pub const fn is_whole(self) -> bool {
        matches!(self, Self::Address | Self::Prefix(_))
    }

    /// The name in API, console and command line. They name the system of a block beside it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Address => "address",
            Self::AddressPort(_) | Self::PortAtSystem(_) => "address-port",
            Self::AroundPhones => "around-phones",
            Self::Prefix(_) => "prefix",
        }
    }
}

impl fmt::Display for Scope {
    /// The name with port or prefix length, as the log's text has it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address | Self::AroundPhones => f.write_str(self.name()),
            Self::PortAtSystem(port) => write!(f, "port-at-system:{port}"),
            Self::AddressPort(port) => write!(f, "{}:{port}", self.name()),
            Self::Prefix(length) => write!(f, "{}/{length}", self.name()),
        }
    }
}

/// The failed authentications of one interval, by source and rule; at most
/// [`AuthFailuresCounted::MAX_DELTAS`] counts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AuthFailuresCounted {
    /// In order of source and rule.
    #[field(with = list_deltas)]
    pub deltas: Vec<AuthFailureDelta>,
}

fn list_deltas(deltas: &[AuthFailureDelta], out: &mut Fields) {
    for AuthFailureDelta {
        source,
        rule,
        proven,
        unproven,
    } in deltas
    {
        out.word(
            "strikes",
            format_args!("{source}/{}/{proven}+{unproven}", rule.name()),
        );
    }
}

impl AuthFailuresCounted {
    /// Maximum deltas of one event: keeps the payload far below the codec's limit. Proven sources
    /// come first; the rest is only counted.
    pub const MAX_DELTAS: usize = 512;
}

/// What one source added to one rule's count since the last report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AuthFailureDelta {
    pub source: IpAddr,
    pub rule: Rule,
    /// Failed authentications from a proven source address.
    pub proven: u32,
    /// Failed authentications from an unproven source address.
    pub unproven: u32,
}
