//! The country database that this host uses. Replacing it takes effect for all users at once.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell reads a host's own database"
)]

use std::fs::File;
use std::io::{self, Read as _};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use log_format::event::{Country, SharedFile};
use memmap2::MmapMut;
use sensors::{Countries, MAX_COUNTRIES_BYTES};
use tokio::sync::watch;

/// The path of the installed database, relative to the program's folder.
const INSTALLED_PATH: &str = "../share/palisade/countries.mmdb";
/// Where a free database is published, once a month.
pub const DEFAULT_URL: &str = "https://download.db-ip.com/free/dbip-country-lite-{month}.mmdb.gz";

/// The settings for countries in the start-up configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GeoConfig {
    /// The database to use until the cluster chooses one; `None` means the installed one.
    pub database: Option<PathBuf>,
    /// The URL of a newer database; `{month}` stands for year and month.
    pub url: String,
}

impl Default for GeoConfig {
    fn default() -> Self {
        Self {
            database: None,
            url: DEFAULT_URL.to_owned(),
        }
    }
}

/// A database that has been read and accepted.
pub struct Database {
    pub countries: Countries,
    pub file: SharedFile,
}

/// The database that this host uses now, and any problem with it.
#[derive(Clone, Default)]
pub struct InUse {
    /// `None` if no database is loaded, so that no address has a country.
    pub database: Option<Arc<Database>>,
    /// A human-readable reason why the intended database is not in use; empty if it is.
    pub problem: String,
}

/// The country database in use; clones share it.
#[derive(Clone, Default)]
pub struct Geo(watch::Sender<InUse>);

impl Geo {
    /// The country of an address, if it has one that is known.
    pub fn country_of(&self, address: IpAddr) -> Option<Country> {
        self.0
            .borrow()
            .database
            .as_ref()
            .and_then(|database| database.countries.of(address))
    }

    /// The current database and problem.
    pub fn current(&self) -> InUse {
        self.0.borrow().clone()
    }

    /// Subscribes to the database in use and every change of it.
    pub fn subscribe(&self) -> watch::Receiver<InUse> {
        self.0.subscribe()
    }

    /// Replaces the database.
    pub fn take(&self, database: Database) {
        self.0.send_replace(InUse {
            database: Some(Arc::new(database)),
            problem: String::new(),
        });
    }

    /// Sets the problem, or clears it with an empty text. The database stays.
    pub fn set_problem(&self, problem: String) {
        self.0.send_if_modified(|in_use| {
            let is_new = in_use.problem != problem;
            in_use.problem = problem;
            is_new
        });
    }
}

impl Database {
    /// Reads a database from the bytes of its file.
    pub fn read(bytes: &[u8]) -> anyhow::Result<Self> {
        Ok(Self {
            countries: Countries::read(bytes)?,
            file: SharedFile::of(bytes),
        })
    }

    /// Reads a database from a file of this machine.
    pub fn open(path: &Path) -> anyhow::Result<Self> {
        let read = || {
            // The extra byte reveals a file that is too large. An anonymous mapping is used because
            // its pages go back to the system; the allocator would keep them resident for reuse.
            let mut bytes = MmapMut::map_anon(MAX_COUNTRIES_BYTES + 1)?;
            let length = io::copy(
                &mut File::open(path)?.take(bytes.len() as u64),
                &mut bytes.as_mut(),
            )?;
            io::Result::Ok((bytes, usize::try_from(length).unwrap_or_default()))
        };
        let (bytes, length) = read().with_context(|| format!("read {}", path.display()))?;
        Self::read(bytes.get(..length).unwrap_or_default())
            .with_context(|| path.display().to_string())
    }
}

/// The database of the installation that this program belongs to.
pub fn installed_path() -> Option<PathBuf> {
    let program = std::env::current_exe().ok()?;
    Some(program.parent()?.join(INSTALLED_PATH))
}
