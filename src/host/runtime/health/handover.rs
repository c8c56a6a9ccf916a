//! Moves the data that hosts keep outside the log along with its server: the server's phones, its
//! metrics and the summaries of its calls. One background task fetches all three with one request.
//!
//! A host that could receive a server polls the server's current host every few seconds, so the
//! data also survives a failover. A host that has received a server polls each other host until
//! that host has nothing new.

pub(crate) mod background_task;
mod copy_holders;
mod exchange;
mod files;
mod messages;
mod phones;

pub(super) use self::exchange::Stores;
pub(super) use self::messages::FilesResponse;
pub(super) use self::phones::{Exported, PhoneStateCache, export};
