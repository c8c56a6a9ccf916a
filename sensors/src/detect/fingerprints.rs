//! Fingerprints that an attack tool leaves in its messages, whatever user agent it claims.
//!
//! Only something that no honest stack writes can be a fingerprint. Decimal Call-IDs and branches
//! without the magic cookie do not qualify, because old equipment has both.

use sip::Message;

/// svcrack's first From tag, which is always the same.
const SVCRACK_TAG: &[u8] = b"3206210844";
/// From tag of all Metasploit scanners.
const METASPLOIT_TAG: &[u8] = b"70c00e8c";
/// Minimum number of digits after the mark. A random 32-bit number has fewer in one of ten thousand
/// cases, and a random tag has that many in fewer than one of a billion.
const SIPVICIOUS_DIGITS: usize = 6;
/// Length of a sippts branch.
const SIPPTS_BRANCH: usize = 71;

/// Whether a request with this From tag has the marks of an attack tool.
pub(crate) fn is_from_attack_tool(tag: &[u8], message: &Message<'_>) -> bool {
    tag == METASPLOIT_TAG || is_sipvicious(tag) || is_sippts(tag, message)
}

/// SIPVicious stores its state in the From tag, as hexadecimal digits of a text, a byte 1 and
/// decimal digits.
fn is_sipvicious(tag: &[u8]) -> bool {
    if tag == SVCRACK_TAG {
        return true;
    }
    // The last byte is a digit of the random number. This excludes nearly all other tags.
    let ends_with_digit = matches!(tag, [.., b'3', b'0'..=b'9']);
    if !ends_with_digit || !tag.len().is_multiple_of(2) || tag.len() < 8 {
        return false;
    }
    let mut text_bytes = 0_usize;
    let mut digits_after_separator = 0_usize;
    let mut is_after_separator = false;
    for pair in tag.chunks_exact(2) {
        let [high, low] = pair else { return false };
        let (Some(high), Some(low)) = (hex_digit_value(*high), hex_digit_value(*low)) else {
            return false;
        };
        match (high << 4 | low, is_after_separator) {
            (1, false) => is_after_separator = true,
            (b' '..=b'~', false) => text_bytes += 1,
            (b'0'..=b'9', true) => digits_after_separator += 1,
            _ => return false,
        }
    }
    text_bytes > 0 && digits_after_separator >= SIPVICIOUS_DIGITS
}

/// sippts: a branch of 71 lower-case letters and digits, a tag of 8 and a Call-ID of 32 hexadecimal
/// digits.
fn is_sippts(tag: &[u8], message: &Message<'_>) -> bool {
    let is_hex = |bytes: &[u8], length| {
        bytes.len() == length && bytes.iter().all(|byte| hex_digit_value(*byte).is_some())
    };
    // Checked before the branch, since few Call-IDs have this length and a branch takes longer to
    // find.
    if tag.len() != 8 || !message.call_id().is_some_and(|call| is_hex(call, 32)) || !is_hex(tag, 8)
    {
        return false;
    }
    let branch = message.branch().unwrap_or_default();
    branch.len() == SIPPTS_BRANCH
        && branch
            .iter()
            .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
}

const fn hex_digit_value(byte: u8) -> Option<u8> {
    match byte {
        b'0'..=b'9' => Some(byte - b'0'),
        b'a'..=b'f' => Some(byte - b'a' + 10),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tag_of(text: &str) -> String {
        text.bytes().map(|byte| format!("{byte:02x}")).collect()
    }

    #[test]
    fn tags_with_a_hidden_state_are_those_of_sipvicious() {
        for text in [
            "c6336440013c4\u{1}1234567890",
            "100\u{1}421799",
            "1000:secret\u{1}33551234",
        ] {
            assert!(is_sipvicious(tag_of(text).as_bytes()), "{text}");
        }
        assert!(is_sipvicious(SVCRACK_TAG));
        for tag in [
            "",
            "as5d6f",
            "313030",
            "1c6336440013c4",
            "a1b2c3d4",
            "0131",
            "31303001",
            "3130300161",
            "3206210845",
        ] {
            assert!(!is_sipvicious(tag.as_bytes()), "{tag}");
        }
    }

    fn has_tool_fingerprint(branch: &str, tag: &str, call: &str) -> bool {
        let text = format!(
            "OPTIONS sip:100@a SIP/2.0\r\nVia: SIP/2.0/UDP b;branch={branch}\r\nFrom: <sip:100@b>;tag={tag}\r\n\
             To: <sip:100@a>\r\nCall-ID: {call}\r\nCSeq: 1 OPTIONS\r\n\r\n"
        );
        is_from_attack_tool(tag.as_bytes(), &sip::parse(text.as_bytes()).unwrap())
    }

    #[test]
    fn sippts_has_three_marks_and_needs_all_of_them() {
        let branch = "q0a1".repeat(17) + "xyz";
        let call = "0123456789abcdef0123456789abcdef";
        assert!(has_tool_fingerprint(&branch, "8badf00d", call));
        assert!(!has_tool_fingerprint("z9hG4bK-1", "8badf00d", call));
        assert!(
            has_tool_fingerprint("z9hG4bK.1", "70c00e8c", "1@host"),
            "Metasploit needs no more than its tag"
        );
        assert!(!has_tool_fingerprint(&branch, "tag-of-phone", call));
        assert!(!has_tool_fingerprint(&branch, "8badf00d", "1@phone"));
    }
}
