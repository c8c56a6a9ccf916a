//! The users of the cluster. Administrators block, release and allow addresses. If the outcome of a
//! request is unknown, they repeat it under the same command id. Sensors on every host report
//! attacks and failed authentications.
//!
//! Each request and each observation has its own number in the log, independent of all ids of the
//! product. So the checks can see what took effect twice or never.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use consensus::core::Ticket;
use ipnet::IpNet;
use log_format::event::{
    Actor, AddressList, AttackEvent, AttackKind, AttackObserved, AuthFailureDelta,
    AuthFailuresCounted, Evidence, Rule, Sanction, Scope, SettingChange, Text,
};
use log_format::ids::{CommandId, HostId};
use log_format::time::Timestamp;
use node::Observation;
use projections::model::CommandBody;
use projections::protection::{BlockItem, Expiry, ListItem, MAX_BATCH};

use crate::host::{ProcessId, address_of};
use crate::planted::Planted;
use crate::prng::Prng;

/// Addresses that attack and that users list.
const ATTACKERS: u8 = 12;
/// The share of reports, per mille, that have the maximum size, in runs with large ones. This is
/// enough to reach the leader's limit, and leaves most of the run for other events.
const LARGE_REPORTS_PER_MILLE: u64 = 250;
/// Maximum number of deltas in other reports.
const SMALL_REPORT: u64 = 4;
/// Number of start addresses for requests that block several addresses.
const RANGE_START_ADDRESSES: u64 = 64;
/// Maximum duration of a user's block, so that blocks end within a run.
const MAX_BLOCK_SECONDS: u64 = 60;
/// Maximum number of settings changes in a run, since all of them must fit into the history of the
/// linearizability check.
pub(crate) const MAX_SETTINGS_CHANGES: usize = 48;
/// Start of an attack's text, followed by eight digits. It is on the disks until the attack is
/// erased.
pub(crate) const CANARY: &str = "canary-";
/// Maximum time before a request is repeated.
const MAX_RETRY_DELAY: Duration = Duration::from_millis(600);

/// The number of a request, independent of its command id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WishNumber(pub(crate) u64);

/// The number of an observation, independent of its sequence number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ObservationNumber(pub(crate) u64);

impl ObservationNumber {
    /// The number in an attack.
    pub(crate) fn of_attack(attack: &AttackObserved) -> Option<Self> {
        Self::of_text(&attack.user_agent.visible())
    }

    /// The number in a text that begins with [`CANARY`].
    pub(crate) fn of_text(text: &str) -> Option<Self> {
        u64::from_str_radix(text.strip_prefix(CANARY)?, 16)
            .ok()
            .map(Self)
    }

    /// The number in a report of failed authentications.
    pub(crate) fn of_auth_failures(counted: &AuthFailuresCounted) -> Option<Self> {
        counted
            .deltas
            .first()
            .map(|delta| Self(u64::from(delta.unproven)))
    }
}

/// A request with an unknown outcome.
#[derive(Debug, Clone)]
pub(crate) struct Submission {
    pub(crate) number: WishNumber,
    pub(crate) id: CommandId,
    pub(crate) by: Actor,
    pub(crate) body: CommandBody,
    /// Time of the first attempt.
    pub(crate) made: Duration,
}

pub(crate) struct Workload {
    prng: Prng,
    planted: Planted,
    hosts: Vec<HostId>,
    /// Maximum time between two requests.
    submission_gap: Duration,
    /// Maximum time between two observations of a host.
    sense_gap: Duration,
    /// Maximum number of deltas in a report of failed authentications.
    max_deltas: u64,
    submissions: u64,
    /// The number of requests to change settings.
    changes: usize,
    observations: u64,
    tickets: u64,
    /// Requests that wait for an answer.
    pending_requests: BTreeMap<Ticket, (HostId, ProcessId, Submission)>,
    /// The number of requests that will be repeated.
    pending_retries: u64,
}

impl Workload {
    pub(crate) fn new(
        mut prng: Prng,
        planted: Planted,
        hosts: &'static [HostId],
        deltas: u64,
    ) -> Self {
        let submission_gap = prng.between(Duration::from_millis(100), Duration::from_millis(1_500));
        let sense_gap = prng.between(Duration::from_millis(50), Duration::from_millis(1_500));
        Self {
            prng,
            planted,
            hosts: hosts.to_vec(),
            submission_gap,
            sense_gap,
            max_deltas: deltas,
            submissions: 0,
            changes: 0,
            observations: 0,
            tickets: 0,
            pending_requests: BTreeMap::new(),
            pending_retries: 0,
        }
    }

    pub(crate) fn submission_gap(&mut self) -> Duration {
        self.prng.between(Duration::ZERO, self.submission_gap)
    }

    pub(crate) fn observation_gap(&mut self) -> Duration {
        self.prng.between(Duration::ZERO, self.sense_gap)
    }

