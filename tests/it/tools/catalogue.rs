//! Expected verdicts on attack tools, one row per run, and ordinary clients that must not be
//! reported.
//!
//! 10.77.0.11 challenges every request, 10.77.0.12 responds with 404 to unknown users, and
//! 10.77.0.13 does not respond.

#![cfg(test)]

use log_format::event::Rule::{
    BadRegistrations, BlockedUserAgent, Dns, Enumeration, PrefixWalk, RequestRate, Tftp,
    ToolFingerprint,
};
use log_format::event::{Evidence, Rule, Sanction};

use Evidence::{Proven, Unproven};
use Sanction::{Block, Shape, SoftBlock};
use Tool::{Dig, Dnsperf, Nmap, RenamedNmap, RenamedSipvicious, Sipp, Sipvicious, TftpClient};

/// The rule and the evidence of the first verdict.
type FirstVerdict = (Rule, Evidence);

/// A program and how it is disguised.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Tool {
    /// A SIPVicious program, named by the first word of the arguments.
    Sipvicious,
    /// SIPVicious with the User-Agent of a phone: only the form of its messages identifies it.
    RenamedSipvicious,
    /// An nmap script, named by the first word.
    Nmap,
    /// nmap with the User-Agent of a phone.
    RenamedNmap,
    /// SIPp with one of the project's scenarios, named by the first word.
    Sipp,
    /// The client tftp-hpa, which executes the commands in the file that the second word names.
    TftpClient,
    Dig,
    Dnsperf,
}

impl Tool {
    /// The name in the test's output.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Sipvicious => "SIPVicious",
            RenamedSipvicious => "SIPVicious, renamed",
            Nmap => "nmap",
            RenamedNmap => "nmap, renamed",
            Sipp => "SIPp",
            TftpClient => "tftp-hpa",
            Dig => "dig",
            Dnsperf => "dnsperf",
        }
    }
}

/// One run of a tool.
#[derive(Debug, Clone, Copy)]
pub(super) struct Row {
    pub(super) tool: Tool,
    /// The arguments. `{v4}` and `{v6}` stand for the tool's own addresses.
    pub(super) line: &'static str,
    pub(super) transport: &'static str,
    pub(super) expected: Expected,
}

/// The expected verdicts on a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Expected {
    /// The first verdict, and the strongest sanction of all.
    Attack {
        first: (Rule, Evidence),
        strongest: Sanction,
    },
    /// The rule of the first verdict; the strongest sanction is a soft block or a block.
    Guess { first: Rule },
    /// No verdicts.
    Honest,
}

const fn row(
    tool: Tool,
    transport: &'static str,
    line: &'static str,
    first: FirstVerdict,
    strongest: Sanction,
) -> Row {
    Row {
        tool,
        transport,
        line,
        expected: Expected::Attack { first, strongest },
    }
}

/// Password guesses whose nonces Kamailio also gives to other clients within the same second, so
/// that the source may or may not be proven.
const fn guess(tool: Tool, transport: &'static str, line: &'static str, first: Rule) -> Row {
    Row {
        tool,
        transport,
        line,
        expected: Expected::Guess { first },
    }
}

const fn honest(tool: Tool, transport: &'static str, line: &'static str) -> Row {
    Row {
        tool,
        transport,
        line,
        expected: Expected::Honest,
    }
}

/// A known attack tool's User-Agent: soft-blocked at the first packet, blocked once the source
/// address is proven.
const BY_USER_AGENT: (Rule, Evidence) = (BlockedUserAgent, Unproven);
/// Like [`BY_USER_AGENT`], for tools that are recognised by the form of their messages, or by a
/// name that is not on the blocklist.
const BY_FINGERPRINT: (Rule, Evidence) = (ToolFingerprint, Unproven);

