//! Ed25519 signatures (RFC 8032) with which a host vouches for a seal. They use ring, as TLS does.

use log_format::merkle::Hash;
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};

/// Whether `signature` is this key's signature of the seal's hash.
pub fn is_signed(key: &[u8; 32], seal: &Hash, signature: &[u8]) -> bool {
    UnparsedPublicKey::new(&ED25519, key)
        .verify(seal, signature)
        .is_ok()
}

/// The key with which this host signs seals.
pub struct WitnessKey(Ed25519KeyPair);

impl WitnessKey {
    /// Derives the key from 32 secret bytes.
    pub fn from_seed(seed: &[u8; 32]) -> Option<Self> {
        Ed25519KeyPair::from_seed_unchecked(seed).ok().map(Self)
    }

    /// The public key, with which other hosts check signatures.
    pub fn public(&self) -> [u8; 32] {
        let mut key = [0; 32];
        for (to, from) in key.iter_mut().zip(self.0.public_key().as_ref()) {
            *to = *from;
        }
        key
    }

    /// Signs the hash of a seal.
    pub fn sign(&self, seal: &Hash) -> Vec<u8> {
        self.0.sign(seal).as_ref().to_vec()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_holds_for_its_key_and_its_seal_only() {
        let key = WitnessKey::from_seed(&[7; 32]).unwrap();
        let signature = key.sign(&[1; 32]);
        assert!(is_signed(&key.public(), &[1; 32], &signature));
        assert!(!is_signed(&key.public(), &[2; 32], &signature));
        let other = WitnessKey::from_seed(&[8; 32]).unwrap();
        assert!(!is_signed(&other.public(), &[1; 32], &signature));
    }
}
