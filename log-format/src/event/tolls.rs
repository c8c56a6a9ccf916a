//! Calls to foreign and premium numbers: which ones a server may make, and which are usual for it.

use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};

use super::{Country, Fields, RuleMode, Subject};
use crate::time::Timestamp;

/// The country in which a server's calls are at home; `None`: it is learned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct HomeCountry(pub Option<Country>);

impl Display for HomeCountry {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        self.0.map_or(Ok(()), |country| country.fmt(out))
    }
}

/// The countries whose ordinary numbers count as those at home, sorted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct AlwaysCalled(pub Vec<Country>);

impl AlwaysCalled {
    /// The most countries of a server, and of a customer.
    pub const MAX: usize = 64;
}

impl Display for AlwaysCalled {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(&Vec::from_iter(self.0.iter().map(ToString::to_string)).join("+"))
    }
}

/// Where a call goes that is not an ordinary one at home.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Toll {
    /// The calling code, such as 252.
    pub code: u16,
    /// `None` for satellites and other networks without one.
    pub country: Option<Country>,
    /// Whether the number has a premium rate.
    pub is_premium: bool,
}

impl Display for Toll {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        write!(out, "+{}", self.code)?;
        self.country.map_or(Ok(()), |country| write!(out, " {country}"))?;
        out.write_str(if self.is_premium { " premium" } else { "" })
    }
}

/// How much a system calls such numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TollLoad {
    /// The calls of an hour.
    pub calls: u32,
    /// The minutes of an hour.
    pub minutes: u32,
    /// The answered calls at one time.
    pub at_once: u32,
    /// The calls of a day.
    pub calls_a_day: u32,
    /// The minutes of a day.
    pub minutes_a_day: u32,
}

/// A destination that a system has called on more than one day.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsualToll {
    /// The destination.
    pub toll: Toll,
    /// When that was last confirmed.
    pub at: Timestamp,
}

/// What is usual for a telephone system.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CallHabits {
    /// The country of its own numbers.
    pub home: Option<Country>,
    /// When the learning has begun.
    pub since: Timestamp,
    /// When these habits were made.
    pub at: Timestamp,
    /// Its destinations, sorted.
    pub usual: Vec<UsualToll>,
    /// The most that it calls.
    pub peak: TollLoad,
}

impl CallHabits {
    /// The most usual destinations.
    pub const MAX_USUAL: usize = 128;
}

/// A host has learned more of the calls of its server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallHabitsLearned {
    /// The virtual server.
    pub subject: Subject,
    /// Its habits from now on.
    pub habits: CallHabits,
}

impl CallHabitsLearned {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.subject.list_fields(out);
        out.list("home", self.habits.home.iter());
        out.word("destinations", self.habits.usual.len());
        out.word("calls_an_hour", self.habits.peak.calls);
    }
}

/// The provider has chosen what toll fraud leads to at a customer.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PartitionTollsSet {
    /// The customer.
    pub partition: String,
    /// The mode of the rule `account-fraud`; `None`: the cluster's.
    pub mode: Option<RuleMode>,
    /// The countries that all his servers may always call.
    pub always_call: AlwaysCalled,
}

impl PartitionTollsSet {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("partition", &self.partition);
        out.word("mode", self.mode.map_or("cluster", RuleMode::name));
        out.list("always_call", self.always_call.0.iter());
    }
}
