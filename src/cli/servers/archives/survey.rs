//! The survey before a pass: what a migration would copy and leave out, what would not work
//! afterwards, and what forbids it.

use std::collections::BTreeMap;
use std::net::IpAddr;

use api_types::compute::format_seconds;
use engine_protocol::format_bytes;
use serde::Serialize;

use super::facts::{Facts, Sip};
use super::files::{Changes, Files, Part, Selection};
use super::mounts::KERNEL_FOLDERS;
use super::units::StopOrder;
use crate::print::{counted, escape_for_terminal};
use crate::{Failure, output};

/// The oldest usable version of systemd. Older ones hang on a host that has only cgroup v2.
const MIN_SYSTEMD_VERSION: u32 = 232;
/// The time that a host needs to write one entry, besides its data.
const SECONDS_FOR_ENTRY: f64 = 0.000_15;
/// The maximum number of file systems that are printed, and of paths in one sentence.
const MAX_PARTS: usize = 20;
const MAX_NAMES: usize = 10;
const USE_VM_ADVICE: &str =
    "keep the machine a VM, with `palisade server add NAME --engine qemu --image DISK`";
/// Services that need a kernel of their own.
const SERVICES_NEEDING_A_KERNEL: [&str; 6] = [
    "docker",
    "containerd",
    "libvirtd",
    "nfs-server",
    "dahdi",
    "wanrouter",
];
/// Services that hand a machine's work to its peer when they stop.
const CLUSTER_MANAGERS: [&str; 4] = ["pacemaker", "heartbeat", "keepalived", "drbd-reactor"];

/// The report before a pass. It is printed as text, or as the member `survey` of the command's
/// JSON.
#[derive(Debug, Default, Serialize)]
pub(super) struct Survey {
    machine: String,
    system: Option<String>,
    sip_port: Option<u16>,
    /// The number of files that the pass copies.
    files: u64,
    bytes: u64,
    /// The estimated duration of the pass, at the measured rate of the connection.
    seconds: Option<u64>,
    /// Whether the server has the other files already.
    only_changes: bool,
    parts: Vec<Part>,
    /// The reason for each path that is not copied.
    left_out: BTreeMap<String, String>,
    /// The number of files at each path that the pass removes from the server.
    removed: BTreeMap<String, u64>,
    /// The units that the switch stops, in their order.
    stopped_units: Vec<String>,
    pub(super) warnings: Vec<String>,
    pub(super) refusals: Vec<String>,
}

impl Survey {
    /// Starts a survey from the machine's facts. `has_cgroup_v1` says whether the host has cgroup
    /// v1, or is `None` if that is unknown.
    pub(super) fn of(machine: String, facts: &Facts, has_cgroup_v1: Option<bool>) -> Self {
        let mut survey = Self {
            machine,
            system: facts.system.clone(),
            ..Self::default()
        };
        survey.sip_port = facts.sip.map(Sip::port);
        for (program, package) in [("tar", "tar"), ("find", "findutils")] {
            if !facts.programs.contains(program) {
                survey.refusals.push(format!(
                    "it has no GNU {program}; install its package {package}"
                ));
            }
        }
        if facts.init.is_none() {
            survey
                .refusals
                .push("it has no /sbin/init, with which a container would boot".to_owned());
        }
        if let Some(version) = facts
            .systemd_version
            .filter(|version| *version < MIN_SYSTEMD_VERSION)
        {
            let list = if has_cgroup_v1 == Some(false) {
                &mut survey.refusals
            } else {
                &mut survey.warnings
            };
            list.push(format!(
                "its systemd {version} does not start on a host with cgroup v2; upgrade it to {MIN_SYSTEMD_VERSION} or \
                 newer, or {USE_VM_ADVICE}"
            ));
        }
        if facts.state.has_guard {
            survey
                .refusals
                .push("another switch is under way on it; wait until that has ended".to_owned());
        }
        survey.warn_of_container_limits(facts);
        survey
    }

    fn warn_of_container_limits(&mut self, facts: &Facts) {
        let is_other_architecture =
            |name: &&String| !name.ends_with("86") && *name != std::env::consts::ARCH;
        if let Some(name) = facts
            .processor
            .as_ref()
            .filter(|name| !name.is_empty())
            .filter(is_other_architecture)
        {
            self.warnings.push(format!(
                "its programs are made for {name}, and run only on such a host"
            ));
        }
        if !facts.devices.is_empty() {
            let devices = list_first_few(&facts.devices);
            self.warnings.push(format!(
                "a container has no {devices}; if the PBX needs that, {USE_VM_ADVICE}"
            ));
        }
        let is_active = |name: &&str| facts.units.is_active(&format!("{name}.service"));
        for name in SERVICES_NEEDING_A_KERNEL.into_iter().filter(is_active) {
            self.warnings.push(format!(
                "{name} does not work in a container; if the PBX needs it, {USE_VM_ADVICE}"
            ));
        }
        for name in CLUSTER_MANAGERS.into_iter().filter(is_active) {
            self.warnings.push(format!(
                "{name} gives up its disks and addresses when the switch stops it, and a peer may take over; \
                 end that cluster first, and mount its disks by hand"
            ));
        }
    }

