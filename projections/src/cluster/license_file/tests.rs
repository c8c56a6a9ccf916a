//! Tests with licence files as issued, as altered in transit, and as forged.

use proptest::prelude::*;
use ring::signature::KeyPair as _;

use super::*;

pub(crate) const DAY: u64 = 86_400;

#[test]
fn a_signed_file_has_four_lines_and_gives_its_terms_back() {
    let terms = LicenseTerms {
        not_before: Some(Timestamp::from_seconds(DAY)),
        ..sample_terms(1)
    };
    let text = LicenseFile::sign(&terms, &authority(1)).to_string();
    assert_eq!(text.lines().count(), 4);
    assert!(
        text.is_ascii() && text.contains(r#""host_limit":3,"id":"D14D7D0E""#),
        "{text}"
    );
    assert_eq!(verified(text.as_bytes()), Ok(terms));
}

#[test]
fn files_of_windows_and_mail_programs_are_read() {
    let text = LicenseFile::sign(&sample_terms(1), &authority(1)).to_string();
    let utf16 = |order: fn(u16) -> [u8; 2]| {
        format!("\u{feff}{text}")
            .encode_utf16()
            .flat_map(order)
            .collect()
    };
    let saved: [Vec<u8>; 8] = [
        format!("\u{feff}{}\r\n\r\n", text.replace('\n', "\r\n")).into(),
        text.trim_end().replace('\n', "\r").into(),
        text.replace('\n', " ").into(),
        text.replace('\n', "\u{a0}\n\n\t").into(),
        format!(
            "Dear Ana,\n\n> {}\nRegards {{}}",
            text.replace('\n', "\n> ")
        )
        .into(),
        text.as_bytes()
            .chunks(72)
            .collect::<Vec<_>>()
            .join(&b"\r\n"[..]),
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
    ];
    for bytes in saved {
        let file = LicenseFile::read(&bytes).unwrap();
        assert_eq!(
            (file.verify(), file.to_string()),
            (Ok(sample_terms(1)), text.clone())
        );
    }
}

#[test]
fn the_longest_customer_fits() {
    let terms = LicenseTerms {
        customer: read_customer(&">".repeat(MAX_CUSTOMER_BYTES)).unwrap(),
        ..sample_terms(1)
    };
    assert_eq!(
        verified(
            LicenseFile::sign(&terms, &authority(1))
                .to_string()
                .as_bytes()
        ),
        Ok(terms)
    );
}

#[test]
fn any_changed_character_makes_the_signature_invalid() {
    let LicenseFile { claims, signature } = LicenseFile::sign(&sample_terms(1), &authority(1));
    let signed = format!("{claims}{signature}");
    for index in 0..signed.len() {
        let mut changed = signed.clone().into_bytes();
        changed[index] = if changed[index] == b'7' { b'8' } else { b'7' };
        let file = [BEGIN.as_bytes(), &changed, END.as_bytes()].concat();
        assert_eq!(
            verified(&file),
            Err(LicenseRefused::BadSignature),
            "{index}"
        );
    }
    assert_eq!(
        LicenseFile::sign(&sample_terms(1), &authority(2)).verify(),
        Err(LicenseRefused::BadSignature)
    );
}

#[test]
fn other_files_are_named_for_what_they_are() {
    let text = LicenseFile::sign(&sample_terms(1), &authority(1)).to_string();
    for (file, why) in [
        ("\u{feff}\r\n".to_owned(), "it is empty"),
        ("<html>\u{1b}".to_owned(), "it begins with '<html>\\u001b'"),
        (text.replace(END, ""), "its end is missing"),
        (text.repeat(2), "it holds several licences"),
        (
            text.clone() + &" ".repeat(MAX_FILE_BYTES),
            "it has more than 65536 bytes",
        ),
    ] {
        assert_eq!(
            verified(file.as_bytes()),
            Err(LicenseRefused::NoFile(why.to_owned()))
        );
    }
}

#[test]
fn signed_terms_that_make_no_sense_are_refused() {
    let good: Value =
        serde_json::from_str(&LicenseFile::sign(&sample_terms(1), &authority(1)).claims).unwrap();
    for (member, value, expected_text) in [
        ("product", json!("other"), "for the product 'other'"),
        ("host_limit", json!(0), "allows no host"),
        ("host_limit", json!(-1), "invalid value"),
        ("id", json!("../a"), "'../a' is not a licence key"),
        (
            "customer",
            json!("a\u{202e}"),
            "'a\\u202e' is not a customer's name",
        ),
        ("expires_at", json!("never"), "'never' is not a time"),
        ("cluster_id", json!("7"), "unknown field `cluster_id`"),
    ] {
        let mut claims = good.clone();
        claims[member] = value;
        let refused = LicenseFile::of_claims(&claims, &authority(1))
            .verify()
            .unwrap_err();
        assert!(
            refused.code() == "license_terms" && refused.to_string().contains(expected_text),
            "{refused}"
        );
    }
}

#[test]
fn keys_are_read_in_either_case() {
    assert_eq!(read_key(" d14d7d0e\r\n").unwrap(), "D14D7D0E");
    for invalid_key in ["", "D14D7D0", "D14D7D0E0", "D14D7D0G", "../../ab", "ŽŽŽŽ"] {
        assert!(
            read_key(invalid_key)
                .unwrap_err()
                .starts_with(&format!("'{invalid_key}' is not a licence key"))
        );
    }
}

proptest! {
    #[test]
    fn no_bytes_pass_without_a_signature(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        prop_assert!(verified(&bytes).is_err());
        prop_assert!(verified(&[BEGIN.as_bytes(), &bytes, END.as_bytes()].concat()).is_err());
    }
}

fn verified(bytes: &[u8]) -> Result<LicenseTerms, LicenseRefused> {
    LicenseFile::read(bytes)?.verify()
}

pub(crate) fn authority(seed: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
}

/// Terms of this authority: three hosts, from day 10 to day 100.
pub(crate) fn sample_terms(seed: u8) -> LicenseTerms {
    LicenseTerms {
        key: "D14D7D0E".to_owned(),
        authority: authority(seed).public_key().as_ref().try_into().unwrap(),
        customer: "Žitná <\"Tele\"> {com} 📞".to_owned(),
        host_limit: 3,
        issued_at: Timestamp::from_seconds(10 * DAY),
        not_before: None,
        expires_at: Timestamp::from_seconds(100 * DAY),
    }
}
