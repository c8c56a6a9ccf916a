//! The codes of an authenticator (RFC 6238: SHA-1, six digits, 30 seconds), and recovery codes.

use data_encoding::BASE32_NOPAD;
use log_format::time::Timestamp;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use projections::access::totp_step;
use ring::hmac;
use subtle::ConstantTimeEq;

use super::digest;
use super::one_time::{generate_password, normalised};
use crate::ports::{NoRandomness, Random};

const RECOVERY_CODES: usize = 10;
const ESCAPED_IN_LABEL: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'@')
    .remove(b'.')
    .remove(b'-')
    .remove(b'_');

/// 160 bits, as RFC 4226 recommends.
pub(crate) type Seed = [u8; 20];

/// A seed as people type it into an authenticator.
pub(crate) fn seed_text(seed: &Seed) -> String {
    BASE32_NOPAD.encode(seed)
}

/// Parses the output of [`seed_text`].
pub(crate) fn read_seed(text: &str) -> Option<Seed> {
    BASE32_NOPAD.decode(text.as_bytes()).ok()?.try_into().ok()
}

/// The text of the QR code. The label has the e-mail address, to tell accounts apart.
pub(crate) fn uri(seed: &Seed, email: &str) -> String {
    format!(
        "otpauth://totp/Palisade:{}?secret={}&issuer=Palisade",
        utf8_percent_encode(email, ESCAPED_IN_LABEL),
        seed_text(seed)
    )
}

/// The time step that a code matches: the current one, or the one before or after.
pub(crate) fn matching_step(seed: &[u8], entered_code: &str, now: Timestamp) -> Option<u64> {
    let entered_code = normalised(entered_code);
    let step = totp_step(now);
    let matches_code = |step: &u64| {
        code(seed, *step).is_some_and(|code| code.as_bytes().ct_eq(entered_code.as_bytes()).into())
    };
    (step.saturating_sub(1)..=step + 1).rfind(matches_code)
}

/// The six-digit code of a time step.
pub(crate) fn code(seed: &[u8], step: u64) -> Option<String> {
    let tag = hmac::sign(
        &hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, seed),
        &step.to_be_bytes(),
    );
    // Dynamic truncation (RFC 4226, 5.3): the last four bits give the offset of a 31-bit number.
    let start = usize::from(tag.as_ref().last()? & 0x0f);
    let number = u32::from_be_bytes(*tag.as_ref().get(start..)?.first_chunk()?) & 0x7fff_ffff;
    Some(format!("{:06}", number % 1_000_000))
}

pub(crate) fn generate_recovery_codes(random: &Random) -> Result<Vec<String>, NoRandomness> {
    (0..RECOVERY_CODES)
        .map(|_| generate_password(random))
        .collect()
}

/// Hashes a recovery code. It has 125 random bits, so it needs no slow hash.
pub(crate) fn recovery_hash(recovery_code: &str) -> [u8; 32] {
    digest(&[b"recovery code", normalised(recovery_code).as_bytes()])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_codes_of_rfc_6238_are_accepted_one_step_early_and_late() {
        for (seconds, code) in [
            (1_111_111_109, "081 804"),
            (1_234_567_890, "005924"),
            (2_000_000_000, "279037"),
        ] {
            let at = |offset| {
                matching_step(
                    b"12345678901234567890",
                    code,
                    Timestamp::from_seconds(seconds - 60 + offset),
                )
            };
            let step = Some(seconds / 30);
            assert_eq!([0, 30, 60, 90, 120].map(at), [None, step, step, step, None]);
        }
    }
}
