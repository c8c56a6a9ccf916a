//! The user-agent rule: tools that give their name.
//!
//! A name counts only as a whole word at the start of the header, in its exact case, since
//! `UNfriendly-scanner` and `EliteBook` are other programs. Only requests are checked, because the
//! agent of a response is the victim's. One packet does not prove its source address, so the
//! evidence is unproven unless the packet echoes the victim's nonce.

use log_format::event::{Text, begins_with_word};

/// Names of attack tools that honest equipment does not use. The agents of
/// [`Policy`](crate::Policy) count as known too. Names that tools share with equipment
/// (`VaxSIPUserAgent`, `PBX`, `FPBX`, `sipsorcery`) are left out.
const KNOWN_TOOLS: [&[u8]; 26] = [
    b"friendly-scanner",
    b"friendly-request",
    b"sipvicious",
    b"svmap",
    b"svwar",
    b"svcrack",
    b"sundayddr",
    b"sipsscuser",
    b"sipcli",
    b"pplsip",
    b"sippts",
    b"sip-scan",
    b"sipscan",
    b"iWar",
    b"sivus",
    b"SIVuS",
    b"smap",
    b"Nsauditor",
    b"Nmap NSE",
    b"NMAP SIP",
    b"SipReg",
    b"Custom SIP",
    b"siparmyknife",
    b"sipptk",
    b"voiphopper",
    b"UsaAirport",
];

/// What the user agents of a message show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AgentMatch<'a> {
    /// An agent on the blocklist.
    Blocked(&'a [u8]),
    /// An attack tool that is not on the blocklist.
    Known(&'a [u8]),
}

pub(crate) struct UserAgents {
    blocked: Vec<Text>,
    /// For each first byte of a name, a bit for each second byte. Excludes nearly all agents with
    /// one lookup.
    second_bytes_by_first: [u64; 256],
}

impl UserAgents {
    pub(crate) fn new(blocked: Vec<Text>) -> Self {
        let mut rule = Self {
            blocked: Vec::new(),
            second_bytes_by_first: [0; 256],
        };
        rule.set_blocked(blocked);
        rule
    }

    pub(crate) fn set_blocked(&mut self, blocked: Vec<Text>) {
        self.second_bytes_by_first = [0; 256];
        for name in KNOWN_TOOLS
            .iter()
            .copied()
            .chain(blocked.iter().map(Text::as_bytes))
        {
            if let Some(second_bytes) = name
                .first()
                .and_then(|byte| self.second_bytes_by_first.get_mut(usize::from(*byte)))
            {
                *second_bytes |= second_byte_bit(name);
            }
        }
        self.blocked = blocked;
    }

    /// Checks the user agents of a message. If several are blocked, returns the first.
    #[inline]
    pub(crate) fn find<'a>(
        &self,
        agents: impl Iterator<Item = &'a [u8]>,
    ) -> Option<AgentMatch<'a>> {
        let mut known = None;
        for agent in agents {
            let second_bytes = agent
                .first()
                .and_then(|byte| self.second_bytes_by_first.get(usize::from(*byte)));
            if second_bytes.is_none_or(|second_bytes| second_bytes & second_byte_bit(agent) == 0) {
                continue;
            }
            if self
                .blocked
                .iter()
                .any(|name| begins_with_word(agent, name.as_bytes()))
            {
                return Some(AgentMatch::Blocked(agent));
            }
            if KNOWN_TOOLS.iter().any(|name| begins_with_word(agent, name)) {
                known = known.or(Some(AgentMatch::Known(agent)));
            }
        }
        known
    }

    /// Whether this is the name of a known attack tool.
    pub(crate) fn is_known_tool(&self, agent: &[u8]) -> bool {
        self.find(std::iter::once(agent)).is_some()
    }
}

/// One of 64 bits for the second byte; all of them if there is none.
fn second_byte_bit(name: &[u8]) -> u64 {
    name.get(1).map_or(u64::MAX, |byte| 1 << (byte % 64))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Policy;

    fn rule() -> UserAgents {
        UserAgents::new(Policy::default().blocked_user_agents)
    }

    fn is_blocked(agents: &[&str]) -> bool {
        let claim = rule()
            .find(agents.iter().map(|agent| agent.as_bytes()))
            .map(|claim| matches!(claim, AgentMatch::Blocked(_)));
        claim == Some(true)
    }

    #[test]
    fn blocked_names_are_whole_words_at_the_start_in_their_case() {
        for agent in [
            "friendly-scanner",
            "friendly-scanner/1.0",
            "sipsak 0.9.8.1",
            "Elite 1.0 Brcm Callctrl/1.5.1.0",
        ] {
            assert!(is_blocked(&[agent]), "{agent}");
        }
        for agent in [
            "",
            "UNfriendly-scanner - for demo purposes",
            "FRIENDLY-SCANNER",
            "friendly-\r\n scanner",
            "sipvicious/friendly-scanner (x)",
            "EliteBook Softphone 2.1",
            "Elitel SBC 4.0",
            "Elite-Phone 1",
            "Barcode-Scanner Intercom/1.2",
            "friendly phone 3.0",
            "SIPSAKURA PBX 2.0",
            "sipsakura",
            "Elit\u{e9}",
            "Nero SIPPS IP Phone Version 2.0.51.16",
        ] {
            assert!(!is_blocked(&[agent]), "{agent}");
        }
        assert!(is_blocked(&["Mozilla/5.0", "friendly-scanner"]));
    }

    #[test]
    fn tools_are_known_and_phones_are_not() {
        for agent in [
            "pplsip",
            "sipcli/v1.8",
            "Nmap NSE",
            "friendly-scanner",
            "sipsak 0.9.6",
            "Elite 1.0",
        ] {
            assert!(rule().is_known_tool(agent.as_bytes()), "{agent}");
        }
        for agent in [
            "FPBX",
            "VaxSIPUserAgent/3.5",
            "Cisco UCM 12.0.1",
            "Yealink SIP-T46S 66.86.0.15",
            "smapper",
            "",
        ] {
            assert!(!rule().is_known_tool(agent.as_bytes()), "{agent}");
        }
    }
}
