//! Settings that the leader reverts by itself.

use log_format::event::{Country, GeoPolicy, GeoProtection, SettingChange};

use super::*;

fn denying(country: &str) -> GeoProtection {
    GeoProtection {
        is_on: true,
        policy: GeoPolicy::Deny,
        countries: vec![Country::read(country).unwrap()],
    }
}

fn set_geo(version: u64, geo: GeoProtection) -> CommandBody {
    CommandBody::ChangeSettings {
        expected_version: version,
        changes: vec![SettingChange::Geo(geo)],
    }
}

#[test]
fn unconfirmed_countries_are_restored_after_two_minutes() {
    let mut cluster = Cluster::with_leader([ONE, TWO, THREE]);
    let leader = cluster.leader();
    let geo = |cluster: &Cluster, host| cluster.node(host).model().settings().geo.clone();

    assert!(matches!(
        cluster.submit(leader, id(1), set_geo(0, denying("CN"))),
        Outcome::Committed { .. }
    ));
    cluster.pass(Duration::from_secs(115));
    assert_eq!(geo(&cluster, leader), denying("CN"), "it is tried");
    cluster.pass(Duration::from_secs(10));
    for host in [ONE, TWO, THREE] {
        assert_eq!(
            geo(&cluster, host),
            GeoProtection::default(),
            "nobody said that he is still there"
        );
    }

    assert!(matches!(
        cluster.submit(leader, id(2), set_geo(2, denying("CN"))),
        Outcome::Committed { .. }
    ));
    assert!(matches!(
        cluster.submit(leader, id(3), set_geo(3, denying("CN"))),
        Outcome::Committed { .. }
    ));
    cluster.pass(Duration::from_secs(130));
    assert_eq!(
        geo(&cluster, leader),
        denying("CN"),
        "who wants the same again has confirmed it"
    );
    // A setting on trial reverts to the last confirmed one.
    assert!(matches!(
        cluster.submit(leader, id(4), set_geo(4, denying("RU"))),
        Outcome::Committed { .. }
    ));
    cluster.pass(Duration::from_secs(130));
    assert_eq!(geo(&cluster, leader), denying("CN"));
}
