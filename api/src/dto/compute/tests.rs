//! Checks that the API's enums match the log's, since responses convert them by name.

use api_types::compute as dto;
use engine_protocol::{FailureSentence, FallbackSentence, PrerequisiteSentence};
use log_format::event;

#[test]
fn the_api_knows_every_word_of_the_log() {
    assert_eq!(
        dto::EngineKind::WORDS,
        event::EngineKind::ALL.map(event::EngineKind::name)
    );
    assert_eq!(
        dto::PoolKind::WORDS,
        event::StoreKind::ALL.map(event::StoreKind::name)
    );
    assert_eq!(
        dto::ServerProblemCode::WORDS,
        event::ProblemCode::ALL.map(event::ProblemCode::name)
    );
    assert_eq!(
        dto::TaskStep::WORDS,
        event::Step::ALL.map(event::Step::name)
    );
    assert_eq!(
        dto::Limiter::WORDS,
        event::Limiter::ALL.map(event::Limiter::name)
    );
    assert_eq!(
        dto::AddressFilter::WORDS,
        event::AddressFilter::ALL.map(event::AddressFilter::name)
    );
    assert_eq!(
        dto::BackupExclusion::WORDS,
        event::BackupExclusion::ALL.map(event::BackupExclusion::name)
    );
    assert_eq!(
        dto::RuleMode::WORDS,
        event::RuleMode::ALL.map(event::RuleMode::name)
    );
    assert_eq!(
        dto::FailoverMode::WORDS,
        event::FailoverMode::ALL.map(event::FailoverMode::name)
    );
}

#[test]
fn the_api_knows_the_code_of_every_stored_sentence() {
    let codes = |all: &[(&'static str, &str)]| Vec::from_iter(all.iter().map(|(code, _)| *code));
    assert_eq!(dto::LackCode::WORDS, codes(PrerequisiteSentence::ALL));
    assert_eq!(dto::FailureCode::WORDS, codes(FailureSentence::ALL));
    assert_eq!(dto::FallbackCode::WORDS, codes(FallbackSentence::ALL));
}

#[test]
fn a_problem_has_the_code_and_the_escaped_values_of_its_sentence() {
    let detail = FailureSentence::NotLive.with(&[&"pbx1", &"host2", &"QEMU\u{1b} is older"]);
    let problem = super::server_problem(&event::Problem {
        code: event::ProblemCode::Invalid,
        detail,
    });
    let name = Some("host2".to_owned());
    let error = Some("QEMU\\u001b is older".to_owned());
    assert_eq!(
        problem.cause,
        Some(dto::Cause {
            code: dto::FailureCode::NotLive,
            name,
            error
        })
    );
}
