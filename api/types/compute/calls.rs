//! Calls, their messages and their quality. Hosts also store calls and messages in this form.

use serde::{Deserialize, Serialize};

use super::{RuleMode, ServerName};
use crate::{Time, csv};

/// One call, with all its legs. A figure is null if no audio was counted.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CallRecord {
    /// Ids sort by the time at which their calls began.
    pub id: String,
    pub at: Time,
    pub from: String,
    pub to: String,
    /// The final response that the caller got.
    pub status: Option<u16>,
    pub state: CallState,
    /// The time from the answer to the end.
    pub seconds: u32,
    pub ended_by: Option<CallEnder>,
    /// The carrier's host, or else its address.
    pub trunk: Option<String>,
    /// Whether only times and numbers say that the legs belong together.
    pub joined_by_guess: bool,
    /// The estimated MOS of the worst ten seconds, from 1 to 4.5.
    pub mos: Option<f64>,
    /// The highest loss of a stream.
    pub loss_percent: Option<f64>,
    /// The highest jitter of a stream.
    pub jitter_ms: Option<f64>,
    pub one_way: bool,
    /// Whose fault the bad sound was; null if it was not bad.
    pub blame: Option<Blame>,
    pub finding: Option<CallFinding>,
    /// What went wrong with one of its legs, also if another one took the call.
    pub failure: Option<CallFailure>,
    /// Why the call failed or sounded bad, in one sentence with the evidence.
    pub detail: String,
    /// The caller's leg first.
    pub legs: Vec<CallLeg>,
    /// Null for a telephone system that is no virtual server.
    pub server: Option<ServerName>,
    /// The address of the telephone system.
    pub system: String,
}

impl CallRecord {
    /// How the ids of the calls begin that began in the millisecond of this time. Ids sort by time.
    pub fn id_prefix(micros: u64) -> String {
        format!("{:011x}", micros / 1_000)
    }

    /// The first line of a file of calls.
    pub const CSV_HEADING: &str = "id,at,server,system,from,to,trunk,state,blame,ended_by,detail,status,\
        seconds,mos,loss_percent,jitter_ms\n";

    /// Adds its line to such a file.
    pub fn push_csv(&self, out: &mut String) {
        let texts = [
            self.id.as_str(),
            &self.at.0,
            self.server.as_ref().map_or("", |server| &server.name),
            &self.system,
            &self.from,
            &self.to,
            self.trunk.as_deref().unwrap_or_default(),
            self.state.as_str(),
            self.blame.as_ref().map_or("", Blame::as_str),
            self.ended_by.as_ref().map_or("", CallEnder::as_str),
            &self.detail,
        ];
        for text in texts {
            csv::push_text(text, out);
            out.push(',');
        }
        let values = [
            self.status.map(f64::from),
            Some(self.seconds.into()),
            self.mos,
            self.loss_percent,
            self.jitter_ms,
        ];
        out.push_str(
            &values
                .map(|value| {
                    value
                        .map(|measurement| measurement.to_string())
                        .unwrap_or_default()
                })
                .join(","),
        );
        out.push('\n');
    }
}

/// Why a leg did not come about, or did not last.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CallFailure {
    pub code: CallFailureCode,
    /// The position of the leg, from 0.
    pub leg: usize,
    /// Whether it is the leg's peer that has refused, ended or not responded, and not the system.
    pub by_peer: bool,
    /// The status of a refusal, or the cause in a BYE: below 128 that is one of Q.850.
    pub status: Option<u16>,
}

