//! Checks a repository's address and variables, which come from the host's unprivileged process,
//! and turns them into restic's environment. It does no IO.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::PathBuf;

use data_encoding::BASE64;
use engine_protocol::RepositoryAccess;
use log_format::event::Problem;

use super::sandbox;
use crate::problem::{invalid, quoted};

const MAX_LOCATION_BYTES: usize = 1_024;
/// The maximum size of a password or a variable: enough for a chain of certificates.
const MAX_VALUE_BYTES: usize = 32 << 10;
const S3_KEY: &str = "AWS_ACCESS_KEY_ID";
const S3_SECRET: &str = "AWS_SECRET_ACCESS_KEY";
const S3_TOKEN: &str = "AWS_SESSION_TOKEN";
const S3_REGION: &str = "AWS_DEFAULT_REGION";
const REST_USER: &str = "RESTIC_REST_USERNAME";
const REST_PASSWORD: &str = "RESTIC_REST_PASSWORD";
const SFTP_KEY: &str = "SFTP_PRIVATE_KEY";
const SFTP_HOST_KEY: &str = "SFTP_HOST_KEY";
const CERTIFICATE: &str = "CA_CERTIFICATE";
/// The variables whose values an error may show.
const PUBLIC_VARIABLES: [&str; 4] = [S3_REGION, REST_USER, SFTP_HOST_KEY, CERTIFICATE];
/// The addresses of those cloud metadata services that are not link-local.
const METADATA_ADDRESSES: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::new(100, 100, 100, 200)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254)),
];
/// Makes `ssh` use only the given key, and accept only the given host key, on any port.
const SSH_CONFIG: &str = "BatchMode yes\nIdentitiesOnly yes\nIdentityFile /etc/ssh/key\n\
    StrictHostKeyChecking yes\nUpdateHostKeys no\nHostKeyAlias repository\n\
    UserKnownHostsFile /etc/ssh/host_key\nConnectTimeout 60\nServerAliveInterval 20\n";

type Variables<'a> = BTreeMap<&'a str, &'a str>;

/// Where a repository is.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Backend {
    Folder(PathBuf),
    /// The name or the address of a server for S3 or REST.
    Web(String),
    /// The name or the address of a server for SFTP.
    Ssh(String),
}

