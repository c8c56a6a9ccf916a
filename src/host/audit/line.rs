//! The lines of an export.

use anyhow::Context;
use log_format::chapter::{EventPart, Split};
use log_format::event::{Class, Event, Kind};
use log_format::ids::LogIndex;
use log_format::merkle::{self, Hash};
use log_format::readers::{Audience, may_have_secret};
use log_format::seal::{Seal, hex};
use log_format::time::Timestamp;
use log_format::{codec, render};
use projections::audit::{Record, SettingHistory};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest, Sha256};

/// The number of the export format that has the sealed events of one class.
pub(super) const ONE_CLASS: u32 = 1;
/// The number of the export format that has audit records.
pub(super) const WITH_RECORDS: u32 = 2;
/// The length in bytes of an erasable event's salt.
const SALT_BYTES: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "lowercase", deny_unknown_fields)]
pub(super) enum Line {
    /// The first line, which describes what the file contains.
    Export {
        format: u32,
        cluster: String,
        class: String,
        from: u64,
        until: u64,
    },
    /// The seal of a chapter. Seals appear in order, beginning with the first chapter.
    Seal {
        chapter: u64,
        hash: String,
        bytes: String,
    },
    /// An event of the chapter whose seal came last.
    Event(Box<EventLine>),
    /// The chapter's events of this class are erased.
    Erased { chapter: u64 },
    /// Replaces erased events of class `Control` with the root of their hash subtree.
    Expired { height: u8, root: String },
    /// A host's signature of a seal, and the key that the host announced in the log.
    Witness {
        chapter: u64,
        host: u64,
        key: String,
        signature: String,
    },
    /// The audit record of the events before it.
    Record(Value),
    /// No seal covers the events that follow. The log is sealed up to `after` and ends at `upto`.
    /// The host knows that a majority has stored it up to `committed`.
    Unsealed {
        after: u64,
        committed: u64,
        upto: u64,
    },
    /// The hash of all earlier lines, signed if the host's key was available.
    Digest {
        sha256: String,
        key: Option<String>,
        signature: Option<String>,
    },
    /// The last line, with the totals.
    End { chapters: u64, events: u64 },
}

impl Line {
    /// The line of an entry's record. It omits the English sentence, which a later version may word
    /// differently and then could not verify.
    pub(super) fn record(record: &Record, sealed: LogIndex) -> Self {
        let mut object = api::audit::json(record, sealed);
        if let Some(object) = object.as_object_mut() {
            object.shift_remove("sentence");
        }
        Self::Record(object)
    }
}

/// The hash of a file's lines.
#[derive(Clone)]
pub(super) struct LineDigest(Sha256);

impl LineDigest {
    /// Starts the hash with a prefix that differs from a seal's, so that a file's signature cannot
    /// pass for a seal's.
    pub(super) fn new() -> Self {
        Self(Sha256::new_with_prefix("palisade audit export\n"))
    }

    /// Adds a line, given without its line break.
    pub(super) fn push(&mut self, line: &str) {
        self.0.update(line);
        self.0.update("\n");
    }

    pub(super) fn hash(&self) -> Hash {
        self.0.clone().finalize().into()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct EventLine {
    pub(super) index: u64,
    pub(super) ordinal: u16,
    kind: String,
    schema: u16,
    accepted_at: String,
    pub(super) accepted_nanos: u64,
    observed_nanos: u64,
    /// The salt, if the class has one, and the payload.
    payload: String,
    /// The payload as text.
    text: String,
    /// `false` if no seal in the file proves the event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) sealed: Option<bool>,
    /// The hash of the stored event, if a text was redacted from the payload here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    leaf: Option<String>,
}

/// What to export.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExportOptions {
    pub class: Class,
    /// The export begins with the chapter that contains this entry.
    pub from: LogIndex,
    /// The export ends with the chapter that contains this entry.
    pub until: LogIndex,
}

impl ExportOptions {
    pub(super) fn overlaps_chapter(&self, seal: &Seal) -> bool {
        self.from <= seal.last.index && seal.first.index <= self.until
    }

