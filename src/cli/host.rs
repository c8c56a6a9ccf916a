//! The options that select the host to which a command connects, and the credentials that it uses.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it reads the environment"
)]

use std::ffi::OsString;
use std::io::ErrorKind;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use clap::Args;
use config::Config;

use super::client::{Client, Endpoint};
use super::{Failure, secret};

pub const DEFAULT_CONFIG_PATH: &str = "/etc/palisade/palisade.toml";
/// The timeout of the probe that checks whether the local host is running.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long one of several hosts may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The heading of [`Remote`] in help texts.
pub const REMOTE: &str = "From any machine";

/// The host whose API is asked.
#[derive(Args, Clone)]
pub struct Host {
    /// Configuration file of a host that runs on this machine
    /// [default: /etc/palisade/palisade.toml]
    #[arg(long, value_name = "FILE", conflicts_with_all = ["server", "ca"])]
    config: Option<PathBuf>,
    #[command(flatten)]
    remote: Remote,
}

/// A host on any machine, and the API token for it.
#[derive(Args, Clone)]
pub struct Remote {
    /// Address of a host's console, such as https://10.0.0.1:8443. Of several, separated by commas,
    /// the first that answers is used [env: PALISADE_SERVER]
    #[arg(long, value_name = "URL", help_heading = REMOTE)]
    #[expect(rustdoc::bare_urls, reason = "this is a help text")]
    server: Option<String>,
    /// The cluster's ca.pem; without it, the system's CAs [env: PALISADE_CA]
    #[arg(long, value_name = "FILE", help_heading = REMOTE)]
    ca: Option<PathBuf>,
    /// File with an API token; - for standard input [env: PALISADE_TOKEN, the token itself]
    #[arg(long, value_name = "FILE", help_heading = REMOTE)]
    token_file: Option<PathBuf>,
    /// The cached token, since standard input and pipes can be read only once.
    #[arg(skip)]
    read: std::sync::OnceLock<String>,
}

/// The host whose files are read. It need not run.
#[derive(Args)]
pub struct Files {
    /// Configuration file of a host on this machine [default: /etc/palisade/palisade.toml]
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Data directory of a host, or a copy, in place of a configuration
    #[arg(long, value_name = "DIR", conflicts_with = "config")]
    data: Option<PathBuf>,
}

/// Picks the first host in `--server` that answers. A command stays with a host for as long as it
/// answers.
fn first_reachable_endpoint(servers: &str, ca: Option<&Path>) -> Result<Endpoint, Failure> {
    static CHOSEN: AtomicUsize = AtomicUsize::new(0);
    let mut endpoints = Vec::new();
    for server in servers.split(',') {
        match Endpoint::remote(server.trim(), ca) {
            // Report a malformed address at once, and not only on the day when the other hosts are
            // down.
            Err(failure @ Failure::Usage(_)) => return Err(failure),
            endpoint => endpoints.push(endpoint),
        }
    }
    let accepts_connection = |endpoint: &Endpoint| {
        TcpStream::connect_timeout(&endpoint.address(), CONNECT_TIMEOUT).is_ok()
    };
    let mut indexes = (0..endpoints.len())
        .cycle()
        .skip(CHOSEN.load(Ordering::Relaxed))
        .take(endpoints.len());
    let found = indexes.find(|index| {
        endpoints.len() == 1
            || endpoints
                .get(*index)
                .is_some_and(|result| result.as_ref().is_ok_and(accepts_connection))
    });
    CHOSEN.store(found.unwrap_or(0), Ordering::Relaxed);
    endpoints.swap_remove(found.unwrap_or(0))
}

impl Files {
    pub fn data(&self) -> Result<PathBuf, Failure> {
        let usual = Path::new(DEFAULT_CONFIG_PATH);
        match (&self.data, &self.config) {
            (Some(data), _) => Ok(data.clone()),
            (None, None) if matches!(usual.try_exists(), Ok(false)) => {
                Err(Failure::Usage(format!(
                    "there is no {DEFAULT_CONFIG_PATH}; name a host with --config FILE, or its data directory with --data DIR"
                )))
            }
            (None, config) => Ok(config::load(config.as_deref().unwrap_or(usual))?.data),
        }
    }
}

