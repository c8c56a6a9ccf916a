//! Protection of a real Asterisk and a real Kamailio, tested by the programs in `tests/protection`.
//! These are small subsets of the searches; `make test-hosting` runs thousands of cases.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs"
)]

use std::process::{Child, Command, Stdio};

use crate::support::may_make_namespaces;
use crate::wire_cluster::binary;

const PROGRAMS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/protection");

/// Runs these command lines concurrently.
pub(crate) fn run_programs(lines: &[&str]) {
    let start = |line: &&str| {
        let mut python = Command::new("python3");
        python
            .current_dir(PROGRAMS)
            .arg("-B")
            .args(line.split(' '))
            .arg("--palisade")
            .arg(binary());
        python
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap()
    };
    let children: Vec<Child> = lines.iter().map(start).collect();
    let outputs: Vec<_> = children
        .into_iter()
        .map(|child| child.wait_with_output().unwrap())
        .collect();
    for (line, outputs) in lines.iter().zip(outputs) {
        let printed = [outputs.stdout, outputs.stderr].concat();
        assert!(
            outputs.status.success(),
            "{line}:\n{}",
            String::from_utf8_lossy(&printed)
        );
    }
}

#[test]
fn the_page_on_asterisk_works_and_honest_crowds_are_spared() {
    if may_make_namespaces("the_page_on_asterisk_works_and_honest_crowds_are_spared") {
        run_programs(&["manual.py", "crowds.py"]);
    }
}

#[test]
fn no_form_of_guessing_exceeds_its_budget_and_no_forgery_blocks_a_phone() {
    if may_make_namespaces("no_form_of_guessing_exceeds_its_budget_and_no_forgery_blocks_a_phone") {
        for server in ["asterisk", "kamailio"] {
            let search =
                |kind| format!("search.py --server {server} --kind {kind} --seed 1 --cases 16");
            run_programs(&[&search("guesses"), &search("forgeries")]);
        }
    }
}

#[test]
fn no_working_phone_of_an_honest_office_is_cut_off() {
    if may_make_namespaces("no_working_phone_of_an_honest_office_is_cut_off") {
        let search = |server| {
            format!("search.py --server {server} --kind offices --brief --seed 1 --cases 16")
        };
        run_programs(&[&search("asterisk"), &search("kamailio")]);
    }
}
