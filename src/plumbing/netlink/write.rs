//! Writes requests.

use super::{ALIGNMENT, NLA_F_NESTED};

/// Writes messages one after the other.
#[derive(Debug, Default)]
pub struct Writer {
    bytes: Vec<u8>,
}

/// The offset of a message or attribute whose length is not yet known.
#[derive(Debug, Clone, Copy)]
pub struct Begun(usize);

impl Writer {
    /// What was written so far.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Forgets what was written and keeps the memory.
    pub fn clear(&mut self) {
        self.bytes.clear();
    }

    /// Adds bytes to the message or the attribute that has begun.
    pub fn extend(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    /// The nlmsghdr of a message.
    pub fn begin(&mut self, kind: u16, flags: u16, sequence: u32) -> Begun {
        let begun = Begun(self.bytes.len());
        self.bytes.extend_from_slice(&0_u32.to_ne_bytes());
        self.bytes.extend_from_slice(&kind.to_ne_bytes());
        self.bytes.extend_from_slice(&flags.to_ne_bytes());
        self.bytes.extend_from_slice(&sequence.to_ne_bytes());
        self.bytes.extend_from_slice(&0_u32.to_ne_bytes());
        begun
    }

    /// Writes the length of a message.
    pub fn end_message(&mut self, begun: Begun) {
        let length = u32::try_from(self.bytes.len().saturating_sub(begun.0)).unwrap_or(u32::MAX);
        self.patch(begun, &length.to_ne_bytes());
    }

    /// A text with its closing zero.
    pub fn text(&mut self, kind: u16, text: &str) {
        let begun = self.begin_attribute(kind);
        self.bytes.extend_from_slice(text.as_bytes());
        self.bytes.push(0);
        self.end_attribute(begun);
    }

    /// A plain value.
    pub fn attribute(&mut self, kind: u16, value: &[u8]) {
        let begun = self.begin_attribute(kind);
        self.bytes.extend_from_slice(value);
        self.end_attribute(begun);
    }

    /// An attribute that holds attributes.
    pub fn begin_nest(&mut self, kind: u16) -> Begun {
        self.begin_attribute(kind | NLA_F_NESTED)
    }

    /// An attribute whose value follows.
    pub fn begin_attribute(&mut self, kind: u16) -> Begun {
        let begun = Begun(self.bytes.len());
        self.bytes.extend_from_slice(&0_u16.to_ne_bytes());
        self.bytes.extend_from_slice(&kind.to_ne_bytes());
        begun
    }

    /// Writes the length of an attribute, and its padding.
    pub fn end_attribute(&mut self, begun: Begun) {
        let length = u16::try_from(self.bytes.len().saturating_sub(begun.0)).unwrap_or(u16::MAX);
        self.patch(begun, &length.to_ne_bytes());
        self.bytes.resize(self.bytes.len().next_multiple_of(ALIGNMENT), 0);
    }

    fn patch(&mut self, begun: Begun, value: &[u8]) {
        let field = self.bytes.get_mut(begun.0..);
        if let Some(field) = field.and_then(|rest| rest.get_mut(..value.len())) {
            field.copy_from_slice(value);
        }
    }
}

/// One attribute, as a part of a request's body.
pub fn new_attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let mut writer = Writer::default();
    writer.attribute(kind, value);
    writer.bytes
}

/// One text attribute, as a part of a request's body.
pub fn text_attribute(kind: u16, text: &str) -> Vec<u8> {
    let mut writer = Writer::default();
    writer.text(kind, text);
    writer.bytes
}
