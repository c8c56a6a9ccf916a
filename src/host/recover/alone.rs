//! Makes a new cluster of one host from the data of this host.
//!
//! ```text
//!  old data directory ──copied, chapters linked──> new one: old chapters, old entries,
//!        (unchanged)                               ClusterForced + HostRemoved for the others
//!  new authority, certificate, keys                             │
//!        └──────────────> palisade.toml names all of it, in one rename <┘
//! ```
//!
//! Before that rename nothing has changed for the host, and the old configuration stays beside the
//! new one. The chain of seals continues: chapters that were cut before are sealed for the old
//! cluster, and the first chapter of the new one has the `ClusterForced` event. The new log begins
//! after the old cluster's chapters. New hosts must fetch those chapters, because sealing them from
//! entries would give them the new cluster's id.

#![expect(
    clippy::disallowed_methods,
    reason = "offline work on a host's own files"
)]

use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use actuators::system;
use anyhow::{Context, anyhow, ensure};
use config::provision::{self, FirewallSwitch, NewCluster, NewHost};
use config::secret_files::SECRET_KEYS;
use config::{Config, rewrite};
use consensus::core::members_after;
use consensus::core::membership::Change;
use log_format::chapter;
use log_format::disk::{Disk, NO_LINK, StdDisk, chown_to_directory_owner};
use log_format::event::{ClusterForced, Event, HostEvent, HostRemoved, MembershipEvent};
use log_format::history::History;
use log_format::ids::{ChapterNumber, ClusterId, HostId, LogIndex, OriginSequence, Term};
use log_format::reserve::SpaceLimits;
use log_format::spool::{Spool, SpoolItem, SpoolOptions, SpoolRecord, SpoolSetup};
use log_format::wal::{
    self, Batch, ConfState, Durability, HardState, LogEntry, LogPosition, Recovered, Wal,
    WalIdentity,
};
use node::{SealOrder, panic_open, seal};
use plumbing::whole_file::{self, Draft};

use super::replayed::{self, ReplayedLog};
use super::{RecoverError, Refusal, with_suffix};
use crate::runtime::storage::data_dir::{DataDirectory, INCARNATION, METRICS_TOKEN};
use crate::shared_files;

/// Suffix of an unfinished data directory. The next attempt removes it.
const UNFINISHED_SUFFIX: &str = ".recovering";
/// How many hexadecimal digits of the new cluster's id go into the names of its files.
const ID_TAG_DIGITS: usize = 8;
/// How many bytes of log entries are copied at once.
const COPY_CHUNK_BYTES: u64 = 1 << 20;
/// How many spooled observations are copied at once.
const COPY_BATCH_RECORDS: usize = 256;
/// Small files that are copied: the host's identity, its panic-open switch, the addresses of names
/// in its configuration, the token for monitoring, and the pending direct alerts.
const OWN_FILES: [&str; 7] = [
    "starts",
    INCARNATION,
    "tls/witness.key",
    panic_open::FILE,
    "names",
    METRICS_TOKEN,
    "direct-alerts.json",
];

/// The result of a forced recovery.
#[derive(Debug)]
pub struct Forced {
    pub previous: ClusterId,
    pub cluster: ClusterId,
    pub host: HostId,
    /// The last entry of the old cluster that is kept.
    pub kept: LogIndex,
    /// The last entry that this host knew to be committed.
    pub committed: LogIndex,
    /// The entry that records the recovery.
    pub written: LogIndex,
    /// The entry up to which the attacks are gone, because the newest saved states were lost.
    pub attacks_lost_upto: Option<LogIndex>,
    pub removed: Vec<HostId>,
    pub data: PathBuf,
    pub old_data: PathBuf,
    /// A copy of the old configuration.
    pub old_configuration: PathBuf,
    /// The path of the new CA's key.
    pub ca_key: PathBuf,
}