/// A checked address with its secrets, in the form that restic takes.
pub(super) struct Location {
    /// The address as the user gave it. It has no password.
    pub(super) display_address: String,
    pub(super) backend: Backend,
    pub(super) environment: Vec<(&'static str, String)>,
    /// Paths in the sandbox, with their contents.
    pub(super) files: Vec<(&'static str, String)>,
    /// The texts that no error may show.
    pub(super) secrets: Vec<String>,
}

impl Location {
    pub(super) fn parse(access: &RepositoryAccess) -> Result<Self, Problem> {
        let text = access.location.as_str();
        let password = &access.secrets.password.0;
        if text.len() > MAX_LOCATION_BYTES || text.contains(char::is_control) {
            return Err(invalid(
                "the repository's address must be one line of at most 1,024 bytes",
            ));
        }
        if !is_usable(password) {
            return Err(invalid(
                "the repository's password must be text of 1 to 32,768 bytes",
            ));
        }
        let pairs = access
            .secrets
            .variables
            .iter()
            .map(|(name, value)| (name.as_str(), value.0.as_str()));
        let variables: Variables<'_> = pairs.collect();
        let secret_values = variables
            .iter()
            .filter(|(name, _)| !PUBLIC_VARIABLES.contains(name));
        let secret_values = secret_values
            .map(|(_, value)| *value)
            .chain([password.as_str()]);
        let mut location = Self {
            display_address: text.to_owned(),
            backend: Backend::Folder(text.into()),
            environment: vec![("RESTIC_PASSWORD", password.clone())],
            files: Vec::new(),
            secrets: secret_values
                .flat_map(|value| [percent_encoded(value), value.to_owned()])
                .collect(),
        };
        let address = match text.split_once(':') {
            _ if text.starts_with('/') => check_variables(&variables, "a folder", &[])
                .map(|()| sandbox::REPOSITORY.to_owned())?,
            Some(("s3", rest)) => location.use_s3(rest, &variables)?,
            Some(("rest", url)) => location.use_rest(url, &variables)?,
            Some(("sftp", rest)) => location.use_sftp(rest, &variables)?,
            Some(_) | None => return Err(location.malformed_problem()),
        };
        location.environment.push(("RESTIC_REPOSITORY", address));
        if let Some(certificate) = variables.get(CERTIFICATE) {
            location
                .files
                .push((sandbox::CERTIFICATES, pem(CERTIFICATE, certificate)?));
        }
        Ok(location)
    }

    fn use_s3(&mut self, rest: &str, variables: &Variables<'_>) -> Result<String, Problem> {
        let (host, bucket) = self.split_url(without_web_scheme(rest).unwrap_or(rest))?;
        if bucket.is_empty() {
            return Err(self.malformed_problem());
        }
        check_variables(
            variables,
            "S3",
            &[S3_KEY, S3_SECRET, S3_TOKEN, S3_REGION, CERTIFICATE],
        )?;
        // Without keys, restic would ask the cloud's metadata service for those of the host.
        require_variables(variables, "S3", [S3_KEY, S3_SECRET])?;
        for name in [S3_KEY, S3_SECRET, S3_TOKEN, S3_REGION] {
            self.environment
                .extend(variables.get(name).map(|value| (name, (*value).to_owned())));
        }
        self.backend = Backend::Web(host);
        Ok(self.display_address.clone())
    }

    fn use_rest(&mut self, url: &str, variables: &Variables<'_>) -> Result<String, Problem> {
        let rest = without_web_scheme(url).ok_or_else(|| self.malformed_problem())?;
        self.backend = Backend::Web(self.split_url(rest)?.0);
        check_variables(
            variables,
            "a REST server",
            &[REST_USER, REST_PASSWORD, CERTIFICATE],
        )?;
        if !variables.contains_key(REST_USER) && !variables.contains_key(REST_PASSWORD) {
            return Ok(self.display_address.clone());
        }
        // restic reads these variables only from 0.16.1 on, but every version reads the URL.
        let [user, password] =
            require_variables(variables, "a REST server", [REST_USER, REST_PASSWORD])?
                .map(percent_encoded);
        Ok(self
            .display_address
            .replacen("://", &format!("://{user}:{password}@"), 1))
    }

    fn use_sftp(&mut self, rest: &str, variables: &Variables<'_>) -> Result<String, Problem> {
        let parts = rest
            .strip_prefix("//")
            .map_or(rest.split_once(':'), |url| url.split_once('/'));
        let (account, path) = parts.ok_or_else(|| self.malformed_problem())?;
        let (user, server) = account
            .split_once('@')
            .ok_or_else(|| self.malformed_problem())?;
        if !is_plain_name(user) || path.is_empty() {
            return Err(self.malformed_problem());
        }
        self.backend = Backend::Ssh(host_of(server).ok_or_else(|| self.malformed_problem())?);
        check_variables(variables, "SFTP", &[SFTP_KEY, SFTP_HOST_KEY])?;
        let [key, host_key] = require_variables(variables, "SFTP", [SFTP_KEY, SFTP_HOST_KEY])?;
        self.files.extend([
            ("/etc/ssh/ssh_config", SSH_CONFIG.to_owned()),
            ("/etc/ssh/key", pem(SFTP_KEY, key)?),
            ("/etc/ssh/host_key", known_host(host_key)?),
        ]);
        Ok(self.display_address.clone())
    }

    /// The host and the path of a URL without its scheme.
    fn split_url<'a>(&self, url: &'a str) -> Result<(String, &'a str), Problem> {
        let (server, path) = url.split_once('/').unwrap_or((url, ""));
        Ok((
            host_of(server).ok_or_else(|| self.malformed_problem())?,
            path,
        ))
    }

    fn malformed_problem(&self) -> Problem {
        // Hide the text before an `@`, which may contain a password.
        let shown = self
            .display_address
            .rsplit_once('@')
            .map_or(self.display_address.clone(), |(_, rest)| {
                format!("…@{rest}")
            });
        invalid(format!(
            "{} is no repository; use a full path, s3:https://HOST/BUCKET, sftp:USER@HOST:/PATH or \
             rest:https://HOST/PATH, without a password",
            quoted(shown)
        ))
    }
}

/// Whether an address is forbidden for repositories, since it may be a cloud's metadata service.
pub(super) fn is_forbidden(address: IpAddr) -> bool {
    let address = address.to_canonical();
    let is_link_local = match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    is_link_local
        || address.is_unspecified()
        || address.is_multicast()
        || METADATA_ADDRESSES.contains(&address)
}

fn without_web_scheme(url: &str) -> Option<&str> {
    url.strip_prefix("https://")
        .or_else(|| url.strip_prefix("http://"))
}

/// The host in `HOST`, `HOST:PORT` or `[ADDRESS]:PORT`.
fn host_of(server: &str) -> Option<String> {
    let with_port = server
        .rsplit_once(':')
        .filter(|(_, port)| port.parse::<u16>().is_ok());
    let host = with_port.map_or(server, |(host, _)| host);
    match host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'))
    {
        Some(address) => address
            .parse::<Ipv6Addr>()
            .ok()
            .map(|address| address.to_string()),
        None => is_plain_name(host).then(|| host.to_owned()),
    }
}

/// Whether `ssh` reads a host or user name literally, and never as an option.
fn is_plain_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphanumeric() || first == '_')
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

