use super::super::super::wire::text;
use super::*;

fn endpoints() -> Ends {
    Ends {
        source: "192.0.2.66:5071".parse().unwrap(),
        target: "198.51.100.10:5060".parse().unwrap(),
    }
}

fn saved_challenge() -> SavedChallenge {
    SavedChallenge {
        realm: b"pbx.example.net".to_vec(),
        nonce: b"n1".to_vec(),
        qop: Some(b"auth".to_vec()),
    }
}

fn lines(attempt: &Attempt) -> Vec<String> {
    text(Some(&attempt.datagram))
        .split("\r\n")
        .map(str::to_owned)
        .collect()
}

fn line_starting_with(attempt: &Attempt, name: &str) -> String {
    lines(attempt)
        .into_iter()
        .find(|line| line.starts_with(name))
        .unwrap_or_default()
}

fn decoded_from_tag(attempt: &Attempt) -> String {
    let from = line_starting_with(attempt, "From: ");
    let digits = from.split("tag=").nth(1).unwrap().as_bytes().chunks(2);
    digits
        .map(|pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap() as char)
        .collect()
}

fn guess<'a>(challenge: &'a SavedChallenge, password: &'a str, count: u32) -> Guess<'a> {
    Guess {
        challenge,
        password,
        count,
    }
}

#[test]
fn svcrack_keeps_its_call_id_and_counts_in_decimal_across_nonces() {
    let challenge = saved_challenge();
    let first = svcrack_first(endpoints(), "1002", "585362028", &mut Prng::new(1));
    assert_eq!(line_starting_with(&first, "CSeq"), "CSeq: 1 REGISTER");
    assert_eq!(
        line_starting_with(&first, "From"),
        "From: \"1002\" <sip:1002@198.51.100.10>;tag=3206210844"
    );
    let twelfth = svcrack_guess(
        endpoints(),
        "1002",
        "585362028",
        guess(&challenge, "123456", 12),
        &mut Prng::new(2),
    );
    assert_eq!(line_starting_with(&twelfth, "CSeq"), "CSeq: 2 REGISTER");
    assert_eq!(
        line_starting_with(&first, "Call-ID"),
        line_starting_with(&twelfth, "Call-ID")
    );
    assert!(decoded_from_tag(&twelfth).starts_with("1002:123456\u{1}"));
    assert!(
        line_starting_with(&twelfth, "Authorization")
            .contains(",nc=00000012,algorithm=MD5,qop=auth,response=")
    );
    assert_ne!(first.branch, twelfth.branch);
}

#[test]
fn svcracks_headers_stand_in_its_order() {
    let challenge = saved_challenge();
    let attempt = svcrack_guess(
        endpoints(),
        "1002",
        "5",
        guess(&challenge, "x", 1),
        &mut Prng::new(2),
    );
    let names: Vec<_> = lines(&attempt)
        .iter()
        .filter_map(|line| line.split_once(": ").map(|(name, _)| name.to_owned()))
        .collect();
    let expected = [
        "Via",
        "Max-Forwards",
        "To",
        "From",
        "User-Agent",
        "Call-ID",
        "Contact",
        "CSeq",
        "Accept",
        "Content-Length",
        "Authorization",
    ];
    assert_eq!(names, expected);
}

#[test]
fn every_guess_is_right_if_its_password_is() {
    let challenge = saved_challenge();
    for count in [1, 9, 10, 118] {
        let attempts = [
            svcrack_guess(
                endpoints(),
                "1002",
                "5",
                guess(&challenge, "x7", count),
                &mut Prng::new(2),
            ),
            fpbx(
                endpoints(),
                "1002",
                count,
                Some(guess(&challenge, "x7", count)),
                &mut Prng::new(2),
            ),
        ];
        for attempt in attempts {
            let message = sip::parse(&attempt.datagram).unwrap();
            assert!(message.defects.is_empty(), "{:?}", message.defects);
            let credentials = message.credentials().unwrap();
            assert!(digest::matches_password(&credentials, "x7", "REGISTER"));
            assert!(!digest::matches_password(&credentials, "x8", "REGISTER"));
            assert_eq!(
                message.via().unwrap().branch.unwrap(),
                attempt.branch.as_bytes()
            );
        }
    }
}

#[test]
fn svwar_asks_for_a_user_per_call_without_a_blank() {
    let first = svwar(endpoints(), "100", &mut Prng::new(1));
    let second = svwar(endpoints(), "101", &mut Prng::new(2));
    assert_eq!(
        line_starting_with(&first, "To"),
        "To: \"100\"<sip:100@198.51.100.10>"
    );
    assert!(decoded_from_tag(&first).starts_with("100\u{1}"));
    assert_ne!(
        line_starting_with(&first, "Call-ID"),
        line_starting_with(&second, "Call-ID")
    );
    assert_eq!(line_starting_with(&second, "CSeq"), "CSeq: 1 REGISTER");
}

#[test]
fn svmaps_tag_is_the_targets_address() {
    let attempt = svmap(endpoints(), &mut Prng::new(1));
    assert_eq!(lines(&attempt)[0], "OPTIONS sip:100@198.51.100.10 SIP/2.0");
    assert_eq!(
        line_starting_with(&attempt, "User-Agent"),
        "User-Agent: friendly-scanner"
    );
    assert!(
        decoded_from_tag(&attempt).starts_with("c633640a13c4\u{1}"),
        "{}",
        decoded_from_tag(&attempt)
    );
    let call_id = line_starting_with(&attempt, "Call-ID: ")["Call-ID: ".len()..].to_owned();
    assert!(call_id.len() <= 25 && call_id.bytes().all(|byte| byte.is_ascii_digit()));
    let ipv6_ends = Ends {
        source: "[2001:db8::66]:5060".parse().unwrap(),
        target: "[2001:db8::10]:5060".parse().unwrap(),
    };
    let attempt = svmap(ipv6_ends, &mut Prng::new(1));
    assert_eq!(lines(&attempt)[0], "OPTIONS sip:100@[2001:db8::10] SIP/2.0");
    assert!(
        decoded_from_tag(&attempt).starts_with("2001db81013c4\u{1}"),
        "{}",
        decoded_from_tag(&attempt)
    );
}

#[test]
fn the_fpbx_agent_keeps_the_rules_of_transactions() {
    let challenge = saved_challenge();
    let first = fpbx(endpoints(), "1001", 4, None, &mut Prng::new(1));
    let second = fpbx(
        endpoints(),
        "1001",
        4,
        Some(guess(&challenge, "x", 9)),
        &mut Prng::new(1),
    );
    assert_eq!(
        (
            line_starting_with(&first, "CSeq"),
            line_starting_with(&second, "CSeq")
        ),
        ("CSeq: 1 REGISTER".into(), "CSeq: 2 REGISTER".into())
    );
    assert_eq!(
        line_starting_with(&first, "Call-ID"),
        line_starting_with(&second, "Call-ID")
    );
    assert_eq!(line_starting_with(&first, "User-Agent"), "User-Agent: FPBX");
    assert!(line_starting_with(&second, "Authorization").contains("nc=00000001"));
    assert_ne!(first.branch, second.branch);
}
