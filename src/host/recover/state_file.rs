//! The file that holds a cluster's own state in a repository.
//!
//! ```text
//!  palisade state 1 CLUSTER \n    record…    SHA-256 of all that
//!  record:  kind (1 byte)    length (4 bytes, little endian)    body
//! ```

use anyhow::{Context, bail, ensure};
use log_format::envelope::{Envelope, Recorded};
use log_format::event::SharedFile;
use log_format::ids::{
    ClusterId, CommandId, HostId, Incarnation, Origin, OriginSequence, SecretId,
};
use log_format::time::Timestamp;
use projections::model::backup::MAX_EVENTS_PER_ENTRY;

/// The maximum size of a state file. A million list entries take a tenth of it.
pub const MAX_STATE_BYTES: usize = 1 << 30;
const HEADING: &str = "palisade state 1 ";
const DIGEST_BYTES: usize = 32;
/// A record with events, as an entry of the log. Its time is that of the backup.
const EVENTS: u8 = b'E';
/// A record with the id of a secret and its key.
const KEY: u8 = b'K';
/// A record with a file that an event names.
const FILE: u8 = b'F';

/// A cluster's own state. It has no `Debug`, so no trace can show its keys.
pub(crate) struct State {
    pub(crate) cluster: ClusterId,
    pub(crate) saved_at: Timestamp,
    pub(crate) events: Vec<Recorded>,
    pub(crate) keys: Vec<(SecretId, [u8; 32])>,
    pub(crate) files: Vec<Vec<u8>>,
}

impl State {
    pub(crate) fn encode(&self) -> anyhow::Result<Vec<u8>> {
        let mut out = format!("{HEADING}{}\n", self.cluster).into_bytes();
        let mut put = |kind, body: &[u8]| {
            out.push(kind);
            out.extend(u32::try_from(body.len())?.to_le_bytes());
            out.extend(body);
            ensure!(
                out.len() + DIGEST_BYTES <= MAX_STATE_BYTES,
                "the state is larger than 1 GiB"
            );
            Ok(())
        };
        let origin = Origin {
            host: HostId::new(1),
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(0),
        };
        for events in self.events.chunks(MAX_EVENTS_PER_ENTRY).map(<[_]>::to_vec) {
            let envelope = Envelope {
                command: CommandId::new([0; 16]),
                origin,
                accepted_at: self.saved_at,
                events,
            };
            put(EVENTS, &envelope.encode()?)?;
        }
        self.keys
            .iter()
            .try_for_each(|(id, key)| put(KEY, &[&id.get()[..], key].concat()))?;
        self.files.iter().try_for_each(|file| put(FILE, file))?;
        let digest = SharedFile::of(&out).digest.get();
        out.extend(digest);
        Ok(out)
    }

    pub(crate) fn decode(bytes: &[u8]) -> anyhow::Result<Self> {
        let Some(after_heading) = bytes.strip_prefix(HEADING.as_bytes()) else {
            ensure!(
                !bytes.starts_with(b"palisade state "),
                "it is from a later version of Palisade; upgrade first"
            );
            bail!(
                "it is no state of a cluster; `restic dump --tag palisade-state latest state` prints one"
            );
        };
        let is_whole = bytes
            .split_last_chunk::<DIGEST_BYTES>()
            .is_some_and(|(content, digest)| SharedFile::of(content).digest.get() == *digest);
        ensure!(
            is_whole,
            "it is cut or changed; fetch it from the repository again"
        );
        let content = after_heading
            .split_last_chunk::<DIGEST_BYTES>()
            .map_or(&[][..], |(content, _)| content);
        let mut lines = content.splitn(2, |byte| *byte == b'\n');
        let cluster = lines
            .next()
            .and_then(|id| ClusterId::parse(std::str::from_utf8(id).ok()?));
        let cluster = cluster.context("its first line names no cluster")?;
        let mut state = Self {
            cluster,
            saved_at: Timestamp::ZERO,
            events: Vec::new(),
            keys: Vec::new(),
            files: Vec::new(),
        };
        let mut rest = lines.next().unwrap_or_default();
        while let Some((kind, after)) = rest.split_first() {
            let record = after.split_first_chunk().and_then(|(length, after)| {
                after.split_at_checked(usize::try_from(u32::from_le_bytes(*length)).ok()?)
            });
            let (body, after) = record.context("a record is longer than the file")?;
            state.add_record(*kind, body)?;
            rest = after;
        }
        Ok(state)
    }

    fn add_record(&mut self, kind: u8, body: &[u8]) -> anyhow::Result<()> {
        match kind {
            EVENTS => {
                let envelope = Envelope::decode(body)
                    .context("this version of Palisade cannot read its events")?;
                self.saved_at = envelope.accepted_at;
                self.events.extend(envelope.events);
            }
            KEY => {
                let key = body
                    .split_first_chunk()
                    .and_then(|(id, key)| Some((SecretId::new(*id), key.try_into().ok()?)));
                self.keys.push(key.context("a key has the wrong length")?);
            }
            FILE => self.files.push(body.to_vec()),
            _ => bail!("it has a record of the unknown kind {kind}"),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use log_format::event::OverbookingSet;
    use log_format::ids::Salt;

    use super::*;

    fn sample() -> Vec<u8> {
        let saved_at = Timestamp::from_nanos(7);
        let event = |memory_percent| Recorded {
            observed_at: saved_at,
            salt: Salt::default(),
            event: OverbookingSet { memory_percent }.into(),
        };
        let keys = vec![(SecretId::new([1; 16]), [2; 32])];
        let files = vec![b"countries".to_vec()];
        State {
            cluster: ClusterId::new([3; 16]),
            saved_at,
            events: (100..170).map(event).collect(),
            keys,
            files,
        }
        .encode()
        .unwrap()
    }

    #[test]
    fn a_state_reads_back_whole_and_no_cut_or_changed_one_does() {
        let bytes = sample();
        let state = State::decode(&bytes).unwrap();
        assert_eq!(
            (state.events.len(), state.encode().unwrap()),
            (70, bytes.clone())
        );
        for at in (0..bytes.len()).step_by(13) {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert!(
                State::decode(&bytes[..at]).is_err() && State::decode(&changed).is_err(),
                "{at}"
            );
        }
    }

    #[test]
    fn no_change_under_a_right_checksum_panics() {
        let bytes = sample();
        let content = &bytes[..bytes.len() - DIGEST_BYTES];
        let refused = (0..content.len()).step_by(7).filter(|at| {
            let mut changed = content.to_vec();
            changed[*at] = !changed[*at];
            let digest = SharedFile::of(&changed).digest.get();
            State::decode(&[changed, digest.to_vec()].concat()).is_err()
        });
        assert!(refused.count() > 10);
    }
}
