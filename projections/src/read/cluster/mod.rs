//! Read models of the cluster itself.

pub(super) mod hosts;
