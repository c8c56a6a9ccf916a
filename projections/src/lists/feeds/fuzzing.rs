//! The properties that must hold for any input. The fuzzer and the tests check them.

use log_format::event::AddressList;

use crate::lists::feeds;
use crate::lists::formats::{Wanted, read};

/// Parses bytes as an allowlist, as a denylist and as a feed.
///
/// # Panics
///
/// If an entry refers to no line of the file, or a feed's stored form reads back differently.
pub fn check_list_properties(bytes: &[u8]) {
    for list in [AddressList::Allow, AddressList::Deny] {
        let mut last = 0;
        let summary = read(
            bytes,
            Wanted {
                list,
                set: None,
                is_plain: false,
            },
            &mut |line, found| {
                assert!(line > 0);
                assert!(
                    found
                        .ok()
                        .is_none_or(|entry| entry.range.networks().next().is_some())
                );
                last = last.max(line);
            },
        );
        assert!(summary.ok().is_none_or(|summary| last <= summary.lines));
    }
    if let Ok(read) = feeds::read(bytes, &[]) {
        let again = feeds::read(read.named.to_text().as_bytes(), &[]);
        assert_eq!(
            again.map(|again| (again.named, again.left_out)),
            Ok((read.named, 0))
        );
    }
}
