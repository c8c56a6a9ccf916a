//! Validates the names, paths and numbers in commands about servers.

use engine_protocol::format_bytes;
use log_format::event::{OwnRules, ReplicationInterval};

use crate::cluster::unfit_mode_error;
use crate::common::Refused;

/// The default number of seconds that a server gets to shut down before it is killed.
pub const DEFAULT_GRACE: u32 = 60;

/// The longest grace period for a shutdown, in seconds.
pub const MAX_GRACE: u32 = 600;

/// The default memory of a server, in bytes.
pub const DEFAULT_MEMORY: u64 = 512 << 20;

/// The least and the most memory of a server, in bytes. No init system starts with less, and no
/// host has more.
const MEMORY_BYTES_RANGE: (u64, u64) = (16 << 20, 16 << 40);

/// The maximum length of a name, in bytes.
pub(crate) const LONGEST_NAME: usize = 31;

/// The maximum length of a path, in bytes.
pub(crate) const LONGEST_PATH: usize = 255;

/// The intervals that a schedule can have, in minutes. Each divides a day.
pub const CYCLES: [u16; 11] = [1, 5, 15, 30, 60, 120, 240, 360, 480, 720, 1_440];

pub(super) const NO_CYCLE: &str =
    "is not a valid interval; use 1h, 2h, 4h, 6h, 8h, 12h or 24h, or 1m, 5m, 15m or 30m";

/// The most snapshots and backups of one server that the cluster takes from outside.
pub(crate) const MAX_FOUND_POINTS: usize = 1_024;

/// The most servers of a cluster. The ids of all must fit into the event of one run.
pub(crate) const MAX_SERVERS: usize = 3_000;

/// Allows only a-z, 0-9 and hyphens, because names become host names and parts of URLs.
pub(crate) fn check_name(field: &'static str, name: &str) -> Result<(), Refused> {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let is_well_formed =
        name.starts_with(is_plain) && name.chars().all(|next| is_plain(next) || next == '-');
    if is_well_formed && name.len() <= LONGEST_NAME {
        return Ok(());
    }
    let advice =
        format!("is not a name; use up to {LONGEST_NAME} of a-z, 0-9 and hyphens, as in pbx-1");
    Err(Refused::invalid(field, name, advice))
}

pub(crate) fn check_path(field: &'static str, path: &str) -> Result<(), Refused> {
    if !path.is_empty() && path.len() <= LONGEST_PATH && !path.contains(char::is_control) {
        return Ok(());
    }
    Err(Refused::invalid(
        field,
        path,
        format!("is not a path of up to {LONGEST_PATH} bytes, such as /srv/pbx"),
    ))
}

/// Checks the path of an image, or its address in a registry. The log keeps that address for ever,
/// so one with a password is refused, and is not quoted.
pub(crate) fn check_image_source(field: &'static str, source: &str) -> Result<(), Refused> {
    let registry = source
        .strip_prefix("docker://")
        .and_then(|rest| Some(rest.split_once('/')?.0));
    if registry.is_some_and(|registry| registry.contains('@')) {
        let advice =
            "takes no user and no password; fetch the image with `skopeo copy`, and name that copy";
        return Err(Refused::invalid(field, "docker://…@…", advice));
    }
    check_path(field, source)
}

pub(crate) fn checked_memory(bytes: u64) -> Result<u64, Refused> {
    let advice = "is no size for memory; use 16M to 16T, as in 512M";
    let is_within = (MEMORY_BYTES_RANGE.0..=MEMORY_BYTES_RANGE.1).contains(&bytes);
    if is_within {
        Ok(bytes)
    } else {
        Err(Refused::invalid("memory", &format_bytes(bytes), advice))
    }
}

pub(crate) fn checked_grace(seconds: u32) -> Result<u32, Refused> {
    check_range("grace", seconds, 0, MAX_GRACE)
}

pub(crate) fn check_range(
    field: &'static str,
    number: u32,
    min: u32,
    max: u32,
) -> Result<u32, Refused> {
    if (min..=max).contains(&number) {
        return Ok(number);
    }
    Err(Refused::invalid(
        field,
        &number.to_string(),
        format!("is out of range; use {min} to {max}"),
    ))
}

/// Validates a server's rule overrides and sorts them. If a rule is listed twice, the later mode
/// wins.
pub(crate) fn checked_rules(mut rules: OwnRules) -> Result<OwnRules, Refused> {
    rules.modes.reverse();
    rules.modes.sort_by_key(|(rule, _)| *rule as usize);
    rules.modes.dedup_by_key(|(rule, _)| *rule);
    if let Some((_, mode)) = rules
        .modes
        .iter()
        .find(|(rule, mode)| !mode.is_allowed_for(*rule))
    {
        return Err(unfit_mode_error(*mode));
    }
    let limit = rules.bad_registrations_per_minute;
    limit
        .map(|limit| check_range("bad_registrations_per_minute", limit, 1, 10_000))
        .transpose()?;
    Ok(rules)
}

pub(crate) fn check_cycle(field: &'static str, minutes: u16) -> Result<(), Refused> {
    let interval_text = || ReplicationInterval::Minutes(minutes).to_string();
    if CYCLES.contains(&minutes) {
        Ok(())
    } else {
        Err(Refused::invalid(field, &interval_text(), NO_CYCLE))
    }
}

pub(crate) fn is_dns_name(name: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.trim_matches('-') == label
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    let is_no_address = name
        .rsplit_once('.')
        .is_some_and(|(_, top)| top.contains(char::is_alphabetic));
    name.len() <= 253 && is_no_address && name.split('.').all(is_label)
}
