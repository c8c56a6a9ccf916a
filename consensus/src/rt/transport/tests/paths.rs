//! Further addresses.

use super::*;

fn address(text: &str) -> SocketAddr {
    text.parse().unwrap()
}

/// A host that also listens at 127.0.1.`id`.
fn with_further(
    authority: &Authority,
    id: u8,
    peer: u64,
    peer_address: SocketAddr,
) -> (Node, Arc<Paths>) {
    let services = Services::default();
    let paths = Arc::clone(&services.paths);
    paths.offer(vec![(Ipv4Addr::new(127, 0, 1, id), 0).into()]);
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

async fn own_address(paths: &Paths) -> SocketAddr {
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
        let mut input = node.event().await.input;
        if input == PeerInput::Disconnected {
            input = node.event().await.input;
        }
        assert!(matches!(input, PeerInput::Connected { .. }), "{input:?}");
    }
    assert_eq!(
        one.transport.sender().send(host(2), raft(host(1), 1)),
        Delivery::Queued
    );
    assert_eq!(
        two.transport.sender().send(host(1), raft(host(2), 2)),
        Delivery::Queued
    );
    assert_eq!(two.message().await, (host(1), raft(host(1), 1)));
    assert_eq!(one.message().await, (host(2), raft(host(2), 2)));
}

#[tokio::test(flavor = "multi_thread")]
async fn hosts_go_on_at_a_further_address_and_return_to_the_configured_one() {
    let authority = Authority::new();
    let (mut one, paths_of_one) = with_further(&authority, 1, 2, unused_address());
    let (proxy_switch, is_up) = watch::channel(true);
    let configured = switchable_proxy(one.transport.address(), is_up).await;
    let (mut two, paths) = with_further(&authority, 2, 1, configured);
    exchange_messages(&mut one, &mut two).await;
    assert_eq!(paths.route(host(1), configured), configured);
    assert_eq!(
        paths_of_one.further()[&host(2)],
        [own_address(&paths).await]
    );

    proxy_switch.send_replace(false);
    exchange_messages(&mut one, &mut two).await;
    assert_eq!(
        paths.route(host(1), configured),
        own_address(&paths_of_one).await
    );

    proxy_switch.send_replace(true);
    exchange_messages(&mut one, &mut two).await;
    assert_eq!(paths.route(host(1), configured), configured);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_remembered_address_serves_when_the_configured_one_never_works() {
    let authority = Authority::new();
    let (mut one, paths_of_one) = with_further(&authority, 1, 2, unused_address());
    let (mut two, paths) = with_further(&authority, 2, 1, unused_address());
    paths.learn(host(1), vec![own_address(&paths_of_one).await]);
    one.connected_to(host(2)).await;
    two.connected_to(host(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_addresses_of_members_get_a_handshake_at_a_further_address() {
    let authority = Authority::new();
    let (mut one, paths) = with_further(&authority, 1, 2, unused_address());
    let further = own_address(&paths).await;
    let of_two = address("127.0.1.2:7100");
    paths.learn(host(2), vec![of_two]);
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
    one.connected_to(host(2)).await;
    assert_eq!(
        paths.route(host(2), unused_address()),
        of_two,
        "bulk connections take the same way back"
    );
}

#[test]
fn addresses_that_are_local_or_of_several_hosts_are_not_used() {
    let peers = at([
        (host(2), address("10.0.0.2:7100")),
        (host(3), address("10.0.0.3:7100")),
    ]);
    let addresses = |ips: &str| -> Vec<SocketAddr> {
        ips.split(' ')
            .map(|ip| SocketAddr::new(ip.parse().unwrap(), 7100))
            .collect()
    };
    let paths = Paths::default();
    paths.learn(
        host(2),
        addresses("127.0.0.1 169.254.0.2 fe80::2 172.17.0.1 172.18.0.1 10.0.0.3 10.1.0.2 fd00::2"),
    );
    paths.learn(host(3), addresses("172.18.0.1"));
    assert_eq!(
        paths.usable(host(2), &peers),
        [],
        "a host without further addresses uses none"
    );
    paths
        .listening
        .send_replace(addresses("10.1.0.1 172.17.0.1 fd00::1"));
    assert_eq!(paths.usable(host(2), &peers), addresses("10.1.0.2 fd00::2"));
    paths.learn(host(4), vec![unused_address(); 2 * MAX_FURTHER]);
    assert_eq!(paths.further()[&host(4)].len(), MAX_FURTHER);
    assert_eq!(paths.usable(host(4), &peers), [], "it is no member");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_that_has_moved_is_found_at_the_address_in_the_configuration() {
    let authority = Authority::new();
    let (mut one, _) = with_further(&authority, 1, 2, unused_address());
    let (mut two, paths) = with_further(&authority, 2, 1, unused_address());
    paths.set_named([(host(1), one.transport.address())].into());
    exchange_messages(&mut one, &mut two).await;
    assert_eq!(
        paths.route(host(1), unused_address()),
        one.transport.address()
    );
}
