//! A share of the sequence judge's seeds, and the proof that it draws every command.

use std::collections::BTreeSet;

use simulation::sequences::{
    COMMANDS, Check, draw, every_step, in_order, judge, judge_without_fence, shrink,
};

#[test]
fn the_eight_rules_hold_in_any_order_of_commands() {
    // In 702 snapshots in a shared pool outlive their host, and in 731 an image its partition.
    // In 957 an image outlives the last host of its pool.
    // In 3,929 a machine is stopped that has arrived live, and whose host has not attached its image.
    // In 3,965 a drain moves a machine that has changed its pool since its last copy.
    // In the last one, a move ends after a power cut during which the site has taken its server over.
    for seed in (1..=7).chain([702, 731, 957]).chain([3_929, 3_965, 3_101]) {
        let steps = draw(seed);
        if let Some((check, detail)) = judge(&steps).findings.pop_first() {
            panic!("seed {seed}, {check:?}: {detail}\n{}", judge(&shrink(steps, check)).lines.join("\n"));
        }
    }
}

#[test]
fn without_the_fence_of_ceph_a_former_host_writes_into_its_server() {
    let mut all = (1..20).map(|seed| in_order(&["share_pool", "create", "cut", "take_over", "heal"], seed));
    let steps = all.find(|steps| judge_without_fence(steps).findings.contains_key(&Check::ForeignWrite));
    assert_eq!(judge(&steps.expect("no foreign write is found")).findings, [].into());
}

#[test]
fn every_command_is_drawn_or_excused() {
    let (mut accepted, mut forecasts) = (BTreeSet::new(), 0);
    for steps in every_step() {
        let verdict = judge(&steps);
        assert!(verdict.findings.is_empty(), "{:?}\n{}", verdict.findings, verdict.lines.join("\n"));
        accepted.extend(verdict.accepted);
        forecasts += verdict.forecasts;
    }
    assert!(0 < forecasts, "no forecast was judged");
    let unexcused = COMMANDS.iter().filter(|(_, excuse)| excuse.is_none()).map(|(name, _)| *name);
    let missing = Vec::from_iter(unexcused.filter(|name| !accepted.contains(name)));
    assert!(missing.is_empty(), "no step makes a cluster accept {missing:?}");
}
