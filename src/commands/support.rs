//! `palisade support`: lets one SSH key into this machine for a limited time.
//!
//! The system's OpenSSH runs as a unit of its own, beside the host and without needing it. systemd
//! ends the unit, with all its sessions, when the time is over; a reboot forgets it.

#![expect(
    clippy::disallowed_methods,
    reason = "a shell: it writes files and runs systemd's and OpenSSH's programs"
)]

mod files;

use std::fs::{self, DirBuilder};
use std::net::{IpAddr, Ipv4Addr, TcpListener};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process;
use std::time::Duration;

use actuators::system::{self, now};
use anyhow::{Context, bail, ensure};
use clap::{Args, Subcommand, ValueEnum};
use cli::host::DEFAULT_CONFIG_PATH;
use cli::protection::address;
use cli::{Failure, output};
use log_format::ids::CommandId;
use log_format::time::Timestamp;
use palisade::support::{Note, Step};
use projections::common::moment;
use serde::{Deserialize, Serialize};

const PORT: u16 = 2_244;
const UNIT: &str = "palisade-support";
/// The unit's runtime directory; systemd removes it at the end.
const FOLDER: &str = "/run/palisade-support";
const SSHD: &str = "/usr/sbin/sshd";
/// The maximum duration of support access. For longer access, create an account.
const MAX_DURATION: Duration = Duration::from_secs(7 * 86_400);
/// The maximum number of bytes that are read from a key file. The longest RSA key has 3 KB.
const MAX_KEY_BYTES: u64 = 16_384;
/// How often, and how many times, to check whether OpenSSH listens.
const START_POLL_INTERVAL: Duration = Duration::from_millis(50);
const START_POLLS: usize = 1_200;

#[derive(Subcommand)]
pub(super) enum Command {
    /// Let one SSH key sign in on port 2244, for a limited time
    ///
    /// The holder of the key can do all that the account can, which includes keeping access by
    /// other means. Sign-ins are in the audit log, but commands are not. A reboot closes the port.
    Open(Open),
    /// Show whether remote support is open, and for which key
    Show,
    /// Close remote support now, and end its sessions
    Close,
    /// Record a step in the audit log; OpenSSH and systemd run this
    #[command(hide = true)]
    Note {
        /// What happened
        #[arg(value_enum)]
        step: Reported,
    },
}

#[derive(Args)]
pub(super) struct Open {
    /// File with the public SSH key of the person who helps
    #[arg(long, value_name = "FILE")]
    key: PathBuf,
    /// How long, such as 30m or 4h; at most 7d
    #[arg(long = "for", value_name = "TIME", value_parser = parse_duration)]
    length: Duration,
    /// Account of this machine to which the key signs in
    #[arg(long, value_name = "NAME", default_value = "root", value_parser = files::parse_account)]
    user: String,
    /// Configuration file of the host whose audit log records it
    #[arg(long, value_name = "FILE", default_value = DEFAULT_CONFIG_PATH)]
    config: PathBuf,
}

#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Reported {
    SignIn,
    Close,
}

/// An [`Opening`] as JSON.
#[derive(Serialize)]
struct Opened<'a> {
    open: bool,
    port: u16,
    until: String,
    key: &'a str,
    user: &'a str,
}

/// The current support access, stored in the file `opening` in [`FOLDER`].
#[derive(Serialize, Deserialize)]
struct Opening {
    fingerprint: String,
    account: String,
    until: Timestamp,
    /// The host's data directory.
    data: PathBuf,
}

pub(super) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Open(arguments) => open(arguments)?,
        Command::Show if is_open() => Opening::read()?.print(),
        Command::Close if is_open() => close()?,
        Command::Show | Command::Close => {
            output::set_result_member("open", &false);
            println!("remote support is closed");
        }
        Command::Note { step } => record_step(*step)?,
    }
    Ok(())
}

