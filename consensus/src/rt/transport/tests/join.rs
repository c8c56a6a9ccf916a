//! Certificates for joining hosts and renewals.

use std::sync::Mutex as StdMutex;

use super::*;
use crate::rt::join::{
    self, Answer, Certified, HostKey, JoinError, JoinHandler, JoinRequest, JoinToken,
};
use crate::rt::tls::authority_hash;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Accepts every host that proves the secret, as host 4, and renews all certificates.
struct TestHandler {
    authority: Arc<Authority>,
    verifier: [u8; 32],
    received: StdMutex<Vec<Bytes>>,
}

impl JoinHandler for TestHandler {
    fn was_removed(&self, _: HostId) -> bool {
        false
    }

    fn join(&self, request: JoinRequest) -> Answer<'_> {
        self.received.lock().unwrap().push(request.details.clone());
        let answer = if request.is_proven_by(&self.verifier) {
            self.issue(4, &request.public_key)
        } else {
            Certified::Refused {
                reason: "unknown token".to_owned(),
            }
        };
        Box::pin(std::future::ready(answer))
    }

    fn renew(&self, host: HostId, public_key: Bytes) -> Answer<'_> {
        Box::pin(std::future::ready(self.issue(host.get(), &public_key)))
    }

    fn renew_expired(&self, host: HostId, public_key: Bytes) -> Answer<'_> {
        self.received
            .lock()
            .unwrap()
            .push(Bytes::from_static(b"expired"));
        self.renew(host, public_key)
    }
}

impl TestHandler {
    fn issue(&self, id: u64, public_key: &[u8]) -> Certified {
        Certified::Issued {
            certificate_pem: self.authority.certify(id, public_key),
            ca_pem: self.authority.ca_pem(),
            details: Bytes::from_static(b"members"),
        }
    }
}

struct Fixture {
    authority: Arc<Authority>,
    token: JoinToken,
    desk: Arc<TestHandler>,
    one: Node,
}

fn fixture() -> Fixture {
    let authority = Arc::new(Authority::new());
    let pin = authority_hash(&authority.ca_pem()).unwrap();
    let token = JoinToken::new(pin, [5; 16], [6; 32]);
    let verifier = token.verifier().unwrap();
    let received = StdMutex::default();
    let handler = Arc::new(TestHandler {
        authority: Arc::clone(&authority),
        verifier,
        received,
    });
    let services = Services {
        join_handler: Some(Arc::clone(&handler) as Arc<dyn JoinHandler>),
        ..Services::default()
    };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let peers = [(host(2), unused_address()), (host(4), unused_address())];
    let one = Node::start_serving(listener, host(1), peers, authority.tls(1), services);
    Fixture {
        authority,
        token,
        desk: handler,
        one,
    }
}

