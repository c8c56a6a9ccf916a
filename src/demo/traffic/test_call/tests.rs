//! Calls to a small server on the loopback, which has one fault at a time.

use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use sip::builder::{Request, Response};
use sip::{Message, digest};

use super::*;
use crate::wire::text;

const PASSWORD: &str = "Kx7-199-vQ";
const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

#[derive(Clone, Copy, PartialEq)]
enum Flaw {
    None,
    NoEchoNumber,
    OnlyOpus,
    HangsUp,
}

#[test]
fn a_call_hears_its_echo_and_leaves_nothing_behind() {
    let (result, accepted) = call_server(Flaw::None, PASSWORD);
    assert_eq!((result.fault, result.sent, result.echoed), (None, 100, 100));
    assert!(result.setup_millis.is_some());
    assert_eq!(accepted, ["REGISTER 60", "INVITE", "BYE", "REGISTER 0"]);
}

#[test]
fn each_fault_is_named_and_a_wrong_password_is_tried_once() {
    let fault = |flaw, password| {
        let (result, accepted) = call_server(flaw, password);
        (result.fault.unwrap(), result.status, accepted.join(", "))
    };
    let wrong_password_fault = (
        TestCallFault::RegistrationRefused,
        Some(401),
        "wrong password".to_owned(),
    );
    assert_eq!(fault(Flaw::None, "another"), wrong_password_fault);
    let without_bye = || "REGISTER 60, INVITE, REGISTER 0".to_owned();
    assert_eq!(
        fault(Flaw::NoEchoNumber, PASSWORD),
        (TestCallFault::CallRefused, Some(404), without_bye())
    );
    assert_eq!(
        fault(Flaw::HangsUp, PASSWORD),
        (TestCallFault::HungUp, None, without_bye())
    );
    let with_bye = "REGISTER 60, INVITE, BYE, REGISTER 0".to_owned();
    assert_eq!(
        fault(Flaw::OnlyOpus, PASSWORD),
        (TestCallFault::UnusableSdp, None, with_bye)
    );
}

/// The result, and the requests with credentials that the server has seen.
fn call_server(flaw: Flaw, password: &str) -> (TestCall, Vec<String>) {
    let [signalling, audio] =
        [(); 2].map(|()| clock::bind_udp(SocketAddr::new(LOOPBACK, 0)).unwrap());
    let is_over = AtomicBool::new(false);
    let serve = |socket: &UdpSocket, respond: &mut dyn FnMut(&[u8]) -> Vec<Vec<u8>>| {
        let mut buffer = [0; 2_048];
        while !is_over.load(Ordering::Relaxed) {
            let Ok((length, peer)) = socket.recv_from(&mut buffer) else {
                continue;
            };
            for reply in respond(&buffer[..length]) {
                socket.send_to(&reply, peer).unwrap();
            }
        }
    };
    let mut requests = Vec::new();
    let port = audio.local_addr().unwrap().port();
    let result = thread::scope(|scope| {
        scope.spawn(|| serve(&audio, &mut |packet| vec![packet.to_vec()]));
        scope.spawn(|| {
            serve(&signalling, &mut |datagram| {
                answer(&sip::parse(datagram).unwrap(), flaw, port, &mut requests)
            });
        });
        let server = signalling.local_addr().unwrap();
        let result = call(&Caller {
            from: LOOPBACK,
            server,
            account: "199",
            password,
            echo_number: "600",
        });
        is_over.store(true, Ordering::Relaxed);
        result.unwrap()
    });
    // A busy machine repeats a request.
    requests.dedup_by(|one, other| one == other);
    (
        result,
        requests.into_iter().map(|(_, request)| request).collect(),
    )
}

fn answer(
    request: &Message<'_>,
    flaw: Flaw,
    port: u16,
    requests: &mut Vec<(String, String)>,
) -> Vec<Vec<u8>> {
    let method = text(request.method());
    if method.is_empty() || method == "ACK" {
        return Vec::new();
    }
    let challenge = Response::to(request, 401, "Unauthorized")
        .header(
            "WWW-Authenticate",
            r#"Digest realm="pbx", nonce="1", algorithm=SHA-256"#,
        )
        .header(
            "WWW-Authenticate",
            r#"Digest realm="pbx", nonce="2", qop="auth""#,
        )
        .build();
    let Some(credentials) = request.credentials() else {
        return vec![challenge];
    };
    let branch = text(request.branch());
    if credentials.nonce != Some(b"2") || !digest::matches_password(&credentials, PASSWORD, &method)
    {
        requests.push((branch, "wrong password".to_owned()));
        return vec![challenge];
    }
    requests.push((
        branch,
        request
            .expires()
            .map_or(method.clone(), |seconds| format!("{method} {seconds}")),
    ));
    if method != "INVITE" {
        return vec![Response::to(request, 200, "OK").build()];
    }
    let accept = |format| {
        let sdp = format!("v=0\r\nc=IN IP4 192.0.2.1\r\nm=audio {port} RTP/AVP {format}\r\n");
        Response::to(request, 200, "OK").body(sdp).build()
    };
    let bye = Request::new("BYE", "sip:199@phone").header("Call-ID", request.call_id().unwrap());
    match flaw {
        Flaw::None => vec![
            b"\0 no SIP".to_vec(),
            Response::to(request, 100, "Trying").build(),
            accept(8),
        ],
        Flaw::NoEchoNumber => vec![Response::to(request, 404, "Not Found").build()],
        Flaw::OnlyOpus => vec![accept(111)],
        Flaw::HangsUp => vec![accept(0), bye.build()],
    }
}