/// Turns the stopped host into a new cluster, and rewrites its configuration file for that cluster.
pub fn force_new_cluster(configuration: &Path) -> Result<Forced, RecoverError> {
    let read = || {
        config::text_file::read_toml(configuration)
            .with_context(|| format!("read {}", configuration.display()))
    };
    let text = read()?;
    let config = config::parse(configuration, &text).map_err(anyhow::Error::from)?;
    let cluster = ClusterId::new(system::random()?);
    let id_tag: String = cluster.to_string().chars().take(ID_TAG_DIGITS).collect();
    let new_text = new_config_text(&config, &text, cluster, &id_tag)?;
    let new_config = config::parse(configuration, &new_text).map_err(anyhow::Error::from)?;
    // The data is kept, so the host keeps the incarnation that the log has recorded.
    let incarnation = DataDirectory::open(&config.data)
        .incarnation()
        .map_err(anyhow::Error::from)?;
    let identity = |config: &Config| WalIdentity {
        cluster: config.cluster.id,
        host: config.host,
        incarnation,
    };
    // The open WAL keeps the directory locked until the new configuration is in place.
    let (wal, recovered) = Wal::open(
        Arc::new(StdDisk),
        &config.data,
        replayed::wal_setup(identity(&config)),
    )?;
    let replayed = ReplayedLog::fold(&config.data, &wal.reader())?;
    let unfinished = with_suffix(&config.data, UNFINISHED_SUFFIX);
    remove(&unfinished)?;
    let host = config.host;
    if !replayed.members.voters.contains(&host) && !replayed.members.learners.contains(&host) {
        return Err(Refusal::Removed(host).into());
    }
    let new_directory = NewDataDirectory {
        data: &unfinished,
        old: &config.data,
        identity: (identity(&config), identity(&new_config)),
        replayed: &replayed,
    };
    let (written, removed) = new_directory.make(&wal, &recovered)?;
    fs::rename(&unfinished, &new_config.data)
        .with_context(|| format!("make {}", new_config.data.display()))?;
    sync_parent(&new_config.data)?;
    make_identity(&new_config)?;
    let old_configuration = with_suffix(configuration, &format!(".before-{id_tag}"));
    replace_configuration(configuration, &new_text, &old_configuration)?;
    Ok(Forced {
        previous: config.cluster.id,
        cluster,
        host,
        kept: recovered.last.index,
        committed: recovered.hard_state.commit,
        written,
        attacks_lost_upto: replayed.attacks_lost_upto,
        removed,
        data: new_config.data,
        old_data: config.data,
        old_configuration,
        ca_key: new_config.cluster.ca_key,
    })
}

/// Builds the text of the new cluster's configuration. The host keeps its engine service and its
/// pools, although its data directory gets another name.
fn new_config_text(
    old: &Config,
    text: &str,
    cluster: ClusterId,
    id_tag: &str,
) -> anyhow::Result<String> {
    let text = rewrite::for_another_cluster(text, cluster, id_tag)?;
    if !old.engines.exists() || config::parse(&old.file, &text)?.engines == old.engines {
        return Ok(text);
    }
    let folder = std::path::absolute(&old.engines)?;
    let advice = || {
        format!(
            "add `engines = {folder:?}` to `vps` in {}, and run this again",
            old.file.display()
        )
    };
    rewrite::with_engines(&text, &folder).with_context(advice)
}

/// A new data directory that is not finished yet.
struct NewDataDirectory<'a> {
    data: &'a Path,
    old: &'a Path,
    /// The old identity and the new one.
    identity: (WalIdentity, WalIdentity),
    replayed: &'a ReplayedLog,
}

