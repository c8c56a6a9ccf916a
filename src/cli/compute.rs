//! Helpers for requests and formatting, which the commands about servers share.
//!
//! Most changes start a task at the host; `tasks` waits for it unless `--no-wait` is given.

pub(crate) mod display;

use std::fmt::Display;
use std::str::FromStr;

use api_types::Time;
use api_types::compute::{Lack, ServerProblem, format_seconds};
use clap::Args;
use engine_protocol::format_bytes;
use log_format::time::Timestamp;
use projections::common::moment;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};

use super::client::{parse_non_empty, percent_encoded};
use super::print::escape_for_terminal;
use super::requests::{Received, get, send, send_empty};
use super::{Failure, Format, Host};
use crate::client::ChangeRequest;

/// The options that all `list` commands share.
#[derive(Args)]
#[group(skip)]
pub struct List {
    /// Output format
    #[arg(long, default_value = "text")]
    pub(crate) format: Format,
    #[command(flatten)]
    pub(crate) host: Host,
}

/// The arguments of a command that acts on one named object, such as a server, network or job.
#[derive(Args)]
pub struct NameArguments {
    /// The name of the server
    #[arg(value_parser = parse_non_empty)]
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) host: Host,
}

/// The query of a request, with the parameters that have a value.
pub(crate) fn query_string(parameters: &[(&str, Option<&str>)]) -> String {
    let given = parameters
        .iter()
        .filter_map(|(name, value)| Some(format!("{name}={}", percent_encoded((*value)?))));
    given.collect::<Vec<_>>().join("&")
}

/// Formats parameters to append to a query: empty, or beginning with `&`.
pub(crate) fn appended_parameters(parameters: &[(&str, Option<&str>)]) -> String {
    let query = query_string(parameters);
    if query.is_empty() {
        query
    } else {
        format!("&{query}")
    }
}

/// What `--sort` and `--reverse` append to a query.
pub(crate) fn sort_parameter(key: Option<&str>, is_reversed: bool) -> String {
    let reversed = is_reversed.then(|| format!("-{}", key.unwrap_or("name")));
    appended_parameters(&[("sort", reversed.as_deref().or(key))])
}

/// Concatenates the lists for the servers in `--servers`, or fetches the list for all servers.
/// `get` appends its argument to its query.
pub(crate) fn list_for_servers<T>(
    names: &[String],
    get: impl Fn(&str) -> Result<Vec<T>, Failure>,
) -> Result<Vec<T>, Failure> {
    if names.is_empty() {
        return get("");
    }
    let lists = names
        .iter()
        .map(|name| get(&appended_parameters(&[("vps", Some(name))])));
    Ok(lists
        .collect::<Result<Vec<_>, _>>()?
        .into_iter()
        .flatten()
        .collect())
}

/// The items of a list that has one page.
pub(crate) fn get_items<T: DeserializeOwned>(host: &Host, path: &str) -> Result<Vec<T>, Failure> {
    Ok(get::<api_types::List<T>>(host, path)?.items)
}

/// An answer split into its `items`, which are printed as JSON, and all its other fields in `rest`.
#[derive(Deserialize)]
#[serde(bound = "T: DeserializeOwned, R: DeserializeOwned")]
pub(crate) struct WithItems<T, R> {
    pub(crate) items: Vec<Received<T>>,
    #[serde(flatten)]
    pub(crate) rest: R,
}

/// Sends a change whose answer the command does not read.
pub(crate) fn submit(
    host: &Host,
    request: &ChangeRequest,
    form: &impl Serialize,
) -> Result<(), Failure> {
    send::<IgnoredAny>(host, request, form).map(drop)
}

/// Sends a change without a body, and ignores the answer.
pub(crate) fn submit_empty(host: &Host, request: &ChangeRequest) -> Result<(), Failure> {
    send_empty::<IgnoredAny>(host, request).map(drop)
}

/// Converts an option's text into the type that the request uses for it.
pub(crate) fn parse_word<T: for<'a> From<&'a str>>(text: &Option<String>) -> Option<T> {
    text.as_deref().map(T::from)
}

/// The value of an option that takes `on` or `off`.
pub(crate) fn is_on(text: &Option<String>) -> Option<bool> {
    text.as_ref().map(|text| text == "on")
}

/// The value of an option that also takes the word `default`, which is `None`.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Amount<T>(pub(crate) Option<T>);

