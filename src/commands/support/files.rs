//! The texts that make OpenSSH admit one key to one account, and nothing else.

/// The accepted types of public keys (sshd(8)). Certificates and lines with options are not
/// accepted.
const KEY_TYPES: [&str; 7] = [
    "ssh-ed25519",
    "ssh-rsa",
    "ecdsa-sha2-nistp256",
    "ecdsa-sha2-nistp384",
    "ecdsa-sha2-nistp521",
    "sk-ssh-ed25519@openssh.com",
    "sk-ecdsa-sha2-nistp256@openssh.com",
];
/// The maximum length of an account's name (useradd(8)).
const LONGEST_NAME: usize = 32;

/// The one public key in a file's text, without its comment. The text may be a private key, so
/// errors do not quote it.
pub(super) fn parse_public_key(text: &str) -> Result<String, &'static str> {
    const FORM: &str = "is not a public key; it must be one line, such as ssh-ed25519 AAAAC3… name";
    if text.contains("BEGIN SSH2 PUBLIC KEY") {
        return Err("is in the form of PuTTY; convert it with `ssh-keygen -i -f FILE`");
    }
    if text.contains("PRIVATE KEY") || text.starts_with("PuTTY-User-Key-File") {
        return Err("is a private key; give the public one, whose name ends with .pub");
    }
    let lines = text.lines().map(str::trim);
    let mut lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    let mut words = lines.next().ok_or(FORM)?.split_whitespace();
    let (kind, key) = words
        .next()
        .filter(|kind| KEY_TYPES.contains(kind))
        .zip(words.next())
        .ok_or(FORM)?;
    match lines.next() {
        None => Ok(format!("{kind} {key}\n")),
        Some(_) => Err("has several lines; support is opened for one key"),
    }
}

/// Refuses what OpenSSH would read as a pattern or as more than a name.
pub(super) fn parse_account(name: &str) -> Result<String, String> {
    let is_usable = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    match (1..=LONGEST_NAME).contains(&name.len())
        && !name.starts_with('-')
        && name.bytes().all(is_usable)
    {
        true => Ok(name.to_owned()),
        false => Err("not the name of an account, such as root".to_owned()),
    }
}

/// The configuration for OpenSSH. It uses the system's host keys, but not the system's sshd_config.
pub(super) fn sshd_config(folder: &str, port: u16, account: &str) -> String {
    format!(
        "Port {port}\nPidFile {folder}/sshd.pid\nLogLevel VERBOSE\n\
         AllowUsers {account}\nAuthorizedKeysFile {folder}/authorized_keys\nAuthenticationMethods publickey\n\
         PasswordAuthentication no\nKbdInteractiveAuthentication no\nPermitRootLogin prohibit-password\n\
         UsePAM yes\nDisableForwarding yes\nMaxAuthTries 6\nLoginGraceTime 30\nSubsystem sftp internal-sftp\n"
    )
}

/// The PAM rules, which record each sign-in and refuse it if that fails. The system's rules would
/// move a session out of the unit, so that it would outlive the unit.
pub(super) fn pam_rules(folder: &str) -> String {
    format!(
        "auth required pam_deny.so\naccount required pam_unix.so\n\
         session required pam_exec.so type=open_session {folder}/palisade support note sign-in\n\
         session required pam_permit.so\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_public_key_is_taken_without_its_comment() {
        let key = parse_public_key("# from the vendor\r\n\n ssh-ed25519 AAAA ada@example.net\r\n");
        assert_eq!(key.as_deref(), Ok("ssh-ed25519 AAAA\n"));
        for (text, expected) in [
            ("", "is not a public key"),
            ("ssh-ed25519", "is not a public key"),
            (
                "---- BEGIN SSH2 PUBLIC KEY ----\nAAAA",
                "is in the form of PuTTY",
            ),
            ("PuTTY-User-Key-File-3: ssh-ed25519", "is a private key"),
            ("cert-authority ssh-ed25519 AAAA", "is not a public key"),
            ("ssh-ed25519 AAAA\nssh-rsa BBBB", "has several lines"),
            (
                concat!("-----BEGIN OPENSSH PRIVATE", " KEY-----"),
                "is a private key",
            ),
        ] {
            assert!(
                parse_public_key(text).unwrap_err().starts_with(expected),
                "{text}"
            );
        }
    }

    #[test]
    fn an_account_is_one_plain_name() {
        assert_eq!(parse_account("ada.l-1").as_deref(), Ok("ada.l-1"));
        for name in ["", "*", "root ada", "root\nPort 22", "-x", "root@10.0.0.1"] {
            parse_account(name).unwrap_err();
        }
    }
}
