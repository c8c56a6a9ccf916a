//! The sequence judge: a seeded order of commands and faults in a source and its site, with the
//! product's rules. A model of its own knows what people have asked for and what servers have
//! written. See docs/internals/testing.md.
//!
//! ```text
//!  seed ──> steps ──> World = source + site + repository ──> nine rules, after every half second
//!             ^                                                  │
//!             └────────────── leave steps out while it fails ────┘
//! ```
//!
//! The *source* is a cluster of several hosts, and the *site* is the paired cluster that keeps its
//! replicas. A [`Step`] is one user's action or one fault. The clusters are *at rest* when no log
//! has got an entry for a while. A failed [`Check`] is a *finding*, unless an [`Exemption`] covers
//! it. A *guest* is a server while it runs on one host. Stored sequences and seeds stay valid only
//! while each step draws the same random numbers in the same order.

mod certificates;
mod cluster;
mod commands;
mod copies;
mod exemptions;
mod fencing;
mod hosts;
mod link;
mod messages;
mod networks;
mod rescue;
mod returns;
mod rules;
mod safety;
mod servers;
mod shared;
mod steps;
mod stored;
mod world;
mod writes;

use std::collections::{BTreeMap, BTreeSet};

pub use self::commands::COMMANDS;
pub use self::exemptions::Exemption;
pub use self::steps::{Step, draw, sequence_of, sequences_for_every_kind};
pub use self::stored::Stored;
use self::world::World;

/// A check of one of the nine rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    /// A server's newest write is on no disk any more.
    WriteLost,
    /// A server's newest write is left behind, and no alert reports it.
    WriteUntold,
    /// A server runs without its newest write, although its pool is shared or its host answered.
    WriteMissed,
    /// A write arrives in a shared pool from a host that should be fenced.
    ForeignWrite,
    /// At rest, a shared pool or one of its hosts holds other data than the log names.
    StrayData,
    /// Two servers use one IP or MAC address, or have a certificate for one name.
    AddressTwice,
    /// A site gives a server a different address, or a server's port forwards use an address that
    /// its host does not have.
    AddressChanged,
    /// A certificate's name passes to a server to which it does not resolve, or to another
    /// customer.
    NameAstray,
    /// Two servers use one trunk's account.
    TrunkTwice,
    /// A server has lost its trunks, although no other one has them.
    TrunkLost,
    /// A server may call abroad again, although no user has allowed that.
    RestrictionLost,
    /// A server runs with an open port that a user has closed, either on this server or on its
    /// original.
    PortReopened,
    /// A job copies a server that a site runs.
    OutdatedCopy,
    /// A failover brings back data that was replaced.
    OutdatedFailover,
    /// A job waits for its next scheduled run, although its copies are outdated.
    NotCopiedAgain,
    /// A move leaves fewer hosts with a recovery point.
    FewerCopies,
    /// A server is copied in full, although the host with its copies is only briefly away or is
    /// back.
    NeedlessFullCopy,
    /// The removal of a host forgets something that its confirmation prompt did not list.
    RemovalUntold,
    /// A drain does not name a server that phones reach through its host.
    DrainUntold,
    /// The removal of a host forgets backups that are in a repository.
    RepositoryForgotten,
    /// A host starts a server that is stopped, suspended or deleted.
    StartedByItself,
    /// A host starts a server that a site runs.
    StartedBesideSite,
    /// A takeover of all servers starts a server that is stopped, suspended or deleted.
    SiteStartsOff,
    /// A server keeps running although it is stopped, suspended, deleted or on another host.
    RunsOn,
    /// A server does not run although it should, and everything that it depends on is available.
    StaysOff,
    /// The commands that Palisade advises do not lead to a running server.
    DeadEnd,
    /// A server stays off the network, although it could fail over.
    NoFailover,
    /// A hung server stays on its frozen host, since the kernel answers for it.
    HungServerKept,
    /// A server of a shared pool fails over from a host that works.
    MovedByCeph,
    /// A server is off the network, and no critical alert says so.
    OffUntold,
    /// A server has lost the name of its certificate, and no alert says so.
    NameUntold,
    /// A host's death has different effects than `readiness` forecast.
    ForecastWrong,
    /// A failover that `readiness` has promised fails, although its target is healthy.
    PromiseBroken,
    /// A server is off the network, although its host, its pool and its path to the phones are
    /// healthy.
    WorseThanPlain,
    /// A server whose host, pool and path to the phones are healthy fails over, and loses writes.
    NeedlessFailover,
    /// A host is reported to have lost its uplink, although phones reach its servers.
    FalseOutage,
    /// A server fails over to a host that no phone reaches.
    FailoverToNowhere,
    /// A server keeps what a failed update has written, and its batch does not report that.
    HalfUpdated,
    /// A command that has harmed one server also runs in a second server.
    BadUpdateSpreads,
    /// An update is rolled back although it changed nothing, or although the test call already
    /// failed before it.
    NeedlessRollback,
}

