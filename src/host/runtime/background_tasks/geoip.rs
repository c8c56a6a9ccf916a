//! Uses the GeoIP database that the cluster has chosen, and checks new ones.
//!
//! ```text
//!  upload or download ──> checked against the one in use ──> shared files ──GeoDatabaseChosen──> every host
//! ```

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use actuators::fetch::{self, FetchError, FetchRequest, Fetched, Fetcher, Reason};
use actuators::geo::{Database, Geo, installed_path};
use api::ports::{GeoDatabase, GeoSource, OnSuspiciousDatabase};
use chrono::{DateTime, Months, Utc};
use config::{Config, URL_IS_EMPTY};
use hyper::StatusCode;
use log_format::event::SharedFile;
use log_format::time::Timestamp;
use projections::cluster::host_status::GeoStatus;
use projections::common::Refusal;
use sensors::{MAX_COUNTRIES_BYTES, Unsuitable};

use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::shared_files::SharedFiles;

/// How often to retry a file that could not be used.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// How often a persistent problem is logged again.
const REMIND_INTERVAL: Duration = Duration::from_secs(24 * 3_600);
/// How long a download may take: 4 MB over a slow line.
const FETCH_TIMEOUT: Duration = Duration::from_secs(120);
/// Placeholder for year and month in a URL.
const MONTH_PLACEHOLDER: &str = "{month}";

/// Background task that loads the chosen GeoIP database. Until the cluster has chosen one, the host
/// uses the database from its configuration or from the operating system.
pub(crate) struct GeoIpTask {
    chosen: Arc<ChosenDatabase>,
    /// The last attempt to load a database: the chosen file, whether this host had it, and the
    /// time.
    last_attempt: Option<(Option<(SharedFile, bool)>, Duration)>,
    /// When to log a persistent problem again; `None` while there is none.
    reminder: Option<Duration>,
}

struct ChosenDatabase {
    geo: Geo,
    files: Arc<SharedFiles>,
    host: Arc<HostHandle>,
    /// The database to use until the cluster has chosen one.
    fallback: Option<PathBuf>,
}

impl GeoIpTask {
    /// Loads the available database at once, so that sensors have it from their start.
    pub(crate) fn start(config: &Config, files: Arc<SharedFiles>, host: Arc<HostHandle>) -> Self {
        let fallback = config.geo.database.clone().or_else(installed_path);
        let chosen = ChosenDatabase {
            geo: Geo::default(),
            files,
            host,
            fallback,
        };
        chosen.load_chosen();
        Self {
            chosen: Arc::new(chosen),
            last_attempt: None,
            reminder: None,
        }
    }

    /// Returns the handle for looking up countries.
    pub(crate) fn geo(&self) -> Geo {
        self.chosen.geo.clone()
    }
}

impl BackgroundTask for GeoIpTask {
    const NAME: &'static str = "geoip";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let wanted = self.chosen.chosen_file();
        if self.chosen.is_chosen_in_use(wanted) {
            self.reminder = None;
            return BackgroundTaskOutcome::ok(Next::OnLog);
        }
        let now = self.chosen.host.clocks.now().monotonic;
        let attempt = wanted.map(|file| (file, self.chosen.files.has(&file)));
        let is_recent_attempt =
            |(before, at): &(_, Duration)| *before == attempt && now < *at + RETRY_INTERVAL;
        if !self.last_attempt.as_ref().is_some_and(is_recent_attempt) {
            self.last_attempt = Some((attempt, now));
            let chosen = Arc::clone(&self.chosen);
            let _ = tokio::task::spawn_blocking(move || chosen.load_chosen()).await; // The next run retries it.
        }
        let problem = self.chosen.geo.current().problem;
        if self.reminder.take_if(|due| *due <= now).is_some() && !problem.is_empty() {
            tracing::warn!(problem, "countries");
        }
        self.reminder.get_or_insert(now + REMIND_INTERVAL);
        let next = Next::OnLogOrAfter(RETRY_INTERVAL);
        if problem.is_empty() {
            BackgroundTaskOutcome::ok(next)
        } else {
            BackgroundTaskOutcome::failed(next, problem)
        }
    }
}

