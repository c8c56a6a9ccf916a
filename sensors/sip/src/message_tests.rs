use super::*;

const REGISTER: &[u8] = b"\r\n\r\nREGISTER sip:pbx.example.net SIP/2.0\r\n\
v: SIP/2.0/UDP 10.0.0.1:5060;branch=b1;rport, SIP/2.0/UDP 10.0.0.2;branch=b2\r\n\
f: \"A\" <sip:1001@pbx.example.net>;tag=1\r\n\
TO : <sip:1001@pbx.example.net>\n\
i: call\r\n\
CSEQ:\t2\r\n REGISTER\r\n\
User-Agent: Mozilla/5.0\r\n\
uSeR-aGeNt:\r\n friendly-scanner  \r\n\
Authorization: Digest username=\"1001\", nonce=\"n\"\r\n\
m: <sip:1001@10.0.0.1>;expires=60, <sip:x@y>\r\n\
Expires: 60\r\n\
l: 2\r\n\r\nxy";

proptest::proptest! {
    #[test]
    fn a_cseq_is_read_however_it_is_written(value in "[0-9]{0,11}[ \\t]{0,2}(ACK|REGISTER| X)?[ \\t]?") {
        let text = format!("OPTIONS sip:a SIP/2.0\r\nCSeq: {value}\r\n\r\n");
        let value = value.trim();
        let (number, method) = value.split_once([' ', '\t']).unwrap_or((value, ""));
        let expected = number.parse().ok().map(|number| CSeq { number, method: method.trim().as_bytes() });
        proptest::prop_assert_eq!(parse(text.as_bytes()).unwrap().cseq(), expected);
    }
}

proptest::proptest! {
    #[test]
    fn usual_headers_are_read_like_all_others(
        block in "((Via|v|To|TO |Date|X|User-Agent|Proxy-Authorization|Authorization| |):? ?[a:]{0,40}\r?\n){0,6}(\r?\n)?b{0,20}",
    ) {
        let start = StartLine::Response { version: b"SIP/2.0", status: 200, reason: b"" };
        let mut usual = Message::new(start, block.as_bytes());
        let mut any = usual.clone();
        any.read_headers(0, Defect::Unfinished);
        if usual.read_headers_fast().is_some() {
            usual.value_ranges[HeaderName::Other as usize] = (0, 0);
            proptest::prop_assert_eq!(usual, any);
        }
    }
}

#[test]
fn a_request_in_odd_dress_is_read() {
    let message = parse(REGISTER).unwrap();
    assert!(message.defects.is_empty(), "{:?}", message.defects);
    assert_eq!(message.method(), Some(&b"REGISTER"[..]));
    assert_eq!(message.status(), None);
    assert_eq!(message.via().unwrap().branch, Some(&b"b1"[..]));
    assert_eq!(message.from().unwrap().tag(), Some(&b"1"[..]));
    assert_eq!(message.to().unwrap().parsed_uri().host, b"pbx.example.net");
    assert_eq!(message.call_id(), Some(&b"call"[..]));
    assert_eq!(
        message.cseq(),
        Some(CSeq {
            number: 2,
            method: b"REGISTER"
        })
    );
    assert_eq!(
        message.user_agents.iter().collect::<Vec<_>>(),
        [&b"Mozilla/5.0"[..], b"friendly-scanner"]
    );
    assert_eq!(message.credentials().unwrap().nonce, Some(&b"n"[..]));
    assert_eq!(message.contact().unwrap().uri, b"sip:1001@10.0.0.1");
    assert_eq!(
        (message.expires(), message.content_length()),
        (Some(60), Some(2))
    );
    assert_eq!(message.body(), b"xy");
}

#[test]
fn defects_do_not_hide_what_can_be_read() {
    for (text, defect) in [
        (
            &b"OPTIONS sip:a SIP/7.0\r\nUser-Agent: x\r\n\r\n"[..],
            Defect::Version,
        ),
        (
            b"OPTIONS sip:a SIP/2.0\r\nno colon\r\nUser-Agent: x\r\n\r\n",
            Defect::HeaderLine,
        ),
        (
            b"OPTIONS sip:a SIP/2.0\r\nUser-Agent: x",
            Defect::Unfinished,
        ),
        (
            b"OPTIONS sip:a SIP/2.0\r\nUser-Agent: x\r\nTo: a\r\nt: b\r\n\r\n",
            Defect::Repeated,
        ),
        (
            b"OPTIONS sip:a SIP/2.0\r\nUser-Agent: x\r\n\r\n",
            Defect::MissingHeader,
        ),
        (
            b"OPTIONS sip:a SIP/2.0\r\nUser-Agent: x\r\nl: 1\r\n\r\n",
            Defect::ContentLength,
        ),
        (
            b"OPTIONS sip:a SIP/2.0\r\nUser-Agent: x\r\nl: -1\r\n\r\n",
            Defect::ContentLength,
        ),
    ] {
        let message = parse(text).unwrap();
        assert!(
            message.defects.has(defect),
            "{defect:?}: {:?}",
            message.defects
        );
        assert_eq!(message.user_agents.first(), Some(&b"x"[..]));
    }
}

