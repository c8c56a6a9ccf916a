//! Rejections: why a command was refused, with a stable code and a text that names the field, the
//! reason and the remedy.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use log_format::event::AddressList;
use log_format::ids::{ChapterNumber, HostId, JoinTokenId};
use log_format::time::Timestamp;
use thiserror::Error;

use super::address::{NeverBlocked, format_network};
use super::license_refused::LicenseRefused;
use super::limits::MAX_FEED_NAME;
use super::refusal_text::RefusalText;
use super::refused::{Refused, Unprobed};
use super::url::UrlError;

const LIST_NAMES: &str = "`palisade settings endpoints` lists all names";
const LIST_KNOWN_SOURCES: &str = "`palisade partners list` shows the known sources";

/// Why a command was refused.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Rejection {
    /// The address may never be blocked.
    #[error("source: {source_address} is {why} and is never blocked; check the address")]
    NeverBlocked {
        source_address: IpAddr,
        why: NeverBlocked,
    },
    /// The network contains an address that may never be blocked.
    #[error("network: {network} contains {why}, which is never blocked; deny networks without it")]
    ContainsNeverBlocked {
        network: IpNet,
        /// The address's kind.
        why: NeverBlocked,
    },
    /// An allowance covers the address or network.
    #[error("source: {} is on the allowlist through {}; shorten that allowance first", format_network(.network), format_network(.allowed))]
    Allowlisted {
        /// The address or network.
        network: IpNet,
        /// The allowance.
        allowed: IpNet,
    },
    /// An equal or stronger block lasts at least as long.
    #[error(
        "source: {source_address} is already blocked until {until}; choose a longer time or unblock it first"
    )]
    AlreadyBlocked {
        source_address: IpAddr,
        /// When its block ends.
        until: Timestamp,
    },
    /// It is on the denylist already.
    #[error("source: {} is already on the denylist through {}; nothing is left to do", format_network(.network), format_network(.denied))]
    AlreadyDenied {
        /// The address or network.
        network: IpNet,
        /// The denylist's network around it.
        denied: IpNet,
    },
    /// The address is neither blocked nor on the denylist.
    #[error("source: {source_address} is neither blocked nor on the denylist; check the address")]
    NotListed { source_address: IpAddr },
    /// The network is not on the list.
    #[error("network: {} is not on the {}list; check the network", format_network(.network), .list.name())]
    NotOnList { network: IpNet, list: AddressList },
    /// The telephone system has no name.
    #[error("network: {} has no name; {LIST_NAMES}", format_network(.network))]
    NotNamed { network: IpNet },
    /// The address has no standing at any telephone system.
    #[error(
        "address: {address} is not a known source at any telephone system; {LIST_KNOWN_SOURCES}"
    )]
    NotAKnownSource { address: IpAddr },
    /// The requested end is in the past.
    #[error("expires: {until} is in the past; choose a later time")]
    IsOver {
        /// The end.
        until: Timestamp,
    },
    /// A wider network is on the denylist, which releasing one address cannot change.
    #[error(
        "source: {source_address} is denied through the network {network}; allow the address instead"
    )]
    DeniedByNetwork {
        source_address: IpAddr,
        /// The denied network.
        network: IpNet,
    },
    #[error("{list}: all {limit} places are taken; remove entries that are no longer needed")]
    ListFull {
        /// Which list.
        list: &'static str,
        limit: usize,
    },
    /// A number is outside its range.
    #[error("{field}: {value} is not between {least} and {most}; choose a value in that range")]
    OutOfRange {
        field: &'static str,
        value: u64,
        /// The smallest allowed value.
        least: u64,
        /// The largest allowed value.
        most: u64,
    },
    #[error("network: {network} is wider than /{shortest}; use smaller networks")]
    NetworkTooWide {
        network: IpNet,
        /// The shortest allowed prefix.
        shortest: u8,
    },
    /// The settings were changed meanwhile.
    #[error(
        "expected_version: the settings are at version {actual}, not {expected}; read them again and repeat the change"
    )]
    VersionConflict {
        /// The version in the request.
        expected: u64,
        /// The current version.
        actual: u64,
    },
    /// The cluster has a newer GeoIP database.
    #[error("database: built at {built_at}, before the one in use ({current}); choose a newer one")]
    OlderDatabase {
        /// When it was built.
        built_at: Timestamp,
        /// When the current one was built.
        current: Timestamp,
    },
    /// The request contains no change.
    #[error("changes: none given; change at least one setting")]
    NothingToChange,
    /// A setting is given twice.
    #[error("{field}: given twice; give it once")]
    Repeated {
        /// The setting.
        field: &'static str,
    },
    #[error("{field}: the list is empty; give at least one entry")]
    EmptyList { field: &'static str },
    /// A list is too long.
    #[error("{field}: {count} entries are more than {limit}; shorten the list")]
    TooMany {
        field: &'static str,
        /// Entries given.
        count: usize,
        /// Entries accepted.
        limit: usize,
    },
    /// An entry is empty or blank.
    #[error("{field}: an entry is blank and would match everything; remove it")]
    BlankEntry { field: &'static str },
    /// A name is missing.
    #[error("{field}: it is empty; give a name such as 'Office Gdansk'")]
    NoName { field: &'static str },
    #[error("{field}: {length} characters are more than {limit}; shorten it")]
    NameTooLong {
        field: &'static str,
        /// Characters given.
        length: usize,
        /// Characters accepted.
        limit: usize,
    },
    /// A port range is invalid.
    #[error(
        "sip_ports: {first}-{last} is not a port range; use ports from 1 on, the lower one first, such as 5060-5069"
    )]
    PortRange {
        /// Its first port.
        first: u16,
        /// Its last port.
        last: u16,
    },
    /// One item of a batch is refused, so the whole batch is.
    #[error("items[{place}].{why}; no item of the batch was applied")]
    InBatch {
        /// Its place, from 0.
        place: u16,
        why: Box<Rejection>,
    },
    /// A member of the request that has fields of its own is refused.
    #[error("{why}")]
    InMember {
        /// Its name in the request.
        member: String,
        /// The refusal, whose field is one of the member's.
        why: Box<Rejection>,
    },
    /// No such host.
    #[error("host: {host} does not belong to the cluster; check its id")]
    UnknownHost { host: HostId },
    /// The host was removed.
    #[error("host: {host} was removed and its id is never reused; enrol the host under a new id")]
    HostRemoved { host: HostId },
    /// The host has another incarnation than in the log.
    #[error(
        "host: the data directory of {host} was recreated, so data that it acknowledged is lost; remove the host and let it join again"
    )]
    IncarnationMismatch { host: HostId },
    /// The last host cannot be removed.
    #[error("host: {host} is the last host of the cluster; let another one join first")]
    LastHost { host: HostId },
    /// A host may report this only about itself.
    #[error("host: {speaker} cannot report this about {host}; each host reports only about itself")]
    SpeaksForAnother {
        /// The host that the report is about.
        host: HostId,
        /// The host that sent it.
        speaker: HostId,
    },
    /// The host that took the command may not change the cluster.
    #[error("host {host} is sensor-only and may not change the cluster; use a voter-capable host")]
    SensorOnly { host: HostId },
    /// The caller's session has ended.
    #[error("this session has ended; sign in again")]
    SessionEnded,
    /// The rules of access refuse it.
    #[error(transparent)]
    Access(#[from] Refused),
    /// Another host has this name.
    #[error(
        "name: {name} is the name of host {host}; choose another, or if this is that host reinstalled, join at its address"
    )]
    NameTaken {
        name: String,
        /// The other host.
        host: HostId,
    },
    /// Another host has this address.
    #[error(
        "addresses: {address} is an address of host {host}; use only addresses of the joining host"
    )]
    AddressTaken {
        address: IpAddr,
        /// The other host.
        host: HostId,
    },
    /// Peers reach another host at this address.
    #[error("peer: {peer} is the address of host {host}; choose another address or port")]
    PeerTaken {
        /// The address and port.
        peer: SocketAddr,
        /// The other host.
        host: HostId,
    },
    /// The rules of the licence refuse it.
    #[error(transparent)]
    License(#[from] LicenseRefused),
    /// No such feed.
    #[error("feed: '{feed}' is not a feed of this cluster; check the name")]
    UnknownFeed {
        /// Its name.
        feed: String,
    },
    #[error(
        "feed: invalid name; use up to {MAX_FEED_NAME} lower-case letters, digits and hyphens, such as spam-2"
    )]
    FeedName,
    /// The URL of a feed is invalid.
    #[error("url: {0}")]
    FeedUrl(UrlError),
    /// The URL of the webhook is invalid.
    #[error("webhook: {0}")]
    WebhookUrl(UrlError),
    /// No such join token.
    #[error("token: {token} is unknown; issue a new one")]
    UnknownJoinToken { token: JoinTokenId },
    /// A token with this name exists.
    #[error("token: {token} exists already; choose another one at random")]
    JoinTokenExists { token: JoinTokenId },
    /// The token has expired.
    #[error("token: {token} expired at {expires}; issue a new one")]
    JoinTokenExpired {
        token: JoinTokenId,
        /// When.
        expires: Timestamp,
    },
    /// The token was used.
    #[error("token: host {host} joined with {token}, and a token admits one host; issue a new one")]
    JoinTokenUsed {
        token: JoinTokenId,
        /// The host that joined with it.
        host: HostId,
    },
    /// The token was revoked.
    #[error("token: {token} was revoked; issue a new one")]
    JoinTokenRevoked { token: JoinTokenId },
    /// The bytes are no certificate.
    #[error("certificate: not an X.509 certificate in DER; use the authority's own certificate")]
    NoCertificate,
    /// The authority was retired.
    #[error("certificate: its authority was retired; create a new one with a new key")]
    AuthorityRetired,
    /// The authority signs certificates.
    #[error(
        "key_hash: the newest authority signs certificates; add another one before you retire it"
    )]
    LastAuthority,
    /// The host has announced no key.
    #[error("host: {host} has announced no key to sign with; let it announce one first")]
    NoKey { host: HostId },
    /// A value has the wrong length.
    #[error("{field}: {bytes} bytes instead of {expected}; send the whole value")]
    WrongLength {
        field: &'static str,
        /// Bytes given.
        bytes: usize,
        /// Bytes expected.
        expected: usize,
    },
    /// No such chapter.
    #[error("chapter: {chapter} is not cut yet, or too old; check its number")]
    UnknownChapter { chapter: ChapterNumber },
    /// The chapter has no seal.
    #[error("chapter: {chapter} is not sealed yet; wait until it is")]
    ChapterNotSealed { chapter: ChapterNumber },
    #[error(
        "seal: chapter {chapter} has another seal, so this host's log differs; stop the host and compare"
    )]
    SealDiffers { chapter: ChapterNumber },
    #[error("chapter: the attack data of {chapter} is in use until {free_from}; erase it then")]
    ChapterTooYoung {
        chapter: ChapterNumber,
        /// When it can be erased.
        free_from: Timestamp,
    },
    /// The chapter's attack data is erased already.
    #[error(
        "chapter: attack data is erased up to chapter {upto}, {chapter} included; choose a later one"
    )]
    AlreadyErased {
        chapter: ChapterNumber,
        /// The newest chapter whose attack data is erased.
        upto: ChapterNumber,
    },
}

