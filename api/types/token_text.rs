//! The text of an API token: `plsd_`, the id, `_`, a secret of 256 bits, and a CRC-32 of all that.
//! The last three are in base 62. With the checksum a scanner confirms a find without asking a
//! host.

use log_format::event::ApiTokenId;

pub const PREFIX: &str = "plsd_";
const DIGITS: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
pub const ID: u32 = 8;
pub const SECRET: usize = 43;
const CHECKSUM: u32 = 6;
pub const LENGTH: usize = PREFIX.len() + ID as usize + 1 + SECRET + CHECKSUM as usize;

/// The id of a token with the right form and checksum.
pub fn id_of(token: &str) -> Option<ApiTokenId> {
    let (text, sum) = token.split_at_checked(LENGTH - CHECKSUM as usize)?;
    let (id, _) = text.strip_prefix(PREFIX)?.split_once('_')?;
    if sum != checksum(text) {
        return None;
    }
    ApiTokenId::parse(id)
}

/// The ids of the tokens in any bytes.
pub fn find_tokens(bytes: &[u8]) -> Vec<ApiTokenId> {
    let likely = bytes
        .windows(LENGTH)
        .filter(|text| text.starts_with(PREFIX.as_bytes()));
    likely
        .filter_map(|text| id_of(str::from_utf8(text).ok()?))
        .collect()
}

pub fn checksum(text: &str) -> String {
    base62(crc32fast::hash(text.as_bytes()).into(), CHECKSUM)
}

/// The last digits of a number.
pub fn base62(number: u128, digits: u32) -> String {
    let digit = |place| {
        DIGITS
            .get((number / 62_u128.pow(place) % 62) as usize)
            .copied()
            .map(char::from)
    };
    (0..digits).rev().filter_map(digit).collect()
}
