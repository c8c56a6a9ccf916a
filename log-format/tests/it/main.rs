//! Tests of the formats through their public API.

#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test that finds the unexpected fails there"
)]

mod chapters;
mod columns;
mod envelope;
mod files;
mod format;
mod golden;
mod history;
mod recovery;
mod repair;
mod samples;
mod spool;