fn is_usable(value: &str) -> bool {
    (1..=MAX_VALUE_BYTES).contains(&value.len()) && !value.contains('\0')
}

fn check_variables(variables: &Variables<'_>, kind: &str, allowed: &[&str]) -> Result<(), Problem> {
    for (name, value) in variables {
        if !allowed.contains(name) {
            let list = if allowed.is_empty() {
                "none".to_owned()
            } else {
                allowed.join(", ")
            };
            return Err(invalid(format!(
                "{} is no variable for {kind}, which takes {list}",
                quoted(name)
            )));
        }
        if !is_usable(value) {
            return Err(invalid(format!(
                "the value of {name} must be text of 1 to 32,768 bytes"
            )));
        }
    }
    Ok(())
}

fn require_variables<'a>(
    variables: &Variables<'a>,
    kind: &str,
    names: [&str; 2],
) -> Result<[&'a str; 2], Problem> {
    match names.map(|name| variables.get(name).copied()) {
        [Some(first), Some(second)] => Ok([first, second]),
        _ => Err(invalid(format!(
            "{kind} needs both {} in the file for --env-file",
            names.join(" and ")
        ))),
    }
}

fn percent_encoded(text: &str) -> String {
    percent_encoding::utf8_percent_encode(text, percent_encoding::NON_ALPHANUMERIC).to_string()
}

/// The text of a key or a certificate. A variable has one line, so it may hold the file in Base64.
fn pem(name: &str, value: &str) -> Result<String, Problem> {
    let decoded = BASE64
        .decode(value.as_bytes())
        .ok()
        .and_then(|bytes| String::from_utf8(bytes).ok());
    let text = decoded.unwrap_or_else(|| value.replace("\\n", "\n"));
    if !text.contains("-----BEGIN ") {
        return Err(invalid(format!(
            "{name} holds no PEM file; give it the output of `base64 -w0 FILE`"
        )));
    }
    Ok(text + "\n")
}