impl Rejection {
    /// The same refusal for a member of the request; without a name, for the request itself.
    pub(crate) fn for_member(self, member: String) -> Self {
        if member.is_empty() {
            self
        } else {
            Self::InMember {
                member,
                why: Box::new(self),
            }
        }
    }

    /// The part of the text that advises a command or an option.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "few rejections name a command"
    )]
    pub fn remedy(&self) -> Option<&str> {
        match self {
            Self::NotNamed { .. } => Some(LIST_NAMES),
            Self::NotAKnownSource { .. } => Some(LIST_KNOWN_SOURCES),
            Self::InBatch { why, .. } | Self::InMember { why, .. } => why.remedy(),
            Self::Access(refused) => refused.remedy(),
            Self::License(refused) => refused.remedy(),
            _ => None,
        }
    }

    /// The stable code for programs.
    pub fn code(&self) -> &'static str {
        match self {
            Self::NeverBlocked { .. } => "never_blocked",
            Self::ContainsNeverBlocked { .. } => "holds_never_blocked",
            Self::Allowlisted { .. } => "allowlisted",
            Self::AlreadyBlocked { .. } => "already_blocked",
            Self::AlreadyDenied { .. } => "already_denied",
            Self::NotListed { .. } => "not_listed",
            Self::NotOnList { .. } => "not_on_list",
            Self::NotNamed { .. } => "not_named",
            Self::NotAKnownSource { .. } => "no_standing",
            Self::IsOver { .. } => "is_over",
            Self::DeniedByNetwork { .. } => "denied_by_network",
            Self::ListFull { .. } => "list_full",
            Self::OutOfRange { .. } => "out_of_range",
            Self::NetworkTooWide { .. } => "network_too_wide",
            Self::VersionConflict { .. } => "version_conflict",
            Self::NothingToChange => "nothing_to_change",
            Self::OlderDatabase { .. } => "older_database",
            Self::Repeated { .. } => "repeated",
            Self::EmptyList { .. } => "empty_list",
            Self::TooMany { .. } => "too_many",
            Self::BlankEntry { .. } => "blank_entry",
            Self::NoName { .. } => "no_name",
            Self::NameTooLong { .. } => "name_too_long",
            Self::PortRange { .. } => "port_range",
            Self::InBatch { why, .. } | Self::InMember { why, .. } => why.code(),
            Self::UnknownHost { .. } => "unknown_host",
            Self::HostRemoved { .. } => "host_removed",
            Self::IncarnationMismatch { .. } => "host_made_anew",
            Self::LastHost { .. } => "last_host",
            Self::SpeaksForAnother { .. } => "speaks_for_another",
            Self::SensorOnly { .. } => "sensor_only",
            Self::Access(refused) => refused.code(),
            Self::SessionEnded => "session_ended",
            Self::NameTaken { .. } => "name_taken",
            Self::AddressTaken { .. } => "address_taken",
            Self::PeerTaken { .. } => "peer_taken",
            Self::License(refused) => refused.code(),
            Self::UnknownFeed { .. } => "unknown_feed",
            Self::FeedName | Self::FeedUrl(_) => "invalid_feed",
            Self::WebhookUrl(_) => "invalid_webhook",
            Self::UnknownJoinToken { .. } => "unknown_token",
            Self::JoinTokenExists { .. } => "token_exists",
            Self::JoinTokenExpired { .. } => "token_expired",
            Self::JoinTokenUsed { .. } => "token_used",
            Self::JoinTokenRevoked { .. } => "token_revoked",
            Self::NoCertificate => "no_certificate",
            Self::AuthorityRetired => "authority_retired",
            Self::LastAuthority => "last_authority",
            Self::NoKey { .. } => "no_key",
            Self::WrongLength { .. } => "wrong_length",
            Self::UnknownChapter { .. } => "unknown_chapter",
            Self::ChapterNotSealed { .. } => "chapter_not_sealed",
            Self::SealDiffers { .. } => "seal_differs",
            Self::ChapterTooYoung { .. } => "chapter_too_young",
            Self::AlreadyErased { .. } => "already_erased",
        }
    }

    /// The invalid field, for a batch that of the item; `None` if the cluster's state is the
    /// reason.
    pub fn field(&self) -> Option<&'static str> {
        match self {
            Self::Access(refused) => refused.field(),
            Self::License(refused) => refused.field(),
            Self::FeedName => Some("feed"),
            Self::FeedUrl(_) => Some("url"),
            Self::WebhookUrl(_) => Some("webhook"),
            Self::OutOfRange { field, .. }
            | Self::Repeated { field }
            | Self::EmptyList { field }
            | Self::TooMany { field, .. }
            | Self::BlankEntry { field }
            | Self::NoName { field }
            | Self::NameTooLong { field, .. }
            | Self::WrongLength { field, .. } => Some(field),
            Self::NoCertificate => Some("certificate"),
            Self::IsOver { .. } => Some("expires"),
            Self::PortRange { .. } => Some("sip_ports"),
            Self::NetworkTooWide { .. } => Some("network"),
            Self::NothingToChange => Some("changes"),
            Self::OlderDatabase { .. } => Some("database"),
            Self::InBatch { why, .. } | Self::InMember { why, .. } => why.field(),
            Self::NeverBlocked { .. }
            | Self::ContainsNeverBlocked { .. }
            | Self::Allowlisted { .. }
            | Self::AlreadyBlocked { .. }
            | Self::AlreadyDenied { .. }
            | Self::NotListed { .. }
            | Self::NotOnList { .. }
            | Self::NotNamed { .. }
            | Self::NotAKnownSource { .. }
            | Self::DeniedByNetwork { .. }
            | Self::ListFull { .. }
            | Self::VersionConflict { .. }
            | Self::UnknownHost { .. }
            | Self::HostRemoved { .. }
            | Self::IncarnationMismatch { .. }
            | Self::LastHost { .. }
            | Self::SpeaksForAnother { .. }
            | Self::SensorOnly { .. }
            | Self::SessionEnded
            | Self::NameTaken { .. }
            | Self::AddressTaken { .. }
            | Self::PeerTaken { .. }
            | Self::UnknownFeed { .. }
            | Self::UnknownJoinToken { .. }
            | Self::JoinTokenExists { .. }
            | Self::JoinTokenExpired { .. }
            | Self::JoinTokenUsed { .. }
            | Self::JoinTokenRevoked { .. }
            | Self::AuthorityRetired
            | Self::LastAuthority
            | Self::NoKey { .. }
            | Self::UnknownChapter { .. }
            | Self::ChapterNotSealed { .. }
            | Self::SealDiffers { .. }
            | Self::ChapterTooYoung { .. }
            | Self::AlreadyErased { .. } => None,
        }
    }
}

