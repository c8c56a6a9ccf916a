//! Explains an address in one or two plain sentences, for readers who are new to the product.
//! Untrusted text is shown in quotes and only as [`Text::visible`].

use std::collections::BTreeSet;
use std::net::SocketAddr;

use log_format::event::{
    EnforcementMode, Evidence, GeoPolicy, NoteKind, Rule, Sanction, Scope, Text,
};
use log_format::time::Timestamp;

use super::denylist::{AttackReason, DenylistRow, Reason};
use super::explain::{Explanation, PanicOpened};
use super::known_sources::KnownSourceRow;
use crate::access::SYSTEM;
use crate::cluster::Exclusion;
use crate::common::{NeverBlocked, actor_phrase, counted, moment, quoted_text};
use crate::protection::incidents::is_unblocked_guessing;
use crate::protection::precedence::{CountryAccess, Passed, Step, Verdict};

impl Explanation<'_> {
    /// The explanation as text.
    pub fn sentence(&self) -> String {
        let mut text = match self.ruling.verdict {
            Verdict::NeverBlocked(why) => self.never_blocked_sentence(why),
            Verdict::Allowed { .. } => self.allowed_sentence(),
            Verdict::Denied { .. } | Verdict::Blocked { .. } | Verdict::SoftBlocked { .. } => {
                match self.why_nothing_is_dropped() {
                    Some(why) => format!("{why} {}", self.blocked_sentence("would be")),
                    None => self.blocked_sentence("is"),
                }
            }
            Verdict::Free => self
                .spared_phones_sentence()
                .unwrap_or_else(|| self.not_blocked_sentence()),
        };
        match (self.country_access, self.ruling.step) {
            (CountryAccess::Open, _) | (CountryAccess::Closed(_), Step::Countries) => {}
            (CountryAccess::Closed(_), _) if self.ruling.verdict.drops() => {
                text.push_str(" Its country is blocked as well.");
            }
            (CountryAccess::Exempt, Step::Accept) => {
                text.push_str(
                    " Its country is blocked, but this host knows it as a phone or a carrier.",
                );
            }
            (CountryAccess::Closed(_) | CountryAccess::Exempt, _) => {}
        }
        if self
            .ruling
            .passed
            .iter()
            .any(|(_, why)| *why == Passed::Spared)
        {
            text.push_str(
                " A denied network or a feed has it, but spares it as a phone or a carrier.",
            );
        }
        if self
            .notes
            .iter()
            .any(|row| row.noted.kind == NoteKind::SpoofSuspected)
        {
            text.push_str(" Other senders seem to forge packets with this address.");
        }
        text.extend(self.owner_sentence());
        text.extend(self.known_source_text());
        text
    }

    /// The server or the named telephone system that has the address.
    fn owner_sentence(&self) -> Option<String> {
        let server = self.server.map(|server| {
            let [name, customer] = [&server.profile.name, &server.profile.customer]
                .map(|text| quoted_text(&Text::new(text.as_bytes())));
            let customer = if server.profile.customer == SYSTEM {
                String::new()
            } else {
                format!(" of the customer {customer}")
            };
            format!(" It is the address of this cluster's virtual server {name}{customer}.")
        });
        server.or_else(|| {
            Some(format!(
                " It belongs to the telephone system {}.",
                quoted_text(&self.system?.name)
            ))
        })
    }

    fn known_source_text(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        let mut pairs = Vec::new();
        for row in &self.known_sources {
            match row {
                KnownSourceRow::Pair(pair) => pairs.push((pair.system, row)),
                KnownSourceRow::Removal(removal) => sentences.push(format!(
                    " As a known source, it was {}; it cannot become a business partner until {}.",
                    row.reason_text(),
                    moment(removal.until)
                )),
            }
        }
        sentences.extend(match pairs.as_slice() {
            [] => None,
            [(system, row)] => Some(format!(
                " It is a known source at {system} ({}).",
                row.reason_text()
            )),
            many => Some(format!(
                " It is a known source at {} telephone systems.",
                many.len()
            )),
        });
        sentences
    }

    /// Why nothing is blocked at all, if that is the case: an order at this host or about it, or
    /// the cluster's settings.
    fn why_nothing_is_dropped(&self) -> Option<String> {
        if let Some(PanicOpened { since, by, note }) = &self.local_facts.opened {
            let since = since
                .map(|since| format!(" since {}", moment(since)))
                .unwrap_or_default();
            return Some(format!(
                "This host drops nothing{since}: {} opened it{} (`palisade panic-open --end` ends that).",
                quoted_text(by),
                note_in_parentheses(note)
            ));
        }
        if let Some(Exclusion { since, by, note }) = &self.local_facts.exclusion {
            let since = moment(*since);
            let by = actor_phrase(by);
            let why = note_in_parentheses(note);
            return Some(format!(
                "This host drops nothing since {since}: {by} excluded it from protection{why}."
            ));
        }
        if self.mode == EnforcementMode::Block {
            return None;
        }
        let order = self.views.settings.watching();
        let order = order.map(|order| {
            format!(
                " since {}, set by {}",
                moment(order.at),
                actor_phrase(&order.by)
            )
        });
        Some(format!(
            "The cluster only watches: nothing is dropped{}.",
            order.unwrap_or_default()
        ))
    }

    fn subject(&self) -> String {
        match self.port {
            Some(port) => format!("Port {port} of {}", self.address),
            None => self.address.to_string(),
        }
    }

    fn never_blocked_sentence(&self, why: NeverBlocked) -> String {
        let name = match why {
            NeverBlocked::Host(host) => {
                self.views.hosts.get(host).map(|row| quoted_text(&row.name))
            }
            NeverBlocked::Loopback
            | NeverBlocked::Unspecified
            | NeverBlocked::Multicast
            | NeverBlocked::Broadcast
            | NeverBlocked::LinkLocal => None,
        };
        let name = name.map(|name| format!(" {name}")).unwrap_or_default();
        format!(
            "{} is never blocked because it is {why}{name}.",
            self.address
        )
    }

    fn allowed_sentence(&self) -> String {
        let Some((network, row)) = self.allowed else {
            return format!("{} is allowed.", self.address);
        };
        let until = row
            .until
            .map(|until| format!(" until {}", moment(until)))
            .unwrap_or_default();
        format!(
            "{} is allowed{until} because {} allowed {network}{}; attacks from it are only recorded.",
            self.address,
            actor_phrase(&row.by),
            note_in_parentheses(&row.note)
        )
    }

    /// A phrase such as `is blocked because of its country`.
    fn country_sentence(&self, verb: &str) -> String {
        let country = self
            .local_facts
            .country
            .map(|country| country.to_string())
            .unwrap_or_default();
        let geo = &self.views.settings.current().geo;
        let why = match geo.policy {
            GeoPolicy::Deny => format!("{country} is denied"),
            GeoPolicy::Allow => {
                let allowed: Vec<String> = geo.countries.iter().map(ToString::to_string).collect();
                format!(
                    "it is in {country}, and only {} may connect",
                    allowed.join(", ")
                )
            }
        };
        format!(
            "{} {verb} blocked because of its country: {why} (`palisade settings geo`).",
            self.subject()
        )
    }

    /// Describes the block or denial that decided: the strongest matching one.
    fn blocked_sentence(&self, verb: &str) -> String {
        let fits = |row: &&DenylistRow<'_>| match self.port {
            Some(port) => self
                .views
                .block_drops_phone(row, SocketAddr::new(self.address, port)),
            None => row.scope.is_whole(),
        };
        let end = |row: &&DenylistRow<'_>| row.until.unwrap_or(Timestamp::MAX);
        let decides = |row: &&DenylistRow<'_>| match self.ruling.verdict {
            Verdict::Denied { network, until: _ } => {
                row.sanction == Sanction::Permanent && row.network() == network
            }
            Verdict::Blocked { until } | Verdict::SoftBlocked { until } => row.until == Some(until),
            Verdict::NeverBlocked(_) | Verdict::Allowed { .. } | Verdict::Free => false,
        };
        let rows = self.blocks.iter().filter(fits).filter(decides);
        match rows.max_by_key(|row| (row.sanction, end(row))) {
            _ if self.ruling.step == Step::Countries => self.country_sentence(verb),
            _ if self.ruling.step == Step::Feeds => {
                format!(
                    "{} {verb} blocked because blocklist feeds contain it.",
                    self.subject()
                )
            }
            Some(row) => format!("{} {verb} {}.", self.subject(), self.block_phrase(row)),
            None => format!("{} {verb} blocked.", self.subject()),
        }
    }

    /// A phrase of the form `blocked until … because …`.
    fn block_phrase(&self, row: &DenylistRow<'_>) -> String {
        let on_ports = if row.sanction == Sanction::SoftBlock {
            " on SIP ports"
        } else {
            ""
        };
        let until = match row.until {
            Some(until) => format!("until {}", moment(until)),
            None => "until an administrator unblocks it".to_owned(),
        };
        let network = row.network();
        let is_network = network.prefix_len() < network.max_prefix_len();
        let network_phrase = if is_network {
            format!(" with its network {network}")
        } else {
            String::new()
        };
        if let Some(system) = row.system() {
            let except = match self.views.phones_spared_by(row).map_or(0, <[_]>::len) {
                0 => String::new(),
                count => format!(", except for {},", counted(count as u64, "working phone")),
            };
            return format!(
                "blocked{network_phrase} at {system} only{except} {until} because {}",
                self.cause_phrase(row)
            );
        }
        let is_of_server = self.server.is_some() && matches!(row.reason, Reason::Attack(_));
        let reach = match row.scope {
            _ if !is_of_server || row.sanction == Sanction::Permanent => "",
            Scope::PortAtSystem(_) | Scope::AroundPhones => "",
            Scope::AddressPort(_) => ". This applies only at the virtual server that it attacked",
            Scope::Address | Scope::Prefix(_) => {
                ". This applies only at the virtual servers that it attacked, and at those of other \
                 customers with which it has no business; its phones and trunks go on working"
            }
        };
        format!(
            "blocked{on_ports}{network_phrase} {until} because {}{reach}",
            self.cause_phrase(row)
        )
    }

    fn cause_phrase(&self, row: &DenylistRow<'_>) -> String {
        let reason = match row.reason {
            Reason::Manual { note } => {
                let verb = if row.sanction == Sanction::Permanent {
                    "denied"
                } else {
                    "blocked"
                };
                return format!(
                    "{} {verb} it{}",
                    actor_phrase(row.by),
                    note_in_parentheses(note)
                );
            }
            Reason::Attack(reason) => reason,
        };
        let text = self.describe_reason(reason);
        match row.sanction {
            Sanction::Permanent => {
                format!(
                    "it was blocked {} within 30 days; the last time it {text}",
                    times_phrase(row.block_count)
                )
            }
            Sanction::SoftBlock => {
                format!("it {text}; that could be forged, so the block is short")
            }
            Sanction::Observe | Sanction::Shape | Sanction::Block => format!("it {text}"),
        }
    }

    /// `tried 10 wrong passwords within a minute on 198.51.100.10 (bad-registrations, proven, 2
    /// hosts)`.
    fn describe_reason(&self, reason: &AttackReason) -> String {
        let victim_phrase = reason
            .victim
            .map(|victim| format!(" on {victim}"))
            .unwrap_or_default();
        let evidence = reason.evidence.name();
        let hosts = match self.hosts.len() {
            0 => String::new(),
            1 => ", seen by 1 host".to_owned(),
            count => format!(", seen by {count} hosts"),
        };
        format!(
            "{}{victim_phrase} ({}, {evidence}{hosts})",
            describe_attack(reason.rule, reason.count),
            reason.rule.name()
        )
    }

    /// Describes the blocks that spare an address's working phones, if no other block drops the
    /// whole address.
    fn spared_phones_sentence(&self) -> Option<String> {
        let rows = || {
            self.blocks
                .iter()
                .filter(|row| self.views.phones_spared_by(row).is_some())
        };
        let block = self.block_phrase(rows().max_by_key(|row| row.until)?);
        let other_systems = match BTreeSet::from_iter(rows().map(DenylistRow::system))
            .len()
            .saturating_sub(1)
        {
            0 => String::new(),
            count => format!(
                " The same holds at {}.",
                counted(count as u64, "other system")
            ),
        };
        let (preamble, verb) = self
            .why_nothing_is_dropped()
            .map_or((String::new(), "is"), |why| (why + " ", "would be"));
        let subject = self.subject();
        Some(match self.port {
            Some(_) => format!(
                "{preamble}{subject} is let through, since a phone works from it. The address {verb} {block}.{other_systems}"
            ),
            None => format!("{preamble}{subject} {verb} {block}.{other_systems}"),
        })
    }

    fn not_blocked_sentence(&self) -> String {
        let blocks = || {
            self.blocks
                .iter()
                .filter_map(|row| Some((row.scope.port()?, row)))
        };
        let ports: BTreeSet<u16> = blocks().map(|(port, _)| port).collect();
        let subject = self.subject();
        let longest = blocks().map(|(_, row)| row).max_by_key(|row| row.until);
        match (longest, self.attacks.first()) {
            (Some(row), _) => {
                let noun = if ports.len() == 1 { "port" } else { "ports" };
                let verb = if ports.len() == 1 { "is" } else { "are" };
                let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
                let ports = ports.join(", ");
                format!(
                    "{subject} is not blocked, but its {noun} {ports} {verb} {}.",
                    self.block_phrase(row)
                )
            }
            (None, Some(last))
                if self
                    .views
                    .protection
                    .networks()
                    .is_outgoing_attack(self.address, last.victim) =>
            {
                format!(
                    "{subject} is not blocked; its last attack was at {}: it {}, the last time on {}. {}",
                    moment(last.at),
                    describe_attack(last.rule, last.count),
                    last.victim,
                    what_an_outgoing_attack_shows(last.evidence)
                )
            }
            (None, Some(last)) if is_unblocked_guessing(last.rule, last.sanction) => format!(
                "{subject} is not blocked; its last attack was at {}: it {}. {}",
                moment(last.at),
                describe_attack(last.rule, last.count),
                why_guessing_is_not_blocked(last.evidence)
            ),
            (None, Some(last)) => format!(
                "{subject} is not blocked; its last attack was at {}: it {}.",
                moment(last.at),
                describe_attack(last.rule, last.count)
            ),
            (None, None) if self.notes_total == 0 => {
                format!(
                    "{subject} is not blocked: no block is in force, it is on no list, and no attack is known."
                )
            }
            (None, None) => {
                format!("{subject} is not blocked: no attack is known, only notes of sensors.")
            }
        }
    }
}

