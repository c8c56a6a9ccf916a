//! The API's enums about the cluster match the domain's, since responses convert them by name.

use api_types::cluster as wire;
use log_format::event::{Encryption, HostRole, OauthProvider, WebhookForm};
use projections::cluster::LicenseState;
use projections::cluster::host_status::{FirewallMode, Presence};
use projections::mail::Channel;

use crate::ports::{ListenerProtocol, Role};

#[test]
fn mail_has_the_words_of_the_log() {
    assert_eq!(
        wire::Encryption::WORDS,
        Encryption::ALL.map(Encryption::name)
    );
    assert_eq!(
        wire::OauthProvider::WORDS,
        OauthProvider::ALL.map(OauthProvider::name)
    );
    assert_eq!(
        wire::WebhookForm::WORDS,
        WebhookForm::ALL.map(WebhookForm::name)
    );
    assert_eq!(wire::Channel::WORDS, Channel::ALL.map(Channel::name));
}

#[test]
fn hosts_and_the_licence_have_the_words_of_the_domain() {
    let roles = [
        Role::Leader,
        Role::Follower,
        Role::Candidate,
        Role::PreCandidate,
        Role::Learner,
        Role::Unknown,
    ];
    assert_eq!(wire::ConsensusRole::WORDS, roles.map(Role::name));
    assert_eq!(
        wire::HostRole::WORDS,
        [HostRole::VoterCapable, HostRole::SensorOnly].map(HostRole::name)
    );
    let presences = [Presence::Active, Presence::Inactive, Presence::Unknown];
    assert_eq!(wire::Presence::WORDS, presences.map(Presence::name));
    for mode in [
        FirewallMode::Enforcing,
        FirewallMode::Off,
        FirewallMode::WatchOnly,
        FirewallMode::Failing,
    ] {
        assert!(wire::FirewallMode::WORDS.contains(&mode.name()), "{mode:?}");
    }
    let protocols = [ListenerProtocol::Udp, ListenerProtocol::Tcp];
    assert_eq!(
        wire::ListenerProtocol::WORDS,
        protocols.map(ListenerProtocol::name)
    );
    let states = [
        LicenseState::Valid,
        LicenseState::Expiring,
        LicenseState::Grace,
        LicenseState::Expired,
    ];
    assert_eq!(wire::LicenseState::WORDS, states.map(LicenseState::name));
}
