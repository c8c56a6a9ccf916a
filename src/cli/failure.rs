//! Why a command fails, and its exit code: 1 failed; 2 wrong usage or input; 3 refused by a rule;
//! 4 no leader.

use config::ConfigError;
use config::provision::ProvisionError;
use thiserror::Error;

use crate::client::ClientError;

/// Why a subcommand failed; decides the exit code.
#[derive(Debug, Error)]
pub enum Failure {
    #[error(transparent)]
    Failed(#[from] anyhow::Error),
    /// The arguments or the input cannot be used.
    #[error("{0}")]
    Usage(String),
    /// A rule of the cluster refuses the command.
    #[error("refused: {0}")]
    Refused(String),
    #[error(
        "the cluster has no leader; try again in a moment, or bring missing hosts back \
         (`palisade cluster status` shows the hosts)"
    )]
    NoLeader,
    /// The host was removed from the cluster.
    #[error("{}", node::REMOVED)]
    Removed,
    /// A command, such as one run in a server, has ended with this exit code, and has already
    /// printed its own error.
    #[error("the command ended with the exit code {0}")]
    Command(u8),
}

impl Failure {
    pub fn print(&self) {
        match self {
            Self::Failed(error) => eprintln!("palisade: {error:#}"),
            Self::Command(_) => {}
            other @ (Self::Usage(_) | Self::Refused(_) | Self::NoLeader | Self::Removed) => {
                eprintln!("palisade: {other}");
            }
        }
    }

    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Failed(_) => 1,
            Self::Usage(_) => 2,
            Self::Refused(_) => 3,
            // A removed host never has a leader again.
            Self::NoLeader | Self::Removed => 4,
            Self::Command(code) => *code,
        }
    }
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Self {
        Self::Usage(format!("{:#}", anyhow::Error::from(error)))
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        Self::Failed(error.into())
    }
}

impl From<ProvisionError> for Failure {
    fn from(error: ProvisionError) -> Self {
        match error {
            ProvisionError::Name { .. } | ProvisionError::Host { .. } => {
                Self::Usage(error.to_string())
            }
            ProvisionError::Used { .. } => Self::Refused(error.to_string()),
            ProvisionError::Certificate { .. } | ProvisionError::Write { .. } => {
                Self::Failed(error.into())
            }
        }
    }
}
