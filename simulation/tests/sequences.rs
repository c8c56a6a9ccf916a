//! A share of the sequence judge's seeds, its stored sequences, and the proof that it draws every
//! command.

#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: this one reads the stored sequences"
)]

use std::collections::BTreeSet;
use std::fs;

use simulation::sequences::{
    COMMANDS, Check, Exemption, Stored, Verdict, draw, judge, judge_without_agents,
    judge_without_fence, sequence_of, sequences_for_every_kind, shrink,
};

#[test]
fn the_nine_rules_hold_in_any_order_of_commands() {
    for seed in (1..=5).chain([302, 303]) {
        let steps = draw(seed);
        if let Some((check, detail)) = judge(&steps).findings.pop_first() {
            panic!(
                "seed {seed}, {check:?}: {detail}\n{}",
                judge(&shrink(steps, check)).lines.join("\n")
            );
        }
    }
}

#[test]
fn the_sequences_that_once_failed_hold_and_do_what_they_did() {
    let files =
        Vec::from_iter(fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/sequences")).unwrap());
    assert!(!files.is_empty());
    for path in files.into_iter().map(|file| file.unwrap().path()) {
        let stored: Stored = fs::read_to_string(&path).unwrap().parse().unwrap();
        let verdict = judge(&stored.steps);
        assert_eq!(
            verdict.findings,
            [].into(),
            "simulation --trace --replay {}",
            path.display()
        );
        assert_eq!(
            stored.deviation(&verdict),
            None,
            "simulation --replay {}",
            path.display()
        );
    }
}

#[test]
fn a_stored_sequence_is_read_back_and_a_changed_meaning_is_found() {
    let steps = sequence_of(&["create", "stop"], 1);
    let verdict = judge(&steps);
    let stored = Stored {
        comment: "Two\nlines".to_owned(),
        steps,
        actions: verdict.actions.clone(),
    };
    assert_eq!(stored.to_string().parse(), Ok(stored.clone()));
    let changed: Stored = stored
        .to_string()
        .replace("server stop", "server start")
        .parse()
        .unwrap();
    assert!(
        changed
            .deviation(&verdict)
            .unwrap()
            .starts_with("the step 'stop ")
    );
    for text in [
        "# No step.",
        "halt 1 rest",
        "stop 1",
        "stop one rest",
        "stop 1 soon",
    ] {
        assert!(text.parse::<Stored>().is_err(), "{text}");
    }
}

#[test]
fn an_exemption_is_counted_only_where_a_check_needs_it() {
    assert_eq!(
        judge(&sequence_of(&["create", "stall_ceph"], 1)).exemptions,
        [].into()
    );
    let mut exemptions_by_seed =
        (1..20).map(|seed| judge(&sequence_of(&["create", "power_off"], seed)).exemptions);
    assert!(exemptions_by_seed.any(|exemptions| {
        exemptions
            .get(&Exemption::HostAway)
            .is_some_and(|checks| checks.contains(&Check::StaysOff))
    }));
}

#[test]
fn without_the_fence_of_ceph_a_former_host_writes_into_its_server() {
    // Only a server that fails over has the lease that lets a takeover go on beside its host.
    let kinds = [
        "share_pool",
        "create",
        "set_defaults",
        "cut",
        "take_over",
        "heal",
    ];
    let mut sequences = (1..20).map(|seed| sequence_of(&kinds, seed));
    let steps = sequences.find(|steps| {
        judge_without_fence(steps)
            .findings
            .contains_key(&Check::ForeignWrite)
    });
    assert_eq!(
        judge(&steps.expect("no foreign write is found")).findings,
        [].into()
    );
}

#[test]
fn without_fence_agents_a_fault_of_management_is_worse_than_plain_lxc() {
    let kinds = [
        "start_agents",
        "connect_phones",
        "create",
        "set_defaults",
        "copy_now",
        "cut_management",
    ];
    let mut sequences = (1..20).map(|seed| sequence_of(&kinds, seed));
    let steps = sequences.find(|steps| {
        judge_without_agents(steps)
            .findings
            .contains_key(&Check::WorseThanPlain)
    });
    assert_eq!(
        judge(&steps.expect("rule 9 holds without fence agents")).findings,
        [].into()
    );
}

#[test]
fn hung_servers_fail_over_and_those_that_serve_stay() {
    let set_up = [
        "start_agents",
        "speak_sip",
        "connect_phones",
        "create",
        "set_defaults",
        "copy_now",
    ];
    let has = |verdict: &Verdict, text: &str| verdict.lines.iter().any(|line| line.contains(text));
    let is_protected =
        |verdict: Verdict| has(&verdict, "Some(Automatic)") && has(&verdict, "replicate of");
    let mut all = (1..60).map(|seed| sequence_of(&set_up, seed));
    let set_up = all
        .find(|steps| is_protected(judge(steps)))
        .expect("no server could fail over");
    for (kind, fault, fails_over) in [
        ("freeze_host", "all processes of", true),
        ("freeze_host", "all processes but the fence agent", true),
        ("freeze_host", "Palisade's processes", false),
        ("drop_probes", "drops the probes", false),
    ] {
        let mut all =
            (1..20).map(|seed| judge(&[set_up.clone(), sequence_of(&[kind], seed)].concat()));
        let verdict = all.find(|verdict| has(verdict, fault)).expect(fault);
        let lines = verdict.lines.join("\n");
        assert_eq!(verdict.findings, [].into(), "{lines}");
        assert_eq!(
            has(&verdict, "takeover of") || has(&verdict, "move of"),
            fails_over,
            "{lines}"
        );
    }
}

#[test]
fn a_target_that_returns_gets_only_the_changes() {
    let kinds = ["create", "set_defaults", "copy_now", "replace_target"];
    let gave_way = |seed| {
        let verdict = judge(&sequence_of(&kinds, seed));
        assert_eq!(verdict.findings, [].into(), "{}", verdict.lines.join("\n"));
        verdict.lines.iter().any(|line| line.contains("cancelled"))
    };
    assert!(
        (1..10).any(gave_way),
        "no full copy has met a target that returns"
    );
}

#[test]
fn newer_data_outlasts_a_takeover_from_a_healthy_host_and_an_old_disk() {
    for (kind, sign) in [
        ("take_over_healthy", "takeover of"),
        ("old_disk", "gets an earlier disk"),
    ] {
        let verdict = judge(&sequence_of(
            &["create", "set_defaults", "copy_now", kind, "run_schedules"],
            2,
        ));
        let lines = verdict.lines.join("\n");
        assert!(
            verdict.findings.is_empty() && lines.contains(sign),
            "{lines}"
        );
    }
}

#[test]
fn every_command_is_drawn_or_excused() {
    let mut accepted = BTreeSet::new();
    let mut forecasts = 0;
    for steps in sequences_for_every_kind() {
        let verdict = judge(&steps);
        assert!(
            verdict.findings.is_empty(),
            "{:?}\n{}",
            verdict.findings,
            verdict.lines.join("\n")
        );
        accepted.extend(verdict.accepted);
        forecasts += verdict.forecasts;
    }
    assert!(forecasts > 0, "no forecast was judged");
    let unexcused = COMMANDS
        .iter()
        .filter(|(_, exemption)| exemption.is_none())
        .map(|(name, _)| *name);
    let missing = Vec::from_iter(unexcused.filter(|name| !accepted.contains(name)));
    assert!(
        missing.is_empty(),
        "no step makes a cluster accept {missing:?}"
    );
}
