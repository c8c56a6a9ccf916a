//! Who sends a command, and by which request.

use log_format::event::{Actor, Credential, HttpRequest};
use log_format::ids::CommandId;

/// The issuer of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Caller {
    /// The author that events name.
    pub actor: Actor,
    /// The credential that the caller presented; `None` for the cluster itself.
    pub credential: Option<Credential>,
    /// The request, for the audit log.
    pub request: Option<Box<HttpRequest>>,
    /// The entry at which the caller read the object that it changes. With `None`, concurrent
    /// changes are overwritten.
    pub read_at: Option<log_format::ids::LogIndex>,
}

impl Caller {
    /// The cluster itself.
    pub const SYSTEM: Self = Self {
        actor: Actor::System,
        credential: None,
        request: None,
        read_at: None,
    };
}

impl From<Actor> for Caller {
    fn from(actor: Actor) -> Self {
        Self {
            actor,
            credential: None,
            request: None,
            read_at: None,
        }
    }
}

/// The id of commands that the cluster issues by itself. They are repeated while they are due and
/// decided against the current state, so their ids are not remembered: under an attack they would
/// displace those of clients. All other ids are random or a hash.
pub const HOUSEKEEPING: CommandId = CommandId::new([0; 16]);