/// The evidence for the blame.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CallFinding {
    pub code: CallFindingCode,
    /// The position of the leg that shows it, from 0.
    pub leg: usize,
    /// The packets that were lost or too late.
    pub loss_percent: f64,
    /// The mean jitter.
    pub jitter_ms: f64,
    /// What has held the server up, if it is to blame and the host has seen a cause.
    pub cause: Option<ServerStrain>,
    /// Milliseconds, or packets for full buffers.
    pub amount: u64,
    /// When it was bad, in seconds from the beginning of the call. Both are 0 for a whole call.
    pub from_second: u32,
    pub until_second: u32,
    /// For `misdirected`: where the system sends the audio, and where the peer's comes from.
    pub sent_to: Option<String>,
    pub comes_from: Option<String>,
    /// For `delayed`: the round trip from one end of the call to the other.
    pub round_trip_ms: Option<f64>,
}

/// The part of a call between the telephone system and one phone or carrier.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CallLeg {
    pub call_id: String,
    /// Whether the peer has called the system.
    pub inbound: bool,
    pub side: PeerSide,
    /// Whether nothing shows that the peer is a carrier, apart from its lack of an account.
    pub side_is_guess: bool,
    /// The users in From and To of its INVITE, and in the Request-URI.
    pub from: String,
    pub to: String,
    pub dialled: String,
    /// Null in a record of 0.2.0.
    pub outcome: Option<LegOutcome>,
    /// Whether the side that was called has responded at all.
    pub responded: bool,
    /// Whether its end was seen.
    pub ended: bool,
    /// The time from its answer to its end.
    pub seconds: u32,
    /// The peer's address.
    pub address: String,
    pub port: u16,
    /// The phone's account, or the number at the carrier.
    pub account: String,
    pub user_agent: String,
    pub status: Option<u16>,
    pub encrypted: bool,
    /// By RTCP. Without it a MOS is the listening quality, which leaves delay out.
    pub round_trip_ms: Option<f64>,
    /// What the peer reports by RTCP as lost on its way there.
    pub reported_loss_percent: Option<f64>,
    pub streams: Vec<AudioStream>,
    /// The audio of both directions, each in the order of time.
    pub timeline: Vec<AudioStretch>,
}

/// A time in which the audio of one direction of a leg was the same.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AudioStretch {
    /// Whether it goes to the system.
    pub inbound: bool,
    /// Seconds from the beginning of the call.
    pub from_second: u32,
    pub until_second: u32,
    pub state: AudioState,
    /// The address and port at the peer's end; null without packets.
    pub peer: Option<String>,
}

/// One RTP stream, as it has passed the server's port.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AudioStream {
    /// Whether it goes to the system.
    pub inbound: bool,
    /// An address with its port.
    pub source: String,
    pub destination: String,
    pub ssrc: u32,
    pub codec: String,
    pub packets: u32,
    pub lost: u32,
    pub duplicates: u32,
    /// The runs of lost packets.
    pub bursts: u32,
    /// The packets that would miss a buffer of 60 ms.
    pub late: u32,
    pub loss_percent: f64,
    /// The highest jitter by RFC 3550; null for an unknown clock rate.
    pub jitter_ms: Option<f64>,
    pub mean_jitter_ms: Option<f64>,
    pub mos: f64,
    /// The MOS of the worst ten seconds of its direction.
    pub worst_mos: f64,
}

/// Why an answer may lack calls or messages.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CallGap {
    pub code: CallGapCode,
    /// The host's name; empty for `off` and `messages_off`, and for a customer.
    pub host: String,
    /// For `not_copied`: from when records are missing; null if no copy is known.
    pub since: Option<Time>,
    /// Until when records are missing.
    pub until: Option<Time>,
    /// The messages that an overload has cost.
    pub count: u64,
    pub detail: String,
}

/// Which calls a list has. Hosts ask each other with it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CallFilter {
    /// A call's id, or the Call-ID of one of its legs.
    pub call: Option<String>,
    pub account: Option<String>,
    /// A part of any number of any leg.
    pub number: Option<String>,
    pub failed: bool,
    pub bad: bool,
    pub since_micros: u64,
    /// Only calls with a lower id.
    pub before: Option<String>,
    pub limit: usize,
}

/// Calls, the newest first.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CallList {
    pub items: Vec<CallRecord>,
    /// Whether there are older ones: ask with the last id as `before`.
    pub more: bool,
    pub gaps: Vec<CallGap>,
}

