//! Projections: each has a name, a version, a fold over the log, and a state that can be saved and
//! restored.
//!
//! A checkpoint only makes a start faster. It is verified as a whole, and a state that is missing,
//! damaged or of another version is rebuilt from a [saved state](super::saved) and the log.

use std::fmt;

use log_format::codec::{self, StateError};
use log_format::envelope::Envelope;
use log_format::ids::LogIndex;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use thiserror::Error;

use super::state::Model;
use super::views::ReadModels;
use crate::common::hash_of_encoding;

pub use crate::protection::{Part, PartName};

/// A named fold of the log. Raise the version when the fold or the state's fields change.
pub trait Projection: Default + Clone + Send {
    const NAME: &'static str;
    /// The version of fold and state.
    const VERSION: u32;

    /// Folds one committed entry. Entries come in log order, each once.
    fn apply(&mut self, index: LogIndex, envelope: &Envelope);

    /// The last entry folded.
    fn applied(&self) -> LogIndex;

    /// The fingerprint of the state: equal on all hosts at equal index.
    fn state_hash(&self) -> [u8; 32];

    /// Parts of the state that never change, so that each is saved only once.
    fn parts(&self) -> Vec<Part> {
        Vec::new()
    }

    /// The rest of the state as bytes.
    fn encode(&self) -> Result<Vec<u8>, StateError>;

    /// Decodes the output of [`Projection::encode`], and never panics on any bytes. Continue
    /// folding only a state from a [`Checkpoint`], since any other state may be one that no fold
    /// can reach.
    fn decode(bytes: &[u8], find: FindPart<'_>) -> Result<Self, CheckpointError>;
}

/// Finds a part by its name.
pub type FindPart<'a> = &'a mut dyn FnMut(PartName) -> Option<Part>;

impl Projection for Model {
    const NAME: &'static str = "decisions";
    const VERSION: u32 = Self::STATE_VERSION;

    fn apply(&mut self, index: LogIndex, envelope: &Envelope) {
        self.evolve(index, envelope);
    }

    fn applied(&self) -> LogIndex {
        Model::applied(self)
    }

    fn state_hash(&self) -> [u8; 32] {
        hash_of_encoding(self)
    }

    fn encode(&self) -> Result<Vec<u8>, StateError> {
        codec::encode_state(self)
    }

    fn decode(bytes: &[u8], _find: FindPart<'_>) -> Result<Self, CheckpointError> {
        Ok(codec::decode_state(bytes)?)
    }
}

impl Projection for ReadModels {
    const NAME: &'static str = "views";
    const VERSION: u32 = Model::STATE_VERSION;

    fn apply(&mut self, index: LogIndex, envelope: &Envelope) {
        self.evolve(index, envelope);
    }

    fn applied(&self) -> LogIndex {
        self.model.applied()
    }

    /// The model is left out, so that a rebuild can say which of the two has differed.
    fn state_hash(&self) -> [u8; 32] {
        hash_of_encoding(&(self, self.attacks_hash(), self.model.applied()))
    }

    fn parts(&self) -> Vec<Part> {
        self.attacks.parts()
    }

    fn encode(&self) -> Result<Vec<u8>, StateError> {
        ReadModels::encode(self)
    }

    fn decode(bytes: &[u8], find: FindPart<'_>) -> Result<Self, CheckpointError> {
        ReadModels::decode(bytes, find)?.map_err(CheckpointError::Incomplete)
    }
}

/// The progress of a projection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    pub name: &'static str,
    pub version: u32,
    /// The last entry folded.
    pub applied: LogIndex,
    /// The state's fingerprint.
    pub state_hash: [u8; 32],
}

impl Progress {
    /// The progress of a projection. This is as slow as hashing its state.
    pub fn of<P: Projection>(projection: &P) -> Self {
        let applied = projection.applied();
        let state_hash = projection.state_hash();
        Self {
            name: P::NAME,
            version: P::VERSION,
            applied,
            state_hash,
        }
    }
}

