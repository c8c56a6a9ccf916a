//! Test calls: a host registers at a telephone system, and calls its echo.

use serde::{Deserialize, Serialize};

use crate::Time;

/// The account of a server's test calls, and the last calls that were made with it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsTestCalls", default)]
pub struct ServerTestCalls {
    pub mode: TestCallMode,
    /// Null unless the mode is `account`.
    pub account: Option<String>,
    /// Null unless the mode is `account`.
    pub echo_number: Option<String>,
    /// The last call to the server itself.
    pub last: Option<TestCall>,
    /// The last call to a copy in a restore test.
    pub last_of_copy: Option<TestCall>,
}

/// What a test call has found.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TestCall {
    pub at: Time,
    pub occasion: TestCallOccasion,
    pub works: bool,
    /// Null if the call has worked.
    pub fault: Option<TestCallFault>,
    /// The fault, or else the figures, in English.
    pub detail: String,
    /// The SIP status of a refusal.
    pub status: Option<u16>,
    /// The time from the first INVITE to its answer.
    pub setup_ms: Option<u32>,
    /// The port at which the server has asked for audio.
    pub audio_port: Option<u16>,
    /// The packets of 20 ms that went to the server. Once an echo has come, they count from there.
    pub packets_sent: u32,
    /// The packets that came from the server meanwhile.
    pub packets_received: u32,
    /// The sent packets that came back, and so have passed in both directions.
    pub packets_echoed: u32,
    /// Null without an echo.
    pub jitter_ms: Option<f64>,
    /// The mean opinion score of the echo, from 1 to 4.5. Null without an echo.
    pub mos: Option<f64>,
}

/// Chooses the account of a server's test calls. The mode `account` needs the three other members.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PutVpsTestCall", deny_unknown_fields)]
pub struct PutServerTestCall {
    pub mode: TestCallMode,
    /// Such as `199`, or `199@pbx.example.com` if the system needs a domain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// One line of up to 256 bytes. It is stored encrypted, and never shown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// The number that sends a caller's audio back, such as `600` or `*43`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub echo_number: Option<String>,
}

words! {
    /// `template`: the account that a server from a telephone template has. `account`: a given one.
    TestCallMode { Template = "template", Account = "account", Off = "off" }
}

words! {
    /// Why a test call was made.
    TestCallOccasion {
        Request = "request",
        BeforeUpdate = "before_update",
        Update = "update",
        RestoreTest = "restore_test",
        Failover = "failover",
        Rollback = "rollback",
        Retry = "retry"
    }
}

words! {
    /// Where a test call has failed.
    TestCallFault {
        RegistrationUnanswered = "registration_unanswered",
        RegistrationRefused = "registration_refused",
        CallUnanswered = "call_unanswered",
        CallRefused = "call_refused",
        UnusableSdp = "unusable_sdp",
        PortNotForwarded = "port_not_forwarded",
        HungUp = "hung_up",
        NoAudio = "no_audio",
        NoEcho = "no_echo",
        AudioLost = "audio_lost"
    }
}
