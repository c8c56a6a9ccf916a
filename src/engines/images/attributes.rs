//! Extended attributes of an image's files: user attributes, file capabilities and ACLs.
//!
//! All other attributes are left out, since they instruct the host: `trusted.*`, `btrfs.*` or an
//! SELinux label. An image's attributes hold ids as the container sees them, and a volume's
//! attributes hold the host's ids.

use std::io;
use std::path::Path;

use rustix::fs::{XattrFlags, lgetxattr, llistxattr, lsetxattr};
use rustix::io::Errno;

use super::acl_names::AclNames;
use super::layer::Role;
use super::tar::bad_data;
use crate::engine::{FIRST_ID, IDS};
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
const PERMISSIONS: [(char, u16); 3] = [('r', 4), ('w', 2), ('x', 1)];

pub(super) fn is_acl(name: &str) -> bool {
    [ACCESS_ACL, DEFAULT_ACL].contains(&name)
}

fn is_kept(name: &str) -> bool {
    name.starts_with("user.") || name == CAPABILITY || is_acl(name)
}

/// Sets an image's attribute on a file. Call it after the file's owner and contents are final,
/// since changing either removes a capability. Returns false if the pool cannot store the
/// attribute.
pub(super) fn set(path: &Path, name: &str, value: &[u8], role: Role) -> io::Result<bool> {
    let value = match name {
        CAPABILITY => capability_for_container(value, role)?,
        _ if is_acl(name) => map_acl_ids(value, |id| (id < IDS).then(|| FIRST_ID + id))?,
        _ if is_kept(name) => value.to_vec(),
        _ => return Ok(true),
    };
    match lsetxattr(path, name, &value, XattrFlags::empty()) {
        Ok(()) => Ok(true),
        Err(Errno::OPNOTSUPP) => Ok(false),
        // btrfs reports a value that is larger than its tree nodes as a full disk.
        Err(Errno::NOSPC | Errno::TOOBIG | Errno::RANGE) => Err(bad_data(format!(
            "the pool has no room for its attribute {}",
            quoted(name)
        ))),
        Err(error) => Err(bad_data(format!(
            "its attribute {} is refused: {error}",
            quoted(name)
        ))),
    }
}

/// Reads the attributes of a file whose ids on the disk begin at `first_id`.
pub(super) fn read(path: &Path, first_id: u32) -> io::Result<Vec<(String, Vec<u8>)>> {
    // Most files have no attributes, so first ask with a tiny buffer whether there are any.
    if matches!(
        llistxattr(path, &mut [0_u8; 1]),
        Ok(0) | Err(Errno::OPNOTSUPP)
    ) {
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
        } else if name == CAPABILITY {
            value = capability_in_container_view(value, first_id);
        }
        Ok((name.to_owned(), value))
    };
    String::from_utf8_lossy(&names)
        .split('\0')
        .filter(|name| is_kept(name))
        .map(read_one)
        .collect()
}

/// Converts a capability to the container's view. There, a capability of the container's own root
/// carries no root id.
fn capability_in_container_view(value: Vec<u8>, first_id: u32) -> Vec<u8> {
    let (&[flags, _, _, CAPABILITY_REVISION, ref sets @ .., a, b, c, d], 24) =
        (value.as_slice(), value.len())
    else {
        return value;
    };
    match u32::from_le_bytes([a, b, c, d]).checked_sub(first_id) {
        Some(0) => [&[flags, 0, 0, 2], sets].concat(),
        Some(root) => [
            &[flags, 0, 0, CAPABILITY_REVISION],
            sets,
            &root.to_le_bytes(),
        ]
        .concat(),
        None => value,
    }
}

/// Rewrites a capability of any revision so that it is valid in containers, but not on the host.
fn capability_for_container(value: &[u8], role: Role) -> io::Result<Vec<u8>> {
    let (flags, sets) = match (value, value.len()) {
        ([flags, _, _, 1, sets @ ..], 12) | ([flags, _, _, 2, sets @ ..], 20) => (*flags, sets),
        ([flags, _, _, 3, sets @ .., _, _, _, _], 24) => (*flags, sets),
        _ => return Err(bad_data("its file capability is damaged")),
    };
    let mut rewritten = [&[flags, 0, 0, CAPABILITY_REVISION], sets].concat();
    // Revision 1 of the attribute has only the first 32 capabilities, so pad it with zeros.
    rewritten.resize(20, 0);
    // Any user of a server can set capabilities for a user namespace of their own. Such
    // capabilities must not become valid in the whole container.
    let stored_root_id = value
        .get(20..)
        .and_then(|root_id| root_id.try_into().ok())
        .map(u32::from_le_bytes);
    let root_id = stored_root_id
        .filter(|root_id| role.is_whole_server() && *root_id < IDS)
        .unwrap_or(0);
    rewritten.extend((FIRST_ID + root_id).to_le_bytes());
    Ok(rewritten)
}