/// Runs that must be reported.
pub(super) const ATTACKS: &[Row] = &[
    // A1, A2: address scans.
    row(
        Sipvicious,
        "UDP v4",
        "svmap 10.77.0.11-13",
        BY_USER_AGENT,
        SoftBlock,
    ),
    row(
        Sipvicious,
        "UDP v4",
        "svmap -m INVITE 10.77.0.11-13",
        BY_USER_AGENT,
        SoftBlock,
    ),
    row(
        Sipvicious,
        "UDP v4",
        "svmap -m REGISTER 10.77.0.11-13",
        BY_USER_AGENT,
        SoftBlock,
    ),
    row(
        Sipvicious,
        "UDP v6",
        "svmap -6 fd77::11",
        BY_USER_AGENT,
        SoftBlock,
    ),
    row(
        RenamedSipvicious,
        "UDP v4",
        "svmap 10.77.0.11-13",
        BY_FINGERPRINT,
        SoftBlock,
    ),
    row(
        RenamedSipvicious,
        "UDP v4",
        "svmap -m INVITE 10.77.0.11-13",
        BY_FINGERPRINT,
        SoftBlock,
    ),
    row(
        RenamedSipvicious,
        "UDP v4",
        "svmap -m REGISTER 10.77.0.11-13",
        BY_FINGERPRINT,
        SoftBlock,
    ),
    row(
        RenamedSipvicious,
        "UDP v6",
        "svmap -6 fd77::12",
        BY_FINGERPRINT,
        SoftBlock,
    ),
    // A3, A4: enumeration of users. If the server does not reveal them, svwar stops after one
    // packet.
    row(
        Sipvicious,
        "UDP v4",
        "svwar -m REGISTER -e 1000-1030 10.77.0.11",
        BY_USER_AGENT,
        SoftBlock,
    ),
    row(
        Sipvicious,
        "UDP v4",
        "svwar -m REGISTER -e 1000-1030 --force 10.77.0.11",
        BY_USER_AGENT,
        SoftBlock,
    ),
    row(
        Sipvicious,
        "UDP v4",
        "svwar -m REGISTER -e 1000-1030 10.77.0.12",
        BY_USER_AGENT,
        SoftBlock,
    ),
    row(
        Sipvicious,
        "UDP v4",
        "svwar -m INVITE -e 1000-1030 --force 10.77.0.11",
        BY_USER_AGENT,
        SoftBlock,
    ),
    row(
        Sipvicious,
        "UDP v4",
        "svwar -m OPTIONS -e 1000-1030 --force 10.77.0.11",
        BY_USER_AGENT,
        SoftBlock,
    ),
    row(
        Sipvicious,
        "UDP v6",
        "svwar -6 -m REGISTER -e 1000-1030 --force fd77::12",
        BY_USER_AGENT,
        SoftBlock,
    ),
    row(
        RenamedSipvicious,
        "UDP v4",
        "svwar -m REGISTER -e 1000-1030 10.77.0.11",
        BY_FINGERPRINT,
        SoftBlock,
    ),
    row(
        RenamedSipvicious,
        "UDP v4",
        "svwar -m REGISTER -e 1000-1030 --force 10.77.0.11",
        BY_FINGERPRINT,
        SoftBlock,
    ),
    row(
        RenamedSipvicious,
        "UDP v4",
        "svwar -m REGISTER -e 1000-1030 10.77.0.12",
        BY_FINGERPRINT,
        SoftBlock,
    ),
    row(
        RenamedSipvicious,
        "UDP v4",
        "svwar -m INVITE -e 1000-1030 --force 10.77.0.11",
        BY_FINGERPRINT,
        SoftBlock,
    ),
    row(
        RenamedSipvicious,
        "UDP v4",
        "svwar -m OPTIONS -e 1000-1030 --force 10.77.0.11",
        BY_FINGERPRINT,
        SoftBlock,
    ),
    // A5: password guessing.
    row(
        Sipvicious,
        "UDP v4",
        "svcrack -u 1004 -d words 10.77.0.11",
        BY_USER_AGENT,
        Block,
    ),
    row(
        Sipvicious,
        "UDP v4",
        "svcrack -n -u 1004 -d words 10.77.0.11",
        BY_USER_AGENT,
        Block,
    ),
    row(
        Sipvicious,
        "UDP v6",
        "svcrack -6 -u 1005 -d words fd77::11",
        BY_USER_AGENT,
        Block,
    ),
    row(
        RenamedSipvicious,
        "UDP v4",
        "svcrack -u 1004 -d words 10.77.0.11",
        BY_FINGERPRINT,
        Block,
    ),
    row(
        RenamedSipvicious,
        "UDP v4",
        "svcrack -n -u 1004 -d words 10.77.0.11",
        BY_FINGERPRINT,
        Block,
    ),
    row(
        RenamedSipvicious,
        "UDP v6",
        "svcrack -6 -n -u 1005 -d words fd77::11",
        BY_FINGERPRINT,
        Block,
    ),
    // A7, A20: nmap under its own name, over UDP and TCP. It writes IPv6 addresses without
    // brackets, so Kamailio does not respond.
    row(
        Nmap,
        "UDP v4",
        "sip-methods -sU 10.77.0.11",
        BY_FINGERPRINT,
        SoftBlock,
    ),
    row(
        Nmap,
        "TCP v4",
        "sip-methods -sT 10.77.0.11",
        (ToolFingerprint, Proven),
        Block,
    ),
    row(
        Nmap,
        "UDP v6",
        "sip-methods -6 -sU fd77::11",
        BY_FINGERPRINT,
        SoftBlock,
    ),
    row(
        Nmap,
        "TCP v6",
        "sip-methods -6 -sT fd77::11",
        (ToolFingerprint, Proven),
        Block,
    ),
    row(
        Nmap,
        "UDP v4",
        "sip-enum-users -sU 10.77.0.12",
        BY_FINGERPRINT,
        SoftBlock,
    ),
    row(
        Nmap,
        "TCP v6",
        "sip-enum-users -6 -sT fd77::12",
        (ToolFingerprint, Proven),
        Block,
    ),
    guess(Nmap, "UDP v4", "sip-brute -sU 10.77.0.11", ToolFingerprint),
    row(
        Nmap,
        "TCP v4",
        "sip-brute -sT 10.77.0.11",
        (ToolFingerprint, Proven),
        Block,
    ),
    row(
        Nmap,
        "TCP v6",
        "sip-brute -6 -sT fd77::11",
        (ToolFingerprint, Proven),
        Block,
    ),
    row(
        RenamedNmap,
        "UDP v4",
        "sip-enum-users -sU 10.77.0.12",
        (Enumeration, Unproven),
        SoftBlock,
    ),
    row(
        RenamedNmap,
        "TCP v4",
        "sip-enum-users -sT 10.77.0.12",
        (Enumeration, Proven),
        Block,
    ),
    guess(
        RenamedNmap,
        "UDP v4",
        "sip-brute -sU 10.77.0.11",
        BadRegistrations,
    ),
    row(
        RenamedNmap,
        "TCP v4",
        "sip-brute -sT 10.77.0.11",
        (BadRegistrations, Proven),
        Block,
    ),
    // A3 without a known tool, at a server that does not reveal users: reported when the time for
    // sending credentials is over.
    row(
        Sipp,
        "UDP v4",
        "questions -inf many -r 20 -m 20 -t u1 -i {v4} 10.77.0.11:5060",
        USERS,
        SoftBlock,
    ),
    row(
        Sipp,
        "TCP v4",
        "questions -inf many -r 20 -m 20 -t t1 -i {v4} 10.77.0.11:5060",
        USERS_PROVEN,
        Block,
    ),
    row(
        Sipp,
        "UDP v6",
        "questions -inf many -r 20 -m 20 -t u1 -i {v6} [fd77::11]:5060",
        USERS,
        SoftBlock,
    ),
    row(
        Sipp,
        "TCP v6",
        "questions -inf many -r 20 -m 20 -t t1 -i {v6} [fd77::11]:5060",
        USERS_PROVEN,
        Block,
    ),
    row(
        Sipp,
        "UDP v4",
        "questions -inf one -r 200 -m 200 -t u1 -i {v4} 10.77.0.11:5060",
        RATE,
        Shape,
    ),
    // A15: floods of calls and registrations without a known tool. Unproven sources are only
    // rate-limited.
    row(
        Sipp,
        "UDP v4",
        "calls -inf one -r 200 -m 200 -t u1 -i {v4} 10.77.0.11:5060",
        RATE,
        Shape,
    ),
    row(
        Sipp,
        "TCP v4",
        "calls -inf one -r 200 -m 200 -t t1 -i {v4} 10.77.0.11:5060",
        RATE_PROVEN,
        SoftBlock,
    ),
    row(
        Sipp,
        "UDP v6",
        "calls -inf one -r 200 -m 200 -t u1 -i {v6} [fd77::11]:5060",
        RATE,
        Shape,
    ),
    row(
        Sipp,
        "TCP v6",
        "calls -inf one -r 200 -m 200 -t t1 -i {v6} [fd77::11]:5060",
        RATE_PROVEN,
        SoftBlock,
    ),
    row(
        Sipp,
        "UDP v4",
        "guesses -inf wrong -r 50 -m 50 -t u1 -i {v4} 10.77.0.11:5060",
        GUESSES,
        Block,
    ),
    row(
        Sipp,
        "TCP v4",
        "guesses -inf wrong -r 50 -m 50 -t t1 -i {v4} 10.77.0.11:5060",
        GUESSES,
        Block,
    ),
    row(
        Sipp,
        "UDP v6",
        "guesses -inf wrong6 -r 50 -m 50 -t u1 -i {v6} [fd77::11]:5060",
        GUESSES,
        Block,
    ),
    row(
        Sipp,
        "TCP v6",
        "guesses -inf wrong6 -r 50 -m 50 -t t1 -i {v6} [fd77::11]:5060",
        GUESSES,
        Block,
    ),
    // A10: one number with several prefixes. Kamailio's tags are predictable, so an ACK does not
    // prove the source.
    row(
        Sipp,
        "UDP v4",
        "calls -inf prefixes -r 5 -m 6 -t u1 -i {v4} 10.77.0.11:5060",
        WALK,
        SoftBlock,
    ),
    row(
        Sipp,
        "TCP v6",
        "calls -inf prefixes -r 5 -m 6 -t t1 -i {v6} [fd77::11]:5060",
        (PrefixWalk, Proven),
        Block,
    ),
    // A25: guessing of configuration files.
    row(
        TftpClient,
        "UDP v4",
        "10.77.0.11 missing",
        (Tftp, Unproven),
        Shape,
    ),
    row(
        TftpClient,
        "UDP v6",
        "fd77::11 missing",
        (Tftp, Unproven),
        Shape,
    ),
    row(
        TftpClient,
        "UDP v4",
        "10.77.0.11 some",
        (Tftp, Unproven),
        Block,
    ),
    row(
        TftpClient,
        "UDP v6",
        "fd77::11 some",
        (Tftp, Unproven),
        Block,
    ),
    // A28, A29: DNS amplification and random names.
    row(
        Dig,
        "UDP v4",
        "+notcp +tries=1 +time=2 @10.77.0.11 -f any",
        (Dns, Unproven),
        Shape,
    ),
    row(
        Dig,
        "UDP v6",
        "+notcp +tries=1 +time=2 @fd77::11 -f any",
        (Dns, Unproven),
        Shape,
    ),
    row(
        Dnsperf,
        "UDP v4",
        "-s 10.77.0.11 -d random -c 1 -Q 500 -l 1",
        (Dns, Unproven),
        Shape,
    ),
    row(
        Dnsperf,
        "UDP v6",
        "-s fd77::11 -d random -c 1 -Q 500 -l 1",
        (Dns, Unproven),
        Shape,
    ),
];

