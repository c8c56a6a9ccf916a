//! Health checks of servers, and the count of phones that return after an interruption.

use std::fmt::{self, Display, Formatter};
use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::{Fields, ListFields, Subject};
use crate::ids::TaskId;

/// The port of a check that specifies none.
pub const DEFAULT_SIP_PORT: u16 = 5060;

/// How a server's service is checked.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename = "ServiceCheck")]
pub enum HealthCheckSetting {
    /// Check with OPTIONS, once the server has been seen to use SIP.
    #[default]
    Auto,
    /// Do not check.
    Off,
    /// Check with OPTIONS to this port.
    Sip(u16),
    /// Check with this shell command inside a container. Exit code 0 means success.
    Command(String),
}

impl HealthCheckSetting {
    /// The most bytes of a command.
    pub const MAX_COMMAND_BYTES: usize = 512;

    /// The check as a user types it. A command line may hold a password, so this text is only for
    /// users who may enter the server.
    pub fn to_unmasked_string(&self) -> String {
        if let Self::Command(line) = self {
            format!("command:{line}")
        } else {
            self.to_string()
        }
    }

    /// Whether the check has a valid port, or a one-line command within the size limit.
    pub fn is_valid(&self) -> bool {
        match self {
            Self::Auto | Self::Off => true,
            Self::Sip(port) => *port != 0,
            Self::Command(line) => {
                (1..=Self::MAX_COMMAND_BYTES).contains(&line.len())
                    && !line.contains(char::is_control)
            }
        }
    }
}

/// Leaves a command's line out: see [`HealthCheckSetting::to_unmasked_string`].
impl Display for HealthCheckSetting {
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
#[error(
    "use auto, off, sip, sip:5080, or one line of up to 512 bytes such as 'command:pidof asterisk'"
)]
pub struct ParseHealthCheckError;

impl FromStr for HealthCheckSetting {
    type Err = ParseHealthCheckError;

    fn from_str(text: &str) -> Result<Self, ParseHealthCheckError> {
        let (word, rest) = text
            .split_once(':')
            .map_or((text, None), |(word, rest)| (word, Some(rest.trim())));
        let check = match (word.trim().to_ascii_lowercase().as_str(), rest) {
            ("auto", None) => Some(Self::Auto),
            ("off", None) => Some(Self::Off),
            ("sip", None) => Some(Self::Sip(DEFAULT_SIP_PORT)),
            ("sip", Some(port)) => port.parse().ok().map(Self::Sip),
            ("command", Some(line)) => Some(Self::Command(line.to_owned())),
            _ => None,
        };
        check.filter(Self::is_valid).ok_or(ParseHealthCheckError)
    }
}

/// A server has answered its host's OPTIONS on a port for the first time. From now on its silence
/// is a fault, on any host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SipAnswered {
    pub subject: Subject,
    pub port: u16,
}

/// How many of the phones that a server had before its last start have reached it since.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PhonesBack {
    /// The phones that the server had before its start.
    pub phones: u32,
    /// The phones that have registered again, or have answered the server.
    pub back: u32,
    /// The phones on UDP that have had no reason to send yet. They ring if the server has kept
    /// their registrations.
    pub unheard: u32,
    /// The offices with the most missing phones, at most [`PhonesBack::MAX_OFFICES`].
    pub offices: Vec<MissingOffice>,
}

/// An address whose phones are not all back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingOffice {
    pub address: IpAddr,
    /// The number of missing phones at this address.
    pub phones: u32,
}

impl PhonesBack {
    /// The most offices that are named.
    pub const MAX_OFFICES: usize = 8;
    /// How long after a start phones are awaited: the longest registration interval of a template,
    /// and one retry.
    pub const MAX_WAIT: Duration = Duration::from_secs(145);

    /// Such as `412 of 420 phones are back`.
    pub fn headline(&self) -> String {
        format!(
            "{} of {} {} back",
            self.back,
            self.phones,
            if self.phones == 1 {
                "phone is"
            } else {
                "phones are"
            }
        )
    }

    /// The phones that should be back, and are not.
    pub const fn missing(&self) -> u32 {
        self.phones
            .saturating_sub(self.back)
            .saturating_sub(self.unheard)
    }
}

impl Display for PhonesBack {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        let Self {
            unheard, offices, ..
        } = self;
        out.write_str(&self.headline())?;
        let mut missing_elsewhere = self.missing();
        for (index, MissingOffice { address, phones }) in offices.iter().enumerate() {
            write!(
                out,
                "{} {phones} at {address}",
                if index == 0 { "; missing:" } else { "," }
            )?;
            missing_elsewhere = missing_elsewhere.saturating_sub(*phones);
        }
        if missing_elsewhere > 0 {
            write!(out, ", {missing_elsewhere} elsewhere")?;
        }
        if *unheard > 0 {
            write!(out, "; {unheard} on UDP not heard yet")?;
        }
        Ok(())
    }
}

/// The phones of a server that a task has interrupted are back, or the wait for them is over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct PhonesCounted {
    pub subject: Subject,
    #[serde(rename = "job")]
    #[field(name = "job")]
    pub task: TaskId,
    #[field(with = list_count)]
    pub count: PhonesBack,
}

fn list_count(count: &PhonesBack, out: &mut Fields) {
    out.word("phones", count.phones);
    out.word("back", count.back);
    out.word("unheard", count.unheard);
    out.list("offices", count.offices.iter().map(|office| office.address));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_of_phones_names_the_offices_that_are_missing() {
        let office = |last, phones| MissingOffice {
            address: [203, 0, 113, last].into(),
            phones,
        };
        let count = PhonesBack {
            phones: 420,
            back: 409,
            unheard: 3,
            offices: vec![office(7, 5), office(9, 2)],
        };
        assert_eq!(
            count.to_string(),
            "409 of 420 phones are back; missing: 5 at 203.0.113.7, 2 at 203.0.113.9, 1 elsewhere; \
             3 on UDP not heard yet"
        );
        assert_eq!(
            PhonesBack {
                phones: 1,
                back: 1,
                ..PhonesBack::default()
            }
            .to_string(),
            "1 of 1 phone is back"
        );
    }

    #[test]
    fn a_check_is_read_as_people_type_it_and_written_in_one_form() {
        let valid_cases = [
            ("sip", "sip:5060"),
            (" SIP: 5080 ", "sip:5080"),
            ("off", "off"),
            ("auto", "auto"),
            ("command: test -e a:b", "command:test -e a:b"),
        ];
        for (input, expected) in valid_cases {
            assert_eq!(
                input
                    .parse::<HealthCheckSetting>()
                    .unwrap()
                    .to_unmasked_string(),
                expected
            );
        }
        let long = format!("command:{}", "x".repeat(513));
        for invalid in [
            "",
            "sip:",
            "sip:0",
            "sip:65536",
            "off:1",
            "command",
            "command: ",
            "command:a\nb",
            &long,
        ] {
            assert_eq!(
                invalid.parse::<HealthCheckSetting>(),
                Err(ParseHealthCheckError),
                "{invalid}"
            );
        }
    }
}