impl NewDataDirectory<'_> {
    fn make(
        &self,
        old: &Wal<StdDisk>,
        recovered: &Recovered,
    ) -> anyhow::Result<(LogIndex, Vec<HostId>)> {
        StdDisk.create_dir(self.data)?;
        self.link_chapters(recovered.last.index)?;
        self.link_states(recovered.last.index)?;
        let (_, founders) = wal::oldest_base_and_members(&StdDisk, self.old)?
            .context("the log has no beginning")?;
        let mut wal = Wal::create(
            Arc::new(StdDisk),
            self.data,
            replayed::wal_setup(self.identity.1),
            founders,
        )?;
        self.start_log_after_chapters(&mut wal, recovered)?;
        // A chapter that was cut and not sealed yet is sealed from its entries.
        let cut = self
            .replayed
            .model
            .chapters()
            .last_cut()
            .map_or(LogIndex::default(), |(_, last)| last);
        copy_entries(old, &mut wal, recovered, cut)?;
        self.seal_cut_chapters(&wal)?;
        self.start_log_after_chapters(&mut wal, recovered)?;
        copy_entries(old, &mut wal, recovered, recovered.last.index)?;
        let recovery_index = self.append_recovery(&mut wal, recovered)?;
        self.save_older_state(&wal)?;
        drop(wal);
        self.copy_spool()?;
        for name in OWN_FILES {
            self.copy_own_file(name)?;
        }
        self.link_folder(shared_files::FOLDER)?;
        self.link_folder(SECRET_KEYS)?;
        Ok((recovery_index, self.other_hosts()))
    }

    /// The hosts that are removed.
    fn other_hosts(&self) -> Vec<HostId> {
        let host = self.identity.0.host;
        let ConfState { voters, learners } = &self.replayed.members;
        let members = self.replayed.model.members().map(|member| member.host);
        let mut others: Vec<HostId> = voters
            .iter()
            .chain(learners)
            .copied()
            .chain(members)
            .collect();
        others.retain(|other| *other != host);
        others.sort_unstable();
        others.dedup();
        others
    }

    /// Hard-links the chapters into the new directory, which is safe because their files never
    /// change. Chapters after the end of the log are left out: the host was still fetching them
    /// when it stopped.
    fn link_chapters(&self, last: LogIndex) -> anyhow::Result<()> {
        let chapters = chapter::directory(self.data);
        StdDisk.create_dir(&chapters)?;
        for seal in chapter::read_seals(&StdDisk, self.old)?
            .iter()
            .take_while(|seal| seal.last.index <= last)
        {
            let [from, to] =
                [self.old, self.data].map(|data| chapter::directory_of(data, seal.chapter));
            StdDisk.create_dir(&to)?;
            for file in chapter::file_names() {
                link_or_copy(&from.join(file), &to.join(file))?;
            }
            StdDisk.sync_dir(&to)?;
        }
        Ok(StdDisk.sync_dir(&chapters)?)
    }

    /// Hard-links the saved states into the new directory, which is safe because their files never
    /// change.
    fn link_states(&self, last: LogIndex) -> anyhow::Result<()> {
        let states = log_format::state::directory(self.data);
        StdDisk.create_dir(&states)?;
        for header in node::state::headers((&StdDisk, self.old))
            .into_iter()
            .filter(|header| header.last <= last)
        {
            link_or_copy(&header.name.path(self.old), &header.name.path(self.data))?;
        }
        Ok(StdDisk.sync_dir(&states)?)
    }

    /// Saves the older state from which the replay had to begin. A normal start would not accept
    /// that state, because the newest seal still names other voters.
    fn save_older_state(&self, wal: &Wal<StdDisk>) -> anyhow::Result<()> {
        let Some(upto) = self.replayed.attacks_lost_upto else {
            return Ok(());
        };
        let history = History::new(Arc::new(StdDisk), self.data, wal.reader());
        let older = node::state::newest_past_state(&history, upto);
        let (header, replayed) = older.context("the state of the past cannot be read again")?;
        node::state::promote_past_state(&history, &header, &replayed)
    }

    /// Hard-links a folder of files that the log refers to. No other host has these files any more.
    fn link_folder(&self, folder: &str) -> anyhow::Result<()> {
        let [from, to] = [self.old, self.data].map(|data| data.join(folder));
        if !from.exists() {
            return Ok(());
        }
        StdDisk.create_dir(&to)?;
        for name in StdDisk.list(&from)? {
            link_or_copy(&from.join(&name), &to.join(&name))?;
        }
        Ok(StdDisk.sync_dir(&to)?)
    }

    /// Seals the chapters that were cut but not sealed. The seals name the old cluster, which may
    /// have published them already.
    fn seal_cut_chapters(&self, wal: &Wal<StdDisk>) -> anyhow::Result<()> {
        let history = History::new(Arc::new(StdDisk), self.data, wal.reader());
        let mut seals = history.seals()?;
        loop {
            let previous = seals.pop();
            let chapter =
                ChapterNumber::new(previous.as_ref().map_or(0, |seal| seal.chapter.get()) + 1);
            let first = previous
                .as_ref()
                .map_or(LogIndex::default(), |seal| seal.last.index)
                .next();
            let Some(cut) = self.replayed.model.chapters().get(chapter) else {
                return Ok(());
            };
            let order = SealOrder {
                chapter,
                first,
                last: cut.last,
                previous,
            };
            seals.push(seal::seal(
                &StdDisk,
                self.data,
                self.identity.0.cluster,
                &history,
                &order,
                &mut || {},
            )?);
        }
    }

    /// Makes the log begin after the existing chapters, which belong to the old cluster.
    fn start_log_after_chapters(
        &self,
        wal: &mut Wal<StdDisk>,
        recovered: &Recovered,
    ) -> anyhow::Result<()> {
        let seals = chapter::read_seals(&StdDisk, self.data)?;
        if let Some(seal) = seals
            .last()
            .filter(|seal| wal.reader().base().index < seal.last.index)
        {
            wal.reset(
                seal.last,
                &seal.members,
                hard_state_with_commit(recovered, seal.last.index),
            )?;
        }
        Ok(())
    }

    /// Appends the record of the recovery and each membership change, so that a replay arrives at
    /// the same members.
    fn append_recovery(
        &self,
        wal: &mut Wal<StdDisk>,
        recovered: &Recovered,
    ) -> anyhow::Result<LogIndex> {
        let WalIdentity { cluster, host, .. } = self.identity.0;
        let last = recovered.last.index;
        let term = Term::new(
            recovered
                .hard_state
                .term
                .max(recovered.last.term)
                .get()
                .saturating_add(1),
        );
        let others = self.other_hosts();
        let mut members: Vec<HostId> = others.iter().copied().chain([host]).collect();
        members.sort_unstable();
        let by = replayed::operator();
        let forced = ClusterForced {
            host,
            previous: cluster,
            members,
            last,
            by: by.clone(),
        };
        let removed = self
            .replayed
            .model
            .members()
            .map(|member| member.host)
            .filter(|other| *other != host);
        let removed = removed.map(|host| {
            Event::Host(HostEvent::Removed(HostRemoved {
                host,
                by: by.clone(),
            }))
        });
        let forced_event = Event::Membership(MembershipEvent::ClusterForced(forced));
        let events = std::iter::once(forced_event).chain(removed).collect();
        let first = LogPosition {
            term,
            index: last.next(),
        };
        let mut entries = vec![replayed::new_entry(
            first,
            host,
            self.replayed.model.last_accepted_at(),
            events,
        )?];
        let conf_state = self.change_members(host, term, &mut entries)?;
        replayed::append_committed(wal, host, term, &entries, Some(&conf_state))
    }

    fn change_members(
        &self,
        host: HostId,
        term: Term,
        entries: &mut Vec<LogEntry>,
    ) -> anyhow::Result<ConfState> {
        let mut members = self.replayed.members.clone();
        let promoted = members
            .learners
            .contains(&host)
            .then_some(Change::Promote(host));
        let leaving = members
            .voters
            .iter()
            .chain(&members.learners)
            .filter(|other| **other != host);
        let changes: Vec<Change> = promoted
            .into_iter()
            .chain(leaving.map(|other| Change::Remove(*other)))
            .collect();
        for change in changes {
            let index = entries
                .last()
                .map_or(LogIndex::default(), |entry| entry.index)
                .next();
            let entry = change
                .entry(LogPosition { term, index })
                .context("encode a change of members")?;
            members = members_after(members, &entry);
            entries.push(entry);
        }
        ensure!(
            members == ConfState::new([host], []),
            "the remaining members are {members:?} instead of this host alone"
        );
        Ok(members)
    }

    /// Copies the observations that no leader has accepted yet.
    fn copy_spool(&self) -> anyhow::Result<()> {
        if !self.old.join("spool").exists() {
            return Ok(());
        }
        let (old_identity, new_identity) = self.identity;
        let open = |data, identity| {
            let given_upto = OriginSequence::default();
            let options = SpoolOptions::default();
            let limits = SpaceLimits::NONE;
            let setup = SpoolSetup {
                identity,
                options,
                given_upto,
                limits,
                stamps: replayed::stamps(),
            };
            Spool::open(Arc::new(StdDisk), data, setup).map(|(spool, _)| spool)
        };
        let old = open(self.old, old_identity)?;
        let mut new = open(self.data, new_identity)?;
        let acknowledged = self
            .replayed
            .model
            .acknowledged_sequence(old_identity.host, old_identity.incarnation);
        let mut records: Vec<SpoolRecord> = Vec::new();
        for item in old.pending(acknowledged.next()) {
            match item? {
                SpoolItem::Record(record) => records.push(record),
                SpoolItem::Dropped(_) => {}
            }
            if records.len() >= COPY_BATCH_RECORDS {
                new.append(&std::mem::take(&mut records))?;
            }
        }
        if !records.is_empty() {
            new.append(&records)?;
        }
        Ok(())
    }

    fn copy_own_file(&self, name: &str) -> anyhow::Result<()> {
        let from = self.old.join(name);
        let to = self.data.join(name);
        if !from.exists() {
            return Ok(());
        }
        if let Some(directory) = to.parent() {
            StdDisk.create_dir(directory)?;
        }
        fs::copy(&from, &to).with_context(|| format!("copy {}", from.display()))?;
        chown_to_host_user(&to)?;
        sync_parent(&to)
    }
}

