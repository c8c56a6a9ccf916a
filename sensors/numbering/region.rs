//! The data of libphonenumber about each country, and about networks without a country, such as
//! satellites.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{LazyLock, OnceLock};

use log_format::event::{Country, Toll};
use phonenumber::Metadata;
use phonenumber::metadata::{DATABASE, Descriptor, Format};

use crate::pattern::Pattern;

/// The calling code of the North American plan.
pub(crate) const NANP: u16 = 1;
/// The calling codes that are shared by countries with different rates.
pub(crate) const SPLIT_CODES: [u16; 2] = [NANP, 7];
/// The maximum length of an exit code, including a carrier selection code.
pub(crate) const MAX_EXIT_CODE_LENGTH: usize = 8;
/// A line for each region: its code, and its emergency numbers.
const EMERGENCY_NUMBERS: &str = include_str!("emergency.txt");
/// A three-digit emergency number that this many regions have is never blocked in any region.
const MIN_WIDESPREAD_REGIONS: usize = 10;

/// The regions of each calling code, its main one first.
static REGIONS: LazyLock<BTreeMap<u16, Vec<Region>>> = LazyLock::new(|| {
    let regions_of = |code| {
        Some((
            code,
            DATABASE
                .by_code(&code)?
                .into_iter()
                .map(Region::new)
                .collect(),
        ))
    };
    (1..1_000).filter_map(regions_of).collect()
});

pub(crate) struct Region {
    pub(crate) data: &'static Metadata,
    /// `None` for satellites and other networks.
    pub(crate) country: Option<Country>,
    ordinary: OnceLock<Pattern>,
    premium: OnceLock<Pattern>,
    exits: OnceLock<Pattern>,
    areas: OnceLock<Pattern>,
    is_bare_usual: OnceLock<bool>,
}

impl Region {
    fn new(data: &'static Metadata) -> Self {
        Self {
            data,
            country: Country::read(data.id()),
            ordinary: OnceLock::new(),
            premium: OnceLock::new(),
            exits: OnceLock::new(),
            areas: OnceLock::new(),
            is_bare_usual: OnceLock::new(),
        }
    }

