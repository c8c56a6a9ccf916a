//! libFuzzer's program for the target that `FUZZ_TARGET` names. Only the build of
//! `scripts/fuzz.sh` has the counters that guide it.

#![no_main]
#![expect(
    clippy::disallowed_methods,
    clippy::expect_used,
    reason = "a shell, whose command line and exit code belong to libFuzzer"
)]

use std::sync::LazyLock;

use fuzz::{TARGETS, Target};

static TARGET: LazyLock<Target> = LazyLock::new(|| {
    let wanted = std::env::var("FUZZ_TARGET").unwrap_or_default();
    let (_, target) = TARGETS
        .into_iter()
        .find(|(name, _)| *name == wanted)
        .expect("FUZZ_TARGET names a folder of tests/fuzz/corpus");
    target
});

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| TARGET(bytes));
