//! The connections between two paired clusters. The *source* owns the servers and opens every
//! connection. Its *site* keeps their replicas, and can take them over.
//!
//! The site does not trust the source: its own log decides everything. docs/internals/transfers.md
//! has the protocol.

mod background_task;
mod handler;
mod invitation;
mod source;
pub(super) mod wire;

pub(crate) use self::background_task::SiteTask;
pub(crate) use self::handler::SiteHandler;
