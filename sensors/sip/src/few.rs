//! The values of a header that may appear several times.

use crate::header::{HeaderName, Values};

/// Any number of values in order of appearance, in constant memory. The first one is stored; the
/// others are searched in the message each time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HeaderValues<'a> {
    pub(crate) first: Option<&'a [u8]>,
    /// The headers after the first value; empty if it is the only one.
    pub(crate) others: &'a [u8],
    pub(crate) name: HeaderName,
}

impl<'a> HeaderValues<'a> {
    /// Iterates over all values in order of appearance.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let mut first = self.first;
        let mut others = Values {
            rest: self.others,
            kind: self.name,
        };
        std::iter::from_fn(move || first.take().or_else(|| others.next()))
    }

    #[inline]
    pub const fn first(&self) -> Option<&'a [u8]> {
        self.first
    }

    pub const fn is_empty(&self) -> bool {
        self.first.is_none()
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn values_after_the_first_are_looked_up() {
        let text =
            b"ACK sip:a SIP/2.0\r\nUser-Agent: a\r\nX: x\r\nuser-agent:b\r\nUser-Agent : c \r\n\
            Server: s\r\n\r\nUser-Agent: d";
        let user_agents = crate::parse(text).unwrap().user_agents;
        assert_eq!(user_agents.iter().collect::<Vec<_>>(), [b"a", b"b", b"c"]);
        assert_eq!(user_agents.first(), Some(&b"a"[..]));
        assert!(
            crate::parse(b"ACK sip:a SIP/2.0\r\n\r\n")
                .unwrap()
                .user_agents
                .is_empty()
        );
    }
}
