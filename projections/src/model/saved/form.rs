//! Describes the format that a type reads, by feeding its deserializer: every option is filled,
//! every collection has one item, and the variants of an enum are chosen in rotation.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::value::Error;
use serde::de::{self, DeserializeOwned, DeserializeSeed, IntoDeserializer, Visitor};

/// The maximum number of rounds. The deepest nesting of enums needs fewer.
const MAX_ROUNDS: usize = 2_000;

type Names = &'static [&'static str];

/// The description of the format, as far as it has been traced.
#[derive(Default)]
pub(super) struct Form {
    /// One line for each struct and each variant.
    pub(super) lines: BTreeSet<String>,
    /// How often each enum was encountered.
    turns: BTreeMap<(&'static str, Names), usize>,
}

impl Form {
    /// Describes a type, and returns its first value.
    pub(super) fn trace<T: DeserializeOwned>(&mut self) -> T {
        let first = self.trace_once();
        for _ in 0..MAX_ROUNDS {
            if self
                .turns
                .iter()
                .all(|((_, variants), turns)| variants.len() <= *turns)
            {
                return first;
            }
            self.trace_once::<T>();
        }
        panic!("some variants were never reached: {:?}", self.turns);
    }

    fn trace_once<T: DeserializeOwned>(&mut self) -> T {
        T::deserialize(Tracer {
            form: self,
            name: &mut String::new(),
            byte: 1,
        })
        .unwrap()
    }
}

struct Tracer<'a> {
    form: &'a mut Form,
    /// Receives the name of the type that is read.
    name: &'a mut String,
    byte: u8,
}

impl Tracer<'_> {
    /// Lets the visitor read this many items, and returns their type names.
    fn trace_items<'de, V: Visitor<'de>>(
        &mut self,
        left: usize,
        visitor: V,
    ) -> Result<(V::Value, Vec<String>), Error> {
        // A pair of bytes may be a country.
        let mut items = Items {
            form: self.form,
            names: Vec::new(),
            left,
            byte: if left == 2 { b'A' } else { 1 },
        };
        Ok((visitor.visit_seq(&mut items)?, items.names))
    }

    fn fields<'de, V: Visitor<'de>>(
        &mut self,
        fields: Names,
        visitor: V,
    ) -> Result<(V::Value, String), Error> {
        let (value, names) = self.trace_items(fields.len(), visitor)?;
        let named = fields
            .iter()
            .zip(names)
            .map(|(field, name)| format!("{field}: {name}"));
        Ok((value, format!("{{ {} }}", Vec::from_iter(named).join(", "))))
    }
}

macro_rules! plain {
    ($($method:ident $visit:ident $name:literal $($value:expr)?;)+) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.name.push_str($name);
            visitor.$visit($($value)?)
        }
    )+};
}

impl<'de> de::Deserializer<'de> for Tracer<'_> {
    type Error = Error;

    plain! {
        deserialize_bool visit_bool "bool" true;
        deserialize_u16 visit_u16 "u16" 1;
        deserialize_u32 visit_u32 "u32" 1;
        deserialize_u64 visit_u64 "u64" 1;
        deserialize_u128 visit_u128 "u128" 1;
        deserialize_i32 visit_i32 "i32" 1;
        deserialize_i64 visit_i64 "i64" 1;
        deserialize_str visit_str "text" "a";
        deserialize_string visit_str "text" "a";
        deserialize_bytes visit_bytes "bytes" &[];
        deserialize_unit visit_unit "nil";
    }

    serde::forward_to_deserialize_any!(i8 i16 f32 f64 char byte_buf unit_struct identifier ignored_any);

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(de::Error::custom(format!(
            "{} has no fixed form",
            std::any::type_name::<V::Value>()
        )))
    }

    fn deserialize_u8<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.name.push_str("u8");
        visitor.visit_u8(self.byte)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.name.push_str("optional ");
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, Error> {
        let (value, names) = self.trace_items(1, visitor)?;
        self.name.push_str(&format!("[{}]", names.concat()));
        Ok(value)
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        mut self,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let (value, names) = self.trace_items(length, visitor)?;
        let is_array = length > 2 && names.iter().all(|name| *name == names[0]);
        self.name.push_str(&if is_array {
            format!("[{}; {length}]", names[0])
        } else {
            format!("({})", names.join(", "))
        });
        Ok(value)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_tuple(length, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let mut items = Items {
            form: self.form,
            names: Vec::new(),
            left: 2,
            byte: 1,
        };
        let value = visitor.visit_map(&mut items)?;
        self.name
            .push_str(&format!("{{{}}}", items.names.join(": ")));
        Ok(value)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        mut self,
        name: &'static str,
        fields: Names,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let (value, fields) = self.fields(fields, visitor)?;
        self.form.lines.insert(format!("{name} {fields}"));
        self.name.push_str(name);
        Ok(value)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: Names,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let turns = self.form.turns.entry((name, variants)).or_default();
        let number = *turns % variants.len();
        *turns += 1;
        let mut line = format!("{name}::{} ", variants[number]);
        let value = visitor.visit_enum(Variant(
            number,
            Tracer {
                form: self.form,
                name: &mut line,
                byte: 1,
            },
        ))?;
        self.form.lines.insert(line.trim_end().to_owned());
        self.name.push_str(name);
        Ok(value)
    }
}

struct Items<'a> {
    form: &'a mut Form,
    names: Vec<String>,
    left: usize,
    byte: u8,
}

impl<'de> de::SeqAccess<'de> for Items<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let Some(left) = self.left.checked_sub(1) else {
            return Ok(None);
        };
        let mut name = String::new();
        let value = seed.deserialize(Tracer {
            form: self.form,
            name: &mut name,
            byte: self.byte,
        })?;
        self.left = left;
        self.names.push(name);
        Ok(Some(value))
    }
}

impl<'de> de::MapAccess<'de> for Items<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        de::SeqAccess::next_element_seed(self, seed).map(Option::unwrap)
    }
}

struct Variant<'a>(usize, Tracer<'a>);

impl<'de, 'a> de::EnumAccess<'de> for Variant<'a> {
    type Error = Error;
    type Variant = Tracer<'a>;

    fn variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<(S::Value, Tracer<'a>), Error> {
        // A plain number also works for an enum without fields, which is how networks read their
        // kind.
        let number = IntoDeserializer::<Error>::into_deserializer(u32::try_from(self.0).unwrap());
        Ok((seed.deserialize(number)?, self.1))
    }
}

impl<'de> de::VariantAccess<'de> for Tracer<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        de::Deserializer::deserialize_tuple(self, length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        mut self,
        fields: Names,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let (value, fields) = self.fields(fields, visitor)?;
        self.name.push_str(&fields);
        Ok(value)
    }
}
