//! A plan as a list of prefixes, for a filter that can only compare the first bytes of a number.
//! It stops no assigned number that [`Plan::read`] lets pass, and misses some that this finds.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use phonenumber::Metadata;

use crate::{COMMON_EXITS, MIN_DIGITS, NANP, PLUSES, Plan, country_with, has, is_ordinary};

/// The longest exit code that is looked for.
const EXIT_DIGITS: u32 = 4;
/// Digits that follow a prefix to make a number of it.
const FILLING: &str = "2345678923456789";
/// The longest national number.
const MAX_DIGITS: usize = 14;

/// The beginning of a dialled number. In a list, the first one that fits decides.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prefix {
    /// Its characters.
    pub text: String,
    /// It fits only if at least so many digits follow it.
    pub digits: usize,
    /// Whether such a number is stopped.
    pub is_toll: bool,
}

impl Plan {
    /// Empty without a home. A number that none of them fits passes.
    pub fn prefixes(&self) -> Vec<Prefix> {
        let Some(home) = self.home else { return Vec::new() };
        let (code, exits, mut all) = (home.country_code().to_string(), self.exits(), Vec::new());
        for (prefix, is_toll) in self.after_exit(home) {
            let mut add = |text: String, digits: usize| all.push(Prefix { text, digits, is_toll });
            for exit in &exits {
                add(format!("{exit}{prefix}"), MIN_DIGITS.saturating_sub(prefix.len()));
            }
            let Some(national) = prefix.strip_prefix(&code) else { continue };
            if home.country_code() == NANP.0 {
                add(prefix.clone(), NANP.1 - national.len());
                add(national.to_owned(), NANP.1 - national.len());
            } else if is_toll {
                let text = format!("{}{national}", home.national_prefix().unwrap_or_default());
                add(text, MIN_DIGITS.saturating_sub(national.len()));
            }
        }
        all.sort_by_key(|prefix| Reverse(prefix.text.len()));
        all
    }

    /// The prefixes of international numbers, each with whether it is stopped.
    fn after_exit(&self, home: &Metadata) -> BTreeMap<String, bool> {
        let mut all = BTreeMap::from_iter((1..=9).map(|first| (first.to_string(), true)));
        all.extend(self.free.iter().map(|own| (own.country_code().to_string(), false)));
        if self.free.iter().any(|own| own.country_code() == NANP.0) {
            let is_toll = |area: u16| {
                country_with(NANP.0, &format!("{area}2345678")).is_some_and(|own| !self.is_free(own))
            };
            let of_most = is_toll(212);
            all.insert(NANP.0.to_string(), of_most);
            all.extend(
                (200..1_000)
                    .filter(|area| is_toll(*area) != of_most)
                    .map(|area| (format!("1{area}"), !of_most)),
            );
        }
        all.extend(premium_prefixes(home).map(|prefix| (format!("{}{prefix}", home.country_code()), true)));
        all
    }

    fn exits(&self) -> Vec<String> {
        let pattern =
            self.home.and_then(|home| Some(home.international_prefix()?.as_str())).unwrap_or_default();
        let mut all = Vec::from_iter(COMMON_EXITS.into_iter().chain([pattern]).map(str::to_owned));
        if !crate::is_digits(pattern) {
            let of_length = |length| {
                (0..10_u32.pow(length)).map(move |own| format!("{own:0length$}", length = length as usize))
            };
            all.extend((2..=EXIT_DIGITS).flat_map(of_length).filter(|own| own.starts_with(['0', '1', '8'])));
        }
        // One that begins a longer one would take the rest of that for a calling code.
        let is_whole = |exit: &String| {
            (1..=9).all(|next| self.exit_of(&format!("{exit}{next}{FILLING}")) == Some(exit.len()))
        };
        all.retain(is_whole);
        all.sort();
        all.dedup();
        all.extend(PLUSES.map(str::to_owned));
        all
    }
}

/// The first three digits of premium numbers, as far as no ordinary number has them.
fn premium_prefixes(country: &Metadata) -> impl Iterator<Item = String> {
    let numbers = |prefix: String| {
        let fill = move |length| Some(format!("{prefix}{FILLING}").get(..length)?.to_owned());
        (MIN_DIGITS..=MAX_DIGITS).filter_map(fill)
    };
    let kinds = country.descriptors();
    let is_other = move |own: &str| {
        is_ordinary(country, own)
            || [kinds.shared_cost(), kinds.personal_number()].iter().any(|kind| has(*kind, own))
    };
    (100..1_000).map(|prefix: u16| prefix.to_string()).filter(move |prefix| {
        let all = || (0..=9).flat_map(|next| numbers(format!("{prefix}{next}")));
        all().any(|own| has(kinds.premium_rate(), &own)) && !all().any(|own| is_other(&own))
    })
}
