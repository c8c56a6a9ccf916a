//! The search tree of a database. It gives all networks at once; the database reader looks up
//! single addresses only.
//!
//! A node has two records, for the next bit 0 and 1. A record below the number of nodes is a node.
//! A record equal to that number means no data. A higher one is an offset in the data, the same for
//! all networks with equal data.

/// Maximum number of steps through a tree. A country database has about a million nodes. In a
/// damaged one, nodes can form loops.
const MAX_STEPS: u32 = 1 << 23;
/// Bits before an IPv4 address in an IPv6 tree.
const V4_PREFIX_BITS: u32 = 96;

#[derive(Debug, Clone, Copy)]
pub(super) struct Tree<'a> {
    /// The file, which begins with the tree.
    pub(super) bytes: &'a [u8],
    /// The number of nodes in the tree.
    pub(super) node_count: u32,
    /// Size of a record in bits: 24, 28 or 32.
    pub(super) record_bits: u16,
    /// Whether the tree is for IPv6.
    pub(super) has_v6: bool,
}

/// The tree has loops.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Endless;

/// A subtree.
#[derive(Clone, Copy)]
pub(super) struct Subtree {
    pub(super) record: u32,
    /// The first address of the subtree, as a number.
    pub(super) first: u128,
    /// The number of address bits that vary within the subtree.
    pub(super) host_bits: u32,
}

impl Tree<'_> {
    /// Calls `each` for every IPv4 network in order.
    pub(super) fn walk_v4(&self, each: impl FnMut(Subtree)) -> Result<(), Endless> {
        self.walk(
            Subtree {
                record: self.v4_root(),
                first: 0,
                host_bits: u32::BITS,
            },
            None,
            each,
        )
    }

    /// Calls `each` for every IPv6 network in order. A network that contains all of IPv4 is passed
    /// as a whole, and its record is a node.
    pub(super) fn walk_v6(&self, each: impl FnMut(Subtree)) -> Result<(), Endless> {
        if !self.has_v6 {
            return Ok(());
        }
        let v4 = Some(self.v4_root()).filter(|record| *record < self.node_count);
        self.walk(
            Subtree {
                record: 0,
                first: 0,
                host_bits: u128::BITS,
            },
            v4,
            each,
        )
    }

    fn walk(
        &self,
        whole: Subtree,
        alias: Option<u32>,
        mut each: impl FnMut(Subtree),
    ) -> Result<(), Endless> {
        let mut stack = vec![whole];
        let mut steps = 0;
        while let Some(
            part @ Subtree {
                record,
                first,
                host_bits,
            },
        ) = stack.pop()
        {
            if self.node_count <= record || Some(record) == alias {
                each(part);
                continue;
            }
            steps += 1;
            if steps > MAX_STEPS {
                return Err(Endless);
            }
            let host_bits = host_bits.checked_sub(1).ok_or(Endless)?;
            let [zero, one] = self.node(record);
            stack.push(Subtree {
                record: one,
                first: first | (1 << host_bits),
                host_bits,
            });
            stack.push(Subtree {
                record: zero,
                first,
                host_bits,
            });
        }
        Ok(())
    }

    /// The record above all IPv4 addresses.
    fn v4_root(&self) -> u32 {
        let prefix_bits = if self.has_v6 { V4_PREFIX_BITS } else { 0 };
        (0..prefix_bits).fold(0, |record, _| {
            if record < self.node_count {
                self.node(record)[0]
            } else {
                record
            }
        })
    }

    /// The two records of a node, or no data after the end of the file.
    fn node(&self, number: u32) -> [u32; 2] {
        let length = usize::from(self.record_bits) / 4;
        let at = usize::try_from(number)
            .ok()
            .and_then(|number| number.checked_mul(length));
        let node = at.and_then(|at| self.bytes.get(at..at.checked_add(length)?));
        match node {
            Some(&[a, b, c, d, e, f]) => [
                u32::from_be_bytes([0, a, b, c]),
                u32::from_be_bytes([0, d, e, f]),
            ],
            // The middle byte has the highest bits of both records.
            Some(&[a, b, c, high, d, e, f]) => [
                u32::from_be_bytes([high >> 4, a, b, c]),
                u32::from_be_bytes([high & 0xf, d, e, f]),
            ],
            Some(&[a, b, c, d, e, f, g, h]) => [[a, b, c, d], [e, f, g, h]].map(u32::from_be_bytes),
            Some(_) | None => [self.node_count; 2],
        }
    }
}
