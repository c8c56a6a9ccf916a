//! Tests of the decision models, read models and plans through their public API.

#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test that finds the unexpected fails there"
)]

mod acceptance;
mod attacks;
mod compute;
mod explain;
mod fence_agent;
mod golden;
mod lists;
mod offices;
mod once;
mod properties;
mod removal;
mod script;
mod views;
mod world;
