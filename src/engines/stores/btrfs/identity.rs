//! Reads the ids and UUIDs of subvolumes.
//!
//! Each call of `btrfs` for that reads all subvolumes of the pool, and a copy lists a server's
//! snapshots several times on each side. So a listing makes one call at most in the usual case.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Mutex;

use log_format::event::{Problem, ProblemCode};
use log_format::ids::VpsId;
use log_format::time::Timestamp;
use rustix::fs::Access;
use rustix::io::Errno;

use super::subvolume;
use crate::context::CallContext;
use crate::program::{self, run};
use crate::records::held;
use crate::stores::inbox::{Key, key_of};
use crate::stores::tree::Tree;
use crate::stores::{Guid, Snapshot};

/// How many bytes of the output of `btrfs subvolume show` are kept; the fields come first.
const MAX_SHOW_OUTPUT_BYTES: u64 = 16 << 10;
/// The most snapshots that are remembered. Further ones are read each time.
const MAX_KNOWN_SNAPSHOTS: usize = 65_536;

/// What `btrfs` says of a subvolume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Subvolume {
    number: u64,
    pub(super) own: Guid,
    pub(super) received: Option<Guid>,
}

/// The snapshots that were taken in this pool, each with its `f_fsid`. Their UUIDs never change.
/// A received snapshot is not remembered: it loses its received UUID when root makes it writable,
/// and only `btrfs` shows that.
#[derive(Default)]
pub(super) struct KnownSnapshots(Mutex<BTreeMap<Key, (u64, Subvolume)>>);

impl KnownSnapshots {
    /// The read-only snapshots of a server, the oldest first.
    pub(super) fn list(&self, tree: &Tree, vps: VpsId) -> Result<Vec<Snapshot>, Problem> {
        let (mut found, mut unknown) = (Vec::new(), Vec::new());
        for key in tree.points(vps)?.into_iter().map(|point| (vps, point)) {
            let path = tree.point(key);
            // The snapshot was made writable by hand.
            if rustix::fs::access(&path, Access::WRITE_OK).is_ok() {
                continue;
            }
            let identity = identity_of(&path);
            match held(&self.0).get(&key).filter(|(known, _)| Some(*known) == identity) {
                Some((_, subvolume)) => found.push((key, *subvolume)),
                None => unknown.push((key, identity)),
            }
        }
        let listed = if 1 < unknown.len() { list_points(tree) } else { BTreeMap::new() };
        for (key, identity) in unknown {
            let path = tree.point(key);
            match listed.get(&key).copied().flatten().map_or_else(|| show(&path), Ok) {
                Ok(subvolume) if is_read_only(&path) => {
                    self.remember(key, identity, subvolume);
                    found.push((key, subvolume));
                }
                Err(problem) if path.exists() => return Err(problem),
                // The snapshot was dropped just now.
                Ok(_) | Err(_) => {}
            }
        }
        found.sort_by_key(|(_, subvolume)| subvolume.number);
        let snapshot = |((_, point), subvolume): (Key, Subvolume)| Snapshot {
            point,
            guid: subvolume.received.unwrap_or(subvolume.own),
        };
        Ok(found.into_iter().map(snapshot).collect())
    }

    fn remember(&self, key: Key, identity: Option<u64>, subvolume: Subvolume) {
        let mut known = held(&self.0);
        if let (Some(identity), None, true) =
            (identity, subvolume.received, known.len() < MAX_KNOWN_SNAPSHOTS)
        {
            known.insert(key, (identity, subvolume));
        }
    }

    pub(super) fn forget(&self, key: Key) {
        held(&self.0).remove(&key);
    }
}

/// The `f_fsid` of a folder. It differs for each subvolume, so it shows a replaced one.
pub(super) fn identity_of(folder: &Path) -> Option<u64> {
    rustix::fs::statvfs(folder).ok().map(|found| found.f_fsid)
}

fn is_read_only(subvolume: &Path) -> bool {
    rustix::fs::access(subvolume, Access::WRITE_OK) == Err(Errno::ROFS)
}

