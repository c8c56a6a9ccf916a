//! Netlink messages for nf_tables (`linux/netfilter/nfnetlink.h`, `nf_tables.h`).
//!
//! Each begins with an `nfgenmsg`: family u8, version u8, resource u16. The resource, and numbers
//! inside attributes, are in network byte order.

use std::time::Duration;

use plumbing::netlink::{
    NLA_F_NESTED, NLM_F_ACK, NLM_F_CREATE, NLM_F_DUMP, NLM_F_EXCL, NLM_F_REQUEST, Writer,
};

use super::flows::TrackedFlow;
use super::layout::TableFamily;
use super::ranges::{Range, Side, Single};
use super::sets::{ElementType, Family, SetId};

/// A set and the value to look up in it.
pub(super) type ElementKey = (SetId, u128);

/// Bytes of an nfgenmsg.
pub(super) const GENERIC_BYTES: usize = 4;

/// The nf_tables subsystem (`NFNL_SUBSYS_NFTABLES`), the upper byte of its message types.
const SUBSYSTEM: u16 = 10;
/// Opens a transaction (`NFNL_MSG_BATCH_BEGIN`).
const BATCH_BEGIN: u16 = 16;
/// Commits a transaction (`NFNL_MSG_BATCH_END`).
const BATCH_END: u16 = 17;
/// Marks the first address after a range (`NFT_SET_ELEM_INTERVAL_END`).
pub(super) const INTERVAL_END: u32 = 1;

/// Asks connection tracking for connections (`NFNL_SUBSYS_CTNETLINK`, `IPCTNL_MSG_CT_GET`).
const GET_FLOW: u16 = 0x101;
/// Deletes a tracked connection (`IPCTNL_MSG_CT_DELETE`).
const DELETE_FLOW: u16 = 0x102;
/// `AF_INET`
const AF_INET: u8 = 2;
/// `AF_INET6`
const AF_INET6: u8 = 10;

/// Message types of nf_tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Verb {
    /// `NFT_MSG_GETTABLE`
    GetTable = 1,
    /// `NFT_MSG_DELTABLE`
    DeleteTable = 2,
    /// `NFT_MSG_GETCHAIN`
    GetChain = 4,
    /// `NFT_MSG_GETRULE`
    GetRule = 7,
    /// `NFT_MSG_GETSET`
    GetSet = 10,
    /// `NFT_MSG_NEWSETELEM`
    NewElement = 12,
    /// `NFT_MSG_GETSETELEM`
    GetElement = 13,
    /// `NFT_MSG_DELSETELEM`
    DeleteElement = 14,
    /// `NFT_MSG_GETGEN`
    GetGeneration = 16,
    /// `NFT_MSG_GETOBJ`
    GetObject = 19,
}

impl Verb {
    /// The message type on the wire.
    pub(super) const fn number(self) -> u16 {
        (SUBSYSTEM << 8) | self as u16
    }
}

