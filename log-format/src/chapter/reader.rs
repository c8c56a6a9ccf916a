//! Reads a chapter's entries, with erased events where the payloads are gone.

use std::path::Path;

use super::part::{Part, class_index};
use super::sidecar::Sidecar;
use super::split::Split;
use super::stream::{Frame, FrameReader, compute_file_sum};
use super::{ChapterError, directory_of, temporary_path};
use crate::disk::{Access, Disk, DiskFile};
use crate::entry::LogEntry;
use crate::event::{Class, Kind};
use crate::ids::LogIndex;
use crate::seal::Seal;

/// Reads a chapter's entries in order, in constant memory. Each file's checksum is compared when
/// the chapter is opened, so damage gives an error and never a wrong entry. After an error there
/// are no more entries.
pub struct ChapterReader<D: Disk> {
    seal: Seal,
    entries: FrameReader<D::File>,
    classes: [Option<FrameReader<D::File>>; 3],
    due: Option<LogIndex>,
    /// The sidecar as it was when the files were opened.
    sidecar: Option<Sidecar>,
}

impl<D: Disk> ChapterReader<D> {
    /// Opens the chapter of a seal that was read from its own directory.
    pub fn open(disk: &D, data: &Path, seal: &Seal) -> Result<Self, ChapterError> {
        let directory = directory_of(data, seal.chapter);
        let sidecar = Sidecar::read(disk, &directory, seal.chapter)?;
        let [entries, audit, control, attack] =
            Part::ALL.map(|part| open_part::<D>(disk, &directory, seal, part, &sidecar));
        Ok(Self {
            sidecar: Some(sidecar),
            ..Self::from_files(seal, [entries?, audit?, control?, attack?])?
        })
    }

    /// Opens a chapter without its attack data, whose events read as erased.
    pub fn open_without_attacks(disk: &D, data: &Path, seal: &Seal) -> Result<Self, ChapterError> {
        let directory = directory_of(data, seal.chapter);
        let sidecar = Sidecar::read(disk, &directory, seal.chapter)?;
        let open = |part| open_part::<D>(disk, &directory, seal, part, &sidecar);
        let [entries, audit, control, _] = Part::ALL;
        Self::from_files(seal, [open(entries)?, open(audit)?, open(control)?, None])
    }

    /// Reads these files, in the order of [`Part::ALL`], as the chapter of this seal.
    pub(super) fn from_files(
        seal: &Seal,
        [entries, classes @ ..]: [Option<FrameReader<D::File>>; 4],
    ) -> Result<Self, ChapterError> {
        let file = Part::Entries.file_name();
        let entries = entries.ok_or(ChapterError::Missing {
            chapter: seal.chapter,
            file,
        })?;
        Ok(Self {
            seal: seal.clone(),
            entries,
            classes,
            due: Some(seal.first.index),
            sidecar: None,
        })
    }

    /// The seal of the chapter that is read.
    pub fn seal(&self) -> &Seal {
        &self.seal
    }

    /// Whether the chapter is unchanged since it was opened. If not, the reader might return events
    /// that have been erased since.
    pub(crate) fn is_current(&self, disk: &D, data: &Path) -> Result<bool, ChapterError> {
        let sidecar = Sidecar::read(
            disk,
            &directory_of(data, self.seal.chapter),
            self.seal.chapter,
        )?;
        Ok(Some(sidecar) == self.sidecar)
    }

    /// Whether the payloads of a class are gone.
    pub(super) fn is_erased(&self, class: Class) -> bool {
        self.classes
            .get(class_index(class))
            .is_some_and(Option::is_none)
    }

