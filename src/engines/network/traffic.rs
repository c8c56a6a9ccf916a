//! Reads the byte counters of all interfaces at once.

use std::collections::BTreeMap;
use std::io;

use serde::{Deserialize, Serialize};

use super::netlink::{NLM_F_DUMP, attribute, query};

// These constants are from rtnetlink(7) and `linux/if_link.h`.
const RTM_GETSTATS: u16 = 94;
const IFLA_STATS_LINK_64: u16 = 1;
/// The size of `if_stats_msg`: family, interface index, and the mask of the wanted attributes.
const MESSAGE_BYTES: usize = 12;

/// The bytes that have passed an interface, as the host sees them: a server's port receives what
/// the server sends.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Traffic {
    pub(crate) received_bytes: u64,
    pub(crate) sent_bytes: u64,
}

/// The traffic of each interface, by its index.
pub(crate) fn of_links() -> io::Result<BTreeMap<u32, Traffic>> {
    let request = [0, 0, 1_u32 << (IFLA_STATS_LINK_64 - 1)]
        .map(u32::to_ne_bytes)
        .concat();
    let links = query(None, RTM_GETSTATS, NLM_F_DUMP, &request, |body| {
        let number = u32::from_ne_bytes(*body.get(4..)?.first_chunk()?);
        let counters = attribute(body.get(MESSAGE_BYTES..)?, IFLA_STATS_LINK_64)?;
        // `rtnl_link_stats64` begins with the two counts of packets, then those of bytes.
        let counter = |index: usize| {
            Some(u64::from_ne_bytes(
                *counters.get(index * 8..)?.first_chunk()?,
            ))
        };
        Some((
            number,
            Traffic {
                received_bytes: counter(2)?,
                sent_bytes: counter(3)?,
            },
        ))
    })?;
    Ok(links.into_iter().collect())
}
