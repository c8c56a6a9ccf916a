//! Countries, as GeoIP databases name them.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A country by its two letters (ISO 3166-1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "[u8; 2]", into = "[u8; 2]")]
pub struct Country([u8; 2]);

/// Bytes that are not two capital letters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a country code has two capital letters")]
pub struct NoCountry;

impl Country {
    /// Reads two capital letters; `None` for anything else.
    pub fn read(code: &str) -> Option<Self> {
        let letters: [u8; 2] = code.as_bytes().try_into().ok()?;
        Self::try_from(letters).ok()
    }
}

impl TryFrom<[u8; 2]> for Country {
    type Error = NoCountry;

    fn try_from(letters: [u8; 2]) -> Result<Self, NoCountry> {
        if letters.iter().all(u8::is_ascii_uppercase) {
            Ok(Self(letters))
        } else {
            Err(NoCountry)
        }
    }
}

impl From<Country> for [u8; 2] {
    fn from(Country(letters): Country) -> Self {
        letters
    }
}

impl fmt::Display for Country {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [first, second] = self.0.map(char::from);
        write!(f, "{first}{second}")
    }
}

impl fmt::Debug for Country {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
