//! Turns a plan into a list of prefixes, for a packet filter that can only compare the first bytes
//! of a number. The list blocks no valid domestic number, and misses some costly ones that
//! [`Plan::read`] finds.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::region::{MAX_EXIT_CODE_LENGTH, NANP, Region, SPLIT_CODES};
use crate::spelling::COMMON_EXIT;
use crate::{ClosedDestinations, MIN_DIGITS, Plan, UNASSIGNED_DIGITS};

/// How a plus is written in a URI.
const PLUSES: [&str; 3] = ["+", "%2B", "%2b"];
/// The maximum number of exit codes. Some countries have one for each of a hundred carriers.
const MAX_EXITS: usize = 12;
/// Once the list is longer than this, it gets no prefixes for further leads (such as `*67`).
const MAX_PREFIXES: usize = 2_048;
/// The length of a North American number.
const NANP_DIGITS: usize = 10;

/// The beginning of a dialled number. In a list, the first prefix that matches decides.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prefix {
    pub text: String,
    /// The prefix matches only if at least this many digits follow it.
    pub digits: usize,
    /// Whether a number with this prefix is blocked.
    pub is_toll: bool,
}

/// The first digits of international numbers, each with whether such numbers are blocked.
type Verdicts = BTreeMap<String, bool>;

impl Plan {
    /// The prefixes for the filter; empty without a home. A number that matches none of them
    /// passes.
    pub fn prefixes(&self, closed: ClosedDestinations<'_>) -> Vec<Prefix> {
        let Some(home) = self.home else {
            return Vec::new();
        };
        let unprefixed = self.prefixes_without_lead(home, closed);
        let trunk_prefixes = Vec::from_iter(
            self.format
                .prefixes
                .iter()
                .flat_map(|prefix| as_in_uri(prefix)),
        );
        let burst_leads = closed
            .stop
            .into_iter()
            .flat_map(|stop| &stop.leads)
            .flat_map(|lead| as_in_uri(lead));
        let mut prefixes = Vec::from_iter(trunk_prefixes.iter().map(|text| Prefix {
            text: text.clone(),
            digits: 0,
            is_toll: false,
        }));
        for lead in trunk_prefixes
            .iter()
            .cloned()
            .chain([String::new()])
            .chain(burst_leads)
        {
            if prefixes.len() > MAX_PREFIXES {
                break;
            }
            let has_longer_trunk_prefix = |text: &str| {
                trunk_prefixes
                    .iter()
                    .any(|other| lead.len() < other.len() && text.starts_with(other))
            };
            let with_lead = unprefixed.iter().map(|prefix| Prefix {
                text: format!("{lead}{}", prefix.text),
                ..*prefix
            });
            prefixes.extend(with_lead.filter(|prefix| {
                !prefix.is_toll
                    || !(has_longer_trunk_prefix(&prefix.text)
                        || self.may_begin_domestic(home, &prefix.text))
            }));
        }
        prefixes.sort_by_key(|prefix| (Reverse(prefix.text.len()), prefix.is_toll));
        prefixes
    }

    fn prefixes_without_lead(&self, home: &Region, closed: ClosedDestinations<'_>) -> Vec<Prefix> {
        let code = home.code().to_string();
        let exits = self.exit_codes(home);
        let mut prefixes = Vec::new();
        for (start, is_toll) in self.verdicts(home, closed) {
            let mut add = |text: String, digits: usize| {
                prefixes.push(Prefix {
                    text,
                    digits: if is_toll { digits } else { 0 },
                    is_toll,
                });
            };
            for exit in &exits {
                let text = format!("{exit}{start}");
                if !(is_toll && has_other_exit(home, exit, &text)) {
                    let digits = UNASSIGNED_DIGITS + usize::from(exit.is_empty());
                    add(text, digits.saturating_sub(start.len()));
                }
            }
            if !is_toll {
                continue;
            }
            let Some(national) = start.strip_prefix(&code) else {
                continue;
            };
            let digits = if home.code() == NANP {
                NANP_DIGITS
            } else {
                MIN_DIGITS.max(home.usual_length())
            };
            let digits = digits.saturating_sub(national.len());
            add(
                format!(
                    "{}{national}",
                    home.data.national_prefix().unwrap_or_default()
                ),
                digits,
            );
            if home.code() == NANP {
                add(national.to_owned(), digits);
            }
        }
        prefixes.retain(|prefix| !prefix.is_toll || !self.may_begin_domestic(home, &prefix.text));
        prefixes
    }

