//! The PAX records and GNU long names that come before an entry and override its header.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::time::Duration;

use super::{ACL_KEYS, ATTRIBUTE_PREFIX, bad_data};

/// The keys and values of one entry's records, in the archive's order.
#[derive(Default)]
pub(super) struct Extensions(Vec<(String, Vec<u8>)>);

impl Extensions {
    /// Adds the records of a PAX header. Each is `LENGTH KEY=VALUE` and a newline.
    pub(super) fn add_records(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while bytes.first().is_some_and(|first| *first != 0) {
            let (key, value, rest) =
                split_record(bytes).ok_or_else(|| bad_data("a PAX header is damaged"))?;
            self.0
                .push((String::from_utf8_lossy(key).into_owned(), value.to_vec()));
            bytes = rest;
        }
        Ok(())
    }

    /// Adds a GNU long name as the PAX record of the same meaning.
    pub(super) fn add_long_name(&mut self, key: &str, bytes: &[u8]) {
        self.0.push((
            key.to_owned(),
            bytes
                .iter()
                .copied()
                .take_while(|byte| *byte != 0)
                .collect(),
        ));
    }

    pub(super) fn get(&self, key: &str) -> Option<&[u8]> {
        self.0
            .iter()
            .rfind(|(candidate, value)| candidate == key && !value.is_empty())
            .map(|(_, value)| value.as_slice())
    }

    pub(super) fn path(&self, key: &str) -> Option<PathBuf> {
        self.get(key).map(|bytes| OsStr::from_bytes(bytes).into())
    }

    pub(super) fn number(&self, key: &str) -> io::Result<Option<u64>> {
        self.get(key).map(parse_number).transpose()
    }

    /// The entry's time; `None` also for a time before 1970.
    pub(super) fn modified(&self) -> Option<Duration> {
        let text = str::from_utf8(self.get("mtime")?).ok()?;
        let (seconds, fraction) = text.split_once('.').unwrap_or((text, ""));
        Some(Duration::new(
            seconds.parse().ok()?,
            format!("{fraction:0<9.9}").parse().unwrap_or(0),
        ))
    }

    /// The offsets and lengths of a sparse file, alternating, as the PAX forms 0.0 and 0.1 give
    /// them.
    pub(super) fn sparse_map(&self) -> io::Result<Vec<u64>> {
        let keys = ["GNU.sparse.map", "GNU.sparse.offset", "GNU.sparse.numbytes"];
        let records = self
            .0
            .iter()
            .filter(|(key, value)| keys.contains(&key.as_str()) && !value.is_empty());
        records
            .flat_map(|(_, value)| value.split(|byte| *byte == b','))
            .map(parse_number)
            .collect()
    }

    pub(super) fn attributes(&self) -> Vec<(String, Vec<u8>)> {
        let attribute = |(key, value): &(String, Vec<u8>)| {
            // GNU tar escapes these two characters in a name.
            let name = key
                .strip_prefix(ATTRIBUTE_PREFIX)?
                .replace("%3D", "=")
                .replace("%25", "%");
            Some((name, value.clone()))
        };
        self.0.iter().filter_map(attribute).collect()
    }

    /// The ACLs that `tar --acls` writes, unless the same ACL is among the attributes.
    pub(super) fn text_acls(&self) -> Vec<(&'static str, String)> {
        ACL_KEYS
            .into_iter()
            .filter(|(name, _)| self.get(&format!("{ATTRIBUTE_PREFIX}{name}")).is_none())
            .filter_map(|(name, key)| {
                Some((name, String::from_utf8_lossy(self.get(key)?).into_owned()))
            })
            .collect()
    }
}

/// The key and the value of the first record, and the bytes after that record.
fn split_record(bytes: &[u8]) -> Option<(&[u8], &[u8], &[u8])> {
    let digits = bytes.split(|byte| *byte == b' ').next()?;
    let (record, rest) = bytes.split_at_checked(parse_number(digits).ok()?.try_into().ok()?)?;
    let mut parts = record
        .get(digits.len() + 1..)?
        .strip_suffix(b"\n")?
        .splitn(2, |byte| *byte == b'=');
    Some((parts.next()?, parts.next()?, rest))
}

pub(super) fn parse_number(digits: &[u8]) -> io::Result<u64> {
    let number = str::from_utf8(digits)
        .ok()
        .and_then(|text| text.parse().ok());
    number.ok_or_else(|| bad_data("a header has a damaged number"))
}