    /// Adds the machine's addresses that the server does not have.
    pub(super) fn add_addresses(&mut self, facts: &Facts, of_server: &[IpAddr]) {
        let lost = facts
            .addresses
            .iter()
            .filter(|(_, address)| !of_server.contains(address));
        let lost = Vec::from_iter(lost.map(|(nic, address)| format!("{address} on {nic}")));
        if !lost.is_empty() {
            let advice = "`palisade server address add` gives it further ones";
            self.warnings.push(format!(
                "the server does not get {}; {advice}",
                list_first_few(&lost)
            ));
        }
    }

    /// Adds what the switch would stop, and its obstacles. With `is_switching_now`, this command
    /// switches the machine off, so each obstacle is a refusal.
    pub(super) fn add_switch(&mut self, facts: &Facts, order: &StopOrder, is_switching_now: bool) {
        self.stopped_units = order.waves.concat();
        let scopes = facts.units.scopes();
        if !scopes.is_empty() {
            let names = list_first_few(&scopes);
            self.warnings.push(format!(
                "the switch does not stop {names}, since systemd could not start that again"
            ));
        }
        let obstacles = if is_switching_now {
            &mut self.refusals
        } else {
            &mut self.warnings
        };
        let has_no_unit = facts.sip.is_some() && order.waves.is_empty();
        if has_no_unit || !order.loose_processes.is_empty() {
            obstacles.push(
                "--switch-off cannot stop its PBX, which runs in no service of systemd; start it as a service, \
                 or stop it yourself and leave --switch-off out"
                    .to_owned(),
            );
        }
        if !facts.programs.contains("ip") {
            obstacles
                .push("--switch-off needs `ip` there; install its package iproute2".to_owned());
        }
    }

    pub(super) fn add_files(&mut self, facts: &Facts, files: &Files, selection: &Selection) {
        self.parts.clone_from(&files.parts);
        self.left_out.extend(selection.left_out_mounts.clone());
        for path in &files.unreadable {
            self.left_out
                .entry(path.clone())
                .or_insert_with(|| "not even root can read it there".to_owned());
        }
        for path in &files.skipped {
            let reason = if selection.excluded.contains(path) {
                "--exclude names it"
            } else {
                "it is swap space"
            };
            self.left_out.insert(path.clone(), reason.to_owned());
        }
        for path in selection
            .excluded
            .iter()
            .filter(|path| !files.has_skipped(path))
        {
            self.warnings.push(format!(
                "--exclude {path} fits nothing; give the path without links and patterns"
            ));
        }
        if !files.with_foreign_owner.is_empty() {
            let paths = list_first_few(&files.with_foreign_owner);
            self.warnings.push(format!(
                "an owner or a group above 65535 becomes nobody: {paths}"
            ));
        }
        // Refuse a list that lacks the operating system, since the pass would remove all files of
        // the server.
        for needed in ["/etc/passwd"]
            .into_iter()
            .chain(facts.init.as_deref())
            .filter(|path| !files.has(path))
        {
            self.refusals.push(format!(
                "{needed} would not come, so the files are no whole system"
            ));
        }
    }

    /// Adds the size and the duration of the pass. `rate` is in bytes a second.
    pub(super) fn add_changes(&mut self, changes: &Changes, bytes: u64, rate: Option<f64>) {
        self.files = changes.pass.files;
        self.bytes = bytes;
        let for_entries = changes.pass.sent.len() as f64 * SECONDS_FOR_ENTRY;
        self.seconds = rate.map(|rate| (bytes as f64 / rate + for_entries).ceil() as u64);
        self.removed.extend(changes.removals.iter().cloned());
        for folder in &changes.lost_mounts {
            self.refusals.push(format!(
                "{folder} was a mount, and is none now; {}",
                advice_for_lost_mount(folder)
            ));
        }
    }

    pub(super) const fn set_only_changes(&mut self) {
        self.only_changes = true;
    }

    /// Prints the survey, and fails with all causes if the migration is refused.
    pub(super) fn print_and_check(&self) -> Result<(), Failure> {
        output::set_result_member("survey", self);
        for line in &self.lines() {
            println!("{}", escape_for_terminal(line));
        }
        if self.refusals.is_empty() {
            return Ok(());
        }
        let causes = String::from_iter(
            self.refusals
                .iter()
                .map(|cause| format!("\n  {}", escape_for_terminal(cause))),
        );
        Err(Failure::Refused(format!(
            "{} cannot move in, and nothing was copied:{causes}",
            self.machine
        )))
    }

    fn lines(&self) -> Vec<String> {
        let system = self.system.as_deref().unwrap_or("an unknown system");
        let sip = self
            .sip_port
            .map_or_else(|| "no SIP".to_owned(), |port| format!("SIP on port {port}"));
        let mut lines = vec![format!("{} runs {system}, and serves {sip}", self.machine)];
        if !self.parts.is_empty() {
            lines.extend(self.lines_of_files());
        }
        if !self.stopped_units.is_empty() {
            let services = self
                .stopped_units
                .iter()
                .filter_map(|name| name.strip_suffix(".service"));
            lines.push(format!(
                "the switch stops, in this order: {}",
                Vec::from_iter(services).join(" ")
            ));
        }
        lines.extend(
            self.warnings
                .iter()
                .map(|warning| format!("attention: {warning}")),
        );
        lines
    }

