//! The text of an API token: `plsd_`, the id, `_`, a secret of 256 bits, and a CRC-32 of all that.
//! The last three are in base 62. With the checksum a scanner confirms a find without asking a
//! host.

use log_format::event::ApiTokenId;
use log_format::ids::CommandId;
use sha2::{Digest, Sha256};

use super::secret::draw;
use crate::ports::{NoRandomness, Random};

const PREFIX: &str = "plsd_";
const DIGITS: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const ID: u32 = 8;
const SECRET: usize = 43;
const CHECKSUM: u32 = 6;
const LENGTH: usize = PREFIX.len() + ID as usize + 1 + SECRET + CHECKSUM as usize;

/// Draws a token. Its id follows from the command, so that a repeated request finds the first one.
pub(crate) fn draw_token(command: CommandId, random: &Random) -> Result<(ApiTokenId, String), NoRandomness> {
    let id = base62(u128::from_be_bytes(command.get()), ID);
    // A digit from 128 bits has no bias that matters.
    let secret = (0..SECRET).map(|_| Ok(base62(u128::from_be_bytes(draw(random)?), 1)));
    let text = format!("{PREFIX}{id}_{}", secret.collect::<Result<String, NoRandomness>>()?);
    Ok((ApiTokenId::parse(&id).ok_or(NoRandomness)?, format!("{text}{}", checksum(&text))))
}

/// The id of a token with the right form and checksum.
pub(crate) fn id_of(token: &str) -> Option<ApiTokenId> {
    let (text, sum) = token.split_at_checked(LENGTH - CHECKSUM as usize)?;
    let (id, _) = text.strip_prefix(PREFIX)?.split_once('_')?;
    ApiTokenId::parse(id).filter(|_| sum == checksum(text))
}

/// What the log has of a token.
pub(crate) fn hash(token: &str) -> [u8; 32] {
    Sha256::digest(token).into()
}

/// The ids of the tokens in any bytes.
pub fn find_tokens(bytes: &[u8]) -> Vec<ApiTokenId> {
    let likely = bytes.windows(LENGTH).filter(|text| text.starts_with(PREFIX.as_bytes()));
    likely.filter_map(|text| id_of(str::from_utf8(text).ok()?)).collect()
}

/// A text up to a token that was put into it by mistake.
pub(crate) fn before_token(text: &str) -> &str {
    text.split(PREFIX.trim_end_matches('_')).next().unwrap_or_default()
}

fn checksum(text: &str) -> String {
    base62(crc32fast::hash(text.as_bytes()).into(), CHECKSUM)
}

/// The last digits of a number.
fn base62(number: u128, digits: u32) -> String {
    let digit = |place| DIGITS.get((number / 62_u128.pow(place) % 62) as usize).copied().map(char::from);
    (0..digits).rev().filter_map(digit).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_found_in_a_file_and_no_typing_error_is() {
        let (id, token) = draw_token(CommandId::new([3; 16]), &crate::tests::random()).unwrap();
        assert_eq!(token.split('_').map(str::len).collect::<Vec<_>>(), [4, 8, 49]);
        assert_eq!(find_tokens(format!("TOKEN='{token}'\nplsd_ž").as_bytes()), [id]);
        for (place, bit) in (0..LENGTH).flat_map(|place| (0..8).map(move |bit| (place, bit))) {
            let mut bytes = token.clone().into_bytes();
            bytes[place] ^= 1 << bit;
            assert_eq!(find_tokens(&bytes), []);
        }
    }
}
