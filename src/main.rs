//! Starts the command line.

#[macro_use]
extern crate cli;

mod commands;

use std::process::ExitCode;

use mimalloc::MiMalloc;

/// Entries, requests and read models are many small allocations that are made on one thread and
/// dropped on another. With the system's allocator, that costs an eighth of a busy host's time.
/// Huge pages are off, since mimalloc would have the kernel clear them again and again.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    commands::run()
}
