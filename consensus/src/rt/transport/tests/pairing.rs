//! The key of a pairing gives access to the handler for paired clusters, and to nothing else.

use std::pin::Pin;

use log_format::ids::PairingId;

use super::*;
use crate::rt::bulk::{RawStream, Serving};
use crate::rt::pairing::{self, PairingClient, PairingHandler, PairingKey};
use crate::rt::tls::{JOIN_ALPN, RENEW_ALPN};

const PAIRING: PairingId = PairingId::new([6; 16]);

/// Knows one pairing, and answers each client with the hash of its key.
struct TestHandler(PairingKey);

impl PairingHandler for TestHandler {
    fn key(
        &self,
        pairing: PairingId,
    ) -> Pin<Box<dyn Future<Output = Option<PairingKey>> + Send + '_>> {
        Box::pin(async move { (pairing == PAIRING).then(|| self.0.clone()) })
    }

    fn is_paired(&self, _: PairingClient) -> bool {
        true
    }

    fn serve(self: Arc<Self>, client: PairingClient, mut stream: RawStream) -> Serving {
        Box::pin(async move {
            stream.write_all(&client.pin).await.unwrap();
            stream.flush().await.unwrap();
            drop(stream.read_u8().await);
        })
    }
}

/// A key of a pairing, and the same key in the form of a host's certificates.
fn new_key() -> (PairingKey, PeerTls) {
    let pair = rcgen::KeyPair::generate().unwrap();
    let certificate = rcgen::CertificateParams::default()
        .self_signed(&pair)
        .unwrap();
    let tls = PeerTls {
        cert_pem: certificate.pem().into(),
        key_pem: pair.serialize_pem().into(),
        ..Authority::new().tls(2)
    };
    (
        PairingKey {
            certificate: certificate.der().to_vec(),
            key: pair.serialize_der(),
        },
        tls,
    )
}

fn start_site(key: &PairingKey) -> Node {
    let services = Services {
        pairings: Some(Arc::new(TestHandler(key.clone()))),
        ..Services::default()
    };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    Node::start_serving(
        listener,
        host(1),
        [(host(2), unused_address())],
        Authority::new().tls(1),
        services,
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn each_side_of_a_pairing_proves_its_key() {
    let [(site_key, _), (source_key, _)] = [new_key(), new_key()];
    let node = start_site(&site_key);
    let pin = site_key.pin().unwrap();
    let address = node.transport.address();
    let mut stream = pairing::connect(address, PAIRING, &source_key, pin)
        .await
        .unwrap();
    let mut echoed_pin = [0; 32];
    stream.read_exact(&mut echoed_pin).await.unwrap();
    assert_eq!(Some(echoed_pin), source_key.pin());
    assert!(
        pairing::connect(address, PAIRING, &source_key, echoed_pin)
            .await
            .is_err(),
        "the site has another key"
    );
    assert!(
        pairing::connect(address, PairingId::new([7; 16]), &source_key, pin)
            .await
            .is_err()
    );

    // On this connection, messages of the peer protocol reach only the pairing handler.
    stream
        .write_all(&frame::encode_hello(&hello(2)).unwrap())
        .await
        .unwrap();
    let _closed = stream
        .write_all(&frame::encode(&raft_message(host(2), 1)).unwrap())
        .await;
    assert!(is_closed(&mut stream).await);
    node.assert_no_input();
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_key_of_a_pairing_is_accepted_as_that_of_a_host() {
    let (site_key, tls_of_site) = new_key();
    for tls in [tls_of_site, new_key().1] {
        for name in [b"palisade-peer", JOIN_ALPN, RENEW_ALPN] {
            let mut config = (*unverifying_client(Some(&tls))).clone();
            config.alpn_protocols = vec![name.to_vec()];
            assert_refused_with(Arc::new(config), hello(2), start_site(&site_key)).await;
        }
    }
}
