use super::*;

/// A user name and its password.
type Login<'a> = (&'a str, &'a str);

const REGISTRAR: &str = "198.51.100.10:5060";
const PHONE: &str = "192.0.2.50:40001";

struct Fixture {
    registrar: Registrar,
    now: Timestamp,
    cseq: u32,
}

impl Fixture {
    fn new(change: impl FnOnce(&mut RegistrarOptions)) -> Self {
        let mut options = RegistrarOptions {
            accounts: super::super::numbered_accounts(1001, 2),
            ..RegistrarOptions::default()
        };
        change(&mut options);
        Self {
            registrar: Registrar::new(options, Prng::new(7)),
            now: Timestamp::from_seconds(1_000),
            cseq: 0,
        }
    }

    fn send(&mut self, datagram: &[u8]) -> (Option<Vec<u8>>, Option<Incident>) {
        let arrival = Arrival {
            source: PHONE.parse().unwrap(),
            local: REGISTRAR.parse().unwrap(),
            at: self.now,
        };
        let Handled {
            answer,
            incident,
            callee,
        } = self.registrar.handle(arrival, datagram);
        assert_eq!(callee, None);
        (answer, incident)
    }

    fn request(
        &mut self,
        method: &str,
        account: &str,
        extra: &[(&str, &str)],
    ) -> (Vec<u8>, Option<Incident>) {
        self.cseq += 1;
        let mut request = Request::new(method, "sip:pbx.example.net")
            .header(
                "Via",
                format!("SIP/2.0/UDP {PHONE};branch=z9hG4bK{};rport", self.cseq),
            )
            .header("From", format!("<sip:{account}@pbx.example.net>;tag=1"))
            .header("To", format!("<sip:{account}@pbx.example.net>"))
            .header("Call-ID", "c")
            .header("CSeq", format!("{} {method}", self.cseq));
        for (name, value) in extra {
            request = request.header(name, value);
        }
        let (answer, incident) = self.send(&request.build());
        (answer.unwrap(), incident)
    }

    fn fetch_nonce(&mut self) -> String {
        let (answer, _) = self.request("REGISTER", "1001", &[]);
        wire::text(Some(
            sip::parse(&answer).unwrap().challenge().unwrap().nonce,
        ))
    }

    fn register_with_credentials(
        &mut self,
        login: Login<'_>,
        nonce: &str,
    ) -> (Vec<u8>, Option<Incident>) {
        let (account, password) = login;
        let value = authorization("REGISTER", (account, password), nonce);
        self.request(
            "REGISTER",
            account,
            &[("Contact", &contact(account)), ("Authorization", &value)],
        )
    }
}

fn contact(account: &str) -> String {
    format!("<sip:{account}@{PHONE}>;expires=60")
}

fn authorization(method: &str, login: Login<'_>, nonce: &str) -> String {
    let (username, password) = login;
    let challenge = sip::Challenge {
        realm: b"pbx.example.net",
        nonce: nonce.as_bytes(),
        qop: Some(b"auth"),
        ..Default::default()
    };
    let answer = digest::Answer {
        username,
        password,
        method,
        uri: "sip:pbx.example.net",
        nc: 1,
        cnonce: "c",
    };
    digest::authorization(&challenge, &answer)
}

fn status(answer: &[u8]) -> u16 {
    sip::parse(answer).unwrap().status().unwrap()
}

const CORRECT_LOGIN: (&str, &str) = ("1001", "Kx7-1001-vQ");

#[test]
fn a_challenge_is_answered_and_the_phone_is_bound_until_its_time_is_over() {
    let mut fixture = Fixture::new(|_| {});
    let (challenge, incident) = fixture.request("REGISTER", "1001", &[]);
    assert_eq!((status(&challenge), incident), (401, None));
    assert!(!sip::parse(&challenge).unwrap().challenge().unwrap().stale);
    let nonce = fixture.fetch_nonce();
    let (answer, incident) = fixture.register_with_credentials(CORRECT_LOGIN, &nonce);
    assert_eq!(status(&answer), 200);
    assert!(matches!(incident, Some(Incident::Registered { account, .. }) if account == "1001"));
    assert!(
        String::from_utf8(answer)
            .unwrap()
            .contains("Contact: <sip:1001@192.0.2.50:40001>;expires=60\r\n")
    );
    assert_eq!(fixture.registrar.bound_contact_count(fixture.now), 1);
    assert_eq!(
        fixture
            .registrar
            .bound_contact_count(fixture.now.after(Duration::from_secs(60))),
        0
    );
}

