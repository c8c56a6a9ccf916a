//! Lists the files of an old machine, and works out what a pass of the migration must send and
//! remove.

use std::collections::{BTreeMap, BTreeSet};

use engine_protocol::{ImportPass, ListedFile, Listing};

use super::facts::{Facts, State};
use super::mounts::{KERNEL_FOLDERS, Mount, MountHandling, is_within};
use super::record::{INTERFACES_FILE, RECORD_FILE, Record};
use super::script::{self, quoted};

/// A container has only the user and group ids below this number. The engine service gives files
/// with higher ids to `nobody`.
const CONTAINER_ID_LIMIT: u32 = 65_536;
const NOBODY: u32 = 65_534;
const SET_USER_ID: u32 = 0o4000;
const SET_GROUP_ID: u32 = 0o2000;
const BLOCK_BYTES: u64 = 512;
/// Where the server keeps the originals of the files that were changed for a container.
const SET_ASIDE_FOLDER: &str = "/var/lib/palisade/set-aside";

/// Which of a machine's files are listed. Everything that is not named here is copied.
#[derive(Debug, Clone, Default)]
pub(super) struct Selection {
    /// The paths of `--exclude`.
    pub(super) excluded: BTreeSet<String>,
    /// The mounts that are copied as empty folders, each with the reason.
    pub(super) left_out_mounts: BTreeMap<String, String>,
    pub(super) swap_files: Vec<String>,
    /// The mounts whose files are copied, without the root.
    pub(super) mounts: BTreeMap<String, Mount>,
}

/// The list of a machine's files.
#[derive(Debug, Default)]
pub(super) struct Files {
    pub(super) listing: Listing,
    /// The root, and each mount and subvolume below it.
    pub(super) parts: Vec<Part>,
    /// The paths that not even root can read.
    pub(super) unreadable: Vec<String>,
    /// The excluded paths and the swap files that exist.
    pub(super) skipped: BTreeSet<String>,
    /// The paths whose owner or group a container does not have.
    pub(super) with_foreign_owner: Vec<String>,
    /// The machine's state after the last file was listed.
    pub(super) state: State,
    /// The paths of each file with several hard links, by its device and its inode.
    hard_links: BTreeMap<(u64, u64), Vec<Vec<u8>>>,
}

/// The files on one file system.
#[derive(Debug, Default, Clone, PartialEq, Eq, serde::Serialize)]
pub(super) struct Part {
    pub(super) folder: String,
    pub(super) files: u64,
    /// The size without holes, and with hard links counted once.
    pub(super) bytes: u64,
}

/// What a later pass would do.
pub(super) struct Changes {
    pub(super) pass: ImportPass,
    /// The paths that it removes, each with the number of the machine's files at and below it.
    pub(super) removals: Vec<(String, u64)>,
    /// The mounts of earlier passes that are gone, although the server has files of them.
    pub(super) lost_mounts: BTreeSet<String>,
}

impl Selection {
    pub(super) fn of(facts: &Facts, excluded: BTreeSet<String>) -> Self {
        let mut selection = Self {
            excluded,
            swap_files: facts.swap_files.clone(),
            ..Self::default()
        };
        // A folder comes before those below it.
        for (folder, mount) in facts
            .state
            .mounts
            .iter()
            .filter(|(folder, _)| *folder != "/")
        {
            let is_hidden = selection
                .left_out_mounts
                .keys()
                .any(|named| is_within(folder, named));
            match mount.handling() {
                _ if is_hidden || selection.is_excluded(folder) => {}
                MountHandling::Copied => _ = selection.mounts.insert(folder.clone(), mount.clone()),
                MountHandling::Named(reason) => {
                    _ = selection.left_out_mounts.insert(folder.clone(), reason)
                }
                MountHandling::Kernel => {}
            }
        }
        selection
    }

    fn is_excluded(&self, path: &str) -> bool {
        self.excluded
            .iter()
            .any(|excluded| is_within(path, excluded))
    }

    pub(super) fn to_record(&self) -> Record {
        let disks = self.mounts.values().filter(|mount| !mount.is_in_memory());
        Record {
            excluded: self.excluded.clone(),
            mounts: disks.map(|mount| mount.folder.clone()).collect(),
        }
    }

