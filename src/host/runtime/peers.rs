//! The services that hosts provide to each other over the cluster port: certificates for joining
//! hosts and members, the files that the log names, and log entries and chapters.
//!
//! The *authority* is the cluster's own CA. Hosts with a vote keep its key, but witnesses do not.
//! Only the leader signs certificates, except for temporary ones while no host leads.

pub(crate) mod authority;
pub(crate) mod bulk;
pub(crate) mod ca_key;
pub(crate) mod certificates;
pub(crate) mod enrolment;
pub(crate) mod file_sync;
pub(crate) mod paths;
pub(crate) mod repair_sources;
pub(crate) mod temporary_signer;
