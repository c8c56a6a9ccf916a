//! Linux interfaces that several packages share: [`netlink`] requests, the tables in [`proc`], and
//! atomic replacement of files in [`whole_file`].
//!
//! This package knows nothing of Palisade's cluster. Its parsers trust neither the lengths nor the
//! names that the kernel returns.

pub mod netlink;
pub mod proc;
pub mod whole_file;
