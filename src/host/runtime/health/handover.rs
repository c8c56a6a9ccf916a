//! What hosts keep of a server beside the log follows that server: its phones, its graphs and the
//! summaries of its calls. One task asks for them with one request.
//!
//! A host that could get a server asks its present host every few seconds, so a failover has them
//! too. A host that has got a server asks each other host until that has nothing new.

mod exchange;
mod files;
mod copy_holders;
mod messages;
mod phones;
pub(crate) mod background_task;

pub(super) use self::exchange::Stores;
pub(super) use self::messages::{FilesRequest, FilesResponse};
pub(super) use self::phones::{Exported, PhoneStateCache, export};
