//! The three rounds of a test and their results; [`TestActions`] does the input and output.
//!
//! ```text
//!  1  ask ──answer──> 2  drop, ask ──silence──> 3  lift, ask ──answer──> passed
//!      │ silence              │ answer                  │ silence
//!      v                      v                         v
//!   unanswered           unprotected            silent afterwards
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use log_format::event::TestOutcome;
use node::wire::SystemAnswer;
use projections::cluster::host_status::TestedSystem;

use crate::runtime::firewall::commands::ProbeRefusal;

/// The input and output of a test.
pub(super) trait TestActions {
    /// Makes the tester send requests to these systems.
    async fn ask(
        &mut self,
        round: u32,
        systems: &[(u32, SocketAddr)],
    ) -> anyhow::Result<Vec<SystemAnswer>>;

    /// Returns for each system the source addresses with which the first round's requests passed
    /// this host. There are none if the requests did not pass it.
    async fn captured_sources(
        &mut self,
        answered: &[&SystemAnswer],
    ) -> BTreeMap<u32, BTreeSet<SocketAddr>>;

    /// Drops a source in the kernel; an error says why not.
    async fn drop_source(&mut self, source: SocketAddr) -> Result<(), ProbeRefusal>;

    /// Ends the drop.
    async fn end_drop(&mut self, source: SocketAddr) -> Result<(), ProbeRefusal>;
}

/// Tests systems; the results have the same order.
pub(super) async fn run_rounds(
    actions: &mut impl TestActions,
    systems: &[(u32, SocketAddr)],
) -> anyhow::Result<Vec<TestedSystem>> {
    let mut results = BTreeMap::new();
    let first_round = actions.ask(1, systems).await?;
    let (answered, silent): (Vec<_>, Vec<_>) =
        first_round.iter().partition(|answer| answer.has_answered);
    for answer in silent {
        let detail = if answer.refusal.is_empty() {
            "it does not answer OPTIONS"
        } else {
            &answer.refusal
        };
        results.insert(
            answer.number,
            (Some(TestOutcome::Unanswered), detail.to_owned()),
        );
    }
    let captured_sources = actions.captured_sources(&answered).await;
    for answer in &answered {
        if captured_sources
            .get(&answer.number)
            .is_none_or(BTreeSet::is_empty)
        {
            let detail = "the packets do not pass this host";
            results.insert(answer.number, (None, detail.to_owned()));
        }
    }
    let sources: BTreeSet<SocketAddr> = captured_sources.values().flatten().copied().collect();
    let refusal = drop_all(actions, &sources).await;
    let undecided = |results: &BTreeMap<u32, _>| -> Vec<(u32, SocketAddr)> {
        systems
            .iter()
            .filter(|(number, _)| !results.contains_key(number))
            .copied()
            .collect()
    };
    let remaining = undecided(&results);
    let second_round = match &refusal {
        None if !remaining.is_empty() => actions.ask(2, &remaining).await,
        None | Some(_) => Ok(Vec::new()),
    };
    // End the drops before anything can fail, since this host needs to reach the tester.
    let lift_error = lift_all(actions, &sources).await;
    if let Some(refusal) = refusal {
        anyhow::ensure!(
            refusal.shows_no_protection(),
            "{refusal}, so the protection is unknown; try again in a minute"
        );
        for (number, _) in &remaining {
            let detail = refusal.to_string();
            results.insert(*number, (Some(TestOutcome::Unprotected), detail));
        }
    }
    for answer in second_round?.iter().filter(|answer| answer.has_answered) {
        let detail = "packets reach it past the firewall; firewall.devices must name the device that they come in on";
        results.insert(
            answer.number,
            (Some(TestOutcome::Unprotected), detail.to_owned()),
        );
    }
    let remaining = undecided(&results);
    let third_round = if remaining.is_empty() {
        Vec::new()
    } else {
        actions.ask(3, &remaining).await?
    };
    for answer in third_round {
        let (outcome, detail) = match (answer.has_answered, &lift_error) {
            (true, _) => (TestOutcome::Passed, String::new()),
            (false, None) => (TestOutcome::SilentAfterwards, String::new()),
            (false, Some(reason)) => (TestOutcome::SilentAfterwards, reason.to_string()),
        };
        results.insert(answer.number, (Some(outcome), detail));
    }
    let tested = systems.iter().filter_map(|(number, system)| {
        let (outcome, detail) = results.remove(number)?;
        Some(TestedSystem {
            system: *system,
            outcome,
            detail,
        })
    });
    Ok(tested.collect())
}

/// Drops the packets of each source. Stops at the first error, and returns it.
async fn drop_all(
    actions: &mut impl TestActions,
    sources: &BTreeSet<SocketAddr>,
) -> Option<ProbeRefusal> {
    for source in sources {
        if let Err(reason) = actions.drop_source(*source).await {
            return Some(reason);
        }
    }
    None
}

