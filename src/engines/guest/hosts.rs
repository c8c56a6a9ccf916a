//! Keeps `localhost` and the server's own name in /etc/hosts, beside lines added by hand.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use engine_protocol::RunConfig;
use log_format::event::Problem;

use super::config_files::{ConfigFiles, Entry};
use super::managed::ManagedFiles;

pub(super) const FILE: &str = "etc/hosts";
/// The comment at the end of each line that the service adds.
const LINE_MARKER: &str = "# added by Palisade";
/// The address at which Debian puts the name of a machine that has no fixed address.
const HOST_NAME_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 1, 1));
const LOCALHOST: &str = "localhost";

pub(super) fn update(managed: &mut ManagedFiles, definition: &RunConfig) -> Result<(), Problem> {
    let current_entry = managed.files.entry(FILE);
    // The whole file may be replaced only at the first start of a new server or a clone.
    let is_inherited = managed.is_replaceable(FILE, &current_entry);
    let old_bytes = match &current_entry {
        Entry::File(bytes) => bytes.clone(),
        Entry::Missing | Entry::Link(_) if is_inherited => {
            managed.files.read(FILE).unwrap_or_default()
        }
        Entry::Missing | Entry::Link(_) | Entry::Other => return Ok(()),
    };
    let address = definition
        .addresses()
        .next()
        .map_or(HOST_NAME_ADDRESS, |config| config.address.addr());
    let mut new_bytes = without_lines(&old_bytes, &managed.record.host_lines);
    if is_inherited {
        new_bytes = without_former_names(&new_bytes, &definition.name);
    }
    let lines = missing_lines(
        &String::from_utf8_lossy(&new_bytes),
        &definition.name,
        address,
    );
    if is_inherited || lines != managed.record.host_lines || !has_lines(&old_bytes, &lines) {
        if new_bytes.last().is_some_and(|last| *last != b'\n') {
            new_bytes.push(b'\n');
        }
        new_bytes.extend(lines.iter().flat_map(|line| line.bytes().chain([b'\n'])));
        let new_entry = Entry::File(new_bytes);
        if new_entry != current_entry {
            // Record both the old and the new lines, so that neither looks hand-written after a
            // crash.
            managed
                .record
                .host_lines
                .retain(|line| has_lines(&old_bytes, std::slice::from_ref(line)));
            managed
                .record
                .host_lines
                .retain(|line| !lines.contains(line));
            managed.record.host_lines.extend(lines.iter().cloned());
            managed.save_and_write(FILE, &new_entry)?;
        }
    }
    managed.record.host_lines = lines;
    managed.set_replaceable(FILE, &[]);
    Ok(())
}

/// Removes the lines that the service has added for the server from which an image was made.
pub(super) fn remove_added_lines(files: &ConfigFiles) -> std::io::Result<()> {
    let Entry::File(old) = files.entry(FILE) else {
        return Ok(());
    };
    let kept =
        lines_of(&old).filter(|line| !line.trim_ascii_end().ends_with(LINE_MARKER.as_bytes()));
    let kept: Vec<u8> = kept.flatten().copied().collect();
    if kept == old {
        Ok(())
    } else {
        files.write(FILE, &Entry::File(kept), 0o644)
    }
}

fn lines_of(file: &[u8]) -> impl Iterator<Item = &[u8]> {
    file.split_inclusive(|byte| *byte == b'\n')
}

fn has_lines(file: &[u8], wanted: &[String]) -> bool {
    wanted
        .iter()
        .all(|wanted| lines_of(file).any(|line| line.trim_ascii_end() == wanted.as_bytes()))
}

fn without_lines(file: &[u8], unwanted: &[String]) -> Vec<u8> {
    let is_unwanted = |line: &[u8]| {
        unwanted
            .iter()
            .any(|other| other.as_bytes() == line.trim_ascii_end())
    };
    lines_of(file)
        .filter(|line| !is_unwanted(line))
        .flatten()
        .copied()
        .collect()
}

/// The address and the names in a line of /etc/hosts.
fn parse(line: &str) -> Option<(IpAddr, Vec<&str>)> {
    let mut words = line.split('#').next()?.split_whitespace();
    Some((words.next()?.parse().ok()?, words.collect()))
}

/// Removes what an image, or the original of a clone, says about the machine's own name: the lines
/// for 127.0.1.1, and `name` from all other lines.
fn without_former_names(file: &[u8], name: &str) -> Vec<u8> {
    let is_own = |listed_name: &&str| listed_name.eq_ignore_ascii_case(name);
    let rewrite = |line: &[u8]| match parse(&String::from_utf8_lossy(line)) {
        Some((address, names)) if address == HOST_NAME_ADDRESS || names.iter().all(is_own) => {
            Vec::new()
        }
        Some((address, mut names)) if names.iter().any(is_own) => {
            names.retain(|listed_name| !is_own(listed_name));
            format!("{address} {}\n", names.join(" ")).into_bytes()
        }
        Some(_) | None => line.to_vec(),
    };
    lines_of(file).flat_map(rewrite).collect()
}

/// The lines that `text` lacks to resolve `localhost` for IPv4 and IPv6, and the server's name.
fn missing_lines(text: &str, name: &str, address: IpAddr) -> Vec<String> {
    let addresses_of = |wanted: &str| -> Vec<IpAddr> {
        let has_name = |names: &[&str]| names.iter().any(|name| name.eq_ignore_ascii_case(wanted));
        text.lines()
            .filter_map(parse)
            .filter(|(_, names)| has_name(names))
            .map(|(listed_address, _)| listed_address)
            .collect()
    };
    let localhost_addresses = addresses_of(LOCALHOST);
    let mut lines = Vec::new();
    for loopback in [
        IpAddr::from(Ipv4Addr::LOCALHOST),
        Ipv6Addr::LOCALHOST.into(),
    ] {
        if localhost_addresses
            .iter()
            .all(|other| other.is_ipv4() != loopback.is_ipv4())
        {
            lines.push(format!("{loopback} {LOCALHOST} {LINE_MARKER}"));
        }
    }
    if addresses_of(name).is_empty() && !name.eq_ignore_ascii_case(LOCALHOST) {
        lines.push(format!("{address} {name} {LINE_MARKER}"));
    }
    lines
}
