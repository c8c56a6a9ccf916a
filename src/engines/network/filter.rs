//! What a server's ports get before the guest can send: a filter, a VLAN and a bandwidth limit.
//! docs/internals/networks.md gives the reasons.
//!
//! ```text
//! server/port-up               the script that sets up a new port
//! server/lease                 exists while the script must give a port the deadline of a lease
//! server/ports/settings.json   what the server may send and receive
//! server/ports/N.sh            the commands and rules for the port of NIC N
//! server/ports/N.port          the name of that port
//! server/ports/errors          what the script last printed
//! server/ports/failed          exists while a filter that is needed cannot be loaded
//! server/ports/unguarded       exists while the inbound rules cannot be loaded
//! ```

pub(crate) mod access;
mod bandwidth;
pub(crate) mod kernel;
pub(crate) mod reports;
pub(crate) mod rules;
pub(crate) mod settings;
pub(crate) mod visits;

use std::fs;
use std::path::{Path, PathBuf};

use engine_protocol::RunConfig;
use log_format::event::Problem;

use self::rules::PortRules;
use self::settings::Settings;
use super::netlink::Link;
use super::{ip, ports};
use crate::context::CallContext;
use crate::problem::{IoContext, failed, missing};
use crate::program::{self, first_missing_program};
use crate::records;

const SCRIPT: &str = "port-up";
const SCRIPT_TEXT: &[u8] = include_bytes!("filter/port-up.sh");
const FOLDER: &str = "ports";
const SETTINGS: &str = "settings.json";
const ERRORS: &str = "errors";
const FAILED: &str = "failed";
const UNGUARDED: &str = "unguarded";

/// Fails if a server must not run without its rules, and this host cannot load them.
pub(crate) fn check(definition: &RunConfig) -> Result<(), Problem> {
    match first_missing_program(&[("nft", "nftables")]) {
        Some(prerequisite) if Settings::of(definition).needs_rules() => Err(missing(format!(
            "the server has an address filter or a bandwidth limit, but {prerequisite}"
        ))),
        Some(_) | None => Ok(()),
    }
}

/// The lines of LXC's configuration that run the script for each NIC with a bridge.
pub(crate) fn lxc_lines(name: &str, definition: &RunConfig) -> Vec<String> {
    let bridged = definition
        .nics()
        .enumerate()
        .filter(|(_, nic)| nic.bridge.is_some());
    bridged
        .map(|(index, nic)| {
            format!(
                "net.{index}.script.up = /bin/sh /run/vps/{name}/{SCRIPT} {}",
                nic.number
            )
        })
        .collect()
}

/// Whether LXC makes ports for this configuration without the script, as for an earlier version's.
pub(crate) fn lacks_script(config: &str) -> bool {
    let has_net_key = |key| {
        config
            .lines()
            .any(|line| line.starts_with("lxc.net.") && line.contains(key))
    };
    has_net_key(".link = ") && !has_net_key(".script.up = ")
}

/// The files that describe a server's ports. The path is the server's folder.
#[derive(Clone, Copy)]
pub(crate) struct PortFiles<'a>(pub(crate) &'a Path);

