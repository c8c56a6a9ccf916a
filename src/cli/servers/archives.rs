//! `palisade server export` and `server import`: a server as one `.tar.zst`, or the migration of a
//! running machine over `ssh`. Data is streamed, and an export gets its file name only once it is
//! complete.
//!
//! A migration copies the *old machine* in *passes*: the first brings all files, and later ones the
//! changes. Before each pass a *survey* says what will be copied and what would not work. The
//! *switch* (`--switch-off`) stops the machine's services, makes the last pass, and starts the
//! server on *trial*. Meanwhile the *guard*, a script on the old machine, restarts its services if
//! the switch fails.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it reads and writes files"
)]

mod facts;
mod files;
mod guard;
mod mounts;
mod old_machine;
mod passes;
mod placement;
mod record;
mod script;
mod survey;
mod switch_over;
mod trial;
mod units;

use std::fs::{self, File};
use std::io::{self, IsTerminal, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use api_types::compute::{MovedIn, WantedState};
use clap::{Args, Subcommand};
use engine_protocol::{ImportResult, format_bytes};
use serde::Serialize;
use serde::de::DeserializeOwned;

use self::old_machine::OldMachine;
use self::passes::FirstPass;
use super::copy::{
    STANDARD_STREAM, interruption_failure, refuse_copied_link, run_until_signal, send_stream,
};
use crate::client::{ChangeRequest, ClientError, parse_non_empty};
use crate::compute::{NameArguments, display, parse_size, query_string};
use crate::print::escape_for_terminal;
use crate::progress::{ProgressWriter, clear_status_line};
use crate::tasks::Wait;
use crate::{Failure, Host, block_on, body_or_failure, output};

#[derive(Subcommand)]
pub enum Command {
    /// Write a virtual server with its settings into one .tar.zst, while it runs
    ///
    /// `palisade server export pbx1 --out pbx1.tar.zst` writes a file that `tar` unpacks too. It
    /// holds the server's passwords, and is not encrypted.
    Export {
        #[command(flatten)]
        server: NameArguments,
        #[command(flatten)]
        out: ExportTarget,
        /// Export the snapshot with this label, or the recovery point or backup with this id
        #[arg(long, value_name = "SNAPSHOT")]
        from: Option<String>,
    },
    /// Create a server from an export, or migrate an existing machine
    ///
    /// `palisade server export pbx1 --out - | ssh other palisade server import -` copies a server
    /// to another cluster, and starts it. A machine is copied while it runs; its server gets a
    /// restore test, and stays stopped until a second pass with --update.
    ///
    /// If --switch-off is interrupted after the machine has left the network, repeat the command to
    /// finish, or run `palisade server stop NAME` to go back. At the machine's own console, `touch
    /// /run/palisade-move/back` starts its services again, and `touch /run/palisade-move/off`
    /// powers it off.
    Import(Box<Import>),
}

/// Where an export goes.
#[derive(Args)]
pub struct ExportTarget {
    /// The file to write, or - for standard output
    #[arg(long, value_name = "FILE", value_parser = parse_non_empty)]
    out: String,
}

const FIRST_PASS_ONLY: [&str; 11] = [
    "network",
    "address",
    "mac",
    "memory",
    "isolated",
    "with_trunks",
    "keep_settings",
    "disk",
    "on",
    "pool",
    "partition",
];

#[derive(Args)]
pub struct Import {
    /// An export, a machine's root as a tar archive, a container's vzdump, or - for standard input
    #[arg(value_parser = parse_non_empty, required_unless_present = "from_ssh")]
    file: Option<String>,
    /// Copy this running machine, as root or with sudo. It needs tar, find and ip
    #[arg(long, value_name = "USER@HOST", value_parser = OldMachine::parse, conflicts_with = "file", requires = "name")]
    from_ssh: Option<OldMachine>,
    /// Apply the machine's changes and deletions to its stopped server, and start the server unless
    /// the machine still answers or holds its address
    #[arg(long, requires = "name", conflicts_with_all = FIRST_PASS_ONLY)]
    update: bool,
    /// With --from-ssh and --update: stop the machine's services for the last changes, and power it
    /// off once the server has passed its health check. If it fails that, the machine's services
    /// are started again
    #[arg(long, requires = "update", conflicts_with = "file")]
    switch_off: bool,
    /// With --from-ssh: leave this file or folder out, also in later passes. It can be repeated
    #[arg(long, value_name = "PATH", value_parser = record::parse_path, conflicts_with = "file")]
    exclude: Vec<String>,
    /// With --from-ssh: only print what would be copied, what would be left out, and what would not
    /// work
    #[arg(long, conflicts_with = "file")]
    dry_run: bool,
    /// The new server's name [default: the name in the export]
    #[arg(long = "as", visible_alias = "name", value_name = "NAME")]
    name: Option<String>,
    /// The new server's network [default: the network that it had]
    #[arg(long, value_name = "NAME")]
    network: Option<String>,
    /// The new server's IP address [default: the address that it had, if that is free]
    #[arg(long)]
    address: Option<String>,
    /// The new server's MAC address [default: the one that it had, if that is known and free]
    #[arg(long)]
    mac: Option<String>,
    /// The new server's memory, such as 2G [default: what it had, over ssh at most 4G; or else 2G]
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    memory: Option<u64>,
    /// Import the server without a network interface
    #[arg(long, conflicts_with_all = ["network", "address", "mac"])]
    isolated: bool,
    /// Enable the server's trunks even if the exported server may still run
    #[arg(long)]
    with_trunks: bool,
    /// Also keep settings that weaken security, such as a disabled anti-spoofing filter. Use it
    /// only for data that no customer could change
    #[arg(long)]
    keep_settings: bool,
    /// The size of the server's disk, such as 20G [default: the one that it had]
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    disk: Option<u64>,
    /// The host that runs the server [default: as for `palisade server add`]
    #[arg(long = "host", visible_alias = "on", value_name = "HOST")]
    on: Option<String>,
    /// The storage pool for the server's volume [default: the host's first]
    #[arg(long, value_name = "NAME")]
    pool: Option<String>,
    /// The customer that owns the server [default: that of the exported server, if this cluster
    /// knows it]
    #[arg(id = "partition", long = "customer", value_name = "NAME")]
    customer: Option<String>,
    /// Do not start the server after importing it
    #[arg(long)]
    no_start: bool,
    #[command(flatten)]
    host: Host,
}

pub(crate) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Export {
            server: NameArguments { name, host },
            out,
            from,
        } => {
            let query = query_string(&[("point", from.as_deref())]);
            out.export(
                host,
                &format!("{}?{query}", api_path!(EXPORT_SERVER, name)),
                name,
            )
        }
        Command::Import(arguments) => import(arguments),
    }
}

