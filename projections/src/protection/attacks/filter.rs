//! Filters attacks: the search box of the attack log, besides a kind and a time.
//!
//! ```text
//!  45.143.9.0/24 scanner            both: an address, and part of what was said
//!  country:PL -type:OPTIONS         a field has a value; a minus excludes what fits
//!  customer:"City Bank"             attacks on the telephone systems of a customer
//!  agent:"Elite PBX" "type:x"       quotes keep blanks, and take colons as they are
//! ```

use std::net::IpAddr;

use log_format::event::{AttackKind, Country, Rule, Text};
use log_format::ids::{HostId, LogIndex};
use log_format::time::Timestamp;
use thiserror::Error;

use super::{ATTACKS_KEPT_FOR, AttackRow};
use crate::common::TextFilter;
use crate::inventory::{Endpoint, Endpoints};
use crate::protection::owners::Systems;
use crate::protection::views::endpoints::{AddressRanges, ranges_of};

/// The maximum number of terms of a search, since each may cost a pass over the log.
pub const MAX_TERMS: usize = 16;

/// The search value that matches a missing field: an unknown country, or a system without name or
/// customer.
const MISSING_VALUE: &str = "none";

/// The names that a search may contain.
#[derive(Debug, Clone, Default)]
pub struct KnownNames {
    pub hosts: Vec<(HostId, String)>,
    /// The telephone systems.
    pub endpoints: Endpoints,
}

/// An invalid term of a search.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{term}: {advice}")]
pub struct FilterError {
    pub term: String,
    /// What to type instead.
    pub advice: String,
}

/// A filter for attacks. All its conditions must match.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttackFilter {
    pub(super) terms: Vec<Term>,
    pub(super) range: Range,
}

/// A range of the log, by time and entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Range {
    /// The inclusive start.
    pub(super) since: Timestamp,
    /// The exclusive end; `None` if there is none.
    pub(super) until: Option<Timestamp>,
    /// The last entry.
    pub(super) last: LogIndex,
}

/// A condition, or its negation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Term {
    pub(super) condition: Condition,
    pub(super) is_excluded: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Condition {
    /// Matches the source, victim, user agent or account, or one of these hosts by its name.
    Anywhere(TextFilter, Vec<HostId>),
    Source(TextFilter),
    Victim(TextFilter),
    Agent(TextFilter),
    Account(TextFilter),
    Kind(AttackKind),
    Rule(Rule),
    Country(Option<Country>),
    Host(Vec<HostId>),
    /// The victim was one of these systems when it was attacked.
    Owned(Systems),
    /// The victim is in these ranges, or outside of them.
    System {
        ranges: AddressRanges,
        is_within: bool,
    },
}

impl Default for AttackFilter {
    /// Matches every stored attack.
    fn default() -> Self {
        let range = Range {
            since: Timestamp::ZERO,
            until: None,
            last: LogIndex::new(u64::MAX),
        };
        Self {
            terms: Vec::new(),
            range,
        }
    }
}

impl AttackFilter {
    /// Matches every attack that is still kept at `now`.
    pub fn kept_at(now: Timestamp) -> Self {
        let oldest = now.before(ATTACKS_KEPT_FOR);
        // Attacks are kept for less than `ATTACKS_KEPT_FOR`, a limit that cannot apply close to the
        // epoch.
        let is_near_epoch = now < Timestamp::ZERO.after(ATTACKS_KEPT_FOR);
        let since = if is_near_epoch {
            oldest
        } else {
            Timestamp::from_nanos(oldest.nanos().saturating_add(1))
        };
        Self::default().within(Some(since), None)
    }

    /// Only attacks that were accepted within `[since, until)`.
    #[must_use]
    pub fn within(mut self, since: Option<Timestamp>, until: Option<Timestamp>) -> Self {
        self.range.since = self.range.since.max(since.unwrap_or_default());
        self.range.until = self.range.until.into_iter().chain(until).min();
        self
    }

    /// Only entries up to this one, so that pages stay stable while attacks are added.
    #[must_use]
    pub fn as_of(mut self, last: LogIndex) -> Self {
        self.range.last = self.range.last.min(last);
        self
    }

    /// Only this kind.
    #[must_use]
    pub fn of_kind(self, kind: AttackKind) -> Self {
        self.and(Condition::Kind(kind))
    }

    /// Only attacks from this address.
    #[must_use]
    pub fn with_source(self, address: IpAddr) -> Self {
        self.and(Condition::Source(TextFilter::address(address)))
    }

    /// Only attacks on these systems, from the time at which their customer got them.
    #[must_use]
    pub fn on_systems(self, systems: Systems) -> Self {
        self.and(Condition::Owned(systems))
    }