/// Ends all drops, and returns the first error.
async fn lift_all(
    actions: &mut impl TestActions,
    sources: &BTreeSet<SocketAddr>,
) -> Option<ProbeRefusal> {
    let mut first_error = None;
    for source in sources {
        first_error = first_error.or(actions.end_drop(*source).await.err());
    }
    first_error
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: SocketAddr = SocketAddr::new(
        std::net::IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 9)),
        40_000,
    );

    /// How the host and a system behave.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    enum Behaviour {
        Protected,
        Open,
        Silent,
        Elsewhere,
        Refused,
        SilentForGood,
    }

    struct Fake {
        behaviours: Vec<Behaviour>,
        kernel: Result<(), ProbeRefusal>,
        dropped: BTreeSet<SocketAddr>,
        rounds: Vec<(u32, usize)>,
    }

    impl Fake {
        fn has_answered(&self, round: u32, behaviour: Behaviour) -> bool {
            match behaviour {
                Behaviour::Protected => self.dropped.is_empty(),
                Behaviour::Open | Behaviour::Elsewhere => true,
                Behaviour::Silent | Behaviour::Refused => false,
                Behaviour::SilentForGood => round == 1,
            }
        }
    }

    impl TestActions for Fake {
        async fn ask(
            &mut self,
            round: u32,
            systems: &[(u32, SocketAddr)],
        ) -> anyhow::Result<Vec<SystemAnswer>> {
            self.rounds.push((round, systems.len()));
            let answers = systems.iter().map(|(number, _)| {
                let behaviour = self.behaviours[usize::try_from(*number).unwrap()];
                let refusal = if behaviour == Behaviour::Refused {
                    "not a SIP port"
                } else {
                    ""
                };
                let has_answered = self.has_answered(round, behaviour);
                let refusal = refusal.to_owned();
                SystemAnswer {
                    number: *number,
                    has_answered,
                    source: None,
                    refusal,
                }
            });
            Ok(answers.collect())
        }

        async fn captured_sources(
            &mut self,
            answered: &[&SystemAnswer],
        ) -> BTreeMap<u32, BTreeSet<SocketAddr>> {
            let is_here = |answer: &&&SystemAnswer| {
                self.behaviours[usize::try_from(answer.number).unwrap()] != Behaviour::Elsewhere
            };
            answered
                .iter()
                .filter(is_here)
                .map(|answer| (answer.number, [SOURCE].into()))
                .collect()
        }

        async fn drop_source(&mut self, source: SocketAddr) -> Result<(), ProbeRefusal> {
            self.kernel.clone()?;
            self.dropped.insert(source);
            Ok(())
        }

        async fn end_drop(&mut self, source: SocketAddr) -> Result<(), ProbeRefusal> {
            self.dropped.remove(&source);
            Ok(())
        }
    }

    async fn outcomes(fake: &mut Fake) -> Vec<(Option<TestOutcome>, String)> {
        let system = "198.51.100.1:5060".parse().unwrap();
        let systems: Vec<_> = (0..)
            .zip(&fake.behaviours)
            .map(|(number, _)| (number, system))
            .collect();
        let tested = run_rounds(fake, &systems).await.unwrap();
        assert!(fake.dropped.is_empty(), "the tester is dropped for ever");
        tested
            .into_iter()
            .map(|tested| (tested.outcome, tested.detail))
            .collect()
    }

    #[tokio::test]
    async fn each_behaviour_has_its_outcome() {
        let behaviours = vec![
            Behaviour::Protected,
            Behaviour::Open,
            Behaviour::Silent,
            Behaviour::Elsewhere,
            Behaviour::Refused,
            Behaviour::SilentForGood,
        ];
        let kernel = Ok(());
        let rounds = Vec::new();
        let mut fake = Fake {
            behaviours,
            kernel,
            dropped: BTreeSet::new(),
            rounds,
        };
        let ended = outcomes(&mut fake).await;
        let expected = [
            Some(TestOutcome::Passed),
            Some(TestOutcome::Unprotected),
            Some(TestOutcome::Unanswered),
            None,
            Some(TestOutcome::Unanswered),
            Some(TestOutcome::SilentAfterwards),
        ];
        assert_eq!(
            ended
                .iter()
                .map(|(outcome, _)| *outcome)
                .collect::<Vec<_>>(),
            expected
        );
        assert!(ended[1].1.contains("firewall.devices") && ended[4].1 == "not a SIP port");
        assert_eq!(fake.rounds, [(1, 6), (2, 3), (3, 2)]);
    }

    #[tokio::test]
    async fn a_firewall_that_refuses_the_drop_counts_as_unprotected() {
        let kernel = Err(ProbeRefusal::Watching("it is excluded".to_owned()));
        let mut fake = Fake {
            behaviours: vec![Behaviour::Protected],
            kernel,
            dropped: BTreeSet::new(),
            rounds: Vec::new(),
        };
        let reason = "this host only watches: it is excluded".to_owned();
        assert_eq!(
            outcomes(&mut fake).await,
            [(Some(TestOutcome::Unprotected), reason)]
        );
        assert_eq!(fake.rounds, [(1, 1)]);
    }

    #[tokio::test]
    async fn a_firewall_that_is_silent_or_busy_gives_no_verdict() {
        for refusal in [ProbeRefusal::Silent, ProbeRefusal::Busy] {
            let mut fake = Fake {
                behaviours: vec![Behaviour::Protected],
                kernel: Err(refusal),
                dropped: BTreeSet::new(),
                rounds: Vec::new(),
            };
            let systems = [(0, "198.51.100.1:5060".parse().unwrap())];
            let error = run_rounds(&mut fake, &systems).await.unwrap_err();
            assert!(error.to_string().contains("the protection is unknown"));
        }
    }
}
