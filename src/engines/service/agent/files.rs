//! Copies files into a virtual machine and out of it. The guest agent moves one plain file, and the
//! guest's own `sh` and `tar` do the rest, in a folder under `/var/tmp`.

use std::io::{Read, Write};
use std::path::Path;

use data_encoding::{BASE64, HEXLOWER};
use engine_protocol::session::GuestPath;
use log_format::event::Problem;
use serde_json::{Value, json};

use super::run;
use crate::engine::ServerDir;
use crate::problem::{IoContext, failed, invalid, missing, quoted};
use crate::qemu::agent::{Agent, decode_field};
use crate::service::session::Session;

/// The bytes of a file that one command of the agent carries.
const PART_BYTES: u64 = 512 << 10;
/// The exit codes with which the scripts below refuse the path `$2`.
const IS_MISSING: u8 = 71;
const IS_FOLDER: u8 = 72;
const IS_SPECIAL: u8 = 73;
const CHECK_SOURCE: &str = r#"[ -e "$2" ] || exit 71; [ -f "$2" ] || [ -d "$2" ] || exit 73"#;
const CHECK_TARGET: &str = r#"[ -d "$(dirname "$2")" ] || exit 71; [ ! -e "$2" ] || [ -f "$2" ] || [ -d "$2" ] || exit 73"#;
const REFUSE_FOLDER: &str = r#"[ ! -d "$2" ] || exit 72"#;
/// The script that packs a download. GNU tar exits with 1 if a file changed while it was read.
const PACK: &str = r#"top=$(readlink -f "$2"); cd "$(dirname "$top")"
    tar -cf "$1/data" -- "$(basename "$top")" || { [ $? = 1 ] && tar --version | grep -q GNU; }"#;
const UNPACK: &str = r#"mkdir "$1/top"; tar -xof "$1/data" -C "$1/top"; find "$1/top" -type f -exec chmod ug-s {} +
    find "$1/top" -mindepth 1 -maxdepth 1 -exec sh -c 'cp -RP "$0" "$1" || touch "$2/failed"' {} "$2" "$1" ';'
    [ ! -e "$1/failed" ]"#;
const INSTALL: &str = r#"cat "$1/data" >"$2""#;

/// One upload or download. Dropping it removes its temporary folder in the guest.
struct FileTransfer<'a> {
    agent: Agent,
    session: &'a Session,
    folder: String,
    path: &'a str,
}

impl<'a> FileTransfer<'a> {
    fn begin(
        server_dir: &ServerDir,
        file: &'a GuestPath,
        check: &str,
        session: &'a Session,
    ) -> Result<Self, Problem> {
        let mut random = [0; 8];
        getrandom::fill(&mut random)
            .map_err(|error| failed(format!("cannot make a random name: {error}")))?;
        let folder = format!("/var/tmp/palisade-cp-{}", HEXLOWER.encode(&random));
        let copy = Self {
            agent: Agent::find(server_dir)?,
            session,
            folder,
            path: &file.path,
        };
        let refusal = if file.is_archive { ":" } else { REFUSE_FOLDER };
        copy.run_script(&format!(
            "{check}; {refusal}; mkdir -p /var/tmp; mkdir -m 700 \"$1\""
        ))
        .map(|()| copy)
    }

    fn data_file(&self) -> String {
        format!("{}/data", self.folder)
    }

    /// Runs a script with the copy's folder as `$1`, and the user's path as `$2`.
    fn run_script(&self, text: &str) -> Result<(), Problem> {
        let command_line = [
            "sh",
            "-ec",
            &format!("umask 022; {text}"),
            "sh",
            &self.folder,
            self.path,
        ];
        let exit = run(&self.agent, &command_line, &[], self.session)?;
        let path = quoted(Path::new(self.path).display());
        match exit.code {
            0 => Ok(()),
            IS_MISSING => Err(missing(format!(
                "the server has no file or folder for {path}"
            ))),
            IS_FOLDER => Err(invalid(format!(
                "{path} is a folder; name a file, or use an archive"
            ))),
            IS_SPECIAL => Err(invalid(format!(
                "{path} is a device, a pipe or a socket; only files and folders are copied"
            ))),
            _ => {
                let errors = quoted(String::from_utf8_lossy(&exit.errors).trim().escape_debug());
                Err(failed(format!("the machine cannot copy {path}: {errors}")))
            }
        }
    }

    /// Calls `work` with the agent's handle of a file.
    fn with_file(
        &self,
        path: &str,
        mode: &str,
        work: impl FnOnce(&Value) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let handle = self
            .agent
            .execute("guest-file-open", json!({"path": path, "mode": mode}))?;
        work(&handle).and(
            self.agent
                .execute("guest-file-close", json!({"handle": handle}))
                .map(drop),
        )
    }
}

impl Drop for FileTransfer<'_> {
    fn drop(&mut self) {
        // Fails if the guest has gone.
        let _ = self.agent.execute(
            "guest-exec",
            json!({"path": "rm", "arg": ["-rf", self.folder]}),
        );
    }
}

pub(in crate::service) fn download(
    server_dir: &ServerDir,
    file: &GuestPath,
    mut session: &Session,
) -> Result<(), Problem> {
    let copy = FileTransfer::begin(server_dir, file, CHECK_SOURCE, session)?;
    session.accept()?;
    let path = if file.is_archive {
        copy.run_script(PACK).map(|()| copy.data_file())?
    } else {
        file.path.clone()
    };
    copy.with_file(&path, "rb", |handle| {
        loop {
            let part = decode_field(
                &copy.agent.execute(
                    "guest-file-read",
                    json!({"handle": handle, "count": PART_BYTES}),
                )?,
                "buf-b64",
            )?;
            if part.is_empty() {
                return Ok(());
            }
            session.write_all(&part).failed_to("send the file")?;
        }
    })
}

pub(in crate::service) fn upload(
    server_dir: &ServerDir,
    file: &GuestPath,
    session: &Session,
) -> Result<(), Problem> {
    let copy = FileTransfer::begin(server_dir, file, CHECK_TARGET, session)?;
    let mut input = session.input();
    session.accept()?;
    copy.with_file(&copy.data_file(), "wb", |handle| {
        loop {
            let mut part = Vec::new();
            if (&mut input)
                .take(PART_BYTES)
                .read_to_end(&mut part)
                .failed_to("receive the file")?
                == 0
            {
                return Ok(());
            }
            let written = copy.agent.execute(
                "guest-file-write",
                json!({"handle": handle, "buf-b64": BASE64.encode(&part)}),
            )?;
            if written.get("count") != Some(&json!(part.len())) {
                return Err(failed(
                    "the machine has written only a part; make room in its /var/tmp",
                ));
            }
        }
    })?;
    copy.run_script(if file.is_archive { UNPACK } else { INSTALL })
}