/// Copies the entries that the new log does not have yet, up to `last`.
fn copy_entries(
    old: &Wal<StdDisk>,
    new: &mut Wal<StdDisk>,
    recovered: &Recovered,
    last: LogIndex,
) -> anyhow::Result<()> {
    let reader = old.reader();
    let mut next = new.reader().last().index.next();
    while next <= last {
        let entries = reader.entries(next, last.next(), COPY_CHUNK_BYTES)?;
        let upto = entries
            .last()
            .ok_or_else(|| anyhow!("entry {next} is not in the log"))?
            .index;
        new.append(&Batch {
            hard_state: hard_state_with_commit(recovered, upto),
            entries: &entries,
            conf_state: None,
            durability: Durability::Sync,
        })?;
        next = upto.next();
    }
    Ok(())
}

/// Builds the Raft state in which all copied entries count as committed.
fn hard_state_with_commit(recovered: &Recovered, commit: LogIndex) -> HardState {
    HardState {
        term: recovered.hard_state.term,
        vote: None,
        commit,
    }
}

/// Creates a new CA and this host's certificate. The old cluster's certificates are not trusted.
fn make_identity(config: &Config) -> anyhow::Result<()> {
    let this_host = config
        .cluster
        .hosts
        .get(&config.host)
        .context("the configuration does not name this host")?;
    let host = NewHost {
        name: config.name.clone(),
        address: this_host.address,
        console: config.console.listen,
        plain_console: false,
        devices: Vec::new(),
        playback: None,
        firewall: FirewallSwitch::On,
    };
    let cluster = NewCluster {
        id: config.cluster.id,
        hosts: vec![host],
    };
    provision::provision_alone(&cluster, config.host, &config.cluster)?;
    let files = &config.cluster;
    for path in [&files.ca, &files.certificate, &files.key, &files.ca_key] {
        chown_to_host_user(path)?;
    }
    Ok(())
}