impl ChosenDatabase {
    /// The database file that the cluster has chosen.
    fn chosen_file(&self) -> Option<SharedFile> {
        let views = self.host.views();
        views
            .settings
            .current()
            .geo_database
            .as_ref()
            .map(|chosen| chosen.file)
    }

    fn is_chosen_in_use(&self, wanted: Option<SharedFile>) -> bool {
        let in_use = self.geo.current().database.map(|database| database.file);
        in_use.is_some() && (wanted.is_none() || in_use == wanted)
    }

    /// Loads the chosen database. If that fails, the current one stays in use.
    fn load_chosen(&self) {
        let wanted = self.chosen_file();
        if self.is_chosen_in_use(wanted) {
            return;
        }
        let mut problem = String::new();
        if let Some(file) = wanted {
            match self.open(file) {
                Ok(database) => return self.install(database),
                Err(error) => {
                    problem = format!("the cluster's database is not in use here: {error:#}")
                }
            }
        }
        if self.geo.current().database.is_none() {
            let fallback = self.fallback.as_deref().map(Database::open);
            match fallback {
                Some(Ok(database)) => self.install(database),
                Some(Err(error)) if problem.is_empty() => {
                    problem = format!(
                        "no country is known: {error:#}; `palisade geo update` fetches a database"
                    );
                }
                Some(Err(_)) | None => {}
            }
        }
        if !problem.is_empty() && problem != self.geo.current().problem {
            tracing::warn!(problem, "countries");
        }
        self.geo.set_problem(problem);
    }

    fn open(&self, file: SharedFile) -> anyhow::Result<Database> {
        match Database::open(&self.files.path(file.digest)) {
            Ok(database) if database.file == file => Ok(database),
            // `get` explains what is wrong, and removes a damaged file.
            Ok(_) | Err(_) => Database::read(&self.files.get(file.digest)?),
        }
    }

    fn install(&self, database: Database) {
        let digest = database.file.digest;
        let built_at = database.countries.built_at();
        tracing::info!(%digest, %built_at, "GeoIP database loaded");
        self.geo.take(database);
        self.host.wake_background_tasks();
    }
}

/// The status of the database, as this host reports it to the cluster.
pub(crate) fn status(geo: &Geo) -> GeoStatus {
    let in_use = geo.current();
    let database = in_use
        .database
        .map(|database| (database.file.digest, database.countries.built_at()));
    GeoStatus {
        database,
        problem: in_use.problem,
        ..GeoStatus::default()
    }
}

/// Checks new databases.
pub(crate) struct DatabaseValidator {
    pub(crate) geo: Geo,
    pub(crate) files: Arc<SharedFiles>,
    pub(crate) fetcher: Fetcher,
    pub(crate) url: String,
    pub(crate) host: Arc<HostHandle>,
}

impl DatabaseValidator {
    /// Checks a database against the one in use, and stores it for all hosts.
    pub(crate) async fn prepare(
        &self,
        source: GeoSource,
        on_suspicious: OnSuspiciousDatabase,
    ) -> Result<GeoDatabase, Refusal> {
        let now = self.host.clocks.now().wall;
        let bytes = match source {
            GeoSource::Upload(bytes) => bytes,
            GeoSource::Configured if self.url.is_empty() => {
                return Err(refusal("not_fetched", None, URL_IS_EMPTY.to_owned()));
            }
            GeoSource::Configured => self
                .fetch(now)
                .await
                .map_err(|error| refusal("not_fetched", None, error.to_string()))?,
        };
        let geo = self.geo.clone();
        let files = Arc::clone(&self.files);
        let examined = tokio::task::spawn_blocking(move || {
            validate_and_store(&geo, &files, bytes, on_suspicious, now)
        })
        .await;
        examined.map_err(|error| refusal("not_examined", None, error.to_string()))?
    }

