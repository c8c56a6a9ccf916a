//! Checks a repository, and repairs it enough for the next backup to be complete.
//!
//! restic never stores data again that its index lists, so a repair removes lost and corrupt packs
//! from the index. It rewrites no snapshot: an old backup is complete again once a new one has
//! stored the same data.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read};
use std::path::Path;

use data_encoding::HEXLOWER;
use log_format::event::{DataShare, Integrity, Problem};
use ring::digest::{Context, SHA256};

use super::Repository;
use super::call::Call;
use super::failure::{Cause, Failure};
use super::location::Backend;
use super::snapshots::{Listing, TAG, is_id};
use crate::problem::IoContext;
use crate::records;

/// The maximum number of repair rounds. One kind of damage can hide another: a bad index, then a
/// lost pack, then a corrupt one.
const MAX_REPAIRS: usize = 3;
/// The maximum number of corrupt files that one repair handles. restic keeps a copy of each pack in
/// memory.
const MAX_CORRUPT_FILES: usize = 64;
/// The subfolder of a repository for the corrupt files that restic cannot remove.
const DAMAGED_FOLDER: &str = "damaged";
/// The messages of a check about files that the index should no longer name.
const STALE_INDEX: [&str; 4] = [
    "does not exist",
    "unexpected file size",
    "error loading index",
    "Load(<",
];

/// A file whose contents do not match its name.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum CorruptFile {
    Pack(String),
    /// A snapshot's file, by the first digits of its id, which are all that restic prints.
    Snapshot(String),
}

/// The damage that `restic check` has reported.
#[derive(Default)]
struct Damage {
    corrupt_files: BTreeSet<CorruptFile>,
    has_stale_index: bool,
    has_unreadable_tree: bool,
}

impl Damage {
    fn record_line(&mut self, line: &str) {
        let id = |rest: &str| {
            rest.split(|character: char| !character.is_ascii_hexdigit())
                .next()
                .filter(|id| is_id(id))
                .map(str::to_owned)
        };
        let pack = (line.strip_prefix("Pack ID does not match, want ")).or_else(|| {
            line.strip_prefix("pack ")
                .filter(|rest| rest.contains(" errors: ["))
        });
        let snapshot = line
            .split_once("<snapshot/")
            .filter(|(_, rest)| rest.contains("invalid data"));
        let corrupt_file = (pack.and_then(id).map(CorruptFile::Pack))
            .or_else(|| id(snapshot?.1).map(CorruptFile::Snapshot));
        if self.corrupt_files.len() < MAX_CORRUPT_FILES {
            self.corrupt_files.extend(corrupt_file);
        }
        // Ignore indented lines, which may contain the name of a guest's file.
        self.has_stale_index |=
            !line.starts_with(' ') && STALE_INDEX.iter().any(|phrase| line.contains(phrase));
        self.has_unreadable_tree |= line.trim_start().starts_with("decrypting blob");
    }

    fn can_corrupt_backups(&self) -> bool {
        !self.corrupt_files.is_empty() || self.has_stale_index || self.has_unreadable_tree
    }
}

