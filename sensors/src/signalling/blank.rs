//! Overwrites what must not be stored of a SIP message. Lengths stay, so the message stays valid.

/// The maximum number of bytes of a message that are kept.
const MAX_BYTES: usize = 16 << 10;
/// Headers whose values are derived from a password.
const CREDENTIAL_HEADERS: [&str; 4] = [
    "authorization",
    "proxy-authorization",
    "authentication-info",
    "proxy-authentication-info",
];
/// The parameters of those headers that are kept.
const HARMLESS_PARAMETERS: [&str; 9] = [
    "username",
    "realm",
    "nonce",
    "uri",
    "algorithm",
    "qop",
    "nc",
    "cnonce",
    "opaque",
];
/// Headers with text that people have written.
const FREE_TEXT_HEADERS: [&str; 3] = ["subject", "s", "user-to-user"];
/// Parameters of URIs with digits after a number (RFC 3966), push tokens (RFC 8599) or passwords.
const PRIVATE_PARAMETERS: [&str; 10] = [
    "postd", "pn-prid", "pn-param", "pn-tok", "pn-token", "password", "passwd", "pwd", "secret",
    "token",
];
/// The prefixes that precede the user part of a URI.
const SCHEMES: [&str; 3] = ["sip:", "sips:", "://"];
/// The prefixes of SDP lines that contain a key.
const SDP_KEY_PREFIXES: [&str; 3] = ["k=", "a=key-mgmt:", "a=ice-pwd:"];

/// Blanks a message. Of a body only SDP is kept, and only if the message's method can carry it.
pub(super) fn blanked(message: &[u8], may_have_sdp: bool) -> String {
    let message = message.trim_ascii_start();
    let mut bytes = message.get(..MAX_BYTES).unwrap_or(message).to_vec();
    let mut rest = &mut bytes[..];
    while !rest.is_empty() && !rest.starts_with(b"\r\n") && !rest.starts_with(b"\n") {
        let end = rest
            .windows(2)
            .position(|pair| matches!(pair, [b'\n', next] if !matches!(next, b' ' | b'\t')));
        let (header, after) = rest.split_at_mut(end.map_or(rest.len(), |end| end + 1));
        blank_uris(header);
        blank_header(header);
        rest = after;
    }
    if may_have_sdp {
        blank_around_sdp(rest)
    } else {
        blank(rest)
    }
    for byte in bytes.iter_mut() {
        *byte = if *byte < b' ' && !matches!(byte, b'\r' | b'\n' | b'\t') {
            b'?'
        } else {
            *byte
        }
    }
    String::from_utf8(bytes).unwrap_or_else(|error| {
        error
            .as_bytes()
            .iter()
            .map(|byte| {
                if byte.is_ascii() {
                    char::from(*byte)
                } else {
                    '?'
                }
            })
            .collect()
    })
}

fn blank_header(header: &mut [u8]) {
    let Some((name, value)) = split_name_and_value(header, b':') else {
        return;
    };
    if is_among(name, &FREE_TEXT_HEADERS) {
        blank(value);
    } else if is_among(name, &CREDENTIAL_HEADERS) {
        let blanks = value.len() - value.trim_ascii_start().len();
        let scheme = if starts_with_ignore_case(value.trim_ascii_start(), "digest") {
            "digest".len()
        } else {
            0
        };
        let parameters = value.get_mut(blanks + scheme..).unwrap_or_default();
        for parameter in parameters.split_mut(|byte| *byte == b',' || byte.is_ascii_whitespace()) {
            blank_parameter(parameter);
        }
    }
}

fn blank_uris(header: &mut [u8]) {
    for uri in header.split_mut(|byte| b"<>\"".contains(byte) || byte.is_ascii_whitespace()) {
        if uri.contains(&b'@') {
            blank_user(uri);
        }
        for parameter in uri.split_mut(|byte| b";?&@".contains(byte)).skip(1) {
            if let Some((_, value)) = split_name_and_value(parameter, b'=')
                .filter(|(name, _)| is_among(name, &PRIVATE_PARAMETERS))
            {
                blank(value);
            }
        }
    }
}

/// Blanks the password before the `@`, and what is dialled after a pause.
fn blank_user(uri: &mut [u8]) -> Option<()> {
    let scheme = |start| {
        SCHEMES.into_iter().find(|scheme| {
            uri.get(start..)
                .is_some_and(|rest| starts_with_ignore_case(rest, scheme))
        })
    };
    let (start, scheme) = (0..uri.len()).find_map(|start| Some((start, scheme(start)?)))?;
    let is_url = scheme == "://";
    let rest = uri.get_mut(start + scheme.len()..)?;
    let at = rest.iter().position(|byte| *byte == b'@')?;
    let user = rest.get_mut(..at)?;
    let start = user
        .iter()
        .position(|byte| *byte == b':' || (*byte == b',' && !is_url))?;
    let secret = user.get_mut(start + 1..)?;
    // Otherwise the colon begins a port, and the `@` is in a parameter or a path.
    let port_ends_with = secret.iter().find(|byte| !byte.is_ascii_digit());
    port_ends_with
        .is_none_or(|byte| !b";?/".contains(byte))
        .then(|| blank(secret))
}