impl Host {
    /// The host that the options name; `None` if it would come only from the environment or the
    /// default.
    pub fn from_options(config: Option<PathBuf>, remote: Remote) -> Option<Self> {
        (config.is_some() || remote.server.is_some()).then_some(Self { config, remote })
    }

    /// Selects the local host with this configuration file, and ignores the environment.
    pub fn local(config: &Path) -> Self {
        let remote = Remote {
            server: None,
            ca: None,
            token_file: None,
            read: std::sync::OnceLock::new(),
        };
        Self {
            config: Some(config.to_owned()),
            remote,
        }
    }

    /// Whether the host's files may be on another machine.
    pub fn is_remote(&self) -> bool {
        self.server().is_some()
    }

    /// The configuration of the host on this machine.
    pub fn load_config(&self) -> Result<Config, Failure> {
        let path = self
            .config
            .as_deref()
            .unwrap_or(Path::new(DEFAULT_CONFIG_PATH));
        config::load(path).map_err(Failure::from).map_err(|failure| {
            if self.config.is_some() || path.exists() {
                return failure;
            }
            Failure::Usage(format!(
                "{failure}; name a host on this machine with --config, or any host with --server and --token-file"
            ))
        })
    }

    /// The data directory of the host, if that is on this machine and does not run.
    pub fn data_folder_if_stopped(&self) -> Result<Option<PathBuf>, Failure> {
        if self.is_remote() {
            return Ok(None);
        }
        let config = self.load_config()?;
        let connection =
            TcpStream::connect_timeout(&Endpoint::local(&config)?.address(), PROBE_TIMEOUT);
        Ok(connection
            .is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
            .then_some(config.data))
    }

    pub fn client(&self) -> Result<Client, Failure> {
        let Some(server) = self.server() else {
            let config = self.load_config()?;
            return Ok(match self.token()? {
                Some(token) => Client::with_token(Endpoint::local(&config)?, token),
                None => Client::new(&config)?,
            });
        };
        let ca = self
            .remote
            .ca
            .clone()
            .or_else(|| self.environment_variable("PALISADE_CA").map(PathBuf::from));
        let endpoint = first_reachable_endpoint(&server, ca.as_deref())?;
        let advice = "give an API token with --token-file FILE or PALISADE_TOKEN; the console makes one, and so does \
                      `palisade token add NAME` on a host";
        Ok(Client::with_token(
            endpoint,
            self.token()?
                .ok_or_else(|| Failure::Usage(advice.to_owned()))?,
        ))
    }

    fn server(&self) -> Option<String> {
        let variable = || {
            Some(
                self.environment_variable("PALISADE_SERVER")?
                    .to_string_lossy()
                    .into_owned(),
            )
        };
        self.remote.server.clone().or_else(variable)
    }

    fn token(&self) -> Result<Option<String>, Failure> {
        let Remote {
            token_file, read, ..
        } = &self.remote;
        let (source, token) = match (
            read.get(),
            token_file,
            self.environment_variable("PALISADE_TOKEN"),
        ) {
            (Some(token), _, _) => return Ok(Some(token.clone())),
            (None, Some(file), _)
                if file.to_string_lossy().starts_with("plsd_") && !file.exists() =>
            {
                let advice = "--token-file takes the name of a file; put the token in one, or in PALISADE_TOKEN";
                return Err(Failure::Usage(advice.to_owned()));
            }
            (None, Some(file), _) => (
                file.display().to_string(),
                secret::read("API token", Some(file))?,
            ),
            (None, None, Some(token)) => (
                "PALISADE_TOKEN".to_owned(),
                token.to_string_lossy().trim().to_owned(),
            ),
            (None, None, None) => return Ok(None),
        };
        // The text may be another secret, so the error does not quote it.
        if !token
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
        {
            return Err(Failure::Usage(format!(
                "{source} does not hold an API token: one word that begins with plsd_"
            )));
        }
        Ok(Some(read.get_or_init(|| token).clone()))
    }

    /// Reads an environment variable. With `--config` the environment is ignored, so that the
    /// command cannot reach another cluster.
    fn environment_variable(&self, name: &str) -> Option<OsString> {
        std::env::var_os(name).filter(|value| self.config.is_none() && !value.is_empty())
    }
}