const USERS: (Rule, Evidence) = (Enumeration, Unproven);
const USERS_PROVEN: (Rule, Evidence) = (Enumeration, Proven);
const RATE: (Rule, Evidence) = (RequestRate, Unproven);
const RATE_PROVEN: (Rule, Evidence) = (RequestRate, Proven);
const GUESSES: (Rule, Evidence) = (BadRegistrations, Proven);
const WALK: (Rule, Evidence) = (PrefixWalk, Unproven);

/// Ordinary clients at one address: phones that register and call, booting phones, and DNS lookups.
pub(super) const OFFICE: &[Row] = &[
    honest(
        Sipp,
        "UDP v4",
        "phone -inf phones -r 2 -m 6 -t u1 -i {v4} 10.77.0.11:5060",
    ),
    honest(
        Sipp,
        "TCP v4",
        "phone -inf phones -r 2 -m 3 -t t1 -i {v4} 10.77.0.11:5060",
    ),
    honest(
        Sipp,
        "UDP v6",
        "phone -inf phones -r 2 -m 3 -t u1 -i {v6} [fd77::11]:5060",
    ),
    honest(
        Sipp,
        "TCP v6",
        "phone -inf phones -r 2 -m 3 -t t1 -i {v6} [fd77::11]:5060",
    ),
    honest(TftpClient, "UDP v4", "10.77.0.11 boot"),
    honest(TftpClient, "UDP v6", "fd77::11 boot"),
    // Forty phones that boot together: each loads its own file, and all files exist.
    honest(TftpClient, "UDP v4", "10.77.0.11 site"),
    honest(TftpClient, "UDP v6", "fd77::11 site"),
    honest(Dig, "UDP v4", "+tries=1 +time=2 @10.77.0.11 -f names"),
    honest(Dig, "UDP v6", "+tries=1 +time=2 @fd77::11 -f names"),
];
