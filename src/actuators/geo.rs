//! The country database that this host uses. Replacing it takes effect for all users at once.

#![expect(clippy::disallowed_methods, reason = "this shell reads a host's own database")]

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

/// Where an installation has its database, seen from the folder of the program.
const INSTALLED: &str = "../share/palisade/countries.mmdb";
/// Where a free database is published, once a month.
pub const DEFAULT_URL: &str = "https://download.db-ip.com/free/dbip-country-lite-{month}.mmdb.gz";

/// What the start-up configuration says of countries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GeoConfig {
    /// The database until the cluster chooses one; `None`: the installed one.
    pub database: Option<PathBuf>,
    /// Where a newer one is; `{month}` stands for year and month.
    pub url: String,
}

impl Default for GeoConfig {
    fn default() -> Self {
        Self { database: None, url: DEFAULT_URL.to_owned() }
    }
}

/// A database that was taken.
pub struct Database {
    /// What it says.
    pub countries: Countries,
    pub file: SharedFile,
}

/// What this host uses now.
#[derive(Clone, Default)]
pub struct InUse {
    /// The database; `None`: no country is known.
    pub database: Option<Arc<Database>>,
    /// Why it is not the one that it should be, for people; empty if it is.
    pub problem: String,
}

/// The country database in use; clones share it.
#[derive(Clone, Default)]
pub struct Geo(watch::Sender<InUse>);

impl Geo {
    /// The country of an address, if it has one that is known.
    pub fn country_of(&self, address: IpAddr) -> Option<Country> {
        self.0.borrow().database.as_ref().and_then(|database| database.countries.of(address))
    }

    /// What is in use now.
    pub fn now(&self) -> InUse {
        self.0.borrow().clone()
    }

    /// The same, and every change of it.
    pub fn subscribe(&self) -> watch::Receiver<InUse> {
        self.0.subscribe()
    }

    /// Uses another database.
    pub fn take(&self, database: Database) {
        self.0.send_replace(InUse { database: Some(Arc::new(database)), problem: String::new() });
    }

    /// Says what is wrong, or that nothing is; the database stays.
    pub fn tell(&self, problem: String) {
        self.0.send_if_modified(|in_use| {
            let is_new = in_use.problem != problem;
            in_use.problem = problem;
            is_new
        });
    }
}

impl Database {
    /// Takes the bytes of a file.
    pub fn read(bytes: &[u8]) -> anyhow::Result<Self> {
        Ok(Self { countries: Countries::read(bytes)?, file: SharedFile::of(bytes) })
    }

    /// Takes a file of this machine.
    pub fn open(path: &Path) -> anyhow::Result<Self> {
        let read = || {
            // One byte more than it may have says that it is too large. These pages go back to the
            // system; the allocator would reuse them, and so keep them resident.
            let mut bytes = MmapMut::map_anon(MAX_COUNTRIES_BYTES + 1)?;
            let length = io::copy(&mut File::open(path)?.take(bytes.len() as u64), &mut bytes.as_mut())?;
            io::Result::Ok((bytes, usize::try_from(length).unwrap_or_default()))
        };
        let (bytes, length) = read().with_context(|| format!("read {}", path.display()))?;
        Self::read(bytes.get(..length).unwrap_or_default()).with_context(|| path.display().to_string())
    }
}

/// The database of the installation that this program belongs to.
pub fn installed() -> Option<PathBuf> {
    let program = std::env::current_exe().ok()?;
    Some(program.parent()?.join(INSTALLED))
}
