//! Datagrams between hosts.

use std::sync::mpsc;

use super::*;

struct Received(mpsc::Sender<(HostId, Vec<u8>)>);

impl TakeDatagrams for Received {
    fn take(&self, from: HostId, payload: &[u8]) {
        let _ = self.0.send((from, payload.to_vec()));
    }
}

fn datagram_services() -> (Services, mpsc::Receiver<(HostId, Vec<u8>)>) {
    let (sender, received) = mpsc::channel();
    (
        Services {
            datagrams: Some(Arc::new(Received(sender))),
            ..Services::default()
        },
        received,
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn datagrams_reach_connected_hosts_and_cannot_be_forged_or_replayed() {
    let authority = Authority::new();
    let (one_serves, one_received) = datagram_services();
    let (two_serves, two_received) = datagram_services();
    let listener = || TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let mut one = Node::start_serving(
        listener(),
        host(1),
        [(host(2), unused_address())],
        authority.tls(1),
        one_serves,
    );
    let one_at = [(host(1), one.transport.address())];
    let mut two = Node::start_serving(listener(), host(2), one_at, authority.tls(2), two_serves);
    one.expect_connected(host(2)).await;
    two.expect_connected(host(1)).await;

    two.transport.sender().broadcast(b"from two");
    assert_eq!(
        one_received.recv_timeout(DEADLINE).unwrap(),
        (host(2), b"from two".to_vec())
    );

    // At the address of host 2, an attacker records the datagrams of host 1 and replays them.
    let tap = std::net::UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    tap.set_read_timeout(Some(DEADLINE)).unwrap();
    one.transport
        .sender()
        .set_peers(peers_at([(host(2), tap.local_addr().unwrap())]));
    one.transport.sender().broadcast(b"secret");
    let mut recorded = [0; 2_000];
    let length = tap.recv(&mut recorded).unwrap();
    let recorded = &mut recorded[..length];
    assert!(!recorded.windows(6).any(|part| part == b"secret"));
    let to = two.transport.address();
    recorded[length - 1] ^= 1;
    tap.send_to(recorded, to).unwrap();
    recorded[length - 1] ^= 1;
    for bytes in [&recorded[..9], recorded, recorded, b""] {
        tap.send_to(bytes, to).unwrap();
    }
    one.transport.sender().set_peers(peers_at([(host(2), to)]));
    one.transport.sender().broadcast(b"last");
    let received: Vec<_> = two_received
        .iter()
        .take(2)
        .map(|(_, payload)| payload)
        .collect();
    assert_eq!(
        received,
        [b"secret".to_vec(), b"last".to_vec()],
        "each once, and nothing else"
    );
}