/// Attribute types, grouped by the message or attribute that contains them.
pub(super) mod attribute {
    /// `NFTA_TABLE_NAME`, `NFTA_CHAIN_TABLE`, `NFTA_RULE_TABLE`, `NFTA_SET_TABLE`,
    /// `NFTA_SET_ELEM_LIST_TABLE`, `NFTA_OBJ_TABLE`
    pub(crate) const TABLE: u16 = 1;
    /// `NFTA_GEN_ID`
    pub(crate) const GENERATION: u16 = 1;
    /// `NFTA_TABLE_USERDATA`
    pub(crate) const TABLE_USERDATA: u16 = 6;
    /// `NFTA_CHAIN_NAME`
    pub(crate) const CHAIN_NAME: u16 = 3;
    /// `NFTA_CHAIN_HOOK`
    pub(crate) const CHAIN_HOOK: u16 = 4;
    /// `NFTA_HOOK_HOOKNUM`
    pub(crate) const HOOK_NUMBER: u16 = 1;
    /// `NFTA_HOOK_PRIORITY`
    pub(crate) const HOOK_PRIORITY: u16 = 2;
    /// `NFTA_HOOK_DEV`
    pub(crate) const HOOK_DEVICE: u16 = 3;
    /// `NFTA_HOOK_DEVS`
    pub(crate) const HOOK_DEVICES: u16 = 4;
    /// `NFTA_DEVICE_NAME`
    pub(crate) const DEVICE_NAME: u16 = 1;
    /// `NFTA_RULE_CHAIN`
    pub(crate) const RULE_CHAIN: u16 = 2;
    /// `NFTA_RULE_USERDATA`
    pub(crate) const RULE_USERDATA: u16 = 7;
    /// `NFTA_SET_NAME`
    pub(crate) const SET_NAME: u16 = 2;
    /// `NFTA_SET_FLAGS`
    pub(crate) const SET_FLAGS: u16 = 3;
    /// `NFTA_SET_KEY_LEN`
    pub(crate) const SET_KEY_BYTES: u16 = 5;
    /// `NFTA_SET_DESC`
    pub(crate) const SET_DESCRIPTION: u16 = 9;
    /// `NFTA_SET_DESC_SIZE`
    pub(crate) const DESCRIPTION_SIZE: u16 = 1;
    /// `NFTA_SET_ELEM_LIST_SET`
    pub(crate) const LIST_SET: u16 = 2;
    /// `NFTA_SET_ELEM_LIST_ELEMENTS`
    pub(crate) const LIST_ELEMENTS: u16 = 3;
    /// `NFTA_LIST_ELEM`
    pub(crate) const LIST_ELEMENT: u16 = 1;
    /// `NFTA_SET_ELEM_KEY`
    pub(crate) const ELEMENT_KEY: u16 = 1;
    /// `NFTA_SET_ELEM_FLAGS`
    pub(crate) const ELEMENT_FLAGS: u16 = 3;
    /// `NFTA_SET_ELEM_TIMEOUT`
    pub(crate) const ELEMENT_TIMEOUT: u16 = 4;
    /// `NFTA_SET_ELEM_EXPIRATION`
    pub(crate) const ELEMENT_EXPIRATION: u16 = 5;
    /// `NFTA_DATA_VALUE`
    pub(crate) const DATA_VALUE: u16 = 1;
    /// `NFTA_OBJ_NAME`
    pub(crate) const OBJECT_NAME: u16 = 2;
    /// `NFTA_OBJ_TYPE`
    pub(crate) const OBJECT_TYPE: u16 = 3;
    /// `NFTA_OBJ_DATA`
    pub(crate) const OBJECT_DATA: u16 = 4;
    /// `NFTA_COUNTER_BYTES`
    pub(crate) const COUNTER_BYTES: u16 = 1;
    /// `NFTA_COUNTER_PACKETS`
    pub(crate) const COUNTER_PACKETS: u16 = 2;
    /// `CTA_TUPLE_ORIG`
    pub(crate) const FLOW_ORIGINAL: u16 = 1;
    /// `CTA_ZONE`
    pub(crate) const FLOW_ZONE: u16 = 18;
    /// `CTA_TUPLE_IP`
    pub(crate) const FLOW_ADDRESSES: u16 = 1;
    /// `CTA_IP_V4_SRC`
    pub(crate) const FLOW_SOURCE4: u16 = 1;
    /// `CTA_IP_V6_SRC`
    pub(crate) const FLOW_SOURCE6: u16 = 3;
    /// `CTA_TUPLE_PROTO`
    pub(crate) const FLOW_PROTOCOL: u16 = 2;
    /// `CTA_PROTO_DST_PORT`
    pub(crate) const FLOW_PORT: u16 = 3;
}

/// `NFT_OBJECT_COUNTER`
const COUNTER_OBJECT: u32 = 1;

/// A table in the kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TableRef<'a> {
    pub(super) family: TableFamily,
    pub(super) table: &'a str,
}

/// An operation on a set's elements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Add the element; refused if it is present.
    Add {
        /// The element's timeout; `None` if it is permanent.
        timeout: Option<Duration>,
    },
    /// Add the element without a timeout, unless it is present.
    Touch,
    /// Remove the element; refused if it is absent.
    Remove,
    /// Remove everything that the set holds.
    Flush,
}

impl Step {
    const fn message_parts(self) -> (Verb, u16, Option<Duration>) {
        match self {
            Self::Add { timeout } => (Verb::NewElement, NLM_F_CREATE | NLM_F_EXCL, timeout),
            Self::Touch => (Verb::NewElement, NLM_F_CREATE, None),
            Self::Remove | Self::Flush => (Verb::DeleteElement, 0, None),
        }
    }
}

/// The reply that is requested for a message that the kernel accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    None,
    Acknowledge,
}

/// One change of a set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ElementStep {
    pub(super) set: SetId,
    /// The range; in sets of single addresses its first one.
    pub(super) range: Range,
    pub(super) step: Step,
}

/// Writes messages one after the other.
#[derive(Debug, Default)]
pub(super) struct Encoder {
    writer: Writer,
}

impl Encoder {
    /// What was written so far.
    pub(super) fn bytes(&self) -> &[u8] {
        self.writer.bytes()
    }

    /// Empties the buffer and keeps its allocation.
    pub(super) fn clear(&mut self) {
        self.writer.clear();
    }