    /// Only attacks that match the text of a search box. Names become addresses here, once for the
    /// whole log.
    pub fn matching(mut self, text: &str, names: &KnownNames) -> Result<Self, FilterError> {
        for Word {
            text,
            colon,
            is_excluded,
        } in split_words(text)
        {
            let condition = condition(&text, colon, names).map_err(|advice| FilterError {
                term: text.chars().take(MAX_QUOTED_CHARS).collect(),
                advice,
            })?;
            self.terms.extend(condition.map(|condition| Term {
                condition,
                is_excluded,
            }));
            if self.terms.len() > MAX_TERMS {
                let advice = format!("search for {MAX_TERMS} things at most");
                return Err(FilterError {
                    term: text.chars().take(MAX_QUOTED_CHARS).collect(),
                    advice,
                });
            }
        }
        Ok(self)
    }

    fn and(mut self, condition: Condition) -> Self {
        self.terms.push(Term {
            condition,
            is_excluded: false,
        });
        self
    }

    /// Whether an attack matches.
    pub(super) fn fits(&self, row: &AttackRow) -> bool {
        self.range.contains(row.id.index, row.at)
            && self
                .terms
                .iter()
                .all(|term| term.condition.fits(row) != term.is_excluded)
    }
}

impl Range {
    pub(super) fn contains(&self, index: LogIndex, at: Timestamp) -> bool {
        index <= self.last && self.since <= at && self.until.is_none_or(|until| at < until)
    }
}

impl Condition {
    /// The text to search for.
    pub(super) fn text(&self) -> Option<&TextFilter> {
        match self {
            Self::Anywhere(text, _) | Self::Agent(text) | Self::Account(text) => Some(text),
            Self::Source(_) | Self::Victim(_) | Self::Owned(_) => None,
            Self::Kind(_)
            | Self::Rule(_)
            | Self::Country(_)
            | Self::Host(_)
            | Self::System { .. } => None,
        }
    }

    fn fits(&self, row: &AttackRow) -> bool {
        match self {
            Self::Anywhere(text, hosts) => {
                hosts.contains(&row.host)
                    || text.matches_address(row.source)
                    || text.matches_address(row.victim)
                    || text.matches_text(&row.user_agent)
                    || text.matches_text(&row.account)
            }
            Self::Source(text) => text.matches_address(row.source),
            Self::Victim(text) => text.matches_address(row.victim),
            Self::Agent(text) => text.matches_text(&row.user_agent),
            Self::Account(text) => text.matches_text(&row.account),
            Self::Kind(kind) => *kind == row.attack,
            Self::Rule(rule) => *rule == row.rule,
            Self::Country(country) => *country == row.country,
            Self::Host(hosts) => hosts.contains(&row.host),
            Self::Owned(systems) => systems.owned_at(row.victim, row.at),
            Self::System { ranges, is_within } => ranges.contains(row.victim) == *is_within,
        }
    }
}

/// Characters of a term that an error quotes.
const MAX_QUOTED_CHARS: usize = 64;

/// A word of the search text, without its quotes.
#[derive(Debug, Default, PartialEq, Eq)]
struct Word {
    text: String,
    /// The position of the word's first colon outside of quotes.
    colon: Option<usize>,
    is_excluded: bool,
}

/// Splits a text at blanks outside of quotes. The last quotes may be open while the user types.
fn split_words(text: &str) -> Vec<Word> {
    let mut words = Vec::new();
    let mut word = Word::default();
    let mut is_quoted = false;
    let mut was_quoted = false;
    for character in text.chars() {
        match character {
            '"' => {
                is_quoted = !is_quoted;
                was_quoted = true;
                continue;
            }
            '-' if word.text.is_empty() && !was_quoted && !word.is_excluded => {
                word.is_excluded = true;
                continue;
            }
            blank if blank.is_whitespace() && !is_quoted => {
                words.push(std::mem::take(&mut word));
                was_quoted = false;
                continue;
            }
            ':' if !is_quoted && !was_quoted && word.colon.is_none() => {
                word.colon = Some(word.text.len())
            }
            _ => {}
        }
        word.text.push(character);
    }
    words.push(word);
    words.retain(|word| !word.text.trim().is_empty());
    words
}

