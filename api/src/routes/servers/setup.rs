//! The secrets of a new guest: root's password, SSH keys, variables and SIP accounts. They are
//! checked here, since the leader and the log see them only encrypted.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use engine_protocol::{GuestSetup, Password, SipAccount, TELEPHONE_TEMPLATES};
use log_format::event::{EngineKind, Sealed, Source};
use projections::common::{RefusalText, quoted};
use projections::servers::SealedSetup;

use crate::auth;
use crate::error::{ApiError, Code};
use crate::ports::{GUEST_SETUP, ROOT_PASSWORD};
use crate::routes::call::Call;

/// The minimum and maximum length of a root password in bytes. `crypt` accepts no longer one.
const ROOT_PASSWORD_LENGTH_RANGE: (usize, usize) = (8, 256);
/// The maximum size of keys, variables and accounts together. They must fit in one log event.
const MAX_SETUP_BYTES: usize = 32 << 10;
/// The characters of a SIP password. None is easily mistaken for another on a phone's screen.
const PASSWORD_CHARACTERS: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";

pub(super) fn check_root_password(password: &str) -> Result<(), ApiError> {
    let (min_bytes, max_bytes) = ROOT_PASSWORD_LENGTH_RANGE;
    if !(min_bytes..=max_bytes).contains(&password.len()) || password.contains(char::is_control) {
        return Err(ApiError::invalid_field(
            "root_password",
            format!("use one line of {min_bytes} to {max_bytes} bytes"),
        ));
    }
    Ok(())
}

pub(super) async fn seal_root_password(
    call: &mut Call,
    password: Option<String>,
) -> Result<Option<Sealed>, ApiError> {
    let Some(password) = password else {
        return Ok(None);
    };
    check_root_password(&password)?;
    call.mark_body_secret()?;
    let secrets = call.app.ports.secrets.clone();
    Ok(Some(
        secrets
            .seal(password.into_bytes(), ROOT_PASSWORD.to_owned())
            .await?,
    ))
}

/// Validates and encrypts a new guest's SSH keys, variables and SIP accounts; `None`: it has none.
pub(in crate::routes) async fn seal_setup(
    call: &mut Call,
    setup: &GuestSetup,
) -> Result<Option<SealedSetup>, ApiError> {
    if *setup == GuestSetup::default() {
        return Ok(None);
    }
    setup
        .ssh_keys
        .iter()
        .try_for_each(|line| check_ssh_key(line))?;
    check_variables(&setup.environment)?;
    let json = serde_json::to_vec(setup)
        .map_err(|_| ApiError::new(Code::Internal, "the keys could not be written"))?;
    if json.len() > MAX_SETUP_BYTES {
        let (field, advice) = match setup.user_data.is_empty() {
            true => (
                "env",
                RefusalText::advised(
                    "keys and variables may have 32 KiB together",
                    "copy the rest in with `palisade server cp`",
                ),
            ),
            false => (
                "user_data",
                "keys and user data may have 32 KiB together; fetch the rest with #include".into(),
            ),
        };
        return Err(ApiError::invalid_field(field, advice));
    }
    call.mark_body_secret()?;
    let secrets = call.app.ports.secrets.clone();
    let sealed = secrets.seal(json, GUEST_SETUP.to_owned()).await?;
    Ok(Some(SealedSetup {
        sealed,
        has_ssh_key: !setup.ssh_keys.is_empty(),
    }))
}

/// Refuses settings that this kind of server would ignore.
pub(super) fn check_for_engine(
    setup: &GuestSetup,
    engine: Option<EngineKind>,
) -> Result<(), ApiError> {
    let is_machine = engine == Some(EngineKind::Qemu);
    let (field, advice) = if is_machine && !setup.environment.is_empty() {
        (
            "env",
            "a virtual machine takes no variables; write them in its user data",
        )
    } else if setup.user_data.is_empty() || (is_machine && setup.user_data.len() > MAX_SETUP_BYTES)
    {
        // Too long a text is refused when it is sealed.
        return Ok(());
    } else if is_machine {
        return super::user_data::validation_error(&setup.user_data).map_or(Ok(()), |flaw| {
            Err(ApiError::invalid_field("user_data", flaw))
        });
    } else {
        (
            "user_data",
            "is for virtual machines; a container takes variables",
        )
    };
    Err(ApiError::invalid_field(field, advice))
}

/// The SIP accounts for a server from this template, each with a new password of 80 random bits.
pub(in crate::routes) fn new_accounts(
    call: &Call,
    source: &Source,
) -> Result<Vec<SipAccount>, ApiError> {
    let account = |number: &str| {
        let random: [u8; 16] = auth::generate(&call.app.ports.random)?;
        let character = |byte: &u8| {
            PASSWORD_CHARACTERS
                .get(usize::from(byte % 32))
                .copied()
                .map(char::from)
        };
        let groups: Vec<String> = random
            .chunks(4)
            .map(|group| group.iter().filter_map(character).collect())
            .collect();
        Ok(SipAccount {
            number: number.to_owned(),
            password: Password(groups.join("-")),
        })
    };
    let is_telephone_system =
        matches!(source, Source::Template(name) if TELEPHONE_TEMPLATES.contains(&name.as_str()));
    if !is_telephone_system {
        return Ok(Vec::new());
    }
    SipAccount::NUMBERS.into_iter().map(account).collect()
}