/// A line for `known_hosts`, from a public key or from a line of `ssh-keyscan`.
fn known_host(value: &str) -> Result<String, Problem> {
    let words: Vec<_> = value.split_whitespace().collect();
    let is_key = |kind: &str, key: &str| {
        ["ssh-", "ecdsa-"]
            .iter()
            .any(|prefix| kind.starts_with(prefix))
            && BASE64.decode(key.as_bytes()).is_ok()
    };
    let found = words
        .iter()
        .zip(words.iter().skip(1))
        .find(|(kind, key)| is_key(kind, key));
    found.map(|(kind, key)| format!("repository {kind} {key}\n")).ok_or_else(|| {
        invalid(format!(
            "{} is no host key; set {SFTP_HOST_KEY} to the server's public key, such as ssh-ed25519 AAAAC3…",
            quoted(value)
        ))
    })
}

#[cfg(test)]
mod tests {
    use engine_protocol::{Password, RepositorySecrets};

    use super::*;

    fn parse(location: &str, variables: &[(&str, &str)]) -> Result<Location, Problem> {
        let variables = variables
            .iter()
            .map(|(name, value)| ((*name).to_owned(), Password((*value).to_owned())))
            .collect();
        let secrets = RepositorySecrets {
            password: Password("sesame".to_owned()),
            variables,
        };
        Location::parse(&RepositoryAccess {
            location: location.to_owned(),
            secrets,
        })
    }

    #[test]
    fn only_four_kinds_of_address_are_accepted_and_no_password_is_quoted() {
        for bad in [
            "",
            "relative",
            "rclone:remote:path",
            "local:/etc",
            "rest:http+unix:///run/socket:/",
            "rest:https://me:hunter2@example.org/",
            "s3:https://example.org",
            "sftp:-oProxyCommand=id@example.org:/x",
            "sftp:me@-oProxyCommand=id:/x",
            "sftp://me:hunter2@example.org/x",
        ] {
            let detail = parse(bad, &[]).err().unwrap().detail;
            assert!(
                detail.contains("is no repository") && !detail.contains("hunter2"),
                "{bad}: {detail}"
            );
        }
        let keys = [
            (SFTP_KEY, "-----BEGIN KEY-----\\nAA"),
            (SFTP_HOST_KEY, "name ssh-ed25519 AAAA note"),
        ];
        let sftp = parse("sftp://me@[2001:db8::1]:2222//srv", &keys).unwrap();
        assert_eq!(sftp.backend, Backend::Ssh("2001:db8::1".to_owned()));
        assert_eq!(
            sftp.files.last().unwrap().1,
            "repository ssh-ed25519 AAAA\n"
        );
    }

    #[test]
    fn variables_must_suit_the_kind_of_repository() {
        let refusal = |location, variables| parse(location, variables).err().unwrap().detail;
        assert!(
            refusal("s3:example.org/bucket", &[(S3_KEY, "id")])
                .contains("needs both AWS_ACCESS_KEY_ID")
        );
        let listed = refusal(
            "rest:https://example.org",
            &[("RESTIC_PASSWORD_COMMAND", "id")],
        );
        assert!(
            listed.contains("which takes RESTIC_REST_USERNAME, RESTIC_REST_PASSWORD"),
            "{listed}"
        );
        let rest = parse(
            "rest:https://example.org/a",
            &[(REST_USER, "me"), (REST_PASSWORD, "p@/")],
        )
        .unwrap();
        assert_eq!(
            rest.environment.last().unwrap().1,
            "rest:https://me:p%40%2F@example.org/a"
        );
    }

    #[test]
    fn link_local_addresses_are_forbidden_in_every_spelling() {
        let forbids = |text: &str| is_forbidden(text.parse().unwrap());
        assert!(
            ["169.254.0.1", "::ffff:169.254.0.1", "fe80::1", "0.0.0.0"]
                .into_iter()
                .all(forbids)
        );
        assert!(
            !["127.0.0.1", "10.0.0.1", "2001:db8::1"]
                .into_iter()
                .any(forbids)
        );
    }
}