fn map_acl_ids(acl: &[u8], map: impl Fn(u32) -> Option<u32>) -> io::Result<Vec<u8>> {
    let Some((rules, [])) = acl.strip_prefix(&ACL_VERSION).map(<[u8]>::as_chunks) else {
        return Err(bad_data("its ACL is damaged"));
    };
    let mut mapped = ACL_VERSION.to_vec();
    for &[
        tag_low,
        tag_high,
        permissions_low,
        permissions_high,
        a,
        b,
        c,
        d,
    ] in rules
    {
        let mut id = u32::from_le_bytes([a, b, c, d]);
        if [TAG_NAMED_USER, TAG_NAMED_GROUP].contains(&u16::from_le_bytes([tag_low, tag_high])) {
            id = map(id).ok_or_else(|| {
                bad_data(format!("its ACL names the id {id}, which no container has"))
            })?;
        }
        mapped.extend([tag_low, tag_high, permissions_low, permissions_high]);
        mapped.extend(id.to_le_bytes());
    }
    Ok(mapped)
}

/// The ACLs among these attributes as text with numeric ids, which is what `tar --acls` reads.
pub(super) fn acls_as_text(attributes: &[(String, Vec<u8>)]) -> Vec<(&'static str, String)> {
    let rule = |&[tag_low, tag_high, permissions, _, a, b, c, d]: &[u8; 8]| {
        let id = u32::from_le_bytes([a, b, c, d]);
        let holder = match u16::from_le_bytes([tag_low, tag_high]) {
            TAG_OWNER => "user:".to_owned(),
            TAG_NAMED_USER => format!("user:{id}"),
            TAG_OWNING_GROUP => "group:".to_owned(),
            TAG_NAMED_GROUP => format!("group:{id}"),
            TAG_MASK => "mask:".to_owned(),
            _ => "other:".to_owned(),
        };
        let letters = PERMISSIONS.map(|(letter, bit)| {
            if u16::from(permissions) & bit == 0 {
                '-'
            } else {
                letter
            }
        });
        format!("{holder}:{}\n", String::from_iter(letters))
    };
    let text = |name| {
        let (_, value) = attributes.iter().find(|(attribute, _)| attribute == name)?;
        Some((
            name,
            value
                .strip_prefix(&ACL_VERSION)?
                .as_chunks()
                .0
                .iter()
                .map(rule)
                .collect(),
        ))
    };
    [ACCESS_ACL, DEFAULT_ACL]
        .into_iter()
        .filter_map(text)
        .collect()
}

/// The value of an ACL's attribute, and the rules that were dropped because they match no account.
pub(super) struct AdaptedAcl {
    pub(super) value: Vec<u8>,
    /// A clause for each dropped rule: `its ACL has the rule 'user:70000:r--', which fits no
    /// account`.
    pub(super) lost_rules: Vec<String>,
}

impl AdaptedAcl {
    /// Parses an ACL such as `user::rwx,group:adm:r-x,…`.
    pub(super) fn from_text(text: &str, names: &AclNames) -> Self {
        let mut rules = Vec::new();
        let mut lost_rules = Vec::new();
        let lines = text
            .split([',', '\n'])
            .map(|line| line.split('#').next().unwrap_or_default().trim());
        for line in lines.filter(|line| !line.is_empty()) {
            let why = match parse_rule(line, names) {
                Some((TAG_NAMED_USER | TAG_NAMED_GROUP, IDS.., _)) => "whose id no container has",
                Some(rule) => {
                    rules.push(rule);
                    continue;
                }
                None => names.why_unknown(),
            };
            lost_rules.push(format!("its ACL has the rule {}, {why}", quoted(line)));
        }
        Self {
            value: encode_acl(rules),
            lost_rules,
        }
    }

    /// Adapts the value of an attribute. A damaged value is kept, and refused later when it is set.
    pub(super) fn from_attribute_value(value: Vec<u8>, names: &AclNames) -> Self {
        let attribute = [(ACCESS_ACL.to_owned(), value)];
        let text = acls_as_text(&attribute)
            .pop()
            .map(|(_, text)| text)
            .unwrap_or_default();
        let adapted = Self::from_text(&text, names);
        let [(_, value)] = attribute;
        if adapted.lost_rules.is_empty() {
            Self { value, ..adapted }
        } else {
            adapted
        }
    }

