//! TODO

pub mod plan;
pub(super) mod rules;
pub(super) mod view;
