//! How a host finds out whether one of its virtual servers serves.

use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::{Fields, Subject};

/// The port of a check that names none.
pub const DEFAULT_SIP_PORT: u16 = 5060;

/// How a server's service is checked.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum ServiceCheck {
    /// With OPTIONS, once the server has spoken SIP.
    #[default]
    Auto,
    /// Not at all.
    Off,
    /// With OPTIONS to this port.
    Sip(u16),
    /// With this shell command inside a container. Exit code 0 is an answer.
    Command(String),
}

impl ServiceCheck {
    /// The most bytes of a command.
    pub const MAX_COMMAND_BYTES: usize = 512;

    /// The check as a user types it. A command's line may hold a password, so this text is only for
    /// those who may enter the server.
    pub fn with_line(&self) -> String {
        if let Self::Command(line) = self { format!("command:{line}") } else { self.to_string() }
    }

    /// Whether the check has a port that exists, or a command of one line within the limit.
    pub fn is_valid(&self) -> bool {
        match self {
            Self::Auto | Self::Off => true,
            Self::Sip(port) => *port != 0,
            Self::Command(line) => {
                (1..=Self::MAX_COMMAND_BYTES).contains(&line.len()) && !line.contains(char::is_control)
            }
        }
    }
}

/// It leaves a command's line out: see [`ServiceCheck::with_line`].
impl Display for ServiceCheck {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Auto => out.write_str("auto"),
            Self::Off => out.write_str("off"),
            Self::Sip(port) => write!(out, "sip:{port}"),
            Self::Command(_) => out.write_str("command:(hidden)"),
        }
    }
}

/// The error for text that is no check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("use auto, off, sip, sip:5080, or one line of up to 512 bytes such as 'command:pidof asterisk'")]
pub struct ParseCheckError;

impl FromStr for ServiceCheck {
    type Err = ParseCheckError;

    fn from_str(text: &str) -> Result<Self, ParseCheckError> {
        let (word, rest) =
            text.split_once(':').map_or((text, None), |(word, rest)| (word, Some(rest.trim())));
        let check = match (word.trim().to_ascii_lowercase().as_str(), rest) {
            ("auto", None) => Some(Self::Auto),
            ("off", None) => Some(Self::Off),
            ("sip", None) => Some(Self::Sip(DEFAULT_SIP_PORT)),
            ("sip", Some(port)) => port.parse().ok().map(Self::Sip),
            ("command", Some(line)) => Some(Self::Command(line.to_owned())),
            _ => None,
        };
        check.filter(Self::is_valid).ok_or(ParseCheckError)
    }
}

/// A virtual server has answered its host's OPTIONS on a port for the first time. From now on its
/// silence is a fault, on any host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SipAnswered {
    /// The server.
    pub subject: Subject,
    /// The port.
    pub port: u16,
}

impl SipAnswered {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.subject.list_fields(out);
        out.word("port", self.port);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_is_read_as_people_type_it_and_written_in_one_form() {
        let right = [
            ("sip", "sip:5060"),
            (" SIP: 5080 ", "sip:5080"),
            ("off", "off"),
            ("auto", "auto"),
            ("command: test -e a:b", "command:test -e a:b"),
        ];
        for (typed, written) in right {
            assert_eq!(typed.parse::<ServiceCheck>().unwrap().with_line(), written);
        }
        let long = format!("command:{}", "x".repeat(513));
        for wrong in
            ["", "sip:", "sip:0", "sip:65536", "off:1", "command", "command: ", "command:a\nb", &long]
        {
            assert_eq!(wrong.parse::<ServiceCheck>(), Err(ParseCheckError), "{wrong}");
        }
    }
}