    /// The values before the file's first record: only what the file itself proves.
    pub(super) fn first_values(&self) -> SettingHistory {
        if self.from.get() <= 1 {
            SettingHistory::of_new_cluster()
        } else {
            SettingHistory::default()
        }
    }
}

impl EventLine {
    /// The lines of an entry's events, without the texts that are hidden from the audience. `None`
    /// stands for an event that is erased or not wanted.
    pub(super) fn of_entry(
        split: &Split,
        audience: Audience,
        is_wanted: impl Fn(&EventPart<'_>) -> bool,
    ) -> anyhow::Result<Vec<Option<Self>>> {
        let parts = Split::events(&split.record).unwrap_or_default();
        let mut stored = Vec::new();
        for (part, payload) in parts.iter().zip(&split.payloads) {
            let payload = match payload.as_deref() {
                Some(payload) if is_wanted(part) => Some(payload),
                _ => None,
            };
            stored.push(
                payload
                    .map(|payload| Self::new(part, payload))
                    .transpose()?,
            );
        }
        let mut visible = stored.clone();
        audience.hide_in(visible.iter_mut().flatten().map(|(_, event)| event));
        let mut lines = Vec::new();
        for ((part, payload), pair) in parts
            .iter()
            .zip(&split.payloads)
            .zip(stored.into_iter().zip(visible))
        {
            lines.push(match (payload, pair) {
                (Some(payload), (Some((_, original)), Some((line, event))))
                    if original != event =>
                {
                    Some(line.redacted(part, payload, &event)?)
                }
                (_, (stored, _)) => stored.map(|(line, _)| line),
            });
        }
        Ok(lines)
    }

    fn new(part: &EventPart<'_>, payload: &[u8]) -> anyhow::Result<(Self, Event)> {
        let (line, event) = Self::decode(part.header, part.accepted_at, payload)
            .with_context(|| format!("decode event {}.{}", part.index, part.ordinal))?;
        Ok((
            Self {
                index: part.index.get(),
                ordinal: part.ordinal,
                ..line
            },
            event,
        ))
    }

    /// Replaces the stored event with `visible`. The line keeps the stored event's hash, so that
    /// the seal's tree can still be verified.
    fn redacted(
        self,
        part: &EventPart<'_>,
        stored: &[u8],
        visible: &Event,
    ) -> anyhow::Result<Self> {
        // The salt is zeroed, since with it a reader could test guesses of the text against the
        // hash.
        let mut payload = vec![
            0;
            if part.class.is_erasable() {
                SALT_BYTES
            } else {
                0
            }
        ];
        payload.extend(codec::encode(visible)?);
        Ok(Self {
            schema: visible.schema(),
            payload: hex(&payload),
            text: render::event_text(visible),
            leaf: Some(hex(&part.leaf(stored))),
            ..self
        })
    }

    pub(super) const fn is_redacted(&self) -> bool {
        self.leaf.is_some()
    }

    /// Marks the line of an expiring event as not sealed, and removes the salt from its payload, as
    /// if it were stored in the class of its kind.
    pub(super) fn into_unproven(self) -> Self {
        let unsalted = self
            .payload
            .get(2 * SALT_BYTES..)
            .unwrap_or_default()
            .to_owned();
        Self {
            payload: unsalted,
            sealed: Some(false),
            ..self
        }
    }

    /// Decodes a header and a payload. The caller sets index and ordinal.
    fn decode(header: &[u8], accepted_at: Timestamp, payload: &[u8]) -> Option<(Self, Event)> {
        // The header has the kind (2 bytes), the schema (2), the class (1) and the time of
        // observation (8).
        let [k0, k1, s0, s1, class, observed @ ..] = <[u8; 13]>::try_from(header).ok()?;
        let kind = Kind::from_code(u16::from_le_bytes([k0, k1]))?;
        let schema = u16::from_le_bytes([s0, s1]);
        let class = Class::from_code(class)?;
        let salt = if class.is_erasable() { SALT_BYTES } else { 0 };
        let event = codec::decode(kind, schema, payload.get(salt..)?).ok()?;
        let line = Self {
            index: 0,
            ordinal: 0,
            kind: kind.name().to_owned(),
            schema,
            accepted_at: accepted_at.to_string(),
            accepted_nanos: accepted_at.nanos(),
            observed_nanos: u64::from_le_bytes(observed),
            payload: hex(payload),
            text: render::event_text(&event),
            sealed: None,
            leaf: None,
        };
        Some((line, event))
    }

    /// Returns the event, its class and its leaf in the hash tree, if all columns agree with the
    /// payload. `is_erasable` says whether the exported class is erasable.
    pub(super) fn verify_and_decode(&self, is_erasable: bool) -> Option<(Event, Class, Hash)> {
        let kind = Kind::ALL
            .into_iter()
            .find(|kind| kind.name() == self.kind)?;
        let payload = unhex(&self.payload)?;
        let mut header = Vec::with_capacity(13);
        header.extend(kind.code().to_le_bytes());
        header.extend(self.schema.to_le_bytes());
        let class = if is_erasable && kind.may_expire() {
            Class::Attack
        } else {
            kind.class()
        };
        header.push(class.code());
        header.extend(self.observed_nanos.to_le_bytes());
        let accepted_at = Timestamp::from_nanos(self.accepted_nanos);
        let (decoded, event) = Self::decode(&header, accepted_at, &payload)?;
        let decoded = Self {
            index: self.index,
            ordinal: self.ordinal,
            sealed: self.sealed,
            ..decoded
        };
        if (Self {
            leaf: self.leaf.clone(),
            ..decoded
        }) != *self
        {
            return None;
        }
        if let Some(leaf) = &self.leaf {
            let leaf = Hash::try_from(unhex(leaf)?).ok()?;
            return may_have_secret(&event).then_some((event, class, leaf));
        }
        let (before, observed_at) = header.split_at_checked(5)?;
        let leaf = merkle::leaf_hash([
            self.index.to_le_bytes().as_slice(),
            &self.ordinal.to_le_bytes(),
            before,
            &self.accepted_nanos.to_le_bytes(),
            observed_at,
            &payload,
        ]);
        Some((event, class, leaf))
    }
}

/// The name of a class on the command line and in the file.
pub(super) fn class_name(class: Class) -> &'static str {
    match class {
        Class::Audit => "audit",
        Class::Control => "control",
        Class::Attack => "attack",
    }
}

/// Reads lower-case hexadecimal digits.
pub(super) fn unhex(text: &str) -> Option<Vec<u8>> {
    data_encoding::HEXLOWER.decode(text.as_bytes()).ok()
}
