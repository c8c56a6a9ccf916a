//! The archive of `server cp` out of a server.

#![no_main]

#[path = "../download.rs"]
mod download;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| download::run(bytes));
