//! The API's enums about protection match those of the rules, since they are converted by name.

use api_types::protection as api;
use log_format::event::{
    BlockScope, EnforcementMode, Evidence, GeoPolicy, RuleMode, Sanction, Scope, TestOutcome,
};
use projections::cluster::Preset;
use projections::model::backtest::Change;
use projections::protection::precedence::Step;
use projections::protection::{Extent, ListSource};

#[test]
fn attacks_and_decisions_have_the_same_words() {
    let evidence = [Evidence::Unproven, Evidence::Proven, Evidence::Corroborated];
    assert_eq!(api::Evidence::WORDS, evidence.map(Evidence::name));
    let sanctions = [
        Sanction::Observe,
        Sanction::Shape,
        Sanction::SoftBlock,
        Sanction::Block,
        Sanction::Permanent,
    ];
    assert_eq!(api::Sanction::WORDS, sanctions.map(Sanction::name));
    assert_eq!(
        api::Scope::WORDS,
        [
            Scope::Address,
            Scope::AddressPort(5060),
            Scope::Prefix(64),
            Scope::AroundPhones
        ]
        .map(Scope::name)
    );
    assert_eq!(api::DecisionStep::WORDS, Step::ALL.map(Step::name));
    assert_eq!(
        api::ListSource::WORDS,
        [ListSource::Manual, ListSource::Threshold].map(ListSource::name)
    );
    assert_eq!(
        api::ShadowExtent::WORDS,
        [Extent::Whole, Extent::Part].map(Extent::name)
    );
    assert_eq!(api::BacktestChange::WORDS, Change::ALL.map(Change::name));
    assert_eq!(
        api::TestOutcome::WORDS,
        TestOutcome::ALL.map(TestOutcome::name)
    );
}

#[test]
fn settings_have_the_same_words() {
    let modes = [EnforcementMode::Block, EnforcementMode::Watch];
    assert_eq!(
        api::EnforcementMode::WORDS,
        modes.map(EnforcementMode::name)
    );
    assert_eq!(api::RuleMode::WORDS, RuleMode::ALL.map(RuleMode::name));
    assert_eq!(
        api::BlockScope::WORDS,
        BlockScope::ALL.map(BlockScope::name)
    );
    assert_eq!(api::GeoPolicy::WORDS, GeoPolicy::ALL.map(GeoPolicy::name));
    assert_eq!(api::Preset::WORDS, Preset::ALL.map(Preset::name));
}