/// Describes what a source did to trigger a rule `count` times.
pub(crate) fn describe_attack(rule: Rule, count: u32) -> String {
    match rule {
        Rule::BadRegistrations => format!("tried {count} wrong passwords within a minute"),
        Rule::BlockedUserAgent => "sent the User-Agent of an attack tool".to_owned(),
        Rule::SlowGuessing => format!("tried {count} wrong passwords within an hour"),
        Rule::VerySlowGuessing => format!("tried {count} wrong passwords within a day"),
        Rule::Enumeration => format!("requested {count} different users within a minute"),
        Rule::Sweep => format!("sent the same requests to {count} addresses"),
        Rule::Decoy => "sent a packet to an unused address or user".to_owned(),
        Rule::ToolFingerprint => "sent messages in the format of an attack tool".to_owned(),
        Rule::PrefixWalk => format!("dialled one number with {count} different prefixes"),
        Rule::Malformed => format!("sent {count} unreadable messages"),
        Rule::RequestRate => {
            format!("sent {count} requests without credentials, more than allowed")
        }
        Rule::NotSip => format!(
            "sent other data than SIP to a SIP port, {}",
            times_phrase(count)
        ),
        Rule::Tftp => format!("requested {count} files over TFTP"),
        Rule::Dns => format!("requested {count} answers over DNS"),
        Rule::AccountUnderAttack => {
            "is one of many sources that guess the password of one account".to_owned()
        }
        Rule::Volume => format!("sent {count} registrations with credentials and got no answer"),
        Rule::TlsSessions => format!("opened {count} short TLS sessions"),
        Rule::DigestLeak => "challenged a phone to get its password hash".to_owned(),
        Rule::UriInjection => "sent SQL or shell code in an address".to_owned(),
        Rule::TollFraud => "called an international number as an unknown caller".to_owned(),
        Rule::DistributedGuessing => {
            format!("is one of {count} sources that guess passwords at one telephone system")
        }
        Rule::Flood => format!("is one of many sources that sent {count} requests within a minute"),
        Rule::Reflection => format!("sent {count} answers without a request"),
        Rule::AccountFraud => {
            format!("made {count} calls to countries that its account never called before")
        }
    }
}

