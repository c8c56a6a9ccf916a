//! What prober and sink print, and the delay of a block that follows from both. The *tip* is the
//! moment at which the attacker reaches a rule's limit.

use std::net::SocketAddr;
use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{ProbeNumber, RunId};

/// The send times of the probes to one target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentTimes {
    /// The prober's run.
    pub run: RunId,
    pub target: SocketAddr,
    /// The send time of each probe, indexed by its number.
    pub at: Vec<Timestamp>,
}

impl SentTimes {
    pub(super) const fn new(run: RunId, target: SocketAddr) -> Self {
        Self {
            run,
            target,
            at: Vec::new(),
        }
    }
}

/// Which numbers of a run arrived at one sink.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrived {
    /// The prober's run.
    pub run: RunId,
    pub sink: SocketAddr,
    /// The unbroken ranges of numbers that arrived, each as first and last, in order of arrival.
    pub stretches: Vec<(ProbeNumber, ProbeNumber)>,
}

/// When a block took effect at one host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FirstDrop {
    /// The first probe after the tip such that neither it nor any later one arrived.
    pub number: ProbeNumber,
    /// The time from the tip until that probe was sent.
    pub delay: Duration,
    /// The count of earlier numbers that were lost although nothing dropped them, as happens on a
    /// busy machine. It is the noise of the measurement.
    pub lost: u64,
}

/// The first drop after `tip`; `None` if the last number arrived, or nothing was sent after it:
/// then nothing is blocked.
pub fn first_drop_after(sent: &SentTimes, arrived: &Arrived, tip: Timestamp) -> Option<FirstDrop> {
    let arrivals = ArrivalFlags::of(arrived, sent.at.len());
    let sent_before_tip = sent.at.partition_point(|at| *at < tip);
    let last = (0..sent.at.len())
        .rev()
        .find(|number| arrivals.has(*number));
    let first = last.map_or(0, |last| last + 1).max(sent_before_tip);
    let at = sent.at.get(first)?;
    Some(FirstDrop {
        number: ProbeNumber(u32::try_from(first).unwrap_or(u32::MAX)),
        delay: at.since(tip),
        lost: (0..first).filter(|number| !arrivals.has(*number)).count() as u64,
    })
}

/// One flag per number that was sent.
struct ArrivalFlags(Vec<bool>);

impl ArrivalFlags {
    fn of(arrived: &Arrived, numbers: usize) -> Self {
        let mut flags = vec![false; numbers];
        for (from, to) in &arrived.stretches {
            let from = from.0 as usize;
            let to = to.0 as usize;
            for flag in flags.iter_mut().take(to.saturating_add(1)).skip(from) {
                *flag = true;
            }
        }
        Self(flags)
    }

    fn has(&self, number: usize) -> bool {
        self.0.get(number).copied().unwrap_or(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent(count: u64) -> SentTimes {
        let at = (0..count)
            .map(|number| Timestamp::from_nanos(number * 200))
            .collect();
        SentTimes {
            at,
            ..SentTimes::new(RunId(1), "192.0.2.1:5060".parse().unwrap())
        }
    }

    fn arrived(stretches: &[(u32, u32)]) -> Arrived {
        let stretches = stretches
            .iter()
            .map(|(from, to)| (ProbeNumber(*from), ProbeNumber(*to)))
            .collect();
        Arrived {
            run: RunId(1),
            sink: "192.0.2.1:5060".parse().unwrap(),
            stretches,
        }
    }

    #[test]
    fn the_first_drop_is_the_first_number_after_the_tip_behind_which_none_came() {
        let drop = first_drop_after(
            &sent(100),
            &arrived(&[(0, 49)]),
            Timestamp::from_nanos(41 * 200 + 1),
        );
        let expected = FirstDrop {
            number: ProbeNumber(50),
            delay: Duration::from_nanos(50 * 200 - 41 * 200 - 1),
            lost: 0,
        };
        assert_eq!(drop, Some(expected));
    }

    #[test]
    fn packets_lost_on_the_way_are_reported_and_no_drop() {
        let came = arrived(&[(0, 9), (12, 59), (70, 71)]);
        let drop = first_drop_after(&sent(100), &came, Timestamp::from_nanos(40 * 200)).unwrap();
        assert_eq!((drop.number, drop.lost), (ProbeNumber(72), 2 + 10));
    }

    #[test]
    fn without_a_loss_there_is_no_drop() {
        assert_eq!(
            first_drop_after(&sent(10), &arrived(&[(0, 9)]), Timestamp::ZERO),
            None
        );
        assert_eq!(
            first_drop_after(&sent(10), &arrived(&[]), Timestamp::from_nanos(2_000)),
            None
        );
        assert_eq!(
            first_drop_after(&sent(0), &arrived(&[(4, 5)]), Timestamp::ZERO),
            None
        );
    }

    #[test]
    fn json_lines_read_back() {
        let line = serde_json::to_string(&arrived(&[(0, 9)])).unwrap();
        assert_eq!(
            line,
            r#"{"run":1,"sink":"192.0.2.1:5060","stretches":[[0,9]]}"#
        );
        assert_eq!(
            serde_json::from_str::<Arrived>(&line).unwrap(),
            arrived(&[(0, 9)])
        );
        let line = serde_json::to_string(&sent(2)).unwrap();
        assert_eq!(line, r#"{"run":1,"target":"192.0.2.1:5060","at":[0,200]}"#);
        assert_eq!(serde_json::from_str::<SentTimes>(&line).unwrap(), sent(2));
    }
}