#[test]
fn a_token_round_trips_and_damage_is_explained() {
    let token = JoinToken::new([1; 32], [2; 16], [3; 32]);
    let text = token.to_string();
    assert!(text.starts_with("J1."));
    assert_eq!(JoinToken::parse(&format!(" {text}\n")).unwrap(), token);
    assert!(
        !format!("{token:?}").contains("AwMD"),
        "the secret is not shown"
    );
    for (damaged, expected) in [
        (text.replace("J1", "J2"), "J1.<authority>"),
        (text[..text.len() - 1].to_owned(), "secret"),
        (text.replacen("AQEB", "!!!!", 1), "authority"),
        (String::new(), "J1.<authority>"),
    ] {
        let error = JoinToken::parse(&damaged).unwrap_err().to_string();
        assert!(error.contains(expected), "{damaged}: {error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_gives_a_certificate_that_peers_accept() {
    let Fixture { token, one, .. } = &mut fixture();
    let key = HostKey::generate().unwrap();
    let details = Bytes::from_static(b"host four");
    let answer = join::join(token, one.transport.address(), &key, details)
        .await
        .unwrap();
    let Certified::Issued {
        certificate_pem: cert_pem,
        ca_pem,
        details,
    } = answer
    else {
        panic!("{answer:?}")
    };
    assert_eq!(details, "members");
    let tls = PeerTls {
        ca_pem,
        cert_pem,
        key_pem: key.pem().into_bytes(),
    };
    let four = Node::start_at(4, [(host(1), one.transport.address())], tls);
    one.expect_connected(host(4)).await;
    drop(four);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_secret_or_the_verifier_gives_no_certificate() {
    let Fixture {
        authority,
        token,
        one,
        ..
    } = fixture();
    let pin = authority_hash(&authority.ca_pem()).unwrap();
    for secret in [[7; 32], token.verifier().unwrap()] {
        let forged = JoinToken::new(pin, token.id(), secret);
        let key = HostKey::generate().unwrap();
        let answer = join::join(&forged, one.transport.address(), &key, Bytes::new())
            .await
            .unwrap();
        assert!(matches!(answer, Certified::Refused { .. }), "{answer:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_joiner_sends_nothing_to_a_host_of_another_authority() {
    let Fixture {
        token,
        one,
        desk: handler,
        ..
    } = fixture();
    let other = JoinToken::new([9; 32], token.id(), [6; 32]);
    let key = HostKey::generate().unwrap();
    let error = join::join(&other, one.transport.address(), &key, Bytes::new())
        .await
        .unwrap_err();
    assert!(matches!(error, JoinError::OtherAuthority { .. }), "{error}");
    assert!(handler.received.lock().unwrap().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn joining_at_a_wrong_port_is_explained() {
    let token = JoinToken::new([9; 32], [5; 16], [6; 32]);
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .unwrap();
    let address = listener.local_addr().unwrap();
    let other = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream
            .write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n")
            .await
            .unwrap();
        stream
    });
    let key = HostKey::generate().unwrap();
    let error = join::join(&token, address, &key, Bytes::new())
        .await
        .unwrap_err();
    assert!(matches!(error, JoinError::OtherPort { .. }), "{error:?}");
    drop(other);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stranger_reaches_only_the_join_service() {
    let Fixture {
        token,
        one,
        desk: handler,
        ..
    } = fixture();
    let pin = crate::rt::tls::pinned_client;
    let config = Arc::new(pin(authority_pin(&token)).unwrap());
    // An unauthenticated client sends a peer's greeting, raft messages, and a request with an
    // enormous length.
    let hello = frame::encode_hello(&hello(2)).unwrap();
    let message = frame::encode(&raft_message(host(2), 1)).unwrap();
    for bytes in [
        hello,
        message,
        Bytes::from_static(&[255, 255, 255, 255, 10, 0]),
    ] {
        let mut stream = connect(Arc::clone(&config), &one).await.unwrap();
        stream.write_all(&bytes).await.unwrap();
        assert!(is_closed(&mut stream).await);
    }
    assert!(handler.received.lock().unwrap().is_empty());
    one.assert_no_input();
}

fn authority_pin(token: &JoinToken) -> [u8; 32] {
    use base64::Engine;
    let text = token.to_string();
    let pin = text.split('.').nth(1).unwrap();
    base64::engine::general_purpose::URL_SAFE_NO_PAD
        .decode(pin)
        .unwrap()
        .try_into()
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_without_a_join_service_refuses_all() {
    let authority = Authority::new();
    let token = JoinToken::new(
        authority_hash(&authority.ca_pem()).unwrap(),
        [5; 16],
        [6; 32],
    );
    let one = Node::start(1, [(2, unused_address())], authority.tls(1));
    let key = HostKey::generate().unwrap();
    let error = join::join(&token, one.transport.address(), &key, Bytes::new())
        .await
        .unwrap_err();
    assert!(matches!(error, JoinError::Broken { .. }), "{error}");
    one.assert_no_input();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recently_expired_certificate_can_only_be_renewed() {
    let Fixture { authority, one, .. } = &mut fixture();
    let address = one.transport.address();
    let expired_tls = authority.expired_tls(2, 10 * DAY);
    assert!(!is_accepted_as_peer(&expired_tls, one).await);
    let key = HostKey::generate().unwrap();
    let renewed = join::renew(&expired_tls, CLUSTER, host(2), address, &key)
        .await
        .unwrap();
    let Certified::Issued {
        certificate_pem: cert_pem,
        ca_pem,
        ..
    } = renewed
    else {
        panic!()
    };
    let tls = PeerTls {
        ca_pem,
        cert_pem,
        key_pem: key.pem().into_bytes(),
    };
    assert!(is_accepted_as_peer(&tls, one).await);
    // A renewal is refused 30 days after expiry, for a host that is not a member, and for a
    // certificate from another CA.
    let refused = [
        (authority.expired_tls(2, 31 * DAY), 2),
        (authority.expired_tls(9, 10 * DAY), 9),
        (Authority::new().expired_tls(2, 10 * DAY), 2),
    ];
    for (mut tls, id) in refused {
        tls.ca_pem = authority.ca_pem();
        assert!(
            join::renew(&tls, CLUSTER, host(id), address, &key)
                .await
                .is_err()
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_handler_is_told_whether_a_certificate_has_expired() {
    let Fixture {
        authority,
        one,
        desk: handler,
        ..
    } = fixture();
    let key = HostKey::generate().unwrap();
    for (tls, expired) in [(authority.tls(2), 0), (authority.expired_tls(2, DAY), 1)] {
        join::renew(&tls, CLUSTER, host(2), one.transport.address(), &key)
            .await
            .unwrap();
        assert_eq!(handler.received.lock().unwrap().len(), expired);
    }
}

/// Whether a host with these certificates is accepted as a peer.
async fn is_accepted_as_peer(tls: &PeerTls, one: &Node) -> bool {
    let Ok(mut stream) = dial(tls, 2, one).await else {
        return false;
    };
    greet(&mut stream, hello(2)).await;
    frame::read(&mut stream, frame::MAX_HELLO).await.is_ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn both_authorities_are_trusted_while_one_replaces_the_other() {
    let old = Authority::new();
    let new = Authority::new();
    let both_cas = [old.ca_pem(), new.ca_pem()].concat();
    let one = Node::start(
        1,
        [(2, unused_address())],
        PeerTls {
            ca_pem: both_cas.clone(),
            ..old.tls(1)
        },
    );
    let trusting = |ca_pem: &[u8], tls: PeerTls| PeerTls {
        ca_pem: ca_pem.to_vec(),
        ..tls
    };
    assert!(is_accepted_as_peer(&trusting(&both_cas, old.tls(2)), &one).await);
    assert!(is_accepted_as_peer(&trusting(&both_cas, new.tls(2)), &one).await);
    one.transport
        .sender()
        .set_tls(&trusting(&new.ca_pem(), new.tls(1)))
        .unwrap();
    assert!(!is_accepted_as_peer(&trusting(&both_cas, old.tls(2)), &one).await);
    assert!(is_accepted_as_peer(&trusting(&new.ca_pem(), new.tls(2)), &one).await);
    let other = new.tls(5);
    assert!(
        one.transport.sender().set_tls(&other).is_err(),
        "a certificate of another host is not taken"
    );
    assert!(is_accepted_as_peer(&trusting(&new.ca_pem(), new.tls(2)), &one).await);
}
