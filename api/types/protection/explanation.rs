//! Why an address is blocked, or why not.

#[cfg(feature = "schemas")]
use log_format::event::{AttackKind, NoteKind, Rule};
use serde::{Deserialize, Serialize};

#[cfg(feature = "schemas")]
use super::POSITION;
use super::{Attack, Block, EnforcementMode, OwnServer, RuleMode, Standing};
use crate::Time;
use crate::cluster::{Behind, HostName, OpenedHere};
use crate::compute::CustomerAddress;

words! {
    /// What holds for an address.
    Decision {
        NeverBlock = "never-block",
        Allowed = "allowed",
        Denied = "denied",
        Blocked = "blocked",
        SoftBlocked = "soft-blocked",
        Free = "free",
    }
}

words! {
    /// The steps of a decision, in their order.
    DecisionStep {
        NeverBlock = "never-block",
        Lists = "lists",
        NarrowBlock = "narrow-block",
        Block = "block",
        Permanent = "permanent",
        Feeds = "feeds",
        Countries = "countries",
        Accept = "accept",
    }
}

words! {
    /// Why a step does not apply to an address.
    PassedCode {
        NotProtected = "not_protected",
        OnNoList = "on_no_list",
        NoPortBlock = "no_port_block",
        OtherPorts = "other_ports",
        AroundPhones = "around_phones",
        NoBlock = "no_block",
        WeakerThanPermanent = "weaker_than_permanent",
        NotPermanent = "not_permanent",
        OnNoFeed = "on_no_feed",
        OpenCountry = "open_country",
        KnownSource = "known_source",
    }
}

/// Why an address is blocked, or why not.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Explanation {
    pub address: String,
    /// The port of the request.
    #[cfg_attr(
        feature = "schemas",
        schemars(with = "Option<u32>", range(max = 65_535))
    )]
    pub port: Option<u16>,
    /// The time of the answer. RFC 3339 in UTC.
    pub now: Time,
    /// The last log index in this answer.
    pub as_of: u64,
    /// The decision and its reason, in one or two sentences. Untrusted text is in quotes, with
    /// invisible characters escaped.
    pub sentence: String,
    /// soft-blocked: on the SIP ports only.
    pub decision: Decision,
    /// The step that decides.
    pub step: DecisionStep,
    /// The earlier steps, in order.
    pub passed: Vec<PassedStep>,
    /// When the decision ends; null: it does not end by itself. RFC 3339 in UTC.
    pub until: Option<Time>,
    /// Whether the cluster blocks at all.
    pub mode: EnforcementMode,
    /// The order at this host's shell to block nothing; null: there is none.
    pub opened: Option<OpenedHere>,
    /// The country of the address (ISO 3166-1); null: unknown.
    pub country: Option<String>,
    /// All active blocks of the address, also of single ports and of networks that contain it.
    pub blocks: Vec<Block>,
    /// The entry of the allowlist that decides.
    pub allowed: Option<Allowance>,
    /// The network with this address that this host never blocks, whatever the log says, and the
    /// reason. Other hosts may block it.
    pub never_dropped_here: Option<SparedNetwork>,
    /// The feeds that list the address, even if rules of the cluster override them. null with at,
    /// if feeds were followed at that time: the log does not have their files.
    pub feeds: Option<Vec<ListingFeed>>,
    /// Its newest attacks.
    #[cfg_attr(feature = "schemas", schemars(length(max = 16)))]
    pub attacks: Vec<Attack>,
    /// How many are stored.
    pub attacks_total: usize,
    /// The hosts that saw these.
    pub hosts: Vec<HostName>,
    /// The targets of the newest attacks.
    #[cfg_attr(feature = "schemas", schemars(length(max = 16)))]
    pub victims: Vec<String>,
    /// The newest notes about the address.
    #[cfg_attr(feature = "schemas", schemars(length(max = 16)))]
    pub notes: Vec<Note>,
    /// How many are stored.
    pub notes_total: usize,
    /// The cluster's virtual server that has the address.
    pub server: Option<OwnServer>,
    /// The name of the telephone system that has the address; null: none.
    pub system_name: Option<String>,
    /// The removal of its standing, then its standing at each telephone system.
    #[cfg_attr(feature = "schemas", schemars(length(max = 16)))]
    pub standing: Vec<Standing>,
    /// How many such rows there are.
    pub standing_total: usize,
    /// What applies at the systems of up to 16 partitions that have a list entry or an unblock for
    /// the address.
    #[serde(rename = "partitions")]
    pub customers: Vec<CustomerAddress>,
    /// What this host lacks until it has caught up with the cluster; null: nothing.
    pub behind: Option<Behind>,
}

