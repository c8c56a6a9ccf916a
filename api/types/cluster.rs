//! Requests and answers about hosts, the log, mail and the licence.

mod host;

pub use self::host::{Behind, HostName, OpenedHere};
