//! Virtual servers, the jobs that make, copy and move them, and the schedules that start such jobs.
//! See docs/internals/jobs.md.

mod cards;
mod endings;
mod job;
mod networks;
mod placement;
mod rate;
mod reports;
mod retention;
mod rules;
mod runs;
mod schedules;
mod servers;
mod slots;
mod state;
mod switch;
mod values;
mod wish;

pub use job::{Job, Run, RunState, Tally};
pub use rate::{LOW_MBPS, blame, bytes_in_words, link_mbps, mbps};
pub(in crate::decide) use rules::decide;
pub use slots::{CYCLES, Slots};
pub use state::{Compute, EngineHost, Plan, Vps, VpsState};
pub use values::{DEFAULT_GRACE, MAX_GRACE};
pub use wish::{CardWish, NewVps, Report, VpsChange, Wish};
