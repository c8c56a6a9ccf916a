//! A deterministic cluster of three or five hosts with the production code: node, consensus core,
//! batching of the writer, write-ahead log, repair, spool, chapters and erasure. One seed
//! determines the clocks, network, disks and faults.
//!
//! ```text
//!  seed ──> Prng ──> faults, workload, delays
//!                        │
//!                        v
//!  queue of events ──> World ──> Host = Node + Drive (log on a disk in memory) + clocks
//!        ^               │                │
//!        └── new events ─┘                └──> Checks: after each iteration, and at the end
//! ```
//!
//! There are no threads, sockets and real time. Each run has two phases. In the *safety* phase,
//! faults occur, and no condition may be violated. In the *liveness* phase, all faults have ended,
//! and all work must complete. The entry point is [`run`]; the same seed gives the same trace. The
//! replacements of the shell (threads of writer, spool and chapters, transport, driver) follow
//! `consensus::rt` and `palisade::runtime` in order and effect. Tests: `src/tests.rs`. Seeds that
//! failed once: `seeds/regression.txt`. Defects that can be built in to prove that they are found:
//! `bugs.txt`, `make verify SUITES=bugs`.
//!
//! Every sixteenth seed has a second run, with servers. [`run_servers`] and [`matrix`] try
//! those without consensus, and so many times faster. [`sequences`] judges long orders of commands.
//!
//! Not simulated: a full disk (spool and reserve), a wiped host that returns under its old id, a
//! commit on fewer disks than a majority, a snapshot that is applied in several iterations, and
//! files
//! that the log refers to (countries, feeds). Tests with real processes cover the first two (`make
//! diskfull`, `tests/it/cluster`). If a damaged disk prevents sealing or erasing, the process
//! restarts here; in production, an administrator does that. Chapters have a thousandth of their
//! real length. A log that keeps almost nothing may fetch them forever without catching up.

pub mod bugs;
mod chapter_worker;
mod check;
mod clock;
mod disk;
mod faults;
mod host;
mod network;
mod planted;
mod prng;
mod regressions;
mod repair_sources;
mod servers;
mod spoil;
mod spool;
#[cfg(test)]
mod tests;
mod trace;
mod workload;
mod world;

pub use check::{Checker, Violation};
pub use faults::Class;
pub use planted::Planted;
pub use regressions::regressions;
pub use servers::{
    EngineDefect, ExemptionCounts, Work, matrix, run_servers, scenarios, sequences, shared_matrix,
};
pub use trace::Echo;
pub use world::{
    Counters, Failure, Options, Report, is_panic_caught, run, run_with, run_with_servers, shrink,
};