/// The condition for a word, or a hint if the word is invalid. A field without a value gives no
/// condition yet.
fn condition(
    word: &str,
    colon: Option<usize>,
    KnownNames { hosts, endpoints }: &KnownNames,
) -> Result<Option<Condition>, String> {
    let field =
        colon.and_then(|colon| Some((word.get(..colon)?, word.get(colon.saturating_add(1)..)?)));
    let field = if is_address_like(word) { None } else { field };
    let Some((field, value)) = field else {
        let matching_hosts = |text: &TextFilter| hosts_with(hosts, |name| text.matches_name(name));
        return Ok(TextFilter::new(word)
            .map(|text| Condition::Anywhere(text.clone(), matching_hosts(&text))));
    };
    let Some(text) = TextFilter::new(value) else {
        return Ok(None);
    };
    let value = value.trim();
    let condition = match field.to_ascii_lowercase().as_str() {
        "from" => Condition::Source(parse_address(text, value)?),
        "to" => Condition::Victim(parse_address(text, value)?),
        "agent" | "ua" => Condition::Agent(text),
        "account" => Condition::Account(text),
        "type" => Condition::Kind(parse_kind(value)?),
        "rule" => Condition::Rule(parse_rule(value)?),
        "country" => Condition::Country(parse_country(value)?),
        "host" => Condition::Host(parse_host(value, hosts)?),
        "endpoint" => system_condition(&text, value, endpoints, |endpoint| &endpoint.name),
        "customer" => {
            system_condition(&text, value, endpoints, |endpoint| &endpoint.customer_label)
        }
        _ => {
            return Err("no field is called that; choose from, to, agent, account, type, rule, country, host, endpoint \
                        or customer, or put the text in quotes"
                .to_owned());
        }
    };
    Ok(Some(condition))
}

/// Whether a word's colons may belong to an IPv6 address rather than to a field.
fn is_address_like(word: &str) -> bool {
    word.bytes()
        .all(|byte| byte.is_ascii_hexdigit() || matches!(byte, b'.' | b':' | b'/'))
}

fn parse_address(text: TextFilter, value: &str) -> Result<TextFilter, String> {
    let advice = || "give an address, its beginning, or a network such as 192.0.2.0/24".to_owned();
    is_address_like(value).then_some(text).ok_or_else(advice)
}

fn parse_kind(value: &str) -> Result<AttackKind, String> {
    AttackKind::from_name(&value.to_ascii_uppercase()).ok_or_else(|| {
        format!(
            "choose one of {}",
            AttackKind::ALL.map(AttackKind::name).join(", ")
        )
    })
}

fn parse_rule(value: &str) -> Result<Rule, String> {
    Rule::from_name(&value.to_ascii_lowercase())
        .ok_or_else(|| format!("choose one of {}", Rule::ALL.map(Rule::name).join(", ")))
}

fn parse_country(value: &str) -> Result<Option<Country>, String> {
    if value.eq_ignore_ascii_case(MISSING_VALUE) {
        return Ok(None);
    }
    let country = Country::read(&value.to_ascii_uppercase());
    country
        .map(Some)
        .ok_or_else(|| format!("give a country's two letters, such as PL, or {MISSING_VALUE}"))
}

/// A host by its name or its number.
fn parse_host(value: &str, hosts: &[(HostId, String)]) -> Result<Vec<HostId>, String> {
    let mut matching_hosts = hosts_with(hosts, |name| name.eq_ignore_ascii_case(value));
    if matching_hosts.is_empty() {
        matching_hosts = value.parse().map(HostId::new).into_iter().collect();
    }
    if matching_hosts.is_empty() {
        let names: Vec<&str> = hosts.iter().map(|(_, name)| name.as_str()).collect();
        return Err(format!(
            "no host has that name; choose one of {}",
            names.join(", ")
        ));
    }
    Ok(matching_hosts)
}

/// The telephone systems with exactly this name or customer. If there are none, those whose name or
/// customer contains the text.
fn system_condition(
    text: &TextFilter,
    value: &str,
    endpoints: &Endpoints,
    field: fn(&Endpoint) -> &Text,
) -> Condition {
    if value.eq_ignore_ascii_case(MISSING_VALUE) {
        let ranges = ranges_of(endpoints, |endpoint| !field(endpoint).is_empty());
        return Condition::System {
            ranges,
            is_within: false,
        };
    }
    // A search text has lost its quotes.
    let wanted = value.to_lowercase();
    let matches_exactly = |endpoint: &Endpoint| {
        let shown = TextFilter::searchable_form(field(endpoint).as_bytes());
        shown
            .chars()
            .filter(|character| *character != '"')
            .eq(wanted.chars())
    };
    let mut ranges = ranges_of(endpoints, matches_exactly);
    if ranges.is_empty() {
        ranges = ranges_of(endpoints, |endpoint| text.matches_text(field(endpoint)));
    }
    Condition::System {
        ranges,
        is_within: true,
    }
}

fn hosts_with(hosts: &[(HostId, String)], name_matches: impl Fn(&str) -> bool) -> Vec<HostId> {
    hosts
        .iter()
        .filter(|(_, name)| name_matches(name))
        .map(|(host, _)| *host)
        .collect()
}

