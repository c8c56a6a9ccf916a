//! How a job goes from step to step, and what follows from its end. See docs/internals/jobs.md.

mod endings;
pub(super) mod idle;
mod live;
mod moves;
mod reports;
mod steps;
