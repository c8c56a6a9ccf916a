//! Verifies an export line by line.

use std::collections::{BTreeMap, BTreeSet};
use std::io::BufRead;

use config::text_file;
use log_format::chapter::Part;
use log_format::event::{Class, Event, Kind, MembershipEvent};
use log_format::ids::{ClusterId, LogIndex};
use log_format::merkle::{Hash, Tree};
use log_format::seal::{Seal, hex};
use log_format::time::Timestamp;
use log_format::verify::CheckSignature;
use serde_json::Value;
use thiserror::Error;

use super::entries::Entries;
use super::line::{
    EventLine, ExportOptions, Line, LineDigest, ONE_CLASS, WITH_RECORDS, class_name, unhex,
};

/// Maximum length of a line: the record of an import with a thousand different notes has 2 MiB.
const MAX_LINE: u64 = 8 << 20;
/// The maximum number of entries with a redacted text that the result lists.
const MAX_REDACTED: usize = 1_000;
const NO_PROOF: &str = "these are records without their proof; take the file of `palisade audit export` without \
    filters, or of /audit/export?format=proof";

/// What a valid export proves.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Verified {
    /// The cluster's id, in hexadecimal digits.
    pub cluster: String,
    /// The ids of earlier clusters, each of which continued as the next one after a forced
    /// recovery.
    pub earlier_clusters: Vec<String>,
    pub class: String,
    /// The number of seals, which form an unbroken chain from the first chapter.
    pub chapters: u64,
    /// The number of events that their chapter's seal proves. No event of these chapters is
    /// missing.
    pub events: u64,
    /// The number of chapters whose events of the exported class are erased.
    pub erased: u64,
    /// The number of events of class `Control` of which the file has only hashes.
    pub expired: u64,
    /// The number of expiring events, which an export of class `Control` lists without proof.
    pub unproven: u64,
    /// The number of events with a redacted text. A seal proves that such an event exists, but not
    /// what it says.
    pub redacted: u64,
    /// The first entries that have redacted events, at most `MAX_REDACTED`.
    pub redacted_entries: BTreeSet<u64>,
    /// The number of valid signatures of seals.
    pub witnessed: u64,
    /// The signing keys in hexadecimal digits, grouped by the host that the file claims for each.
    pub keys: BTreeMap<u64, Vec<String>>,
    /// All seals' hashes, in hexadecimal digits, in order.
    pub seals: Vec<String>,
    /// The last entry that a seal covers.
    pub sealed: u64,
    /// When the last sealed command was accepted.
    pub sealed_at: Timestamp,
    /// The first and the last entry that were asked for.
    pub range: (u64, u64),
    /// The number of audit records. Each agrees with its events.
    pub records: u64,
    /// The unsealed end of the log; `None` in an export of one class.
    pub recent: Option<Recent>,
    /// The key that signed the whole file.
    pub signer: Option<Signer>,
}

/// The unsealed end of the log, which only the file's digest covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recent {
    /// The number of unsealed events in the file.
    pub events: u64,
    /// The number of unsealed audit records in the file.
    pub records: u64,
    /// The last entry that the host knew to be committed.
    pub committed: u64,
    /// The host's last entry.
    pub upto: u64,
}

/// The key that signed a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signer {
    /// The public key, in hexadecimal digits.
    pub key: String,
    /// The host that announced the key, if that event is in the file.
    pub host: Option<u64>,
}

/// Why an export is not valid.
#[derive(Debug, Error)]
pub enum AuditError {
    /// A line of the export cannot be read.
    #[error("read line {line}")]
    Read {
        line: u64,
        #[source]
        source: std::io::Error,
    },
    #[error("line {line}: {what}")]
    Wrong { line: u64, what: String },
    /// The file is truncated.
    #[error("the file ends after line {line} without its last line: a part is missing")]
    Cut {
        /// The number of the last line.
        line: u64,
    },
}

pub fn verify(file: impl BufRead, check: CheckSignature<'_>) -> Result<Verified, AuditError> {
    let mut file = text_file::stream(file);
    let mut reader = Reader::new(check);
    let mut number = 0;
    loop {
        let mut bytes = Vec::new();
        let read = std::io::Read::take(&mut file, MAX_LINE).read_until(b'\n', &mut bytes);
        let length = read.map_err(|source| AuditError::Read {
            line: number + 1,
            source,
        })?;
        if length == 0 && number == 0 {
            return Err(AuditError::Wrong {
                line: 1,
                what: "the file is empty".to_owned(),
            });
        }
        if length == 0 {
            return if reader.is_ended {
                Ok(reader.verified)
            } else {
                Err(AuditError::Cut { line: number })
            };
        }
        number += 1;
        let line_error = |reason: String| AuditError::Wrong {
            line: number,
            what: reason,
        };
        let format_error = |error: serde_json::Error| match error.column() {
            0 => line_error("its fields are not in the format of an export".to_owned()),
            column => line_error(format!("column {column} is not in the format of an export")),
        };
        let text = text_file::decode(&bytes)
            .into_valid_text()
            .map_err(|line| line_error(line.advice.to_owned()))?;
        let text = text.trim_ascii();
        // Editors add empty lines; they prove nothing and hide nothing.
        if text.is_empty() {
            continue;
        }
        if reader.export_options.is_none() && text.starts_with("{\"seq\":") {
            return Err(line_error(NO_PROOF.to_owned()));
        }
        let line = serde_json::from_str(text).map_err(format_error)?;
        reader
            .check_and_hash_line(line, text)
            .map_err(|reason| line_error(reason.to_owned()))?;
    }
}

