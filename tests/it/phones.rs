//! Compares phones, calls and trunks with the counts of a real Asterisk. `make calls` makes 1,000
//! calls.

#![cfg(test)]

use crate::real_systems::run_programs;
use crate::support::may_make_namespaces;

#[test]
fn phones_and_calls_equal_the_counts_of_asterisk() {
    if may_make_namespaces("phones_and_calls_equal_the_counts_of_asterisk") {
        run_programs(&["phones.py --calls 24"]);
    }
}
