//! The passes of `palisade server import` of a machine: the first one, and those with changes.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it reads files in threads"
)]

use std::collections::BTreeSet;
use std::io::Write;
use std::net::IpAddr;
use std::sync::mpsc;
use std::thread;

use anyhow::anyhow;
use api_types::compute::{MovedIn, Server, StartedTask};
use engine_protocol::{ImportPass, ImportResult, Listing, format_bytes};
use log_format::event::DEFAULT_SIP_PORT;
use serde::de::DeserializeOwned;

use super::facts::{Facts, Sip};
use super::files::{Changes, Files, Selection};
use super::old_machine::OldMachine;
use super::record::{RECORD_FILE, Record};
use super::survey::{Survey, removals_text};
use super::{Import, OldMachineDefaults, placement};
use crate::client::{ChangeRequest, percent_encoded};
use crate::compute::{display, submit_empty};
use crate::failover::switch;
use crate::print::{counted, escape_for_terminal};
use crate::progress::{ProgressWriter, clear_status_line};
use crate::servers::copy::{interruption_failure, send_stream};
use crate::tasks;
use crate::{Failure, Host, block_on, body_or_failure};

/// A server gets the memory of its old machine, rounded up to a multiple of this.
const MEMORY_STEP: u64 = 256 << 20;
/// The maximum memory that a server inherits from its old machine, since a container may report all
/// the memory of its host.
const MAX_INHERITED_MEMORY: u64 = 4 << 30;
/// The approximate overhead of each entry in a tar archive.
const ENTRY_BYTES: u64 = 1_800;

/// An old machine, with the facts that this command has read from it.
pub(super) struct MigrationSource<'a> {
    pub(super) old: &'a OldMachine,
    pub(super) facts: Facts,
    selection: Selection,
    /// The folders of the disks that earlier passes have copied.
    earlier_mounts: BTreeSet<String>,
}

impl<'a> MigrationSource<'a> {
    pub(super) fn inspect(old: &'a OldMachine, record: Record) -> Result<Self, Failure> {
        let facts = old.read_facts()?;
        let selection = Selection::of(&facts, record.excluded);
        Ok(Self {
            old,
            facts,
            selection,
            earlier_mounts: record.mounts,
        })
    }

    /// Reads the machine's facts again, and keeps the mounts that this command has found before.
    pub(super) fn inspect_again(&self) -> Result<Self, Failure> {
        let mut record = self.selection.to_record();
        record.mounts.extend(self.earlier_mounts.iter().cloned());
        Self::inspect(self.old, record)
    }

    fn begin_survey(&self, arguments: &Import) -> Survey {
        let own_groups = if arguments.host.is_remote() {
            None
        } else {
            std::fs::read_to_string("/proc/self/cgroup").ok()
        };
        let has_cgroup_v1 = own_groups.map(|groups| groups.contains("name=systemd"));
        let mut survey = Survey::of(self.old.name(), &self.facts, has_cgroup_v1);
        let order = self.facts.units.stop_order(&self.facts.sip_processes());
        survey.add_switch(&self.facts, &order, arguments.switch_off);
        survey
    }

    /// Lists the machine and the server at the same time.
    pub(super) fn compare(&self, host: &Host, name: &str) -> Result<(Files, Changes), Failure> {
        let (begin, has_begun) = mpsc::channel();
        let (files, copy) = thread::scope(|scope| {
            // The server's list must not be begun before the machine's; see `Listing::pass_to`.
            let copy = scope.spawn(move || has_begun.recv().ok().map(|()| list_server(host, name)));
            let files = self.old.list_files(&self.selection, move || {
                let _ = begin.send(());
            });
            (files, copy.join().ok().flatten())
        });
        let files = files?;
        let copy = copy.ok_or_else(|| anyhow!("the server's files were not listed"))??;
        let changes = files.changes_to(copy, &self.selection, &self.earlier_mounts);
        Ok((files, changes))
    }

    /// Makes the server's files equal to the machine's. Returns the answer and a summary.
    pub(super) fn copy_files(
        &self,
        host: &Host,
        name: &str,
        changes: Changes,
    ) -> Result<(MovedIn, String), Failure> {
        let Changes { pass, removals, .. } = changes;
        let files = counted(pass.files, "changed file", "changed files");
        let removed = removals_text(&removals).unwrap_or_else(|| "no file".to_owned());
        let bytes = format_bytes(pass.bytes);
        let summary = format!(
            "brought {files} from {}: {bytes}; removed {}",
            self.old.name(),
            escape_for_terminal(&removed)
        );
        let mut removal_list = Vec::new();
        for path in pass.removed.iter().chain([&Vec::new()]) {
            removal_list.extend_from_slice(path);
            removal_list.push(0);
        }
        let request = api_change!(UPDATE_IMPORTED_SERVER, name).with_query("changes=true");
        Ok((self.send_pass(host, &request, removal_list, pass)?, summary))
    }

