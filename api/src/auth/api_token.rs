//! Generates API tokens, and hashes them for the log.

pub(crate) use api_types::token_text::id_of;
use api_types::token_text::{ID, PREFIX, SECRET, base62, checksum};
use log_format::event::ApiTokenId;
use log_format::ids::CommandId;
use sha2::{Digest, Sha256};

use super::secret::generate;
use crate::ports::{NoRandomness, Random};

/// Generates a token. Its id is derived from the command, so that a repeated request finds the
/// first token.
pub(crate) fn generate_token(
    command: CommandId,
    random: &Random,
) -> Result<(ApiTokenId, String), NoRandomness> {
    let id = base62(u128::from_be_bytes(command.get()), ID);
    // Each digit is reduced from 128 random bits, so its modulo bias is negligible.
    let secret = (0..SECRET).map(|_| Ok(base62(u128::from_be_bytes(generate(random)?), 1)));
    let text = format!(
        "{PREFIX}{id}_{}",
        secret.collect::<Result<String, NoRandomness>>()?
    );
    Ok((
        ApiTokenId::parse(&id).ok_or(NoRandomness)?,
        format!("{text}{}", checksum(&text)),
    ))
}

/// The hash that the log stores in place of the token.
pub(crate) fn hash(token: &str) -> [u8; 32] {
    Sha256::digest(token).into()
}

/// Cuts a text off before a token that was put into it by mistake.
pub(crate) fn before_token(text: &str) -> &str {
    text.split(PREFIX.trim_end_matches('_'))
        .next()
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use api_types::token_text::{LENGTH, find_tokens};

    use super::*;

    #[test]
    fn a_token_is_found_in_a_file_and_no_typing_error_is() {
        let (id, token) = generate_token(CommandId::new([3; 16]), &crate::tests::random()).unwrap();
        assert_eq!(
            token.split('_').map(str::len).collect::<Vec<_>>(),
            [4, 8, 49]
        );
        assert_eq!(
            find_tokens(format!("TOKEN='{token}'\nplsd_ž").as_bytes()),
            [id]
        );
        for (position, bit) in
            (0..LENGTH).flat_map(|position| (0..8).map(move |bit| (position, bit)))
        {
            let mut bytes = token.clone().into_bytes();
            bytes[position] ^= 1 << bit;
            assert_eq!(find_tokens(&bytes), []);
        }
    }
}
