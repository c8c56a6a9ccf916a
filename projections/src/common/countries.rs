//! Country codes that settings accept, and their names.

use log_format::event::Country;

/// ISO 3166-1 (2024) and Kosovo's XK, which GeoIP databases use although ISO does not: one line
/// each, with the code and the English name of Unicode CLDR. Sorted.
const COUNTRIES: &str = include_str!("countries.txt");

/// Parses the code of an existing country, given in capital letters.
pub fn parse_country(code: &str) -> Option<Country> {
    name_of(code)?;
    Country::read(code)
}

/// A country's English name; the code if it has none.
pub(crate) fn country_name(country: Country) -> String {
    let code = country.to_string();
    name_of(&code).map_or(code, str::to_owned)
}

fn name_of(code: &str) -> Option<&'static str> {
    COUNTRIES
        .lines()
        .find_map(|line| line.strip_prefix(code)?.strip_prefix(' '))
}

/// The error message for an invalid code.
pub fn invalid_country_message(code: &str) -> String {
    format!("'{code}' is not a country code; use two letters, such as CN")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_existing_country_codes_are_accepted() {
        assert_eq!(COUNTRIES.lines().count(), 250);
        assert!(COUNTRIES.lines().is_sorted());
        for code in ["CN", "KP", "XK", "GB", "SS"] {
            assert_eq!(
                parse_country(code)
                    .map(|country| country.to_string())
                    .as_deref(),
                Some(code)
            );
        }
        for code in ["XX", "UK", "ZZ", "EU", "cn", "CHN", "", "A1"] {
            assert_eq!(parse_country(code), None, "{code}");
        }
    }
}
