//! TODO

pub(crate) mod audio;
pub(crate) mod phones;
pub mod reachability;
pub(super) mod test_calls;
