//! Finds the subvolumes that a guest has made in its volume.
//!
//! A directory walk gives their exact paths but is slow, so it runs before the freeze. `btrfs
//! subvolume list` is quick, but only shows whether the walk is needed and still valid: any guest
//! of the pool can add lines to the list by a name with a line break, or make it fail by a very
//! long path. No guest can hide a line.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use log_format::event::Problem;

use super::{find_subvolumes, subvolume};
use crate::context::CallContext;
use crate::files;
use crate::problem::{invalid, quoted};
use crate::program::{command, run, run_raw};

/// The subvolumes in a volume at one time.
#[derive(Default)]
pub(super) struct SubvolumeScan {
    /// The paths, relative to the volume. Parents come before their children.
    paths: Vec<PathBuf>,
    /// The subvolumes' lines in `btrfs subvolume list`, read before the directory walk.
    lines: Option<Vec<Line>>,
}

/// A line of `btrfs subvolume list`.
#[derive(Clone, PartialEq)]
pub(super) struct Line {
    pub(super) number: u64,
    parent: u64,
    path: String,
}

impl SubvolumeScan {
    pub(super) fn of(volume: &Path, context: &CallContext) -> Result<Self, Problem> {
        if run(subvolume("list").arg("-o").arg(volume), context).is_ok_and(|children| children.is_empty()) {
            return Ok(Self::default());
        }
        if let Some(place) = files::mount_in(volume)? {
            let place = quoted(place);
            return Err(invalid(format!("what is mounted on {place} may hide a subvolume; unmount it")));
        }
        let lines = lines(volume, context);
        let mut find = find_subvolumes(volume, &["-mindepth", "1", "-ignore_readdir_race"]);
        let found = run_raw(find.args(["-printf", r"%P\0"]), context)?;
        let paths = found.rsplit(|byte| *byte == 0).filter(|path| !path.is_empty());
        Ok(Self { paths: paths.map(|path| OsStr::from_bytes(path).into()).collect(), lines })
    }

    /// The subvolumes' paths now that the guest is paused. The walk is repeated if the list
    /// changed.
    pub(super) fn confirm(self, volume: &Path, context: &CallContext) -> Result<Vec<PathBuf>, Problem> {
        let is_whole = self.lines.as_ref().is_some_and(|lines| lines.len() == self.paths.len());
        if is_whole && self.lines == lines(volume, context) {
            return Ok(self.paths);
        }
        Self::of(volume, context).map(|survey| survey.paths)
    }
}

/// The lines of `btrfs subvolume list` for all subvolumes below `volume`.
fn lines(volume: &Path, context: &CallContext) -> Option<Vec<Line>> {
    Some(below(&list(volume, context)?, id_of(volume, context)?))
}

pub(super) fn id_of(subvolume: &Path, context: &CallContext) -> Option<u64> {
    run(command("btrfs").args(["inspect-internal", "rootid"]).arg(subvolume), context)
        .ok()?
        .trim()
        .parse()
        .ok()
}

/// The lines of `btrfs subvolume list` for the whole file system of a folder.
pub(super) fn list(folder: &Path, context: &CallContext) -> Option<Vec<Line>> {
    Some(run(subvolume("list").arg(folder), context).ok()?.lines().filter_map(Line::parse).collect())
}

/// The lines of all subvolumes below the one with this id. Parents come before their children.
pub(super) fn below(list: &[Line], id: u64) -> Vec<Line> {
    let (mut others, mut found) = (Vec::from_iter(list), Vec::new());
    let mut parents = BTreeSet::from([id]);
    while !parents.is_empty() {
        let children: Vec<_> = others.extract_if(.., |line| parents.contains(&line.parent)).collect();
        parents = children.iter().map(|line| line.number).collect();
        found.extend(children.into_iter().cloned());
    }
    found
}

impl Line {
    fn parse(line: &str) -> Option<Self> {
        let (number, rest) = line.strip_prefix("ID ")?.split_once(" gen ")?;
        let (parent, path) = rest.split_once(" top level ")?.1.split_once(" path ")?;
        Some(Self { number: number.parse().ok()?, parent: parent.parse().ok()?, path: path.to_owned() })
    }
}