impl Amount<u64> {
    pub(crate) fn size(text: &str) -> Result<Self, String> {
        (text != "default")
            .then(|| parse_size_or_zero(text))
            .transpose()
            .map(Self)
    }
}

impl<T: FromStr> Amount<T> {
    pub(crate) fn number(text: &str) -> Result<Self, &'static str> {
        let number = (text != "default").then(|| text.trim().parse()).transpose();
        number
            .map(Self)
            .map_err(|_| "not a number, such as 10, or the word default")
    }
}

/// Reads a size, or a 0 without a unit.
pub(crate) fn parse_size_or_zero(text: &str) -> Result<u64, String> {
    if text.trim() == "0" {
        Ok(0)
    } else {
        parse_size(text)
    }
}

/// Reads a size such as `512M` or `1.5GiB`, in powers of 1024.
pub(crate) fn parse_size(text: &str) -> Result<u64, String> {
    let text = text.trim();
    let (number, unit) = text.split_at(
        text.find(|letter: char| letter.is_alphabetic())
            .unwrap_or(text.len()),
    );
    let shift = match unit
        .to_ascii_uppercase()
        .trim_end_matches('B')
        .trim_end_matches('I')
    {
        "K" => 10,
        "M" => 20,
        "G" => 30,
        "T" => 40,
        _ => return Err("not a size with its unit, such as 64M or 8G".to_owned()),
    };
    let number = number
        .trim()
        .parse::<f64>()
        .ok()
        .filter(|number| (0.0..1e7).contains(number));
    let number = number.ok_or("not a size, such as 64M or 8G")?;
    Ok((number * (1_u64 << shift) as f64) as u64)
}

/// Formats a byte count with its unit; `None` gives an empty string.
pub(crate) fn format_optional_bytes(count: Option<u64>) -> String {
    count.map(format_bytes).unwrap_or_default()
}

pub(crate) fn format_millis(millis: u64) -> String {
    if millis < 10_000 {
        format!("{:.1} s", millis as f64 / 1_000.0)
    } else {
        format_seconds(millis / 1_000)
    }
}

pub(crate) fn format_time(Time(at): &Time) -> String {
    Timestamp::parse(at).map_or_else(|| "never".to_owned(), moment)
}

/// Makes an optional string from the API safe to print; `None` gives an empty string.
pub(crate) fn text_or_empty(text: Option<&impl Display>) -> String {
    text.map(|text| escape_for_terminal(&text.to_string()))
        .unwrap_or_default()
}

/// Turns a word of the API such as `too_late` into `too late`.
pub(crate) fn underscores_to_spaces(word: &impl Display) -> String {
    escape_for_terminal(&word.to_string()).replace('_', " ")
}

/// The description of a problem, safe to print; `None` gives an empty string.
pub(crate) fn problem_text(problem: Option<&ServerProblem>) -> String {
    text_or_empty(problem.map(|problem| &problem.detail))
}

/// The first 8 characters of an id, which is the form shown to users.
pub(crate) fn short_id(id: &str) -> String {
    format!("{id:.8}")
}

/// Formats a missing prerequisite with the command that installs it.
pub(crate) fn format_missing_prerequisite(Lack { what, remedy, .. }: &Lack) -> String {
    format!(
        "{}; run `{}`",
        escape_for_terminal(what),
        escape_for_terminal(remedy)
    )
}

/// Prints names and values in two columns, and skips rows whose value is empty.
pub(crate) fn print_name_value_rows(facts: &[(&str, String)]) {
    let width = facts
        .iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, _)| name.len())
        .max()
        .unwrap_or(0);
    for (name, value) in facts.iter().filter(|(_, value)| !value.is_empty()) {
        println!("{name:<width$}  {value}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_need_their_unit() {
        for (typed, bytes) in [
            ("64M", 64 << 20),
            ("8g", 8 << 30),
            ("1.5 GiB", 3 << 29),
            ("512MB", 512 << 20),
        ] {
            assert_eq!(parse_size(typed), Ok(bytes));
        }
        for typed in ["64", "", "G", "-1G", "1e30T", "8X", "NaN"] {
            assert!(parse_size(typed).is_err(), "{typed}");
        }
    }

    #[test]
    fn a_span_has_two_units_at_most() {
        assert_eq!(
            [0, 59, 60, 12_961, 86_401].map(format_seconds),
            ["0 s", "59 s", "1 min", "3 h 36 min", "1 d"]
        );
    }
}
