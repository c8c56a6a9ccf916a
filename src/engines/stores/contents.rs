//! What keeps a pool from being removed.

use std::path::Path;

use log_format::event::Problem;
use log_format::ids::{RecoveryPointId, ServerId};

use crate::files;
use crate::problem::{invalid, quoted};

/// Something in a pool that must not be deleted with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    Volume(ServerId),
    /// A snapshot of this server, or an added image.
    Snapshot(ServerId, RecoveryPointId),
    /// The path of a file, or the name of a dataset, that Palisade did not make.
    Foreign(String),
}

impl Content {
    /// The first entry of a folder whose name is not one of the store's own.
    pub(super) fn foreign_content_in(
        folder: &Path,
        is_own: impl Fn(&str) -> bool,
    ) -> Result<Option<Self>, Problem> {
        let found = files::list_names(folder)?
            .into_iter()
            .find(|name| !is_own(name));
        Ok(found.map(|name| Self::Foreign(folder.join(name).display().to_string())))
    }

    pub(super) fn refusal(&self) -> Problem {
        let reason = match self {
            Self::Volume(server) => {
                format!("the disk of the server {server}; move or delete that server first")
            }
            Self::Snapshot(server, point) if server.get() == point.get() => {
                format!("the image {server}; remove that image first")
            }
            Self::Snapshot(server, point) => format!(
                "the recovery point {point} of the server {server}; remove that snapshot, backup or replica first"
            ),
            Self::Foreign(name) => {
                format!(
                    "{}, which Palisade did not make; move it away first",
                    quoted(name)
                )
            }
        };
        invalid(format!("the pool is not removed, since it holds {reason}"))
    }
}