    /// The time before a request is repeated.
    pub(crate) fn retry_gap(&mut self) -> Duration {
        self.prng.log_uniform_up_to(MAX_RETRY_DELAY)
    }

    /// The host for the next request.
    pub(crate) fn choose_host(&mut self) -> Option<HostId> {
        self.prng.pick(&self.hosts).copied()
    }

    /// Sends requests to these hosts from now on.
    pub(crate) fn set_hosts(&mut self, hosts: &[HostId]) {
        self.hosts = hosts.to_vec();
    }

    /// The number of requests with an unknown outcome.
    pub(crate) fn open_submissions(&self) -> u64 {
        self.pending_requests.len() as u64 + self.pending_retries
    }

    /// A new request of a user who has just read this version of the settings.
    pub(crate) fn submission(&mut self, made_at: Duration, expected_version: u64) -> Submission {
        let (number, by) = self.next_number_and_actor();
        let source = self.draw_source_address();
        let seconds = 1 + self.prng.below(MAX_BLOCK_SECONDS);
        let body = match self.prng.below(13) {
            10..=11 if self.changes < MAX_SETTINGS_CHANGES => {
                self.changes += 1;
                let limit = 5 + u32::try_from(self.prng.below(20)).unwrap_or(0);
                let changes = vec![SettingChange::BadRegistrationsPerMinute(limit)];
                CommandBody::ChangeSettings {
                    expected_version,
                    changes,
                }
            }
            12 => CommandBody::BlockAddresses {
                items: self.draw_block_items(),
            },
            0..=4 => CommandBody::BlockAddress {
                source,
                seconds: Some(seconds),
                note: Text::default(),
            },
            5..=6 => CommandBody::UnblockAddress {
                source,
                allow_seconds: None,
            },
            7 => CommandBody::UnblockAddress {
                source,
                allow_seconds: Some(seconds),
            },
            draw => {
                let list = if draw == 8 {
                    AddressList::Deny
                } else {
                    AddressList::Allow
                };
                Self::change_list(list, IpNet::from(source), seconds)
            }
        };
        Submission {
            number,
            id: CommandId::new(self.prng.bytes()),
            by,
            body,
            made: made_at,
        }
    }

    /// A command that usually adds to the list, for a limited time or, on the denylist,
    /// permanently. Sometimes it removes from the list.
    fn change_list(list: AddressList, network: IpNet, seconds: u64) -> CommandBody {
        if seconds.is_multiple_of(4) {
            return CommandBody::DelistNetworks {
                list,
                networks: vec![network],
            };
        }
        let is_permanent = list == AddressList::Deny && seconds % 4 == 1;
        let expiry = if is_permanent {
            Expiry::Never
        } else {
            Expiry::After(seconds)
        };
        CommandBody::ListNetworks {
            list,
            items: vec![ListItem {
                network,
                expiry,
                note: Text::default(),
            }],
        }
    }

    /// A request of the administrator.
    pub(crate) fn admin_submission(&mut self, made_at: Duration, body: CommandBody) -> Submission {
        let (number, by) = self.next_number_and_actor();
        Submission {
            number,
            id: CommandId::new(self.prng.bytes()),
            by,
            body,
            made: made_at,
        }
    }

    fn next_number_and_actor(&mut self) -> (WishNumber, Actor) {
        self.submissions += 1;
        let name = format!("wish-{}", self.submissions);
        (
            WishNumber(self.submissions),
            Actor::Administrator(Text::new(name.as_bytes())),
        )
    }

    /// Several different addresses, usually few. Sometimes one of them cannot be blocked.
    fn draw_block_items(&mut self) -> Vec<BlockItem> {
        let max_count = if self.prng.chance_per_mille(100) {
            MAX_BATCH as u64
        } else {
            6
        };
        let count = 1 + self.prng.below(max_count);
        let first = self.prng.below(RANGE_START_ADDRESSES);
        let in_range =
            |offset: u64| IpAddr::from([203, 0, 113, u8::try_from(offset).unwrap_or(u8::MAX)]);
        let mut sources: Vec<IpAddr> = (first..first + count).map(in_range).collect();
        let offset = usize::try_from(self.prng.below(count)).unwrap_or(0);
        if self.prng.chance_per_mille(500)
            && let Some(replaced) = sources.get_mut(offset)
        {
            *replaced = self.draw_source_address();
        }
        let items = sources.into_iter().map(|source| {
            let seconds = Some(1 + self.prng.below(MAX_BLOCK_SECONDS));
            BlockItem {
                source,
                seconds,
                note: Text::default(),
            }
        });
        items.collect()
    }

    /// Sends a request to a host. The answer has the returned ticket.
    pub(crate) fn register_request(
        &mut self,
        host: HostId,
        process_id: ProcessId,
        submission: Submission,
    ) -> Ticket {
        let ticket = self.fresh_ticket();
        self.pending_requests
            .insert(ticket, (host, process_id, submission));
        ticket
    }

