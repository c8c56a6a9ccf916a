//! Converts payloads of old schemas into current events. It reads every schema that a release has
//! written, and a test decodes golden files of each.

use crate::codec::{CodecError, ERASED, attack, unpack};
use crate::event::{
    Event, Kind, MailServerSet, RecoveryPointKept, ServerAdded, ServerChanged, mail_v1, spec_v1,
};

/// Decodes a payload of any known schema into the newest event.
pub(crate) fn decode(kind: Kind, schema: u16, payload: &[u8]) -> Result<Event, CodecError> {
    if schema == ERASED {
        return match payload.len() {
            0 => Ok(Event::Erased(kind)),
            left => Err(CodecError::TrailingBytes { kind, left }),
        };
    }
    if kind.schema() < schema {
        return Err(CodecError::UnknownSchema { kind, schema });
    }
    if schema < kind.schema() {
        return decode_old_schema(kind, schema, payload);
    }
    if kind == Kind::AttackObserved
        && let Some(attack) = attack::read(payload)
    {
        return Ok(attack.into());
    }
    kind.decode(payload)
}

/// Decodes what an older version wrote.
fn decode_old_schema(kind: Kind, schema: u16, payload: &[u8]) -> Result<Event, CodecError> {
    Ok(match (kind, schema) {
        (Kind::ServerAdded, 1) => {
            ServerAdded::from(unpack::<spec_v1::ServerAdded1>(kind, payload)?).into()
        }
        (Kind::ServerChanged, 1) => {
            ServerChanged::from(unpack::<spec_v1::ServerChanged1>(kind, payload)?).into()
        }
        (Kind::RecoveryPointKept, 1) => {
            RecoveryPointKept::from(unpack::<spec_v1::RecoveryPointKept1>(kind, payload)?).into()
        }
        (Kind::MailServerSet, 1) => {
            MailServerSet::from(unpack::<mail_v1::MailServerSet1>(kind, payload)?).into()
        }
        // These schemas have the same struct; only its enums had fewer variants.
        (Kind::NoteObserved, 1)
        | (Kind::AuthFailuresCounted, 2)
        | (Kind::AttackObserved | Kind::AddressBlocked | Kind::SettingsChanged, 3)
        | (Kind::AddressDenied, 4) => kind.decode(payload)?,
        (kind, schema) => return Err(CodecError::UnknownSchema { kind, schema }),
    })
}
