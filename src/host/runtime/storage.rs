//! What a host keeps on its disk: log, spool, chapters, checkpoints and small files.

pub mod chapters;
pub(crate) mod checkpoints;
pub mod data_dir;
pub(crate) mod disk_space;
pub(crate) mod fold;
pub(crate) mod history;
pub(crate) mod log;
pub(crate) mod log_search;
pub(crate) mod spool;
