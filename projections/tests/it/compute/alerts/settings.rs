//! Test cases for alerts about the whole cluster: its settings, feeds, outbox and licence.

use projections::cluster::license_file::LicenseFile;
use projections::common::times::DAY;
use ring::signature::{Ed25519KeyPair, KeyPair as _};

use super::*;

const FEED: &[u8] = b"neighbours";

pub(super) const ROWS: &[Row] = &[
    (
        AlertKind::WatchOnly,
        |fixture| change(fixture, SettingChange::Mode(EnforcementMode::Watch)),
        |fixture| change(fixture, SettingChange::Mode(EnforcementMode::Block)),
    ),
    // Setting the same countries a second time confirms them.
    (
        AlertKind::CountriesOnTrial,
        allow_one_country,
        allow_one_country,
    ),
    (
        AlertKind::FeedFailing,
        fail_to_fetch_a_feed,
        refresh_the_feed,
    ),
    (AlertKind::MessagesFailed, fail_to_send_a_mail, retry),
    (AlertKind::License, near_the_end_of_a_license, apply_license),
];

pub(super) fn change(fixture: &mut Fixture, change: SettingChange) {
    let expected_version = fixture.cluster.world.model.settings().version;
    fixture.cluster.order(CommandBody::ChangeSettings {
        expected_version,
        changes: vec![change],
    });
}

fn allow_one_country(fixture: &mut Fixture) {
    let countries = Vec::from_iter(Country::read("PL"));
    change(
        fixture,
        SettingChange::Geo(GeoProtection {
            is_on: true,
            policy: GeoPolicy::Allow,
            countries,
        }),
    );
}

fn fail_to_fetch_a_feed(fixture: &mut Fixture) {
    fixture
        .cluster
        .order(CommandBody::Feed(FeedEvent::Subscribed(FeedSubscribed {
            feed: Text::new(FEED),
            url: Text::new(b"https://lists.example.net/sip"),
            lasts_seconds: DAY.as_secs(),
            mode: RuleMode::Enforce,
            by: Actor::System,
        })));
    let failed = FeedFailed {
        feed: Text::new(FEED),
        reason: Text::new(b"no answer"),
    };
    fixture
        .cluster
        .order(CommandBody::Feed(FeedEvent::Failed(failed)));
}

fn refresh_the_feed(fixture: &mut Fixture) {
    let file = SharedFile {
        digest: FileDigest::new([3; 32]),
        size: 70,
    };
    let refreshed = FeedRefreshed {
        feed: Text::new(FEED),
        file,
        entries: 7,
        left_out: 0,
    };
    fixture
        .cluster
        .order(CommandBody::Feed(FeedEvent::Refreshed(refreshed)));
}

/// Makes the mail server permanently refuse the mail about a dead host.
fn fail_to_send_a_mail(fixture: &mut Fixture) {
    *fixture = Fixture::of(Cluster::with_mail_and_webhook());
    fixture.cluster.silence_host(THREE);
    fixture.poll();
    let message = fixture
        .cluster
        .world
        .views
        .mail
        .outbox
        .queue(Channel::Mail)
        .waiting()
        .next()
        .unwrap()
        .number;
    let attempt = Attempt {
        message,
        number: 1,
        host: ONE,
    };
    let reason = Text::new(b"550 no such user");
    fixture.submit(ONE, MessageClaimed { attempt });
    fixture.submit(
        ONE,
        MessageFailed {
            attempt,
            scope: FailureScope::Final,
            reason,
        },
    );
}

fn retry(fixture: &mut Fixture) {
    fixture
        .cluster
        .order(CommandBody::mail(MessagesRetried { count: 0 }));
}

/// Applies a licence for the next 40 days.
fn apply_license(fixture: &mut Fixture) {
    let authority = Ed25519KeyPair::from_seed_unchecked(&[1; 32]).unwrap();
    let now = fixture.cluster.world.now;
    let terms = LicenseTerms {
        key: "D14D7D0E".to_owned(),
        authority: authority.public_key().as_ref().try_into().unwrap(),
        customer: "Example".to_owned(),
        host_limit: 4,
        issued_at: now,
        not_before: None,
        expires_at: now.after(40 * DAY),
    };
    let file = LicenseFile::sign(&terms, &authority).to_string();
    let applied = LicenseApplied {
        terms,
        file,
        forced: false,
        by: Actor::System,
    };
    fixture
        .cluster
        .order(CommandBody::License(Box::new(LicenseEvent::Applied(
            applied,
        ))));
}

fn near_the_end_of_a_license(fixture: &mut Fixture) {
    apply_license(fixture);
    fixture.cluster.world.advance_seconds(11 * DAY.as_secs());
}
