//! Frees space in a full spool: drops the oldest observations and keeps actions.

use std::sync::Arc;

use super::record::{self, Numbered};
use super::segment::{self, Segment, SegmentScan, Step};
use super::{
    Priority, REWRITTEN_SUFFIX, SPOOL_MAGIC, Spool, SpoolDropped, SpoolError, SpoolOptions,
    split_first_batch,
};
use crate::disk::{Disk, DiskError, DiskFile};
use crate::ids::BatchNumber;
use crate::wal::file_header::FileHeader;
use crate::wal::{BLOCK_BYTES, batch, names};

impl<D: Disk> Spool<D> {
    /// Drops the oldest observations until another file fits the bound.
    pub(super) fn make_room(&mut self) -> Result<Vec<SpoolDropped>, SpoolError> {
        let SpoolOptions {
            file_bytes,
            bound_bytes: limit,
        } = self.setup.options;
        let mut dropped = Vec::new();
        while limit < self.bytes().saturating_add(file_bytes) {
            let Some(segment_index) = self
                .segments
                .iter()
                .position(|segment| segment.observations > 0)
            else {
                return Err(SpoolError::Full {
                    bytes: self.bytes(),
                    limit,
                });
            };
            if segment_index + 1 == self.segments.len() {
                self.write_end_marker()
                    .map_err(|source| self.handle_write_error(source))?;
            }
            dropped.extend(self.drop_observations(segment_index)?);
        }
        Ok(dropped)
    }

    /// Begins an empty file that records the spool's progress. The newest records are lost or about
    /// to be dropped, and their existence must be known even after a crash.
    pub(super) fn write_end_marker(&mut self) -> Result<(), DiskError> {
        #[cfg(bug = "spool_end_forgotten")]
        if crate::planted::is_on("spool_end_forgotten") {
            return Ok(());
        }
        let header = self.next_header(BLOCK_BYTES);
        let file = self.write_atomically(&header, &[])?;
        self.push_file(Arc::new(file), header);
        Ok(())
    }

    /// Deletes a file that holds only observations; otherwise replaces it by one with its actions.
    fn drop_observations(&mut self, segment_index: usize) -> Result<Vec<SpoolDropped>, SpoolError> {
        let Some(segment) = self.segments.get(segment_index) else {
            return Ok(Vec::new());
        };
        let (actions, observations) =
            split_by_priority(segment).map_err(|source| self.poison(source))?;
        #[cfg(bug = "spool_drops_actions")]
        let actions = if crate::planted::is_on("spool_drops_actions") {
            Vec::new()
        } else {
            actions
        };
        let rewritten = match self.segments.get(segment_index) {
            Some(segment) if !actions.is_empty() => Some(self.rewrite(segment, &actions)),
            Some(_) | None => None,
        };
        let rewritten = rewritten
            .transpose()
            .map_err(|source| self.handle_write_error(source))?;
        let old = self.segments.remove(segment_index);
        match (rewritten, old) {
            (Some(rewritten), _) => self.segments.insert(segment_index, rewritten),
            (None, Some(old)) => {
                let recycle_result = self
                    .recycle_segment(old)
                    .and_then(|()| self.disk.sync_dir(&self.directory));
                recycle_result.map_err(|source| self.poison(source))?;
            }
            (None, None) => {}
        }
        Ok(segment::dropped_runs(&observations))
    }

    /// Converts a write error. On a full disk nothing has changed, and the spool continues; after
    /// any other error the disk's contents are unknown.
    fn handle_write_error(&mut self, source: DiskError) -> SpoolError {
        if source.is_full() {
            SpoolError::NoFile { source }
        } else {
            self.poison(source)
        }
    }

    /// Replaces a file by one with only these records, no larger than needed.
    fn rewrite(
        &self,
        old: &Segment<D::File>,
        records: &[Numbered],
    ) -> Result<Segment<D::File>, DiskError> {
        let mut contents = Vec::new();
        let mut bytes = Vec::new();
        let mut number = old.header.first_batch;
        let mut rest = records;
        while !rest.is_empty() {
            let bytes_of = |numbered: &Numbered| record::record_bytes(&numbered.record);
            let (batch, remaining) = split_first_batch(rest, self.batch_limit(), bytes_of);
            rest = remaining;
            let mut header = record::encode(&mut bytes, batch);
            batch::write_header(&mut bytes, &mut header, old.header.nonce, number);
            contents.append(&mut bytes);
            number = BatchNumber::new(number.get().saturating_add(1));
        }
        let file_bytes = BLOCK_BYTES.saturating_add(contents.len() as u64);
        let header = FileHeader {
            file_bytes,
            ..old.header.clone()
        };
        let file = self.write_atomically(&header, &contents)?;
        let mut segment = Segment::new(Arc::new(file), header);
        for numbered in records.iter() {
            segment.count_record(numbered);
        }
        Ok(segment)
    }

    /// Writes a file under a temporary name, durably, and then renames it; removes it on an error.
    fn write_atomically(&self, header: &FileHeader, contents: &[u8]) -> Result<D::File, DiskError> {
        let path = names::log_file(&self.directory, header.sequence);
        let temporary_path = self
            .directory
            .join(format!("{:016x}{REWRITTEN_SUFFIX}", header.sequence.get()));
        let file = self.disk.create(&temporary_path)?;
        let written = file
            .write_at(0, &header.encode_as(SPOOL_MAGIC))
            .and_then(|()| {
                if contents.is_empty() {
                    Ok(())
                } else {
                    file.write_at(BLOCK_BYTES, contents)
                }
            })
            .and_then(|()| file.sync_data())
            .and_then(|()| self.disk.rename(&temporary_path, &path));
        if let Err(error) = written {
            let _ = self.disk.remove(&temporary_path); // Else the next start does.
            return Err(error);
        }
        self.disk.sync_dir(&self.directory)?;
        Ok(file)
    }
}

/// Splits a file's records into actions and observations.
fn split_by_priority<F: DiskFile>(
    segment: &Segment<F>,
) -> Result<(Vec<Numbered>, Vec<Numbered>), DiskError> {
    let mut actions = Vec::new();
    let mut observations = Vec::new();
    let mut scan = SegmentScan::new(Arc::clone(&segment.file), &segment.header)?;
    loop {
        match scan.step()? {
            Step::Records(records) => {
                for numbered in records {
                    match numbered.record.priority {
                        Priority::Action => actions.push(numbered),
                        Priority::Observation => observations.push(numbered),
                    }
                }
            }
            Step::Damage { .. } => {}
            Step::End(_) => return Ok((actions, observations)),
        }
    }
}