/// The JSON result of an export.
#[derive(Serialize)]
struct Exported<'a> {
    file: &'a str,
    bytes: u64,
}

/// A private file beside its destination. Dropping it removes the file, unless it was renamed into
/// place.
struct TemporaryFile {
    file: File,
    path: PathBuf,
    destination: PathBuf,
}

impl TemporaryFile {
    fn beside(target: &Path) -> io::Result<Self> {
        refuse_copied_link(target)?;
        let destination = fs::canonicalize(target).or_else(|_| std::path::absolute(target))?;
        let path =
            destination.with_file_name(format!(".palisade-export-{}.part", std::process::id()));
        let file = File::options()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path)?;
        Ok(Self {
            file,
            path,
            destination,
        })
    }

    fn commit(self) -> io::Result<()> {
        self.file.sync_all()?;
        fs::rename(&self.path, &self.destination)
    }
}

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        drop(fs::remove_file(&self.path));
    }
}

impl ExportTarget {
    /// Writes the export at this path of the API. `what` names it for the user.
    pub(crate) fn export(&self, host: &Host, url: &str, what: &str) -> Result<(), Failure> {
        if let Some(stream) = self.open_stream()? {
            // Install no handler: a signal should end this process just as it ends the rest of its
            // pipeline.
            return block_on(self.download(host, url, &stream))
                .map(|bytes| self.record_result(bytes));
        }
        let draft = TemporaryFile::beside(Path::new(&self.out))
            .map_err(|error| self.write_failure(&error))?;
        let bytes = run_until_signal(self.download(host, url, &draft.file))??;
        draft.commit().map_err(|error| self.write_failure(&error))?;
        self.record_result(bytes);
        println!(
            "exported {} to {}: {}",
            escape_for_terminal(what),
            escape_for_terminal(&self.out),
            format_bytes(bytes)
        );
        Ok(())
    }