/// A SIP message, in which passwords, keys, texts and DTMF are blanked.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TracedMessage {
    pub at: Time,
    /// The same time, in microseconds since 1970.
    pub micros: u64,
    /// Whether it goes to the system.
    pub inbound: bool,
    /// An address with its port.
    pub source: String,
    pub destination: String,
    pub transport: TracedTransport,
    pub call_id: String,
    /// The account or number at the other end.
    pub account: String,
    /// The method, or the status with its reason.
    pub label: String,
    /// As its sender wrote it, so it may hold anything.
    pub text: String,
}

/// The messages of a call or an account, the oldest first.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CallTrace {
    /// Null for an account.
    pub call: Option<CallRecord>,
    pub messages: Vec<TracedMessage>,
    /// Whether earlier messages were left out.
    pub more: bool,
    pub gaps: Vec<CallGap>,
}

/// The calls of one hour or day.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct QualityPoint {
    pub at: Time,
    pub calls: u32,
    pub failed: u32,
    /// For an office or a trunk: the calls for which it is to blame.
    pub bad: u32,
    /// The calls that have a MOS.
    pub measured: u32,
    /// Their mean.
    pub mos: Option<f64>,
}

impl QualityPoint {
    /// Adds other calls of the same time.
    pub fn add(&mut self, other: &Self) {
        let sum = |point: &Self| point.mos.unwrap_or(0.0) * f64::from(point.measured);
        let measured = self.measured.saturating_add(other.measured);
        self.mos = (measured > 0).then(|| (sum(self) + sum(other)) / f64::from(measured));
        self.calls = self.calls.saturating_add(other.calls);
        self.failed = self.failed.saturating_add(other.failed);
        self.bad = self.bad.saturating_add(other.bad);
        self.measured = measured;
    }
}

/// The quality of a whole system, or of one of its offices or trunks.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct QualitySeries {
    /// Null for the whole system.
    pub side: Option<PeerSide>,
    pub address: String,
    /// The oldest first. Times without a call are left out.
    pub points: Vec<QualityPoint>,
}

impl QualitySeries {
    /// The most series in an answer.
    pub const MAX: usize = 100;

    /// All its calls together.
    pub fn total(&self) -> QualityPoint {
        let mut total = QualityPoint::default();
        self.points.iter().for_each(|point| total.add(point));
        total
    }

    /// Keeps the whole system, and the peers with the most bad calls, in that order.
    pub fn keep_worst(all: &mut Vec<Self>) {
        all.sort_by_cached_key(|series| {
            let total = series.total();
            (
                series.side.is_some(),
                std::cmp::Reverse((total.bad, total.calls)),
            )
        });
        all.truncate(Self::MAX);
    }
}

/// The whole system first, and then the offices and trunks with the most bad calls.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CallQuality {
    pub series: Vec<QualitySeries>,
    pub gaps: Vec<CallGap>,
}

/// The calls that have ended in the last hour.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct RecentCalls {
    pub calls: u32,
    pub failed: u32,
    pub bad: u32,
    pub mos: Option<f64>,
}

/// An account whose last attempts to register have failed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct FailingAccount {
    pub account: String,
    pub address: String,
    pub port: u16,
    pub user_agent: String,
    /// Null if the system has not responded.
    pub status: Option<u16>,
    pub count: u32,
    pub since: Time,
    pub last: Time,
    pub cause: AccountFailure,
    /// The likely cause in words.
    pub detail: String,
    /// Whether no phone works at its address, so that it may be a guesser.
    pub stranger: bool,
    /// Whether the protection drops it by now.
    pub blocked: bool,
    /// Null for a telephone system that is no virtual server.
    pub server: Option<ServerName>,
    /// The address of the telephone system.
    pub system: String,
}

