//! Queues notes about remote support for the audit log.
//!
//! Support is often needed while the host or its cluster is down. So `palisade support` leaves each
//! note as a file in the data directory, and the host submits it when it can.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell keeps files of the data directory"
)]

use std::fs;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use log_format::disk::{Disk, StdDisk};
use log_format::event::{
    Actor, CallerIdentified, ChangeRequested, Credential, CredentialKind, HttpRequest,
    RequestNoted, Text,
};
use log_format::ids::{CommandId, CredentialId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::runtime::storage::data_dir::DataDirectory;

/// The folder of waiting notes, in the data directory.
const FOLDER: &str = "support";
/// The maximum number of waiting notes. Beyond this, support can only be closed.
const MAX_WAITING: usize = 1_000;

/// The kind of event that a note about remote support records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// The machine was opened to remote support.
    Open,
    /// A supporter has signed in.
    SignIn,
    /// The machine was closed again.
    Close,
}

/// One step of remote support, on its way to the audit log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    /// The id of the note's command, which makes a repeated submission harmless.
    pub id: CommandId,
    pub at: Timestamp,
    pub step: Step,
    /// The administrator who opened or closed remote support, or the key that signed in.
    pub by: String,
    /// The address from which the step was taken.
    pub from: IpAddr,
    /// The key, the account and the expiry of the support access.
    pub detail: String,
}

impl Note {
    /// Stores the note durably.
    pub fn store(&self, data: &Path) -> anyhow::Result<()> {
        let folder = data.join(FOLDER);
        StdDisk.create_dir(&folder)?;
        ensure!(
            self.step == Step::Close || waiting_note_files(data)?.len() < MAX_WAITING,
            "{MAX_WAITING} notes in {} wait for the audit log; start the host",
            folder.display()
        );
        let name = format!("{:020}-{}.json", self.at.nanos(), self.id);
        Ok(DataDirectory::open(&folder).replace(&name, &serde_json::to_string(self)?)?)
    }

    pub(crate) fn read(file: &Path) -> anyhow::Result<Self> {
        let read = || Ok::<_, anyhow::Error>(serde_json::from_slice(&fs::read(file)?)?);
        read().with_context(|| format!("read {}", file.display()))
    }

    /// Builds the audit event, as for a request that changed only one host. `projections::audit`
    /// knows these routes.
    pub(crate) fn event(&self) -> RequestNoted {
        let text = |text: &str| Text::new(text.as_bytes());
        let route = match self.step {
            Step::Open => "support/open",
            Step::SignIn => "support/sign-in",
            Step::Close => "support/close",
        };
        let request = HttpRequest {
            id: text(&self.id.to_string()),
            method: text("SSH"),
            route: text(route),
            path: text(&format!("{route} {}", self.detail)),
            user_agent: Text::default(),
        };
        // The note counts as made with the local token, since both prove access to the data
        // directory.
        let credential = Credential {
            kind: CredentialKind::LocalToken,
            id: CredentialId::default(),
            address: self.from,
        };
        RequestNoted {
            at: self.at,
            address: self.from,
            requested: Some(ChangeRequested {
                by: Actor::Administrator(text(&self.by)),
                credential,
            }),
            caller: CallerIdentified {
                request: Some(Box::new(request)),
                ..CallerIdentified::default()
            },
            status: 200,
            code: Text::default(),
            left_out: 0,
        }
    }
}

/// The files of waiting notes, the oldest first.
pub(crate) fn waiting_note_files(data: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let folder = data.join(FOLDER);
    let entries = match fs::read_dir(&folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.with_context(|| format!("list {}", folder.display()))?,
    };
    let files = entries.flatten().map(|entry| entry.path());
    let notes = files.filter(|file| {
        file.extension()
            .is_some_and(|extension| extension == "json")
    });
    let mut notes: Vec<PathBuf> = notes.take(2 * MAX_WAITING).collect();
    notes.sort_unstable();
    Ok(notes)
}