    /// Sends `start`, and then an archive of the pass.
    fn send_pass<T: DeserializeOwned>(
        &self,
        host: &Host,
        request: &ChangeRequest,
        start: Vec<u8>,
        pass: ImportPass,
    ) -> Result<T, Failure> {
        let old = self.old.clone();
        let record = self.selection.to_record();
        let interfaces = self.facts.interfaces_text();
        let copy = move |out: &mut dyn Write| {
            out.write_all(&start)?;
            record.write(&interfaces, out)?;
            let total = pass
                .bytes
                .saturating_add(ENTRY_BYTES * pass.sent.len() as u64);
            old.write_tar(
                &pass.sent,
                &mut ProgressWriter::new(out, "importing", Some(total)),
            )
        };
        let answer = block_on(send_stream(host, request, &self.old.name(), copy));
        clear_status_line();
        answer
    }
}

/// Runs the first pass: prints the survey, and then copies everything. Returns `None` after a dry
/// run.
pub(super) fn first_pass_over_ssh(
    arguments: &Import,
    old: &OldMachine,
) -> Result<Option<FirstPass>, Failure> {
    let record = Record {
        excluded: arguments.exclude.iter().cloned().collect(),
        ..Record::default()
    };
    let source = MigrationSource::inspect(old, record)?;
    let MigrationSource {
        facts, selection, ..
    } = &source;
    let former_address = placement::former_address(arguments, facts)?;
    let chosen_address: Option<IpAddr> = arguments
        .address
        .as_ref()
        .and_then(|text| text.parse().ok());
    let address = chosen_address.or(former_address);
    let mut survey = source.begin_survey(arguments);
    survey.add_addresses(facts, address.as_slice());
    let mut pass = ImportPass::default();
    let mut bytes = 0;
    if facts.programs.contains("find") {
        let files = old.list_files(selection, || ())?;
        let changes = files.changes_to(Listing::default(), selection, &BTreeSet::new());
        bytes = files.bytes();
        survey.add_files(facts, &files, selection);
        survey.add_changes(&changes, bytes, old.measure_rate());
        pass = changes.pass;
    }
    let former = OldMachineDefaults {
        address: former_address.map(|address| address.to_string()),
        mac: former_address.and(facts.mac).map(|mac| mac.to_string()),
        memory_bytes: facts.memory_bytes.map(|bytes| {
            bytes
                .min(MAX_INHERITED_MEMORY)
                .next_multiple_of(MEMORY_STEP)
        }),
        check: facts
            .sip
            .filter(|sip| *sip != Sip::Plain(DEFAULT_SIP_PORT))
            .map(Sip::health_check),
    };
    let request = arguments.import_request(&former);
    let mut refusals = placement::refusals(arguments, address, bytes)?;
    // The leader names only its first cause, which would repeat one of these refusals.
    if refusals.is_empty() {
        refusals.extend(placement::refusal_of_leader(&arguments.host, &request)?);
    }
    survey.refusals.extend(refusals);
    survey.print_and_check()?;
    if arguments.dry_run {
        return Ok(None);
    }
    let files = counted(pass.files, "file", "files");
    let started = source.send_pass(&arguments.host, &request, Vec::new(), pass)?;
    println!(
        "brought {files} from {}: {}",
        old.name(),
        format_bytes(bytes)
    );
    Ok(Some(FirstPass {
        started,
        serves_sip: facts.sip.is_some(),
    }))
}

pub(super) struct FirstPass {
    pub(super) started: StartedTask,
    /// Whether the old machine is known to serve phones.
    pub(super) serves_sip: bool,
}

/// Prints what the first pass has done, and waits for the restore test.
pub(super) fn finish_first_pass(
    arguments: &Import,
    moved: &MovedIn,
    serves_sip: bool,
) -> Result<(), Failure> {
    print_changes(moved);
    let server = placement::read_server(
        &arguments.host,
        arguments.name.as_deref().unwrap_or_default(),
    )?;
    println!(
        "{}, with {} of memory",
        display::format_location(&server),
        format_bytes(server.memory_bytes)
    );
    let name = escape_for_terminal(&server.name);
    if let Some(task) = &moved.test_boot {
        let task = tasks::wait_until_task_ends(&arguments.host, task)?;
        switch::print_restore_test_result(&task);
        if serves_sip && task.answers_sip != Some(true) {
            println!("attention: {}", advice_for_silent_copy(&name));
            return Ok(());
        }
    }
    println!("it stays stopped, so that it takes no call of the old machine. To finish the move:");
    match arguments.from_ssh.as_ref().map(OldMachine::name) {
        Some(old) => {
            println!("  palisade server import --from-ssh {old} --as {name} --update --switch-off")
        }
        None => println!(
            "  switch that off, and run `palisade server start {name}`, or with a newer archive \
             `palisade server import FILE --as {name} --update`"
        ),
    }
    Ok(())
}

