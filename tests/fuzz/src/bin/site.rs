//! The requests of a source to its site, one in each line.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    projections::model::fuzzing::site(bytes);
});