/// How long calls are kept, in the cluster or for one customer. 0 days: not at all.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CallSettings {
    /// Null for the cluster.
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    pub message_days: u16,
    pub summary_days: u16,
    /// The most days that can be chosen.
    pub max_message_days: u16,
    pub max_summary_days: u16,
    /// What each host keeps at most; null for a customer.
    pub size_bytes: Option<u64>,
}

/// What is left out stays as it is.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PatchCallSettings {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message_days: Option<u16>,
    /// Messages are never kept longer than summaries.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary_days: Option<u16>,
    /// For the cluster only.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size_bytes: Option<u64>,
}

words! {
    /// Why toll fraud at a server would not be stopped by itself.
    TollGap {
        Off = "off",
        Observed = "observed",
        WatchOnly = "watch_only",
        OlderHost = "older_host",
        NoHome = "no_home",
        Unconfirmed = "unconfirmed",
    }
}

words! {
    /// Where a server's home country comes from.
    HomeSource { Server = "server", Customer = "customer", Learned = "learned", Cluster = "cluster" }
}

/// How a server is protected from toll fraud.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsTolls", default)]
pub struct TollFraudProtection {
    /// Null if a burst of its calls would be stopped.
    pub gap: Option<TollGap>,
    /// The gap in words.
    pub detail: Option<String>,
    pub home_source: Option<HomeSource>,
    /// The prefixes that were set for its trunks.
    pub trunk_prefixes: Vec<String>,
    /// Those that its answered calls have shown.
    pub learned_prefixes: Vec<String>,
    /// The answered calls of about a day whose numbers could not be read. There may be up to twice
    /// as many.
    pub unreadable_calls: u32,
    /// The destinations that a burst has closed, such as +252 SO.
    pub stopped: Vec<String>,
    /// Whether all other costly destinations that are new to it are closed too.
    pub stops_new: bool,
}

/// The servers at which toll fraud would not be stopped by itself, for one reason.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct OpenToFraud {
    pub reason: TollGap,
    /// Their names.
    pub servers: Vec<String>,
    /// The reason in words.
    pub detail: String,
}

/// The home country of the cluster or of a customer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Home {
    /// A code such as DE; null if none is set.
    pub country: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutHome {
    /// A code such as DE. An empty text removes the setting.
    pub country: String,
}

/// What toll fraud leads to at a customer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TollSettings {
    /// The mode of the rule `account-fraud`; null: the cluster's.
    pub mode: Option<RuleMode>,
    /// The countries that all his servers may always call.
    pub always_call: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutTollSettings {
    /// Without it, the cluster's mode counts.
    #[serde(default)]
    pub mode: Option<RuleMode>,
    /// Country codes such as FR.
    #[serde(default)]
    pub always_call: Vec<String>,
}

words! {
    /// How far a call has come. `dropped`: a fault has ended it. `unknown`: its end was not seen.
    CallState {
        Ringing = "ringing",
        Talking = "talking",
        Completed = "completed",
        Cancelled = "cancelled",
        Busy = "busy",
        Failed = "failed",
        Dropped = "dropped",
        Unknown = "unknown",
    }
}

words! {
    /// What has become of a leg.
    LegOutcome {
        Ringing = "ringing",
        Answered = "answered",
        Refused = "refused",
        /// It was cancelled, or got no final response.
        Unanswered = "unanswered",
        /// Its answer was repeated, as no ACK came.
        Unacknowledged = "unacknowledged",
        /// A fault has ended it.
        Dropped = "dropped",
        /// Its server has gone to another host.
        Cut = "cut",
    }
}

words! {
    /// What went wrong with a leg.
    CallFailureCode {
        NoResponse = "no_response",
        Refused = "refused",
        /// No ACK came for an answer.
        NoAcknowledgement = "no_acknowledgement",
        /// A request within the call, such as the refresh of its session, got no response.
        NoRefresh = "no_refresh",
        /// It was ended with a cause that names a fault.
        EndedByFault = "ended_by_fault",
        /// A failover or a move has cut it.
        Cut = "cut",
    }
}