    /// The script that prints the machine's time, a record for each path, an empty record, and the
    /// machine's state. `find` enters every file system and subvolume that is not excluded.
    pub(super) fn listing_script(&self) -> String {
        let any_of = |paths: &mut dyn Iterator<Item = &String>| {
            String::from_iter(
                paths.map(|path| format!(" -o -path {}", quoted(&literal_pattern(path)))),
            )
        };
        let skipped = any_of(&mut self.excluded.iter().chain(&self.swap_files));
        let named = any_of(&mut self.left_out_mounts.keys());
        let kernel = String::from_iter(KERNEL_FOLDERS.map(|folder| format!(" -o -path .{folder}")));
        let entry = format!("-printf '%D %i %b %n {}'", ListedFile::FORMAT);
        format!(
            "cd / && date +%s.%N && printf '\\0' || exit 2\n\
             find . \\( -false{skipped} \\) -prune -printf 'skipped %p\\0' \
             -o \\( -type f -o -type d \\) \\( ! -readable -o -type d ! -executable \\) -prune -printf 'unreadable %p\\0' \
             -o \\( -false{kernel}{named} \\) -prune {entry} -o {entry}\n\
             code=$?\nprintf '\\0'\n{}\nexit $code",
            script::STATE
        )
    }

    /// Whether an error of `find` is about a path that is not copied anyway. A path that root may
    /// not enter, or that leads back to a folder above it, is added to `denied`.
    pub(super) fn explains_error(&self, error: &str, denied: &mut Vec<String>) -> bool {
        let Some((_, rest)) = error.split_once("'.") else {
            return false;
        };
        let Some((path, reason)) = rest
            .split_once("' is part")
            .or_else(|| rest.rsplit_once("': "))
        else {
            return false;
        };
        if self.is_excluded(path) || self.left_out_mounts.contains_key(path) {
            return true;
        }
        let is_denied = reason == "Permission denied" || reason.contains("same file system loop");
        if is_denied {
            denied.push(path.to_owned());
        }
        is_denied
    }
}

/// The pattern for `find -path` that matches exactly this path.
fn literal_pattern(path: &str) -> String {
    let mut pattern = ".".to_owned();
    for character in path.chars() {
        if "*?[\\".contains(character) {
            pattern.push('\\');
        }
        pattern.push(character);
    }
    pattern
}

/// A folder that `find` is in.
struct OpenFolder<'a> {
    path: &'a [u8],
    device: u64,
    part: usize,
}

impl Files {
    /// Parses the output of [`Selection::listing_script`]. The error quotes the start of the part
    /// that cannot be parsed.
    pub(super) fn parse(
        bytes: &[u8],
        selection: &Selection,
        denied: Vec<String>,
    ) -> Result<Self, String> {
        let excerpt = |record: &[u8]| format!("{:.80}", String::from_utf8_lossy(record));
        let end = bytes
            .iter()
            .rposition(|byte| *byte == 0)
            .ok_or_else(|| excerpt(bytes))?;
        let (list, state) = bytes.split_at(end);
        let mut records = list
            .strip_suffix(b"\0")
            .ok_or_else(|| excerpt(list))?
            .split(|byte| *byte == 0);
        let mut plain_list = [records.next().unwrap_or_default(), b"\0"].concat();
        let state = Facts::parse(String::from_utf8_lossy(state).trim_start_matches('\0')).state;
        let mut files = Self {
            unreadable: denied,
            state,
            ..Self::default()
        };
        let mut open_folders = Vec::new();
        for record in records {
            if let Some(path) = record.strip_prefix(b"skipped .") {
                files
                    .skipped
                    .insert(String::from_utf8_lossy(path).into_owned());
            } else if let Some(path) = record.strip_prefix(b"unreadable .") {
                files
                    .unreadable
                    .push(String::from_utf8_lossy(path).into_owned());
            } else {
                let entry = files
                    .count_record(record, &mut open_folders, selection)
                    .ok_or_else(|| excerpt(record))?;
                plain_list.extend_from_slice(entry);
                plain_list.push(0);
            }
        }
        files.listing = Listing::parse(&plain_list)?;
        files.map_owners();
        Ok(files)
    }

