//! Gives each server a user of the host that no other server has.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::Mutex;

use log_format::event::Problem;

use crate::engine::{FIRST_ID, IDS};
use crate::problem::{IoContext, failed};
use crate::records::{self, held};

/// The first of the servers' own users, and their number. A group has the id of its user.
pub(crate) const FIRST_USER: u32 = FIRST_ID + 2 * IDS;
pub(crate) const USERS: u32 = 1 << 20;
/// The file in a server's folder with its user, which it has for as long as the folder exists.
const USER_FILE: &str = "user.json";

/// The user of the server with this folder. The search for a free one begins at a hash of the
/// name, so that several services on one computer are unlikely to meet.
pub(crate) fn user_of(folder: &Path, name: &str) -> Result<u32, Problem> {
    static CHOOSING: Mutex<()> = Mutex::new(());
    let read = |folder: &Path| {
        let user = records::read::<u32>(&folder.join(USER_FILE)).ok()??;
        (FIRST_USER..FIRST_USER + USERS).contains(&user).then_some(user)
    };
    if let Some(user) = read(folder) {
        return Ok(user);
    }
    let _turn = held(&CHOOSING);
    let neighbours = fs::read_dir(folder.parent().unwrap_or(folder)).doing("look for a free user")?;
    let taken = BTreeSet::from_iter(neighbours.flatten().filter_map(|entry| read(&entry.path())));
    let first = crc32c::crc32c(name.as_bytes()) % USERS;
    let mut users = (first..first + USERS).map(|number| FIRST_USER + number % USERS);
    let user =
        users.find(|user| !taken.contains(user)).ok_or_else(|| failed("no user is free for the server"))?;
    records::replace_without_sync(&folder.join(USER_FILE), &user).map(|()| user)
}