fn blank_parameter(parameter: &mut [u8]) {
    match split_name_and_value(parameter, b'=') {
        Some((name, _)) if is_among(name, &HARMLESS_PARAMETERS) => {}
        Some((name, value)) if is_among(name, &["response", "rspauth"]) => {
            for part in value.split_mut(|byte| *byte == b'"') {
                blank(part);
            }
        }
        _ => blank(parameter),
    }
}

fn blank_around_sdp(body: &mut [u8]) {
    let mut is_sdp = false;
    for line in body.split_mut(|byte| *byte == b'\n') {
        is_sdp = line.trim_ascii() == b"v=0" || (is_sdp && line.get(1) == Some(&b'='));
        let kept_length = if !is_sdp {
            if starts_with_ignore_case(line, "--") || starts_with_ignore_case(line, "content-") {
                line.len()
            } else {
                0
            }
        } else if let Some(start) = line
            .windows(7)
            .position(|word| word.eq_ignore_ascii_case(b"inline:"))
        {
            start + 7
        } else {
            SDP_KEY_PREFIXES
                .iter()
                .chain(&["a=crypto:"])
                .find(|key| starts_with_ignore_case(line, key))
                .map_or(line.len(), |key| key.len())
        };
        blank(line.get_mut(kept_length..).unwrap_or_default());
    }
}

fn blank(bytes: &mut [u8]) {
    for byte in bytes
        .iter_mut()
        .filter(|byte| !matches!(byte, b'\r' | b'\n'))
    {
        *byte = b'x';
    }
}

fn split_name_and_value(bytes: &mut [u8], separator: u8) -> Option<(&[u8], &mut [u8])> {
    let (before, rest) = bytes.split_at_mut(bytes.iter().position(|byte| *byte == separator)?);
    Some((before.trim_ascii(), rest.get_mut(1..)?))
}

fn is_among(name: &[u8], names: &[&str]) -> bool {
    names
        .iter()
        .any(|known| name.eq_ignore_ascii_case(known.as_bytes()))
}

fn starts_with_ignore_case(bytes: &[u8], start: &str) -> bool {
    bytes
        .get(..start.len())
        .is_some_and(|head| head.eq_ignore_ascii_case(start.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_secret_is_left_in_any_spelling() {
        for (rest, may_have_sdp) in [
            (
                "Authorization: Digest username=\"kept\",response=\"SECRET\"\r\n\r\n",
                false,
            ),
            (
                "proxy-authorization : DIGEST realm=kept,\r\n RESPONSE =\r\n\t\"SECRET\"\r\n\r\n",
                false,
            ),
            ("Authorization: Basic SECRET==\nTo: kept\n\n", false),
            (
                "Authentication-Info: rspauth=\"SECRET\", qop=kept\r\n\r\n",
                false,
            ),
            (
                "Contact: <sips:kept:SECRET@a;pn-prid=SECRET>, <sip:1,,SECRET@a>\r\n\r\n",
                false,
            ),
            (
                "Call-Info: <https://door:SECRET@a/b?Token=SECRET&c=kept>\r\n\r\n",
                false,
            ),
            (
                "Refer-To: <tel:+49;postd=SECRET>, <sip:1;postd=SECRET@kept>\r\n\r\n",
                false,
            ),
            (
                "Route: <sip:a:5060;b=kept@c>\r\nm:sip:1:SECRET@a\r\n\r\n",
                false,
            ),
            (
                "s: SECRET\r\nTo: kept\r\n\r\nv=0\r\ns=SECRET\r\nSignal=SECRET",
                false,
            ),
            (
                "\r\nv=0\r\nk=clear:SECRET\r\na=crypto:1 kept inline:SECRET;inline:SECRET\r\na=ice-pwd:SECRET",
                true,
            ),
            (
                "\r\n--b\r\n\r\nv=0\r\ns=kept\r\n--b\r\nContent-Type: text/plain\r\n\r\na=SECRET ü\r\n--b--",
                true,
            ),
        ] {
            let message = format!("INVITE sip:1@pbx SIP/2.0\r\n{rest}");
            let blanked_text = blanked(message.as_bytes(), may_have_sdp);
            assert!(
                !blanked_text.contains("SECRET")
                    && blanked_text.contains("kept")
                    && blanked_text.len() == message.len(),
                "{blanked_text}"
            );
        }
    }
}
