//! The users and groups of an image or a container.

use super::root::Root;

/// The maximum size of a line in `/etc/passwd`. Longer lines are ignored.
const MAX_ACCOUNT_BYTES: usize = 4 << 10;

/// The text of `/etc/passwd` and `/etc/group`. Their ids may be outside the containers' range.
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
    pub(crate) shell: &'a str,
}

impl Accounts {
    /// Reads both files with `read_text`, which returns an empty text for an unreadable file.
    pub(crate) fn read(read_text: impl Fn(&str) -> String) -> Self {
        Self {
            users: read_text("etc/passwd"),
            groups: read_text("etc/group"),
        }
    }

    pub(crate) fn of_image(root: &Root) -> Self {
        Self::read(|path| {
            root.read_text(path)
                .ok()
                .flatten()
                .map(|(text, _)| text)
                .unwrap_or_default()
        })
    }

    /// Finds a user by name, or else by number.
    pub(crate) fn user(&self, wanted: &str) -> Option<Account<'_>> {
        let accounts = || self.users.lines().filter_map(Account::parse);
        // "0" always means root, even if there is a user of that name.
        let by_name = accounts().find(|account| account.name == wanted && wanted != "0");
        by_name.or_else(|| accounts().find(|account| Some(account.uid) == uid_of(wanted)))
    }

    pub(crate) fn group_id(&self, wanted: &str) -> Option<u32> {
        rows(&self.groups)
            .find(|row| row.first() == Some(&wanted))?
            .get(2)?
            .parse()
            .ok()
    }

    /// The ids of the groups that list this user as a member.
    pub(crate) fn groups_of(&self, user: &str) -> Vec<u32> {
        let id_if_member = |row: Vec<&str>| match row[..] {
            [_, _, id, members, ..] if members.split(',').any(|member| member == user) => {
                id.parse().ok()
            }
            _ => None,
        };
        rows(&self.groups).filter_map(id_if_member).collect()
    }
}

impl<'a> Account<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        if line.len() > MAX_ACCOUNT_BYTES || line.contains('\0') {
            return None;
        }
        let fields: Vec<&str> = line.split(':').collect();
        let [name, _, uid, gid, _, home, ..] = fields[..] else {
            return None;
        };
        let shell = fields.get(6).copied().unwrap_or_default();
        Some(Self {
            name,
            uid: uid.parse().ok()?,
            gid: gid.parse().ok()?,
            home,
            shell,
        })
    }
}

/// The id of a user that needs no line in `/etc/passwd`: root, or a number.
pub(crate) fn uid_of(user: &str) -> Option<u32> {
    if user == "root" {
        Some(0)
    } else {
        user.parse().ok()
    }
}

fn rows(table: &str) -> impl Iterator<Item = Vec<&str>> {
    table.lines().map(|line| line.split(':').collect())
}