/// A rejection on its way to the client, possibly through another host.
#[derive(Clone, PartialEq, Eq)]
pub struct Refusal {
    /// [`Rejection::code`], or the code of a host on the way.
    pub code: String,
    /// The invalid field, if there is one.
    pub field: Option<String>,
    /// The rejection's text.
    pub detail: String,
    /// The part of `detail` that advises a command or an option. Hosts before 0.4.0 send none.
    pub remedy: Option<String>,
    /// The address that has to be probed before the command is sent again.
    pub unprobed: Option<Box<Unprobed>>,
}

impl Refusal {
    /// A refusal that blames no field.
    pub fn new(code: impl Into<String>, text: impl Into<RefusalText>) -> Self {
        let text = text.into();
        let detail = text.as_str().to_owned();
        let remedy = text.remedy().map(str::to_owned);
        Self {
            code: code.into(),
            field: None,
            detail,
            remedy,
            unprobed: None,
        }
    }

    /// The text with its remedy.
    pub fn text(&self) -> RefusalText {
        RefusalText::containing(self.detail.clone(), self.remedy.as_deref())
    }
}

/// Leaves out the remedy, which `detail` contains. The simulator hashes this output.
impl fmt::Debug for Refusal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            code,
            field,
            detail,
            remedy: _,
            unprobed,
        } = self;
        out.debug_struct("Refusal")
            .field("code", code)
            .field("field", field)
            .field("detail", detail)
            .field("unprobed", unprobed)
            .finish()
    }
}

fn unprobed_in(rejection: &Rejection) -> Option<&Unprobed> {
    if let Rejection::InBatch { why, .. } | Rejection::InMember { why, .. } = rejection {
        return unprobed_in(why);
    }
    if let Rejection::Access(Refused::Unprobed(unprobed)) = rejection {
        Some(unprobed)
    } else {
        None
    }
}

impl From<&Rejection> for Refusal {
    fn from(rejection: &Rejection) -> Self {
        let field_prefix = if let Rejection::InBatch { place, .. } = rejection {
            format!("items[{place}].")
        } else if let Rejection::InMember { member, .. } = rejection {
            format!("{member}.")
        } else {
            String::new()
        };
        let field = rejection
            .field()
            .map(|field| format!("{field_prefix}{field}"));
        let unprobed = unprobed_in(rejection).cloned().map(Box::new);
        let remedy = rejection.remedy().map(str::to_owned);
        Self {
            field,
            remedy,
            unprobed,
            ..Self::new(rejection.code(), rejection.to_string())
        }
    }
}