#[test]
fn a_defect_knows_its_place() {
    let message = parse(b"\r\nOPTIONS sip:a SIP/2.0\r\nl: 0\r\noops\r\n\r\n").unwrap();
    assert_eq!(message.defects.first(), Some((Defect::HeaderLine, 31)));
}

/// The longest payload of a UDP datagram over IPv4.
const MAX_UDP_PAYLOAD: usize = 65_507;

#[test]
fn headers_count_wherever_they_stand() {
    let start = "REGISTER sip:a SIP/2.0\r\n";
    let (_, headers) = std::str::from_utf8(REGISTER)
        .unwrap()
        .trim_start()
        .split_once("\r\n")
        .unwrap();
    let spare_bytes = MAX_UDP_PAYLOAD - start.len() - headers.len();
    let long = |name: &str| format!("{name}: {}\r\n", "y".repeat(spare_bytes - name.len() - 4));
    for before in [
        "X: y\r\n".repeat(60),
        "x:\r\n".repeat(spare_bytes / 4),
        long("User-Agent"),
        long("Subject"),
    ] {
        let text = format!("{start}{before}{headers}");
        let message = parse(text.as_bytes()).unwrap();
        assert!(message.defects.is_empty(), "{:?}", message.defects);
        let plain = parse(REGISTER).unwrap();
        assert_eq!(message.via(), plain.via());
        assert_eq!((message.from(), message.to()), (plain.from(), plain.to()));
        assert_eq!(
            (message.call_id(), message.cseq()),
            (plain.call_id(), plain.cseq())
        );
        assert_eq!(message.credentials(), plain.credentials());
        assert_eq!(
            message.user_agents.iter().last(),
            Some(&b"friendly-scanner"[..])
        );
        assert_eq!(
            (message.content_length(), message.body()),
            (Some(2), &b"xy"[..])
        );
    }
}

#[test]
fn values_count_however_many_are_before_them() {
    let text = format!(
        "REGISTER sip:a SIP/2.0\r\n{}{}Proxy-Authorization: Digest nonce=\"last\"\r\nUser-Agent: last\r\n\r\n",
        "Authorization: Digest nonce=\"n\"\r\n".repeat(100),
        "User-Agent: a\r\n".repeat(100),
    );
    let message = parse(text.as_bytes()).unwrap();
    assert_eq!(message.all_credentials().count(), 101);
    assert_eq!(
        message.all_credentials().last().unwrap().nonce,
        Some(&b"last"[..])
    );
    assert_eq!(message.user_agents.iter().count(), 101);
    assert_eq!(message.user_agents.iter().last(), Some(&b"last"[..]));
    let text = format!(
        "SIP/2.0 401 No\r\n{}\r\n",
        "WWW-Authenticate: Digest realm=\"r\"\r\n".repeat(9)
    );
    assert_eq!(parse(text.as_bytes()).unwrap().all_challenges().count(), 9);
}

#[test]
fn headers_that_do_not_end_within_the_limit_are_too_long() {
    let mut text = b"OPTIONS sip:a SIP/2.0\r\nX: ".to_vec();
    text.resize(MAX_SCANNED + 1, b'y');
    let message = parse(&text).unwrap();
    assert!(message.defects.has(Defect::TooLong) && !message.defects.has(Defect::Unfinished));
    let message = parse(&text[..MAX_SCANNED]).unwrap();
    assert!(message.defects.has(Defect::Unfinished) && !message.defects.has(Defect::TooLong));
}

#[test]
fn errors_have_kind_and_offset() {
    for (bytes, kind, offset) in [
        (&b""[..], ErrorKind::Empty, 0),
        (b"\r\n\r\n", ErrorKind::Empty, 0),
        (
            b"\r\nGET / HTTP/1.1\r\nUser-Agent: friendly-scanner\r\n\r\n",
            ErrorKind::NotSip,
            2,
        ),
        (b"SIP/2.0 99 x\r\n\r\n", ErrorKind::StatusCode, 0),
        (b"\xff\xfe SIP/2.0", ErrorKind::NotSip, 0),
        (b"\xff sip:a SIP/2.0", ErrorKind::Method, 0),
    ] {
        assert_eq!(parse(bytes), Err(ParseError { kind, offset }));
    }
}

/// Calls every reader of a message, for tests that only check that it returns.
fn read_everything(bytes: &[u8]) {
    let Ok(message) = parse(bytes) else { return };
    std::hint::black_box((
        message.via(),
        message.from().map(|from| (from.tag(), from.parsed_uri())),
        message.to().map(|to| (to.tag(), to.parsed_uri())),
        message.cseq(),
        message.contact(),
        message.expires(),
        message.content_length(),
        message.all_credentials().count(),
        message.all_challenges().count(),
        message.user_agents.iter().count(),
    ));
}