fn open(arguments: &Open) -> Result<(), Failure> {
    let (key, fingerprint) = read_key(&arguments.key)?;
    let account = arguments.user.clone();
    if run_program("id", &[&account]).is_err() {
        return Err(Failure::Usage(format!(
            "'{account}' is not an account of this machine, such as root"
        )));
    }
    check_machine()?;
    let data = config::load(&arguments.config)?.data;
    if is_open() {
        return Err(Failure::Refused(format!(
            "{}; `palisade support close` ends that",
            Opening::read()?.sentence()
        )));
    }
    // Test the IPv4 port first, since OpenSSH would start even if it could listen only on IPv6.
    drop(
        TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT))
            .with_context(|| format!("listen on port {PORT}"))?,
    );
    let data = std::path::absolute(data).context("find host.data")?;
    let opening = Opening {
        fingerprint,
        account,
        until: now().after(arguments.length),
        data,
    };
    // Write the audit record first, so that there is no access without a record.
    let started = opening
        .write(&key)
        .and_then(|()| opening.write_audit_note(Step::Open, administrator(), None));
    if let Err(error) = started.and_then(|()| start_sshd(arguments.length)) {
        drop(run_program("systemctl", &["stop", UNIT]));
        drop(fs::remove_dir_all(FOLDER));
        return Err(error.into());
    }
    opening.print();
    if let Ok(host_key) = run_program(
        "ssh-keygen",
        &["-l", "-f", "/etc/ssh/ssh_host_ed25519_key.pub"],
    ) {
        output::set_result_member("host_key", &host_key.trim());
        println!("host key: {}", host_key.trim());
    }
    Ok(())
}

/// The key's line and its fingerprint.
fn read_key(path: &Path) -> Result<(String, String), Failure> {
    let key_error = |reason: &str| Failure::Usage(format!("--key '{}' {reason}", path.display()));
    let text = config::text_file::read(path)
        .map_err(|error| key_error(&format!("cannot be read: {error}")))?;
    if text.len() as u64 > MAX_KEY_BYTES {
        return Err(key_error("is too long for a public key"));
    }
    let key = files::parse_public_key(&text).map_err(key_error)?;
    // The file may be a pipe, or change meanwhile: OpenSSH gets the line that was read.
    let fingerprint_output =
        run_program("sh", &["-c", "printf %s \"$0\" | ssh-keygen -l -f -", &key]);
    match fingerprint_output
        .as_deref()
        .map(|fingerprint_output| fingerprint_output.split_whitespace().nth(1))
    {
        Ok(Some(fingerprint)) => Ok((key, fingerprint.to_owned())),
        Ok(None) | Err(_) => {
            check_machine()?;
            Err(key_error("is damaged; ask for the key again, as a file"))
        }
    }
}

fn check_machine() -> anyhow::Result<()> {
    ensure!(
        Path::new(SSHD).exists(),
        "remote support needs {SSHD}; install the package openssh-server"
    );
    ensure!(
        Path::new("/run/systemd/system").exists(),
        "remote support needs a machine that runs systemd"
    );
    ensure!(
        rustix::process::geteuid().is_root(),
        "remote support needs root; use sudo"
    );
    Ok(())
}

fn start_sshd(length: Duration) -> anyhow::Result<()> {
    // OpenSSH's own unit makes this folder, and may be switched off.
    DirBuilder::new()
        .recursive(true)
        .mode(0o755)
        .create("/run/sshd")
        .context("make /run/sshd")?;
    let arguments = [
        format!("--unit={UNIT}"),
        "--description=Palisade remote support".to_owned(),
        "--collect".to_owned(),
        format!("--property=RuntimeMaxSec={}", length.as_secs()),
        "--property=TimeoutStopSec=10".to_owned(),
        format!("--property=RuntimeDirectory={UNIT}"),
        format!("--property=BindReadOnlyPaths={FOLDER}/pam:/etc/pam.d/sshd"),
        format!("--property=ExecStopPost={FOLDER}/palisade support note close"),
    ];
    let config = format!("{FOLDER}/sshd_config");
    let arguments: Vec<&str> = arguments
        .iter()
        .map(String::as_str)
        .chain([SSHD, "-D", "-e", "-f", &config])
        .collect();
    run_program("systemd-run", &arguments)?;
    for _ in 0..START_POLLS {
        // OpenSSH writes this file once it listens.
        if runtime_file("sshd.pid").exists() {
            return Ok(());
        }
        ensure!(
            is_open(),
            "OpenSSH has ended; `journalctl -u {UNIT}` says why"
        );
        std::thread::park_timeout(START_POLL_INTERVAL);
    }
    bail!("OpenSSH does not listen; see `journalctl -u {UNIT}`")
}

fn close() -> anyhow::Result<()> {
    // The name is only for the audit record, so support is closed even if it cannot be written.
    drop(fs::write(runtime_file("closed-by"), administrator()));
    run_program("systemctl", &["stop", UNIT])?;
    output::set_result_member("open", &false);
    println!("remote support is closed, and its sessions have ended");
    Ok(())
}

