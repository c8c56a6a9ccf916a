//! The threads and files with which a host keeps its data on disk: log, spool, chapters,
//! checkpoints and small files.
//!
//! The *spool* holds this host's observations until the log has them. A *chapter* is a finished
//! range of the log in files of its own, and its *seal* holds the hashes that prove its contents. A
//! *checkpoint* is a local copy of the projections that shortens a start, and can always be
//! deleted. To *fold* is to apply log entries to the projections.

pub mod chapters;
pub(crate) mod checkpoints;
pub mod data_dir;
pub(crate) mod disk_space;
pub(crate) mod fold;
pub(crate) mod history;
pub(crate) mod log;
pub(crate) mod log_search;
pub(crate) mod spool;
