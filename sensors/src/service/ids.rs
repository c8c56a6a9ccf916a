//! Short ids for calls, contacts and transactions. The hashes are not keyed, since they must be the
//! same in all sensors and after a restart.

use log_format::event::Text;
use sip::{Message, Uri};

use super::activity::Dialog;
use super::bindings::MAX_NAME;
use crate::keyed::{Key, Purpose};

/// A hash of 64 bits.
pub(super) type Id = u64;

const KEY: Key = Key::new(*b"palisade service");

/// The id of these texts in this order.
pub(super) fn of(parts: &[&[u8]]) -> Id {
    parts
        .iter()
        .fold(KEY.sip_hash(Purpose::Service), |hash, part| {
            hash.bytes(part)
        })
        .finish()
}

/// The id of an address of record.
pub(super) fn address_of_record(uri: Uri<'_>) -> Id {
    KEY.sip_hash(Purpose::Service)
        .bytes(uri.user)
        .lower_case(uri.host)
        .finish()
}

/// The id of an account or a number, of which only the beginning is kept.
pub(super) fn user(name: &[u8]) -> Id {
    of(&[name.get(..MAX_NAME).unwrap_or(name)])
}

/// The id of a phone, which stays the same when it changes its address.
pub(super) fn device(record: Id, user_agent: &Text) -> Id {
    of(&[&record.to_le_bytes(), user_agent.as_bytes()])
}

/// The id of a call, which stays the same when the call is repeated after a challenge.
pub(super) fn call(message: &Message<'_>) -> Id {
    of(&[message.call_id().unwrap_or_default()])
}

pub(super) fn dialog(message: &Message<'_>) -> Dialog {
    let call = message.call_id().unwrap_or_default();
    let id_with_tag_of = |side: Option<sip::NameAddr<'_>>| {
        of(&[call, side.and_then(|side| side.tag()).unwrap_or_default()])
    };
    Dialog {
        from: id_with_tag_of(message.from()),
        to: id_with_tag_of(message.to()),
    }
}

/// The id that a request and its responses have in common.
pub(super) fn transaction(message: &Message<'_>) -> Id {
    let (number, method) = message
        .cseq()
        .map_or((0, &[][..]), |cseq| (cseq.number, cseq.method));
    let call = message.call_id().unwrap_or_default();
    let branch = message.branch().unwrap_or_default();
    KEY.sip_hash(Purpose::Service)
        .bytes(call)
        .bytes(branch)
        .bytes(method)
        .add_u32(number)
        .finish()
}
