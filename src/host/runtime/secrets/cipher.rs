//! ChaCha20-Poly1305, for secrets and for their keys.

use actuators::system::random;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

pub(super) const KEY_BYTES: usize = 32;

/// An encryption key. It has no `Debug`, so no trace can show it.
#[derive(Clone, Copy)]
pub(super) struct Key(pub(super) [u8; KEY_BYTES]);

impl Key {
    /// Returns a random nonce, the ciphertext and the tag. Only the same `context` decrypts them.
    pub(super) fn encrypt(&self, mut text: Vec<u8>, context: &[u8]) -> anyhow::Result<Vec<u8>> {
        let nonce = random()?;
        let sealed = self.cipher().and_then(|cipher| {
            cipher
                .seal_in_place_append_tag(
                    Nonce::assume_unique_for_key(nonce),
                    Aad::from(context),
                    &mut text,
                )
                .ok()
        });
        anyhow::ensure!(sealed.is_some(), "the secret is too long");
        Ok([nonce.as_slice(), &text].concat())
    }

    /// Decrypts the bytes; `None` if the key or the context differs, or the bytes were changed.
    pub(super) fn decrypt(&self, bytes: &[u8], context: &[u8]) -> Option<Vec<u8>> {
        let (nonce, text) = bytes.split_first_chunk::<NONCE_LEN>()?;
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let mut text = text.to_vec();
        Some(
            self.cipher()?
                .open_in_place(nonce, Aad::from(context), &mut text)
                .ok()?
                .to_vec(),
        )
    }

    fn cipher(&self) -> Option<LessSafeKey> {
        UnboundKey::new(&CHACHA20_POLY1305, &self.0)
            .ok()
            .map(LessSafeKey::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_key_context_and_bytes_decrypt() {
        let key = Key([1; KEY_BYTES]);
        let sealed = key.encrypt(b"seed".to_vec(), b"of ada").unwrap();
        assert_eq!(key.decrypt(&sealed, b"of ada").unwrap(), b"seed");
        assert_eq!(key.decrypt(&sealed, b"of bob"), None);
        assert_eq!(Key([2; KEY_BYTES]).decrypt(&sealed, b"of ada"), None);
        for at in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[at] ^= 1;
            assert_eq!(key.decrypt(&changed, b"of ada"), None);
            assert_eq!(key.decrypt(&sealed[..at], b"of ada"), None);
        }
    }
}