impl fmt::Display for Progress {
    /// Name and version, as shown to administrators and used in file names.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.name, self.version)
    }
}

impl ReadModels {
    /// The progress of each projection.
    pub fn progress(&self) -> [Progress; 2] {
        [Progress::of(&self.model), Progress::of(self)]
    }
}

/// Why a checkpoint cannot be restored.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum CheckpointError {
    /// The checkpoint was truncated or changed.
    #[error("checkpoint is damaged: its checksum differs")]
    Damaged,
    /// The checkpoint belongs to another projection or version.
    #[error("checkpoint is of {name}@{version}")]
    Foreign {
        /// The name of the projection that the checkpoint belongs to.
        name: String,
        version: u32,
    },
    /// A part of the checkpoint is missing or damaged.
    #[error("checkpoint lacks the part {}", log_format::seal::hex(&.0.0))]
    Incomplete(PartName),
    /// The checkpoint's state cannot be read or written.
    #[error("checkpoint")]
    State(#[from] StateError),
}

/// A projection's saved state at an entry of the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The name of the projection.
    pub name: String,
    pub version: u32,
    /// The last entry folded.
    pub applied: LogIndex,
    /// The state's fingerprint.
    pub state_hash: [u8; 32],
    state: Vec<u8>,
}

/// Bytes of the checksum at the end of a checkpoint.
const CHECKSUM_BYTES: usize = 32;

impl Checkpoint {
    /// Saves a projection's state.
    pub fn of<P: Projection>(projection: &P) -> Result<Self, CheckpointError> {
        let name = P::NAME.to_owned();
        let version = P::VERSION;
        let applied = projection.applied();
        let state_hash = projection.state_hash();
        let state = projection.encode()?;
        Ok(Self {
            name,
            version,
            applied,
            state_hash,
            state,
        })
    }

    /// The checkpoint as bytes, followed by a checksum.
    pub fn to_bytes(&self) -> Result<Vec<u8>, CheckpointError> {
        Ok(with_checksum(codec::encode_state(self)?))
    }

    /// Decodes the output of [`Checkpoint::to_bytes`].
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, CheckpointError> {
        Ok(codec::decode_state(verify_checksum(bytes)?)?)
    }

    /// Restores the state, if name and version match.
    pub fn open<P: Projection>(&self, find: FindPart<'_>) -> Result<P, CheckpointError> {
        if self.name != P::NAME || self.version != P::VERSION {
            let name = self.name.clone();
            let version = self.version;
            return Err(CheckpointError::Foreign { name, version });
        }
        let state = P::decode(&self.state, find)?;
        if state.applied() != self.applied {
            return Err(CheckpointError::Damaged);
        }
        Ok(state)
    }
}

/// The part as bytes, followed by a checksum.
pub fn part_to_bytes(part: &Part) -> Result<Vec<u8>, CheckpointError> {
    Ok(with_checksum(part.encode()?))
}

/// Decodes the output of [`part_to_bytes`] for the part with this name.
pub fn part_from_bytes(name: PartName, bytes: &[u8]) -> Result<Part, CheckpointError> {
    let part = Part::decode(verify_checksum(bytes)?)?;
    if part.name() == name {
        Ok(part)
    } else {
        Err(CheckpointError::Damaged)
    }
}

fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    let checksum = Sha256::digest(&bytes);
    bytes.extend_from_slice(&checksum);
    bytes
}

/// Verifies the checksum at the end, and returns the bytes before it.
fn verify_checksum(bytes: &[u8]) -> Result<&[u8], CheckpointError> {
    let (bytes, checksum) = bytes
        .split_last_chunk::<CHECKSUM_BYTES>()
        .ok_or(CheckpointError::Damaged)?;
    if Sha256::digest(bytes).as_slice() == checksum {
        Ok(bytes)
    } else {
        Err(CheckpointError::Damaged)
    }
}