    /// Downloads this month's database, or last month's if this month's is not published yet.
    async fn fetch(&self, now: Timestamp) -> Result<Vec<u8>, FetchError> {
        let get = |url: String| async move {
            let wanted = FetchRequest {
                url: &url,
                max_bytes: MAX_COUNTRIES_BYTES,
                within: FETCH_TIMEOUT,
                known_version: None,
            };
            self.fetcher
                .with_hosts(self.host.hosts_addresses())
                .fetch(wanted)
                .await
        };
        let fetched = match get(url_for_month(&self.url, now, 0)).await {
            Err(FetchError {
                reason: Reason::Status(StatusCode::NOT_FOUND),
                ..
            }) if self.url.contains(MONTH_PLACEHOLDER) => {
                get(url_for_month(&self.url, now, 1)).await?
            }
            fetched => fetched?,
        };
        match fetched {
            Fetched::File { bytes, version: _ } => Ok(bytes),
            Fetched::Unchanged => Ok(Vec::new()), // Only a request with an ETag gets this answer.
        }
    }
}

fn validate_and_store(
    geo: &Geo,
    files: &SharedFiles,
    bytes: Vec<u8>,
    on_suspicious: OnSuspiciousDatabase,
    now: Timestamp,
) -> Result<GeoDatabase, Refusal> {
    let not_a_database = |detail: String| {
        refusal(
            "not_a_database",
            Some("database"),
            format!("database: {detail}"),
        )
    };
    let bytes = fetch::unpack(bytes, MAX_COUNTRIES_BYTES)
        .map_err(|error| not_a_database(error.to_string()))?;
    let new = Database::read(&bytes).map_err(|error| not_a_database(format!("{error:#}")))?;
    let current = geo.current().database;
    match new
        .countries
        .check_as_replacement(current.as_ref().map(|current| &current.countries), now)
    {
        Ok(()) => {}
        Err(Unsuitable::Changed { .. }) if on_suspicious == OnSuspiciousDatabase::Accept => {}
        Err(change @ Unsuitable::Changed { .. }) => {
            return Err(refusal("countries_change", None, change.to_string()));
        }
        Err(
            unfit @ (Unsuitable::FewCountries { .. }
            | Unsuitable::FromFuture { .. }
            | Unsuitable::Older { .. }),
        ) => {
            return Err(not_a_database(unfit.to_string()));
        }
    }
    let file = files
        .put(&bytes)
        .map_err(|error| refusal("not_kept", None, error.to_string()))?;
    Ok(GeoDatabase {
        file,
        built_at: new.countries.built_at(),
    })
}

fn refusal(code: &str, field: Option<&str>, detail: String) -> Refusal {
    Refusal {
        field: field.map(str::to_owned),
        ..Refusal::new(code, detail)
    }
}

/// Replaces the month placeholder in a URL with the month that was `months_ago` months before
/// `now`.
fn url_for_month(url: &str, now: Timestamp, months_ago: u32) -> String {
    let seconds = i64::try_from(now.since(Timestamp::ZERO).as_secs()).unwrap_or_default();
    let date: Option<DateTime<Utc>> = DateTime::from_timestamp(seconds, 0);
    let date = date
        .and_then(|now| now.checked_sub_months(Months::new(months_ago)))
        .unwrap_or_default();
    url.replace(MONTH_PLACEHOLDER, &date.format("%Y-%m").to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_names_this_month_or_the_one_before() {
        let january = Timestamp::from_seconds(1_768_435_200); // 2026-01-15
        let url = "https://example.net/{month}.mmdb.gz";
        assert_eq!(
            url_for_month(url, january, 0),
            "https://example.net/2026-01.mmdb.gz"
        );
        assert_eq!(
            url_for_month(url, january, 1),
            "https://example.net/2025-12.mmdb.gz"
        );
        assert_eq!(
            url_for_month("https://example.net/a", january, 1),
            "https://example.net/a"
        );
    }
}
