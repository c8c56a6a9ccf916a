//! The protection of one customer's systems: the rules for its own lists, what it sees, and what
//! the kernel and the sensors enforce.

pub mod plan;
pub(super) mod rules;
pub(super) mod view;