impl Repository<'_> {
    /// Checks the repository and repairs it. After a repair, `listing` has the snapshots that are
    /// left.
    pub(super) fn check(
        &self,
        mut share: Option<DataShare>,
        may_repair: bool,
        listing: &mut Listing,
    ) -> Result<Integrity, Failure> {
        let mut repairs = 0;
        loop {
            let Some((damage, problem)) = self.find_damage(share)? else {
                return Ok(Integrity::Whole);
            };
            if !damage.can_corrupt_backups() && (repairs > 0 || !may_repair) {
                return Ok(Integrity::LacksData(problem));
            }
            if !may_repair || repairs >= MAX_REPAIRS {
                return Ok(Integrity::Damaged(problem));
            }
            tracing::warn!("repairing a repository: {problem}");
            if let Err(failure) = self.repair(&damage) {
                let detail = format!(
                    "{}; its repair has failed: {}",
                    problem.detail, failure.problem.detail
                );
                return Ok(Integrity::Damaged(Problem::new(problem.code, detail)));
            }
            // Only reading the packs shows which of them holds the unreadable tree.
            if damage.has_unreadable_tree && damage.corrupt_files.is_empty() {
                share = Some(DataShare::WHOLE);
            }
            *listing = self.list(TAG)?;
            repairs += 1;
        }
    }

    fn find_damage(&self, share: Option<DataShare>) -> Result<Option<(Damage, Problem)>, Failure> {
        let damage = RefCell::new(Damage::default());
        let note = |line: &str| damage.borrow_mut().record_line(line);
        let scope_option = share.map_or("--with-cache".to_owned(), |share| {
            format!("--read-data-subset={share}")
        });
        // Without this option, version 0.14 puts its temporary cache into the sandbox's memory.
        let call = Call {
            on_error_line: Some(&note),
            ..Call::reading(&["check", "--cache-dir=/cache", &scope_option])
        };
        match self.run(&call, &mut |_| {}) {
            Err(Failure {
                cause: Cause::Damaged | Cause::BadParent,
                problem,
            }) => Ok(Some((damage.take(), problem))),
            result => result.map(|()| None),
        }
    }

    fn repair(&self, damage: &Damage) -> Result<(), Failure> {
        let mut salvage = Call::writing(&["repair", "packs", "--no-cache"]);
        let can_salvage = self.help("repair").is_ok_and(|help| help.contains("packs"))
            && !self.help("repair packs")?.contains("experimental");
        let mut has_packs = false;
        for file in &damage.corrupt_files {
            match (file, &self.location.backend) {
                (CorruptFile::Pack(id), _) if can_salvage => {
                    salvage.arguments.push(id.clone());
                    has_packs = true;
                }
                (_, Backend::Folder(folder)) => {
                    set_aside(folder, file).failed_to("set a damaged file aside")?
                }
                (_, Backend::Web(_) | Backend::Ssh(_)) => {
                    let (folder, id) = file.folder_and_prefix();
                    let advice = format!(
                        "this restic cannot remove {folder}/{id:.10}…; move that file away on the server"
                    );
                    return Err(crate::problem::failed(advice).into());
                }
            }
        }
        let index: &[&str] = if can_salvage {
            &["repair", "index"]
        } else {
            &["rebuild-index"]
        };
        self.run_when_unlocked(
            &Call::writing(&[index, &["--no-cache"]].concat()),
            &mut |_| {},
        )?;
        if has_packs {
            self.run_when_unlocked(&salvage, &mut |_| {})
        } else {
            Ok(())
        }
    }
}

impl CorruptFile {
    /// The file's folder in a repository, and the prefix of its name.
    fn folder_and_prefix(&self) -> (String, &str) {
        match self {
            Self::Pack(id) => (format!("data/{id:.2}"), id),
            Self::Snapshot(id) => ("snapshots".to_owned(), id),
        }
    }
}

/// Moves a file into [`DAMAGED_FOLDER`], if its hash proves that it is corrupt.
fn set_aside(repository: &Path, file: &CorruptFile) -> io::Result<()> {
    let (folder, id) = file.folder_and_prefix();
    let repository = fs::canonicalize(repository)?;
    let from = repository.join(folder);
    let to = repository.join(DAMAGED_FOLDER);
    fs::create_dir_all(&to)?;
    if fs::canonicalize(&from)? != from || fs::canonicalize(&to)? != to {
        return Err(io::Error::other("its way leads through a link"));
    }
    for entry in fs::read_dir(&from)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.starts_with(id) && hash_of(&from.join(&name))? != name {
            fs::rename(from.join(&name), to.join(&name))?;
        }
    }
    Ok(())
}

fn hash_of(path: &Path) -> io::Result<String> {
    let file = records::open_regular_file(path)?;
    let mut hash = Context::new(&SHA256);
    let mut chunk = Vec::new();
    while (&file).take(1 << 20).read_to_end(&mut chunk)? != 0 {
        hash.update(&chunk);
        chunk.clear();
    }
    Ok(HEXLOWER.encode(hash.finish().as_ref()))
}
