//! Parses the replies of nf_tables and connection tracking.

use std::net::IpAddr;
use std::time::Duration;

use plumbing::netlink::Attributes;

use super::flows::TrackedFlow;
use super::ranges::{RangeEnd, Side};
use super::sets::{Family, SetId};
use super::wire::{GENERIC_BYTES, INTERVAL_END, attribute};

/// The type of a comment within user data (`NFTNL_UDATA_TABLE_COMMENT`,
/// `NFTNL_UDATA_RULE_COMMENT`).
const COMMENT: u8 = 0;

/// The attributes in a message of netfilter, behind its `nfgenmsg`.
pub(super) fn attributes_of(payload: &[u8]) -> Attributes<'_> {
    Attributes::of(payload.get(GENERIC_BYTES..).unwrap_or_default())
}

/// The comment within user data.
pub(super) fn comment(attributes: Attributes<'_>, kind: u16) -> Option<&str> {
    let mut data = attributes.value(kind)?;
    while let [tag, length, rest @ ..] = data {
        let (value, remainder) = rest.split_at_checked(usize::from(*length))?;
        if *tag == COMMENT {
            let text = value.strip_suffix(&[0]).unwrap_or(value);
            return std::str::from_utf8(text).ok();
        }
        data = remainder;
    }
    None
}

/// A chain with its hook, if it has one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct InstalledChain {
    pub(super) name: String,
    /// Hook number and priority.
    pub(super) hook: Option<(u32, i32)>,
    /// Devices, in no order.
    pub(super) devices: Vec<String>,
}

/// Reads a chain; `None` if it belongs to another table.
pub(super) fn chain(of_table: &str, attributes: Attributes<'_>) -> Option<InstalledChain> {
    if attributes.text(attribute::TABLE) != Some(of_table) {
        return None;
    }
    let hook = attributes.nested(attribute::CHAIN_HOOK);
    let number = hook.be_u32(attribute::HOOK_NUMBER);
    let priority = hook.be_u32(attribute::HOOK_PRIORITY).map(u32::cast_signed);
    let devices = hook.nested(attribute::HOOK_DEVICES);
    let mut devices: Vec<String> = devices
        .filter(|(kind, _)| *kind == attribute::DEVICE_NAME)
        .filter_map(|(_, name)| nul_terminated_text(name))
        .collect();
    devices.extend(hook.text(attribute::HOOK_DEVICE).map(str::to_owned));
    devices.sort();
    devices.dedup();
    Some(InstalledChain {
        name: attributes.text(attribute::CHAIN_NAME)?.to_owned(),
        hook: number.zip(priority),
        devices,
    })
}

/// A set's definition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct InstalledSet {
    pub(super) name: String,
    /// `NFT_SET_…` flags.
    pub(super) flags: u32,
    pub(super) key_bytes: u32,
    /// The set's capacity; 0 if it is unlimited.
    pub(super) size: u32,
}

/// Reads a set's definition.
pub(super) fn set(attributes: Attributes<'_>) -> Option<InstalledSet> {
    let description = attributes.nested(attribute::SET_DESCRIPTION);
    Some(InstalledSet {
        name: attributes.text(attribute::SET_NAME)?.to_owned(),
        flags: attributes.be_u32(attribute::SET_FLAGS).unwrap_or(0),
        key_bytes: attributes.be_u32(attribute::SET_KEY_BYTES)?,
        size: description.be_u32(attribute::DESCRIPTION_SIZE).unwrap_or(0),
    })
}

/// A named counter: name, packets, bytes.
pub(super) fn counter(attributes: Attributes<'_>) -> Option<(&str, u64, u64)> {
    let data = attributes.nested(attribute::OBJECT_DATA);
    Some((
        attributes.text(attribute::OBJECT_NAME)?,
        data.be_u64(attribute::COUNTER_PACKETS)?,
        data.be_u64(attribute::COUNTER_BYTES)?,
    ))
}