    /// Counts a record for its file system, and returns it as a record of a [`Listing`].
    fn count_record<'a>(
        &mut self,
        record: &'a [u8],
        open_folders: &mut Vec<OpenFolder<'a>>,
        selection: &Selection,
    ) -> Option<&'a [u8]> {
        let mut fields = record.splitn(5, |byte| *byte == b' ');
        let mut number = || str::from_utf8(fields.next()?).ok()?.parse::<u64>().ok();
        let device = number()?;
        let inode = number()?;
        let blocks = number()?;
        let link_count = number()?;
        let entry = fields.next()?;
        let path = entry
            .splitn(8, |byte| *byte == b' ')
            .nth(7)?
            .strip_prefix(b".")?;
        while open_folders
            .last()
            .is_some_and(|folder| !is_below(path, folder.path))
        {
            open_folders.pop();
        }
        let parent = open_folders.last();
        if link_count > 1 && !entry.starts_with(b"d ") {
            self.hard_links
                .entry((device, inode))
                .or_default()
                .push(path.get(1..)?.to_vec());
        }
        if entry.starts_with(b"f ") {
            let part = self.parts.get_mut(parent?.part)?;
            part.files += 1;
            part.bytes = part
                .bytes
                .saturating_add(blocks.saturating_mul(BLOCK_BYTES) / link_count.max(1));
        } else if entry.starts_with(b"d ") {
            let folder = String::from_utf8_lossy(if path.is_empty() { b"/" } else { path });
            let is_empty = KERNEL_FOLDERS.contains(&&*folder)
                || selection.left_out_mounts.contains_key(&*folder);
            let is_mount = selection.mounts.contains_key(&*folder);
            let part = match parent {
                Some(parent) if is_empty || (parent.device == device && !is_mount) => parent.part,
                Some(_) | None => {
                    self.parts.push(Part {
                        folder: folder.into_owned(),
                        ..Part::default()
                    });
                    self.parts.len() - 1
                }
            };
            open_folders.push(OpenFolder { path, device, part });
        }
        Some(entry)
    }

    /// Gives the entries the owners that their copies have, so that they do not look changed.
    fn map_owners(&mut self) {
        let container_id = |id| if id < CONTAINER_ID_LIMIT { id } else { NOBODY };
        for (path, listed) in &mut self.listing.files {
            let (user, group) = listed.owner;
            if user.max(group) >= CONTAINER_ID_LIMIT {
                listed.owner = (container_id(user), container_id(group));
                listed.mode &= !if listed.kind == 'd' {
                    SET_USER_ID
                } else {
                    SET_USER_ID | SET_GROUP_ID
                };
                self.with_foreign_owner.push(full_path(path));
            }
        }
    }

    pub(super) fn has(&self, path: &str) -> bool {
        self.listing.files.contains_key(relative(path))
    }

    /// Whether an excluded path exists, or lies in another one.
    pub(super) fn has_skipped(&self, path: &str) -> bool {
        self.skipped.iter().any(|skipped| is_within(path, skipped))
    }

    pub(super) fn bytes(&self) -> u64 {
        self.parts
            .iter()
            .fold(0, |sum, part| sum.saturating_add(part.bytes))
    }

    /// The changes that make the server's `copy` equal to these files. A path that was not listed
    /// is neither sent nor removed. `earlier` are the folders of the disks that earlier passes have
    /// copied.
    pub(super) fn changes_to(
        &self,
        mut copy: Listing,
        selection: &Selection,
        earlier: &BTreeSet<String>,
    ) -> Changes {
        let is_gone = |folder: &&String| match (
            self.state.mounts.get(*folder),
            selection.mounts.get(*folder),
        ) {
            (Some(now), Some(before)) => now.identity != before.identity,
            (now, _) => now.is_none(),
        };
        let mut lost_mounts = BTreeSet::new();
        let mut untouched_paths = Vec::from_iter(
            selection
                .excluded
                .iter()
                .chain(&self.unreadable)
                .map(String::as_str),
        );
        untouched_paths.extend([RECORD_FILE, INTERFACES_FILE, SET_ASIDE_FOLDER]);
        let has_copies = |folder: &&str| entries_below(&copy, relative(folder)).next().is_some();
        untouched_paths.extend(
            selection
                .left_out_mounts
                .keys()
                .map(String::as_str)
                .filter(has_copies),
        );
        for folder in earlier
            .iter()
            .chain(selection.mounts.keys())
            .filter(is_gone)
        {
            // Files of an in-memory file system vanished with its mount, so the server has the only
            // copy.
            let is_in_memory = selection
                .mounts
                .get(folder)
                .is_some_and(Mount::is_in_memory);
            if has_copies(&folder.as_str()) && !selection.is_excluded(folder) {
                untouched_paths.push(folder);
                if !is_in_memory {
                    lost_mounts.insert(folder.clone());
                }
            }
        }
        let mut listing = self.listing.clone();
        for path in untouched_paths {
            exclude_from_both(relative(path), &mut listing, &mut copy);
        }
        let mut pass = listing.pass_to(&copy);
        // Send all hard links of a file together. One sent alone, as in a renamed folder, would
        // become a separate file.
        for names in self.hard_links.values() {
            if names.iter().any(|name| pass.sent.contains(name)) {
                pass.sent.extend(
                    names
                        .iter()
                        .flat_map(|name| parent_folders(name).chain([&name[..]]))
                        .map(Vec::from),
                );
            }
        }
        // Send these folders too. The added files would otherwise create them with the wrong owner
        // and mode.
        pass.sent
            .extend([b"etc".to_vec(), b"etc/palisade".to_vec()]);
        pass.sent
            .retain(|path| self.listing.files.contains_key(path));
        let counted = pass
            .removed
            .iter()
            .map(|path| (full_path(path), count_machine_files_at(&copy, path)));
        let removals = counted.filter(|(_, count)| *count > 0).collect();
        Changes {
            pass,
            removals,
            lost_mounts,
        }
    }
}

