//! `palisade bench` and `palisade demo`: the commands that make their own load.

#![expect(clippy::print_stderr, reason = "printing is what a command line is for")]
#![expect(missing_docs, reason = "clap makes help texts of doc comments")]

#[macro_use]
extern crate cli;

pub mod bench;
pub mod demo;
