//! One event of every kind about the licence.

use log_format::event::{Actor, Event, LicenseApplied, LicenseRemoved, LicenseTerms, Text};
use log_format::time::Timestamp;

pub(super) fn events() -> Vec<(String, Event)> {
    let key = "D14D7D0E".to_owned();
    let by = Actor::Administrator(Text::new(b"ana@example.net"));
    let terms = LicenseTerms {
        key: key.clone(),
        authority: [0xd4; 32],
        customer: "Žitná Telecom".to_owned(),
        host_limit: 4,
        issued_at: Timestamp::from_seconds(1_767_323_045),
        not_before: Some(Timestamp::from_seconds(1_767_398_400)),
        expires_at: Timestamp::from_seconds(1_798_761_599),
    };
    let file =
        "-----BEGIN PALISADE LICENSE-----\n{}\nAAAA\n-----END PALISADE LICENSE-----\n".to_owned();
    let applied = LicenseApplied {
        terms,
        file,
        forced: true,
        by: by.clone(),
    };
    vec![
        (String::new(), applied.into()),
        (String::new(), LicenseRemoved { key, by }.into()),
    ]
}
