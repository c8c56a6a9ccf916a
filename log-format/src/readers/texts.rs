//! Finds every text of an event by wrapping its serializer. No list of fields is needed, so no text
//! can be missed.

use std::fmt::{self, Display, Formatter};

use serde::ser::{
    Serialize, SerializeMap, SerializeSeq, SerializeStruct, SerializeStructVariant, SerializeTuple,
    SerializeTupleStruct, SerializeTupleVariant, Serializer,
};

/// The innermost named member that holds a text, also through options, lists and tuples.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct TextLocation {
    /// The struct or the enum.
    pub owner: &'static str,
    /// The enum's variant; empty in a struct.
    pub variant: &'static str,
    /// The field; empty in a variant whose fields have no names.
    pub field: &'static str,
}

/// Formats the location as the lists of marks write it.
impl Display for TextLocation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let names = [self.owner, self.variant, self.field]
            .into_iter()
            .filter(|name| !name.is_empty());
        f.write_str(&Vec::from_iter(names).join("."))
    }
}

/// Returns the replacement for a text; `None` keeps the text.
pub type Rewrite<'a> = &'a dyn Fn(TextLocation, &[u8]) -> Option<String>;

/// A value, an encoder or a part of an encoder through which each text is rewritten.
pub(crate) struct Rewriting<'a, T> {
    inner: T,
    place: TextLocation,
    rewrite: Rewrite<'a>,
}

impl<'a, T> Rewriting<'a, T> {
    pub(crate) fn new(inner: T, rewrite: Rewrite<'a>) -> Self {
        Self {
            inner,
            place: TextLocation::default(),
            rewrite,
        }
    }

    /// Wraps `inner` with the same location and rewrite function.
    fn around<U>(&self, inner: U) -> Rewriting<'a, U> {
        Rewriting {
            inner,
            place: self.place,
            rewrite: self.rewrite,
        }
    }

    fn with_location(self, owner: &'static str, variant: &'static str) -> Self {
        Self {
            place: TextLocation {
                owner,
                variant,
                field: "",
            },
            ..self
        }
    }

    /// Begins a value of several parts.
    fn begin_compound<U, E>(
        self,
        begin: impl FnOnce(T) -> Result<U, E>,
    ) -> Result<Rewriting<'a, U>, E> {
        Ok(Rewriting {
            inner: begin(self.inner)?,
            place: self.place,
            rewrite: self.rewrite,
        })
    }
}

impl<T: Serialize + ?Sized> Serialize for Rewriting<'_, &T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.inner.serialize(self.around(serializer))
    }
}

/// The methods for values that hold no text.
macro_rules! unchanged {
    ($( $method:ident($($argument:ident: $type:ty),*); )+) => {$(
        fn $method(self, $($argument: $type),*) -> Result<S::Ok, S::Error> {
            self.inner.$method($($argument),*)
        }
    )+};
}

impl<'a, S: Serializer> Serializer for Rewriting<'a, S> {
    type Ok = S::Ok;
    type Error = S::Error;
    type SerializeSeq = Rewriting<'a, S::SerializeSeq>;
    type SerializeTuple = Rewriting<'a, S::SerializeTuple>;
    type SerializeTupleStruct = Rewriting<'a, S::SerializeTupleStruct>;
    type SerializeTupleVariant = Rewriting<'a, S::SerializeTupleVariant>;
    type SerializeMap = Rewriting<'a, S::SerializeMap>;
    type SerializeStruct = Rewriting<'a, S::SerializeStruct>;
    type SerializeStructVariant = Rewriting<'a, S::SerializeStructVariant>;

