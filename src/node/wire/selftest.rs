//! The messages with which hosts test each other's protection (`runtime/selftest.rs`).

use std::net::SocketAddr;

use log_format::event::TestOutcome;
use log_format::ids::HostId;
use log_format::time::Timestamp;
use projections::cluster::host_status::{ProtectionTest, TestedSystem};
use projections::common::Refusal;
use protobuf::Message;

use super::{address_bytes, bytes_of, decode_address, proto};

/// The maximum number of systems in one [`Question`].
pub const MAX_SYSTEMS_PER_QUESTION: usize = 32;
/// The maximum number of systems in one report.
pub const MAX_REPORTED: usize = 256;

/// A request from one host to another during a self-test.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TestRequest {
    /// Send SIP OPTIONS to telephone systems. Requests with the same token come from the same port.
    Ask(Question),
    /// Test your own protection now.
    Start,
    /// Report the progress of your test, or the result of the last one.
    Show,
}

/// The systems to send OPTIONS requests to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Question {
    /// The token of the test, which its Call-IDs contain.
    pub token: [u8; 16],
    /// The number of the round within the test.
    pub round: u32,
    /// The systems, each with its number in this test.
    pub systems: Vec<(u32, SocketAddr)>,
}

/// The result for one system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SystemAnswer {
    /// The system's number in this test.
    pub number: u32,
    /// Whether the system answered in time.
    pub has_answered: bool,
    /// The source address of the OPTIONS request, as the testing host sees it.
    pub source: Option<SocketAddr>,
    /// Why the testing host sent no request; empty if it sent one.
    pub refusal: String,
}

impl TestRequest {
    pub fn encode(&self) -> Vec<u8> {
        let mut message = proto::TestRequest::new();
        match self {
            Self::Start => message.set_start(true),
            Self::Show => message.set_show(true),
            Self::Ask(Question {
                token,
                round,
                systems,
            }) => {
                let mut ask = proto::AskSystems::new();
                ask.set_token(token.to_vec());
                ask.set_round(*round);
                for (number, system) in systems {
                    let mut asked = proto::AskedSystem::new();
                    asked.set_number(*number);
                    asked.set_address(address_bytes(system.ip()));
                    asked.set_port(u32::from(system.port()));
                    ask.systems.push(asked);
                }
                message.set_ask(ask);
            }
        }
        bytes_of(&message)
    }

    /// `None` if the bytes are not a valid message.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        use proto::TestRequest_oneof_body as Body;
        match proto::TestRequest::parse_from_bytes(bytes).ok()?.body? {
            Body::start(_) => Some(Self::Start),
            Body::show(_) => Some(Self::Show),
            Body::ask(ask) => {
                let system = |asked: &proto::AskedSystem| {
                    Some((
                        asked.number,
                        decode_socket_address(&asked.address, asked.port)?,
                    ))
                };
                let systems = ask.systems.iter().map(system).collect::<Option<Vec<_>>>()?;
                let token = ask.token.as_slice().try_into().ok()?;
                (systems.len() <= MAX_SYSTEMS_PER_QUESTION).then_some(Self::Ask(Question {
                    token,
                    round: ask.round,
                    systems,
                }))
            }
        }
    }
}

pub fn encode_answers(answers: &[SystemAnswer]) -> Vec<u8> {
    let mut message = proto::SystemsAsked::new();
    for SystemAnswer {
        number,
        has_answered,
        source,
        refusal,
    } in answers
    {
        let mut entry = proto::AskedSystem::new();
        entry.set_number(*number);
        entry.set_has_answered(*has_answered);
        entry.set_refusal(refusal.clone());
        if let Some(source) = source {
            entry.set_address(address_bytes(source.ip()));
            entry.set_port(u32::from(source.port()));
        }
        message.systems.push(entry);
    }
    bytes_of(&message)
}

/// `None` if the bytes are not a valid message.
pub fn decode_answers(bytes: &[u8]) -> Option<Vec<SystemAnswer>> {
    let message = proto::SystemsAsked::parse_from_bytes(bytes).ok()?;
    let to_answer = |entry: &proto::AskedSystem| SystemAnswer {
        number: entry.number,
        has_answered: entry.has_answered,
        source: decode_socket_address(&entry.address, entry.port),
        refusal: entry.refusal.clone(),
    };
    (message.systems.len() <= MAX_SYSTEMS_PER_QUESTION)
        .then(|| message.systems.iter().map(to_answer).collect())
}