struct Reader<'a> {
    check: CheckSignature<'a>,
    export_options: Option<ExportOptions>,
    seal: Option<Seal>,
    /// The chapter's hash tree of each class that the file has.
    trees: BTreeMap<Class, Tree>,
    /// `None` in an export of one class.
    entries: Option<Entries>,
    /// The hash of the lines so far; `None` after the file's digest line.
    digest: Option<LineDigest>,
    last_event_position: Option<(u64, u16)>,
    /// A cluster that ended before this chapter, until the chapter's event of that recovery is
    /// found.
    previous_cluster: Option<ClusterId>,
    is_erased: bool,
    is_ended: bool,
    verified: Verified,
}

impl<'a> Reader<'a> {
    fn new(check: CheckSignature<'a>) -> Self {
        Self {
            check,
            export_options: None,
            seal: None,
            trees: BTreeMap::new(),
            entries: None,
            digest: Some(LineDigest::new()),
            last_event_position: None,
            previous_cluster: None,
            is_erased: false,
            is_ended: false,
            verified: Verified::default(),
        }
    }

    fn check_and_hash_line(&mut self, line: Line, text: &str) -> Result<(), &'static str> {
        // A duplicate JSON key would show one value to this reader and another to the next.
        if matches!(line, Line::Record(_))
            && !serde_json::to_string(&line).is_ok_and(|reserialized| reserialized == text)
        {
            return Err("the record is not written as an export writes it");
        }
        self.check_line(line)?;
        if let Some(digest) = &mut self.digest {
            digest.push(text);
        }
        Ok(())
    }

    fn check_line(&mut self, line: Line) -> Result<(), &'static str> {
        let continues_entry = matches!(
            line,
            Line::Event(_) | Line::Record(_) | Line::Expired { .. }
        );
        if !continues_entry && let Some(entries) = self.entries.as_mut() {
            entries.finish()?;
        }
        match line {
            _ if self.is_ended => Err("a line follows the last line"),
            Line::End { chapters, events } => self.check_end(chapters, events),
            _ if self.digest.is_none() => Err("a line follows the digest"),
            Line::Export {
                format,
                cluster,
                class,
                from,
                until,
            } => self.check_first_line(
                format,
                cluster,
                class,
                LogIndex::new(from),
                LogIndex::new(until),
            ),
            Line::Event(event) => self.check_event(&event),
            Line::Record(record) => self.take_record(record),
            Line::Digest {
                sha256,
                key,
                signature,
            } => self.check_digest(&sha256, key, signature),
            _ if self.verified.recent.is_some() => {
                Err("only events and records can follow the last seal")
            }
            Line::Seal {
                chapter,
                hash,
                bytes,
            } => self.check_seal(chapter, &hash, &bytes),
            Line::Erased { chapter } => self.check_erased(chapter),
            Line::Expired { height, root } => self.check_expired(height, &root),
            Line::Witness {
                chapter,
                host,
                key,
                signature,
            } => self.check_witness(chapter, host, &key, &signature),
            Line::Unsealed { after, .. }
                if self.entries.is_none() || after != self.verified.sealed =>
            {
                Err("the unsealed part does not follow the last seal: a chapter is missing")
            }
            Line::Unsealed {
                committed, upto, ..
            } => {
                self.verified.recent = Some(Recent {
                    events: 0,
                    records: 0,
                    committed,
                    upto,
                });
                self.finish_chapter()
            }
        }
    }

    fn check_first_line(
        &mut self,
        format: u32,
        cluster: String,
        class: String,
        from: LogIndex,
        until: LogIndex,
    ) -> Result<(), &'static str> {
        if self.export_options.is_some() {
            return Err("the first line is repeated");
        }
        let parsed_class = [Class::Audit, Class::Control, Class::Attack]
            .into_iter()
            .find(|known| class_name(*known) == class)
            .ok_or("the class is unknown")?;
        let options = ExportOptions {
            class: parsed_class,
            from,
            until,
        };
        self.trees.insert(parsed_class, Tree::default());
        match (format, parsed_class) {
            (ONE_CLASS, _) => {}
            (WITH_RECORDS, Class::Audit) => {
                self.trees.insert(Class::Control, Tree::default());
                self.entries = Some(Entries::new(options.first_values()));
            }
            _ => return Err("a newer version of Palisade wrote it; verify it with that version"),
        }
        self.export_options = Some(options);
        self.verified.range = (from.get(), until.get());
        self.verified.cluster = cluster;
        self.verified.class = class;
        Ok(())
    }

    fn check_seal(&mut self, chapter: u64, hash: &str, bytes: &str) -> Result<(), &'static str> {
        self.finish_chapter()?;
        let seal = unhex(bytes)
            .and_then(|bytes| Seal::decode(&bytes).ok())
            .ok_or("the seal is damaged")?;
        if !seal.follows(self.seal.as_ref()) {
            return Err(
                "the seal does not follow the one before it: a chapter is missing or was replaced",
            );
        }
        if seal.chapter.get() != chapter || hex(&seal.hash()) != hash {
            return Err("the seal has another hash or number");
        }
        let before = self.seal.as_ref().map(|before| before.cluster);
        self.previous_cluster = before.filter(|before| *before != seal.cluster);
        self.verified
            .earlier_clusters
            .extend(self.previous_cluster.iter().map(ToString::to_string));
        self.verified.chapters += 1;
        self.verified.seals.push(hash.to_owned());
        self.verified.sealed = seal.last.index.get();
        self.verified.sealed_at = seal.last_accepted;
        self.seal = Some(seal);
        self.is_erased = false;
        self.last_event_position = None;
        for tree in self.trees.values_mut() {
            *tree = Tree::default();
        }
        Ok(())
    }

    /// Checks that the file has exactly the events that the chapter's seal covers.
    fn finish_chapter(&self) -> Result<(), &'static str> {
        let options = self.export_options.ok_or("the first line is missing")?;
        let Some(seal) = self
            .seal
            .as_ref()
            .filter(|seal| options.overlaps_chapter(seal))
        else {
            return if self.trees.values().all(|tree| tree.leaves() == 0) {
                Ok(())
            } else {
                Err("events of a chapter out of range")
            };
        };
        if options.class == Kind::ClusterForced.class() && self.previous_cluster.is_some() {
            return Err("another cluster begins before this chapter, without a forced recovery");
        }
        let is_sealed = |(class, tree): (&Class, &Tree)| {
            let sealed = seal
                .parts
                .get(Part::Class(*class).index())
                .copied()
                .unwrap_or_default();
            (tree.leaves(), tree.root()) == (sealed.leaves, sealed.root)
        };
        if self.is_erased || self.trees.iter().all(is_sealed) {
            return Ok(());
        }
        Err("the events before it are not the sealed ones: some were changed, removed or added")
    }

    fn check_event(&mut self, line: &EventLine) -> Result<(), &'static str> {
        let (range, expected_sealed) = match (self.verified.recent, &self.seal) {
            (Some(recent), _) => (
                self.verified.sealed.saturating_add(1)..=recent.upto,
                Some(false),
            ),
            (None, Some(seal)) => {
                let lists_unproven = self
                    .export_options
                    .is_some_and(|wanted| wanted.class == Class::Control);
                let expected_sealed = line.sealed.filter(|is_sealed| lists_unproven && !is_sealed);
                (
                    seal.first.index.get()..=seal.last.index.get(),
                    expected_sealed,
                )
            }
            (None, None) => return Err("an event before the first seal"),
        };
        let position = (line.index, line.ordinal);
        let is_inside = range.contains(&line.index) && line.sealed == expected_sealed;
        if !is_inside
            || self
                .last_event_position
                .is_some_and(|last| position <= last)
            || self.is_erased
        {
            return Err("the event is out of place");
        }
        // An event that expires is stored with the attacks, whatever its kind.
        let is_erasable = self
            .export_options
            .is_some_and(|wanted| wanted.class.is_erasable());
        let (event, class, leaf) = line
            .verify_and_decode(is_erasable)
            .ok_or("the event's columns do not match its payload")?;
        let tree = self
            .trees
            .get_mut(&class)
            .ok_or("the event is of another class")?;
        if let Some(recent) = &mut self.verified.recent {
            recent.events += 1;
        } else if expected_sealed.is_some() {
            event
                .expires()
                .then_some(())
                .ok_or("only an event that expires can be without proof")?;
            self.verified.unproven += 1;
        } else {
            tree.push(leaf);
            self.verified.events += 1;
        }
        if line.is_redacted() {
            self.verified.redacted += 1;
            if self.verified.redacted_entries.len() < MAX_REDACTED {
                self.verified.redacted_entries.insert(line.index);
            }
        }
        if let Event::Membership(MembershipEvent::ClusterForced(forced)) = &event {
            self.previous_cluster
                .take_if(|previous| *previous == forced.previous);
        }
        self.last_event_position = Some(position);
        self.entries.as_mut().map_or(Ok(()), |entries| {
            entries.add_event(line, event, &self.verified.seals)
        })
    }

    fn take_record(&mut self, record: Value) -> Result<(), &'static str> {
        let entries = self
            .entries
            .as_mut()
            .ok_or("an export of one class has no records")?;
        entries.check_record(record, LogIndex::new(self.verified.sealed))?;
        self.verified.records += 1;
        if let Some(recent) = &mut self.verified.recent {
            recent.records += 1;
        }
        Ok(())
    }

    fn check_erased(&mut self, chapter: u64) -> Result<(), &'static str> {
        let is_here = self
            .seal
            .as_ref()
            .is_some_and(|seal| seal.chapter.get() == chapter);
        let is_erasable = self
            .export_options
            .is_some_and(|wanted| wanted.class.is_erasable());
        if !is_here || !is_erasable || self.last_event_position.is_some() {
            return Err("events of this class cannot be erased, or not here");
        }
        self.is_erased = true;
        self.verified.erased += 1;
        Ok(())
    }

    fn check_expired(&mut self, height: u8, root: &str) -> Result<(), &'static str> {
        let root = unhex(root)
            .and_then(|root| root.try_into().ok())
            .ok_or("the hash is damaged")?;
        let tree = if self.seal.is_some() {
            self.trees.get_mut(&Class::Control)
        } else {
            None
        };
        let subtree = log_format::merkle::Subtree { height, root };
        tree.ok_or("events of this class cannot be erased, or not here")?
            .push_subtree(subtree);
        self.verified.expired = self.verified.expired.saturating_add(subtree.leaves());
        Ok(())
    }

    fn check_witness(
        &mut self,
        chapter: u64,
        host: u64,
        key: &str,
        signature: &str,
    ) -> Result<(), &'static str> {
        let seal = self
            .seal
            .as_ref()
            .filter(|seal| seal.chapter.get() == chapter);
        let seal = seal.ok_or("a signature of another chapter")?;
        self.check_signature(key, &seal.hash(), signature)?;
        self.verified.witnessed += 1;
        let keys = self.verified.keys.entry(host).or_default();
        if !keys.iter().any(|known| known == key) {
            keys.push(key.to_owned());
        }
        Ok(())
    }

    fn check_digest(
        &mut self,
        sha256: &str,
        key: Option<String>,
        signature: Option<String>,
    ) -> Result<(), &'static str> {
        let (Some(digest), Some(entries), Some(recent)) =
            (self.digest.take(), &self.entries, self.verified.recent)
        else {
            return Err("the digest is out of place");
        };
        if hex(&digest.hash()) != sha256 {
            return Err(
                "the lines before it have another digest: some were changed, removed or added",
            );
        }
        match (&key, signature) {
            (Some(key), Some(signature)) => {
                self.check_signature(key, &digest.hash(), &signature)?
            }
            (None, None) => {}
            _ => return Err("the signature is damaged"),
        }
        // An export of a part of the log may lack the announcements of keys.
        let (from, until) = self.verified.range;
        let mut used_keys = self.verified.keys.values().flatten().chain(&key);
        if from <= 1 && recent.upto <= until && used_keys.any(|key| entries.host_of(key).is_none())
        {
            return Err("a signature is by a key that no host has announced");
        }
        self.verified.signer = key.map(|key| Signer {
            host: entries.host_of(&key),
            key,
        });
        Ok(())
    }

    fn check_end(&mut self, chapters: u64, events: u64) -> Result<(), &'static str> {
        self.finish_chapter()?;
        if self
            .seal
            .as_ref()
            .is_some_and(|seal| seal.cluster.to_string() != self.verified.cluster)
        {
            return Err("the last seal is not from the cluster in the first line");
        }
        if self.entries.is_some() && self.digest.is_some() {
            return Err("the digest is missing: the end was cut off");
        }
        self.is_ended = true;
        let Verified {
            events: proven,
            unproven,
            recent,
            ..
        } = self.verified;
        let counted = proven + unproven + recent.map_or(0, |recent| recent.events);
        if (self.verified.chapters, counted) != (chapters, events) {
            return Err("the totals do not match: lines are missing or added");
        }
        Ok(())
    }

    fn check_signature(&self, key: &str, hash: &Hash, signature: &str) -> Result<(), &'static str> {
        let key = unhex(key)
            .and_then(|key| <[u8; 32]>::try_from(key).ok())
            .ok_or("the key is damaged")?;
        let signature = unhex(signature).ok_or("the signature is damaged")?;
        if (self.check)(&key, hash, &signature) {
            Ok(())
        } else {
            Err("the signature is wrong")
        }
    }
}
