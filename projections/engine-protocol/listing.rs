//! File lists of a machine that is being imported and of its server, and the changes that one pass
//! of the import must transfer.
//!
//! A list is what `find` prints with [`Listed::FORMAT`], after one record with the time of its
//! machine. Each record ends with a zero byte. A list is untrusted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The file by which a pass recognises its source machine. Every pass sends it.
pub const MACHINE_ID_FILE: &str = "etc/machine-id";

/// The state of a file, a folder, a link or a pipe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListedFile {
    /// The file type, as the letter that `find -type` uses.
    pub kind: char,
    /// The permission bits.
    pub mode: u32,
    /// The user and the group.
    pub owner: (u32, u32),
    /// The length in bytes.
    pub size: u64,
    /// The mtime: when the contents last changed, since 1970.
    pub modified: Duration,
    /// The ctime: when the contents or metadata last changed. No program can set this time back.
    pub changed: Duration,
}

/// All files of a machine or a server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Listing {
    /// When the listing began, by the listed machine's clock.
    began_at: Duration,
    /// The files by their paths, which have no leading slash.
    pub files: BTreeMap<Vec<u8>, ListedFile>,
}

/// One pass of a move: the changes that make a server's files equal to those of its old machine.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ImportPass {
    /// The paths to send, each after its parent folders.
    pub sent: BTreeSet<Vec<u8>>,
    /// The paths to remove recursively.
    pub removed: Vec<Vec<u8>>,
    /// How many plain files have changed.
    pub files: u64,
    /// The total size of the changed plain files.
    pub bytes: u64,
}

impl ListedFile {
    /// The format of a record, for `find -printf`.
    pub const FORMAT: &str = r"%y %m %U %G %s %T@ %C@ %p\0";

    /// The record of a file with this path.
    pub fn to_record(&self, path: &[u8]) -> Vec<u8> {
        let Self {
            kind,
            mode,
            owner: (user, group),
            size,
            modified,
            changed: touched,
        } = self;
        let [modified, touched] = [*modified, *touched].map(time_as_text);
        [
            format!("{kind} {mode:o} {user} {group} {size} {modified} {touched} ./").as_bytes(),
            path,
            b"\0",
        ]
        .concat()
    }

    fn parse(record: &[u8]) -> Option<(Vec<u8>, Self)> {
        let mut parts = record.splitn(8, |byte| *byte == b' ');
        let mut next_field = || str::from_utf8(parts.next()?).ok();
        let listed = Self {
            kind: next_field()?.parse().ok()?,
            mode: u32::from_str_radix(next_field()?, 8).ok()?,
            owner: (next_field()?.parse().ok()?, next_field()?.parse().ok()?),
            size: next_field()?.parse().ok()?,
            modified: parse_time(next_field()?)?,
            changed: parse_time(next_field()?)?,
        };
        let path = match parts.next()? {
            b"." => &[],
            path => path.strip_prefix(b"./")?,
        };
        let is_name = |name: &[u8]| !matches!(name, b"" | b"." | b"..");
        (path.is_empty() || path.split(|byte| *byte == b'/').all(is_name))
            .then(|| (path.to_vec(), listed))
    }

    /// Compares two entries. A folder's length is ignored, since it depends on the file system.
    fn has_same_metadata(&self, other: &Self) -> bool {
        (self.kind, self.mode, self.owner, self.modified)
            == (other.kind, other.mode, other.owner, other.modified)
            && (self.kind != 'f' || self.size == other.size)
    }
}

impl Listing {
    /// The maximum size of a list, and of the paths that one pass removes: about five million
    /// files.
    pub const MAX_BYTES: u64 = 512 << 20;

    /// The first record of a list that is begun at this time.
    pub fn first_record(now: Duration) -> Vec<u8> {
        format!("{}\0", time_as_text(now)).into_bytes()
    }

    /// Reads a list, without its root folder, sockets and devices. The error is the start of a
    /// record that cannot be read.
    pub fn parse(bytes: &[u8]) -> Result<Self, String> {
        let excerpt = |record: &[u8]| {
            String::from_utf8_lossy(record.get(..80).unwrap_or(record)).into_owned()
        };
        let mut records = bytes
            .strip_suffix(b"\0")
            .ok_or_else(|| excerpt(bytes))?
            .split(|byte| *byte == 0);
        let first = records.next().unwrap_or_default();
        let began_at = str::from_utf8(first)
            .ok()
            .and_then(|text| parse_time(text.trim()));
        let mut listing = Self {
            began_at: began_at.ok_or_else(|| excerpt(first))?,
            files: BTreeMap::new(),
        };
        for record in records {
            let (path, listed) = ListedFile::parse(record).ok_or_else(|| excerpt(record))?;
            // Keep plain files, directories, links and pipes.
            if !path.is_empty() && "fdlp".contains(listed.kind) {
                listing.files.insert(path, listed);
            }
        }
        Ok(listing)
    }

