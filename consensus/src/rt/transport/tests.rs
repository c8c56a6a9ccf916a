//! Tests with real sockets and real TLS over the loopback.

mod bulk;
mod datagrams;
mod join;
mod pairing;
mod paths;

use std::net::Ipv4Addr;

use bytes::Bytes;
use log_format::ids::ClusterId;
use log_format::time::Timestamp;
use raft::eraftpb::Message;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::{DigitallySignedStruct, SignatureScheme};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc::Receiver;
use tokio_rustls::{TlsAcceptor, TlsConnector, client::TlsStream};

use super::*;
use crate::rt::frame::{self, Channel, Frame, Hello, PROTOCOL};
use crate::rt::join::{Answer, Certified, JoinRequest};
use crate::rt::testing::{Authority, CLUSTER};
use crate::rt::tls::host_uri;

/// Much longer than any test takes.
const DEADLINE: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread")]
async fn two_hosts_exchange_all_kinds_of_messages() {
    let authority = Authority::new();
    let (mut one, mut two) = connected_pair(&authority).await;
    for message in one_of_each(host(1)) {
        assert_eq!(
            one.transport.sender().send(host(2), message.clone()),
            Delivery::Queued
        );
        assert_eq!(two.next_message().await, (host(1), message));
    }
    for message in one_of_each(host(2)) {
        assert_eq!(
            two.transport.sender().send(host(1), message.clone()),
            Delivery::Queued
        );
        assert_eq!(one.next_message().await, (host(2), message));
    }
    one.transport.shutdown().await;
    assert_eq!(two.next_event().await.input, PeerInput::Disconnected);
    two.transport.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_messages_keep_their_order() {
    let authority = Authority::new();
    let (one, mut two) = connected_pair(&authority).await;
    for index in 0..3_000 {
        assert_eq!(
            one.transport
                .sender()
                .send(host(2), raft_message(host(1), index)),
            Delivery::Queued
        );
    }
    for index in 0..3_000 {
        assert_eq!(
            two.next_message().await,
            (host(1), raft_message(host(1), index))
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_returning_host_is_connected_again() {
    let authority = Authority::new();
    let (one, mut two) = connected_pair(&authority).await;
    let address = one.transport.address();
    one.transport.shutdown().await;
    assert_eq!(two.next_event().await.input, PeerInput::Disconnected);
    assert_eq!(
        two.transport
            .sender()
            .send(host(1), raft_message(host(2), 1)),
        Delivery::Lost
    );
    let listener = TcpListener::bind(address).unwrap();
    let mut restarted = Node::start_on(
        listener,
        host(1),
        [(host(2), two.transport.address())],
        authority.tls(1),
    );
    restarted.expect_connected(host(2)).await;
    two.expect_connected(host(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shutting_down_frees_the_port_and_disconnects_the_peers() {
    let authority = Authority::new();
    let (one, two) = connected_pair(&authority).await;
    let address = one.transport.address();
    let sender = one.transport.sender();
    one.transport.shutdown().await;
    assert!(sender.connected().is_empty());
    assert!(TcpListener::bind(address).is_ok());
    drop(two);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_host_is_disconnected_and_stays_out() {
    let authority = Authority::new();
    let (mut one, two) = connected_pair(&authority).await;
    one.transport.sender().set_peers(BTreeMap::new());
    let event = one.next_event().await;
    assert_eq!(
        (event.from, event.input),
        (host(2), PeerInput::Disconnected)
    );
    drop(two);
    let mut stranger = dial(&authority.tls(2), 2, &one).await.unwrap();
    greet(&mut stranger, hello(2)).await;
    assert!(is_closed(&mut stranger).await);
    one.assert_no_input();
}

/// A handler that knows the hosts up to this id, and assumes that higher ones have just joined.
struct Newer(HostId);

impl JoinHandler for Newer {
    fn join(&self, _: JoinRequest) -> Answer<'_> {
        Box::pin(async {
            Certified::Refused {
                reason: "not here".to_owned(),
            }
        })
    }

    fn renew(&self, _: HostId, _: Bytes) -> Answer<'_> {
        Box::pin(async {
            Certified::Refused {
                reason: "not here".to_owned(),
            }
        })
    }

    fn was_removed(&self, _: HostId) -> bool {
        false
    }

    fn may_be_new(&self, host: HostId) -> bool {
        self.0 < host
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_host_is_accepted_before_its_membership_is_known() {
    let authority = Authority::new();
    let handler = Services {
        join_handler: Some(Arc::new(Newer(host(1)))),
        ..Services::default()
    };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let mut one = Node::start_serving(listener, host(1), [], authority.tls(1), handler);
    let two = Node::start(2, [(1, one.transport.address())], authority.tls(2));
    let event = one.next_event().await;
    assert_eq!(event.from, host(2));
    assert!(
        matches!(event.input, PeerInput::Connected { .. }),
        "{event:?}"
    );
    one.transport
        .sender()
        .set_peers(peers_at([(host(2), two.transport.address())]));
    assert_eq!(one.inbox.try_recv().ok(), None, "the connection stays");
}

/// A handler that knows only which hosts were removed.
struct Gone(HostId);

impl JoinHandler for Gone {
    fn join(&self, _: JoinRequest) -> Answer<'_> {
        Box::pin(async {
            Certified::Refused {
                reason: "not here".to_owned(),
            }
        })
    }

    fn renew(&self, _: HostId, _: Bytes) -> Answer<'_> {
        Box::pin(async {
            Certified::Refused {
                reason: "not here".to_owned(),
            }
        })
    }

    fn was_removed(&self, host: HostId) -> bool {
        host == self.0
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_host_is_informed_in_both_directions() {
    for (member, removed) in [(1, 2), (2, 1)] {
        let authority = Authority::new();
        let handler = Services {
            join_handler: Some(Arc::new(Gone(host(removed)))),
            ..Services::default()
        };
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let one = Node::start_serving(listener, host(member), [], authority.tls(member), handler);
        let address = one.transport.address();
        let mut two = Node::start(removed, [(member, address)], authority.tls(removed));
        let event = two.next_event().await;
        assert_eq!(
            (event.from, event.input),
            (host(member), PeerInput::Removed)
        );
        one.assert_no_input();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_with_a_recreated_data_directory_is_informed_in_both_directions() {
    for (member, recreated) in [(1, 2), (2, 1)] {
        let authority = Authority::new();
        let older = member.min(recreated);
        let newer = member.max(recreated);
        let mut older = Node::start(older, [(newer, unused_address())], authority.tls(older));
        let address = older.transport.address();
        let peers_with = |peer, address| {
            let incarnation = (peer == recreated).then_some(Incarnation::new(7));
            BTreeMap::from([(
                host(peer),
                Peer {
                    address,
                    incarnation,
                },
            )])
        };
        older
            .transport
            .sender()
            .set_peers(peers_with(newer, unused_address()));
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let mut newer_node = Node::start_on(listener, host(newer), [], authority.tls(newer));
        newer_node
            .transport
            .sender()
            .set_peers(peers_with(member.min(recreated), address));
        let (member_node, recreated_node) = if member < recreated {
            (older, &mut newer_node)
        } else {
            (newer_node, &mut older)
        };
        loop {
            let event = recreated_node.next_event().await;
            assert_eq!(event.from, host(member));
            match event.input {
                PeerInput::IncarnationMismatch => break,
                // The removed host does not know of its removal until a peer informs it.
                PeerInput::Connected { .. } | PeerInput::Disconnected => {}
                PeerInput::Message(_)
                | PeerInput::Removed
                | PeerInput::Twin(_)
                | PeerInput::TwinRefused { .. } => panic!("{event:?}"),
            }
        }
        member_node.assert_no_input();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_with_an_old_incarnation_is_disconnected() {
    let authority = Authority::new();
    let (mut one, two) = connected_pair(&authority).await;
    let peers_in_incarnation = |number| {
        let peer = Peer {
            address: two.transport.address(),
            incarnation: Some(Incarnation::new(number)),
        };
        BTreeMap::from([(host(2), peer)])
    };
    one.transport.sender().set_peers(peers_in_incarnation(1));
    one.transport.sender().set_peers(peers_in_incarnation(7));
    let event = one.next_event().await;
    assert_eq!(
        (event.from, event.input),
        (host(2), PeerInput::Disconnected)
    );
    one.assert_no_input();
}

#[tokio::test(flavor = "multi_thread")]
async fn certificates_of_another_authority_are_refused() {
    let authority = Authority::new();
    let one = Node::start(1, [(2, unused_address())], authority.tls(1));
    // The host trusts the right CA and presents a certificate from the wrong one.
    let mut tls = Authority::new().tls(2);
    tls.ca_pem = authority.ca_pem();
    assert_refused(&tls, 2, hello(2), one).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn certificates_of_another_cluster_are_refused() {
    let authority = Authority::new();
    let one = Node::start(1, [(2, unused_address())], authority.tls(1));
    let other = ClusterId::new([8; 16]);
    let tls = authority.tls_named(&[host_uri(other, host(2))]);
    assert_refused_with(unverifying_client(Some(&tls)), hello(2), one).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn certificates_that_name_no_host_or_two_are_refused() {
    let authority = Authority::new();
    let names = [host_uri(CLUSTER, host(2)), host_uri(CLUSTER, host(3))];
    for names in [&names[..0], &names[..]] {
        let tls = authority.tls_named(names);
        let result = TlsSetup::new(&tls, CLUSTER, host(2)).map(drop);
        assert!(matches!(result, Err(TlsSetupError::OwnCertificate { .. })));
        let one = Node::start(1, [(2, unused_address())], authority.tls(1));
        assert_refused_with(unverifying_client(Some(&tls)), hello(2), one).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_without_a_certificate_is_refused() {
    let authority = Authority::new();
    let one = Node::start(1, [(2, unused_address())], authority.tls(1));
    assert_refused_with(unverifying_client(None), hello(2), one).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_of_another_authority_gets_no_message() {
    let authority = Authority::new();
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .unwrap();
    let address = listener.local_addr().unwrap();
    let two = Node::start_at(2, [(host(1), address)], authority.tls(2));
    let impostor = Authority::new().tls(1);
    let setup = TlsSetup::new(&impostor, CLUSTER, host(1)).unwrap();
    let (stream, _) = listener.accept().await.unwrap();
    assert!(
        TlsAcceptor::from(setup.server)
            .accept(stream)
            .await
            .is_err()
    );
    two.assert_no_input();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_at_the_address_of_another_gets_no_message() {
    let authority = Authority::new();
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .unwrap();
    let address = listener.local_addr().unwrap();
    let five = Node::start_at(
        5,
        [(host(1), address), (host(6), unused_address())],
        authority.tls(5),
    );
    let setup = TlsSetup::new(&authority.tls(6), CLUSTER, host(6)).unwrap();
    let (stream, _) = listener.accept().await.unwrap();
    let mut stream = TlsAcceptor::from(setup.server)
        .accept(stream)
        .await
        .unwrap();
    let mut received = Vec::new();
    // An alert also ends the connection.
    let _ = tokio::time::timeout(DEADLINE, stream.read_to_end(&mut received))
        .await
        .unwrap();
    assert_eq!(received, []);
    five.assert_no_input();
}

#[tokio::test(flavor = "multi_thread")]
async fn silent_strangers_keep_no_member_out() {
    let authority = Authority::new();
    let mut one = Node::start(1, [(2, unused_address())], authority.tls(1));
    let mut idle = Vec::new();
    for source in 2..=12 {
        // One source opens more connections than its share. The last ones are closed at once, so
        // the first ones have their slots by then.
        for _ in 0..8 {
            idle.push(connect_from(source, &one).await);
        }
        assert!(is_closed(&mut connect_from(source, &one).await).await);
    }
    drop(dial_and_greet(&authority, 2, &mut one).await);
}

async fn connect_from(last_octet: u8, to: &Node) -> TcpStream {
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket
        .bind((Ipv4Addr::new(127, 0, 0, last_octet), 0).into())
        .unwrap();
    socket.connect(to.transport.address()).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn hosts_that_are_not_members_are_refused() {
    let authority = Authority::new();
    let one = Node::start(1, [(2, unused_address())], authority.tls(1));
    assert_refused(&authority.tls(9), 9, hello(9), one).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_does_not_connect_to_itself() {
    let authority = Authority::new();
    let one = Node::start(1, [(2, unused_address())], authority.tls(1));
    assert_refused(&authority.tls(1), 1, hello(1), one).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_host_with_the_lower_id_does_not_dial() {
    let authority = Authority::new();
    let three = Node::start(3, [(2, unused_address())], authority.tls(3));
    assert_refused(&authority.tls(2), 2, hello(2), three).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn greetings_must_match_the_certificate_and_the_cluster() {
    let authority = Authority::new();
    let mut other_cluster = hello(2);
    other_cluster.identity.cluster = ClusterId::new([8; 16]);
    let mut newer = hello(2);
    newer.protocol_min = PROTOCOL + 1;
    newer.protocol_max = PROTOCOL + 5;
    let mut bulk = hello(2);
    bulk.channel = Channel::Bulk;
    for greeting in [hello(3), other_cluster, newer, bulk] {
        let one = Node::start(
            1,
            [(2, unused_address()), (3, unused_address())],
            authority.tls(1),
        );
        assert_refused(&authority.tls(2), 2, greeting, one).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_from_another_host_ends_the_connection() {
    let authority = Authority::new();
    let mut one = Node::start(
        1,
        [(2, unused_address()), (3, unused_address())],
        authority.tls(1),
    );
    let mut two = dial_and_greet(&authority, 2, &mut one).await;
    let honest = frame::encode(&raft_message(host(2), 5)).unwrap();
    two.write_all(&honest).await.unwrap();
    assert_eq!(
        one.next_message().await,
        (host(2), raft_message(host(2), 5))
    );
    let forged = frame::encode(&raft_message(host(3), 6)).unwrap();
    two.write_all(&forged).await.unwrap();
    two.write_all(&honest).await.unwrap();
    assert!(is_closed(&mut two).await);
    assert_eq!(one.next_event().await.input, PeerInput::Disconnected);
    one.assert_no_input();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frame_of_four_gibibytes_is_refused_by_its_header() {
    let authority = Authority::new();
    let huge = [255, 255, 255, 255, 2, 0];
    let mut one = Node::start(1, [(2, unused_address())], authority.tls(1));
    let mut two = dial_and_greet(&authority, 2, &mut one).await;
    two.write_all(&huge).await.unwrap();
    assert!(is_closed(&mut two).await);
    assert_eq!(one.next_event().await.input, PeerInput::Disconnected);
    let mut stranger = dial(&authority.tls(2), 2, &one).await.unwrap();
    stranger.write_all(&huge).await.unwrap();
    assert!(is_closed(&mut stranger).await);
    one.assert_no_input();
}

#[tokio::test]
async fn frames_with_a_wrong_length_type_or_content_are_refused() {
    let over = u32::try_from(frame::MAX_FRAME + 1).unwrap().to_le_bytes();
    let cases: [(&str, Vec<u8>); 6] = [
        ("exceeds the limit", [over.as_slice(), &[2, 0]].concat()),
        ("unknown frame type 99", vec![0, 0, 0, 0, 99, 0]),
        ("flags 0x01", vec![0, 0, 0, 0, 7, 1]),
        ("decode ping", vec![3, 0, 0, 0, 3, 0, 255, 255, 255]),
        ("hello names no cluster", vec![0, 0, 0, 0, 1, 0]),
        ("read frame", vec![9, 0, 0, 0, 3, 0, 1]),
    ];
    for (reason, bytes) in cases {
        let error = frame::read(&mut bytes.as_slice(), frame::MAX_FRAME)
            .await
            .unwrap_err();
        assert!(error.to_string().contains(reason), "{error}");
    }
    let payload = vec![0; frame::MAX_FRAME].into();
    assert!(frame::encode(&PeerMessage::Forward { ticket: 1, payload }).is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn recorded_bytes_cannot_be_replayed() {
    let authority = Authority::new();
    let one = Node::start(1, [(2, unused_address())], authority.tls(1));
    let tap = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .unwrap();
    let tapped = tap.local_addr().unwrap();
    let two = Node::start_at(2, [(host(1), tapped)], authority.tls(2));
    let (near, _) = tap.accept().await.unwrap();
    let far = TcpStream::connect(one.transport.address()).await.unwrap();
    let (mut near_read, mut near_write) = near.into_split();
    let (mut far_read, mut far_write) = far.into_split();
    let reply_relay =
        tokio::spawn(async move { tokio::io::copy(&mut far_read, &mut near_write).await });
    let mut recorded = Vec::new();
    let mut one = one;
    while !one.transport.sender().connected().contains(&host(2)) {
        let read = tokio::time::timeout(DEADLINE, near_read.read_buf(&mut recorded))
            .await
            .unwrap()
            .unwrap();
        far_write
            .write_all(&recorded[recorded.len() - read..])
            .await
            .unwrap();
    }
    assert!(matches!(
        one.next_event().await.input,
        PeerInput::Connected { .. }
    ));
    reply_relay.abort();
    drop((near_read, far_write, two));
    assert_eq!(one.next_event().await.input, PeerInput::Disconnected);
    let mut replay = TcpStream::connect(one.transport.address()).await.unwrap();
    replay.write_all(&recorded).await.unwrap();
    assert!(is_closed(&mut replay).await);
    one.assert_no_input();
}

#[test]
fn the_uri_of_a_host_has_one_spelling() {
    let cluster = CLUSTER.to_string();
    let authority = Authority::new();
    let accepts =
        |uri: String| TlsSetup::new(&authority.tls_named(&[uri]), CLUSTER, host(2)).is_ok();
    assert!(accepts(format!("cluster:{cluster}/host/2")));
    for uri in [
        format!("cluster:{cluster}/host/02"),
        format!("cluster:{cluster}/host/+2"),
        format!("cluster:{cluster}/host/2/"),
        format!("Cluster:{cluster}/host/2"),
        format!("cluster:{cluster}/host/0"),
        format!("https:{cluster}/host/2"),
    ] {
        assert!(!accepts(uri.clone()), "{uri}");
    }
}

struct Node {
    transport: Transport,
    inbox: Receiver<PeerEvent>,
}

impl Node {
    fn start<const N: usize>(id: u64, peers: [(u64, SocketAddr); N], tls: PeerTls) -> Self {
        Self::start_at(id, peers.map(|(id, address)| (host(id), address)), tls)
    }

    fn start_at<const N: usize>(id: u64, peers: [(HostId, SocketAddr); N], tls: PeerTls) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        Self::start_on(listener, host(id), peers, tls)
    }

    fn start_on<const N: usize>(
        listener: TcpListener,
        host: HostId,
        peers: [(HostId, SocketAddr); N],
        tls: PeerTls,
    ) -> Self {
        Self::start_serving(listener, host, peers, tls, Services::default())
    }

    fn start_serving<const N: usize>(
        listener: TcpListener,
        host: HostId,
        peers: [(HostId, SocketAddr); N],
        tls: PeerTls,
        services: Services,
    ) -> Self {
        let config = TransportConfig {
            instance: Default::default(),
            identity: identity(host),
            peers: peers_at(peers),
            tls,
            build: "test".to_owned(),
            services,
        };
        let (inbox, events) = mpsc::channel(16);
        let transport = Transport::start(&Handle::current(), config, listener, inbox).unwrap();
        Self {
            transport,
            inbox: events,
        }
    }

    async fn next_event(&mut self) -> PeerEvent {
        tokio::time::timeout(DEADLINE, self.inbox.recv())
            .await
            .unwrap()
            .unwrap()
    }

    async fn expect_connected(&mut self, peer: HostId) {
        let event = self.next_event().await;
        assert_eq!(event.from, peer);
        assert!(
            matches!(event.input, PeerInput::Connected { .. }),
            "{event:?}"
        );
    }

    async fn next_message(&mut self) -> (HostId, PeerMessage) {
        let PeerEvent { from, input } = self.next_event().await;
        let PeerInput::Message(message) = input else {
            panic!("not a message: {input:?}")
        };
        (from, message)
    }

    fn assert_no_input(mut self) {
        assert_eq!(self.inbox.try_recv().ok(), None);
        assert!(self.transport.sender().connected().is_empty());
    }
}

/// Members without a known incarnation.
fn peers_at<const N: usize>(peers: [(HostId, SocketAddr); N]) -> Peers {
    peers
        .into_iter()
        .map(|(host, address)| {
            (
                host,
                Peer {
                    address,
                    incarnation: None,
                },
            )
        })
        .collect()
}

/// Starts hosts 1 and 2 and connects them.
async fn connected_pair(authority: &Authority) -> (Node, Node) {
    let mut one = Node::start(1, [(2, unused_address())], authority.tls(1));
    let mut two = Node::start_at(2, [(host(1), one.transport.address())], authority.tls(2));
    one.expect_connected(host(2)).await;
    two.expect_connected(host(1)).await;
    (one, two)
}

/// Opens a bare TLS connection as a host with these certificates.
async fn dial(tls: &PeerTls, id: u64, to: &Node) -> std::io::Result<TlsStream<TcpStream>> {
    let setup = TlsSetup::new(tls, CLUSTER, host(id)).unwrap();
    connect(setup.client, to).await
}

async fn connect(
    config: Arc<rustls::ClientConfig>,
    to: &Node,
) -> std::io::Result<TlsStream<TcpStream>> {
    let stream = TcpStream::connect(to.transport.address()).await?;
    let name = ServerName::IpAddress(Ipv4Addr::LOCALHOST.into());
    TlsConnector::from(config).connect(name, stream).await
}

/// Opens a bare TLS connection and exchanges the greetings.
async fn dial_and_greet(authority: &Authority, id: u64, to: &mut Node) -> TlsStream<TcpStream> {
    let mut stream = dial(&authority.tls(id), id, to).await.unwrap();
    greet(&mut stream, hello(id)).await;
    let answer = frame::read(&mut stream, frame::MAX_HELLO).await.unwrap();
    assert!(matches!(answer, Frame::Hello(_)));
    to.expect_connected(host(id)).await;
    stream
}

async fn greet(stream: &mut TlsStream<TcpStream>, hello: Hello) {
    let hello = frame::encode_hello(&hello).unwrap();
    // If the server has closed already, this write or the next read fails.
    let _ = stream.write_all(&hello).await;
}

async fn assert_refused(tls: &PeerTls, id: u64, greeting: Hello, node: Node) {
    let setup = TlsSetup::new(tls, CLUSTER, host(id)).unwrap();
    assert_refused_with(setup.client, greeting, node).await;
}

/// Asserts that the connection is closed without any message.
async fn assert_refused_with(config: Arc<rustls::ClientConfig>, greeting: Hello, node: Node) {
    if let Ok(mut stream) = connect(config, &node).await {
        greet(&mut stream, greeting).await;
        assert!(is_closed(&mut stream).await);
    }
    node.assert_no_input();
}

/// A client that accepts every server, to test what servers accept.
fn unverifying_client(tls: Option<&PeerTls>) -> Arc<rustls::ClientConfig> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = rustls::ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Careless));
    let mut config = match tls {
        None => builder.with_no_client_auth(),
        Some(tls) => {
            let chain = CertificateDer::pem_slice_iter(&tls.cert_pem)
                .map(Result::unwrap)
                .collect();
            let key = PrivateKeyDer::from_pem_slice(&tls.key_pem).unwrap();
            builder.with_client_auth_cert(chain, key).unwrap()
        }
    };
    config.alpn_protocols = vec![b"palisade-peer".to_vec()];
    Arc::new(config)
}

#[derive(Debug)]
struct Careless;

impl ServerCertVerifier for Careless {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _cert: &CertificateDer<'_>,
        _dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _cert: &CertificateDer<'_>,
        _dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ECDSA_NISTP256_SHA256]
    }
}

/// Reads until the other side closes.
async fn is_closed(stream: &mut (impl tokio::io::AsyncRead + Unpin)) -> bool {
    let mut ignored = Vec::new();
    // An alert or a reset also ends the connection.
    let end = tokio::time::timeout(DEADLINE, stream.read_to_end(&mut ignored)).await;
    end.is_ok()
}

fn one_of_each(from: HostId) -> Vec<PeerMessage> {
    let text = Bytes::from_static(b"opaque");
    vec![
        raft_message(from, 9),
        PeerMessage::Ping {
            sent_at: Timestamp::from_nanos(12),
            status: text.clone(),
        },
        PeerMessage::Pong {
            echo_sent_at: Timestamp::from_nanos(12),
            received_at: Timestamp::from_nanos(13),
        },
        PeerMessage::Forward {
            ticket: u64::MAX,
            payload: text.clone(),
        },
        PeerMessage::Forwarded {
            ticket: 1,
            outcome: text,
        },
    ]
}

fn raft_message(from: HostId, index: u64) -> PeerMessage {
    let entry = raft::eraftpb::Entry {
        index: index + 1,
        data: Bytes::from_static(b"data"),
        ..raft::eraftpb::Entry::default()
    };
    PeerMessage::Raft(Box::new(Message {
        from: from.get(),
        index,
        entries: vec![entry].into(),
        ..Message::default()
    }))
}

fn hello(id: u64) -> Hello {
    Hello {
        instance: Default::default(),
        identity: identity(host(id)),
        protocol_min: PROTOCOL,
        protocol_max: PROTOCOL,
        build: "test".to_owned(),
        channel: Channel::Raft,
    }
}

fn identity(host: HostId) -> WalIdentity {
    WalIdentity {
        cluster: CLUSTER,
        host,
        incarnation: Incarnation::new(1),
    }
}

fn host(id: u64) -> HostId {
    HostId::new(id)
}

/// An address without a listener.
fn unused_address() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, 9).into()
}
