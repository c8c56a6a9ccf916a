//! A machine's disk in an OVA.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| engines::fuzzing::ova(bytes));
