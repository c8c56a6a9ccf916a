//! Further addresses.

use super::*;

fn address(text: &str) -> SocketAddr {
    text.parse().unwrap()
}

/// A host that also listens at 127.0.1.`id`.
fn start_with_extra_address(
    authority: &Authority,
    id: u8,
    peer: u64,
    peer_address: SocketAddr,
) -> (Node, Arc<Paths>) {
    let services = Services::default();
    let paths = Arc::clone(&services.paths);
    paths.set_own_fallback_addresses(vec![(Ipv4Addr::new(127, 0, 1, id), 0).into()]);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    (
        Node::start_serving(
            listener,
            host(id.into()),
            [(host(peer), peer_address)],
            authority.tls(id.into()),
            services,
        ),
        paths,
    )
}

async fn extra_address(paths: &Paths) -> SocketAddr {
    paths
        .listening
        .subscribe()
        .wait_for(|addresses| !addresses.is_empty())
        .await
        .unwrap()[0]
}

/// A TCP proxy to `to`. While `is_up` is false, it accepts connections and forwards nothing.
async fn switchable_proxy(to: SocketAddr, is_up: watch::Receiver<bool>) -> SocketAddr {
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut near, _)) = listener.accept().await {
            let mut is_up = is_up.clone();
            tokio::spawn(async move {
                let mut far = TcpStream::connect(to).await.unwrap();
                tokio::select! {
                    biased;
                    _ = is_up.wait_for(|is_up| !is_up) => {}
                    _ = tokio::io::copy_bidirectional(&mut near, &mut far) => return,
                }
                std::future::pending::<()>().await;
            });
        }
    });
    address
}

/// Waits for the next connection of hosts 1 and 2, and sends a message each way.
async fn exchange_messages(one: &mut Node, two: &mut Node) {
    for node in [&mut *one, &mut *two] {
        let mut input = node.next_event().await.input;
        if input == PeerInput::Disconnected {
            input = node.next_event().await.input;
        }
        assert!(matches!(input, PeerInput::Connected { .. }), "{input:?}");
    }
    assert_eq!(
        one.transport
            .sender()
            .send(host(2), raft_message(host(1), 1)),
        Delivery::Queued
    );
    assert_eq!(
        two.transport
            .sender()
            .send(host(1), raft_message(host(2), 2)),
        Delivery::Queued
    );
    assert_eq!(
        two.next_message().await,
        (host(1), raft_message(host(1), 1))
    );
    assert_eq!(
        one.next_message().await,
        (host(2), raft_message(host(2), 2))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn hosts_go_on_at_a_further_address_and_return_to_the_configured_one() {
    let authority = Authority::new();
    let (mut one, paths_of_one) = start_with_extra_address(&authority, 1, 2, unused_address());
    let (proxy_switch, is_up) = watch::channel(true);
    let configured = switchable_proxy(one.transport.address(), is_up).await;
    let (mut two, paths) = start_with_extra_address(&authority, 2, 1, configured);
    exchange_messages(&mut one, &mut two).await;
    assert_eq!(paths.address_for(host(1), configured), configured);
    assert_eq!(
        paths_of_one.fallback_addresses()[&host(2)],
        [extra_address(&paths).await]
    );

    proxy_switch.send_replace(false);
    exchange_messages(&mut one, &mut two).await;
    assert_eq!(
        paths.address_for(host(1), configured),
        extra_address(&paths_of_one).await
    );

    proxy_switch.send_replace(true);
    exchange_messages(&mut one, &mut two).await;
    assert_eq!(paths.address_for(host(1), configured), configured);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_remembered_address_serves_when_the_configured_one_never_works() {
    let authority = Authority::new();
    let (mut one, paths_of_one) = start_with_extra_address(&authority, 1, 2, unused_address());
    let (mut two, paths) = start_with_extra_address(&authority, 2, 1, unused_address());
    paths.store_announced_addresses(host(1), vec![extra_address(&paths_of_one).await]);
    one.expect_connected(host(2)).await;
    two.expect_connected(host(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_addresses_of_members_get_a_handshake_at_a_further_address() {
    let authority = Authority::new();
    let (mut one, paths) = start_with_extra_address(&authority, 1, 2, unused_address());
    let further = extra_address(&paths).await;
    let of_two = address("127.0.1.2:7100");
    paths.store_announced_addresses(host(2), vec![of_two]);
    let client = TlsSetup::new(&authority.tls(2), CLUSTER, host(2))
        .unwrap()
        .client;
    let connect = async |source: IpAddr| {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind((source, 0).into()).unwrap();
        let name = ServerName::IpAddress(further.ip().into());
        TlsConnector::from(Arc::clone(&client))
            .connect(name, socket.connect(further).await?)
            .await
    };
    assert!(connect([127, 0, 1, 99].into()).await.is_err());
    let mut stream = connect(of_two.ip()).await.unwrap();
    greet(&mut stream, hello(2)).await;
    one.expect_connected(host(2)).await;
    assert_eq!(
        paths.address_for(host(2), unused_address()),
        of_two,
        "bulk connections take the same way back"
    );
}

#[test]
fn addresses_that_are_local_or_of_several_hosts_are_not_used() {
    let peers = peers_at([
        (host(2), address("10.0.0.2:7100")),
        (host(3), address("10.0.0.3:7100")),
    ]);
    let addresses = |ips: &str| -> Vec<SocketAddr> {
        ips.split(' ')
            .map(|ip| SocketAddr::new(ip.parse().unwrap(), 7100))
            .collect()
    };
    let paths = Paths::default();
    paths.store_announced_addresses(
        host(2),
        addresses("127.0.0.1 169.254.0.2 fe80::2 172.17.0.1 172.18.0.1 10.0.0.3 10.1.0.2 fd00::2"),
    );
    paths.store_announced_addresses(host(3), addresses("172.18.0.1"));
    assert_eq!(
        paths.usable_fallback_addresses(host(2), &peers),
        [],
        "a host without further addresses uses none"
    );
    paths
        .listening
        .send_replace(addresses("10.1.0.1 172.17.0.1 fd00::1"));
    assert_eq!(
        paths.usable_fallback_addresses(host(2), &peers),
        addresses("10.1.0.2 fd00::2")
    );
    paths.store_announced_addresses(host(4), vec![unused_address(); 2 * MAX_FALLBACK_ADDRESSES]);
    assert_eq!(
        paths.fallback_addresses()[&host(4)].len(),
        MAX_FALLBACK_ADDRESSES
    );
    assert_eq!(
        paths.usable_fallback_addresses(host(4), &peers),
        [],
        "it is no member"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_that_has_moved_is_found_at_the_address_in_the_configuration() {
    let authority = Authority::new();
    let (mut one, _) = start_with_extra_address(&authority, 1, 2, unused_address());
    let (mut two, paths) = start_with_extra_address(&authority, 2, 1, unused_address());
    paths.set_configured_addresses([(host(1), one.transport.address())].into());
    exchange_messages(&mut one, &mut two).await;
    assert_eq!(
        paths.address_for(host(1), unused_address()),
        one.transport.address()
    );
}
