//! The API's words against those of the log, from which the answers take them by name.

use api_types::compute as dto;
use log_format::event;

#[test]
fn the_api_knows_every_word_of_the_log() {
    assert_eq!(dto::EngineKind::WORDS, event::EngineKind::ALL.map(event::EngineKind::name));
    assert_eq!(dto::PoolKind::WORDS, event::StoreKind::ALL.map(event::StoreKind::name));
    assert_eq!(dto::VpsProblemCode::WORDS, event::ProblemCode::ALL.map(event::ProblemCode::name));
    assert_eq!(dto::TaskStep::WORDS, event::Step::ALL.map(event::Step::name));
    assert_eq!(dto::Limiter::WORDS, event::Limiter::ALL.map(event::Limiter::name));
    assert_eq!(dto::AddressFilter::WORDS, event::AddressFilter::ALL.map(event::AddressFilter::name));
    assert_eq!(dto::BackupExclusion::WORDS, event::BackupExclusion::ALL.map(event::BackupExclusion::name));
    assert_eq!(dto::RuleMode::WORDS, event::RuleMode::ALL.map(event::RuleMode::name));
    assert_eq!(dto::FailoverMode::WORDS, event::FailoverMode::ALL.map(event::FailoverMode::name));
}
