//! What servers have written. A volume holds the id of its newest write, and so all writes before
//! that one. Two volumes that go on from the same write make two branches.

use log_format::ids::ServerId;

use super::world::{ServerKey, Side};

/// The id of a write: its branch in the upper half, and its position in that branch in the lower
/// half. Zero is a template.
pub(super) type Write = u64;

const POSITION_BITS: u32 = 32;

pub(super) struct Branch {
    pub(super) writer: (Side, ServerId),
    /// The name that the writer had.
    pub(super) name: String,
    pub(super) newest: Write,
    /// Whether the newest write may be lost: a user has given it up, or its disk is gone.
    pub(super) is_released: bool,
    parent: Write,
}

#[derive(Default)]
pub(super) struct Writes {
    /// The branches, which are numbered from 1.
    pub(super) branches: Vec<Branch>,
}

impl Writes {
    fn branch_index_of(write: Write) -> Option<usize> {
        usize::try_from(write >> POSITION_BITS).ok()?.checked_sub(1)
    }

    /// Adds a write to a volume that holds `last`, and returns its id.
    pub(super) fn add(&mut self, last: Write, writer: ServerKey, name: &str) -> Write {
        let last_branch =
            Self::branch_index_of(last).and_then(|index| self.branches.get_mut(index));
        if let Some(branch) =
            last_branch.filter(|branch| branch.newest == last && branch.writer == writer)
        {
            branch.newest = last + 1;
            branch.is_released = false;
            return branch.newest;
        }
        let newest = (self.branches.len() as u64 + 1) << POSITION_BITS;
        self.branches.push(Branch {
            writer,
            name: name.to_owned(),
            newest,
            is_released: false,
            parent: last,
        });
        newest
    }

    /// Whether a volume or a snapshot that holds `last` has a write.
    pub(super) fn includes(&self, last: Write, write: Write) -> bool {
        let parent = |candidate: &Write| {
            Some(
                self.branches
                    .get(Self::branch_index_of(*candidate)?)?
                    .parent,
            )
        };
        std::iter::successors(Some(last), parent).any(|ancestor| {
            ancestor >> POSITION_BITS == write >> POSITION_BITS && write <= ancestor
        })
    }

    /// Forgets the writes between `kept` and `newest`, since their disk is gone. `None`: the two
    /// are not of one branch.
    pub(super) fn truncate_branch(&mut self, newest: Write, kept: Write) -> Option<()> {
        let branch = self.branches.get_mut(Self::branch_index_of(kept)?)?;
        (branch.newest == newest).then(|| branch.newest = kept)
    }

    /// The branches whose newest write must exist.
    pub(super) fn unreleased_branches(&self) -> impl Iterator<Item = &Branch> {
        self.branches.iter().filter(|branch| !branch.is_released)
    }

    /// Releases the newest writes that `given_up` holds and `kept` does not. Returns whether there
    /// were any.
    pub(super) fn release(&mut self, given_up: &[Write], kept: &[Write]) -> bool {
        let holds = |all: &[Write], write| all.iter().any(|last| self.includes(*last, write));
        let is_given_up = |branch: &Branch| {
            !branch.is_released && holds(given_up, branch.newest) && !holds(kept, branch.newest)
        };
        let released = Vec::from_iter(self.branches.iter().map(is_given_up));
        for (branch, is_new) in self.branches.iter_mut().zip(&released) {
            branch.is_released |= is_new;
        }
        released.contains(&true)
    }
}
