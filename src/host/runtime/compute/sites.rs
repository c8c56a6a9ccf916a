//! The connections between a source and its site. docs/internals/transfers.md has the protocol.

mod handler;
mod invitation;
mod source;
mod background_task;
pub(super) mod wire;

pub(crate) use self::handler::SiteHandler;
pub(crate) use self::background_task::SiteTask;
