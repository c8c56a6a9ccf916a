//! Merkle trees as in RFC 6962, built leaf by leaf in logarithmic memory.

use sha2::{Digest, Sha256};

/// A SHA-256 hash.
pub type Hash = [u8; 32];

/// The prefix of a leaf's bytes, so that a leaf cannot be mistaken for a node.
const LEAF: u8 = 0x00;
/// Prefix of a node's two hashes.
const NODE: u8 = 0x01;

/// The hash of a leaf, whose bytes may come in pieces.
pub fn leaf_hash<'a>(pieces: impl IntoIterator<Item = &'a [u8]>) -> Hash {
    let mut hash = Sha256::new_with_prefix([LEAF]);
    for piece in pieces {
        hash.update(piece);
    }
    hash.finalize().into()
}

fn node_hash(left: Hash, right: Hash) -> Hash {
    Sha256::new_with_prefix([NODE])
        .chain_update(left)
        .chain_update(right)
        .finalize()
        .into()
}

/// A complete subtree, which replaces its leaves once they are erased.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Subtree {
    /// The subtree has two to the power of `height` leaves.
    pub height: u8,
    pub root: Hash,
}

impl Subtree {
    pub fn leaves(self) -> u64 {
        1_u64.checked_shl(self.height.into()).unwrap_or(u64::MAX)
    }

    /// The parent of this subtree and its right sibling.
    pub(crate) fn join(self, right: Self) -> Self {
        Self {
            height: self.height.saturating_add(1),
            root: node_hash(self.root, right.root),
        }
    }
}

/// A Merkle tree to which leaves are appended.
#[derive(Debug, Clone, Default)]
pub struct Tree {
    /// Roots of complete subtrees with their heights, highest first, as in the binary form of the
    /// leaf count.
    whole: Vec<(u32, Hash)>,
    leaves: u64,
}

impl Tree {
    /// Adds a leaf by its hash.
    pub fn push(&mut self, leaf: Hash) {
        self.push_subtree(Subtree {
            height: 0,
            root: leaf,
        });
    }

    /// Adds the leaves of a subtree. One that does not begin at a multiple of its size gives a root
    /// that no list of leaves has.
    pub fn push_subtree(&mut self, subtree: Subtree) {
        self.leaves = self.leaves.saturating_add(subtree.leaves());
        let mut height = u32::from(subtree.height);
        let mut hash = subtree.root;
        while let Some((_, left)) = self.whole.pop_if(|(top, _)| *top == height) {
            hash = node_hash(left, hash);
            height += 1;
        }
        self.whole.push((height, hash));
    }

    pub fn leaves(&self) -> u64 {
        self.leaves
    }

    /// The root of the leaves so far; without leaves, the hash of nothing.
    pub fn root(&self) -> Hash {
        let hashes = self.whole.iter().rev().map(|(_, hash)| *hash);
        hashes
            .reduce(|right, left| node_hash(left, right))
            .unwrap_or_else(|| Sha256::digest([]).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The definition of RFC 6962, section 2.1, word for word.
    fn by_definition(leaves: &[Hash]) -> Hash {
        match leaves {
            [] => Sha256::digest([]).into(),
            [only] => *only,
            more => {
                let split = more.len().next_power_of_two() / 2;
                node_hash(by_definition(&more[..split]), by_definition(&more[split..]))
            }
        }
    }

    #[test]
    fn every_number_of_leaves_gives_the_root_of_the_definition() {
        let mut tree = Tree::default();
        let mut leaves = Vec::new();
        for number in 0..70_u8 {
            assert_eq!(tree.root(), by_definition(&leaves), "{number} leaves");
            let hash = leaf_hash([[number].as_slice()]);
            tree.push(hash);
            leaves.push(hash);
        }
        assert_eq!(tree.leaves(), 70);
    }

    #[test]
    fn a_known_tree_has_its_known_root() {
        // The first leaves of the test vectors of RFC 6962's reference implementation.
        let vectors: [&[u8]; 3] = [b"", b"\x00", b"\x10"];
        let mut tree = Tree::default();
        for bytes in vectors.iter() {
            tree.push(leaf_hash([*bytes]));
        }
        let hex: String = tree
            .root()
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        assert_eq!(
            hex,
            "aeb6bcfe274b70a14fb067a5e5578264db0fa9b51af5e0ba159158f329e06e77"
        );
    }
}
