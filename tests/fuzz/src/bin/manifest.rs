//! The manifest of an export, a backup or a pool.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    projections::model::fuzzing::manifest(bytes);
});