    fn verdicts(&self, home: &Region, closed: ClosedDestinations<'_>) -> Verdicts {
        let is_closed = |code: u16, national: &str| {
            Region::of_number(code, national).is_some_and(|region| {
                let spared = if closed.is_home_only {
                    None
                } else {
                    closed.stop.and_then(|stop| stop.spared.as_ref())
                };
                let is_premium_usual =
                    spared.is_some_and(|spared| spared.contains(&region.toll(true)));
                let is_domestic = code == home.code() && self.may_begin_national(national);
                closed.is_closed(region.toll(false))
                    && !(self.is_free(region) || is_premium_usual || is_domestic)
            })
        };
        let mut verdicts = Verdicts::new();
        for first in '1'..='9' {
            let codes = Region::codes().filter(|code| code.to_string().starts_with(first));
            let starts = codes.flat_map(|code| {
                area_prefixes(code)
                    .into_iter()
                    .map(move |area| (code, area))
            });
            let by_area = Verdicts::from_iter(
                starts.map(|(code, area)| (format!("{code}{area}"), is_closed(code, &area))),
            );
            let majority_verdict =
                by_area.len() < 2 * by_area.values().filter(|is_toll| **is_toll).count();
            verdicts.extend(
                by_area
                    .into_iter()
                    .filter(|(_, is_toll)| *is_toll != majority_verdict),
            );
            verdicts.insert(first.to_string(), majority_verdict);
        }
        // The home's calling code must also outrank the prefixes of another exit code that it
        // begins.
        verdicts.entry(home.code().to_string()).or_insert(false);
        if closed.is_closed(home.toll(true)) {
            let starts = (100..1_000).map(|start: u16| start.to_string());
            let premium = starts
                .filter(|start| home.premium().can_begin(start) && !self.may_begin_national(start));
            verdicts.extend(premium.map(|start| (format!("{}{start}", home.code()), true)));
        }
        verdicts
    }

    /// The exit codes to match: 00, the shortest ones of the home country, a plus, and the empty
    /// one if the trunk uses E.164.
    fn exit_codes(&self, home: &Region) -> Vec<String> {
        let mut exits = vec![COMMON_EXIT.to_owned()];
        let mut starts = vec![String::new()];
        for _ in 0..MAX_EXIT_CODE_LENGTH {
            let longer = starts
                .iter()
                .flat_map(|start| ('0'..='9').map(move |digit| format!("{start}{digit}")));
            starts = longer
                .filter(|start| home.exits().can_begin(start))
                .collect();
            exits.extend(
                starts
                    .iter()
                    .filter(|exit| home.exits().matches(exit) && *exit != COMMON_EXIT)
                    .cloned(),
            );
        }
        exits.truncate(MAX_EXITS);
        exits.extend(PLUSES.map(str::to_owned));
        if self.format.is_e164 {
            exits.push(String::new());
        }
        exits
    }

    fn may_begin_national(&self, digits: &str) -> bool {
        self.home_regions()
            .any(|region| region.ordinary().can_begin(digits))
    }

    /// Whether a valid domestic number may begin with this text, without an exit code.
    fn may_begin_domestic(&self, home: &Region, text: &str) -> bool {
        let code = home.code().to_string();
        let bare = self.takes_bare_numbers().then_some("");
        let mut starts = bare
            .into_iter()
            .chain(home.data.national_prefix())
            .chain([code.as_str()]);
        starts.any(|start| {
            text.strip_prefix(start)
                .is_some_and(|national| self.may_begin_national(national))
        })
    }
}

/// The first digits that tell the countries of a calling code apart.
fn area_prefixes(code: u16) -> Vec<String> {
    let range = match code {
        NANP => 200..1_000,
        _ if SPLIT_CODES.contains(&code) => 0..10,
        _ => return vec![String::new()],
    };
    range.map(|area: u16| area.to_string()).collect()
}

/// Whether a text that begins with this exit code may also be a call to the home country through
/// another exit code.
fn has_other_exit(home: &Region, exit: &str, text: &str) -> bool {
    let begins_longer = !exit.is_empty()
        && text
            .get(..=exit.len())
            .is_some_and(|start| home.exits().can_begin(start));
    let calls_home = |length: usize| {
        text.split_at_checked(length).is_some_and(|(other, rest)| {
            (other == COMMON_EXIT || home.exits().matches(other))
                && rest.starts_with(&home.code().to_string())
        })
    };
    let is_exit = exit.is_empty() && home.exits().can_begin(text);
    begins_longer
        || is_exit
        || (1..=MAX_EXIT_CODE_LENGTH)
            .filter(|length| *length != exit.len())
            .any(calls_home)
}

/// Returns a prefix both as it is dialled and percent-encoded as in a URI.
fn as_in_uri(prefix: &str) -> Vec<String> {
    let mut spellings = vec![
        prefix.to_owned(),
        prefix.replace('#', "%23").replace('+', "%2B"),
    ];
    spellings.dedup();
    spellings
}
