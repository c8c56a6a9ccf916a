//! Checks whether a server answers SIP, by sending it an OPTIONS request.
//!
//! A *route* is the path on which a request reaches a server, and a *round* checks many servers at
//! once. A *private link* connects the host to one port without crossing the bridge.

pub(crate) mod private_link;
pub(crate) mod round;
pub(crate) mod route;
pub(crate) mod standby;

use std::net::SocketAddr;

const RESPONSE_START: &[u8; 8] = b"SIP/2.0 ";
/// The maximum number of characters that are kept of the name of a PBX.
const MAX_NAME_CHARACTERS: usize = 80;

/// An OPTIONS request for the server itself, without a user. `id` names its transaction.
fn options_request(from: SocketAddr, to: SocketAddr, transport: &str, id: &str) -> String {
    format!(
        "OPTIONS sip:{to} SIP/2.0\r\nVia: SIP/2.0/{transport} {from};branch=z9hG4bK{id}{transport};rport\r\n\
         Max-Forwards: 70\r\nFrom: <sip:palisade@{from}>;tag={id}\r\nTo: <sip:{to}>\r\n\
         Call-ID: {id}-{transport}\r\nCSeq: 1 OPTIONS\r\nContent-Length: 0\r\n\r\n"
    )
}

/// The name of the software that sent a response. FreeSWITCH puts it in `User-Agent`.
fn software_of(response: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(response);
    let headers = || {
        text.lines()
            .take_while(|line| !line.is_empty())
            .filter_map(|line| line.split_once(':'))
    };
    let find_header =
        |wanted| headers().find(|(name, _)| name.trim_end().eq_ignore_ascii_case(wanted));
    let (_, name) = find_header("Server").or_else(|| find_header("User-Agent"))?;
    let is_plain = |character: &char| character.is_ascii_graphic() || *character == ' ';
    let name = String::from_iter(
        name.trim()
            .chars()
            .filter(is_plain)
            .take(MAX_NAME_CHARACTERS),
    );
    Some(name).filter(|name| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_names_its_software_in_plain_and_short_text() {
        let of = |headers: &str| {
            software_of(format!("SIP/2.0 200 OK\r\n{headers}\r\n\r\nServer: body").as_bytes())
        };
        assert_eq!(
            of("User-Agent: a\r\nserver : Asterisk PBX 22.1.0").unwrap(),
            "Asterisk PBX 22.1.0"
        );
        assert_eq!(
            of("User-Agent: FreeSWITCH-mod_sofia/1.10\x1b\u{202e}").unwrap(),
            "FreeSWITCH-mod_sofia/1.10"
        );
        assert_eq!(
            of(&format!("Server: {}", "x".repeat(999))).unwrap().len(),
            MAX_NAME_CHARACTERS
        );
        assert_eq!([of("Server:"), of("CSeq: 1 OPTIONS")], [None, None]);
    }
}
