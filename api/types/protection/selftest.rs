//! Tests of whether a host protects its telephone systems.

use serde::{Deserialize, Serialize};

use crate::Time;

words! {
    /// The result of the test of one telephone system.
    TestOutcome {
        Passed = "passed",
        Unanswered = "unanswered",
        Unprotected = "unprotected",
        SilentAfterwards = "silent-afterwards",
    }
}

/// A test to start.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostSelfTest {
    /// The id of the host to test; by default this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

/// The running test, or the last one.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SelfTest {
    /// The tested host.
    pub host: String,
    /// Whether the test is running.
    pub running: bool,
    /// When it started; null: there was none since that host's start.
    pub started: Option<Time>,
    /// The host that sends the requests.
    pub tester: Option<String>,
    /// Why the test could not finish; empty if it did.
    pub failure: String,
    pub systems: Vec<TestedSystem>,
}

/// A telephone system and the result of its test.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct TestedSystem {
    /// Address and port.
    pub system: String,
    /// passed: silent while the tester's port was blocked. unprotected: it answered anyway.
    /// unanswered: it did not answer before the test. silent-afterwards: it stayed silent after the
    /// port was unblocked. null: its packets do not pass the host.
    pub outcome: Option<TestOutcome>,
    pub detail: String,
}

/// The last test of whether a host protects a telephone system.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Protection {
    /// Address and port.
    pub system: String,
    /// passed: silent while the tester's port was blocked. unprotected: it answered anyway.
    /// unanswered: it did not answer before the test. silent-afterwards: it stayed silent after the
    /// port was unblocked.
    pub outcome: TestOutcome,
    /// More for the administrator; may be empty.
    pub detail: String,
    /// The host that sent the requests.
    pub tester: String,
    /// When it was last tested.
    pub tested_at: Time,
    /// When a test of this system last passed; null: never.
    pub passed_at: Option<Time>,
}