    /// Opens a transaction.
    pub(super) fn begin_batch(&mut self, sequence: u32) {
        let message_start = self
            .writer
            .begin_message(BATCH_BEGIN, NLM_F_REQUEST, sequence);
        self.write_generic_header(0, SUBSYSTEM);
        self.writer.end_message(message_start);
    }

    /// Commits a transaction.
    pub(super) fn end_batch(&mut self, sequence: u32) {
        let message_start = self
            .writer
            .begin_message(BATCH_END, NLM_F_REQUEST, sequence);
        self.write_generic_header(0, SUBSYSTEM);
        self.writer.end_message(message_start);
    }

    /// Adds or removes many single addresses with one message, within a transaction.
    pub(super) fn change_addresses(
        &mut self,
        table_ref: TableRef<'_>,
        set: SetId,
        step: Step,
        addresses: &[u128],
        sequence: u32,
    ) {
        let (verb, flags, timeout) = step.message_parts();
        let message_start =
            self.writer
                .begin_message(verb.number(), NLM_F_REQUEST | NLM_F_ACK | flags, sequence);
        self.write_generic_header(table_ref.family.number(), 0);
        self.writer.text(attribute::TABLE, table_ref.table);
        self.writer.text(attribute::LIST_SET, set.name());
        let list = self.writer.begin_nest(attribute::LIST_ELEMENTS);
        for address in addresses.iter() {
            self.write_element(
                set,
                Single {
                    at: *address,
                    port: 0,
                    to: 0,
                },
                Side::Opening,
                timeout,
            );
        }
        self.writer.end_attribute(list);
        self.writer.end_message(message_start);
    }

    /// Encodes one change of a set, within a transaction.
    pub(super) fn change_element(
        &mut self,
        table_ref: TableRef<'_>,
        change: ElementStep,
        sequence: u32,
        answer: Answer,
    ) {
        let (verb, flags, timeout) = change.step.message_parts();
        let message_start = self.writer.begin_message(
            verb.number(),
            NLM_F_REQUEST | flags | ack_flag(answer),
            sequence,
        );
        self.write_generic_header(table_ref.family.number(), 0);
        self.writer.text(attribute::TABLE, table_ref.table);
        self.writer.text(attribute::LIST_SET, change.set.name());
        if change.step == Step::Flush {
            return self.writer.end_message(message_start);
        }
        let list = self.writer.begin_nest(attribute::LIST_ELEMENTS);
        let end_count = match change.set.element_type() {
            ElementType::TimedAddresses | ElementType::TimedPorts | ElementType::Addresses => 1,
            ElementType::TimedPairs | ElementType::TimedPairPorts => 1,
            ElementType::Ranges => 2,
        };
        for end in change.range.ends(change.set.family).take(end_count) {
            self.write_element(
                change.set,
                Single {
                    at: end.at,
                    ..change.range.to_single()
                },
                end.side,
                timeout,
            );
        }
        self.writer.end_attribute(list);
        self.writer.end_message(message_start);
    }

    /// Deletes a table with everything in it, within a transaction.
    pub(super) fn delete_table(&mut self, table_ref: TableRef<'_>, sequence: u32) {
        let message_start = self.writer.begin_message(
            Verb::DeleteTable.number(),
            NLM_F_REQUEST | NLM_F_ACK,
            sequence,
        );
        self.write_generic_header(table_ref.family.number(), 0);
        self.writer.text(attribute::TABLE, table_ref.table);
        self.writer.end_message(message_start);
    }

    /// Asks for one table.
    pub(super) fn get_table(&mut self, table_ref: TableRef<'_>, sequence: u32) {
        let message_start =
            self.writer
                .begin_message(Verb::GetTable.number(), NLM_F_REQUEST | NLM_F_ACK, sequence);
        self.write_generic_header(table_ref.family.number(), 0);
        self.writer.text(attribute::TABLE, table_ref.table);
        self.writer.end_message(message_start);
    }

    /// Asks how often the rules of this namespace were changed.
    pub(super) fn get_generation(&mut self, sequence: u32) {
        let message_start = self.writer.begin_message(
            Verb::GetGeneration.number(),
            NLM_F_REQUEST | NLM_F_ACK,
            sequence,
        );
        self.write_generic_header(0, 0);
        self.writer.end_message(message_start);
    }

    /// Asks for everything of a kind in a table. (The kernel lists chains of all tables of the
    /// family.)
    pub(super) fn dump(&mut self, verb: Verb, table_ref: TableRef<'_>, sequence: u32) {
        let message_start =
            self.writer
                .begin_message(verb.number(), NLM_F_REQUEST | NLM_F_DUMP, sequence);
        self.write_generic_header(table_ref.family.number(), 0);
        self.writer.text(attribute::TABLE, table_ref.table);
        if verb == Verb::GetObject {
            self.writer
                .attribute(attribute::OBJECT_TYPE, &COUNTER_OBJECT.to_be_bytes());
        }
        self.writer.end_message(message_start);
    }