    fn record_result(&self, bytes: u64) {
        output::merge_into_result(&Exported {
            file: &self.out,
            bytes,
        });
    }

    /// Opens standard output, a named pipe or a device; `None` for a regular file.
    fn open_stream(&self) -> Result<Option<File>, Failure> {
        let usage = |reason: &str| {
            Err(Failure::Usage(format!(
                "{reason}; name a file, such as --out pbx1.tar.zst"
            )))
        };
        let opened = match fs::metadata(&self.out) {
            _ if self.out == STANDARD_STREAM && output::is_json() => {
                return usage("standard output cannot hold both the export and JSON");
            }
            _ if self.out == STANDARD_STREAM => {
                io::stdout().as_fd().try_clone_to_owned().map(File::from)
            }
            Ok(metadata) if metadata.is_dir() => {
                return usage(&format!("'{}' is a folder", escape_for_terminal(&self.out)));
            }
            Ok(metadata) if !metadata.is_file() => File::options().write(true).open(&self.out),
            Ok(_) | Err(_) => return Ok(None),
        };
        match opened.map_err(|error| self.write_failure(&error))? {
            stream if stream.is_terminal() => usage("a terminal cannot show an export"),
            stream => Ok(Some(stream)),
        }
    }

    /// Downloads the export into `file`, and returns the number of bytes.
    async fn download(&self, host: &Host, url: &str, file: &File) -> Result<u64, Failure> {
        let mut out = ProgressWriter::new(file, "exporting", None);
        let answer = host.client()?.fetch_file(url, &mut out).await;
        clear_status_line();
        if let Err(ClientError::Body(cause)) = &answer {
            return Err(self.write_failure(cause));
        }
        body_or_failure(answer.map_err(|error| {
            interruption_failure(error, "the export was interrupted, and is not whole")
        })?)?;
        Ok(out.bytes_written())
    }

    fn write_failure(&self, cause: &dyn std::fmt::Display) -> Failure {
        anyhow!(
            "write the export to '{}': {cause}",
            escape_for_terminal(&self.out)
        )
        .into()
    }
}

/// The old machine's settings, which are the defaults for the options that the user has not given.
#[derive(Default)]
struct OldMachineDefaults {
    address: Option<String>,
    mac: Option<String>,
    memory_bytes: Option<u64>,
    check: Option<String>,
}

impl Import {
    fn import_request(&self, former: &OldMachineDefaults) -> ChangeRequest {
        let query = query_string(&[
            ("name", self.name.as_deref()),
            ("network", self.network.as_deref()),
            (
                "address",
                self.address.as_deref().or(former.address.as_deref()),
            ),
            ("mac", self.mac.as_deref().or(former.mac.as_deref())),
            ("isolated", self.isolated.then_some("true")),
            ("with_trunks", self.with_trunks.then_some("true")),
            ("keep_settings", self.keep_settings.then_some("true")),
            (
                "disk_bytes",
                self.disk.map(|bytes| bytes.to_string()).as_deref(),
            ),
            (
                "memory_bytes",
                self.memory
                    .or(former.memory_bytes)
                    .map(|bytes| bytes.to_string())
                    .as_deref(),
            ),
            ("check", former.check.as_deref()),
            ("host", self.on.as_deref()),
            ("pool", self.pool.as_deref()),
            ("partition", self.customer.as_deref()),
            ("start", self.no_start.then_some("false")),
        ]);
        api_change!(IMPORT_SERVER).with_query(&query)
    }
}

