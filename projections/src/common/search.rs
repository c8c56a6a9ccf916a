//! Search texts and pages of results.

use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr};

use ipnet::IpNet;
use log_format::event::Text;

use super::address::{canonical, canonical_network};

/// The maximum number of characters of a search text; no stored address or User-Agent is longer.
const MAX_NEEDLE: usize = Text::MAX_LENGTH;

/// A search text: a case-insensitive part of an address or of a User-Agent, or a network such as
/// `192.0.2.0/24`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TextFilter {
    needle: String,
    address: Option<IpAddr>,
    network: Option<IpNet>,
    partial_ipv4: Option<PartialIpv4>,
}

/// Part of an IPv4 address, prepared so that many addresses can be compared without formatting
/// them. It holds the possible numbers of each octet; the first and the last may be typed
/// incompletely.
#[derive(Debug, Clone, PartialEq, Eq)]
struct PartialIpv4(Vec<[bool; 256]>);

impl TextFilter {
    /// Parses a search text; `None` if it is blank.
    pub fn new(text: &str) -> Option<Self> {
        let text: String = text.trim().chars().take(MAX_NEEDLE).collect();
        if text.is_empty() {
            return None;
        }
        Some(Self {
            partial_ipv4: PartialIpv4::new(&text),
            needle: text.to_lowercase(),
            address: text.parse().ok().map(canonical),
            network: text.parse().ok().map(canonical_network),
        })
    }

    /// Matches exactly this address.
    pub(crate) fn address(address: IpAddr) -> Self {
        let address = canonical(address);
        let needle = address.to_string();
        let network = Some(address.into());
        Self {
            needle,
            address: Some(address),
            network,
            partial_ipv4: None,
        }
    }

    /// Whether an address matches, as text or as a member of the network.
    pub fn matches_address(&self, address: IpAddr) -> bool {
        if let Some(network) = self.network {
            return network.contains(&address);
        }
        if let IpAddr::V4(address) = address {
            return self.address == Some(address.into())
                || self
                    .partial_ipv4
                    .as_ref()
                    .is_some_and(|part| part.is_in(address));
        }
        if !self.can_be_in_an_address() {
            return false;
        }
        let mut text = String::with_capacity(40);
        self.address == Some(address)
            || (write!(text, "{address}").is_ok() && text.contains(&self.needle))
    }

    /// The search text in lower case.
    pub(crate) fn needle(&self) -> &str {
        &self.needle
    }

    /// The network in the search text, if it is one.
    pub(crate) fn network(&self) -> Option<IpNet> {
        self.network
    }

    /// The searchable form of a text: as displayed, in lower case.
    pub(crate) fn searchable_form(text: &[u8]) -> String {
        match std::str::from_utf8(text) {
            Ok(plain) if is_printable(text) => plain.to_ascii_lowercase(),
            Ok(_) | Err(_) => Text::new(text).visible().to_lowercase(),
        }
    }

    /// Bytes that [`TextFilter::searchable_form`] adds to a text; none if it is displayed
    /// unchanged.
    pub(crate) fn extra_display_bytes(text: &[u8]) -> usize {
        if is_printable(text) {
            0
        } else {
            Self::searchable_form(text).len()
        }
    }

    /// Whether the text can be part of an address. Most cannot, which avoids formatting every
    /// address of a long log.
    pub(crate) fn can_be_in_an_address(&self) -> bool {
        self.needle
            .bytes()
            .all(|byte| byte.is_ascii_hexdigit() || matches!(byte, b'.' | b':'))
    }

    /// Whether a network overlaps, or its text matches.
    pub fn matches_network(&self, network: &IpNet) -> bool {
        match self.network {
            Some(wanted) => wanted.contains(network) || network.contains(&wanted),
            None => {
                self.address
                    .is_some_and(|address| network.contains(&address))
                    || network.to_string().contains(&self.needle)
            }
        }
    }

    /// Whether a host's name contains the search text.
    pub(crate) fn matches_name(&self, name: &str) -> bool {
        name.to_lowercase().contains(&self.needle)
    }