/// The pool's snapshots. The list is empty if it fails, which a guest can cause by a long path.
fn list_points(tree: &Tree) -> BTreeMap<Key, Option<Subvolume>> {
    let mut list = subvolume("list");
    list.args(["-o", "-u", "-R"]).arg(tree.home.join("points"));
    parse_list(&run(&mut list, &CallContext::default()).unwrap_or_default())
}

/// A snapshot that has two lines is `None`: a name with a line break can add a line, but hide none.
fn parse_list(text: &str) -> BTreeMap<Key, Option<Subvolume>> {
    let parse = |line: &str| {
        let (fields, path) = line.split_once(" path ")?;
        let field = |name| fields.split_whitespace().skip_while(|word| *word != name).nth(1);
        let subvolume = Subvolume {
            number: field("ID")?.parse().ok()?,
            own: parse_uuid(field("uuid")?)?,
            received: parse_uuid(field("received_uuid")?),
        };
        Some((key_of(path.rsplit_once("points/")?.1)?, subvolume))
    };
    let mut all = BTreeMap::new();
    for (key, subvolume) in text.lines().filter_map(parse) {
        all.entry(key).and_modify(|twice| *twice = None).or_insert(Some(subvolume));
    }
    all
}

fn parse_uuid(text: &str) -> Option<Guid> {
    u128::from_str_radix(&text.replace('-', ""), 16).ok().map(u128::to_be_bytes)
}

/// The ids of a subvolume.
pub(super) fn show(path: &Path) -> Result<Subvolume, Problem> {
    read_shown(path, |text| {
        Some(Subvolume {
            number: field(text, "Subvolume ID:")?.parse().ok()?,
            own: parse_uuid(field(text, "UUID:")?)?,
            received: parse_uuid(field(text, "Received UUID:")?),
        })
    })
}

/// When a subvolume was made. `btrfs` prints that as `2027-01-31 02:30:00 +0100`.
pub(super) fn made_at(path: &Path) -> Result<Timestamp, Problem> {
    read_shown(path, |text| {
        let [day, time, zone] = Vec::from_iter(field(text, "Creation time:")?.split(' '))[..] else {
            return None;
        };
        let (hours, minutes) = zone.split_at_checked(3)?;
        Timestamp::parse(&format!("{day}T{time}{hours}:{minutes}"))
    })
}

fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.trim().strip_prefix(name)).map(str::trim)
}

/// Runs `btrfs subvolume show`, and gives its output to `parse`.
fn read_shown<T>(path: &Path, parse: impl FnOnce(&str) -> Option<T>) -> Result<T, Problem> {
    // After printing the fields, `btrfs` scans all subvolumes of the pool, and fails if a guest has
    // one at a very long path. So its failure counts only if fields are missing.
    let mut output = Vec::new();
    let ended = program::read_from(subvolume("show").arg(path), &CallContext::default(), |pipe| {
        pipe.take(MAX_SHOW_OUTPUT_BYTES).read_to_end(&mut output)?;
        io::copy(pipe, &mut io::sink())
    });
    let text = String::from_utf8_lossy(&output);
    parse(&text).ok_or_else(|| {
        let unknown =
            || Problem::new(ProblemCode::EngineFailed, format!("btrfs describes no subvolume: {text}"));
        ended.err().unwrap_or_else(unknown)
    })
}

#[cfg(test)]
mod tests {
    use log_format::ids::PointId;

    use super::*;
    use crate::stores::inbox::name_of;

    #[test]
    fn a_snapshot_with_two_lines_in_the_list_is_unknown() {
        let key = |byte| (VpsId::new([9; 16]), PointId::new([byte; 16]));
        let uuid = "07070707-0707-0707-0707-070707070707";
        let line = |byte, received| {
            let name = name_of(key(byte));
            format!(
                "ID {byte} gen 4 top level 5 received_uuid {received:36} uuid {uuid} path a/points/{name}\n"
            )
        };
        let text = [line(1, "-"), line(2, uuid), line(3, "-"), "noise\n".to_owned(), line(3, uuid)].concat();
        let listed = |number, received| Some(Subvolume { number, own: [7; 16], received });
        let expected = [(key(1), listed(1, None)), (key(2), listed(2, Some([7; 16]))), (key(3), None)];
        assert_eq!(parse_list(&text), BTreeMap::from(expected));
    }
}