    /// Computes the pass from this old machine to its copy. Ages are compared instead of times,
    /// since the two clocks may differ. So the copy's list must not have been begun before this
    /// one.
    pub fn pass_to(&self, copy: &Self) -> ImportPass {
        let mut pass = ImportPass::default();
        for (path, listed) in &self.files {
            let is_current = copy.files.get(path).is_some_and(|copied| {
                listed.has_same_metadata(copied)
                    && copy.began_at.saturating_sub(copied.changed)
                        <= self.began_at.saturating_sub(listed.changed)
            });
            if !is_current && listed.kind == 'f' {
                pass.files += 1;
                pass.bytes = pass.bytes.saturating_add(listed.size);
            }
            if !is_current || path == MACHINE_ID_FILE.as_bytes() {
                let with_folders =
                    std::iter::successors(Some(path.as_slice()), |path| parent_folder(path));
                pass.sent.extend(with_folders.map(<[u8]>::to_vec));
            }
        }
        let is_in_kept_folder = |path: &[u8]| {
            parent_folder(path).is_none_or(|folder| {
                self.files
                    .get(folder)
                    .is_some_and(|listed| listed.kind == 'd')
            })
        };
        let removed_paths = copy
            .files
            .keys()
            .filter(|path| !self.files.contains_key(*path) && is_in_kept_folder(path));
        pass.removed = removed_paths.cloned().collect();
        pass
    }
}

fn parent_folder(path: &[u8]) -> Option<&[u8]> {
    path.get(..path.iter().rposition(|byte| *byte == b'/')?)
}

fn time_as_text(time: Duration) -> String {
    format!("{}.{:09}", time.as_secs(), time.subsec_nanos())
}

/// Reads seconds with any number of decimals. A time before 1970 counts as 1970, as in an archive.
fn parse_time(text: &str) -> Option<Duration> {
    if text.starts_with('-') {
        return Some(Duration::ZERO);
    }
    let (seconds, fraction) = text.split_once('.').unwrap_or((text, ""));
    let nanos = format!("{fraction:0<9.9}").parse().ok()?;
    Some(Duration::new(seconds.parse().ok()?, nanos))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listing(lines: &str) -> Listing {
        Listing::parse(lines.replace('|', "\0").as_bytes()).unwrap()
    }

    #[test]
    fn a_pass_has_what_is_new_changed_or_gone_whatever_the_two_clocks_say() {
        let old = listing(
            "1000.5\n|d 755 0 0 4096 1 1 .|d 755 0 0 4096 1 1 ./a|f 644 0 0 5 1.2500000000 1 ./a/same one|\
             f 644 0 0 5 1 990 ./a/rewritten|f 600 0 0 7 1 1 ./mode|f 644 0 0 1 1 1 ./was folder|\
             s 755 0 0 0 1 1 ./socket|f 644 0 0 2 -5.5 1 ./new\nline|",
        );
        let copy = listing(
            "9000|d 755 0 0 12 1 8900 ./a|f 644 0 0 5 1.25 8900 ./a/same one|f 644 0 0 5 1 8900 ./a/rewritten|\
             f 644 0 0 7 1 8900 ./mode|d 755 0 0 0 1 8900 ./was folder|f 644 0 0 1 1 8900 ./was folder/x|\
             d 755 0 0 0 1 8900 ./a/gone|f 644 0 0 1 1 8900 ./a/gone/x|",
        );
        let pass = old.pass_to(&copy);
        let sent = ["a", "a/rewritten", "mode", "new\nline", "was folder"];
        assert_eq!(pass.sent, sent.map(|path| path.as_bytes().to_vec()).into());
        assert_eq!(
            (pass.removed, pass.files, pass.bytes),
            (vec![b"a/gone".to_vec()], 4, 15)
        );
    }

    #[test]
    fn a_list_is_read_back_and_refused_if_it_is_cut_or_leads_out() {
        let whole = listing("7|f 4755 1 2 3 4.5 6 ./a b|");
        let (path, listed) = whole.files.first_key_value().unwrap();
        assert_eq!(
            Listing::parse(
                &[
                    Listing::first_record(whole.began_at),
                    listed.to_record(path)
                ]
                .concat()
            ),
            Ok(whole)
        );
        for invalid in [
            "",
            "Welcome\n7\0",
            "7\0f 644 0 0 1 1 1 ./a",
            "7\0f 644 0 0 1 1 1 ./a/../../b\0",
            "7\0f 644 ./a\0",
        ] {
            assert!(Listing::parse(invalid.as_bytes()).is_err(), "{invalid}");
        }
    }
}
