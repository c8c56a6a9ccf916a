//! The licence file: how it is written, read and verified.
//!
//! ```text
//! -----BEGIN PALISADE LICENSE-----
//! {"customer":"Example","expires_at":"…","host_limit":4,"id":"D14D7D0E","issued_at":"…",…}
//! the Ed25519 signature of that line, in base64url
//! -----END PALISADE LICENSE-----
//! ```
//!
//! Both lines have only visible ASCII characters, so the reader can drop all others: a file
//! survives wrapped lines, other line ends and other encodings.
//!
//! Every host verifies the files in the log while it folds them. So a change of what is accepted
//! here needs a new schema of [`LicenseApplied`](log_format::event::LicenseApplied).

#[cfg(test)]
pub(super) mod tests;

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use log_format::event::{LicenseTerms, Text};
use log_format::time::Timestamp;
use ring::signature::{ED25519, Ed25519KeyPair, UnparsedPublicKey};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::common::{BEGIN, END};

pub use crate::common::{LicenseRefused, fingerprint};

/// The maximum size of a file, which leaves space for a mail around the licence.
pub const MAX_FILE_BYTES: usize = 64 * 1_024;
/// The maximum number of characters between the markers. The longest customer name fits, even with
/// every character escaped.
const MAX_SIGNED: usize = 2_048;
const MAX_CUSTOMER_BYTES: usize = 200;
const KEY_DIGITS: usize = 8;
/// The maximum number of characters of an input that an error quotes.
const MAX_QUOTED: usize = 40;

const PRODUCT: &str = "palisade";

/// The two lines of a licence file. They must not be trusted before [`LicenseFile::verify`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LicenseFile {
    claims: String,
    signature: String,
}

/// The JSON of the first line. An unknown member may be a condition that this version cannot check.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Claims {
    customer: String,
    expires_at: String,
    host_limit: u32,
    id: String,
    pub(crate) issued_at: String,
    #[serde(rename = "kid")]
    _kid: String,
    not_before: Option<String>,
    product: String,
}

impl LicenseFile {
    /// Signs terms. Only a key pair whose public key is `terms.authority` gives a valid file.
    pub fn sign(terms: &LicenseTerms, authority: &Ed25519KeyPair) -> Self {
        let LicenseTerms {
            key,
            authority: public,
            customer,
            host_limit,
            issued_at,
            not_before,
            expires_at,
        } = terms;
        let claims = json!({
            "customer": customer,
            "expires_at": expires_at.to_string(),
            "host_limit": host_limit,
            "id": key,
            "issued_at": issued_at.to_string(),
            "kid": BASE64.encode(public),
            "not_before": not_before.map(|at| at.to_string()),
            "product": PRODUCT,
        });
        Self::of_claims(&claims, authority)
    }

    fn of_claims(claims: &Value, authority: &Ed25519KeyPair) -> Self {
        let mut line = String::new();
        for unit in claims.to_string().encode_utf16() {
            match u8::try_from(unit)
                .ok()
                .filter(|byte| is_license_byte(*byte))
            {
                Some(byte) => line.push(char::from(byte)),
                None => line.push_str(&format!("\\u{unit:04x}")),
            }
        }
        Self {
            signature: BASE64.encode(authority.sign(line.as_bytes())),
            claims: line,
        }
    }

    /// Finds the licence in a file, which may have other text around it.
    pub fn read(bytes: &[u8]) -> Result<Self, LicenseRefused> {
        let not_a_license = |why: String| Err(LicenseRefused::NoFile(why));
        if bytes.len() > MAX_FILE_BYTES {
            return not_a_license(format!("it has more than {MAX_FILE_BYTES} bytes"));
        }
        let text = license_characters(bytes);
        let begin = license_characters(BEGIN.as_bytes());
        let end = license_characters(END.as_bytes());
        let Some((_, rest)) = text.split_once(&begin) else {
            return match text.is_empty() {
                true => not_a_license("it is empty".to_owned()),
                false => not_a_license(format!(
                    "it begins with {}",
                    quoted(String::from_utf8_lossy(bytes).trim())
                )),
            };
        };
        if rest.contains(&begin) {
            return not_a_license("it holds several licences".to_owned());
        }
        let Some((signed, _)) = rest
            .split_once(&end)
            .filter(|(signed, _)| signed.len() <= MAX_SIGNED)
        else {
            return not_a_license("its end is missing".to_owned());
        };
        let (claims, signature) = signed.split_at(signed.rfind('}').map_or(0, |brace| brace + 1));
        Ok(Self {
            claims: claims.to_owned(),
            signature: signature.to_owned(),
        })
    }

