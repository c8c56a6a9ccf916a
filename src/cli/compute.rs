//! The commands for virtual servers, and their shared helpers for requests and formatting.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

mod addresses;
mod adoption;
mod archives;
pub mod backup;
mod copy;
pub mod customers;
mod datasets;
pub mod drain;
mod exec;
mod failover;
pub mod figures;
mod idle;
pub mod image;
mod limits;
mod logs;
pub mod network;
pub mod own_protection;
mod power;
pub mod quotas;
pub mod replication;
mod rows;
mod schedule;
mod service;
mod shown;
pub mod site;
mod snapshots;
pub mod storage;
mod switch;
pub mod tasks;
pub mod usage;
pub mod vps;
mod whole_host;

use std::str::FromStr;

use anyhow::Context;
use api::compute::{Lack, Time, VpsProblem, seconds_in_words as format_seconds};
use clap::Args;
use engine_protocol::bytes_in_words;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::client::{escaped, named};
use super::print::{self, plain};
use super::{Failure, Format, Host, ask};

/// The options that all `list` commands share.
#[derive(Args)]
#[group(skip)]
pub struct List {
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

/// The arguments of a command that acts on one named object, such as a server, network or job.
#[derive(Args)]
pub struct NameArguments {
    /// The name of the virtual server, network, image, dataset or job
    #[arg(value_parser = named)]
    name: String,
    #[command(flatten)]
    host: Host,
}

fn resource_path(folder: &str, name: &str) -> String {
    format!("/{folder}/{}", escaped(name))
}

/// The query of a request, with the parameters that have a value.
fn query_string(parameters: &[(&str, Option<&str>)]) -> String {
    let given = parameters.iter().filter_map(|(name, value)| Some(format!("{name}={}", escaped((*value)?))));
    given.collect::<Vec<_>>().join("&")
}

/// Deserializes an API response. The structs ignore unknown fields and default missing ones, so the
/// host may be older or newer than this program.
fn parse_response<T: DeserializeOwned>(answer: &Value) -> Result<T, Failure> {
    Ok(T::deserialize(answer).context("read the host's answer")?)
}

fn parse_items<T: DeserializeOwned>(items: &[Value]) -> Result<Vec<T>, Failure> {
    items.iter().map(parse_response).collect()
}

fn get<T: DeserializeOwned>(host: &Host, path: &str) -> Result<T, Failure> {
    parse_response(&ask(host, "GET", path, None)?)
}

/// Sends a JSON body to the API, leaving out the fields that are null.
fn send(host: &Host, method: &str, path: &str, mut body: Value) -> Result<Value, Failure> {
    remove_nulls(&mut body);
    ask(host, method, path, Some(&body))
}

fn remove_nulls(body: &mut Value) {
    if let Some(members) = body.as_object_mut() {
        members.retain(|_, value| !value.is_null());
    }
}

/// The value of an option that also takes the word `default`, which is `None`.
#[derive(Clone, Copy, PartialEq)]
struct Amount<T>(Option<T>);

impl Amount<u64> {
    fn size(typed: &str) -> Result<Self, String> {
        (typed != "default").then(|| parse_size_or_zero(typed)).transpose().map(Self)
    }
}

impl<T: FromStr> Amount<T> {
    fn number(typed: &str) -> Result<Self, &'static str> {
        let number = (typed != "default").then(|| typed.trim().parse()).transpose();
        number.map(Self).map_err(|_| "not a number, such as 10, or the word default")
    }
}

/// Reads a size, or a 0 without a unit.
fn parse_size_or_zero(typed: &str) -> Result<u64, String> {
    if typed.trim() == "0" { Ok(0) } else { parse_size(typed) }
}

/// Reads a size such as `512M` or `1.5GiB`, in powers of 1024.
fn parse_size(typed: &str) -> Result<u64, String> {
    let typed = typed.trim();
    let (number, unit) =
        typed.split_at(typed.find(|letter: char| letter.is_alphabetic()).unwrap_or(typed.len()));
    let shift = match unit.to_ascii_uppercase().trim_end_matches('B').trim_end_matches('I') {
        "K" => 10,
        "M" => 20,
        "G" => 30,
        "T" => 40,
        _ => return Err("not a size with its unit, such as 64M or 8G".to_owned()),
    };
    let number = number.trim().parse::<f64>().ok().filter(|number| (0.0..1e7).contains(number));
    let number = number.ok_or("not a size, such as 64M or 8G")?;
    Ok((number * (1_u64 << shift) as f64) as u64)
}

/// Formats a byte count with its unit; `None` gives an empty string.
fn format_bytes(count: Option<u64>) -> String {
    count.map(bytes_in_words).unwrap_or_default()
}

fn format_millis(millis: u64) -> String {
    if millis < 10_000 { format!("{:.1} s", millis as f64 / 1_000.0) } else { format_seconds(millis / 1_000) }
}

fn format_time(Time(at): &Time) -> String {
    print::time(&at.as_str().into())
}

/// Makes an optional string from the API safe to print; `None` gives an empty string.
fn text_or_empty(text: Option<&String>) -> String {
    text.map(|text| plain(text)).unwrap_or_default()
}

/// The description of a problem, safe to print; `None` gives an empty string.
fn problem_text(problem: Option<&VpsProblem>) -> String {
    text_or_empty(problem.map(|problem| &problem.detail))
}

/// The first 8 characters of an id, which is the form shown to users.
fn short_id(id: &str) -> String {
    format!("{id:.8}")
}

/// Formats a missing prerequisite with the command that installs it.
fn format_missing_prerequisite(Lack { what, remedy }: &Lack) -> String {
    format!("{}; run `{}`", plain(what), plain(remedy))
}

/// Prints names and values in two columns, and skips rows whose value is empty.
fn print_name_value_rows(facts: &[(&str, String)]) {
    let width =
        facts.iter().filter(|(_, value)| !value.is_empty()).map(|(name, _)| name.len()).max().unwrap_or(0);
    for (name, value) in facts.iter().filter(|(_, value)| !value.is_empty()) {
        println!("{name:<width$}  {value}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_need_their_unit() {
        for (typed, bytes) in [("64M", 64 << 20), ("8g", 8 << 30), ("1.5 GiB", 3 << 29), ("512MB", 512 << 20)]
        {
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
