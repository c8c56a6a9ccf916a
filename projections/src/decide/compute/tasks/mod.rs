//! How a task goes from step to step, and what follows from its end. See docs/internals/tasks.md.
//!
//! A host performs a task's current step and reports the result. The rules turn that report into
//! events, from which the next step follows. Reports are repeated until they are in the log, so a
//! late or duplicate one changes nothing. A *batch* does the same work for many servers, with one
//! *item* for each.

pub(super) mod batches;
mod endings;
pub(super) mod idle;
mod live;
pub(super) mod moves;
mod reports;
mod steps;
pub(super) mod updates;