#[test]
fn a_wrong_password_is_rejected_counted_and_challenged_again() {
    let mut fixture = Fixture::new(|_| {});
    for count in 1..=3 {
        let nonce = fixture.fetch_nonce();
        let (answer, incident) = fixture.register_with_credentials(("1001", "secret"), &nonce);
        let answer = sip::parse(&answer).unwrap();
        assert_eq!(
            (answer.status(), answer.challenge().unwrap().stale),
            (Some(401), false)
        );
        assert_ne!(answer.challenge().unwrap().nonce, nonce.as_bytes());
        let source = "192.0.2.50".parse().unwrap();
        let account = "1001".to_owned();
        assert_eq!(
            incident,
            Some(Incident::Rejected {
                source,
                account,
                status: 401,
                count,
                at: fixture.now
            })
        );
    }
    assert_eq!(fixture.registrar.stats().rejected, 3);
}

#[test]
fn an_old_nonce_is_stale_only_if_the_password_was_right() {
    let mut fixture = Fixture::new(|_| {});
    let nonce = fixture.fetch_nonce();
    fixture.now = fixture.now.after(Duration::from_secs(300));
    for (login, stale) in [(CORRECT_LOGIN, true), (("1001", "secret"), false)] {
        let (answer, incident) = fixture.register_with_credentials(login, &nonce);
        assert_eq!(
            sip::parse(&answer).unwrap().challenge().unwrap().stale,
            stale
        );
        assert_eq!(incident.is_some(), !stale);
    }
    assert_eq!(fixture.registrar.stats().stale, 1);
}

#[test]
fn the_password_of_another_account_is_rejected() {
    let mut fixture = Fixture::new(|_| {});
    let nonce = fixture.fetch_nonce();
    let value = authorization("REGISTER", ("1002", "Kx7-1002-vQ"), &nonce);
    let (answer, incident) = fixture.request("REGISTER", "1001", &[("Authorization", &value)]);
    assert_eq!(status(&answer), 401);
    assert!(matches!(incident, Some(Incident::Rejected { account, .. }) if account == "1002"));
}

#[test]
fn the_policy_chooses_what_wrong_passwords_and_unknown_users_get() {
    let mut fixture = Fixture::new(|options| {
        options.wrong_password = WrongPassword::Forbid;
        options.unknown_user = UnknownUser::NotFound;
    });
    let nonce = fixture.fetch_nonce();
    let (answer, incident) = fixture.register_with_credentials(("1001", "secret"), &nonce);
    assert_eq!(status(&answer), 403);
    assert!(matches!(
        incident,
        Some(Incident::Rejected { status: 403, .. })
    ));
    let (answer, incident) = fixture.request("REGISTER", "2000", &[]);
    assert_eq!((status(&answer), incident), (404, None));
    let (answer, incident) = fixture.register_with_credentials(("2000", "secret"), &nonce);
    assert_eq!(status(&answer), 404);
    assert!(matches!(
        incident,
        Some(Incident::Rejected {
            status: 404,
            count: 2,
            ..
        })
    ));

    let mut silent = Fixture::new(|_| {});
    assert_eq!(status(&silent.request("REGISTER", "2000", &[]).0), 401);
}

#[test]
fn a_contact_can_be_taken_back_alone_or_with_all_others() {
    let mut fixture = Fixture::new(|_| {});
    let mut register = |contact: &str| {
        let nonce = fixture.fetch_nonce();
        let value = authorization("REGISTER", CORRECT_LOGIN, &nonce);
        let (answer, _) = fixture.request(
            "REGISTER",
            "1001",
            &[
                ("Contact", contact),
                ("Authorization", &value),
                ("Expires", "0"),
            ],
        );
        assert_eq!(status(&answer), 200);
        fixture.registrar.bound_contact_count(fixture.now)
    };
    assert_eq!(register("<sip:1001@192.0.2.50:1>;expires=60"), 1);
    assert_eq!(register("<sip:1001@192.0.2.50:2>;expires=60"), 2);
    assert_eq!(register("<sip:1001@192.0.2.50:1>"), 1);
    assert_eq!(register("*"), 0);
    for port in 0..MAX_CONTACTS + 5 {
        register(&format!("<sip:1001@192.0.2.50:{port}>;expires=60"));
    }
    assert_eq!(register("<sip:1001@192.0.2.50:99>"), MAX_CONTACTS);
}

