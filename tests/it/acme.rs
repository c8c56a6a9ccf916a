//! Certificates from pebble, the ACME test server. This runs a subset of `make test-certificates`.

#![cfg(test)]

use std::env;

use crate::real_systems::run_programs;
use crate::support::may_make_namespaces;

#[test]
fn the_console_and_a_server_get_certificates_by_http_and_by_dns() {
    if may_make_namespaces("the_console_and_a_server_get_certificates_by_http_and_by_dns") {
        run_programs(&[&format!(
            "../certificates/run.py --dir {} proofs",
            env::temp_dir().display()
        )]);
    }
}