#[cfg(test)]
mod tests {
    use log_format::event::{Actor, EndpointNamed, SettingsEvent};

    use super::*;
    use crate::protection::attacks::tests::row;

    fn names() -> KnownNames {
        let mut names = KnownNames {
            hosts: vec![
                (HostId::new(1), "pbx-a".to_owned()),
                (HostId::new(2), "pbx-b".to_owned()),
            ],
            endpoints: Endpoints::default(),
        };
        for (network, name, customer) in [
            ("10.1.35.18/32", "Inn \"Crown\"", "City Bank"),
            ("10.1.35.0/24", "Rack 35", "City"),
            ("10.1.36.0/24", "Rack 36", ""),
        ] {
            let name = Text::new(name.as_bytes());
            let customer = Text::new(customer.as_bytes());
            let network = network.parse().unwrap();
            let by = Actor::System;
            let named = SettingsEvent::EndpointNamed(EndpointNamed {
                network,
                name,
                customer,
                by,
            });
            names
                .endpoints
                .evolve(&named, LogIndex::new(1), Timestamp::ZERO);
        }
        names
    }

    #[test]
    fn a_search_finds_what_it_says() {
        // Attack 7: 192.0.2.7 at 10.1.35.18, OPTIONS, "Elite PBX 7", 1007@pbx, PL, seen by host 2.
        let row = AttackRow {
            host: HostId::new(2),
            ..row(7)
        };
        let now = row.at;
        for (text, expected) in [
            ("", true),
            ("elite", true),
            ("elite 10.1.35", true),
            ("elite sipsak", false),
            ("\"elite pbx\"", true),
            ("\"pbx elite\"", false),
            ("192.0.2.0/24 -sipsak", true),
            ("-192.0.2.0/24", false),
            ("1007@", true),
            ("pbx-b", true),
            ("pbx-a", false),
            ("from:192.0.2.", true),
            ("from:10.1.35.18", false),
            ("to:10.1.35.18", true),
            ("agent:\"Elite PBX\"", true),
            ("ua:1007", false),
            ("account:1007", true),
            ("type:options country:pl", true),
            ("-type:OPTIONS", false),
            ("rule:sweep", false),
            ("host:PBX-B host:2", true),
            ("country:none", false),
            ("country:", true),
            ("2001:db8::", false),
            ("\"type:options\"", false),
            ("agent:\"elite", true),
            ("customer:\"city bank\"", true),
            ("customer:city", false),
            ("customer:bank", true),
            ("customer:none", false),
            ("endpoint:\"Inn \"Crown\"\"", true),
            ("endpoint:rack", false),
            ("-endpoint:\"Rack 35\"", true),
            ("endpoint:nobody", false),
        ] {
            let filter = AttackFilter::kept_at(now).matching(text, &names()).unwrap();
            assert_eq!(filter.fits(&row), expected, "{text}");
        }
    }

    #[test]
    fn an_error_names_the_term_and_what_is_possible() {
        let many = "x ".repeat(MAX_TERMS + 1);
        for (text, expected) in [
            (
                "a type:PING",
                "type:PING: choose one of REGISTER, OPTIONS, INVITE, TFTP, DNS, OTHER",
            ),
            (
                "city:Gdansk",
                "city:Gdansk: no field is called that; choose from, to, agent",
            ),
            (
                "country:Poland",
                "country:Poland: give a country's two letters, such as PL, or none",
            ),
            (
                "host:pbx",
                "host:pbx: no host has that name; choose one of pbx-a, pbx-b",
            ),
            (
                "from:here",
                "from:here: give an address, its beginning, or a network",
            ),
            (many.as_str(), "x: search for 16 things at most"),
        ] {
            let error = AttackFilter::kept_at(Timestamp::ZERO)
                .matching(text, &names())
                .unwrap_err();
            assert!(error.to_string().starts_with(expected), "{error}");
        }
    }

    #[test]
    fn a_range_has_its_beginning_and_not_its_end() {
        let row = row(7);
        let at = row.at;
        let later = Timestamp::from_nanos(at.nanos() + 1);
        let filter = AttackFilter::kept_at(at);
        assert!(filter.clone().within(Some(at), Some(later)).fits(&row));
        assert!(!filter.clone().within(None, Some(at)).fits(&row));
        assert!(!filter.clone().within(Some(later), None).fits(&row));
        assert!(filter.clone().as_of(row.id.index).fits(&row));
        assert!(!filter.as_of(LogIndex::new(6)).fits(&row));
        let end = at.after(ATTACKS_KEPT_FOR);
        assert!(!AttackFilter::kept_at(end).fits(&row));
        assert!(AttackFilter::kept_at(Timestamp::from_nanos(end.nanos() - 1)).fits(&row));
    }
}
