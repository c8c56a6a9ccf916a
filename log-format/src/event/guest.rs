//! Events about a guest's setup, and about users' access to the inside of a server.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::{Fields, ListFields, Sealed, Subject};
use crate::ids::{RecoveryPointId, TaskId};

/// What a user does inside a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GuestAccess {
    /// Runs a command. Its arguments are not recorded, since they may hold passwords.
    Command {
        /// The command's first word.
        program: String,
        /// The guest's user who runs the command.
        user: String,
    },
    /// Opens the shell of one of the guest's users.
    Shell {
        /// The guest's user.
        user: String,
    },
    /// Reads what the guest has printed.
    Output,
    /// Copies a file or a folder out of the guest.
    Download {
        /// The path inside the guest.
        path: String,
        /// The snapshot, recovery point or backup that is read; `None`: the server as it is now.
        point: Option<RecoveryPointId>,
    },
    /// Copies a file or a folder into the guest.
    Upload {
        /// The path inside the guest.
        path: String,
    },
    /// Exports the whole server as an archive: its current state, or this snapshot.
    Export(Option<RecoveryPointId>),
    /// Types at the serial console of a virtual machine.
    Console,
    /// Sees the screen of a virtual machine, and types there.
    Screen,
    /// Gives root a new password.
    Password,
}

impl GuestAccess {
    /// The name in the audit log.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Command { .. } => "command",
            Self::Shell { .. } => "shell",
            Self::Output => "output",
            Self::Download { .. } => "download",
            Self::Upload { .. } => "upload",
            Self::Export(_) => "export",
            Self::Console => "console",
            Self::Screen => "screen",
            Self::Password => "password",
        }
    }
}

/// A user was granted access to the inside of a server. The access begins only after this event is
/// committed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServerEntered {
    pub subject: Subject,
    /// What the user does there.
    #[field(with = list_access)]
    pub access: GuestAccess,
}

fn list_access(access: &GuestAccess, out: &mut Fields) {
    out.word("access", access.name());
    match access {
        GuestAccess::Command { program, user } => {
            out.string("program", program);
            out.string("guest_user", user);
        }
        GuestAccess::Shell { user } => out.string("guest_user", user),
        GuestAccess::Output
        | GuestAccess::Console
        | GuestAccess::Screen
        | GuestAccess::Password => {}
        GuestAccess::Download { path, point } => {
            out.string("path", path);
            if let Some(point) = point {
                out.word("point", point);
            }
        }
        GuestAccess::Upload { path } => out.string("path", path),
        GuestAccess::Export(point) => point.iter().for_each(|point| out.word("point", point)),
    }
}

/// A task that makes a server also gives it SSH keys, variables or SIP accounts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct GuestSetupSealed {
    /// The task, which starts in the same entry.
    #[serde(rename = "job")]
    #[field(name = "job")]
    pub task: TaskId,
    /// The keys, variables and accounts, encrypted. Their key is deleted when the task ends.
    #[field(skip)]
    pub setup: Sealed,
}

/// What a network gives its servers beside their addresses.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
pub struct NetworkServices {
    /// The name servers of the network's guests; empty: those of their host.
    #[field(name = "dns")]
    pub name_servers: Vec<IpAddr>,
    /// Whether the guests reach other networks under their host's address.
    #[field(name = "nat")]
    pub has_nat: bool,
}

/// The name servers of a network changed, or its NAT was switched on or off.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct NetworkServicesSet {
    /// The network's name.
    pub name: String,
    /// The name servers and the NAT from now on.
    pub services: NetworkServices,
}