    /// The next entry, split; `None` after the last one, where every file must end.
    pub fn next_split(&mut self) -> Result<Option<Split>, ChapterError> {
        let Some(due) = self.due.take() else {
            return Ok(None);
        };
        let Some(Frame::Whole(record)) = self.entries.next()? else {
            for class in self.classes.iter_mut().flatten() {
                if class.next()?.is_some() {
                    return Err(class.damaged("it holds more events than the entries have"));
                }
            }
            return Ok(None);
        };
        let events = match Split::events(&record) {
            Some(events) if Split::index(&record) == Some(due) => events,
            Some(_) | None => return Err(self.entries.damaged("a record makes no sense")),
        };
        let mut payloads = Vec::with_capacity(events.len());
        let mut subtrees = Vec::new();
        for event in &events {
            let class = self
                .classes
                .get_mut(class_index(event.class))
                .and_then(Option::as_mut);
            payloads.push(match class {
                Some(class) => match class.next()? {
                    Some(Frame::Whole(payload)) => Some(payload),
                    Some(Frame::Erased(subtree)) if event.kind().is_some_and(Kind::may_expire) => {
                        subtrees.extend(subtree.map(|subtree| (event.ordinal, subtree)));
                        None
                    }
                    Some(Frame::Erased(_)) => {
                        return Err(class.damaged("it lacks an event that never expires"));
                    }
                    None => {
                        return Err(class.damaged("it holds fewer events than the entries have"));
                    }
                },
                None => None,
            });
        }
        self.due = Some(due.next());
        Ok(Some(Split {
            record,
            payloads,
            subtrees,
        }))
    }

    fn next_entry(&mut self) -> Result<Option<LogEntry>, ChapterError> {
        let Some(split) = self.next_split()? else {
            return Ok(None);
        };
        match split.join() {
            Some(entry) => Ok(Some(entry)),
            None => Err(self.entries.damaged("a record and its payloads do not fit")),
        }
    }
}

impl<D: Disk> Iterator for ChapterReader<D> {
    type Item = Result<LogEntry, ChapterError>;

    fn next(&mut self) -> Option<Self::Item> {
        let next = self.next_entry();
        if next.is_err() {
            self.due = None;
        }
        next.transpose()
    }
}

/// Opens a file whose checksum is right; `None` if it is erased.
pub(super) fn open_part<D: Disk>(
    disk: &D,
    directory: &Path,
    seal: &Seal,
    part: Part,
    sidecar: &Sidecar,
) -> Result<Option<FrameReader<D::File>>, ChapterError> {
    if part.is_erasable() && sidecar.is_erased(part) {
        return Ok(None);
    }
    let open = |path: &Path| open_file(disk, path, seal, part, sidecar);
    let opened = open(&directory.join(part.file_name()));
    // A pruned file is recorded in the sidecar before it is renamed into place.
    let may_await_rename = |error: &ChapterError| error.is_damage() && sidecar.is_erased(part);
    match opened {
        Err(error) if may_await_rename(&error) => {
            open(&temporary_path(directory, part.file_name())).or(Err(error))
        }
        opened => opened,
    }
    .map(Some)
}

fn open_file<D: Disk>(
    disk: &D,
    path: &Path,
    seal: &Seal,
    part: Part,
    sidecar: &Sidecar,
) -> Result<FrameReader<D::File>, ChapterError> {
    let chapter = seal.chapter;
    let name = part.file_name();
    let file = match disk.open(path, Access::Read) {
        Err(error) if error.is_missing() => {
            return Err(ChapterError::Missing {
                chapter,
                file: name,
            });
        }
        opened => opened?,
    };
    let expected = sidecar.sum(part);
    let read_error = |error| ChapterError::of_read(chapter, name, error);
    let is_damaged = file.length()? != expected.length
        || compute_file_sum(&file).map_err(read_error)? != expected;
    #[cfg(bug = "damaged_chapter_passes")]
    let is_damaged = is_damaged && !crate::planted::is_on("damaged_chapter_passes");
    if is_damaged {
        let what = "its checksum is not the one noted when it was written".to_owned();
        return Err(ChapterError::Damaged {
            chapter,
            file: name,
            what,
        });
    }
    let summary = seal.parts.get(part.index()).copied().unwrap_or_default();
    FrameReader::new(file, chapter, part, summary)
}
