use super::*;
use crate::core::members_after;

fn host(id: u64) -> HostId {
    HostId::new(id)
}

fn hosts<T: FromIterator<HostId>>(ids: &[u64]) -> T {
    ids.iter().copied().map(host).collect()
}

fn desired(capable: &[u64], sensors: &[u64]) -> Desired {
    let capable = capable
        .iter()
        .map(|id| (host(*id), Eligibility::VoterCapable));
    capable
        .chain(
            sensors
                .iter()
                .map(|id| (host(*id), Eligibility::SensorOnly)),
        )
        .collect()
}

fn members(voters: &[u64], learners: &[u64]) -> ConfState {
    ConfState::new(hosts::<Vec<_>>(voters), hosts::<Vec<_>>(learners))
}

/// Takes steps until there is none. All hosts respond and have caught up, except `silent_hosts`.
fn run_planner(
    desired: &Desired,
    start: ConfState,
    leader: u64,
    silent_hosts: &[u64],
) -> (ConfState, HostId, Vec<Step>) {
    let mut members = start;
    let mut leader = host(leader);
    let mut steps = Vec::new();
    loop {
        let responding = |host: &HostId| !silent_hosts.contains(&host.get());
        let active: BTreeSet<_> = members
            .voters
            .iter()
            .chain(&members.learners)
            .copied()
            .filter(responding)
            .collect();
        // There is no progress for the leader itself.
        let others = members
            .learners
            .iter()
            .copied()
            .filter(|host| *host != leader);
        let caught_up: BTreeSet<_> = others.filter(responding).collect();
        let successors: Vec<_> = members.voters.iter().copied().filter(responding).collect();
        let input = PlannerInput {
            leader,
            members: &members,
            caught_up: &caught_up,
            active: &active,
            successors: &successors,
        };
        let Some(step) = next_step(desired, &input) else {
            return (members, leader, steps);
        };
        assert!(steps.len() < 50, "no end: {steps:?}");
        match step {
            Step::Transfer { to } => leader = to,
            Step::Wait => panic!("every active host could lead: {steps:?}"),
            Step::Change(change) => {
                assert!(change.applies_to(&members), "{change:?} to {members:?}");
                let takes_vote = matches!(change, Change::Demote(_) | Change::Remove(_));
                assert!(
                    !(takes_vote && change.host() == leader),
                    "the leader loses its own vote"
                );
                members = members_after(members, &conf_change_entry(change));
                let responding = members
                    .voters
                    .iter()
                    .filter(|host| responding(host))
                    .count();
                assert!(
                    members.voters.len() < 2 * responding,
                    "{change:?} leaves {members:?} without a majority"
                );
            }
        }
        steps.push(step);
    }
}

fn conf_change_entry(change: Change) -> LogEntry {
    LogEntry {
        index: LogIndex::new(1),
        term: log_format::ids::Term::new(1),
        kind: EntryKind::ConfChange,
        data: change.to_raft().write_to_bytes().unwrap(),
    }
}

#[test]
fn voters_are_the_largest_odd_number_of_one_to_seven_hosts() {
    let expected = [(1, 1), (2, 1), (3, 3), (4, 3), (5, 5), (6, 5), (7, 7)];
    for (count, voters) in expected {
        let host_ids: Vec<u64> = (1..=count).collect();
        let (end, leader, _) = run_planner(&desired(&host_ids, &[]), members(&[1], &[]), 1, &[]);
        assert_eq!(end.voters.len(), voters, "{count} hosts");
        assert_eq!(end.voters.len() + end.learners.len(), host_ids.len());
        assert_eq!(leader, host(1));
    }
}

#[test]
fn the_plan_reaches_the_desired_members_from_any_start() {
    for from in 1..=7_u64 {
        for to in 1..=7_u64 {
            let old: Vec<u64> = (1..=from).collect();
            let new: Vec<u64> = (8 - to..=7).collect();
            let (start, _, _) = run_planner(&desired(&old, &[]), members(&[1], &[]), 1, &[]);
            let (end, leader, steps) = run_planner(&desired(&new, &[]), start, 1, &[]);
            assert_eq!(
                end.voters.len(),
                voter_count_for(new.len()),
                "{from} to {to}: {steps:?}"
            );
            let member_ids: BTreeSet<_> = end.voters.iter().chain(&end.learners).copied().collect();
            assert_eq!(member_ids, hosts(&new), "{from} to {to}");
            assert!(end.voters.contains(&leader), "{from} to {to}");
        }
    }
}