    /// Whether the displayed text contains the search text.
    pub fn matches_text(&self, text: &Text) -> bool {
        let bytes = text.as_bytes();
        if is_printable(bytes) {
            let needle = self.needle.as_bytes();
            return bytes
                .windows(needle.len())
                .any(|part| part.eq_ignore_ascii_case(needle));
        }
        text.visible().to_lowercase().contains(&self.needle)
    }
}

/// Whether a text is displayed as it is. Nearly all are, so the loop has no early exit and looks at
/// many bytes at once.
#[inline]
pub(crate) fn is_printable(text: &[u8]) -> bool {
    text.iter().fold(true, |all_printable, byte| {
        all_printable & matches!(byte, 0x20..=0x7e)
    })
}

impl PartialIpv4 {
    fn new(text: &str) -> Option<Self> {
        let parts: Vec<&str> = text.split('.').collect();
        let is_digits = |part: &&str| part.bytes().all(|byte| byte.is_ascii_digit());
        if parts.len() > 4 || !parts.iter().all(is_digits) {
            return None;
        }
        let last = parts.len() - 1;
        let numbers = parts.iter().enumerate().map(|(index, part)| {
            std::array::from_fn(|number| {
                let number = number.to_string();
                match (index == 0, index == last) {
                    (true, true) => number.contains(part),
                    (true, false) => number.ends_with(part),
                    (false, true) => number.starts_with(part),
                    (false, false) => number == *part,
                }
            })
        });
        Some(Self(numbers.collect()))
    }

    fn is_in(&self, address: Ipv4Addr) -> bool {
        let octet_matches = |(numbers, number): (&[bool; 256], &u8)| {
            numbers.get(usize::from(*number)) == Some(&true)
        };
        address
            .octets()
            .windows(self.0.len())
            .any(|numbers| self.0.iter().zip(numbers).all(octet_matches))
    }
}

/// A page of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Page {
    /// The number of items before the page.
    pub skip: usize,
    /// The maximum number of items on the page.
    pub take: usize,
}

impl Page {
    pub const ALL: Self = Self {
        skip: 0,
        take: usize::MAX,
    };
}

/// A page of results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found<T> {
    pub items: Vec<T>,
    /// The number of all results.
    pub total: usize,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_found_in_any_case_and_as_it_is_shown() {
        let agent = Text::new("Friendly-Scanner \u{202e}x".as_bytes());
        for (search_text, expected) in [
            ("SCANNER", true),
            (" friendly ", true),
            ("\\u202e", true),
            ("sipsak", false),
        ] {
            assert_eq!(
                TextFilter::new(search_text).unwrap().matches_text(&agent),
                expected,
                "{search_text}"
            );
        }
        assert_eq!(TextFilter::new("  "), None);
        assert!(
            !TextFilter::new("longer than that")
                .unwrap()
                .matches_text(&Text::new(b"short"))
        );
    }

    #[test]
    fn addresses_are_found_by_part_spelling_and_network() {
        for (search_text, address, expected) in [
            ("192.0.2", "192.0.2.9", true),
            ("0.2.9", "192.0.2.9", true),
            ("2.0.2.", "192.0.2.9", true),
            (".0.2", "192.0.22.9", true),
            (".19", "192.0.2.9", false),
            ("1.0.2", "192.0.2.9", false),
            ("192.0.2.9", "192.0.2.91", true),
            ("92", "192.0.2.9", true),
            ("192..2", "192.0.2.9", false),
            ("192.0.2.0/24", "192.0.2.9", true),
            ("192.0.3.0/24", "192.0.2.9", false),
            ("2001:0db8:0::1", "2001:db8::1", true),
            ("2001:DB8:", "2001:db8::1", true),
            ("::ffff:192.0.2.9", "192.0.2.9", true),
            ("sipsak", "192.0.2.9", false),
        ] {
            let filter = TextFilter::new(search_text).unwrap();
            assert_eq!(
                filter.matches_address(address.parse().unwrap()),
                expected,
                "{search_text} {address}"
            );
        }
        let network = "10.0.0.0/8".parse().unwrap();
        assert!(
            TextFilter::new("10.1.2.3")
                .unwrap()
                .matches_network(&network)
        );
        assert!(
            TextFilter::new("10.1.0.0/16")
                .unwrap()
                .matches_network(&network)
        );
        assert!(TextFilter::new("10.0").unwrap().matches_network(&network));
    }
}