#[test]
fn other_methods_get_their_answers() {
    let mut fixture = Fixture::new(|options| options.unknown_user = UnknownUser::NotFound);
    let mut ask = |method: &str, account: &str| status(&fixture.request(method, account, &[]).0);
    assert_eq!(ask("OPTIONS", "100"), 200);
    assert_eq!(ask("INVITE", "1001"), 407);
    assert_eq!(ask("INVITE", "00442039967796"), 404);
    assert_eq!(ask("BYE", "1001"), 481);
    assert_eq!(ask("PUBLISH", "1001"), 405);
    let ack = b"ACK sip:a SIP/2.0\r\nVia: SIP/2.0/UDP a\r\nTo: <sip:a>\r\nCSeq: 1 ACK\r\n\r\n";
    assert_eq!(fixture.send(ack), (None, None));
}

#[test]
fn a_call_without_audio_is_not_connected() {
    let mut fixture = Fixture::new(|_| {});
    let nonce = fixture.fetch_nonce();
    fixture.register_with_credentials(CORRECT_LOGIN, &nonce);
    let value = authorization("INVITE", CORRECT_LOGIN, &nonce);
    for (callee, expected) in [("1001", 480), ("1002", 404)] {
        let (answer, incident) =
            fixture.request("INVITE", callee, &[("Proxy-Authorization", &value)]);
        assert_eq!((status(&answer), incident), (expected, None));
    }
    let wrong_authorization = authorization("INVITE", ("1001", "secret"), &nonce);
    let (answer, incident) = fixture.request(
        "INVITE",
        "1002",
        &[("Proxy-Authorization", &wrong_authorization)],
    );
    assert_eq!(status(&answer), 407);
    assert!(matches!(
        incident,
        Some(Incident::Rejected { status: 407, .. })
    ));
}

#[test]
fn keep_alives_and_junk_are_counted_and_never_answered() {
    let mut fixture = Fixture::new(|_| {});
    for datagram in [
        &b"\r\n\r\n"[..],
        b"\0\0\0\0",
        b"",
        b"GET / HTTP/1.1\r\n\r\n",
        b"REGISTER sip:a SIP/2.0\r\n\r\n",
    ] {
        assert_eq!(fixture.send(datagram), (None, None));
    }
    let stats = fixture.registrar.stats();
    assert_eq!(
        (stats.received, stats.keep_alives, stats.unreadable),
        (5, 3, 2)
    );
}

#[test]
fn bound_phones_are_asked_whether_they_are_alive() {
    let mut fixture = Fixture::new(|options| options.qualify = Some(Duration::from_secs(30)));
    let nonce = fixture.fetch_nonce();
    fixture.register_with_credentials(CORRECT_LOGIN, &nonce);
    let due_requests = fixture.registrar.due_requests(fixture.now);
    let [request] = &due_requests[..] else {
        panic!("{due_requests:?}")
    };
    assert_eq!(
        (request.target.to_string(), request.local.to_string()),
        (PHONE.into(), REGISTRAR.into())
    );
    let message = sip::parse(&request.datagram).unwrap();
    assert_eq!(message.method(), Some(&b"OPTIONS"[..]));
    let answer = Response::to(&message, 200, "OK").build();
    assert_eq!(fixture.send(&answer), (None, None));
    assert_eq!(fixture.registrar.stats().alive, 1);
    assert!(
        fixture
            .registrar
            .due_requests(fixture.now.after(Duration::from_secs(29)))
            .is_empty()
    );
    assert_eq!(
        fixture
            .registrar
            .due_requests(fixture.now.after(Duration::from_secs(30)))
            .len(),
        1
    );
    assert!(
        fixture
            .registrar
            .due_requests(fixture.now.after(Duration::from_secs(90)))
            .is_empty(),
        "its time is over"
    );
}