fn record_step(step: Reported) -> anyhow::Result<()> {
    let opening = Opening::read()?;
    match step {
        Reported::SignIn => {
            let from = std::env::var("PAM_RHOST")
                .ok()
                .and_then(|from| from.split('%').next()?.parse().ok());
            opening.write_audit_note(Step::SignIn, "remote support".to_owned(), from)
        }
        Reported::Close => {
            let by = fs::read_to_string(runtime_file("closed-by"))
                .unwrap_or_else(|_| "systemd".to_owned());
            opening.write_audit_note(Step::Close, by, None)
        }
    }
}

impl Opening {
    fn read() -> anyhow::Result<Self> {
        let text =
            fs::read(runtime_file("opening")).with_context(|| format!("read {FOLDER}/opening"))?;
        serde_json::from_slice(&text).with_context(|| format!("read {FOLDER}/opening"))
    }

    /// Writes the files for OpenSSH. They are readable by all: none is secret, and OpenSSH reads
    /// the key as the account's user.
    fn write(&self, key: &str) -> anyhow::Result<()> {
        drop(fs::remove_dir_all(FOLDER));
        fs::create_dir(FOLDER).with_context(|| format!("make {FOLDER}"))?;
        fs::set_permissions(FOLDER, fs::Permissions::from_mode(0o755))?;
        for (name, text) in [
            ("opening", serde_json::to_string(self)?),
            ("authorized_keys", key.to_owned()),
            (
                "sshd_config",
                files::sshd_config(FOLDER, PORT, &self.account),
            ),
            ("pam", files::pam_rules(FOLDER)),
        ] {
            fs::write(runtime_file(name), text)
                .with_context(|| format!("write {FOLDER}/{name}"))?;
            fs::set_permissions(runtime_file(name), fs::Permissions::from_mode(0o644))?;
        }
        // Link the program under a path that needs no quoting, wherever it is installed.
        Ok(std::os::unix::fs::symlink(
            std::env::current_exe()?,
            runtime_file("palisade"),
        )?)
    }

    fn write_audit_note(&self, step: Step, by: String, from: Option<IpAddr>) -> anyhow::Result<()> {
        let detail = format!(
            "key={} user={} until={}",
            self.fingerprint, self.account, self.until
        );
        let from = from.unwrap_or(Ipv4Addr::LOCALHOST.into());
        let note = Note {
            id: CommandId::new(system::random()?),
            at: now(),
            step,
            by,
            from,
            detail,
        };
        note.store(&self.data)
            .context("leave a note for the audit log")
    }

    fn print(&self) {
        let Self {
            fingerprint,
            account,
            until,
            data: _,
        } = self;
        output::merge_into_result(&Opened {
            open: true,
            port: PORT,
            until: until.to_string(),
            key: fingerprint,
            user: account,
        });
        println!("{}", self.sentence());
    }

    fn sentence(&self) -> String {
        let Self {
            fingerprint,
            account,
            until,
            data: _,
        } = self;
        format!(
            "remote support is open on port {PORT} until {}: key {fingerprint} signs in as {account}",
            moment(*until)
        )
    }
}

fn parse_duration(text: &str) -> Result<Duration, String> {
    let length = Duration::from_secs(address::seconds(text)?);
    if length <= MAX_DURATION {
        Ok(length)
    } else {
        Err("support is open for 7d at most; use a time such as 4h".to_owned())
    }
}

/// Whether support is open. That includes the time in which the unit starts or stops.
fn is_open() -> bool {
    let state = run_program(
        "systemctl",
        &["show", "--property=ActiveState", "--value", UNIT],
    );
    state.is_ok_and(|state| matches!(state.trim(), "activating" | "active" | "deactivating"))
}

fn administrator() -> String {
    let user = ["SUDO_USER", "USER", "LOGNAME"]
        .into_iter()
        .find_map(|name| std::env::var(name).ok());
    user.unwrap_or_else(|| "root".to_owned())
}

fn runtime_file(name: &str) -> PathBuf {
    Path::new(FOLDER).join(name)
}

fn run_program(program: &str, arguments: &[&str]) -> anyhow::Result<String> {
    let output = process::Command::new(program)
        .args(arguments)
        .output()
        .with_context(|| format!("run {program}"))?;
    ensure!(
        output.status.success(),
        "{program}: {}",
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
