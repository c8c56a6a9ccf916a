//! `palisade bench` and `palisade demo`: the commands that generate their own load.

#![expect(
    clippy::print_stderr,
    reason = "printing is what a command line is for"
)]

#[macro_use]
extern crate cli;

pub mod bench;
pub mod demo;
