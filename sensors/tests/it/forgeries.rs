//! What a sender could know or compute without a response proves nothing.

use std::time::Duration;

use log_format::event::{Sanction, Scope};

use crate::pjsip::{RequestSpec, ask, dropped, line};
use crate::wire::Wire;

/// Sends the forged traffic of the iteration with this number.
type Forgery = fn(&mut Wire, u64);

fn call(iteration: u64) -> RequestSpec {
    RequestSpec {
        called: format!("{}0044207946{iteration:04}", iteration % 9),
        ..ask("INVITE", 5060, "visitor")
    }
}

/// A refused call whose ACK has this tag.
fn refused_with(wire: &mut Wire, iteration: u64, request_to_tag: &str, tag: &str) {
    let call = call(iteration);
    let tag = format!(";tag={tag}");
    wire.send(
        call.from,
        call.to,
        &call.text("INVITE sip:pbx SIP/2.0", iteration, request_to_tag, &[]),
    );
    wire.send(
        call.to,
        call.from,
        &call.text("SIP/2.0 404 Not Found", iteration, &tag, &[]),
    );
    wire.send(
        call.from,
        call.to,
        &call.text("ACK sip:pbx SIP/2.0", iteration, &tag, &[]),
    );
}

const FORGERIES: [(&str, Forgery); 5] = [
    ("the tag of a challenge", |wire, iteration| {
        call(iteration).gets(wire, 401);
    }),
    ("a tag that is the branch", |wire, iteration| {
        refused_with(wire, iteration, "", &format!("z9hG4bK{iteration:06}"))
    }),
    ("a tag of his own", |wire, iteration| {
        refused_with(
            wire,
            iteration,
            &format!(";tag=mine{iteration}"),
            &format!("mine{iteration}"),
        )
    }),
    ("invented nonces", |wire, iteration| {
        _ = ask("REGISTER", 5060, iteration)
            .signed(wire, "pbx", "x", 1)
            .gets(wire, 401)
    }),
    ("a nonce that was also sent to him", |wire, _| {
        let plain = ask("REGISTER", 5060, 31);
        let nonce = plain.gets(wire, 401);
        let challenge = [format!(
            "WWW-Authenticate: Digest realm=\"pbx\",nonce=\"{nonce}\""
        )];
        RequestSpec {
            from: "192.0.2.1:6000".parse().unwrap(),
            ..plain.clone()
        }
        .gets(wire, 401);
        let diverted = RequestSpec {
            via: ";maddr=192.0.2.99",
            ..plain.clone()
        }
        .text("SIP/2.0 401 No", 1, "", &challenge);
        wire.send(plain.to, "192.0.2.99:5060".parse().unwrap(), &diverted);
        plain.signed(wire, "pbx", &nonce, 1).gets(wire, 401);
    }),
];

#[test]
fn a_forger_gets_a_unknown_source_a_soft_block_at_most_and_a_registered_phone_nothing() {
    for (name, forgery) in FORGERIES {
        for is_registered in [false, true] {
            let mut wire = line();
            if is_registered {
                ask("REGISTER", 5060, 44).attempt(&mut wire, 200);
            }
            for iteration in 1_000..1_080 {
                forgery(&mut wire, iteration);
            }
            wire.idle(Duration::from_secs(10));
            let is_soft =
                |dropped: &(Scope, Sanction)| !is_registered && dropped.1 == Sanction::SoftBlock;
            assert!(
                dropped(&wire).iter().all(is_soft),
                "{name}, registered: {is_registered}"
            );
        }
    }
}
