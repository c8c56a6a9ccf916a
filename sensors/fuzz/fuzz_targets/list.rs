//! An imported list or a feed, in any form.

#![no_main]

libfuzzer_sys::fuzz_target!(
    |bytes: &[u8]| projections::lists::feeds::fuzzing::check_list_properties(bytes)
);