    /// The terms, if the authority that they name has signed them. The rules decide whether the
    /// cluster accepts that authority.
    pub fn verify(&self) -> Result<LicenseTerms, LicenseRefused> {
        let authority = self.signer().ok_or(LicenseRefused::BadSignature)?;
        let claims = serde_json::from_str(&self.claims).map_err(|error| quoted(&error.to_string()));
        claims
            .and_then(|claims| terms_from_claims(claims, authority))
            .map_err(LicenseRefused::BadTerms)
    }

    /// The public key that the claims name, if the signature is valid for that key.
    fn signer(&self) -> Option<[u8; 32]> {
        let claims: Value = serde_json::from_str(&self.claims).ok()?;
        let authority: [u8; 32] = BASE64
            .decode(claims.get("kid")?.as_str()?)
            .ok()?
            .try_into()
            .ok()?;
        let signature = BASE64.decode(&self.signature).ok()?;
        UnparsedPublicKey::new(&ED25519, authority)
            .verify(self.claims.as_bytes(), &signature)
            .ok()?;
        Some(authority)
    }
}

impl fmt::Display for LicenseFile {
    /// The file as it is issued and as the log keeps it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{BEGIN}\n{}\n{}\n{END}", self.claims, self.signature)
    }
}

/// Parses a licence key as a user types it.
pub fn read_key(text: &str) -> Result<String, String> {
    let key = text.trim();
    if key.len() == KEY_DIGITS && key.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Ok(key.to_ascii_uppercase());
    }
    Err(format!(
        "{} is not a licence key; use {KEY_DIGITS} hexadecimal digits, such as D14D7D0E",
        quoted(text)
    ))
}

/// Reads the name of a customer.
pub fn read_customer(text: &str) -> Result<String, String> {
    let name = text.trim();
    if (1..=MAX_CUSTOMER_BYTES).contains(&name.len())
        && Text::new(name.as_bytes()).visible() == name
    {
        return Ok(name.to_owned());
    }
    Err(format!(
        "{} is not a customer's name; use 1 to {MAX_CUSTOMER_BYTES} bytes of visible text, such as 'Example Telecom'",
        quoted(text)
    ))
}

fn terms_from_claims(claims: Claims, authority: [u8; 32]) -> Result<LicenseTerms, String> {
    let Claims {
        customer,
        expires_at,
        host_limit,
        id,
        issued_at,
        _kid,
        not_before,
        product,
    } = claims;
    if product != PRODUCT {
        return Err(format!("it is for the product {}", quoted(&product)));
    }
    if host_limit == 0 {
        return Err("it allows no host".to_owned());
    }
    let time = |text: String| {
        let invalid_time = || {
            format!(
                "{} is not a time such as 2030-12-31T23:59:59Z",
                quoted(&text)
            )
        };
        Timestamp::parse(&text).ok_or_else(invalid_time)
    };
    Ok(LicenseTerms {
        key: read_key(&id)?,
        authority,
        customer: read_customer(&customer)?,
        host_limit,
        issued_at: time(issued_at)?,
        not_before: not_before.map(time).transpose()?,
        expires_at: time(expires_at)?,
    })
}

/// Whether a byte belongs to the licence. `>` does not, since mail programs put it before quoted
/// lines.
fn is_license_byte(byte: u8) -> bool {
    byte.is_ascii_graphic() && byte != b'>'
}

fn license_characters(bytes: &[u8]) -> String {
    bytes
        .iter()
        .copied()
        .filter(|byte| is_license_byte(*byte))
        .map(char::from)
        .collect()
}

fn quoted(text: &str) -> String {
    let start: String = text.chars().take(MAX_QUOTED).collect();
    let more = if start.len() < text.len() { "…" } else { "" };
    format!("'{}{more}'", Text::new(start.as_bytes()).visible())
}