const fn what_an_outgoing_attack_shows(evidence: Evidence) -> &'static str {
    match evidence {
        Evidence::Unproven => {
            "The packets may be forged, or the server may only have passed them on."
        }
        Evidence::Proven | Evidence::Corroborated => "The server has probably been broken into.",
    }
}

/// Explains why password guessing led to no block. The attack's event does not say whether its
/// source was exempt at that time, so the text names both possible reasons.
pub(crate) const fn why_guessing_is_not_blocked(evidence: Evidence) -> &'static str {
    match evidence {
        Evidence::Unproven => {
            "Nothing was blocked: the packets may be forged, and the address has working phones or is exempt."
        }
        Evidence::Proven | Evidence::Corroborated => {
            "Nothing was blocked: the address has working phones that a block would cut off, or is exempt."
        }
    }
}

pub(crate) fn times_phrase(count: u32) -> String {
    match count {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        count => format!("{count} times"),
    }
}

/// A note in parentheses, if there is one.
pub(crate) fn note_in_parentheses(note: &Text) -> String {
    if note.is_empty() {
        String::new()
    } else {
        format!(" ({})", quoted_text(note))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_rule_has_a_description() {
        for rule in Rule::ALL {
            let text = describe_attack(rule, 7);
            assert!(
                text.starts_with(|first: char| first.is_ascii_lowercase()),
                "{text}"
            );
            assert!(!text.contains(rule.name()), "{text}");
        }
    }

    #[test]
    fn untrusted_text_cannot_leave_its_quotes() {
        assert_eq!(
            quoted_text(&Text::new(b"a\" b\x1b[2J")),
            "\"a' b\\u001b[2J\""
        );
    }
}
