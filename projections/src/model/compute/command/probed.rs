//! The commands that give a server an address, together with the results of probing for it.

use std::net::IpAddr;

use log_format::event::{Mac, ServerOption};
use log_format::ids::{RecoveryPointId, ServerId};
use serde::{Deserialize, Serialize};

use super::ComputeCommand;
use super::remote::{RemoteCommand, Trusted};
use crate::networks::NicRequest;
use crate::servers::{NewClone, NewServer, SealedSetup};

/// A command that assigns an address on a switched network only if no machine answered a probe for
/// it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probed {
    pub claim: AddressClaim,
    /// Each probed address, with the MAC address of the foreign machine that answered, if any.
    pub answers: Vec<(IpAddr, Option<Mac>)>,
}

/// The commands that may assign an address. This is a separate type from [`ComputeCommand`], so
/// that a command from another host cannot nest without end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AddressClaim {
    Undelete(ServerId, Option<String>),
    Create(NewServer, Vec<ServerOption>, Option<SealedSetup>),
    CreateAnywhere(NewServer, Vec<ServerOption>, Option<SealedSetup>),
    Clone(NewClone),
    /// [`ComputeCommand::Restore`], with its point, name, NIC and choice of trunks.
    Restore(RecoveryPointId, Option<String>, Option<NicRequest>, bool),
    /// An import, or a restore with further choices.
    Remote(RemoteCommand),
    AddAddress(ServerId, NicRequest),
    ChangeAddress(ServerId, IpAddr, NicRequest),
}

impl AddressClaim {
    /// Returns `None` if the command assigns no address, or one that its former holder is about to
    /// give up, as in a takeover, an adoption, or the import of a machine that moves in.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "few commands give an address"
    )]
    pub fn from_command(command: ComputeCommand) -> Option<Self> {
        Some(match command {
            ComputeCommand::Undelete {
                server,
                new_name: name,
            } => Self::Undelete(server, name),
            ComputeCommand::Create {
                server: new,
                options,
                setup,
            } => Self::Create(new, options, setup),
            ComputeCommand::CreateAnywhere {
                server: new,
                options,
                setup,
            } => Self::CreateAnywhere(new, options, setup),
            ComputeCommand::Clone(new) => Self::Clone(new),
            ComputeCommand::Restore {
                point,
                name,
                nic,
                with_trunks,
            } => Self::Restore(point, name, nic, with_trunks),
            ComputeCommand::Remote(remote) if makes_a_copy(&remote) => Self::Remote(remote),
            ComputeCommand::AddAddress { server, request } => Self::AddAddress(server, request),
            ComputeCommand::ChangeAddress {
                server,
                address: old,
                request,
            } => Self::ChangeAddress(server, old, request),
            _ => return None,
        })
    }
}

fn makes_a_copy(command: &RemoteCommand) -> bool {
    if let RemoteCommand::ImportCopy(import)
    | RemoteCommand::KeepSettings(Trusted::Import(import)) = command
    {
        return import.original.is_some();
    }
    matches!(
        command,
        RemoteCommand::RestoreInto(_) | RemoteCommand::KeepSettings(Trusted::Restore(_))
    )
}

impl From<AddressClaim> for ComputeCommand {
    fn from(claim: AddressClaim) -> Self {
        match claim {
            AddressClaim::Undelete(server, name) => Self::Undelete {
                server,
                new_name: name,
            },
            AddressClaim::Create(new, options, setup) => Self::Create {
                server: new,
                options,
                setup,
            },
            AddressClaim::CreateAnywhere(new, options, setup) => Self::CreateAnywhere {
                server: new,
                options,
                setup,
            },
            AddressClaim::Clone(new) => Self::Clone(new),
            AddressClaim::Restore(point, name, nic, with_trunks) => Self::Restore {
                point,
                name,
                nic,
                with_trunks,
            },
            AddressClaim::Remote(remote) => Self::Remote(remote),
            AddressClaim::AddAddress(server, request) => Self::AddAddress { server, request },
            AddressClaim::ChangeAddress(server, old, request) => Self::ChangeAddress {
                server,
                address: old,
                request,
            },
        }
    }
}
