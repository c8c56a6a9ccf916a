//! Which bottleneck is reported for a slow transfer.

use std::fs::File;
use std::os::fd::AsFd;
use std::path::Path;
use std::time::Duration;

use engine_protocol::TransferRequest;
use engines::{Client, streams};
use log_format::event::{Limiter, Rate, StoreKind};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::time::MissedTickBehavior;

use crate::host::{Host, MIB, connect, connection, ship, transfer_request};
use crate::machine::{SCRATCH, isolated, sh};

fn mbps(rate: Rate) -> f64 {
    rate.bytes as f64 * 8.0 / rate.millis as f64 / 1_000.0
}

/// Two hosts, of which the first has a snapshot that is just large enough to judge.
async fn hosts() -> (Host, Host) {
    let a = Host::serving("a", StoreKind::Btrfs).await;
    let b = Host::serving("b", StoreKind::Btrfs).await;
    a.create_volume(9 * MIB);
    a.snapshot(1);
    (a, b)
}

/// A connection into another namespace, over a link of 20 Mbps.
async fn shaped_connection() -> (TcpStream, TcpStream) {
    sh(
        "ip netns add far; ip link add near type veth peer name far netns far
        ip address add 192.0.2.1/24 dev near; ip link set near up
        ip -n far address add 192.0.2.2/24 dev far; ip -n far link set far up
        tc qdisc add dev near root tbf rate 20mbit burst 32k latency 50ms",
    );
    let listening = std::thread::spawn(|| {
        rustix::thread::move_into_link_name_space(
            File::open("/run/netns/far").unwrap().as_fd(),
            None,
        )
        .unwrap();
        std::net::TcpListener::bind("192.0.2.2:0").unwrap()
    });
    let listener = listening.join().unwrap();
    listener.set_nonblocking(true).unwrap();
    connect(TcpListener::from_std(listener).unwrap()).await
}

/// Copies at most 20 Mbps.
async fn trickle(
    mut input: impl AsyncRead + Unpin,
    mut output: impl AsyncWrite + Unpin,
) -> std::io::Result<()> {
    let mut ticks = tokio::time::interval(Duration::from_millis(20));
    let mut buffer = vec![0; 50_000];
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while let count @ 1.. = input.read(&mut buffer).await? {
        output.write_all(&buffer[..count]).await?;
        ticks.tick().await;
    }
    output.shutdown().await
}

/// The service of a host, as slow as on a busy disk.
fn slowed_client(host: &Host) -> Client {
    let client = Client::for_data_folder(&Path::new(SCRATCH).join("slow"));
    std::fs::create_dir(client.directory()).unwrap();
    let listener = UnixListener::bind(client.directory().join("orders.sock")).unwrap();
    let socket = host.client.directory().join("orders.sock");
    tokio::spawn(async move {
        let near = listener.accept().await.unwrap().0;
        let far = UnixStream::connect(socket).await.unwrap();
        let near = near.into_split();
        let far = far.into_split();
        tokio::join!(trickle(near.0, far.1), trickle(far.0, near.1))
    });
    client
}

#[track_caller]
fn assert_limited_by(rate: Rate, limiter: Limiter) {
    assert!(rate.limiter == limiter && mbps(rate) < 25.0, "{rate:?}");
    println!("figures: {:.1} Mbps, {rate:?}", mbps(rate));
}

#[test]
fn a_shaped_link_is_blamed_on_the_link() {
    isolated(async {
        let (a, b) = hosts().await;
        assert_limited_by(
            ship(
                &a.client,
                &b.client,
                shaped_connection().await,
                &transfer_request(1, None),
            )
            .await
            .unwrap()
            .rate,
            Limiter::Link,
        );
    });
}

#[test]
fn a_slow_source_is_not_blamed_on_the_link() {
    isolated(async {
        let (a, b) = hosts().await;
        assert_limited_by(
            ship(
                &slowed_client(&a),
                &b.client,
                connection().await,
                &transfer_request(1, None),
            )
            .await
            .unwrap()
            .rate,
            Limiter::Source,
        );
    });
}

#[test]
fn a_slow_target_is_not_blamed_on_the_link() {
    isolated(async {
        let (a, b) = hosts().await;
        assert_limited_by(
            ship(
                &a.client,
                &slowed_client(&b),
                connection().await,
                &transfer_request(1, None),
            )
            .await
            .unwrap()
            .rate,
            Limiter::Target,
        );
    });
}

#[test]
fn a_limit_is_kept_and_named() {
    isolated(async {
        let (a, b) = hosts().await;
        assert_limited_by(
            a.ship(
                &b,
                &TransferRequest {
                    limit_mbps: Some(20),
                    ..transfer_request(1, None)
                },
            )
            .await
            .unwrap()
            .rate,
            Limiter::Limit,
        );
    });
}

#[test]
fn a_link_is_measured_without_a_service() {
    isolated(async {
        let client = Client::for_data_folder(&Path::new(SCRATCH).join("none"));
        let measure = async |(near, far)| {
            let receiving =
                streams::receive(&client, far, |_| async { panic!("nothing is shipped") });
            let (rate, received) = tokio::join!(streams::measure(near), receiving);
            received.and(rate).unwrap()
        };
        assert_limited_by(measure(shaped_connection().await).await, Limiter::Link);
        let nearby = measure(connection().await).await;
        assert!((1..=16 * MIB as u64).contains(&nearby.bytes), "{nearby:?}");
    });
}
