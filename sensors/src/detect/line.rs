//! What reports quote of a message: enough to see what happened, and no secrets.

use log_format::event::Text;
use sip::{Message, StartLine, Uri};

/// The number of leading characters of a user name that reports show.
const USER_SHOWN: usize = 6;
/// Maximum length of a quoted line, in bytes.
const MAX_LINE_BYTES: usize = 160;

/// The first line of a message. For a response, the method that it answers is added.
pub(crate) fn first_line(message: &Message<'_>) -> Text {
    let mut line = Vec::new();
    match message.start {
        StartLine::Request { method, uri, .. } => {
            line.extend_from_slice(method);
            line.push(b' ');
            push_uri(&mut line, uri);
        }
        StartLine::Response { status, reason, .. } => {
            line.extend_from_slice(status.to_string().as_bytes());
            line.push(b' ');
            line.extend_from_slice(reason);
            if let (Some(cseq), Some(to)) = (message.cseq(), message.to()) {
                line.extend_from_slice(b" to ");
                line.extend_from_slice(cseq.method);
                line.push(b' ');
                push_uri(&mut line, to.uri);
            }
        }
    }
    line.truncate(MAX_LINE_BYTES);
    Text::new(&line)
}

/// The user and host of an address.
pub(crate) fn account_text(uri: Uri<'_>) -> Text {
    let mut account = uri.user.to_vec();
    if !uri.user.is_empty() {
        account.push(b'@');
    }
    account.extend_from_slice(uri.host);
    account.truncate(MAX_LINE_BYTES);
    Text::new(&account)
}

/// The account that a message is for. Except in a registration, that may be a dialled number, so it
/// is shortened as in the first line.
pub(crate) fn addressee(message: &Message<'_>) -> Text {
    let Some(to) = message.to().map(|to| to.parsed_uri()) else {
        return Text::default();
    };
    let method = match message.start {
        StartLine::Request { method, .. } => Some(method),
        StartLine::Response { .. } => message.cseq().map(|cseq| cseq.method),
    };
    if method == Some(b"REGISTER") {
        account_text(to)
    } else {
        account_text(Uri {
            user: &masked_user(to.user),
            ..to
        })
    }
}

fn masked_user(user: &[u8]) -> Vec<u8> {
    let shown = user.get(..USER_SHOWN).unwrap_or(user);
    shown
        .iter()
        .copied()
        .chain(std::iter::repeat(b'*'))
        .take(user.len().min(MAX_LINE_BYTES))
        .collect()
}

/// Appends the scheme, the shortened user and the host. Passwords, parameters and headers are left
/// out.
fn push_uri(line: &mut Vec<u8>, uri: &[u8]) {
    let Uri {
        scheme, user, host, ..
    } = Uri::read(uri);
    line.extend_from_slice(scheme);
    line.push(b':');
    if !user.is_empty() {
        line.extend(masked_user(user));
        line.push(b'@');
    }
    line.extend_from_slice(host);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line_of(text: &str) -> String {
        String::from_utf8(
            first_line(&sip::parse(text.as_bytes()).unwrap())
                .as_bytes()
                .to_vec(),
        )
        .unwrap()
    }

    #[test]
    fn a_dialled_number_is_shortened_in_the_account_too() {
        let account_of = |first: &str, method: &str| {
            let text =
                format!("{first}\r\nTo: <sip:+493023125999@pbx>\r\nCSeq: 1 {method}\r\n\r\n");
            addressee(&sip::parse(text.as_bytes()).unwrap()).visible()
        };
        assert_eq!(
            account_of("INVITE sip:pbx SIP/2.0", "INVITE"),
            "+49302*******@pbx"
        );
        assert_eq!(account_of("SIP/2.0 200 OK", "INVITE"), "+49302*******@pbx");
        assert_eq!(
            account_of("SIP/2.0 403 No", "REGISTER"),
            "+493023125999@pbx"
        );
    }

    #[test]
    fn numbers_are_shortened_and_passwords_left_out() {
        let text = "INVITE sip:00442039967796:secret@10.0.0.1;transport=udp?X=y SIP/2.0\r\n\r\n";
        assert_eq!(line_of(text), "INVITE sip:004420********@10.0.0.1");
        assert_eq!(
            line_of("REGISTER sip:pbx.example SIP/2.0\r\n\r\n"),
            "REGISTER sip:pbx.example"
        );
    }

    #[test]
    fn an_answer_says_what_it_answers() {
        let text = "SIP/2.0 401 Unauthorized\r\nTo: <sip:1001@pbx>\r\nCSeq: 2 REGISTER\r\n\r\n";
        assert_eq!(line_of(text), "401 Unauthorized to REGISTER sip:1001@pbx");
    }
}
