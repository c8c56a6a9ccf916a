//! Calls through a real Asterisk in a server. This runs a subset of `make test-calls`.

#![cfg(test)]

use std::env;

use crate::real_systems::run_programs;
use crate::support::may_make_namespaces;

#[test]
fn calls_are_listed_with_their_loss_and_traced_without_secrets() {
    if may_make_namespaces("calls_are_listed_with_their_loss_and_traced_without_secrets") {
        run_programs(&[&format!(
            "../calls/run.py --dir {} share",
            env::temp_dir().display()
        )]);
    }
}