    /// Asks for the elements of a set.
    pub(super) fn dump_elements(&mut self, table_ref: TableRef<'_>, set: &str, sequence: u32) {
        let message_start = self.writer.begin_message(
            Verb::GetElement.number(),
            NLM_F_REQUEST | NLM_F_DUMP,
            sequence,
        );
        self.write_generic_header(table_ref.family.number(), 0);
        self.writer.text(attribute::TABLE, table_ref.table);
        self.writer.text(attribute::LIST_SET, set);
        self.writer.end_message(message_start);
    }

    /// Asks for one element of a set.
    pub(super) fn get_element(
        &mut self,
        table_ref: TableRef<'_>,
        element_key: ElementKey,
        sequence: u32,
    ) {
        let (set, at) = element_key;
        let message_start = self.writer.begin_message(
            Verb::GetElement.number(),
            NLM_F_REQUEST | NLM_F_ACK,
            sequence,
        );
        self.write_generic_header(table_ref.family.number(), 0);
        self.writer.text(attribute::TABLE, table_ref.table);
        self.writer.text(attribute::LIST_SET, set.name());
        let list = self.writer.begin_nest(attribute::LIST_ELEMENTS);
        self.write_element(set, Single { at, port: 0, to: 0 }, Side::Opening, None);
        self.writer.end_attribute(list);
        self.writer.end_message(message_start);
    }

    /// Requests all conntrack entries.
    pub(super) fn dump_flows(&mut self, sequence: u32) {
        let message_start =
            self.writer
                .begin_message(GET_FLOW, NLM_F_REQUEST | NLM_F_DUMP, sequence);
        self.write_generic_header(0, 0);
        self.writer.end_message(message_start);
    }

    /// Deletes a conntrack entry.
    pub(super) fn delete_flow(&mut self, flow: &TrackedFlow, sequence: u32) {
        let message_start =
            self.writer
                .begin_message(DELETE_FLOW, NLM_F_REQUEST | NLM_F_ACK, sequence);
        self.write_generic_header(
            if flow.source.is_ipv4() {
                AF_INET
            } else {
                AF_INET6
            },
            0,
        );
        self.writer
            .attribute(attribute::FLOW_ORIGINAL | NLA_F_NESTED, &flow.tuple);
        if let Some(zone) = &flow.zone {
            self.writer.attribute(attribute::FLOW_ZONE, zone);
        }
        self.writer.end_message(message_start);
    }

    fn write_element(
        &mut self,
        set: SetId,
        Single { at, port, to }: Single,
        side: Side,
        timeout: Option<Duration>,
    ) {
        let element = self.writer.begin_nest(attribute::LIST_ELEMENT);
        let key = self.writer.begin_nest(attribute::ELEMENT_KEY);
        let value = self.writer.begin_attribute(attribute::DATA_VALUE);
        for address in std::iter::once(at).chain(set.element_type().has_destination().then_some(to))
        {
            match set.family {
                Family::V4 => {
                    self.writer
                        .extend(&u32::try_from(address).unwrap_or(u32::MAX).to_be_bytes());
                }
                Family::V6 => self.writer.extend(&address.to_be_bytes()),
            }
        }
        if set.element_type().has_port() {
            self.writer.extend(&port.to_be_bytes());
            self.writer.extend(&[0; 2]);
        }
        self.writer.end_attribute(value);
        self.writer.end_attribute(key);
        if side == Side::Closing {
            self.writer
                .attribute(attribute::ELEMENT_FLAGS, &INTERVAL_END.to_be_bytes());
        }
        if let Some(timeout) = timeout {
            self.writer.attribute(
                attribute::ELEMENT_TIMEOUT,
                &milliseconds(timeout).to_be_bytes(),
            );
        }
        self.writer.end_attribute(element);
    }

    /// Writes the `nfgenmsg` header of a message.
    fn write_generic_header(&mut self, family: u8, resource: u16) {
        self.writer.extend(&[family, 0]);
        self.writer.extend(&resource.to_be_bytes());
    }
}

/// A timeout as the kernel reads it.
fn milliseconds(timeout: Duration) -> u64 {
    u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX)
}

const fn ack_flag(answer: Answer) -> u16 {
    match answer {
        Answer::None => 0,
        Answer::Acknowledge => NLM_F_ACK,
    }
}

#[cfg(test)]
mod tests;