pub(super) fn advice_for_silent_copy(name: &str) -> String {
    format!(
        "the old machine serves SIP and the new server does not, so it cannot be switched off. Mend on the old machine \
         what the PBX lacks in a container, or keep it a VM. If the health check is wrong, change it with \
         `palisade server set {name} --check`"
    )
}

pub(super) fn print_changes(moved: &MovedIn) {
    if !moved.changes.is_empty() {
        println!("changed for a container; the originals are in its /var/lib/palisade/set-aside:");
    }
    for change in &moved.changes {
        println!("  {}", escape_for_terminal(change));
    }
    for note in &moved.notes {
        println!("attention: {}", escape_for_terminal(note));
    }
}

fn list_server(host: &Host, name: &str) -> Result<Listing, Failure> {
    let mut bytes = Vec::new();
    block_on(async {
        let answer = host
            .client()?
            .fetch_file(&api_path!(LIST_IMPORTED_FILES, name), &mut bytes)
            .await;
        body_or_failure(answer.map_err(|error| {
            interruption_failure(error, "the list of the server's files was interrupted")
        })?)
    })?;
    Listing::parse(&bytes).map_err(|start| {
        anyhow!(
            "the server's list of files has '{}'",
            escape_for_terminal(&start)
        )
        .into()
    })
}

/// Reads what earlier passes have recorded in the server. A server that was imported from an
/// archive has no such record.
fn read_record(host: &Host, name: &str) -> Result<Record, Failure> {
    let url = format!(
        "{}?path={}",
        api_path!(DOWNLOAD_FROM_SERVER, name),
        percent_encoded(RECORD_FILE)
    );
    let mut json = Vec::new();
    let answer = block_on(host.client()?.fetch_file(&url, &mut json))?;
    if answer.status == 404 {
        return Ok(Record::default());
    }
    body_or_failure(answer)?;
    Record::parse(&json).map_err(|reason| {
        anyhow!(
            "read {RECORD_FILE} of {}: {}",
            escape_for_terminal(name),
            escape_for_terminal(&reason)
        )
        .into()
    })
}

/// Runs a later pass: prints the survey, and then copies the changes while the machine keeps
/// running. Returns `None` after a dry run.
pub(super) fn update_over_ssh<'a>(
    arguments: &Import,
    server: &Server,
    old: &'a OldMachine,
) -> Result<Option<MigrationSource<'a>>, Failure> {
    let host = &arguments.host;
    let name = escape_for_terminal(&server.name);
    if server.template != ImportResult::ORIGIN {
        let advice = "so it takes no second pass; import under a new name";
        return Err(Failure::Refused(format!(
            "{name} has not moved in from a machine, {advice}"
        )));
    }
    let mut record = read_record(host, &server.name)?;
    record.excluded.extend(arguments.exclude.iter().cloned());
    let source = MigrationSource::inspect(old, record)?;
    let mut survey = source.begin_survey(arguments);
    survey.set_only_changes();
    survey.add_addresses(&source.facts, &placement::addresses_of(server));
    if !source.facts.programs.contains("find") {
        return survey.print_and_check().map(|()| None);
    }
    let (files, changes) = source.compare(host, &server.name)?;
    survey.add_files(&source.facts, &files, &source.selection);
    survey.add_changes(
        &changes,
        changes.pass.bytes.min(files.bytes()),
        old.measure_rate(),
    );
    survey
        .refusals
        .extend(placement::disk_refusal(server.disk_bytes, files.bytes()));
    survey.print_and_check()?;
    if arguments.dry_run {
        return Ok(None);
    }
    let (moved, summary) = source.copy_files(host, &server.name, changes)?;
    println!("{summary}");
    print_changes(&moved);
    Ok(Some(source))
}

/// Starts the server after a pass without `--switch-off`, unless the old machine still answers or
/// holds the server's address.
pub(super) fn start_unless_old_machine_serves(
    arguments: &Import,
    server: &Server,
    source: &MigrationSource<'_>,
) -> Result<(), Failure> {
    let name = escape_for_terminal(&server.name);
    let old = source.old.name();
    let has_address = placement::addresses_of(server)
        .iter()
        .any(|address| source.facts.nic_with(*address).is_some());
    if arguments.no_start || (source.facts.sip.is_none() && !has_address) {
        return start_server(arguments, &server.name);
    }
    if source.facts.sip.is_some() {
        println!("{name} stays stopped, since {old} still serves; repeat this with --switch-off");
    } else {
        println!(
            "{name} stays stopped, since {old} still has its address; switch that off, and run `palisade server start {name}`"
        );
    }
    Ok(())
}

pub(super) fn start_server(
    Import { host, no_start, .. }: &Import,
    name: &str,
) -> Result<(), Failure> {
    if !no_start {
        submit_empty(host, &api_change!(START_SERVER, name))?;
    }
    println!(
        "{}",
        display::format_location(&display::wait_until_settled(host, name)?)
    );
    Ok(())
}