impl PortFiles<'_> {
    fn path(self, name: &str) -> PathBuf {
        self.0.join(FOLDER).join(name)
    }

    /// Reads the settings; `None` for a server that does not run.
    pub(crate) fn settings(self) -> Option<Settings> {
        records::read(&self.path(SETTINGS)).ok()?
    }

    /// Whether a running server lacks its filter, which can be restored only when a request
    /// supplies the server's definition.
    pub(crate) fn needs_repair(self) -> bool {
        !self.path(SETTINGS).exists() || self.path(FAILED).exists()
    }

    pub(crate) fn set_failed(self, has_failed: bool) {
        self.set_marker_file(FAILED, has_failed);
    }

    /// Whether the server has inbound rules that the kernel does not have.
    pub(crate) fn is_unguarded(self) -> bool {
        self.path(UNGUARDED).exists()
    }

    pub(crate) fn set_unguarded(self, is_unguarded: bool) {
        self.set_marker_file(UNGUARDED, is_unguarded);
    }

    fn set_marker_file(self, name: &str, is_true: bool) {
        let path = self.path(name);
        // After a failure, the next repair records the state again.
        let _ = if is_true {
            fs::write(path, "")
        } else {
            records::remove(&path)
        };
    }

    /// Writes the settings, and the script of each NIC. Unchanged files are left alone.
    pub(crate) fn save(self, settings: &Settings, nics: &[PortRules]) -> Result<(), Problem> {
        if !self.0.join(FOLDER).exists() {
            fs::create_dir(self.0.join(FOLDER))
                .failed_to("make the folder of the server's ports")?;
        }
        records::write_if_changed(&self.0.join(SCRIPT), SCRIPT_TEXT)?;
        for rules in nics {
            records::write_if_changed(
                &self.path(&format!("{}.sh", rules.nic.number)),
                script(rules).as_bytes(),
            )?;
        }
        for number in self.nic_numbers("sh") {
            if nics.iter().all(|rules| rules.nic.number != number) {
                records::remove(&self.path(&format!("{number}.sh")))
                    .failed_to("remove a card's script")?;
            }
        }
        let json = serde_json::to_vec(settings).failed_to("describe the server's filter")?;
        records::write_if_changed(&self.path(SETTINGS), &json)
    }

    /// Replaces the script of an earlier version.
    pub(crate) fn update_script(self) -> Result<(), Problem> {
        if self.has_old_script() {
            records::write_if_changed(&self.0.join(SCRIPT), SCRIPT_TEXT)
        } else {
            Ok(())
        }
    }

    pub(crate) fn has_old_script(self) -> bool {
        fs::read(self.0.join(SCRIPT)).is_ok_and(|text| text != SCRIPT_TEXT)
    }

    pub(crate) fn remove(self) -> Result<(), Problem> {
        records::remove(&self.0.join(FOLDER)).failed_to("remove the files of a server's ports")
    }

    /// The numbers of the NICs that have a file with this extension.
    fn nic_numbers(self, extension: &str) -> Vec<u8> {
        let number = |entry: fs::DirEntry| {
            entry
                .file_name()
                .to_str()?
                .strip_suffix(extension)?
                .strip_suffix('.')?
                .parse()
                .ok()
        };
        fs::read_dir(self.0.join(FOLDER))
            .into_iter()
            .flatten()
            .flatten()
            .filter_map(number)
            .collect()
    }

    /// The port that was last set up for a NIC, if it still exists.
    pub(crate) fn port(self, number: u8, links: &[Link]) -> Option<&Link> {
        ports::find_by_name(
            links,
            fs::read_to_string(self.path(&format!("{number}.port")))
                .ok()?
                .trim(),
        )
    }

    /// All ports of this run, wherever the guest has moved their other ends.
    pub(crate) fn ports(self, links: &[Link]) -> Vec<&Link> {
        self.nic_numbers("port")
            .into_iter()
            .filter_map(|number| self.port(number, links))
            .collect()
    }

    /// Forgets the ports of the last run. Their files stay, since their rules may still be loaded.
    pub(crate) fn forget_last_run(self) -> Result<(), Problem> {
        records::remove(&self.path(ERRORS)).failed_to("remove a file of the last run")?;
        let forget = |number| records::write_if_changed(&self.path(&format!("{number}.port")), b"");
        self.nic_numbers("port").into_iter().try_for_each(forget)
    }

    /// Puts the port of a NIC into a bridge. The port is down until it has its VLAN and its rules.
    pub(crate) fn attach(
        self,
        number: u8,
        links: &[Link],
        port: &Link,
        bridge: &str,
    ) -> Result<(), Problem> {
        if !self.path(&format!("{number}.sh")).exists() {
            return Err(failed(format!(
                "the server's interface {number} has no filter; stop it and start it again"
            )));
        }
        ports::join_bridge(links, port, bridge, "down")?;
        let mut command = program::command("sh");
        command
            .arg(self.0.join(SCRIPT))
            .arg(number.to_string())
            .arg(&port.name);
        program::run(&mut command, &CallContext::default())
            .map_err(|problem| self.with_script_error(problem))?;
        ip(&format!("link set dev {} up", port.name)).map(drop)
    }

    /// Adds the script's output to the problem of a failed start, since LXC does not log it.
    pub(crate) fn with_script_error(self, problem: Problem) -> Problem {
        let script_output = fs::read_to_string(self.path(ERRORS)).unwrap_or_default();
        match script_output.lines().next() {
            Some(cause) => Problem::new(
                problem.code,
                format!("{}; its port: {cause}", problem.detail),
            ),
            None => problem,
        }
    }
}

/// The commands that `port-up` runs for a NIC, with the port's name in `$port`.
fn script(rules: &PortRules) -> String {
    let mut lines = Vec::new();
    if let Some(vlan) = rules.nic.vlan {
        // A new port is a member of the bridge's default VLAN, whichever that is.
        lines.push("bridge vlan delete dev $port vid 1-4094".to_owned());
        lines.push(format!(
            "bridge vlan add dev $port vid {vlan} pvid untagged"
        ));
    }
    lines.extend(bandwidth::commands(rules, "$port"));
    // A deletion makes `nft` wait for the kernel, so it is skipped for a NIC's first port.
    lines.push(format!(
        "detach=; [ ! -e ports/$card.port ] || detach='{}'",
        rules.detach_commands()
    ));
    let ignore_failure = if rules.is_needed {
        ""
    } else {
        " 2>/dev/null || true"
    };
    // A failure of the inbound rules must not cut the server off from its phones. The service
    // notices the failure later.
    let load = rules.load_commands("$port");
    lines.push(format!(
        "nft --file - <<END 2>/dev/null && return\n$detach\n{load}END"
    ));
    let load = rules.without_inbound().load_commands("$port");
    lines.push(format!(
        "nft --file - <<END{ignore_failure}\n$detach\n{load}END\n"
    ));
    lines.join("\n")
}
