//! Scenarios in plain text: a line that begins with `>` is a command, and the indented lines below
//! it are its results.
//!
//! `UPDATE_GOLDEN=1 cargo test -p projections` rewrites the results; review the difference like
//! code.

#![expect(
    clippy::disallowed_methods,
    reason = "a golden file is updated on request, from the environment"
)]

use std::path::Path;

use crate::script;

fn check(name: &str, expected: &str) {
    let actual = script::run_scenario(expected);
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("golden")
            .join(name);
        return std::fs::write(path, actual).unwrap();
    }
    assert_eq!(actual, expected, "golden/{name} has other results");
}

macro_rules! scenarios {
    ($($test:ident: $file:literal,)*) => {$(
        #[test]
        fn $test() {
            check($file, include_str!(concat!("../../golden/", $file)));
        }
    )*};
}

scenarios! {
    each_further_block_is_longer_and_the_fourth_is_permanent: "escalation.txt",
    the_evidence_caps_the_sanction: "evidence.txt",
    strikes_are_summed_over_hosts: "strikes.txt",
    administrators_block_deny_allow_and_release: "people.txt",
    allowlist_and_denylist_entries_are_added_and_removed: "lists.txt",
    hosts_are_enrolled_and_removed: "hosts.txt",
    an_excluded_host_blocks_nothing: "excluded.txt",
    a_join_token_admits_one_host: "tokens.txt",
    chapters_are_cut_sealed_witnessed_and_erased_in_order: "chapters.txt",
    settings_change_one_by_one: "settings.txt",
    the_plan_follows_the_log: "plan.txt",
    a_port_block_spares_other_phones_behind_the_address: "narrow.txt",
    ipv6_networks_are_blocked_as_a_whole: "networks.txt",
    attacks_during_a_block_extend_it: "slide.txt",
    a_manual_release_ignores_earlier_observations: "forgiven.txt",
    earlier_blocks_corroborate: "corroborated.txt",
    rules_that_only_observe_do_not_block: "rules.txt",
    the_first_matching_step_decides: "order.txt",
}
