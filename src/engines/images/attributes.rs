//! Extended attributes of an image's files: user attributes, file capabilities and ACLs.
//!
//! All other attributes are left out, since they instruct the host: `trusted.*`, `btrfs.*` or an
//! SELinux label. An image's attributes hold ids as the container sees them, and a volume's
//! attributes hold the host's ids.

use std::io;
use std::path::Path;

use rustix::fs::{XattrFlags, lgetxattr, llistxattr, lsetxattr};
use rustix::io::Errno;

use super::tar::bad_data;
use crate::engine::{FIRST_ID, IDS};
use crate::guest::accounts::Accounts;
use crate::problem::quoted;

pub(super) const ACCESS_ACL: &str = "system.posix_acl_access";
pub(super) const DEFAULT_ACL: &str = "system.posix_acl_default";
const CAPABILITY: &str = "security.capability";
/// The kernel's limit for a value, and for the list of a file's names.
const MAX_VALUE_BYTES: usize = 64 << 10;
/// The revision of the capability attribute that names a user namespace's root, and is valid only
/// in that namespace.
const CAPABILITY_REVISION: u8 = 3;
/// An ACL attribute holds this version number, and then eight bytes for each rule: tag, permissions
/// and id.
const ACL_VERSION: [u8; 4] = 2_u32.to_le_bytes();
const TAG_OWNER: u16 = 0x01;
const TAG_NAMED_USER: u16 = 0x02;
const TAG_OWNING_GROUP: u16 = 0x04;
const TAG_NAMED_GROUP: u16 = 0x08;
const TAG_MASK: u16 = 0x10;
const TAG_OTHERS: u16 = 0x20;

pub(super) fn is_acl(name: &str) -> bool {
    [ACCESS_ACL, DEFAULT_ACL].contains(&name)
}

fn is_kept(name: &str) -> bool {
    name.starts_with("user.") || name == CAPABILITY || is_acl(name)
}

/// Sets an image's attribute on a file. Call it after the file's owner and contents are final,
/// since changing either removes a capability. Returns false if the pool cannot store the
/// attribute.
pub(super) fn set(path: &Path, name: &str, value: &[u8]) -> io::Result<bool> {
    let value = match name {
        CAPABILITY => capability_for_container(value)?,
        _ if is_acl(name) => map_acl_ids(value, |id| (id < IDS).then(|| FIRST_ID + id))?,
        _ if is_kept(name) => value.to_vec(),
        _ => return Ok(true),
    };
    match lsetxattr(path, name, &value, XattrFlags::empty()) {
        Ok(()) => Ok(true),
        Err(Errno::OPNOTSUPP) => Ok(false),
        // btrfs reports a value that is larger than its tree nodes as a full disk.
        Err(Errno::NOSPC | Errno::TOOBIG | Errno::RANGE) => {
            Err(bad_data(format!("the pool has no room for its attribute {}", quoted(name))))
        }
        Err(error) => Err(bad_data(format!("its attribute {} is refused: {error}", quoted(name)))),
    }
}

/// Reads the attributes of a file whose ids on the disk begin at `first_id`.
pub(super) fn read(path: &Path, first_id: u32) -> io::Result<Vec<(String, Vec<u8>)>> {
    // Most files have no attributes, so first ask with a tiny buffer whether there are any.
    if matches!(llistxattr(path, &mut [0_u8; 1]), Ok(0) | Err(Errno::OPNOTSUPP)) {
        return Ok(Vec::new());
    }
    let mut names = vec![0; MAX_VALUE_BYTES];
    let length = llistxattr(path, names.as_mut_slice())?;
    names.truncate(length);
    let read_one = |name: &str| {
        let mut value = vec![0; MAX_VALUE_BYTES];
        let length = lgetxattr(path, name, value.as_mut_slice())?;
        value.truncate(length);
        value.shrink_to_fit();
        if is_acl(name) {
            value = map_acl_ids(&value, |id| id.checked_sub(first_id))?;
        }
        Ok((name.to_owned(), value))
    };
    String::from_utf8_lossy(&names).split('\0').filter(|name| is_kept(name)).map(read_one).collect()
}

