//! The service relays what a container reports, for as long as that container runs.

use std::fs::{self, File};
use std::net::UdpSocket;
use std::os::fd::AsFd;

use engine_protocol::session::{Frame, SIP_REPORT_ADDRESS, SessionRequest, SipReport};
use log_format::event::StoreKind;
use log_format::ids::ServerId;

use crate::host::{Host, epoch_token, make_template, require_root, server, wait_until};
use crate::session::Session;

/// The next report of a session: its server and its datagram.
#[track_caller]
pub(crate) fn next_report(session: &Session) -> (ServerId, Vec<u8>) {
    let Frame::Data(body) = session.receive() else {
        panic!("the session has ended")
    };
    let report = SipReport::parse(&body).unwrap();
    (report.server, report.datagram.to_vec())
}

/// The network namespace of a running container.
fn network_of(host: &Host, number: u8) -> File {
    File::open(format!("/proc/{}/ns/net", host.init(number))).unwrap()
}

fn in_network<T: Send>(network: &File, work: impl FnOnce() -> T + Send) -> T {
    let inside = || {
        rustix::thread::move_into_link_name_space(network.as_fd(), None).unwrap();
        work()
    };
    std::thread::scope(|scope| scope.spawn(inside).join().unwrap())
}

fn has_report_socket(network: &File) -> bool {
    let sockets = in_network(network, || {
        fs::read_to_string("/proc/thread-self/net/udp").unwrap()
    });
    sockets.contains(&format!(
        "0100007F:{:04X} 00000000:0000",
        SIP_REPORT_ADDRESS.port()
    ))
}

fn send_reports(network: &File, datagrams: &[&[u8]]) {
    let socket = in_network(network, || UdpSocket::bind("127.0.0.1:0").unwrap());
    for datagram in datagrams {
        socket.send_to(datagram, SIP_REPORT_ADDRESS).unwrap();
    }
}

#[test]
fn reports_are_relayed_while_their_container_runs_and_the_session_is_open() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    for number in [2, 3] {
        host.ok(make_template(epoch_token(number), "busybox"));
    }
    let launch = host.volume(2).join("launch.json");
    let mut settings: serde_json::Value =
        serde_json::from_slice(&fs::read(&launch).unwrap()).unwrap();
    settings["reports_sip"] = true.into();
    fs::write(launch, settings.to_string()).unwrap();
    let session = host.open_session(SessionRequest::SipReports).unwrap();
    host.start(3);
    host.start(2);
    assert_eq!(
        next_report(&session),
        (server(2), Vec::new()),
        "the service says that it listens"
    );
    assert!(
        !has_report_socket(&network_of(&host, 3)),
        "this container does not report"
    );

    let first_run = network_of(&host, 2);
    let hep_packet_over = |protocol: u8| {
        [
            &b"HEP3\0\x14\0\0\0\x01\0\x07\x02\0\0\0\x02\0\x07"[..],
            &[protocol],
        ]
        .concat()
    };
    let udp = hep_packet_over(17);
    let tcp = hep_packet_over(6);
    let longest = vec![7; 65_507];
    send_reports(&first_run, &[&udp, &[], &tcp, &longest]);
    assert_eq!(
        [next_report(&session), next_report(&session)],
        [(server(2), tcp), (server(2), longest)]
    );

    // Together these exceed the budget, so the last one waits in the socket for a new budget.
    let long = vec![8; 60_000];
    send_reports(&first_run, &[&long, &long, b"last"]);
    assert_eq!(
        [0; 3].map(|_| next_report(&session).1.len()),
        [60_000, 60_000, 4]
    );

    // The reboot would kill a shell that has not ended yet.
    host.shell(
        2,
        "(while [ -e /proc/$$ ]; do :; done; reboot -f -n) <&- >&- 2>&- &",
    );
    assert_eq!(
        next_report(&session),
        (server(2), Vec::new()),
        "the service listens after a reboot"
    );
    wait_until("the socket of the first run is closed", || {
        !has_report_socket(&first_run)
    });
    let second_run = network_of(&host, 2);
    send_reports(&second_run, &[b"again"]);
    assert_eq!(next_report(&session), (server(2), b"again".to_vec()));

    drop(session);
    wait_until("the socket is closed with its session", || {
        !has_report_socket(&second_run)
    });
}
