//! What several packages need of Linux.

pub mod netlink;
pub mod proc;
pub mod whole_file;
