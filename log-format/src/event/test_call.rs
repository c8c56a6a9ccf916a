//! The test call: a host registers at a telephone system like a phone, and calls its echo.

use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Fields, ListFields, Sealed, Subject};
use crate::ids::TaskId;

/// The maximum length in characters of an account, of its domain, and of an echo number.
const MAX_WORD_LENGTH: usize = 64;

/// The account with which a server's test calls are made.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TestCallSetting {
    /// The account that a server from a telephone template has. Other servers get no test calls.
    #[default]
    Template,
    /// No test call is made.
    Off,
    /// An account that a user has given.
    Account(TestAccount),
}

/// An account of a telephone system, and the number of the system's echo test.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestAccount {
    /// Such as `199`, or `199@pbx.example.com` if the system needs a domain.
    pub name: String,
    /// The account's password, encrypted.
    pub password: Sealed,
    /// Such as `600` or `*43`.
    pub echo_number: String,
}

impl TestAccount {
    /// Whether a text is valid as an account in a SIP header.
    pub fn is_valid_name(text: &str) -> bool {
        text.splitn(2, '@').all(|part| is_word(part, b"._+-"))
    }

    /// Whether a text can be dialled.
    pub fn is_valid_number(text: &str) -> bool {
        is_word(text, b"._+-*#")
    }
}

fn is_word(text: &str, extra_characters: &[u8]) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || extra_characters.contains(&byte);
    (1..=MAX_WORD_LENGTH).contains(&text.len()) && text.bytes().all(is_allowed)
}

/// A user has chosen the account for a server's test calls.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TestCallSet {
    pub subject: Subject,
    #[field(with = list_setting)]
    pub setting: TestCallSetting,
}

fn list_setting(setting: &TestCallSetting, out: &mut Fields) {
    match setting {
        TestCallSetting::Template => out.word("mode", "template"),
        TestCallSetting::Off => out.word("mode", "off"),
        TestCallSetting::Account(account) => {
            out.word("mode", "account");
            out.string("account", &account.name);
            out.string("echo_number", &account.echo_number);
        }
    }
}

named! {
    /// Where a test call has failed.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum TestCallFault {
        /// REGISTER got no final response.
        RegistrationUnanswered = "registration_unanswered",
        /// REGISTER was refused.
        RegistrationRefused = "registration_refused",
        /// INVITE got no final response.
        CallUnanswered = "call_unanswered",
        /// INVITE was refused.
        CallRefused = "call_refused",
        /// The answer's SDP has no G.711 at an address and port that a phone could use.
        UnusableSdp = "unusable_sdp",
        /// The server has forwards for audio, and has chosen a port outside them.
        PortNotForwarded = "port_not_forwarded",
        /// The server has ended the call.
        HungUp = "hung_up",
        /// No RTP has come from the server.
        NoAudio = "no_audio",
        /// RTP has come, but not the caller's own audio.
        NoEcho = "no_echo",
        /// Less than half of the audio has come back.
        AudioLost = "audio_lost",
    }
}

/// What a test call has found. It holds no text, so nothing in it was written by the guest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestCall {
    /// `None`: the call has worked.
    pub fault: Option<TestCallFault>,
    /// The SIP status of a refusal.
    pub status: Option<u16>,
    /// The time from the first INVITE to its answer.
    pub setup_millis: Option<u32>,
    /// The port at which the server has asked for audio.
    pub audio_port: Option<u16>,
    /// The number of 20 ms packets sent to the server. If an echo has come, counting starts there.
    pub sent: u32,
    /// The packets that came from the server meanwhile.
    pub received: u32,
    /// How many of the sent packets came back.
    pub echoed: u32,
    /// The mean jitter of the echo.
    pub jitter_micros: u32,
    /// The echo's mean opinion score, in hundredths.
    pub mos: Option<u16>,
}

impl TestCall {
    /// Whether the caller has heard its echo.
    pub const fn has_succeeded(&self) -> bool {
        self.fault.is_none()
    }

    /// The mean opinion score, from 1 to 4.5.
    pub fn score(&self) -> Option<f64> {
        self.mos.map(|hundredths| f64::from(hundredths) / 100.0)
    }
}

/// Formats the fault, or else the measurements, as part of a sentence.
impl Display for TestCall {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        let Self { sent, echoed, .. } = self;
        let status = self.status.unwrap_or_default();
        let port = self.audio_port.unwrap_or_default();
        let Some(fault) = self.fault else {
            let setup = self.setup_millis.unwrap_or_default();
            write!(
                out,
                "set up in {setup} ms, {echoed} of {sent} packets came back"
            )?;
            return self
                .score()
                .map_or(Ok(()), |score| write!(out, ", MOS {score:.1}"));
        };
        match fault {
            TestCallFault::RegistrationUnanswered => {
                out.write_str("the registration got no answer")
            }
            TestCallFault::RegistrationRefused => {
                write!(out, "the registration was refused with {status}")
            }
            TestCallFault::CallUnanswered => out.write_str("the call to the echo was not answered"),
            TestCallFault::CallRefused => {
                write!(out, "the call to the echo was refused with {status}")
            }
            TestCallFault::UnusableSdp => out.write_str("the answer offered no usable G.711 audio"),
            TestCallFault::PortNotForwarded => {
                write!(out, "audio used port {port}, which is not forwarded")
            }
            TestCallFault::HungUp => out.write_str("the server hung up"),
            TestCallFault::NoAudio => write!(out, "no audio came back from port {port}"),
            TestCallFault::NoEcho => out.write_str("audio came from the server, but no echo"),
            TestCallFault::AudioLost => write!(out, "only {echoed} of {sent} packets came back"),
        }
    }
}

named! {
    /// Why a test call was made.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum TestCallOccasion {
        /// A user has requested the call.
        Request = "request",
        /// The command of an update is about to run.
        BeforeUpdate = "before_update",
        /// The command of an update has run.
        Update = "update",
        /// A copy of the server was started without a network.
        RestoreTest = "restore_test",
        /// Another host has taken the server over.
        Failover = "failover",
        /// The server was rolled back.
        Rollback = "rollback",
        /// The last call had failed.
        Retry = "retry",
    }
}

impl TestCallOccasion {
    /// Words that follow "the test call of pbx1", with a space in front.
    pub const fn describe(self) -> &'static str {
        match self {
            Self::Request | Self::Retry => "",
            Self::BeforeUpdate => " before its update",
            Self::Update => " after its update",
            Self::RestoreTest => " in a restore test",
            Self::Failover => " after its failover",
            Self::Rollback => " after its rollback",
        }
    }
}

/// A host has made a test call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TestCallMade {
    pub subject: Subject,
    pub occasion: TestCallOccasion,
    /// The task that has caused the call.
    #[serde(rename = "job")]
    #[field(name = "job")]
    pub task: Option<TaskId>,
    #[field(with = list_call)]
    pub call: TestCall,
}

fn list_call(call: &TestCall, out: &mut Fields) {
    out.word("result", call.fault.map_or("works", TestCallFault::name));
    if let Some(status) = call.status {
        out.word("status", status);
    }
    if let Some(millis) = call.setup_millis {
        out.word("setup_millis", millis);
    }
    out.word("sent", call.sent);
    out.word("echoed", call.echoed);
    if let Some(score) = call.score() {
        out.word("mos", score);
    }
}