    pub(crate) fn of(country: Country) -> Option<&'static Self> {
        let code = DATABASE.by_id(country.to_string().as_str())?.country_code();
        Self::with_code(code)
            .iter()
            .find(|region| region.country == Some(country))
    }

    pub(crate) fn codes() -> impl Iterator<Item = u16> {
        REGIONS.keys().copied()
    }

    pub(crate) fn with_code(code: u16) -> &'static [Self] {
        REGIONS.get(&code).map_or(&[], Vec::as_slice)
    }

    /// The region whose rates a number has. Canada's numbers count as those of the United States.
    pub(crate) fn of_number(code: u16, national: &str) -> Option<&'static Self> {
        let regions = Self::with_code(code);
        let region_of_area = regions
            .iter()
            .find(|region| SPLIT_CODES.contains(&code) && region.has_area_of(national));
        region_of_area.or(regions.first())
    }

    pub(crate) fn code(&self) -> u16 {
        self.data.country_code()
    }

    pub(crate) fn toll(&self, is_premium: bool) -> Toll {
        Toll {
            code: self.code(),
            country: self.country,
            is_premium,
        }
    }

    /// All kinds of numbers but those with a premium rate.
    pub(crate) fn ordinary_kinds(&self) -> impl Iterator<Item = &'static Descriptor> {
        let kinds = self.data.descriptors();
        let personal_kinds = [
            kinds.fixed_line(),
            kinds.mobile(),
            kinds.voip(),
            kinds.personal_number(),
            kinds.pager(),
        ];
        let service_kinds = [
            kinds.toll_free(),
            kinds.shared_cost(),
            kinds.uan(),
            kinds.voicemail(),
        ];
        personal_kinds.into_iter().chain(service_kinds).flatten()
    }

    pub(crate) fn ordinary(&self) -> &Pattern {
        self.ordinary
            .get_or_init(|| Pattern::any_of(self.ordinary_kinds().map(pattern_source)))
    }

    pub(crate) fn premium(&self) -> &Pattern {
        self.premium.get_or_init(|| {
            Pattern::any_of(self.data.descriptors().premium_rate().map(pattern_source))
        })
    }

    pub(crate) fn exits(&self) -> &Pattern {
        self.exits.get_or_init(|| {
            Pattern::any_of(self.data.international_prefix().map(|exit| exit.as_str()))
        })
    }

    fn has_area_of(&self, national: &str) -> bool {
        let areas = self.areas.get_or_init(|| {
            let source = self
                .data
                .leading_digits()
                .map(|areas| format!(r"(?:{})\d*", areas.as_str()));
            Pattern::any_of(source.as_deref())
        });
        areas.matches(national)
    }

    /// Whether any of the region's numbers has this many digits.
    pub(crate) fn has_length(&self, digits: usize) -> bool {
        let kinds = self
            .ordinary_kinds()
            .chain(self.data.descriptors().premium_rate());
        kinds
            .flat_map(Descriptor::possible_length)
            .any(|length| usize::from(*length) == digits)
    }

    /// The region's example numbers: one for a fixed line and one for a mobile.
    fn examples(&self) -> impl Iterator<Item = &'static str> {
        let kinds = self.data.descriptors();
        [kinds.fixed_line(), kinds.mobile()]
            .into_iter()
            .flatten()
            .filter_map(Descriptor::example)
    }

    /// The usual minimum length. Some plans have valid numbers of almost any length, but few of
    /// them are shorter than this.
    pub(crate) fn usual_length(&self) -> usize {
        self.examples().map(str::len).min().unwrap_or_default()
    }

    /// Whether full numbers are usually written without a national prefix in this region.
    pub(crate) fn usually_omits_national_prefix(&self) -> bool {
        let is_bare = |example: &str| {
            let fits = |format: &&Format| {
                let areas = format.leading_digits().last();
                let has_area = areas.is_none_or(|areas| {
                    areas.find(example).is_some_and(|found| found.start() == 0)
                });
                has_area
                    && format
                        .pattern()
                        .find(example)
                        .is_some_and(|found| found.as_str() == example)
            };
            self.data.formats().iter().find(fits).is_none_or(|format| {
                format.is_national_prefix_optional()
                    || format
                        .national_prefix()
                        .is_none_or(|rule| !rule.contains("$NP"))
            })
        };
        *self
            .is_bare_usual
            .get_or_init(|| self.data.national_prefix().is_none() || self.examples().any(is_bare))
    }
}

fn pattern_source(kind: &'static Descriptor) -> &'static str {
    kind.national_number().as_str()
}

/// The emergency numbers of one region.
pub(crate) fn emergency_numbers_of(id: &str) -> impl Iterator<Item = &'static str> {
    let line = EMERGENCY_NUMBERS
        .lines()
        .find(|line| line.split(' ').next() == Some(id));
    line.into_iter().flat_map(|line| line.split(' ').skip(1))
}

/// The emergency numbers of the home country, and the widespread ones, which apply even if the home
/// country is set wrongly.
pub(crate) fn emergency_numbers(home: Option<&Region>) -> BTreeSet<&'static str> {
    static EVERYWHERE: LazyLock<Vec<&str>> = LazyLock::new(|| {
        let lines = EMERGENCY_NUMBERS
            .lines()
            .filter(|line| !line.starts_with('#'));
        let mut regions = BTreeMap::<&str, usize>::new();
        for number in lines.flat_map(|line| line.split(' ').skip(1)) {
            *regions.entry(number).or_default() += 1;
        }
        regions.retain(|number, count| number.len() == 3 && *count >= MIN_WIDESPREAD_REGIONS);
        regions.into_keys().collect()
    });
    let of_home = home
        .into_iter()
        .flat_map(|home| emergency_numbers_of(home.data.id()));
    EVERYWHERE.iter().copied().chain(of_home).collect()
}
