//! Distinguishes foreign and premium numbers from domestic ones, by the numbering plans of
//! libphonenumber.
//!
//! A [`Plan`] classifies dialled numbers for a host, and gives the same knowledge to a packet
//! filter as [`Prefix`]es. Both let any number pass that ends in an emergency number, since any
//! prefix may precede one.
//!
//! The *home* is the country of a telephone system. An *exit code* begins an international call,
//! such as 00 or 011. A *lead* is what stands before a number and is no known prefix, such as
//! `*67`. A *toll* is a destination that costs money.

mod pattern;
mod prefixes;
mod reading;
mod region;
mod spelling;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::LazyLock;

use log_format::event::{Country, Toll, TollStop};

pub use self::prefixes::Prefix;
use self::region::Region;
use self::spelling::{Number, Spelling, normalise_dialled};

/// The minimum length of a full number. A shorter one is an extension or a domestic service number.
pub const MIN_DIGITS: usize = 7;
/// The minimum number of digits, including the calling code, of a foreign number that no plan
/// lists.
const UNASSIGNED_DIGITS: usize = 9;
/// Countries whose ordinary numbers cost so little that no carrier shares revenue with a thief.
/// The list is model-labelled.
const CHEAP_COUNTRIES: &str = "AT AU BE BR CA CH CN CZ DE DK ES FI FR GB GR HK HU IE IL IN IS IT JP KR LU MX MY NL NO NZ PL PR PT RO SE SG SK TW US";

/// How one telephone system dials, and where it may call.
#[derive(Clone)]
pub struct Plan {
    home: Option<&'static Region>,
    /// The home country, and the countries that are treated like it.
    free_regions: Vec<&'static Region>,
    format: TrunkFormat,
    emergency: BTreeSet<&'static str>,
}

/// How a system writes numbers for its carriers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrunkFormat {
    /// The prefixes that may precede a number.
    pub prefixes: Vec<String>,
    /// Whether numbers may begin with a calling code that has no plus or exit code before it.
    pub is_e164: bool,
    /// Whether domestic calls have confirmed this format.
    pub is_confirmed: bool,
}

/// How one domestic number was written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrittenForm {
    pub prefix: String,
    /// Whether the number began with its calling code, without a plus or an exit code.
    pub is_e164: bool,
}

/// The classification of a dialled number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Classification {
    /// An ordinary or short domestic number, or a number of a country that is treated like the home
    /// country.
    AtHome,
    Costly(Costly),
    /// The number may be domestic or costly.
    Unreadable,
}

/// A foreign or premium number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Costly {
    /// The destination that the number belongs to.
    pub toll: Toll,
    /// How many of the number's last digits do not affect the destination.
    pub rest: usize,
    /// The characters before the number that are no known prefix, such as `*67`.
    pub lead: Option<String>,
    /// Whether the number cannot be domestic under any prefix.
    pub is_certain: bool,
    /// Whether no plan lists the number, and it would be domestic under some prefix.
    pub is_doubtful: bool,
    /// Whether the number ends in an emergency number.
    pub may_be_emergency: bool,
}

impl Plan {
    /// Creates a plan. Countries without a known numbering plan are ignored.
    pub fn new(home: Option<Country>, always: &[Country], format: TrunkFormat) -> Self {
        let home = home.and_then(Region::of);
        let free = always
            .iter()
            .copied()
            .filter_map(Region::of)
            .chain(home)
            .collect();
        Self {
            home,
            free_regions: free,
            format,
            emergency: region::emergency_numbers(home),
        }
    }

    /// The emergency numbers. A dialled number that ends in one of them may be an emergency call.
    pub fn emergency_numbers(&self) -> impl Iterator<Item = &'static str> {
        self.emergency.iter().copied()
    }
}

/// Infers the home country of a system that shows `own_number` as its caller id in a call to
/// `dialled`. This needs a plus: either before `own_number`, or before a dialled number with the
/// same calling code.
pub fn home_of(own_number: &str, dialled: &str) -> Option<Country> {
    let assigned = |digits: &str| {
        Number::parse_with_calling_code(digits, Spelling::E164).filter(Number::is_assigned)
    };
    let own_number = normalise_dialled(own_number);
    if let Some(digits) = own_number.strip_prefix('+') {
        return assigned(digits)?.region.country;
    }
    let country = assigned(&own_number)?.region.country;
    let called = normalise_dialled(dialled)
        .strip_prefix('+')
        .and_then(assigned)?;
    if called.region.country == country {
        country
    } else {
        None
    }
}

/// Whether `country` can be the home country of a system with this caller id.
pub fn may_be_at_home(own_number: &str, country: Country) -> bool {
    let plan = Plan::new(Some(country), &[], TrunkFormat::default());
    let (reading, written) = plan.classify_with_form(own_number);
    reading == Classification::AtHome && written.is_some_and(|written| written.prefix.is_empty())
}

/// Whether this country's numbering plan is known.
pub fn has_plan(country: Country) -> bool {
    Region::of(country).is_some()
}

/// Whether calls to this destination are too cheap for toll fraud.
pub fn is_cheap(toll: Toll) -> bool {
    static COUNTRIES: LazyLock<BTreeSet<Country>> = LazyLock::new(|| {
        CHEAP_COUNTRIES
            .split(' ')
            .filter_map(Country::read)
            .collect()
    });
    !toll.is_premium
        && toll
            .country
            .is_some_and(|country| COUNTRIES.contains(&country))
}

/// The destinations that a server may not call.
#[derive(Debug, Clone, Copy)]
pub struct ClosedDestinations<'a> {
    /// Whether all foreign and premium destinations are closed.
    pub is_home_only: bool,
    /// The destinations that a burst of calls has closed.
    pub stop: Option<&'a TollStop>,
}

impl ClosedDestinations<'_> {
    /// Whether calls to this destination are blocked.
    pub fn is_closed(self, toll: Toll) -> bool {
        let is_unusual =
            |spared: &Vec<Toll>| !is_cheap(toll) && spared.binary_search(&toll).is_err();
        let stops = |stop: &TollStop| {
            stop.burst.contains(&toll) || stop.spared.as_ref().is_some_and(is_unusual)
        };
        self.is_home_only || self.stop.is_some_and(stops)
    }

    /// Whether any destination is closed.
    pub const fn has_any(self) -> bool {
        self.is_home_only || self.stop.is_some()
    }
}
