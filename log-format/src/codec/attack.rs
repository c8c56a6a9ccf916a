//! A fast path for decoding attacks, which make up most entries of a log.
//!
//! It reads the forms that the encoder writes. Anything else is left to the general decoder, which
//! alone decides what is an error.

use std::net::IpAddr;

use crate::bytes::Fields;
use crate::event::{AttackKind, AttackObserved, Country, Evidence, Rule, Sanction, Scope, Text};

/// The prefix of a 16-bit varint. Lower bytes are the number itself.
const WIDE_16: u8 = 251;
/// The prefix of a 32-bit varint.
const WIDE_32: u8 = 252;

/// The attack that the general decoder would return; `None` if the payload needs the general
/// decoder.
#[inline]
pub(crate) fn read(payload: &[u8]) -> Option<AttackObserved> {
    use Sanction::{Block, Observe, Permanent, Shape, SoftBlock};
    let fields = &mut Fields::new(payload);
    let attack = AttackObserved {
        source: address(fields)?,
        source_port: port(fields)?,
        victim: address(fields)?,
        victim_port: port(fields)?,
        attack: variant(fields, &AttackKind::ALL)?,
        rule: variant(fields, &Rule::ALL)?,
        evidence: variant(
            fields,
            &[Evidence::Unproven, Evidence::Proven, Evidence::Corroborated],
        )?,
        sanction: variant(fields, &[Observe, Shape, SoftBlock, Block, Permanent])?,
        user_agent: text(fields)?,
        known_user_agent: variant(fields, &[false, true])?,
        count: number(fields)?,
        scope: match fields.u8()? {
            0 => Scope::Address,
            1 => Scope::AddressPort(port(fields)?),
            2 => Scope::Prefix(fields.u8()?),
            3 => Scope::PortAtSystem(port(fields)?),
            4 => Scope::AroundPhones,
            _ => return None,
        },
        account: text(fields)?,
        line: text(fields)?,
        country: match fields.u8()? {
            0 => None,
            1 => Some(Country::try_from(fields.array::<2>()?).ok()?),
            _ => return None,
        },
    };
    (fields.remaining() == 0).then_some(attack)
}

#[inline]
fn address(fields: &mut Fields<'_>) -> Option<IpAddr> {
    match fields.u8()? {
        0 => fields.array::<4>().map(IpAddr::from),
        1 => fields.array::<16>().map(IpAddr::from),
        _ => None,
    }
}

#[inline]
fn port(fields: &mut Fields<'_>) -> Option<u16> {
    match fields.u8()? {
        small @ ..WIDE_16 => Some(small.into()),
        WIDE_16 => fields.u16(),
        _ => None,
    }
}

#[inline]
fn number(fields: &mut Fields<'_>) -> Option<u32> {
    match fields.u8()? {
        small @ ..WIDE_16 => Some(small.into()),
        WIDE_16 => fields.u16().map(u32::from),
        WIDE_32 => fields.u32(),
        _ => None,
    }
}

#[inline]
fn variant<T: Copy>(fields: &mut Fields<'_>, variants: &[T]) -> Option<T> {
    variants.get(usize::from(fields.u8()?)).copied()
}

#[inline]
fn text(fields: &mut Fields<'_>) -> Option<Text> {
    let length = usize::try_from(number(fields)?)
        .ok()
        .filter(|length| *length <= Text::MAX_LENGTH)?;
    fields.slice(length).map(Text::new)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{pack, unpack};
    use crate::event::Kind;

    #[test]
    fn the_shortcut_agrees_with_the_general_decoder_whatever_byte_is_changed() {
        for attack in attacks() {
            let bytes = pack(Kind::AttackObserved, &attack).unwrap();
            assert_eq!(read(&bytes), Some(attack));
            assert_eq!(read(&[&bytes[..], &[0]].concat()), None);
            for index in 0..bytes.len() {
                assert_eq!(read(&bytes[..index]), None);
                let mut changed = bytes.clone();
                for byte in 0..=u8::MAX {
                    changed[index] = byte;
                    if let Some(read) = read(&changed) {
                        assert_eq!(
                            unpack(Kind::AttackObserved, &changed),
                            Ok(read),
                            "{byte} at {index}"
                        );
                    }
                }
            }
        }
    }

    #[test]
    fn a_text_beyond_the_usual_length_is_left_to_the_general_decoder() {
        let [attack, ..] = attacks();
        let attack = AttackObserved {
            line: Text::note(&"ж".repeat(200)),
            ..attack
        };
        let bytes = pack(Kind::AttackObserved, &attack).unwrap();
        assert_eq!(read(&bytes), None);
        let kind = Kind::AttackObserved;
        assert_eq!(
            crate::codec::decode(kind, kind.schema(), &bytes),
            Ok(attack.into())
        );
    }

    /// Sample attacks that together have each form of every field.
    fn attacks() -> [AttackObserved; 5] {
        let small = AttackObserved {
            source: IpAddr::from([192, 0, 2, 7]),
            source_port: 250,
            victim: IpAddr::from([10, 1, 35, 18]),
            victim_port: 5_060,
            attack: AttackKind::Register,
            rule: Rule::BadRegistrations,
            evidence: Evidence::Proven,
            sanction: Sanction::Block,
            user_agent: Text::new(b"sipsak"),
            known_user_agent: true,
            count: 10,
            scope: Scope::Address,
            account: Text::default(),
            line: Text::new(b"REGISTER"),
            country: None,
        };
        let source = "2001:db8::1".parse().unwrap();
        let country = Country::read("PL");
        let wide = AttackObserved {
            source,
            count: 251,
            scope: Scope::Prefix(255),
            country,
            ..small.clone()
        };
        let line = Text::new(&[b'x'; Text::MAX_LENGTH]);
        let scope = Scope::AddressPort(u16::MAX);
        let widest = AttackObserved {
            count: 65_536,
            scope,
            line,
            ..small.clone()
        };
        let [port, around] =
            [Scope::PortAtSystem(5_071), Scope::AroundPhones].map(|scope| AttackObserved {
                scope,
                ..small.clone()
            });
        [small, wide, widest, port, around]
    }
}