#[test]
fn a_fourth_host_becomes_a_learner_and_stays_one() {
    let (end, _, steps) = run_planner(
        &desired(&[1, 2, 3, 4], &[]),
        members(&[1, 2, 3], &[]),
        1,
        &[],
    );
    assert_eq!(steps, [Step::Change(Change::AddLearner(host(4)))]);
    assert_eq!(end, members(&[1, 2, 3], &[4]));
}

#[test]
fn a_sensor_only_host_never_gets_a_vote() {
    let (end, _, _) = run_planner(&desired(&[1, 2], &[3, 4, 5]), members(&[1], &[]), 1, &[]);
    assert_eq!(end, members(&[1], &[2, 3, 4, 5]));
    let (end, _, steps) = run_planner(
        &desired(&[1, 2, 4], &[3]),
        members(&[1, 2, 3], &[4]),
        3,
        &[],
    );
    assert_eq!(end, members(&[1, 2, 4], &[3]));
    assert_eq!(steps[0], Step::Transfer { to: host(1) });
}

#[test]
fn a_dead_voter_that_is_removed_is_replaced_by_the_learner() {
    let start = members(&[1, 2, 3], &[4]);
    let (end, _, steps) = run_planner(&desired(&[1, 2, 4], &[]), start, 1, &[3]);
    let expected = [Change::Remove(host(3)), Change::Promote(host(4))].map(Step::Change);
    assert_eq!(steps, expected);
    assert_eq!(end, members(&[1, 2, 4], &[]));
}

#[test]
fn a_removed_leader_hands_over_to_a_responding_voter() {
    let start = members(&[1, 2, 3], &[]);
    let (end, leader, steps) = run_planner(&desired(&[2, 3], &[]), start, 1, &[2]);
    assert_eq!(leader, host(3));
    assert_eq!(steps[0], Step::Transfer { to: host(3) });
    // The silent host loses its vote while the other two can still commit that change.
    assert_eq!(
        steps[1..],
        [Change::Demote(host(2)), Change::Remove(host(1))].map(Step::Change)
    );
    assert_eq!(end, members(&[3], &[2]));
}

#[test]
fn a_removed_leader_hands_over_only_to_a_capable_voter() {
    let members = members(&[1, 2, 3], &[4]);
    let caught_up = hosts(&[4]);
    // Host 2 has just fallen silent and still counts as active.
    let active = hosts(&[1, 2, 3, 4]);
    let step = |successors: &[u64]| {
        let successors: Vec<_> = hosts(successors);
        let input = PlannerInput {
            leader: host(1),
            members: &members,
            caught_up: &caught_up,
            active: &active,
            successors: &successors,
        };
        next_step(&desired(&[2, 3, 4], &[]), &input)
    };
    assert_eq!(step(&[3]), Some(Step::Transfer { to: host(3) }));
    assert_eq!(step(&[3, 2]), Some(Step::Transfer { to: host(3) }));
    // No vote changes meanwhile.
    assert_eq!(step(&[]), Some(Step::Wait));
}

#[test]
fn a_leader_without_a_vote_hands_over_to_a_voter() {
    let wanted = desired(&[1, 3, 5], &[7]);
    let (end, leader, steps) = run_planner(&wanted, members(&[1, 3], &[5, 7]), 5, &[]);
    assert_eq!(
        steps,
        [
            Step::Transfer { to: host(1) },
            Step::Change(Change::Promote(host(5)))
        ]
    );
    assert_eq!((end, leader), (members(&[1, 3, 5], &[7]), host(1)));
    // The same is true if the leader is to be removed: a leader does not remove itself.
    let (end, _, steps) = run_planner(
        &desired(&[1, 3, 4], &[]),
        members(&[1, 3, 4], &[5]),
        5,
        &[1],
    );
    assert_eq!(
        steps,
        [
            Step::Transfer { to: host(3) },
            Step::Change(Change::Remove(host(5)))
        ]
    );
    assert_eq!(end, members(&[1, 3, 4], &[]));
}

