//! Reports a test that lacks what it needs. The test binaries of all packages include this file.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: this reads the environment"
)]

use std::fmt::Display;
use std::fs::OpenOptions;
use std::io::{self, Write};
use std::{env, thread};

/// Says that the calling test was not run, even if the harness captures output. Call it on the
/// test's own thread, which has the test's name; `label` stands in for it on any other.
///
/// The harness counts the test as passed. `scripts/test.sh` corrects that from the file in
/// `PALISADE_NOT_RUN`, which also gets the line of a test that starts itself again in a namespace.
pub(crate) fn report(label: &str, why: impl Display) {
    let thread = thread::current();
    let test = thread
        .name()
        .filter(|name| *name != "main")
        .unwrap_or(label);
    // One write, so that the lines of several tests do not mix.
    let line = format!("NOT RUN {test}: {why}\n");
    io::stderr().write_all(line.as_bytes()).unwrap();
    if let Some(path) = env::var_os("PALISADE_NOT_RUN") {
        let mut file = OpenOptions::new()
            .append(true)
            .create(true)
            .open(path)
            .unwrap();
        file.write_all(line.as_bytes()).unwrap();
    }
}