impl Check {
    /// The number of the rule that this check belongs to.
    pub const fn rule(self) -> u8 {
        match self {
            Self::WriteLost
            | Self::WriteUntold
            | Self::WriteMissed
            | Self::ForeignWrite
            | Self::StrayData => 1,
            Self::AddressTwice
            | Self::AddressChanged
            | Self::NameAstray
            | Self::TrunkTwice
            | Self::RestrictionLost
            | Self::PortReopened
            | Self::TrunkLost => 2,
            Self::OutdatedCopy | Self::OutdatedFailover | Self::NotCopiedAgain => 3,
            Self::FewerCopies
            | Self::NeedlessFullCopy
            | Self::RemovalUntold
            | Self::DrainUntold
            | Self::RepositoryForgotten => 4,
            Self::StartedByItself
            | Self::StartedBesideSite
            | Self::SiteStartsOff
            | Self::RunsOn => 5,
            Self::StaysOff
            | Self::DeadEnd
            | Self::NoFailover
            | Self::HungServerKept
            | Self::MovedByCeph => 6,
            Self::OffUntold | Self::NameUntold => 7,
            Self::ForecastWrong | Self::PromiseBroken => 8,
            Self::WorseThanPlain
            | Self::NeedlessFailover
            | Self::FalseOutage
            | Self::FailoverToNowhere
            | Self::HalfUpdated
            | Self::NeedlessRollback
            | Self::BadUpdateSpreads => 9,
        }
    }
}

/// What the judge has found in one sequence.
#[derive(Debug, Clone, Default)]
pub struct Verdict {
    /// The first violation of each check.
    pub findings: BTreeMap<Check, String>,
    /// The exemptions that were needed, each with the checks that it has covered.
    pub exemptions: BTreeMap<Exemption, BTreeSet<Check>>,
    /// The commands and faults of each step, without their times and the texts of refusals.
    pub actions: Vec<Vec<String>>,
    /// The names, as in [`COMMANDS`], of the commands that a cluster has accepted.
    pub accepted: BTreeSet<&'static str>,
    /// How often a server's failover outcome was the one that `readiness` had forecast.
    pub forecasts: usize,
    /// What users have done. The lines that begin with a space say what the clusters have done.
    pub lines: Vec<String>,
}

impl Verdict {
    /// Whether a check of the rule with this number has failed.
    pub fn breaks_rule(&self, rule: u8) -> bool {
        self.findings.keys().any(|check| check.rule() == rule)
    }
}

/// Plays a sequence, and checks the nine rules.
pub fn judge(steps: &[Step]) -> Verdict {
    play(World::new(), steps)
}

/// The control run for shared pools: [`judge`] with a Ceph that refuses no client.
pub fn judge_without_fence(steps: &[Step]) -> Verdict {
    let mut world = World::new();
    world.source.site.ceph.has_no_fence = true;
    play(world, steps)
}

/// The control run for rule 9: [`judge`] with hosts that run no fence agent, as in version 0.2.0.
pub fn judge_without_agents(steps: &[Step]) -> Verdict {
    let mut world = World::new();
    world.judge.plain.is_without_agents = true;
    play(world, steps)
}

fn play(mut world: World, steps: &[Step]) -> Verdict {
    for step in steps.iter() {
        world.play(*step);
    }
    world.judge.verdict
}

/// Leaves steps out for as long as the check still fails.
pub fn shrink(mut steps: Vec<Step>, check: Check) -> Vec<Step> {
    let mut chunk_length = steps.len().div_ceil(2);
    while chunk_length > 0 {
        let steps_before = steps.len();
        for start in (0..steps_before).step_by(chunk_length).rev() {
            let mut fewer = steps.clone();
            fewer.drain(start..steps.len().min(start + chunk_length));
            if judge(&fewer).findings.contains_key(&check) {
                steps = fewer;
            }
        }
        chunk_length = if chunk_length == 1 && steps.len() < steps_before {
            1
        } else {
            chunk_length / 2
        };
    }
    steps
}