#[test]
fn a_needed_vote_is_not_taken_away() {
    let members = members(&[1, 2, 3], &[4]);
    let active = hosts(&[1, 2, 3, 4]);
    let step = |active: &BTreeSet<HostId>, successors: &[u64], caught_up: &[u64]| {
        let successors = hosts::<Vec<_>>(successors);
        let caught_up = hosts(caught_up);
        let input = PlannerInput {
            leader: host(3),
            members: &members,
            caught_up: &caught_up,
            active,
            successors: &successors,
        };
        next_step(&desired(&[2, 3, 4], &[]), &input)
    };
    assert_eq!(
        step(&active, &[1, 2], &[]),
        Some(Step::Change(Change::Remove(host(1))))
    );
    // Host 2 has just fallen silent and may return soon.
    assert_eq!(step(&active, &[1], &[4]), Some(Step::Wait));
    let active = hosts(&[1, 3, 4]);
    assert_eq!(
        step(&active, &[1], &[4]),
        Some(Step::Change(Change::Promote(host(4))))
    );
    assert_eq!(
        step(&active, &[1], &[]),
        Some(Step::Change(Change::Demote(host(2))))
    );
    // The host that is to be removed is silent too. Whichever host replaces it, a majority would
    // need the votes of two silent hosts.
    let active = hosts(&[3, 4]);
    assert_eq!(step(&active, &[], &[4]), Some(Step::Wait));
    assert_eq!(step(&active, &[], &[]), Some(Step::Wait));
}

#[test]
fn a_single_voter_hands_over_to_a_promoted_learner() {
    let (end, leader, steps) = run_planner(&desired(&[2], &[]), members(&[1], &[2]), 1, &[]);
    let expected = [
        Step::Change(Change::Promote(host(2))),
        Step::Transfer { to: host(2) },
        Step::Change(Change::Remove(host(1))),
    ];
    assert_eq!(steps, expected);
    assert_eq!((end, leader), (members(&[2], &[]), host(2)));
}

#[test]
fn a_lone_candidate_does_not_make_an_even_number_of_votes() {
    let desired = desired(&[1, 2, 3], &[]);
    let (end, _, steps) = run_planner(&desired, members(&[1], &[2, 3]), 1, &[3]);
    assert_eq!((end, steps.len()), (members(&[1], &[2, 3]), 0));
    // With an even number of votes, one more is enough.
    let (end, _, _) = run_planner(&desired, members(&[1, 2], &[3]), 1, &[]);
    assert_eq!(end, members(&[1, 2, 3], &[]));
}

#[test]
fn only_learners_that_have_caught_up_get_a_vote() {
    let members = members(&[1, 2], &[3]);
    let none = BTreeSet::new();
    let active = hosts(&[1, 2, 3]);
    let input = PlannerInput {
        leader: host(1),
        members: &members,
        caught_up: &none,
        active: &active,
        successors: &[],
    };
    assert_eq!(next_step(&desired(&[1, 2, 3], &[]), &input), None);
}

#[test]
fn a_learner_has_caught_up_after_five_seconds_close_behind() {
    let mut catch_up = CatchUp::default();
    let learners = [host(4), host(5)];
    let mut ticks = |count, matched| {
        for _ in 0..count {
            let progress = [
                (host(4), LogIndex::new(matched)),
                (host(5), LogIndex::new(0)),
            ];
            catch_up.tick(&learners, &progress, LogIndex::new(5_000));
        }
        catch_up.caught_up()
    };
    assert_eq!(ticks(CATCH_UP_TICKS - 1, 4_000), BTreeSet::new());
    assert_eq!(ticks(1, 4_000), hosts(&[4]));
    assert_eq!(
        ticks(1, 3_999),
        BTreeSet::new(),
        "one lapse restarts the count"
    );
    assert_eq!(ticks(CATCH_UP_TICKS - 1, 4_999), BTreeSet::new());
    assert_eq!(ticks(1, 4_999), hosts(&[4]));
}

#[test]
fn folding_entries_gives_the_members_that_raft_has() {
    let mut folded = members(&[1, 2, 3], &[]);
    for (change, expected) in [
        (Change::AddLearner(host(4)), members(&[1, 2, 3], &[4])),
        (Change::Promote(host(4)), members(&[1, 2, 3, 4], &[])),
        (Change::Demote(host(2)), members(&[1, 3, 4], &[2])),
        (Change::Remove(host(2)), members(&[1, 3, 4], &[])),
        (Change::Remove(host(3)), members(&[1, 4], &[])),
        (Change::Remove(host(4)), members(&[1], &[])),
        (Change::Remove(host(1)), members(&[1], &[])),
    ] {
        folded = members_after(folded, &conf_change_entry(change));
        assert_eq!(folded, expected, "{change:?}");
    }
}
