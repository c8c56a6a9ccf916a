//! Tells foreign and premium numbers from those at home, by the plans of libphonenumber.
//!
//! Emergency numbers are shorter than any number that is read here, or are dialled as numbers at
//! home. So they are never a [`Toll`], and no [`Prefix`] stops them.

mod prefixes;
#[cfg(test)]
mod tests;

use log_format::event::{Country, Toll};
use phonenumber::Metadata;
use phonenumber::metadata::{DATABASE, Descriptor};

pub use self::prefixes::Prefix;

/// A number has at least so many digits, beside its exit code.
pub const MIN_DIGITS: usize = 7;
/// A number without an exit code may be one of E.164 from so many digits.
const BARE_DIGITS: usize = 10;
/// The calling code of the North American plan, and the digits that follow it.
const NANP: (u16, usize) = (1, 10);
/// The codes whose countries have different rates.
const SPLIT_CODES: [u16; 2] = [1, 7];
/// The countries that one another call at domestic rates.
const NORTH_AMERICA: [&str; 3] = ["US", "CA", "PR"];
/// How a plus is written in a URI.
const PLUSES: [&str; 3] = ["+", "%2B", "%2b"];
/// The exit codes of a system whose home is not known.
const COMMON_EXITS: [&str; 2] = ["00", "011"];
/// So many digits after the calling code show a premium rate, or a country of [`SPLIT_CODES`].
const DECIDING_DIGITS: usize = 4;

/// How one telephone system dials, and where it may call.
#[derive(Clone)]
pub struct Plan {
    home: Option<&'static Metadata>,
    /// Its home, and the countries that count as that.
    free: Vec<&'static Metadata>,
}

/// A foreign or premium number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reading {
    /// Where it leads.
    pub toll: Toll,
    /// So many of its last digits do not matter for that.
    pub rest: usize,
}

impl Plan {
    /// A country without a numbering plan is left out.
    pub fn new(home: Option<Country>, always: &[Country]) -> Self {
        let home = home.and_then(plan_of);
        Self { home, free: always.iter().copied().filter_map(plan_of).chain(home).collect() }
    }

    /// `None` for an ordinary number at home, and for one that cannot be read.
    pub fn read(&self, dialled: &str) -> Option<Reading> {
        let (country, national) = self.split(dialled)?;
        let (code, is_premium) =
            (country.country_code(), has(country.descriptors().premium_rate(), national));
        let deciding = if is_premium || SPLIT_CODES.contains(&code) { DECIDING_DIGITS } else { 0 };
        (is_premium || !self.is_free(country)).then(|| Reading {
            toll: Toll { code, country: Country::read(country.id()), is_premium },
            rest: national.len().saturating_sub(deciding),
        })
    }

    /// The country of a number, and its national part.
    fn split<'a>(&self, dialled: &'a str) -> Option<(&'static Metadata, &'a str)> {
        if let Some(number) = PLUSES.iter().find_map(|plus| dialled.strip_prefix(plus)) {
            return international(number);
        }
        (MIN_DIGITS <= dialled.len() && is_digits(dialled)).then_some(())?;
        if let Some(exit) = self.exit_of(dialled) {
            return international(dialled.get(exit..)?);
        }
        let home = self.home?;
        let national = home.national_prefix().and_then(|prefix| dialled.strip_prefix(prefix));
        let own = national.unwrap_or(dialled);
        if home.country_code() == NANP.0 && own.len() == NANP.1 {
            return Some((country_with(NANP.0, own)?, own));
        }
        let is_national = home.national_prefix().is_none() || national.is_some();
        let is_at_home = is_national && (national.is_some() || is_assigned(home, own));
        // Many carriers want E.164 without its plus.
        let bare = || international(dialled).filter(|(country, own)| is_assigned(country, own));
        if is_at_home { Some((home, own)) } else { (BARE_DIGITS <= dialled.len()).then(bare)? }
    }

    /// The length of the exit code with which a number begins.
    fn exit_of(&self, dialled: &str) -> Option<usize> {
        let own = self
            .home
            .and_then(|home| home.international_prefix()?.find(dialled))
            .filter(|own| own.start() == 0);
        let takes_all = self.home.is_none_or(|home| home.country_code() == NANP.0);
        let common = || COMMON_EXITS.iter().find(|exit| takes_all && dialled.starts_with(**exit));
        own.map(|own| own.end()).or_else(|| Some(common()?.len()))
    }

    fn is_free(&self, country: &Metadata) -> bool {
        let (code, is_american) =
            (country.country_code(), |own: &Metadata| NORTH_AMERICA.contains(&own.id()));
        self.free.iter().filter(|own| own.country_code() == code).any(|own| {
            !SPLIT_CODES.contains(&code)
                || own.id() == country.id()
                || (is_american(own) && is_american(country))
        })
    }
}

/// The country of a system that shows this number as its own, if the number says that.
pub fn home_of(own_number: &str) -> Option<Country> {
    if own_number.len() < BARE_DIGITS {
        return None;
    }
    let (country, national) = Plan::new(Country::read("US"), &[]).split(own_number)?;
    Country::read(country.id()).filter(|_| is_assigned(country, national))
}

/// Whether telephone numbers of this country are known.
pub fn has_plan(country: Country) -> bool {
    plan_of(country).is_some()
}

fn plan_of(country: Country) -> Option<&'static Metadata> {
    DATABASE.by_id(country.to_string().as_str())
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The number need not be assigned: thieves favour ranges that no plan lists.
fn international(number: &str) -> Option<(&'static Metadata, &str)> {
    (MIN_DIGITS <= number.len() && is_digits(number) && !number.starts_with('0')).then_some(())?;
    (1..=3).find_map(|length| {
        let (code, national) = number.split_at_checked(length)?;
        Some((country_with(code.parse().ok()?, national)?, national))
    })
}

fn country_with(code: u16, national: &str) -> Option<&'static Metadata> {
    let all = DATABASE.by_code(&code)?;
    let claims = |own: &&&Metadata| {
        let found =
            own.leading_digits().filter(|_| SPLIT_CODES.contains(&code)).and_then(|own| own.find(national));
        found.is_some_and(|found| found.start() == 0)
    };
    all.iter().find(claims).or(all.iter().find(|own| own.is_main_country_for_code())).or(all.first()).copied()
}

fn has(kind: Option<&Descriptor>, national: &str) -> bool {
    kind.is_some_and(|kind| kind.is_match(national))
}

fn is_ordinary(country: &Metadata, national: &str) -> bool {
    let kinds = country.descriptors();
    [kinds.fixed_line(), kinds.mobile(), kinds.voip(), kinds.toll_free(), kinds.uan()]
        .iter()
        .any(|kind| has(*kind, national))
}

/// Canada's numbers are read as those of the United States.
fn is_assigned(country: &Metadata, national: &str) -> bool {
    let mut sharing = DATABASE.by_code(&country.country_code()).into_iter().flatten();
    sharing.any(|own| is_ordinary(own, national) || has(own.descriptors().premium_rate(), national))
}
