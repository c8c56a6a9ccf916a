//! The rows about the whole cluster: its settings, feeds, outbox and licence.

use projections::license::LicenseFile;
use projections::times::DAY;
use ring::signature::{Ed25519KeyPair, KeyPair as _};

use super::*;

const FEED: &[u8] = b"neighbours";

pub(super) const ROWS: &[Row] = &[
    (
        AlertKind::WatchOnly,
        |scene| change(scene, SettingChange::Mode(EnforcementMode::Watch)),
        |scene| change(scene, SettingChange::Mode(EnforcementMode::Block)),
    ),
    // The same countries a second time confirm them.
    (AlertKind::CountriesOnTrial, allow_one_country, allow_one_country),
    (AlertKind::FeedFailing, fail_to_fetch_a_feed, refresh_the_feed),
    (AlertKind::MessagesFailed, fail_to_send_a_mail, retry),
    (AlertKind::License, near_the_end_of_a_license, apply_license),
];

pub(super) fn change(scene: &mut Scene, change: SettingChange) {
    let expected_version = scene.cluster.world.model.settings().version;
    scene.cluster.order(CommandBody::ChangeSettings { expected_version, changes: vec![change] });
}

fn allow_one_country(scene: &mut Scene) {
    let countries = Vec::from_iter(Country::read("PL"));
    change(scene, SettingChange::Geo(GeoProtection { is_on: true, policy: GeoPolicy::Allow, countries }));
}

fn fail_to_fetch_a_feed(scene: &mut Scene) {
    scene.cluster.order(CommandBody::Feed(FeedEvent::Subscribed(FeedSubscribed {
        feed: Text::new(FEED),
        url: Text::new(b"https://lists.example.net/sip"),
        lasts_seconds: DAY.as_secs(),
        mode: RuleMode::Enforce,
        by: Actor::System,
    })));
    let failed = FeedFailed { feed: Text::new(FEED), reason: Text::new(b"no answer") };
    scene.cluster.order(CommandBody::Feed(FeedEvent::Failed(failed)));
}

fn refresh_the_feed(scene: &mut Scene) {
    let file = SharedFile { digest: FileDigest::new([3; 32]), size: 70 };
    let refreshed = FeedRefreshed { feed: Text::new(FEED), file, entries: 7, left_out: 0 };
    scene.cluster.order(CommandBody::Feed(FeedEvent::Refreshed(refreshed)));
}

/// The mail server refuses the mail about a dead host for good.
fn fail_to_send_a_mail(scene: &mut Scene) {
    *scene = Scene::of(Cluster::mailing());
    scene.cluster.lose(THREE);
    scene.look();
    let message = scene.cluster.world.views.mail.outbox.queue(Channel::Mail).waiting().next().unwrap().number;
    let (attempt, reason) = (Attempt { message, number: 1, host: ONE }, Text::new(b"550 no such user"));
    scene.submit(ONE, MessageClaimed { attempt });
    scene.submit(ONE, MessageFailed { attempt, scope: FailureScope::Final, reason });
}

fn retry(scene: &mut Scene) {
    scene.cluster.order(CommandBody::mail(MessagesRetried { count: 0 }));
}

/// Applies a licence for the next 40 days.
fn apply_license(scene: &mut Scene) {
    let (authority, now) = (Ed25519KeyPair::from_seed_unchecked(&[1; 32]).unwrap(), scene.cluster.world.now);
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
    let applied = LicenseApplied { terms, file, forced: false, by: Actor::System };
    scene.cluster.order(CommandBody::License(Box::new(LicenseEvent::Applied(applied))));
}

fn near_the_end_of_a_license(scene: &mut Scene) {
    apply_license(scene);
    scene.cluster.world.pass(11 * DAY.as_secs());
}