    fn lines_of_files(&self) -> Vec<String> {
        let amount = |files, bytes| {
            format!(
                "{}, {}",
                counted(files, "file", "files"),
                format_bytes(bytes)
            )
        };
        let time = self
            .seconds
            .map(|seconds| format!(", in about {}", format_seconds(seconds)));
        let what = if self.only_changes {
            "changes that will come"
        } else {
            "will come"
        };
        let mut lines = vec![format!(
            "{what}: {}{}",
            amount(self.files, self.bytes),
            time.unwrap_or_default()
        )];
        let mut parts = if self.only_changes {
            Vec::new()
        } else {
            Vec::from_iter(&self.parts)
        };
        parts.sort_by_key(|part| std::cmp::Reverse(part.bytes));
        let part_line =
            |part: &&Part| format!("  {}: {}", part.folder, amount(part.files, part.bytes));
        lines.extend(parts.iter().take(MAX_PARTS).map(part_line));
        if parts.len() > MAX_PARTS {
            lines.push(format!("  and {} smaller ones", parts.len() - MAX_PARTS));
        }
        lines.push("will not come:".to_owned());
        lines.push(format!(
            "  {}: they are the kernel's",
            KERNEL_FOLDERS.join(", ")
        ));
        let mut by_reason = BTreeMap::<_, Vec<_>>::new();
        for (path, reason) in &self.left_out {
            by_reason.entry(reason).or_default().push(path);
        }
        lines.extend(
            by_reason
                .iter()
                .map(|(reason, paths)| format!("  {}: {reason}", list_first_few(paths))),
        );
        let removed = Vec::from_iter(
            self.removed
                .iter()
                .map(|(path, count)| (path.clone(), *count)),
        );
        lines.extend(
            removals_text(&removed)
                .map(|summary| format!("will be removed from the server: {summary}")),
        );
        lines
    }
}

pub(super) fn advice_for_lost_mount(folder: &str) -> String {
    format!(
        "mount it so that it stays when the services stop, or add `--exclude {folder}`, with which the server \
         keeps the files that it has of it"
    )
}

/// Says how many files are removed, and which folders lose the most. `None` if there are none.
pub(super) fn removals_text(removals: &[(String, u64)]) -> Option<String> {
    let mut by_folder = BTreeMap::<&str, Vec<_>>::new();
    for (path, count) in removals {
        let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
        by_folder.entry(folder).or_default().push((path, *count));
    }
    let mut folder_totals =
        Vec::from_iter(by_folder.iter().map(|(folder, paths)| match paths[..] {
            [(path, 1)] => (1, path.clone()),
            [(path, count)] => (count, format!("{count} in {path}/")),
            _ => {
                let count: u64 = paths.iter().map(|(_, count)| count).sum();
                (count, format!("{count} in {folder}/"))
            }
        }));
    folder_totals.sort_by_key(|(count, _)| std::cmp::Reverse(*count));
    let total = folder_totals.iter().map(|(count, _)| count).sum();
    let names = Vec::from_iter(folder_totals.into_iter().map(|(_, text)| text));
    (total > 0).then(|| {
        format!(
            "{} ({})",
            counted(total, "file", "files"),
            list_first_few(&names)
        )
    })
}

/// The first few of a list, and how many follow.
fn list_first_few<T: std::fmt::Display>(items: impl IntoIterator<Item = T>) -> String {
    let mut items = items.into_iter();
    let first =
        Vec::from_iter(items.by_ref().take(MAX_NAMES).map(|name| name.to_string())).join(", ");
    match items.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_causes_are_named_at_once_and_a_doubt_refuses_nothing() {
        let facts = Facts::parse("has find\ninit /sbin/init\nsystemd 219\ndevice /dev/dahdi");
        let survey = Survey::of("old".to_owned(), &facts, Some(false));
        let Err(Failure::Refused(causes)) = survey.print_and_check() else {
            panic!("it is not refused")
        };
        assert!(
            causes.contains("no GNU tar") && causes.contains("systemd 219"),
            "{causes}"
        );
        assert!(
            survey
                .lines()
                .iter()
                .any(|line| line.contains("/dev/dahdi") && line.contains("a VM"))
        );
        assert_eq!(Survey::of("old".to_owned(), &facts, None).refusals.len(), 1);
    }

    #[test]
    fn removals_are_summed_for_each_folder() {
        let removals = [("/a/1", 1), ("/a/2", 1), ("/b", 1), ("/c/old", 50)];
        let words = removals_text(&removals.map(|(path, count)| (path.to_owned(), count)));
        assert_eq!(
            words.as_deref(),
            Some("53 files (50 in /c/old/, 2 in /a/, /b)")
        );
        assert_eq!(removals_text(&[]), None);
    }
}
