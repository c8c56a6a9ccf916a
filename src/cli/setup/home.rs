//! Sets a new cluster's home country, and proposes the country of the host's time zone.

#![expect(
    clippy::disallowed_methods,
    reason = "a shell: it reads the table of time zones"
)]

use api_types::compute::{Home, PutHome};
use log_format::event::Country;

use super::arguments::SetupOptions;
use super::prompter::Prompter;
use super::{Outcome, answers};
use crate::requests::{get, send};
use crate::{Failure, Host};

/// The table of tzdata that names one country for each zone.
const ZONES: &str = "/usr/share/zoneinfo/zone.tab";

/// Sets the home country. Without the option, the user is asked only for a new cluster, and only if
/// a country can be proposed.
pub(super) fn set_home_country(
    options: &SetupOptions,
    prompter: Prompter,
    is_new: bool,
    host: &Host,
    outcome: &mut Outcome,
) -> Result<(), Failure> {
    let country_of_time_zone = || {
        country_of(
            &engines::host_time_zone()?,
            &std::fs::read_to_string(ZONES).ok()?,
        )
    };
    let proposal = is_new
        .then(country_of_time_zone)
        .flatten()
        .map(|country| country.to_string());
    let Some(default_answer) = options.home_country.as_ref().or(proposal.as_ref()) else {
        return Ok(());
    };
    if let Some(country) = get::<Home>(host, &api_path!(GET_HOME))?.country {
        return super::first_host::print_setting_kept(
            &options.home_country,
            &format!("its home country {country}"),
            "calls fraud",
        );
    }
    // A script for 0.1.0 does not expect this question.
    let prompter = if prompter == Prompter::Piped {
        Prompter::Silent
    } else {
        prompter
    };
    let option = ("--home-country", &options.home_country);
    let question = "Country in which calls are domestic, against toll fraud";
    let Some(country) = prompter.answer(
        option,
        question,
        default_answer,
        answers::optional(parse_country),
    )?
    else {
        return Ok(());
    };
    send::<Home>(
        host,
        &api_change!(SET_HOME),
        &PutHome {
            country: country.to_string(),
        },
    )?;
    outcome.record_change(format!("set the cluster's home country to {country}"));
    Ok(())
}

/// Parses a country code, and refuses one that has no telephone numbers.
pub(super) fn parse_country(answer: &str) -> Result<Country, String> {
    let country =
        Country::read(&answer.to_ascii_uppercase()).filter(|country| numbering::has_plan(*country));
    country.ok_or_else(|| format!("'{answer}' is no country; use a code such as DE, GB or US"))
}

fn country_of(zone: &str, table: &str) -> Option<Country> {
    let row = table
        .lines()
        .find(|row| !row.starts_with('#') && row.split('\t').nth(2) == Some(zone))?;
    parse_country(row.split('\t').next()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_zone_proposes_its_country_if_that_has_telephone_numbers() {
        let table = "#code\tcoordinates\tTZ\nAQ\t-7750+16636\tAntarctica/McMurdo\nNO\t+5955+01045\tEurope/Oslo\n";
        let proposals = ["Europe/Oslo", "Antarctica/McMurdo", "Etc/UTC", "TZ"]
            .map(|zone| country_of(zone, table));
        assert_eq!(proposals, [Country::read("NO"), None, None, None]);
        assert!(parse_country("UK").unwrap_err().contains("'UK'"));
    }
}
