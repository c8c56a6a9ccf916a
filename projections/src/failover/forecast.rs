//! What would become of a host's servers if it died now, by the rules of the failover itself.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use log_format::ids::HostId;
use log_format::time::Timestamp;

use super::Failover;
use super::automatic::{FailoverHold, Failure};
use crate::inventory::{OutageReason, Recovery, Server};

/// The forecast for one server if its host fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Survival<'a> {
    /// The server would fail over automatically to this place.
    FailsOver(Recovery<'a>),
    /// The server would wait for an administrator, who could start it at this place.
    NeedsPerson(Recovery<'a>, ManualReason),
    /// No other host could start the server.
    NoReplica,
    /// The server is switched off, and could start at this place.
    SwitchedOff(Recovery<'a>),
}

/// Why a server would wait for an administrator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ManualReason {
    /// The other hosts would have no majority.
    NoMajority,
    /// The server's failover is not automatic.
    Manual,
    /// The automatic failover is held back for this reason.
    Held(FailoverHold),
}

impl ManualReason {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::NoMajority => "no_majority",
            Self::Manual => "manual",
            Self::Held(hold) => hold.name(),
        }
    }
}

impl<'a> Survival<'a> {
    /// The place from which the server would be recovered.
    pub const fn recovery(self) -> Option<Recovery<'a>> {
        match self {
            Self::FailsOver(recovery)
            | Self::NeedsPerson(recovery, _)
            | Self::SwitchedOff(recovery) => Some(recovery),
            Self::NoReplica => None,
        }
    }
}

impl<'a> Failover<'a> {
    /// The failover outcome of each server of a host, in the order of a failover. Each one that
    /// fails over leaves less capacity for the next. Servers that a site runs are left out.
    pub fn forecast(
        self,
        host: HostId,
        keeps_majority: bool,
        now: Timestamp,
    ) -> Vec<(&'a Server, Survival<'a>)> {
        let mut memory = BTreeMap::from_iter(
            self.inventory()
                .engine_hosts()
                .map(|host_id| (host_id, self.inventory().booked_memory(host_id))),
        );
        let since = self.inventory().down_since(host).unwrap_or(now);
        let mut outcomes = Vec::new();
        let servers_with_affinity = OnceCell::new();
        for server in self
            .inventory()
            .servers_by_priority(host)
            .into_iter()
            .filter(|server| self.sites().taken_over_by(server.id).is_none())
        {
            let booked = |host_id| memory.get(&host_id).copied().unwrap_or_default();
            let failure = Failure {
                outage: OutageReason::Host,
                since,
                last_heard: Some(since),
                booked_memory: &booked,
                servers_with_affinity: &servers_with_affinity,
            };
            let usable = self
                .inventory()
                .recoveries(server)
                .filter(|recovery| self.could_take_over(server, *recovery));
            let outcome = match (
                usable.min_by_key(|recovery| {
                    recovery.point.map(|point| self.copies().is_outdated(point))
                }),
                self.failover_decision_for(server, failure, now),
            ) {
                (None, _) => Survival::NoReplica,
                (Some(target), _) if !server.is_on => Survival::SwitchedOff(target),
                (Some(target), _) if !keeps_majority => {
                    Survival::NeedsPerson(target, ManualReason::NoMajority)
                }
                (Some(target), None) => Survival::NeedsPerson(target, ManualReason::Manual),
                (Some(target), Some(Err(hold))) => {
                    Survival::NeedsPerson(target, ManualReason::Held(hold))
                }
                (Some(_), Some(Ok(target))) => Survival::FailsOver(target),
            };
            if let Survival::FailsOver(target) = outcome {
                *memory.entry(target.host).or_default() += server.profile.memory_bytes;
            }
            outcomes.push((server, outcome));
        }
        outcomes
    }
}
