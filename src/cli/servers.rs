//! The commands for servers, and for their images, pools and calls.

pub(crate) mod adoption;
pub(crate) mod archives;
pub mod calls;
pub mod ceph;
mod copy;
pub mod deleted;
mod exec;
pub(crate) mod health;
pub mod host_usage;
pub mod image;
mod listing;
mod logs;
pub mod metrics;
mod power;
pub mod server;
pub(crate) mod service;
pub mod storage;
mod test_call;