/// Encodes the progress of a host's self-test, or why none was started.
pub fn encode_report(report: &Result<ProtectionTest, Refusal>) -> Vec<u8> {
    let mut message = proto::TestReport::new();
    match report {
        Err(Refusal {
            code,
            detail,
            remedy,
            ..
        }) => {
            message.set_refusal_code(code.clone());
            message.set_refusal(detail.clone());
            message.set_refusal_remedy(remedy.clone().unwrap_or_default());
        }
        Ok(ProtectionTest {
            is_running,
            started,
            tester,
            failure,
            systems,
        }) => {
            message.set_is_running(*is_running);
            message.set_started(started.map_or(0, Timestamp::nanos));
            message.set_tester(tester.map_or(0, HostId::get));
            message.set_failure(failure.clone());
            message.set_systems(systems.iter().map(tested_message).collect());
        }
    }
    bytes_of(&message)
}

/// `None` if the bytes are not a valid message.
pub fn decode_report(bytes: &[u8]) -> Option<Result<ProtectionTest, Refusal>> {
    let message = proto::TestReport::parse_from_bytes(bytes).ok()?;
    if !message.refusal_code.is_empty() {
        let code = message.refusal_code;
        let detail = message.refusal;
        let remedy = Some(message.refusal_remedy).filter(|remedy| !remedy.is_empty());
        return Some(Err(Refusal {
            remedy,
            ..Refusal::new(code, detail)
        }));
    }
    Some(Ok(ProtectionTest {
        is_running: message.is_running,
        started: Some(message.started)
            .filter(|at| *at != 0)
            .map(Timestamp::from_nanos),
        tester: Some(message.tester)
            .filter(|host| *host != 0)
            .map(HostId::new),
        failure: message.failure,
        systems: message
            .systems
            .iter()
            .take(MAX_REPORTED)
            .map(decode_tested_system)
            .collect::<Option<_>>()?,
    }))
}

fn tested_message(
    TestedSystem {
        system,
        outcome,
        detail,
    }: &TestedSystem,
) -> proto::TestedSystem {
    let mut tested = proto::TestedSystem::new();
    tested.set_address(address_bytes(system.ip()));
    tested.set_port(u32::from(system.port()));
    tested.set_outcome(outcome.map_or("", TestOutcome::name).to_owned());
    tested.set_detail(detail.clone());
    tested
}

fn decode_tested_system(message: &proto::TestedSystem) -> Option<TestedSystem> {
    Some(TestedSystem {
        system: decode_socket_address(&message.address, message.port)?,
        outcome: TestOutcome::ALL
            .into_iter()
            .find(|outcome| outcome.name() == message.outcome),
        detail: message.detail.clone(),
    })
}

fn decode_socket_address(bytes: &[u8], port: u32) -> Option<SocketAddr> {
    Some(SocketAddr::new(
        decode_address(bytes).ok()?,
        u16::try_from(port).ok()?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_hosts_say_about_a_test_arrives_as_it_was_sent() {
        let systems = [(3, "192.0.2.1:5060"), (4, "[2001:db8::1]:5062")];
        let systems = systems
            .map(|(number, system)| (number, system.parse().unwrap()))
            .to_vec();
        let ask = TestRequest::Ask(Question {
            token: [7; 16],
            round: 2,
            systems: systems.clone(),
        });
        for request in [ask, TestRequest::Start, TestRequest::Show] {
            assert_eq!(TestRequest::decode(&request.encode()), Some(request));
        }
        let many = (0..)
            .zip([systems[0].1; MAX_SYSTEMS_PER_QUESTION + 1])
            .collect();
        let many = TestRequest::Ask(Question {
            token: [7; 16],
            round: 1,
            systems: many,
        });
        assert_eq!(TestRequest::decode(&many.encode()), None);

        let asked = SystemAnswer {
            number: 3,
            has_answered: true,
            source: Some(systems[0].1),
            refusal: String::new(),
        };
        let refused = SystemAnswer {
            number: 4,
            has_answered: false,
            source: None,
            refusal: "no".to_owned(),
        };
        let heard = vec![asked, refused];
        assert_eq!(decode_answers(&encode_answers(&heard)), Some(heard));
    }

    #[test]
    fn a_report_arrives_with_every_outcome() {
        let outcomes = TestOutcome::ALL.into_iter().map(Some).chain([None]);
        let system = "192.0.2.1:5060".parse().unwrap();
        let tested = |outcome| TestedSystem {
            system,
            outcome,
            detail: "why".to_owned(),
        };
        let test = ProtectionTest {
            is_running: true,
            started: Some(Timestamp::from_seconds(9)),
            tester: Some(HostId::new(2)),
            failure: "broke off".to_owned(),
            systems: outcomes.map(tested).collect(),
        };
        let refusal = Refusal {
            remedy: Some("add --force".to_owned()),
            ..Refusal::new("code", "text")
        };
        for report in [Ok(test), Ok(ProtectionTest::default()), Err(refusal)] {
            assert_eq!(decode_report(&encode_report(&report)), Some(report));
        }
    }
}