fn import(arguments: &Import) -> Result<(), Failure> {
    let host = &arguments.host;
    let name = arguments.name.as_deref().unwrap_or_default();
    let file = arguments.file.as_deref().unwrap_or_default();
    let first_pass = match (&arguments.from_ssh, arguments.update) {
        (Some(old), true) => return update_over_ssh(arguments, name, old),
        (None, true) => {
            let moved: MovedIn = send_file(host, &api_change!(UPDATE_IMPORTED_SERVER, name), file)?;
            passes::print_changes(&moved);
            return passes::start_server(arguments, name);
        }
        (Some(old), false) => passes::first_pass_over_ssh(arguments, old)?,
        (None, false) => {
            let started = send_file(
                host,
                &arguments.import_request(&OldMachineDefaults::default()),
                file,
            )?;
            Some(FirstPass {
                started,
                serves_sip: false,
            })
        }
    };
    let Some(FirstPass {
        started,
        serves_sip,
    }) = first_pass
    else {
        return Ok(());
    };
    print_dropped(&started.dropped);
    crate::networks::forwards::print_lost(started.lost.as_ref());
    let task = Wait { no_wait: false }.wait_for_task(host, &started)?;
    match &started.moved_in {
        Some(moved) => passes::finish_first_pass(arguments, moved, serves_sip),
        None => task.map_or(Ok(()), |task| display::wait_and_print_location(host, &task)),
    }
}

fn update_over_ssh(arguments: &Import, name: &str, old: &OldMachine) -> Result<(), Failure> {
    let server = placement::read_server(&arguments.host, name)?;
    let is_on = server.wanted == WantedState::Running && server.template == ImportResult::ORIGIN;
    if is_on && arguments.switch_off && !arguments.dry_run {
        return switch_over::resume(arguments, &server, old);
    }
    match passes::update_over_ssh(arguments, &server, old)? {
        Some(source) if arguments.switch_off => switch_over::run(arguments, &server, &source),
        Some(source) => passes::start_unless_old_machine_serves(arguments, &server, &source),
        None => Ok(()),
    }
}

fn send_file<T: DeserializeOwned>(
    host: &Host,
    request: &ChangeRequest,
    file: &str,
) -> Result<T, Failure> {
    let opened = if file == STANDARD_STREAM {
        io::stdin().as_fd().try_clone_to_owned().map(File::from)
    } else {
        File::open(file)
    };
    let mut input = opened.map_err(|error| {
        Failure::Usage(format!("read '{}': {error}", escape_for_terminal(file)))
    })?;
    if input.is_terminal() {
        return Err(Failure::Usage(
            "an archive cannot be typed; name its file, or pipe it in".to_owned(),
        ));
    }
    let total = input
        .metadata()
        .ok()
        .filter(fs::Metadata::is_file)
        .map(|file| file.len());
    let copy = move |inner: &mut dyn Write| {
        io::copy(
            &mut input,
            &mut ProgressWriter::new(inner, "importing", total),
        )
        .map(drop)
    };
    let answer = block_on(send_stream(host, request, file, copy));
    clear_status_line();
    answer
}

/// Prints the settings of a manifest that the new server did not get.
pub(crate) fn print_dropped(settings: &[String]) {
    if !settings.is_empty() {
        let names = escape_for_terminal(&settings.join(", "));
        println!(
            "left out, since a manifest may not choose them: {names}; the provider keeps them with --keep-settings"
        );
    }
}
