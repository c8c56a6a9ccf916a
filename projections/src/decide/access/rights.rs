//! The leader's check of rights. The host that takes a request checks its caller, but that host may
//! be behind, or in other hands.

use log_format::event::{Actor, Credential, CredentialKind};

use crate::decide::{Command, CommandBody, Model, Rejection};

/// Who asks for a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Caller {
    /// The author that events name.
    pub actor: Actor,
    /// What the caller showed; `None` for the cluster itself and from a host of level 0.
    pub credential: Option<Credential>,
}

impl Caller {
    /// The cluster itself.
    pub const SYSTEM: Self = Self { actor: Actor::System, credential: None };
}

impl From<Actor> for Caller {
    fn from(actor: Actor) -> Self {
        Self { actor, credential: None }
    }
}

/// Refuses a command that its host may not forward, or whose session has ended.
pub(in crate::decide) fn check(model: &Model, command: &Command) -> Result<(), Rejection> {
    let host = command.origin.host;
    if !is_own_report(&command.body) && model.is_sensor_only(host) {
        return Err(Rejection::SensorOnly { host });
    }
    // An unknown session passes: signing in needs no leader, so its report may come later.
    match command.by.credential {
        Some(Credential { kind: CredentialKind::Session, id, .. }) if model.sessions.has_ended(id) => {
            Err(Rejection::SessionEnded)
        }
        Some(_) | None => Ok(()),
    }
}

/// Whether a host only reports on itself; the command's rule checks that it does. Every command
/// that is not named here, a new one too, counts as a change of the cluster.
fn is_own_report(body: &CommandBody) -> bool {
    matches!(
        body,
        CommandBody::Observe(_)
            | CommandBody::DropSpool(_)
            | CommandBody::AnnounceKey(_)
            | CommandBody::WitnessSeal(_)
            | CommandBody::SwitchHost(_)
            | CommandBody::RecordTest(_)
            | CommandBody::RecordSignIn(_)
            | CommandBody::RecordFailedSignIns(_)
            | CommandBody::EndSessions(_)
    )
}
