//! How a job goes from step to step, and what follows from its end. See docs/internals/tasks.md.

pub(super) mod batches;
mod endings;
pub(super) mod idle;
mod live;
pub(super) mod moves;
mod reports;
mod steps;
pub(super) mod updates;
