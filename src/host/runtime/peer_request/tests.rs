//! The bytes are those that released hosts send and read.

use api::ports::CallQuestion;
use log_format::event::{Actor, Credential, CredentialKind, Text};
use log_format::ids::CredentialId;
use node::wire::Question;

use super::*;

const SERVER: ServerId = ServerId::new([7; 16]);
/// [`SERVER`] in JSON.
const ID: &str = "[7,7,7,7,7,7,7,7,7,7,7,7,7,7,7,7]";

/// Checks that the request has these bytes, and that they are read as a request with the same ones.
#[track_caller]
fn check(request: PeerRequest, bytes: &[u8]) {
    let expected = bytes.escape_ascii().to_string();
    let text_of = |request: PeerRequest| request.encode().unwrap().escape_ascii().to_string();
    assert_eq!(text_of(request), expected);
    assert_eq!(text_of(PeerRequest::decode(bytes).unwrap()), expected);
}

fn refusal_of(bytes: &[u8]) -> Unreadable {
    PeerRequest::decode(bytes).err().unwrap()
}

#[test]
fn requests_about_the_authority_keep_their_bytes() {
    check(PeerRequest::CaKey, b"ca-key");
    check(PeerRequest::NewAuthority(Caller::SYSTEM), b"new-authority:");
    let named = Caller::from(Actor::Administrator(Text::new(b"ada")));
    check(
        PeerRequest::NewAuthority(named.clone()),
        b"new-authority:ada",
    );
    let credential = Credential {
        kind: CredentialKind::Session,
        id: CredentialId::new(*b"0123456789:bcdef"),
        address: IpAddr::from([203, 0, 113, 9]),
    };
    let signed_in = Caller {
        credential: Some(credential),
        ..named
    };
    check(
        PeerRequest::NewAuthority(signed_in),
        b"new-authority-as:\x08\x84\x0e\x10\x01\x1a\x1b\
          \x01\x03ada\x000123456789:bcdef\x00\xcb\x00\x71\x09",
    );
}

#[test]
fn requests_about_keys_and_files_keep_their_bytes() {
    let id = SecretId::new(*b"0123456789:bcdef");
    check(
        PeerRequest::SendSecretKey(id),
        b"send-secret-key:0123456789:bcdef",
    );
    check(
        PeerRequest::KeepSecretKey {
            id,
            key: [b'k'; 32],
        },
        b"keep-secret-key:0123456789:bcdefkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk",
    );
    let digest = FileDigest::new([b'd'; 32]);
    check(
        PeerRequest::FilePart {
            digest,
            offset: 0x0102,
        },
        b"shared-file:dddddddddddddddddddddddddddddddd\0\0\0\0\0\0\x01\x02",
    );
}

#[test]
fn requests_of_a_self_test_keep_their_bytes() {
    check(
        PeerRequest::SelfTest(TestRequest::Start),
        b"self-test:\x10\x01",
    );
    check(
        PeerRequest::SelfTest(TestRequest::Show),
        b"self-test:\x18\x01",
    );
    let question = Question {
        token: *b"0123456789abcdef",
        round: 2,
        systems: vec![(3, "192.0.2.1:5060".parse().unwrap())],
    };
    check(
        PeerRequest::SelfTest(TestRequest::Ask(question)),
        b"self-test:\x0a\x21\x0a\x100123456789abcdef\x10\x02\
          \x1a\x0b\x08\x03\x12\x04\xc0\x00\x02\x01\x18\xc4\x27",
    );
}

#[test]
fn requests_about_engines_keep_their_bytes() {
    use PeerEngineRequest as Request;
    let addresses = vec![IpAddr::from([192, 0, 2, 1])];
    for (request, json) in [
        (Request::Progress, r#""Progress""#),
        (Request::Space, r#""Space""#),
        (Request::Usage(SERVER), r#"{"Usage":ID}"#),
        (Request::Capabilities, r#""Survey""#),
        (Request::Measure(HostId::new(2)), r#"{"Measure":2}"#),
        (Request::Bridges, r#""Bridges""#),
        (
            Request::StoredServers("tank".into()),
            r#"{"Holdings":"tank"}"#,
        ),
        (
            Request::Promise(30, vec![SERVER]),
            r#"{"Promise":[30,[ID]]}"#,
        ),
        (Request::Borrowed, r#""Borrowed""#),
        (
            Request::ForeignMachines("lan".into(), addresses),
            r#"{"Strangers":["lan",["192.0.2.1"]]}"#,
        ),
        (Request::Visits(SERVER), r#"{"Visits":ID}"#),
        (Request::TestCall(SERVER), r#"{"TestCall":ID}"#),
    ] {
        let text = format!("engines:{}", json.replace("ID", ID));
        check(PeerRequest::Engines(request), text.as_bytes());
    }
}

#[test]
fn requests_about_health_keep_their_bytes() {
    use PeerHealthRequest as Request;
    let calls = CallQuery {
        systems: Vec::new(),
        question: CallQuestion::Call("c1".into(), 5),
    };
    for (request, json) in [
        (Request::Report, r#""Report""#),
        (
            Request::Phones(PhoneQuery::default()),
            r#"{"Phones":{"servers":[],"systems":[],"text":"","skip":0,"take":0}}"#,
        ),
        (
            Request::Calls(calls),
            r#"{"Calls":{"systems":[],"question":{"Call":["c1",5]}}}"#,
        ),
        (
            Request::Handover(vec![SERVER], Vec::new()),
            r#"{"Handover":[[ID],[]]}"#,
        ),
    ] {
        let text = format!("health:{}", json.replace("ID", ID));
        check(PeerRequest::Health(request), text.as_bytes());
    }
}

#[test]
fn requests_about_metrics_keep_their_bytes() {
    use PeerMetricsRequest as Request;
    for (request, json) in [
        (
            Request::History(SERVER, HistoryStep::Minute),
            r#"{"History":[ID,"minute"]}"#,
        ),
        (Request::Load, r#""Load""#),
        (Request::Usage, r#""Usage""#),
        (
            Request::HostHistory(HistoryStep::Hour),
            r#"{"HostHistory":"hour"}"#,
        ),
        (Request::RecentLoad, r#""RecentLoad""#),
        (Request::Memory, r#""Memory""#),
    ] {
        let text = format!("figures:{}", json.replace("ID", ID));
        check(PeerRequest::Metrics(request), text.as_bytes());
    }
}

#[test]
fn an_unknown_or_malformed_request_is_refused() {
    for text in [
        "",
        "later:1",
        "ca-key:",
        "ca-keys",
        "health",
        "send-secret-key:short",
        "send-secret-key:0123456789abcdef0",
        "keep-secret-key:0123456789abcdefshort",
        "shared-file:short",
        "self-test:",
    ] {
        let refusal = refusal_of(text.as_bytes()).to_string();
        assert_eq!(refusal, "this version does not know the request", "{text}");
    }
    for text in [r#"engines:"Later""#, r#"health:"Later""#, "figures:{"] {
        let refusal = refusal_of(text.as_bytes()).to_string();
        assert_eq!(refusal, "this version does not know the question", "{text}");
    }
    assert_eq!(
        refusal_of(b"new-authority-as:\xff").to_string(),
        wire::decode_caller(b"\xff").unwrap_err().to_string()
    );
}
