//! The first hop of the Via header, as far as it identifies the transaction.

use crate::address::Parameters;
use crate::scan;

/// The first hop of a Via header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Via<'a> {
    /// `SIP/2.0/UDP host:port`, as written.
    pub sent_by: &'a [u8],
    /// The opaque identifier of the transaction. Old stacks and some tools send none.
    pub branch: Option<&'a [u8]>,
}

/// The parts of the first hop that are needed to match a response to its request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Branch<'a> {
    pub value: Option<&'a [u8]>,
    /// Whether the hop may divert the response, or make a server change the branch in it.
    pub is_odd: bool,
}

impl<'a> Via<'a> {
    /// Reads the first hop's branch, and whether the hop may divert the response or change its
    /// branch.
    pub(crate) fn branch_of(value: &'a [u8]) -> Branch<'a> {
        match Self::read_branch_fast(value) {
            Some(branch) => Branch {
                value: Some(branch),
                is_odd: false,
            },
            None => Branch {
                value: Self::read(value).branch,
                is_odd: Self::may_divert_response(value),
            },
        }
    }

    /// The branch of a single hop in the usual form: without quotation marks, escapes, blanks
    /// before names, or parameters that begin like `maddr` or like a second branch.
    #[inline]
    fn read_branch_fast(value: &'a [u8]) -> Option<&'a [u8]> {
        let mut semicolon_mask = scan::mask_unless_any(value, b';', [b',', b'"', b'%'])?;
        let mut branch = None;
        while semicolon_mask != 0 {
            let start = semicolon_mask.trailing_zeros() as usize + 1;
            semicolon_mask &= semicolon_mask - 1;
            match value.get(start..)? {
                [b'a' | b'c'..=b'l' | b'n'..=b'z', ..] => {}
                rest if branch.is_none() && rest.starts_with(b"branch=") => {
                    let end = value.len().min(semicolon_mask.trailing_zeros() as usize);
                    branch = Some(scan::trim(value.get(start + b"branch=".len()..end)?));
                }
                _ => return None,
            }
        }
        branch
    }

    /// Whether a response may go to another address than the sender's (`maddr`, RFC 3261, 18.2.2),
    /// or come back with another branch. The branch can change if the hop has two, or if a server
    /// removes its escapes and quotation marks.
    #[inline(never)]
    fn may_divert_response(value: &[u8]) -> bool {
        let mut rest = value;
        let mut has_branch = false;
        while let Some(end) = scan::find_any(rest, [b';', b',', b'"', b'%']) {
            match rest.get(end) {
                Some(b';') => rest = scan::split_around(rest, end).1,
                Some(b',') => return false,
                _ => return true,
            }
            let name = scan::trim_start(rest);
            let name_starts_with = |wanted: &[u8]| {
                name.get(..wanted.len())
                    .is_some_and(|name| name.eq_ignore_ascii_case(wanted))
            };
            match name.first() {
                Some(b'm' | b'M') if name_starts_with(b"maddr") => return true,
                Some(b'b' | b'B')
                    if std::mem::replace(&mut has_branch, true) && name_starts_with(b"branch") =>
                {
                    return true;
                }
                _ => {}
            }
        }
        false
    }

    /// Reads the first hop of a comma-separated list.
    #[inline(never)]
    pub(crate) fn read(value: &'a [u8]) -> Self {
        let (hop, _) = scan::split_unquoted(value, b',');
        let (sent_by, parameters) = scan::split_unquoted(hop, b';');
        Self {
            sent_by: scan::trim(sent_by),
            branch: Parameters::new(parameters).get(b"branch"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hop_is_odd_if_its_response_may_not_be_found() {
        let is_odd = |rest: &str| {
            Via::branch_of(format!("SIP/2.0/UDP 192.0.2.1:5060{rest}").as_bytes()).is_odd
        };
        for rest in [
            ";branch=a; MADDR=192.0.2.9",
            ";branch=a;rport;Branch=b",
            ";branch=%61",
            ";branch=\"a\"",
        ] {
            assert!(is_odd(rest), "{rest}");
        }
        for rest in [
            "",
            ";rport;branch=maddr;alias",
            ";branch=a, SIP/2.0/UDP 192.0.2.2;branch=b;maddr=x",
        ] {
            assert!(!is_odd(rest), "{rest}");
        }
    }

    #[test]
    fn the_first_hop_gives_the_branch() {
        let via = Via::read(
            b"SIP/2.0/UDP a:5060;rport; Branch = z9hG4bK-1 , SIP/2.0/UDP b;branch=z9hG4bK-2",
        );
        assert_eq!(via.branch, Some(&b"z9hG4bK-1"[..]));
        assert_eq!(via.sent_by, b"SIP/2.0/UDP a:5060");
        assert_eq!(
            Via::read(b"SIP/2.0/UDP a, SIP/2.0/UDP b;branch=2").branch,
            None
        );
        assert_eq!(Via::read(b"").branch, None);
    }

    proptest::proptest! {
        #[test]
        fn the_branch_alone_is_the_branch_of_the_hop(value in "(SIP/2.0/UDP a.example)?([;, =%\"\\\\]|;branch=|branch|;rport|;maddr|B|x{1,40}){0,9}") {
            let value = value.as_bytes();
            let is_odd = Via::may_divert_response(value);
            proptest::prop_assert_eq!(Via::branch_of(value), Branch { value: Via::read(value).branch, is_odd });
        }
    }
}