/// Removes a path from both lists. The folders above it stay in the copy, even if the machine lacks
/// them.
fn exclude_from_both(path: &[u8], listing: &mut Listing, copy: &mut Listing) {
    if copy.files.contains_key(path) {
        for folder in parent_folders(path) {
            if let Some(copied) = copy.files.get(folder) {
                listing.files.entry(folder.to_vec()).or_insert(*copied);
            }
        }
    }
    for list in [listing, copy] {
        let inner = Vec::from_iter(entries_below(list, path).map(|(inner, _)| inner.clone()));
        for removed_path in inner.iter().map(Vec::as_slice).chain([path]) {
            list.files.remove(removed_path);
        }
    }
}

fn parent_folders(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    let ends = path.iter().enumerate().filter(|(_, byte)| **byte == b'/');
    ends.filter_map(|(end, _)| path.get(..end))
}

/// The plain files at and below a path, without those that Palisade has added to the server.
fn count_machine_files_at(copy: &Listing, path: &[u8]) -> u64 {
    let is_added = |path: &[u8]| path.starts_with(b"etc/") && full_path(path).contains("palisade");
    let entries = copy
        .files
        .get_key_value(path)
        .into_iter()
        .chain(entries_below(copy, path));
    entries
        .filter(|(path, listed)| listed.kind == 'f' && !is_added(path))
        .count() as u64
}

fn entries_below<'a>(
    list: &'a Listing,
    folder: &[u8],
) -> impl Iterator<Item = (&'a Vec<u8>, &'a ListedFile)> + use<'a> {
    // `0` is the character after `/`.
    list.files
        .range([folder, b"/"].concat()..[folder, b"0"].concat())
}

fn is_below(path: &[u8], folder: &[u8]) -> bool {
    path.strip_prefix(folder)
        .is_some_and(|rest| rest.starts_with(b"/"))
}

fn relative(path: &str) -> &[u8] {
    path.trim_start_matches('/').as_bytes()
}

