//! Finds the ways to read a string of digits as a telephone number that begins at its first
//! character.

use crate::region::{MAX_EXIT_CODE_LENGTH, NANP, Region};
use crate::{MIN_DIGITS, Plan};

/// The exit code that SIP carriers accept in all countries.
pub(crate) const COMMON_EXIT: &str = "00";
/// The exit code of North America. Elsewhere these digits also begin area codes.
pub(crate) const AMERICAN_EXIT: &str = "011";
/// A number without an exit code may be in E.164 format if it has at least this many digits.
pub(crate) const E164_DIGITS: usize = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Spelling {
    /// A plus or an exit code of this many characters, and the calling code.
    International(usize),
    /// Only the calling code.
    E164,
    /// The national prefix, such as 0.
    National,
    /// No prefix.
    Bare,
}

#[derive(Clone)]
pub(crate) struct Number {
    pub(crate) region: &'static Region,
    pub(crate) national: String,
    /// What precedes the national number.
    pub(crate) spelling: Spelling,
}

impl Number {
    /// Parses digits that begin with a calling code. The number need not be assigned, since
    /// fraudsters favour ranges that no plan lists.
    pub(crate) fn parse_with_calling_code(digits: &str, spelling: Spelling) -> Option<Self> {
        (!digits.starts_with('0') && is_digits(digits)).then_some(())?;
        (1..=3).find_map(|length| {
            let (code, national) = digits.split_at_checked(length)?;
            Self::new(code.parse().ok()?, national, spelling)
        })
    }

    fn new(code: u16, national: &str, spelling: Spelling) -> Option<Self> {
        Some(Self {
            region: Region::of_number(code, national)?,
            national: national.to_owned(),
            spelling,
        })
    }

    fn sharing_regions(&self) -> impl Iterator<Item = &'static Region> {
        Region::with_code(self.region.code()).iter()
    }

    /// Whether the number has a premium rate. One that also matches an ordinary kind counts as
    /// ordinary.
    pub(crate) fn is_premium(&self) -> bool {
        let premium = self.region.premium();
        premium.matches(&self.national) && !self.region.ordinary().matches(&self.national)
    }

    pub(crate) fn is_assigned(&self) -> bool {
        self.sharing_regions()
            .any(|region| region.ordinary().matches(&self.national))
            || self.is_premium()
    }

    pub(crate) fn has_possible_length(&self) -> bool {
        self.region.has_length(self.national.len())
    }

    pub(crate) fn exit_length(&self) -> Option<usize> {
        if let Spelling::International(length) = self.spelling {
            Some(length)
        } else {
            None
        }
    }
}

impl Plan {
    /// The numbers that a text may be, the likeliest first.
    pub(crate) fn numbers_in(&self, text: &str) -> Vec<Number> {
        if let Some(digits) = text.strip_prefix('+') {
            return Vec::from_iter(Number::parse_with_calling_code(
                digits,
                Spelling::International(1),
            ));
        }
        if text.len() < MIN_DIGITS || !is_digits(text) {
            return Vec::new();
        }
        let mut numbers = Vec::from_iter(self.numbers_after_exit_codes(text));
        let Some(home) = self.home else {
            return numbers;
        };
        let home_number = |national: &str, spelling| Number::new(home.code(), national, spelling);
        let national = without_national_prefix(home, text);
        numbers.extend(
            national
                .iter()
                .filter_map(|digits| home_number(digits, Spelling::National)),
        );
        let has_home_calling_code = text.starts_with(&home.code().to_string());
        let may_be_e164 = has_home_calling_code || text.len() >= E164_DIGITS;
        let e164 = if may_be_e164 {
            Number::parse_with_calling_code(text, Spelling::E164)
        } else {
            None
        };
        let bare = if self.takes_bare_numbers() {
            home_number(text, Spelling::Bare)
        } else {
            None
        };
        let by_likelihood = if home.usually_omits_national_prefix() {
            [bare, e164]
        } else {
            [e164, bare]
        };
        numbers.extend(by_likelihood.into_iter().flatten());
        numbers
    }

    /// Whether numbers without any prefix are plausible. They are not on a trunk that expects a
    /// calling code, in a country that needs a national prefix.
    pub(crate) fn takes_bare_numbers(&self) -> bool {
        !self.format.is_e164 || self.home.is_some_and(Region::usually_omits_national_prefix)
    }

    fn numbers_after_exit_codes(&self, digits: &str) -> impl Iterator<Item = Number> {
        let is_home_exit_code =
            |exit: &str| self.home.is_some_and(|home| home.exits().matches(exit));
        (1..=MAX_EXIT_CODE_LENGTH).rev().filter_map(move |length| {
            let (exit, rest) = digits.split_at_checked(length)?;
            let is_exit = exit == COMMON_EXIT || is_home_exit_code(exit);
            (is_exit || exit == AMERICAN_EXIT).then_some(())?;
            Number::parse_with_calling_code(rest, Spelling::International(length))
                .filter(|number| is_exit || number.is_assigned())
        })
    }
}

/// The possible national numbers after removing a national prefix or a carrier selection code;
/// empty if the digits begin with neither.
fn without_national_prefix(home: &Region, digits: &str) -> Vec<String> {
    let plain = home
        .data
        .national_prefix()
        .and_then(|prefix| digits.strip_prefix(prefix));
    // The library's patterns are slow, and in North America they only complete local numbers.
    let pattern = if home.code() == NANP {
        None
    } else {
        home.data.national_prefix_for_parsing()
    };
    let parsed = pattern
        .and_then(|pattern| pattern.captures(digits))
        .and_then(|groups| {
            let whole = groups
                .get(0)
                .filter(|whole| whole.start() == 0 && !whole.as_str().is_empty())?;
            let has_last_group = groups.iter().last().flatten().is_some();
            let mut national = String::new();
            if has_last_group && let Some(rule) = home.data.national_prefix_transform_rule() {
                groups.expand(rule, &mut national);
            }
            Some(national + digits.get(whole.end()..)?)
        });
    plain.map(str::to_owned).into_iter().chain(parsed).collect()
}

pub(crate) fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Normalises the user part of a URI: decodes its escapes, and removes visual separators and a
/// trailing `#`.
pub(crate) fn normalise_dialled(dialled: &str) -> String {
    const ESCAPES: [(&str, &str); 4] = [("%2B", "+"), ("%23", "#"), ("%2A", "*"), ("%20", "")];
    let mut text = dialled.to_ascii_uppercase();
    if text.contains('%') {
        text = ESCAPES
            .iter()
            .fold(text, |text, (escape, sign)| text.replace(escape, sign));
    }
    text.retain(|sign| !"-.() ".contains(sign));
    text.trim_end_matches('#').to_owned()
}
