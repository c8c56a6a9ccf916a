//! The users and groups of an image.

use crate::images::root::Root;

/// The text of an image's `/etc/passwd` and `/etc/group`.
pub(crate) struct Accounts {
    users: String,
    groups: String,
}

/// One line of `/etc/passwd`.
pub(crate) struct Account<'a> {
    pub(crate) name: &'a str,
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    pub(crate) home: &'a str,
}

impl Accounts {
    /// Reads both files. A file that is missing or unreadable counts as empty.
    pub(crate) fn of(root: &Root) -> Self {
        let read = |path| root.read_text(path).ok().flatten().map(|(text, _)| text).unwrap_or_default();
        Self { users: read("etc/passwd"), groups: read("etc/group") }
    }

    /// Finds a user by name or number.
    pub(crate) fn user(&self, wanted: &str) -> Option<Account<'_>> {
        rows(&self.users).find_map(|row| match row[..] {
            [name, _, uid, gid, _, home, ..] if name == wanted || uid == wanted => {
                Some(Account { name, uid: uid.parse().ok()?, gid: gid.parse().ok()?, home })
            }
            _ => None,
        })
    }

    pub(crate) fn group_id(&self, wanted: &str) -> Option<u32> {
        rows(&self.groups).find(|row| row.first() == Some(&wanted))?.get(2)?.parse().ok()
    }

    /// The ids of the groups that list this user as a member.
    pub(crate) fn groups_of(&self, user: &str) -> Vec<u32> {
        let id_if_member = |row: Vec<&str>| match row[..] {
            [_, _, id, members, ..] if members.split(',').any(|member| member == user) => id.parse().ok(),
            _ => None,
        };
        rows(&self.groups).filter_map(id_if_member).collect()
    }
}

fn rows(table: &str) -> impl Iterator<Item = Vec<&str>> {
    table.lines().map(|line| line.split(':').collect())
}
