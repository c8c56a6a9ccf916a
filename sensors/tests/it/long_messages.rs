//! Guesses whose credentials come after many other headers. A server reads them, so the sensor must
//! count them.

use log_format::event::Rule;
use sensors::Policy;
use sip::builder::Response;

use crate::wire::{Wire, challenged, phone};

/// The rules triggered by ten wrong passwords with `before` in front of their headers.
fn rules_for_guesses_behind(before: &str) -> Vec<Rule> {
    let mut wire = Wire::new(Policy::default());
    for guess in 0..10 {
        let guesser = phone([203, 0, 113, 66], 5060, "1001");
        let nonce = format!("nonce-{guess}");
        let plain = wire.register(&guesser, None);
        wire.exchange(guesser.at, &plain, |request| {
            challenged(request, &nonce, "")
        });
        let authorization = wire.authorize(&guesser, &format!("wrong{guess}"), &nonce);
        let signed = String::from_utf8(wire.register(&guesser, Some(&authorization))).unwrap();
        let (start, headers) = signed.split_once("\r\n").unwrap();
        let signed = format!("{start}\r\n{before}{headers}");
        wire.exchange(guesser.at, signed.as_bytes(), |request| {
            Response::to(request, 403, "Forbidden").build()
        });
    }
    wire.verdicts
        .iter()
        .map(|verdict| verdict.observed.rule)
        .collect()
}

#[test]
fn guesses_are_counted_wherever_their_credentials_stand() {
    for (name, before) in [
        ("60 short headers", "X: y\r\n".repeat(60)),
        ("10,000 short headers", "X: y\r\n".repeat(10_000)),
        (
            "a long user agent",
            format!("User-Agent: {}\r\n", "y".repeat(60_000)),
        ),
        (
            "other credentials",
            "Authorization: Digest realm=\"other\", nonce=\"x\"\r\n".repeat(8),
        ),
    ] {
        assert_eq!(
            rules_for_guesses_behind(&before),
            [Rule::BadRegistrations],
            "{name}"
        );
    }
}