/// A step of the decision that did not apply.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PassedStep {
    pub step: DecisionStep,
    /// Why the step does not apply.
    pub reason: String,
    pub reason_code: PassedCode,
    /// How many of its ports are blocked, with the code `other_ports`.
    pub ports: Option<usize>,
}

/// An entry of the allowlist.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Allowance {
    pub network: String,
    /// When it was added. RFC 3339 in UTC.
    pub since: Time,
    /// When it ends; null: permanent. RFC 3339 in UTC.
    pub until: Option<Time>,
    /// Who added it.
    pub by: String,
    /// The note; may be empty.
    pub note: String,
    /// Position in the cluster's log.
    pub log_index: u64,
}

/// A network that this host never blocks, whatever the log says.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct SparedNetwork {
    pub network: String,
    pub reason: String,
}

/// A feed that lists the address.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct ListingFeed {
    pub feed: String,
    pub network: String,
    /// What happens to the addresses that it lists.
    pub mode: RuleMode,
}

/// An observation that is not an attack.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Note {
    /// Log index and number within the entry.
    #[cfg_attr(feature = "schemas", schemars(regex(pattern = POSITION)))]
    pub id: String,
    /// When the host saw it, by its own clock. RFC 3339 in UTC.
    pub at: Time,
    /// The leader's time. RFC 3339 in UTC.
    pub accepted_at: Time,
    /// stale-credential: a phone keeps trying an old password. spoof-suspected: packets seem to
    /// have this source forged. rule-observed: a rule triggered that only observes, or whose source
    /// is a protected system or a business partner. victim-silent: the victim does not answer.
    /// account-under-attack: many sources try the password of one account. call-from-unknown: a
    /// call from an unknown source was answered. business-partner: a protected system registers at
    /// this address, calls it or sends it OPTIONS. monitoring: the source only checks whether
    /// systems are up. target-under-attack: many sources attack one telephone system together.
    /// certificate-refused: clients refuse the server's certificate. too-many-phones: a sensor's
    /// list of phones is full, and the victim holds most of it.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = NoteKind::ALL.map(NoteKind::name))))]
    pub kind: String,
    pub source: String,
    #[cfg_attr(feature = "schemas", schemars(with = "u32", range(max = 65_535)))]
    pub source_port: u16,
    pub victim: String,
    #[cfg_attr(feature = "schemas", schemars(with = "u32", range(max = 65_535)))]
    pub victim_port: u16,
    /// SIP method or protocol.
    #[serde(rename = "type")]
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = AttackKind::ALL.map(AttackKind::name))))]
    pub attack: String,
    /// The rule that triggered, if any.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = Rule::ALL.map(Rule::name))))]
    pub rule: Option<String>,
    /// The account whose password or number was tried, as user@host; empty if unknown. Invisible
    /// characters are escaped.
    pub account: String,
    /// As the attacker sent it, with invisible characters escaped, cut to 200 characters.
    pub user_agent: String,
    /// How often it was seen.
    pub count: u32,
    /// First line of the packet that triggered the rule, without secrets; may be empty. Invisible
    /// characters are escaped.
    pub line: String,
    pub host: HostName,
    /// Position in the cluster's log.
    pub log_index: u64,
}
