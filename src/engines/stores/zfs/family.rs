//! The datasets of one virtual server, and what is to be removed of them. Pure.
//!
//! A *line* is a dataset with its snapshots. A takeover from a snapshot, or a stream whose base is
//! not the last of its line, starts a new line as a clone.

use std::collections::BTreeMap;

use log_format::ids::PointId;

use crate::stores::Snapshot;

/// The property that makes a line the draft or the volume.
pub(super) const ROLE: &str = "palisade:role";
/// The properties that [`Family::parse`] reads.
pub(super) const PROPERTIES: &str = "createtxg,guid,origin,referenced,palisade:role";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Draft,
    Volume,
    /// It only carries snapshots.
    Carrier,
}

#[derive(Debug)]
pub(super) struct Line {
    pub(super) name: String,
    pub(super) role: Role,
    pub(super) origin: Option<String>,
}

/// A snapshot of ZFS. Unless it is named after a point, it is unfinished or dropped.
#[derive(Debug)]
pub(super) struct Mark {
    pub(super) name: String,
    pub(super) line: String,
    pub(super) point: Option<PointId>,
    pub(super) guid: u64,
    pub(super) referenced_bytes: u64,
    created: u64,
}

impl Mark {
    pub(super) fn snapshot(&self) -> Option<Snapshot> {
        Some(Snapshot { point: self.point?, guid: u128::from(self.guid).to_be_bytes() })
    }
}

/// A step towards a family without waste.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Chore<'a> {
    Destroy(&'a str),
    Promote(&'a str),
}

#[derive(Debug, Default)]
pub(super) struct Family {
    /// Whether the dataset above the lines exists.
    pub(super) exists: bool,
    pub(super) lines: Vec<Line>,
    /// The oldest first.
    pub(super) marks: Vec<Mark>,
}

impl Family {
    /// Reads rows of name, property and value of all below `parent`.
    pub(super) fn parse(parent: &str, table: &str) -> Self {
        let mut datasets: BTreeMap<&str, BTreeMap<&str, &str>> = BTreeMap::new();
        for row in table.lines() {
            if let [name, property, value] = row.split('\t').collect::<Vec<_>>()[..] {
                datasets.entry(name).or_default().insert(property, value);
            }
        }
        let mut family = Self { exists: true, ..Self::default() };
        datasets.retain(|name, _| name.strip_prefix(parent).is_some_and(|rest| rest.starts_with('/')));
        for (name, properties) in datasets {
            let text = |property| properties.get(property).copied().filter(|value| *value != "-");
            let number = |property| text(property).and_then(|value| value.parse().ok()).unwrap_or_default();
            if let Some((line, label)) = name.split_once('@') {
                family.marks.push(Mark {
                    name: name.to_owned(),
                    line: line.to_owned(),
                    point: PointId::parse(label),
                    guid: number("guid"),
                    referenced_bytes: number("referenced"),
                    created: number("createtxg"),
                });
            } else {
                let role = match text(ROLE) {
                    Some("draft") => Role::Draft,
                    Some("volume") => Role::Volume,
                    _ => Role::Carrier,
                };
                family.lines.push(Line {
                    name: name.to_owned(),
                    role,
                    origin: text("origin").map(str::to_owned),
                });
            }
        }
        family.marks.sort_by_key(|mark| mark.created);
        family
    }

    pub(super) fn line(&self, role: Role) -> Option<&Line> {
        self.lines.iter().find(|line| line.role == role)
    }

    pub(super) fn line_of(&self, mark: &Mark) -> Option<&Line> {
        self.lines.iter().find(|line| line.name == mark.line)
    }

    pub(super) fn mark(&self, point: PointId) -> Option<&Mark> {
        self.marks.iter().find(|mark| mark.point == Some(point))
    }

    pub(super) fn last_of(&self, line: &str) -> Option<&Mark> {
        self.marks.iter().rfind(|mark| mark.line == line)
    }

    /// The next thing to do. Snapshots of other programs are left to them while a point or a volume
    /// remains.
    pub(super) fn chore(&self) -> Option<Chore<'_>> {
        let is_in_use = self.marks.iter().any(|mark| mark.point.is_some())
            || self.lines.iter().any(|line| line.role != Role::Carrier);
        let clone_of = |mark: &Mark| self.lines.iter().find(|line| line.origin.as_ref() == Some(&mark.name));
        let is_waste =
            |mark: &&Mark| !is_in_use || mark.name.contains("@gone-") || mark.name.contains("@part-");
        if let Some(mark) = self.marks.iter().filter(is_waste).find(|mark| clone_of(mark).is_none()) {
            return Some(Chore::Destroy(&mark.name));
        }
        self.lines.iter().filter(|line| line.role == Role::Carrier).find_map(|line| {
            match self.last_of(&line.name) {
                None => Some(Chore::Destroy(&line.name)),
                // The clone takes all its snapshots over, and the line is left empty.
                Some(last) => clone_of(last).map(|clone| Chore::Promote(&clone.name)),
            }
        })
    }
}