    /// The bits of a mode that the ACL gives to the file's own group.
    pub(super) fn group_bits(&self) -> u32 {
        let rules = self
            .value
            .strip_prefix(&ACL_VERSION)
            .unwrap_or_default()
            .as_chunks::<8>()
            .0;
        let of_group = |&[tag_low, tag_high, permissions, ..]: &[u8; 8]| {
            (u16::from_le_bytes([tag_low, tag_high]) == TAG_OWNING_GROUP)
                .then_some(u32::from(permissions & 7) << 3)
        };
        rules.iter().find_map(of_group).unwrap_or(0)
    }
}

/// The value of the attribute with these tags, ids and permissions.
fn encode_acl(mut rules: Vec<(u16, u32, u16)>) -> Vec<u8> {
    // The kernel wants the rules of an ACL sorted by tag, and then by id.
    rules.sort_unstable();
    let mut acl = ACL_VERSION.to_vec();
    for (tag, id, permissions) in rules {
        acl.extend(
            tag.to_le_bytes()
                .into_iter()
                .chain(permissions.to_le_bytes())
                .chain(id.to_le_bytes()),
        );
    }
    acl
}

/// The tag, id and permissions of one rule. bsdtar adds the id of a name as a fourth field.
fn parse_rule(line: &str, names: &AclNames) -> Option<(u16, u32, u16)> {
    let mut fields = line.split(':');
    let kind = fields.next()?;
    let name = fields.next()?;
    let letters = fields.next()?;
    let number = fields.next().unwrap_or(name).parse().ok();
    let (tag, id) = match (kind, name) {
        ("user", "") => (TAG_OWNER, u32::MAX),
        ("user", _) => (TAG_NAMED_USER, number.or_else(|| names.user_id(name))?),
        ("group", "") => (TAG_OWNING_GROUP, u32::MAX),
        ("group", _) => (TAG_NAMED_GROUP, number.or_else(|| names.group_id(name))?),
        ("mask", _) => (TAG_MASK, u32::MAX),
        ("other", _) => (TAG_OTHERS, u32::MAX),
        _ => return None,
    };
    let bits = PERMISSIONS
        .into_iter()
        .filter(|(letter, _)| letters.contains(*letter));
    Some((tag, id, bits.map(|(_, bit)| bit).sum()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volume::accounts::Accounts;

    const RULES: &str = "user::rw-,user:anna:r--,user:70000:rw-,user:33:r--,group::r--,group:adm:r--,mask::rw-,other::---";

    fn named_rules(acl: &AdaptedAcl) -> String {
        let (_, text) = acls_as_text(&[(ACCESS_ACL.to_owned(), acl.value.clone())]).remove(0);
        Vec::from_iter(text.lines().filter(|rule| !rule.contains("::"))).join(",")
    }

    #[test]
    fn a_name_of_the_proxmox_host_gives_no_right_to_its_namesake_in_the_container() {
        let table = |path: &str| {
            if path == "etc/passwd" {
                "anna:x:1001:1::/:"
            } else {
                "adm:x:9:"
            }
            .to_owned()
        };
        let adapted = AdaptedAcl::from_text(RULES, &AclNames::Own(Accounts::read(table)));
        assert_eq!(
            named_rules(&adapted),
            "user:33:r--,user:1001:r--,group:9:r--"
        );
        assert_eq!(
            adapted.lost_rules,
            ["its ACL has the rule 'user:70000:rw-', whose id no container has"]
        );

        let dumped = AdaptedAcl::from_text(RULES, &AclNames::ProxmoxHost);
        assert_eq!(named_rules(&dumped), "user:33:r--,group:4:r--");
        assert_eq!((dumped.lost_rules.len(), dumped.group_bits()), (2, 0o040));
    }

    #[test]
    fn an_attribute_loses_only_the_rules_whose_ids_no_container_has() {
        let value = encode_acl(vec![
            (TAG_OWNER, u32::MAX, 6),
            (TAG_NAMED_USER, 7, 4),
            (TAG_NAMED_GROUP, IDS, 4),
        ]);
        let adapted = AdaptedAcl::from_attribute_value(value, &AclNames::ProxmoxHost);
        assert_eq!(
            (named_rules(&adapted).as_str(), adapted.lost_rules.len()),
            ("user:7:r--", 1)
        );
    }
}