/// Reads a conntrack entry.
pub(super) fn tracked_flow(attributes: Attributes<'_>) -> Option<TrackedFlow> {
    let original = attributes.nested(attribute::FLOW_ORIGINAL);
    let addresses = original.nested(attribute::FLOW_ADDRESSES);
    let v4 = || {
        Some(IpAddr::from(
            *addresses
                .value(attribute::FLOW_SOURCE4)?
                .first_chunk::<4>()?,
        ))
    };
    let v6 = || {
        Some(IpAddr::from(
            *addresses
                .value(attribute::FLOW_SOURCE6)?
                .first_chunk::<16>()?,
        ))
    };
    let port = original
        .nested(attribute::FLOW_PROTOCOL)
        .value(attribute::FLOW_PORT);
    Some(TrackedFlow {
        source: v4().or_else(v6)?,
        port: port.and_then(|port| Some(u16::from_be_bytes(*port.first_chunk()?))),
        tuple: attributes.value(attribute::FLOW_ORIGINAL)?.to_vec(),
        zone: attributes.value(attribute::FLOW_ZONE).map(<[u8]>::to_vec),
    })
}

/// One element of a set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct InstalledElement {
    /// The address, and whether it closes a range.
    pub(super) end: RangeEnd,
    /// The port, in sets of ports; elsewhere 0.
    pub(super) port: u16,
    /// The destination, in sets of pairs; elsewhere 0.
    pub(super) to: u128,
    /// The element's remaining time; `None` if it is permanent.
    pub(super) remaining: Option<Duration>,
}

/// The elements of one message about a set.
pub(super) fn elements(
    attributes: Attributes<'_>,
    set: SetId,
) -> impl Iterator<Item = InstalledElement> {
    attributes
        .nested(attribute::LIST_ELEMENTS)
        .filter(|(kind, _)| *kind == attribute::LIST_ELEMENT)
        .filter_map(move |(_, value)| element(Attributes::of(value), set))
}

fn element(attributes: Attributes<'_>, set: SetId) -> Option<InstalledElement> {
    let value = attributes
        .nested(attribute::ELEMENT_KEY)
        .value(attribute::DATA_VALUE)?;
    // An older table may have a set of the same name with other keys.
    if value.len() != set.key_bytes() as usize {
        return None;
    }
    let (at, rest) = split_address(value, set.family)?;
    let (to, port) = if set.element_type().has_destination() {
        split_address(rest, set.family)?
    } else {
        (0, rest)
    };
    let port = port
        .first_chunk()
        .map_or(0, |port| u16::from_be_bytes(*port));
    let flags = attributes.be_u32(attribute::ELEMENT_FLAGS).unwrap_or(0);
    let side = if flags & INTERVAL_END == 0 {
        Side::Opening
    } else {
        Side::Closing
    };
    let remaining = attributes
        .be_u64(attribute::ELEMENT_EXPIRATION)
        .or_else(|| attributes.be_u64(attribute::ELEMENT_TIMEOUT))
        .map(Duration::from_millis);
    Some(InstalledElement {
        end: RangeEnd { at, side },
        port,
        to,
        remaining,
    })
}

/// The address with which a key begins, as a number, and the rest of the key.
fn split_address(key: &[u8], family: Family) -> Option<(u128, &[u8])> {
    match family {
        Family::V4 => key
            .split_first_chunk()
            .map(|(bytes, rest)| (u32::from_be_bytes(*bytes).into(), rest)),
        Family::V6 => key
            .split_first_chunk()
            .map(|(bytes, rest)| (u128::from_be_bytes(*bytes), rest)),
    }
}

fn nul_terminated_text(value: &[u8]) -> Option<String> {
    let text = value.split(|byte| *byte == 0).next()?;
    std::str::from_utf8(text).ok().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comment_is_found_behind_other_user_data() {
        let mut bytes = 16_u16.to_ne_bytes().to_vec();
        bytes.extend_from_slice(&7_u16.to_ne_bytes());
        bytes.extend_from_slice(&[9, 1, 0xff, COMMENT, 5, b'd', b'r', b'o', b'p', 0, 0, 0]);
        assert_eq!(
            comment(Attributes::of(&bytes), attribute::RULE_USERDATA),
            Some("drop")
        );
    }
}
