//! The archive that a customer imports.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| engines::fuzzing::export(bytes));