    unchanged! {
        serialize_bool(value: bool);
        serialize_i8(value: i8);
        serialize_i16(value: i16);
        serialize_i32(value: i32);
        serialize_i64(value: i64);
        serialize_i128(value: i128);
        serialize_u8(value: u8);
        serialize_u16(value: u16);
        serialize_u32(value: u32);
        serialize_u64(value: u64);
        serialize_u128(value: u128);
        serialize_f32(value: f32);
        serialize_f64(value: f64);
        serialize_char(value: char);
        serialize_none();
        serialize_unit();
        serialize_unit_struct(name: &'static str);
        serialize_unit_variant(name: &'static str, index: u32, variant: &'static str);
    }

    fn is_human_readable(&self) -> bool {
        self.inner.is_human_readable()
    }

    fn serialize_str(self, text: &str) -> Result<S::Ok, S::Error> {
        let replacement = (self.rewrite)(self.place, text.as_bytes());
        self.inner
            .serialize_str(replacement.as_deref().unwrap_or(text))
    }

    /// Only [`crate::event::Text`] is written in this way.
    fn serialize_bytes(self, text: &[u8]) -> Result<S::Ok, S::Error> {
        let replacement = (self.rewrite)(self.place, text);
        self.inner
            .serialize_bytes(replacement.as_ref().map_or(text, String::as_bytes))
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<S::Ok, S::Error> {
        let value = self.around(value);
        self.inner.serialize_some(&value)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        let value = self.around(value);
        self.inner.serialize_newtype_struct(name, &value)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        index: u32,
        variant: &'static str,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        let value = self.around(value).with_location(name, variant);
        self.inner
            .serialize_newtype_variant(name, index, variant, &value)
    }

    fn serialize_seq(self, length: Option<usize>) -> Result<Self::SerializeSeq, S::Error> {
        self.begin_compound(|inner| inner.serialize_seq(length))
    }

    fn serialize_tuple(self, length: usize) -> Result<Self::SerializeTuple, S::Error> {
        self.begin_compound(|inner| inner.serialize_tuple(length))
    }

    fn serialize_tuple_struct(
        self,
        name: &'static str,
        length: usize,
    ) -> Result<Self::SerializeTupleStruct, S::Error> {
        self.begin_compound(|inner| inner.serialize_tuple_struct(name, length))
    }

    fn serialize_tuple_variant(
        self,
        name: &'static str,
        index: u32,
        variant: &'static str,
        length: usize,
    ) -> Result<Self::SerializeTupleVariant, S::Error> {
        self.with_location(name, variant)
            .begin_compound(|inner| inner.serialize_tuple_variant(name, index, variant, length))
    }

    fn serialize_map(self, length: Option<usize>) -> Result<Self::SerializeMap, S::Error> {
        self.begin_compound(|inner| inner.serialize_map(length))
    }

    fn serialize_struct(
        self,
        name: &'static str,
        length: usize,
    ) -> Result<Self::SerializeStruct, S::Error> {
        self.with_location(name, "")
            .begin_compound(|inner| inner.serialize_struct(name, length))
    }

    fn serialize_struct_variant(
        self,
        name: &'static str,
        index: u32,
        variant: &'static str,
        length: usize,
    ) -> Result<Self::SerializeStructVariant, S::Error> {
        self.with_location(name, variant)
            .begin_compound(|inner| inner.serialize_struct_variant(name, index, variant, length))
    }
}

/// Implements the serializers of compound values. A part with a name is a location of its own.
macro_rules! parts {
    ($( $trait:ident: $($method:ident($($field:ident)?)),+; )+) => {$(
        impl<S: $trait> $trait for Rewriting<'_, S> {
            type Ok = S::Ok;
            type Error = S::Error;

            $(
                fn $method<T: Serialize + ?Sized>(
                    &mut self,
                    $($field: &'static str,)?
                    value: &T,
                ) -> Result<(), S::Error> {
                    $(self.place.field = $field;)?
                    let value = self.around(value);
                    self.inner.$method($($field,)? &value)
                }
            )+

            fn end(self) -> Result<S::Ok, S::Error> {
                self.inner.end()
            }
        }
    )+};
}

parts! {
    SerializeSeq: serialize_element();
    SerializeTuple: serialize_element();
    SerializeTupleStruct: serialize_field();
    SerializeTupleVariant: serialize_field();
    SerializeMap: serialize_key(), serialize_value();
    SerializeStruct: serialize_field(field);
    SerializeStructVariant: serialize_field(field);
}
