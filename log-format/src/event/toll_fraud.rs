//! Calls to foreign and premium numbers: which ones a server may make, and which are usual for it.

use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};

use super::{Country, Fields, ListFields, RuleMode, Subject};
use crate::time::Timestamp;

/// The country in which a server's calls are domestic; `None`: its customer's, a learned one, or
/// the cluster's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct HomeCountry(pub Option<Country>);

impl Display for HomeCountry {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        self.0.map_or(Ok(()), |country| country.fmt(out))
    }
}

/// The countries whose ordinary numbers count as domestic, sorted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct AlwaysCalled(pub Vec<Country>);

impl AlwaysCalled {
    /// The maximum number of countries of a server, and of a customer.
    pub const MAX: usize = 64;
}

impl Display for AlwaysCalled {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(&Vec::from_iter(self.0.iter().map(ToString::to_string)).join("+"))
    }
}

/// A costly destination: anything but an ordinary domestic number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Toll {
    /// The calling code, such as 252.
    pub code: u16,
    /// `None` for satellite networks and others without a country.
    pub country: Option<Country>,
    /// Whether the number has a premium rate.
    pub is_premium: bool,
}

impl Display for Toll {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        write!(out, "+{}", self.code)?;
        self.country
            .map_or(Ok(()), |country| write!(out, " {country}"))?;
        out.write_str(if self.is_premium { " premium" } else { "" })
    }
}

impl Toll {
    /// The first few of these destinations, as part of a sentence.
    pub fn describe(destinations: &[Self]) -> String {
        const MAX_LISTED: usize = 4;
        let names = Vec::from_iter(
            destinations
                .iter()
                .take(MAX_LISTED)
                .map(ToString::to_string),
        )
        .join(", ");
        if destinations.len() <= MAX_LISTED {
            names
        } else {
            format!("{names} and {} more", destinations.len() - MAX_LISTED)
        }
    }
}

/// The prefixes that a server puts before the numbers that it sends to its carriers, sorted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct TrunkPrefixes(pub Vec<String>);

impl TrunkPrefixes {
    /// The maximum number of configured prefixes, and of learned ones.
    pub const MAX: usize = 6;
    /// The maximum length of a prefix in characters.
    pub const MAX_LENGTH: usize = 16;

    /// Whether each prefix can be dialled, and there are not too many.
    pub fn are_valid(prefixes: &[String]) -> bool {
        let can_be_dialled = |byte: u8| byte.is_ascii_digit() || b"*#+".contains(&byte);
        let is_valid = |prefix: &String| {
            prefix.len() <= Self::MAX_LENGTH && prefix.bytes().all(can_be_dialled)
        };
        prefixes.len() <= Self::MAX && prefixes.iter().all(is_valid)
    }
}

impl Display for TrunkPrefixes {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0.join(","))
    }
}

/// The destinations that are barred for a server after a burst of calls. The default bars none.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct TollStop {
    /// The destinations of the burst, sorted.
    pub burst: Vec<Toll>,
    /// While the alert is open, all costly destinations are stopped except these, which are sorted.
    pub spared: Option<Vec<Toll>>,
    /// When the burst has last grown.
    pub since: Timestamp,
    /// The prefixes that the burst's calls had before their exit code, such as `*67`.
    pub leads: Vec<String>,
    /// Whether the trunk accepts a calling code without a plus or an exit code.
    pub is_e164: bool,
}

impl TollStop {
    /// The maximum number of destinations in each list.
    pub const MAX: usize = 256;

    /// Whether the lists are within their limits and sorted.
    pub fn is_valid(&self) -> bool {
        let mut lists = [&self.burst].into_iter().chain(&self.spared);
        lists.all(|list| list.len() <= Self::MAX && list.is_sorted())
            && TrunkPrefixes::are_valid(&self.leads)
    }
}

impl Display for TollStop {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(&Toll::describe(&self.burst))?;
        out.write_str(if self.spared.is_some() {
            " and other new costly destinations"
        } else {
            ""
        })
    }
}

