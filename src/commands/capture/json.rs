//! The JSON of `palisade capture`.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use log_format::event::{Rule, Scope};
use sensors::{Note, Verdict};
use serde::Serialize;

/// One item of the output.
#[derive(Serialize)]
#[serde(tag = "type", rename_all = "lowercase")]
pub(super) enum Line<'a> {
    Attack {
        source: IpAddr,
        source_port: u16,
        victim: IpAddr,
        attack: &'a str,
        rule: &'a str,
        evidence: &'a str,
        sanction: &'a str,
        scope: &'a str,
        seconds: u64,
        user_agent: String,
        known_user_agent: bool,
        packet: u64,
        at: String,
        count: u32,
        account: String,
        line: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        port: Option<u16>,
        #[serde(skip_serializing_if = "Option::is_none")]
        prefix_length: Option<u8>,
        /// The telephone system to which the block is limited, if any.
        #[serde(skip_serializing_if = "Option::is_none")]
        system: Option<IpAddr>,
        /// The registered phones at the blocked address that the block still lets through.
        #[serde(skip_serializing_if = "Option::is_none")]
        spared: Option<Vec<SocketAddr>>,
    },
    Note {
        kind: &'a str,
        source: IpAddr,
        source_port: u16,
        victim: IpAddr,
        attack: &'a str,
        rule: Option<&'a str>,
        account: String,
        user_agent: String,
        count: u32,
        line: String,
        packet: u64,
        at: String,
    },
    /// The last line of a file.
    Summary {
        file: &'a Path,
        packets: u64,
        sip_messages: u64,
        malformed: u64,
        fragments: u64,
        reassembled: u64,
        sources: u64,
        attacks: u64,
        notes: u64,
        elapsed_seconds: f64,
        cut: u64,
        of_unknown_link: u64,
    },
    /// A source that two policies treat differently.
    Difference {
        source: IpAddr,
        before: Option<&'a str>,
        before_rule: Option<&'a str>,
        after: Option<&'a str>,
        after_rule: Option<&'a str>,
    },
    /// The last line of a file that two policies have judged.
    #[serde(rename = "summary")]
    Compared {
        file: &'a Path,
        differences: u64,
        cut: u64,
        of_unknown_link: u64,
    },
}

/// An attack or a note with the country of its source.
#[derive(Serialize)]
pub(super) struct Located<'a> {
    #[serde(flatten)]
    pub(super) line: Line<'a>,
    /// Left out without `--countries`; null if the database does not have the source.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) country: Option<Option<String>>,
}

impl Line<'_> {
    pub(super) fn attack(verdict: &Verdict) -> Self {
        let observed = &verdict.observed;
        Self::Attack {
            source: observed.source,
            source_port: observed.source_port,
            victim: observed.victim,
            attack: observed.attack.name(),
            rule: observed.rule.name(),
            evidence: observed.evidence.name(),
            sanction: observed.sanction.name(),
            scope: observed.scope.name(),
            seconds: verdict.seconds,
            user_agent: observed.user_agent.visible(),
            known_user_agent: observed.known_user_agent,
            packet: verdict.packet,
            at: verdict.at.to_string(),
            count: observed.count,
            account: observed.account.visible(),
            line: observed.line.visible(),
            port: observed.scope.port(),
            prefix_length: if let Scope::Prefix(length) = observed.scope {
                Some(length)
            } else {
                None
            },
            system: observed.scope.is_at_system().then_some(observed.victim),
            spared: (observed.scope == Scope::AroundPhones).then(|| verdict.spared.clone()),
        }
    }

    pub(super) fn note(note: &Note) -> Self {
        let observed = &note.observed;
        Self::Note {
            kind: observed.kind.name(),
            source: observed.source,
            source_port: observed.source_port,
            victim: observed.victim,
            attack: observed.attack.name(),
            rule: observed.rule.map(Rule::name),
            account: observed.account.visible(),
            user_agent: observed.user_agent.visible(),
            count: observed.count,
            line: observed.line.visible(),
            packet: note.packet,
            at: note.at.to_string(),
        }
    }
}