/// Rewrites a capability of any revision so that it holds in containers, and never on the host.
fn capability_for_container(value: &[u8]) -> io::Result<Vec<u8>> {
    let (flags, sets) = match (value, value.len()) {
        ([flags, _, _, 1, sets @ ..], 12) | ([flags, _, _, 2, sets @ ..], 20) => (*flags, sets),
        ([flags, _, _, 3, sets @ .., _, _, _, _], 24) => (*flags, sets),
        _ => return Err(bad_data("its file capability is damaged")),
    };
    let mut rewritten = [&[flags, 0, 0, CAPABILITY_REVISION], sets].concat();
    // Revision 1 of the attribute has only the first 32 capabilities, so pad it with zeros.
    rewritten.resize(20, 0);
    rewritten.extend(FIRST_ID.to_le_bytes());
    Ok(rewritten)
}

fn map_acl_ids(acl: &[u8], map: impl Fn(u32) -> Option<u32>) -> io::Result<Vec<u8>> {
    let Some((rules, [])) = acl.strip_prefix(&ACL_VERSION).map(<[u8]>::as_chunks) else {
        return Err(bad_data("its ACL is damaged"));
    };
    let mut mapped = ACL_VERSION.to_vec();
    for &[tag_low, tag_high, permissions_low, permissions_high, a, b, c, d] in rules {
        let mut id = u32::from_le_bytes([a, b, c, d]);
        if [TAG_NAMED_USER, TAG_NAMED_GROUP].contains(&u16::from_le_bytes([tag_low, tag_high])) {
            id = map(id)
                .ok_or_else(|| bad_data(format!("its ACL names the id {id}, which no container has")))?;
        }
        mapped.extend([tag_low, tag_high, permissions_low, permissions_high]);
        mapped.extend(id.to_le_bytes());
    }
    Ok(mapped)
}

/// Converts an ACL such as `user::rwx,group:adm:r-x,…` into the value of its attribute.
pub(super) fn parse_acl(text: &str, accounts: &Accounts) -> io::Result<Vec<u8>> {
    let lines = text.split([',', '\n']).map(|line| line.split('#').next().unwrap_or_default().trim());
    let parse = |line| {
        parse_rule(line, accounts).ok_or_else(|| {
            bad_data(format!("its ACL has the rule {}, which fits no account of the image", quoted(line)))
        })
    };
    let mut rules = lines.filter(|line| !line.is_empty()).map(parse).collect::<io::Result<Vec<_>>>()?;
    // The kernel wants the rules of an ACL sorted by tag, and then by id.
    rules.sort_unstable();
    let mut acl = ACL_VERSION.to_vec();
    for (tag, id, permissions) in rules {
        acl.extend(tag.to_le_bytes().into_iter().chain(permissions.to_le_bytes()).chain(id.to_le_bytes()));
    }
    Ok(acl)
}

/// The tag, id and permissions of one rule. bsdtar adds the id of a name as a fourth field.
fn parse_rule(line: &str, accounts: &Accounts) -> Option<(u16, u32, u16)> {
    let mut fields = line.split(':');
    let (kind, name, letters) = (fields.next()?, fields.next()?, fields.next()?);
    let number = fields.next().unwrap_or(name).parse().ok();
    let (tag, id) = match (kind, name) {
        ("user", "") => (TAG_OWNER, u32::MAX),
        ("user", _) => (TAG_NAMED_USER, number.or_else(|| Some(accounts.user(name)?.uid))?),
        ("group", "") => (TAG_OWNING_GROUP, u32::MAX),
        ("group", _) => (TAG_NAMED_GROUP, number.or_else(|| accounts.group_id(name))?),
        ("mask", _) => (TAG_MASK, u32::MAX),
        ("other", _) => (TAG_OTHERS, u32::MAX),
        _ => return None,
    };
    let bits = [('r', 4), ('w', 2), ('x', 1)].into_iter().filter(|(letter, _)| letters.contains(*letter));
    Some((tag, id, bits.map(|(_, bit)| bit).sum()))
}
