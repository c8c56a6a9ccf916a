//! The engine service as a real process, with real engines and stores. Every test has a host of its
//! own: a folder, a network namespace and a mount namespace.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

mod agent;
mod bitmaps;
mod bridges;
mod capacity;
mod changes;
mod cloud_images;
mod commands;
mod containers;
mod copies;
mod disks;
mod frames;
mod guard;
mod guests;
mod health_checks;
mod host;
mod image_files;
mod image_forms;
mod image_pools;
mod images;
mod inbound;
mod init;
mod isolation;
mod jail;
mod layout;
mod leases;
mod limits;
mod liveness;
mod machines;
mod migration;
mod nat;
mod nics;
#[path = "../../../../tests/not_run.rs"]
mod not_run;
mod pairs;
mod ports;
mod preflight;
mod quotas;
mod restic;
mod rollback;
mod routing;
mod service;
mod session;
mod sip_reports;
#[path = "../../../../tests/small_machine.rs"]
mod small_machine;
mod templates;
mod versions;
mod virtualization;
mod wake;