fn full_path(path: &[u8]) -> String {
    format!("/{}", String::from_utf8_lossy(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DISK: &str = "mount 9 1 8:16 / /data rw - ext4 /dev/sdb rw\n";
    const ROOT: &str = "1 7 0 2 d 755 0 0 0 1 1 .|1 7 0 2 d 755 0 0 0 1 1 ./data|";
    const COPY: &str =
        "9|d 755 0 0 0 1 8 ./data|f 644 0 0 1 1 8 ./data/a|f 644 0 0 1 1 8 ./data/b|";

    #[test]
    fn each_mount_and_subvolume_is_a_part_and_odd_paths_are_named() {
        let records = "1 7 0 2 d 755 0 0 0 1 1 .|1 7 8 2 f 4755 70000 5 9 1 1 ./a|2 7 0 2 d 755 0 0 0 1 1 ./data|\
                       3 7 0 1 d 755 0 0 0 1 1 ./data/calls|3 7 2 1 f 644 0 0 9 1 1 ./data/calls/1|\
                       unreadable ./data/lost+found|2 7 4 1 f 644 0 0 9 1 1 ./data/z|4 7 0 2 d 555 0 0 0 1 1 ./proc|";
        let files = files(records, DISK, &selection(DISK, &[]));
        let parts = Vec::from_iter(
            files
                .parts
                .iter()
                .map(|part| (part.folder.as_str(), part.files, part.bytes)),
        );
        assert_eq!(
            parts,
            [("/", 1, 2048), ("/data", 1, 2048), ("/data/calls", 1, 1024)]
        );
        assert_eq!(files.unreadable, ["/data/lost+found"]);
        assert_eq!(files.with_foreign_owner, ["/a"]);
        assert_eq!(files.listing.files[&b"a"[..]].owner, (NOBODY, 5));
    }

    #[test]
    fn files_are_removed_only_while_their_disk_is_mounted() {
        let emptied = changes(DISK, DISK, &[]);
        assert_eq!(
            emptied.removals,
            [("/data/a".to_owned(), 1), ("/data/b".to_owned(), 1)]
        );
        assert!(emptied.lost_mounts.is_empty());
        let other_disk = DISK.replace("8:16", "8:32");
        for (before, now) in [(DISK, ""), ("", ""), (DISK, other_disk.as_str())] {
            let lost = changes(before, now, &[]);
            assert_eq!(Vec::from_iter(lost.lost_mounts), ["/data"]);
            assert!(lost.pass.removed.is_empty());
        }
        let excluded = changes("", "", &["/data"]);
        assert!(excluded.lost_mounts.is_empty() && excluded.pass.removed.is_empty());
    }

    #[test]
    fn only_errors_about_paths_that_cannot_come_are_explained() {
        let selection = selection("mount 9 1 0:50 / /nas rw - nfs4 nas:/ rw\n", &[]);
        let mut denied = Vec::new();
        assert!(selection.explains_error("find: './nas': Stale file handle", &mut denied));
        assert!(selection.explains_error("find: './home/a/cloud': Permission denied", &mut denied));
        assert!(!selection.explains_error("find: './var': Input/output error", &mut denied));
        assert_eq!(denied, ["/home/a/cloud"]);
    }

    /// The pass of a machine whose /data is empty, to a server that has two files there.
    fn changes(mounts_before: &str, mounts_now: &str, excluded: &[&str]) -> Changes {
        let selection = selection(mounts_before, excluded);
        let copy = Listing::parse(COPY.replace('|', "\0").as_bytes()).unwrap();
        files(ROOT, mounts_now, &selection).changes_to(
            copy,
            &selection,
            &["/data".to_owned()].into(),
        )
    }

    fn selection(mounts: &str, excluded: &[&str]) -> Selection {
        Selection::of(
            &Facts::parse(mounts),
            excluded.iter().map(ToString::to_string).collect(),
        )
    }

    fn files(records: &str, mounts: &str, selection: &Selection) -> Files {
        let bytes = format!("9\n|{records}|{mounts}").replace('|', "\0");
        Files::parse(bytes.as_bytes(), selection, Vec::new()).unwrap()
    }
}
