//! The MAC address of a server.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::Text;

/// A 48-bit hardware address.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Mac(pub [u8; 6]);

/// A text that is no MAC address.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("'{}' is not a MAC address; write it like 02:00:5e:10:00:01", .0.visible())]
pub struct NoMac(Text);

impl Mac {
    /// Why a NIC must not have this address; `None` if it is valid.
    pub const fn validation_error(self) -> Option<&'static str> {
        match self.0 {
            [0, 0, 0, 0, 0, 0] => Some("is all zeros"),
            [0xff, 0xff, 0xff, 0xff, 0xff, 0xff] => Some("is the broadcast address"),
            [first, ..] if first & 1 == 1 => Some("is a multicast address"),
            [0, 0, 0x5e, 0, 1 | 2, _] => Some("belongs to a virtual router (VRRP)"),
            _ => None,
        }
    }
}

/// Parses `aa:bb:cc:dd:ee:ff`, the same with hyphens, `aabb.ccdd.eeff`, or twelve digits.
impl FromStr for Mac {
    type Err = NoMac;

    fn from_str(text: &str) -> Result<Self, NoMac> {
        let has_groups = |separator, length| {
            text.trim()
                .split(separator)
                .all(|group| group.len() == length)
        };
        let is_grouped =
            has_groups(':', 2) || has_groups('-', 2) || has_groups('.', 4) || has_groups('.', 12);
        let digits = text.trim().replace([':', '-', '.'], "");
        let is_hex = digits.len() == 12 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
        match u64::from_str_radix(&digits, 16).map(u64::to_be_bytes) {
            Ok([_, _, bytes @ ..]) if is_grouped && is_hex => Ok(Self(bytes)),
            Ok(_) | Err(_) => Err(NoMac(Text::new(text.as_bytes()))),
        }
    }
}

impl fmt::Display for Mac {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [a, b, c, d, e, f] = self.0;
        write!(out, "{a:02x}:{b:02x}:{c:02x}:{d:02x}:{e:02x}:{f:02x}")
    }
}

impl fmt::Debug for Mac {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_usual_spelling_is_read_and_shown_in_lower_case() {
        for text in [
            "02:AB:5e:10:00:01",
            "02-ab-5E-10-00-01",
            "02ab.5e10.0001",
            " 02AB5E100001 ",
        ] {
            assert_eq!(
                text.parse::<Mac>().unwrap().to_string(),
                "02:ab:5e:10:00:01"
            );
        }
        for text in [
            "",
            "02:ab:5e:10:00",
            "2:ab:5e:10:00:011",
            "02:ab-5e:10:00:01",
            "+2ab5e100001",
            "ää:ab",
        ] {
            assert!(text.parse::<Mac>().is_err(), "{text}");
        }
    }

    #[test]
    fn only_addresses_of_single_nics_have_no_flaw() {
        let flawed = [
            "00:00:00:00:00:00",
            "ff:ff:ff:ff:ff:ff",
            "01:00:5e:00:00:01",
            "33:33:00:00:00:01",
        ];
        for text in flawed.into_iter().chain(["00:00:5e:00:01:07"]) {
            assert!(
                text.parse::<Mac>().unwrap().validation_error().is_some(),
                "{text}"
            );
        }
        assert_eq!(
            "00:16:3e:12:34:56"
                .parse::<Mac>()
                .unwrap()
                .validation_error(),
            None
        );
    }
}
