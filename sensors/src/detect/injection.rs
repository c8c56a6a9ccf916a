//! SQL and shell code in a user name. Only the user part of an address is checked, since `;tag=`
//! and `;transport=` are SIP.

/// Whether a user part contains SQL or shell code.
#[inline]
pub(crate) fn is_injection(user: &[u8]) -> bool {
    // Fast path: nearly all names contain no suspect byte.
    let is_suspect = |byte: &u8| SUSPECT.get(usize::from(*byte)) == Some(&true);
    user.iter().any(is_suspect) && has_code(user)
}

/// A user part that contains none of these bytes is harmless.
#[expect(clippy::indexing_slicing, reason = "runs at compile time")]
static SUSPECT: [bool; 256] = {
    let mut suspect = [false; 256];
    let mut byte = 0;
    while byte < suspect.len() {
        suspect[byte] = matches!(byte as u8, b'\'' | b'"' | b'`' | b'$' | b'|' | b'%' | b' ');
        byte += 1;
    }
    suspect
};

#[cold]
fn has_code(user: &[u8]) -> bool {
    let mut quotes = 0_u32;
    let mut window = [0_u8; WINDOW];
    for byte in (UnescapedBytes { bytes: user }) {
        window.rotate_left(1);
        if let Some(last) = window.last_mut() {
            *last = byte.to_ascii_lowercase();
        }
        quotes += u32::from(matches!(byte, b'\'' | b'"' | b'`'));
        if INJECTION_PATTERNS.iter().any(|mark| window.ends_with(mark)) {
            return true;
        }
    }
    // One quotation mark may be part of a name, such as O'Brien.
    quotes > 1
}

/// The size of the search window, which fits the longest pattern below.
const WINDOW: usize = 16;
/// Sequences that end a string and begin a command, in lower case.
const INJECTION_PATTERNS: [&[u8]; 12] = [
    b"' or ",
    b"'or ",
    b"'or'",
    b"' and ",
    b"'--",
    b"';",
    b"union select",
    b"union all",
    b" select ",
    b"drop table",
    b"$(",
    b"|sh",
];

/// The bytes of a user part without percent escapes (RFC 3261, 19.1.2).
struct UnescapedBytes<'a> {
    bytes: &'a [u8],
}

impl Iterator for UnescapedBytes<'_> {
    type Item = u8;

    fn next(&mut self) -> Option<u8> {
        if let [b'%', high, low, rest @ ..] = self.bytes
            && let (Some(high), Some(low)) = (hex_digit_value(*high), hex_digit_value(*low))
        {
            self.bytes = rest;
            return Some(high << 4 | low);
        }
        let (first, rest) = self.bytes.split_first()?;
        self.bytes = rest;
        // Web forms send a space as a plus sign.
        Some(if *first == b'+' { b' ' } else { *first })
    }
}

fn hex_digit_value(byte: u8) -> Option<u8> {
    char::from(byte)
        .to_digit(16)
        .and_then(|digit| u8::try_from(digit).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn injections_differ_from_unusual_names() {
        for user in [
            "1000' OR '1'='1",
            "100'--",
            "1'%20or%20'1'='1",
            "a%27;drop",
            "x'union+select+1",
            "100%27%20AND%201",
            "$(reboot)",
            "a\"b\"c",
        ] {
            assert!(is_injection(user.as_bytes()), "{user}");
        }
        for user in [
            "1000",
            "o'brien",
            "alice;par=u%40example.net",
            "%61lice",
            "sip+44",
            "union",
            "select",
            "-",
            "a--b",
            "",
        ] {
            assert!(!is_injection(user.as_bytes()), "{user}");
        }
    }
}
