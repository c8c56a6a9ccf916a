//! The answers of a machine's guest agent.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| engines::fuzzing::agent(bytes));
