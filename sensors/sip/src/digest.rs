//! Computes digest responses (RFC 2617, as RFC 3261, 22.4 uses it): MD5, with or without
//! `qop=auth`. For traffic generators and tests; the sensor only compares values.

use md5::{Digest as _, Md5};

use crate::auth::{Challenge, Credentials, unescaped};

/// The client's part of a digest response.
#[derive(Debug, Clone, Copy)]
pub struct Answer<'a> {
    pub username: &'a str,
    pub password: &'a str,
    pub method: &'a str,
    /// The digest URI, usually the Request-URI.
    pub uri: &'a str,
    /// How often this nonce was used, from 1.
    pub nc: u32,
    /// The client's own nonce.
    pub cnonce: &'a str,
}

/// The `response` value that answers the challenge.
pub fn response(challenge: &Challenge<'_>, answer: &Answer<'_>) -> String {
    let nc = format!("{:08x}", answer.nc);
    let ha1 = md5_hex(&[
        answer.username.as_bytes(),
        &unescaped(challenge.realm).collect::<Vec<_>>(),
        answer.password.as_bytes(),
    ]);
    let ha2 = md5_hex(&[answer.method.as_bytes(), answer.uri.as_bytes()]);
    if is_auth_offered(challenge) {
        md5_hex(&[
            ha1.as_bytes(),
            challenge.nonce,
            nc.as_bytes(),
            answer.cnonce.as_bytes(),
            b"auth",
            ha2.as_bytes(),
        ])
    } else {
        md5_hex(&[ha1.as_bytes(), challenge.nonce, ha2.as_bytes()])
    }
}

/// The value of the Authorization header that answers the challenge.
pub fn authorization(challenge: &Challenge<'_>, answer: &Answer<'_>) -> String {
    let mut value = format!(
        "Digest username=\"{}\", realm=\"{}\", nonce=\"{}\", uri=\"{}\", response=\"{}\", algorithm=MD5",
        answer.username,
        String::from_utf8_lossy(challenge.realm),
        String::from_utf8_lossy(challenge.nonce),
        answer.uri,
        response(challenge, answer)
    );
    if is_auth_offered(challenge) {
        value.push_str(&format!(
            ", qop=auth, nc={:08x}, cnonce=\"{}\"",
            answer.nc, answer.cnonce
        ));
    }
    if let Some(opaque) = challenge.opaque {
        value.push_str(&format!(", opaque=\"{}\"", String::from_utf8_lossy(opaque)));
    }
    value
}

/// Whether the credentials prove knowledge of the password for a request of this method.
pub fn matches_password(credentials: &Credentials<'_>, password: &str, method: &str) -> bool {
    let text =
        |value: Option<&[u8]>| String::from_utf8_lossy(value.unwrap_or_default()).into_owned();
    let challenge = Challenge {
        realm: credentials.realm.unwrap_or_default(),
        nonce: credentials.nonce.unwrap_or_default(),
        qop: credentials.qop,
        ..Challenge::default()
    };
    let username = text(credentials.username);
    let uri = text(credentials.uri);
    let cnonce = text(credentials.cnonce);
    let nc = credentials.nc.unwrap_or_default();
    let answer = Answer {
        username: &username,
        password,
        method,
        uri: &uri,
        nc,
        cnonce: &cnonce,
    };
    credentials
        .response
        .is_some_and(|given| given.eq_ignore_ascii_case(response(&challenge, &answer).as_bytes()))
}

fn is_auth_offered(challenge: &Challenge<'_>) -> bool {
    let offers = challenge.qop.unwrap_or_default();
    offers
        .split(|byte| *byte == b',')
        .any(|offer| offer.trim_ascii().eq_ignore_ascii_case(b"auth"))
}

/// The hexadecimal MD5 of the parts joined by colons.
fn md5_hex(parts: &[&[u8]]) -> String {
    Md5::digest(parts.join(&b':'))
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const RFC_2617: Answer<'_> = Answer {
        username: "Mufasa",
        password: "Circle Of Life",
        method: "GET",
        uri: "/dir/index.html",
        nc: 1,
        cnonce: "0a4f113b",
    };

    fn challenge(qop: Option<&[u8]>) -> Challenge<'_> {
        Challenge {
            realm: b"testrealm@host.com",
            nonce: b"dcd98b7102dd2f0e8b11d0f600bfb0c093",
            qop,
            ..Challenge::default()
        }
    }

    #[test]
    fn the_example_of_rfc_2617_comes_out() {
        let with_auth = response(&challenge(Some(b"auth,auth-int")), &RFC_2617);
        assert_eq!(with_auth, "6629fae49393a05397450978507c4ef1");
        assert_eq!(
            response(&challenge(None), &RFC_2617),
            "670fd8c2df070c60b045671b8b24ff02"
        );
    }

    #[test]
    fn only_the_right_password_is_right() {
        for qop in [None, Some(&b"auth"[..])] {
            let header = authorization(&challenge(qop), &RFC_2617);
            let credentials = Credentials::read(header.as_bytes()).unwrap();
            assert!(matches_password(&credentials, "Circle Of Life", "GET"));
            assert!(!matches_password(&credentials, "Circle of Life", "GET"));
            assert!(!matches_password(
                &credentials,
                "Circle Of Life",
                "REGISTER"
            ));
        }
    }
}
