//! The parts of the commands that block and list addresses, and their limits.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::Text;
use log_format::ids::{BlockId, CommandId};
use log_format::time::Timestamp;
use sha2::{Digest, Sha256};

/// The maximum number of blocks of one command. The entry stays below 64 KiB even with the longest
/// notes, so it hardly delays others, and a larger batch gains nothing.
pub const MAX_BATCH: usize = 64;

/// One block of a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockItem {
    pub source: IpAddr,
    /// The block's duration; `None` means the duration of a first dynamic block.
    pub seconds: Option<u64>,
    /// An administrator's note; may be empty.
    pub note: Text,
}

/// The maximum number of networks that one command adds to a list. With short notes the entry
/// stays below 64 KiB, and even long ones are far from the limit of an entry.
pub const MAX_LISTED: usize = 256;

/// The maximum number of addresses that one command unblocks. It is the API's page size.
pub const MAX_UNBLOCKED: usize = 200;

/// A network for the allowlist or the denylist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListItem {
    /// The network; a single address is a full-length prefix.
    pub network: IpNet,
    pub expiry: Expiry,
    /// An administrator's note; may be empty.
    pub note: Text,
}

/// When a list entry ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expiry {
    /// The entry stays until an administrator removes it.
    Never,
    /// After this many seconds.
    After(u64),
    At(Timestamp),
}

/// The id of a block. The first block of a command has the command's id; the ids of further ones
/// are derived from it and from their position.
pub fn block_id(command: CommandId, position: u16) -> BlockId {
    let mut id = command.get();
    if position > 0 {
        let hash = Sha256::new()
            .chain_update(id)
            .chain_update(position.to_be_bytes())
            .finalize();
        for (byte, hashed) in id.iter_mut().zip(hash) {
            *byte = hashed;
        }
    }
    BlockId::new(id)
}
