//! What a sender could know or compute without a response proves nothing.

use std::time::Duration;

use log_format::event::{Sanction, Scope};

use crate::pjsip::{RequestSpec, drops_of_source, request_spec, wire_with_customers};
use crate::wire::Wire;

/// Sends the forged traffic of the iteration with this number.
type Forgery = fn(&mut Wire, u64);

fn call(iteration: u64) -> RequestSpec {
    RequestSpec {
        called: format!("{}0044207946{iteration:04}", iteration % 9),
        ..request_spec("INVITE", 5060, "visitor")
    }
}

/// A refused call whose ACK has this tag.
fn send_refused_call(wire: &mut Wire, iteration: u64, request_to_tag: &str, tag: &str) {
    let call = call(iteration);
    let tag = format!(";tag={tag}");
    wire.send(
        call.from,
        call.to,
        &call.message_bytes("INVITE sip:pbx SIP/2.0", iteration, request_to_tag, &[]),
    );
    wire.send(
        call.to,
        call.from,
        &call.message_bytes("SIP/2.0 404 Not Found", iteration, &tag, &[]),
    );
    wire.send(
        call.from,
        call.to,
        &call.message_bytes("ACK sip:pbx SIP/2.0", iteration, &tag, &[]),
    );
}

const FORGERIES: [(&str, Forgery); 5] = [
    ("the tag of a challenge", |wire, iteration| {
        call(iteration).exchange(wire, 401);
    }),
    ("a tag that is the branch", |wire, iteration| {
        send_refused_call(wire, iteration, "", &format!("z9hG4bK{iteration:06}"))
    }),
    ("a tag of his own", |wire, iteration| {
        send_refused_call(
            wire,
            iteration,
            &format!(";tag=mine{iteration}"),
            &format!("mine{iteration}"),
        )
    }),
    ("invented nonces", |wire, iteration| {
        _ = request_spec("REGISTER", 5060, iteration)
            .with_credentials(wire, "pbx", "x", 1)
            .exchange(wire, 401)
    }),
    ("a nonce that was also sent to him", |wire, _| {
        let plain = request_spec("REGISTER", 5060, 31);
        let nonce = plain.exchange(wire, 401);
        let challenge = [format!(
            "WWW-Authenticate: Digest realm=\"pbx\",nonce=\"{nonce}\""
        )];
        RequestSpec {
            from: "192.0.2.1:6000".parse().unwrap(),
            ..plain.clone()
        }
        .exchange(wire, 401);
        let diverted = RequestSpec {
            via: ";maddr=192.0.2.99",
            ..plain.clone()
        }
        .message_bytes("SIP/2.0 401 No", 1, "", &challenge);
        wire.send(plain.to, "192.0.2.99:5060".parse().unwrap(), &diverted);
        plain
            .with_credentials(wire, "pbx", &nonce, 1)
            .exchange(wire, 401);
    }),
];

#[test]
fn a_forger_gets_a_unknown_source_a_soft_block_at_most_and_a_registered_phone_nothing() {
    for (name, forgery) in FORGERIES {
        for is_registered in [false, true] {
            let mut wire = wire_with_customers();
            if is_registered {
                request_spec("REGISTER", 5060, 44).authenticate(&mut wire, 200);
            }
            for iteration in 1_000..1_080 {
                forgery(&mut wire, iteration);
            }
            wire.idle(Duration::from_secs(10));
            let is_soft =
                |dropped: &(Scope, Sanction)| !is_registered && dropped.1 == Sanction::SoftBlock;
            assert!(
                drops_of_source(&wire).iter().all(is_soft),
                "{name}, registered: {is_registered}"
            );
        }
    }
}