/// How a telephone system writes numbers for its carriers, as its answered calls show it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
pub struct Dialling {
    /// The country of the system's own number.
    #[field(list)]
    pub home: Option<Country>,
    /// The home country in which domestic calls have confirmed `prefixes` and `is_e164`.
    #[field(list)]
    pub confirmed_in: Option<Country>,
    /// The prefixes before the numbers of domestic calls, the oldest first. Empty text means no
    /// prefix.
    pub prefixes: Vec<String>,
    /// Whether a domestic number had its calling code without a plus or an exit code.
    #[field(skip)]
    pub is_e164: bool,
    /// The number of answered calls in the day before `at` whose numbers could not be parsed.
    pub unreadable: u32,
    /// Whether many of the unreadable calls came within an hour.
    #[field(skip)]
    pub is_burst: bool,
    /// When this was found.
    #[field(skip)]
    pub at: Timestamp,
}

/// A host has learned how its server writes numbers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct DiallingLearned {
    pub subject: Subject,
    pub dialling: Dialling,
}

/// The cluster or a customer has another home country.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
pub struct HomeCountrySet {
    /// The customer; `None`: the cluster.
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: Option<String>,
    /// The country; `None` removes it.
    #[field(list)]
    pub country: Option<Country>,
}

/// A user has found a server's stopped calls legitimate. Their destinations are usual from now on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TollCallsAllowed {
    pub subject: Subject,
    #[serde(rename = "tolls")]
    #[field(with = list_destinations)]
    pub destinations: Vec<Toll>,
}

fn list_destinations(destinations: &[Toll], out: &mut Fields) {
    out.strings(
        "destinations",
        &Vec::from_iter(destinations.iter().map(ToString::to_string)),
    );
}

/// A telephone system's volume of calls to costly destinations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
pub struct TollLoad {
    /// Calls per hour.
    #[field(name = "calls_an_hour")]
    pub calls: u32,
    /// Call minutes per hour.
    #[field(skip)]
    pub minutes: u32,
    /// Concurrent answered calls.
    #[field(skip)]
    pub at_once: u32,
    #[field(skip)]
    pub calls_a_day: u32,
    #[field(skip)]
    pub minutes_a_day: u32,
}

/// A destination that a system has called on more than one day.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsualToll {
    pub toll: Toll,
    /// When the destination was last confirmed, by a call or by a user who allowed it.
    pub at: Timestamp,
}

/// A telephone system's usual calls to costly destinations.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
#[serde(rename = "CallHabits")]
pub struct CallBaseline {
    /// The home country that version 0.3.0 guessed. It is not used.
    #[field(list)]
    pub home: Option<Country>,
    /// When the learning has begun.
    #[field(skip)]
    pub since: Timestamp,
    /// When this baseline was computed.
    #[field(skip)]
    pub at: Timestamp,
    /// The usual destinations, sorted.
    #[field(name = "destinations", count)]
    pub usual: Vec<UsualToll>,
    /// The system's highest volume of such calls.
    pub peak: TollLoad,
}

impl CallBaseline {
    /// The maximum number of usual destinations.
    pub const MAX_USUAL: usize = 128;
}

/// A host has learned more of the calls of its server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CallBaselineLearned {
    pub subject: Subject,
    #[serde(rename = "habits")]
    pub baseline: CallBaseline,
}

/// The provider has chosen the response to toll fraud for a customer.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
#[serde(rename = "PartitionTollsSet")]
pub struct CustomerTollFraudSet {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    /// The mode of the rule `account-fraud`; `None`: the cluster's.
    #[field(with = list_mode)]
    pub mode: Option<RuleMode>,
    /// The countries that all servers of the customer may always call.
    #[field(with = list_always_call)]
    pub always_call: AlwaysCalled,
}

fn list_mode(mode: &Option<RuleMode>, out: &mut Fields) {
    out.word("mode", mode.map_or("cluster", RuleMode::name));
}

fn list_always_call(always_call: &AlwaysCalled, out: &mut Fields) {
    out.list("always_call", always_call.0.iter());
}
