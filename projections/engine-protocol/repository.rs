//! Requests about a restic repository.

use log_format::event::{DataShare, Integrity, Problem};
use log_format::ids::{RecoveryPointId, ServerId};
use serde::{Deserialize, Serialize};

use crate::session::GuestPath;
use crate::{EpochToken, Manifest, Password, is_default};

/// The prefix of an error that a lost or changed file of a repository has caused.
pub const DAMAGE_PREFIX: &str = "damage in the repository";

/// The secrets of a repository. The log stores their JSON encrypted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RepositorySecrets {
    /// The password that encrypts the repository.
    pub password: Password,
    /// Names and values of variables, such as `AWS_ACCESS_KEY_ID`.
    pub variables: Vec<(String, Password)>,
}

/// A repository's location and credentials.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RepositoryAccess {
    /// The repository as restic names it: a folder, or `s3:…`, `sftp:…` or `rest:…`.
    pub location: String,
    pub secrets: RepositorySecrets,
}

/// An operation in a repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum RepositoryRequest {
    /// Removes these backups and the data that only they need, and lists the others. Answered by
    /// [`crate::EngineResponse::Tidied`], or by [`crate::EngineResponse::Backups`] if there are no
    /// findings. No other request of the cluster uses the repository meanwhile.
    Tidy {
        /// The backups to remove. Backups that are already gone cause no error.
        expired: Vec<RecoveryPointId>,
        /// Whether the repository is made if there is none.
        may_create: bool,
        #[serde(rename = "care", default, skip_serializing_if = "is_default")]
        maintenance: RepositoryMaintenance,
    },
    /// Stores a snapshot as the backup that the manifest names, unless the repository has that
    /// backup. Answered by [`crate::EngineResponse::Bytes`] with the size of its files.
    Upload {
        /// The pool that holds the snapshot.
        pool: String,
        /// The snapshot, which belongs to the manifest's server. Its id differs from the backup's
        /// id.
        snapshot: RecoveryPointId,
        manifest: Box<Manifest>,
        /// The rate limit in Mbit/s, if any.
        limit_mbps: Option<u32>,
    },
    /// Makes a server's volume from a backup, as [`crate::EngineRequest::MakeVolume`] does from a
    /// snapshot.
    Restore {
        #[serde(rename = "fence")]
        epoch_token: EpochToken,
        /// The pool of the new volume.
        pool: String,
        point: RecoveryPointId,
        /// Has the same meaning as [`crate::GuestSetup::has_new_owner`].
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        has_new_owner: bool,
    },
    /// Fails unless the repository has this backup, and the backup can be restored into the pool.
    /// Changes nothing.
    Find {
        /// The server whose volume is to be replaced.
        #[serde(rename = "vps")]
        server: ServerId,
        /// The pool of that volume.
        pool: String,
        point: RecoveryPointId,
    },
    /// Replaces a stopped server's volume by a backup, as [`crate::EngineRequest::ReplaceVolume`]
    /// does by a snapshot.
    Replace {
        /// The server and the epoch of its new volume.
        #[serde(rename = "fence")]
        epoch_token: EpochToken,
        /// The pool of the volume.
        pool: String,
        point: RecoveryPointId,
    },
}

/// The options of [`RepositoryRequest::Tidy`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RepositoryMaintenance {
    /// Whether only locks may be removed. This also rules out a repair.
    pub keeps_all: bool,
    /// Whether the repository's integrity is checked.
    pub is_checked: bool,
    /// The data that the check reads. Without a share, it trusts this host's cache of the index.
    pub share: Option<DataShare>,
}

/// What [`RepositoryRequest::Tidy`] has found in addition to the backups.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RepositoryFindings {
    /// Whether the storage server has refused a removal.
    pub refuses_removal: bool,
    /// The result of the integrity check.
    pub integrity: Option<Integrity>,
    /// Why the removal or the check did not finish.
    pub problem: Option<Problem>,
}

/// A session with a repository. The named pool provides space for data that must be fetched first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum RepositorySession {
    /// Sends a file or a folder of a backup, as [`crate::session::SessionRequest::Download`] does.
    Download(String, GuestPath, RecoveryPointId),
    /// Sends the backup that the manifest names, as [`crate::ArchiveSession::Export`] does.
    Export(String, Box<Manifest>),
    /// Receives the state of the cluster, and stores it once it is complete.
    StoreState,
    /// Like `StoreState`, but keeps the older states.
    AppendState,
}

impl RepositorySession {
    /// The server whose backup is read.
    pub const fn server(&self) -> Option<ServerId> {
        match self {
            Self::Download(_, file, _) => Some(file.server),
            Self::Export(_, manifest) => Some(manifest.id),
            Self::StoreState | Self::AppendState => None,
        }
    }
}

/// A backup in a repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredBackup {
    /// The backup's manifest, which contains its id.
    pub manifest: Manifest,
    /// The size of the backup's files, if the repository reports it.
    pub bytes: Option<u64>,
}