/// Seals a random root password, for a server whose image has a publicly known one.
pub(in crate::routes) async fn seal_random_password(
    call: &mut Call,
) -> Result<Option<Sealed>, ApiError> {
    let random: [u8; 24] = auth::generate(&call.app.ports.random)?;
    seal_root_password(call, Some(STANDARD.encode(random))).await
}

/// Refuses a variable that is not one line of `NAME=value`. The error quotes only the name, since
/// the value may be a secret.
pub(super) fn check_variables(variables: &[String]) -> Result<(), ApiError> {
    for variable in variables {
        let (name, value) = variable
            .split_once('=')
            .map_or((variable.as_str(), None), |(name, value)| {
                (name, Some(value))
            });
        let is_name = !name.is_empty()
            && !name.contains(|letter: char| letter.is_whitespace() || letter.is_control());
        if !is_name || value.is_none_or(|value| value.contains(['\n', '\r', '\0'])) {
            let advice = format!(
                "{} is not one line of NAME=value, such as LANG=C.UTF-8",
                quoted(name)
            );
            return Err(ApiError::invalid_field("env", advice));
        }
    }
    Ok(())
}

/// Refuses a text that is not one line of `authorized_keys`: options if any, the key's type, the
/// key in base64, and a comment if any.
fn check_ssh_key(line: &str) -> Result<(), ApiError> {
    let fields: Vec<&str> = line.split_ascii_whitespace().collect();
    let is_key = |pair: &[&str]| {
        let [kind, key] = pair else { return false };
        // The decoded key must begin with the length of its type's name, in four bytes, and that
        // name.
        let start = [
            &u32::try_from(kind.len()).unwrap_or_default().to_be_bytes(),
            kind.as_bytes(),
        ]
        .concat();
        STANDARD.decode(key).is_ok_and(|key| {
            key.starts_with(&start) && start.len() + 32 < key.len() && is_complete_key(kind, &key)
        })
    };
    let advice = if line.contains("PRIVATE KEY") || line.starts_with("PuTTY-User-Key-File") {
        "this is a private key; give its public one, such as ~/.ssh/id_ed25519.pub".to_owned()
    } else if line.contains("BEGIN SSH2 PUBLIC KEY") {
        "this key is in the form of PuTTY; convert it with `ssh-keygen -i -f FILE`".to_owned()
    } else if line.contains(['\n', '\r', '\0']) || !fields.windows(2).any(is_key) {
        format!(
            "{} is not a public key, such as 'ssh-ed25519 AAAAC3Nz… ada@example.net'",
            quoted(&format!("{line:.24}"))
        )
    } else {
        return Ok(());
    };
    Err(ApiError::invalid_field("ssh_keys", advice))
}

/// Whether a decoded key ends exactly after its last field. Each field has a length prefix, except
/// in a certificate.
fn is_complete_key(kind: &str, mut key: &[u8]) -> bool {
    while let Some(rest) = key
        .split_first_chunk()
        .and_then(|(length, rest)| rest.get(u32::from_be_bytes(*length) as usize..))
    {
        key = rest;
    }
    key.is_empty() || kind.contains("-cert-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_public_key_on_one_line_is_taken() {
        let key = STANDARD.encode(
            [
                &[0, 0, 0, 11],
                &b"ssh-ed25519"[..],
                &[0, 0, 0, 32],
                &[7; 32],
            ]
            .concat(),
        );
        for valid_line in [
            format!("ssh-ed25519 {key}"),
            format!("from=\"10.0.0.0/8\" ssh-ed25519 {key} ada at home"),
        ] {
            assert!(check_ssh_key(&valid_line).is_ok(), "{valid_line}");
        }
        let invalid_lines = [
            (format!("ssh-rsa {key}"), "not a public key"),
            (format!("ssh-ed25519 {key:.40}"), "not a public key"),
            (format!("ssh-ed25519 {key:.64}"), "not a public key"),
            (
                format!("ssh-ed25519 {key}\nssh-ed25519 {key}"),
                "not a public key",
            ),
            (
                "-----BEGIN OPENSSH PRIVATE KEY-----".to_owned(),
                "private key",
            ),
            (
                "---- BEGIN SSH2 PUBLIC KEY ----".to_owned(),
                "ssh-keygen -i",
            ),
        ];
        for (line, advice) in invalid_lines {
            assert!(
                check_ssh_key(&line).unwrap_err().detail().contains(advice),
                "{line}"
            );
        }
    }

    #[test]
    fn the_error_about_a_variable_does_not_show_its_value() {
        assert!(check_variables(&["A=".to_owned(), "b.c=d=e ".to_owned()]).is_ok());
        for wrong in ["TOKEN=secret\nmore", "=secret", "A B=secret", "NAME"] {
            assert!(
                !check_variables(&[wrong.to_owned()])
                    .unwrap_err()
                    .detail()
                    .contains("secret"),
                "{wrong}"
            );
        }
    }
}
