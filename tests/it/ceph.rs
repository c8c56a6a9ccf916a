//! A failover in a pool of a real Ceph. This runs a subset of `make test-ceph`.

#![cfg(test)]

use std::env;

use crate::real_systems::run_programs;
use crate::support::may_make_namespaces;

#[test]
fn a_failover_on_ceph_fences_the_dead_host_and_loses_no_write() {
    if may_make_namespaces("a_failover_on_ceph_fences_the_dead_host_and_loses_no_write") {
        run_programs(&[&format!(
            "../ceph/run.py --dir {} share",
            env::temp_dir().display()
        )]);
    }
}
