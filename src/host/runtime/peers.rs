//! What hosts do for each other: certificates, files, entries of the log.

pub(crate) mod authority;
pub(crate) mod bulk;
pub(crate) mod ca_key;
pub(crate) mod certificates;
pub(crate) mod repair_sources;
pub(crate) mod enrolment;
pub(crate) mod file_sync;
pub(crate) mod paths;
pub(crate) mod temporary_signer;