/// Maximum number of bytes read for each byte of the message: the line search, the name and the
/// value, a few passes over a value, and the digest parameters.
const STEPS_PER_BYTE: usize = 12;
const FIXED_STEPS: usize = 400;

fn count_steps(bytes: &[u8]) -> usize {
    scan::BYTES_READ.with(|steps| steps.set(0));
    read_everything(bytes);
    scan::BYTES_READ.with(std::cell::Cell::get)
}

#[test]
fn the_work_grows_with_the_message_and_no_faster() {
    let start = b"REGISTER sip:a SIP/2.0\r\n";
    for unit in [
        &b"\n"[..],
        b"\r\n",
        b" \n",
        b"a",
        b":",
        b"Via: ;\r\n",
        b"Via: x\r\n ,",
        b"\"",
        b"\\\"",
        b"From: <",
        b"<\"",
        b";tag",
        b"Authorization: Digest a=\"b\",,,\r\n",
        b",a=b",
        b"Call-ID: \r\n \r\n",
        b"\r\n\t",
        b"User-Agent: a\r\n",
    ] {
        for prefix in [
            &b""[..],
            b"From: \"",
            b"To: <",
            b"Authorization: Digest ",
            b"Via: ",
            b"Contact: ",
        ] {
            let mut bytes = start.to_vec();
            bytes.extend_from_slice(prefix);
            while bytes.len() < 2 * MAX_SCANNED {
                bytes.extend_from_slice(unit);
            }
            let step_count = count_steps(&bytes);
            let bound = MAX_SCANNED * STEPS_PER_BYTE + FIXED_STEPS;
            assert!(
                step_count <= bound,
                "{step_count} > {bound} for {prefix:?} {unit:?}"
            );
        }
    }
}

proptest::proptest! {
    #[test]
    fn any_bytes_are_read_in_linear_time(bytes in proptest::collection::vec(proptest::num::u8::ANY, 0..4096)) {
        proptest::prop_assert!(count_steps(&bytes) <= bytes.len() * STEPS_PER_BYTE + FIXED_STEPS);
    }

    #[test]
    fn a_damaged_message_is_read_in_linear_time(
        cut in 0..REGISTER.len(),
        edits in proptest::collection::vec((0..REGISTER.len(), proptest::num::u8::ANY), 0..40),
        doubled in 1..20_usize,
    ) {
        let mut bytes = REGISTER.to_vec();
        for (index, byte) in edits {
            bytes[index] = byte;
        }
        bytes.truncate(bytes.len() - cut);
        let bytes = bytes.repeat(doubled);
        proptest::prop_assert!(count_steps(&bytes) <= bytes.len() * STEPS_PER_BYTE + FIXED_STEPS);
    }

    #[test]
    fn lines_of_hostile_words_are_read_in_linear_time(
        words in proptest::collection::vec(proptest::sample::select(vec![
            "Via", "v", "From", "To", "User-Agent", "Authorization", ":", ";", ",", "=", "\"", "\\", "<", ">", "@",
            "\r\n", "\n", " ", "\t", "Digest ", "nonce", "branch", "tag", "[", "]", "sip", "\0", "SIP/2.0", "401",
        ]), 0..600)
    ) {
        let bytes = format!("REGISTER sip:a SIP/2.0\r\n{}", words.concat()).into_bytes();
        proptest::prop_assert!(count_steps(&bytes) <= bytes.len() * STEPS_PER_BYTE + FIXED_STEPS);
    }
}

/// The factor, as a fraction, by which the steps may grow when the input doubles, apart from the
/// fixed cost of a message.
const GROWTH: (usize, usize) = (23, 10);

#[test]
fn twice_as_long_a_hostile_message_takes_about_twice_the_steps() {
    let inputs = crate::hostile::INPUTS;
    // Up to the scanned length. The limit on all steps covers longer input.
    for size in [480, 960, 1_920, 3_840, 7_680, 15_360, 30_720] {
        let check_growth = |name: &str, short: &[u8], long: &[u8]| {
            let once = count_steps(short);
            let twice = count_steps(long);
            assert!(
                twice * GROWTH.1 <= once * GROWTH.0 + FIXED_STEPS,
                "{name} at {size}: {once}, then {twice}"
            );
        };
        for input in inputs {
            check_growth(input.name, &input.message(size), &input.message(2 * size));
        }
        check_growth(
            "long-uri",
            &crate::hostile::long_uri(size),
            &crate::hostile::long_uri(2 * size),
        );
        check_growth(
            "blank-uri",
            &crate::hostile::blank_uri(size),
            &crate::hostile::blank_uri(2 * size),
        );
    }
}