/// Syncs a new file, and gives it to the owner of its folder: root may recover a host that runs as
/// another user.
pub(super) fn chown_to_host_user(path: &Path) -> anyhow::Result<()> {
    let file = File::options()
        .read(true)
        .custom_flags(NO_LINK)
        .open(path)?;
    chown_to_directory_owner(&file, path)
        .with_context(|| format!("change the owner of {}", path.display()))?;
    Ok(file.sync_all()?)
}

/// Replaces the configuration in one step. The old one stays under another name.
fn replace_configuration(configuration: &Path, text: &str, old: &Path) -> anyhow::Result<()> {
    let not_replaced = || format!("replace {}", configuration.display());
    let draft =
        Draft::beside(configuration, whole_file::PRIVATE_MODE).with_context(not_replaced)?;
    let old_metadata = fs::metadata(configuration)?;
    draft.file().set_permissions(old_metadata.permissions())?;
    if rustix::process::geteuid().is_root() {
        fchown(
            draft.file(),
            Some(old_metadata.uid()),
            Some(old_metadata.gid()),
        )?;
    }
    link_or_copy(configuration, old)?;
    draft.commit(text.as_bytes()).with_context(not_replaced)
}

/// Links a file, or copies it where links are impossible. A missing file is skipped.
fn link_or_copy(from: &Path, to: &Path) -> anyhow::Result<()> {
    if !from.exists() || fs::hard_link(from, to).is_ok() {
        return Ok(());
    }
    // The target is on another file system, or on one without hard links.
    fs::copy(from, to).with_context(|| format!("copy {} to {}", from.display(), to.display()))?;
    chown_to_host_user(to)
}

fn remove(path: &Path) -> anyhow::Result<()> {
    let removed = if path.is_dir() {
        fs::remove_dir_all(path)
    } else {
        fs::remove_file(path)
    };
    match removed {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(error).with_context(|| format!("remove {}", path.display()))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

fn sync_parent(path: &Path) -> anyhow::Result<()> {
    let folder = path
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."));
    Ok(File::open(folder)?.sync_all()?)
}