    pub(crate) fn fresh_ticket(&mut self) -> Ticket {
        self.tickets += 1;
        Ticket::new(self.tickets)
    }

    /// The request for an answer.
    pub(crate) fn take_request(&mut self, ticket: Ticket) -> Option<Submission> {
        self.pending_requests
            .remove(&ticket)
            .map(|(_, _, submission)| submission)
    }

    /// Notes that the request will be repeated.
    pub(crate) fn postpone(&mut self, submission: Submission) -> Submission {
        self.pending_retries += 1;
        match self.planted {
            Planted::NewIdOnRetry => Submission {
                id: CommandId::new(self.prng.bytes()),
                ..submission
            },
            Planted::Nothing | Planted::AckBeforeSync | Planted::ReuseObservationNumbers => {
                submission
            }
        }
    }

    /// Notes that a postponed request is being repeated.
    pub(crate) fn note_retry_started(&mut self) {
        self.pending_retries = self.pending_retries.saturating_sub(1);
    }

    /// Drops the connections of a process that has ended, and returns their requests.
    pub(crate) fn drop_connections(
        &mut self,
        host: HostId,
        process_id: ProcessId,
    ) -> Vec<Submission> {
        let lost: Vec<Ticket> = self
            .pending_requests
            .iter()
            .filter(|(_, (asked_host, asked_process, _))| {
                (*asked_host, *asked_process) == (host, process_id)
            })
            .map(|(ticket, _)| *ticket)
            .collect();
        lost.into_iter()
            .filter_map(|ticket| self.take_request(ticket))
            .collect()
    }

    /// A new observation of a sensor.
    pub(crate) fn observe(
        &mut self,
        host: HostId,
        at: Timestamp,
    ) -> (ObservationNumber, Observation) {
        self.observations += 1;
        let number = ObservationNumber(self.observations);
        let fact = if self.prng.chance_per_mille(400) {
            self.auth_failures(number)
        } else {
            self.attack(number, host)
        };
        (
            number,
            Observation {
                observed_at: at,
                fact,
            },
        )
    }

    fn attack(&mut self, number: ObservationNumber, host: HostId) -> AttackEvent {
        let sanctions = [Sanction::Observe, Sanction::SoftBlock, Sanction::Block];
        let evidence = [Evidence::Unproven, Evidence::Proven, Evidence::Corroborated];
        AttackEvent::Observed(AttackObserved {
            source: self.draw_source_address(),
            source_port: 5_060,
            victim: address_of(host),
            victim_port: 5_060,
            attack: AttackKind::Register,
            rule: Rule::BadRegistrations,
            evidence: self
                .prng
                .pick(&evidence)
                .copied()
                .unwrap_or(Evidence::Proven),
            sanction: self
                .prng
                .pick(&sanctions)
                .copied()
                .unwrap_or(Sanction::Block),
            user_agent: Text::new(format!("{CANARY}{:08x}", number.0).as_bytes()),
            known_user_agent: false,
            count: 10,
            scope: Scope::Address,
            account: Text::default(),
            line: Text::default(),
            country: None,
        })
    }

    /// The first delta has the observation's number, under a rule whose counts are not summed. Most
    /// of the others do too, and make the report large. The last three are real failed
    /// authentications.
    fn auth_failures(&mut self, number: ObservationNumber) -> AttackEvent {
        let marker = AuthFailureDelta {
            source: self.draw_source_address(),
            rule: Rule::BlockedUserAgent,
            proven: 0,
            unproven: u32::try_from(number.0).unwrap_or(u32::MAX),
        };
        let counted: [AuthFailureDelta; 3] = std::array::from_fn(|_| AuthFailureDelta {
            source: self.draw_source_address(),
            rule: Rule::BadRegistrations,
            proven: u32::try_from(self.prng.below(8)).unwrap_or(0),
            unproven: u32::try_from(self.prng.below(4)).unwrap_or(0),
        });
        let max_deltas = if self.prng.chance_per_mille(LARGE_REPORTS_PER_MILLE) {
            self.max_deltas
        } else {
            SMALL_REPORT
        };
        let markers = 1 + self.prng.below(max_deltas.saturating_sub(3));
        let deltas = (0..markers).map(|_| marker).chain(counted).collect();
        AttackEvent::AuthFailuresCounted(AuthFailuresCounted { deltas })
    }

    /// Usually an attacker, sometimes an address that is never blocked.
    fn draw_source_address(&mut self) -> IpAddr {
        match self.prng.below(20) {
            0 => self
                .prng
                .pick(&self.hosts)
                .map_or(IpAddr::from([127, 0, 0, 1]), |host| address_of(*host)),
            1 => IpAddr::from([127, 0, 0, 1]),
            _ => {
                let last = u8::try_from(self.prng.below(u64::from(ATTACKERS))).unwrap_or(0);
                IpAddr::from([198, 51, 100, last])
            }
        }
    }
}