words! {
    /// What one direction of a leg carries.
    AudioState {
        Good = "good",
        Bad = "bad",
        /// No packets, for a reason: comfort noise, a mute, or nothing to pass on.
        Quiet = "quiet",
        /// SDP expects none here: hold, fax, or audio that bypasses the system.
        Paused = "paused",
        /// SDP expects audio, and none flows.
        Missing = "missing",
        /// It goes to another address than the peer sends from.
        Misdirected = "misdirected",
        /// It leaves, and the peer reports that none arrives.
        Unheard = "unheard",
        /// It could not be counted.
        Unknown = "unknown",
    }
}

words! {
    /// Who has ended or refused a call.
    CallEnder { Caller = "caller", Callee = "callee", Server = "server" }
}

words! {
    /// Who is at the other end of a leg.
    PeerSide { Phone = "phone", Carrier = "carrier" }
}

words! {
    /// Whose fault bad sound is. `unknown`: the evidence does not decide.
    Blame { Phone = "phone", Carrier = "carrier", Uplink = "uplink", Server = "server", Unknown = "unknown" }
}

words! {
    /// What was seen of the audio of a bad call.
    CallFindingCode {
        /// It arrives bad from this leg's peer.
        ArrivesBad = "arrives_bad",
        /// It arrives bad, as that of most peers of the host does at the time.
        ManyArriveBad = "many_arrive_bad",
        /// It arrives bad from both ends, which decides nothing.
        BothArriveBad = "both_arrive_bad",
        /// It leaves for this leg's peer worse than it has arrived.
        LeavesWorse = "leaves_worse",
        /// It leaves bad, and its source was not seen.
        LeavesBad = "leaves_bad",
        /// It leaves well, and the peer reports loss or jitter.
        LostOnTheWay = "lost_on_the_way",
        /// None arrives from this leg's peer.
        PeerSilent = "peer_silent",
        /// The server sends none to this leg's peer.
        ServerSilent = "server_silent",
        /// None leaves for this leg's peer, and its source was not seen.
        NoneLeaves = "none_leaves",
        /// None arrives from either end.
        NoAudio = "no_audio",
        /// It goes to another address than this leg's peer sends from.
        Misdirected = "misdirected",
        /// It leaves, and this leg's peer reports that none arrives.
        Unheard = "unheard",
        /// It takes too long from one end to the other.
        Delayed = "delayed",
    }
}

words! {
    /// What holds a server up.
    ServerStrain {
        Throttling = "throttling",
        CpuPressure = "cpu_pressure",
        MemoryPressure = "memory_pressure",
        Steal = "steal",
        FullBuffers = "full_buffers",
    }
}

words! {
    /// Why calls or messages may be missing.
    CallGapCode {
        Off = "off",
        MessagesOff = "messages_off",
        HostAway = "host_away",
        /// The store was full.
        CallsDropped = "calls_dropped",
        MessagesDropped = "messages_dropped",
        /// The system had more messages than its budget, or they could not be written.
        Overload = "overload",
        /// A file of the store cannot be read.
        Damaged = "damaged",
        /// The server has left a host whose last calls had not been copied.
        NotCopied = "not_copied",
    }
}

words! {
    /// How a message has travelled. `reported`: the system has told of it, as it does for TLS.
    TracedTransport { Udp = "udp", Tcp = "tcp", Reported = "reported" }
}

words! {
    /// Why an account is likely to fail.
    AccountFailure {
        /// The account has worked, so it exists.
        WrongPassword = "wrong_password",
        PasswordOrAccount = "password_or_account",
        UnknownAccount = "unknown_account",
        /// It is refused before it is asked for a password.
        Forbidden = "forbidden",
        /// The phone does not follow up the challenges: it has no password, or does not get them.
        NoPassword = "no_password",
        TooBrief = "too_brief",
        ServerError = "server_error",
        NoResponse = "no_response",
        Refused = "refused",
    }
}
