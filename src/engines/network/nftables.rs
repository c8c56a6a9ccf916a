//! Changes the rules of nftables through `nft`, and lists chains and elements over netlink. With
//! hundreds of servers, a listing by `nft` would take too long to be made every second.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Seek, Write};
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::Problem;
use rustix::fs::{MemfdFlags, memfd_create};
use rustix::net::netlink::NETFILTER;

use super::netlink::{Attributes, NLM_F_DUMP, attribute, query, read_string, text_attribute};
use crate::context::CallContext;
use crate::problem::IoContext;
use crate::program;

// These constants are from linux/netfilter/nf_tables.h. The high byte of a message's type is 10,
// the netfilter subsystem id of nftables.
const NFT_MSG_GETCHAIN: u16 = 0x0a04;
const NFT_MSG_GETSETELEM: u16 = 0x0a0d;
const NFTA_CHAIN_TABLE: u16 = 1;
const NFTA_CHAIN_NAME: u16 = 3;
const NFTA_CHAIN_HOOK: u16 = 4;
const NFTA_CHAIN_USE: u16 = 6;
const NFTA_CHAIN_USERDATA: u16 = 12;
const NFTA_HOOK_DEV: u16 = 3;
const NFTA_SET_ELEM_LIST_TABLE: u16 = 1;
const NFTA_SET_ELEM_LIST_SET: u16 = 2;
const NFTA_SET_ELEM_LIST_ELEMENTS: u16 = 3;
const NFTA_SET_ELEM_KEY: u16 = 1;
const NFTA_SET_ELEM_EXPIRATION: u16 = 5;
const NFTA_DATA_VALUE: u16 = 1;
/// The `nfgenmsg` that selects the family `netdev`.
const NETDEV: [u8; 4] = [5, 0, 0, 0];

/// A family of tables that see the packets of one version of IP.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Family {
    Ipv4 = 2,
    Ipv6 = 10,
}

impl Family {
    /// The family's name in nftables, which is also the name of its header.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Ipv4 => "ip",
            Self::Ipv6 => "ip6",
        }
    }

    pub(super) fn has(self, address: IpAddr) -> bool {
        address.is_ipv4() == (self == Self::Ipv4)
    }
}

#[derive(PartialEq, Eq)]
pub(super) struct Chain {
    /// The interface to which the chain is attached; empty if there is none.
    pub(super) device: String,
    /// The number of rules in the chain, plus the number of rules that lead to it.
    pub(super) rules: u32,
    user_data: String,
}

impl Chain {
    pub(super) fn has_comment(&self, comment: &str) -> bool {
        self.user_data.contains(comment)
    }
}

/// Runs an `nft` script. The script stays in memory, so that no repair waits for a busy disk.
pub(super) fn run(script: &str) -> Result<(), Problem> {
    if script.is_empty() {
        return Ok(());
    }
    let write = || -> io::Result<File> {
        let mut file = File::from(memfd_create("rules", MemfdFlags::CLOEXEC)?);
        file.write_all(script.as_bytes())?;
        file.rewind().map(|()| file)
    };
    let input = write().failed_to("write rules for nftables")?;
    program::run(
        program::command("nft").args(["--file", "-"]).stdin(input),
        &CallContext::default(),
    )
    .map(drop)
}

/// The chains of a table of the family `netdev`, by name.
pub(super) fn chains(table: &str) -> io::Result<BTreeMap<String, Chain>> {
    let read = |body: &[u8]| {
        let chain_attribute = |kind| attribute(body.get(NETDEV.len()..)?, kind);
        if read_string(chain_attribute(NFTA_CHAIN_TABLE)) != table {
            return None;
        }
        let chain = Chain {
            device: read_string(
                chain_attribute(NFTA_CHAIN_HOOK).and_then(|hook| attribute(hook, NFTA_HOOK_DEV)),
            ),
            rules: u32::from_be_bytes(*chain_attribute(NFTA_CHAIN_USE)?.first_chunk()?),
            user_data: read_string(chain_attribute(NFTA_CHAIN_USERDATA)),
        };
        Some((read_string(chain_attribute(NFTA_CHAIN_NAME)), chain))
    };
    Ok(
        query(Some(NETFILTER), NFT_MSG_GETCHAIN, NLM_F_DUMP, &NETDEV, read)?
            .into_iter()
            .collect(),
    )
}

/// The keys in a set of the family `netdev`; none if there is no such set.
pub(super) fn elements(table: &str, set: &str) -> io::Result<Vec<Vec<u8>>> {
    Ok(timed_elements(table, set)?
        .into_iter()
        .map(|(key, _)| key)
        .collect())
}

/// The keys in a set of this family; none if there is no such set.
pub(super) fn elements_in(family: Family, table: &str, set: &str) -> io::Result<Vec<Vec<u8>>> {
    let header = [family as u8, 0, 0, 0];
    Ok(read_elements(header, table, set)?
        .into_iter()
        .map(|(key, _)| key)
        .collect())
}

/// The keys in a set of the family `netdev`, each with the time until it expires.
pub(super) fn timed_elements(table: &str, set: &str) -> io::Result<Vec<(Vec<u8>, Duration)>> {
    read_elements(NETDEV, table, set)
}

fn read_elements(header: [u8; 4], table: &str, set: &str) -> io::Result<Vec<(Vec<u8>, Duration)>> {
    let request = [
        header.into(),
        text_attribute(NFTA_SET_ELEM_LIST_TABLE, table),
        text_attribute(NFTA_SET_ELEM_LIST_SET, set),
    ];
    let read = |body: &[u8]| {
        let elements = Attributes::of(attribute(
            body.get(NETDEV.len()..)?,
            NFTA_SET_ELEM_LIST_ELEMENTS,
        )?);
        Some(Vec::from_iter(
            elements.filter_map(|(_, element)| timed_element(element)),
        ))
    };
    match query(
        Some(NETFILTER),
        NFT_MSG_GETSETELEM,
        NLM_F_DUMP,
        &request.concat(),
        read,
    ) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        result => result.map(|lists| lists.concat()),
    }
}

fn timed_element(element: &[u8]) -> Option<(Vec<u8>, Duration)> {
    let key = attribute(attribute(element, NFTA_SET_ELEM_KEY)?, NFTA_DATA_VALUE)?;
    let millis =
        attribute(element, NFTA_SET_ELEM_EXPIRATION).and_then(|bytes| bytes.first_chunk().copied());
    Some((
        key.to_vec(),
        Duration::from_millis(millis.map_or(0, u64::from_be_bytes)),
    ))
}
