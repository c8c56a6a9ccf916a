//! Works out how a command starts in a container: its user, its variables and its arguments.

use std::path::Path;

use engine_protocol::session::Exec;
use log_format::event::Problem;

use crate::engine::IDS;
use crate::problem::{invalid, missing, quoted};
use crate::volume::accounts::{Account, Accounts, uid_of};
use crate::volume::files::GuestFiles;
use crate::volume::launch::{Launch, MAX_GROUPS};

/// The maximum size of a command's arguments and variables together.
const MAX_BYTES: usize = 100 << 10;
const FALLBACK_SHELL: &str = "/bin/sh";
/// Starts the shell `$0` as a login shell in the user's home folder.
const LOGIN_SCRIPT: &str = r#"cd 2>/dev/null; exec "$0" -l"#;
/// The programs that daemons' accounts have in place of a shell, and that refuse a login.
const NO_LOGIN_SHELLS: [&str; 2] = ["/nologin", "/false"];

/// What `lxc-attach` is asked to run. LXC itself adds `PATH` and the variables of `launch.json`.
pub(crate) struct Invocation {
    pub(super) uid: u32,
    pub(super) gid: u32,
    /// The user of the command. It differs from `uid` if a program in `words` changes the user.
    pub(super) final_uid: u32,
    /// Each variable is `NAME=value`. A later one replaces an earlier one of the same name.
    pub(super) variables: Vec<String>,
    pub(super) words: Vec<String>,
    /// A warning for the user, if the command cannot get the user's supplementary groups.
    pub(crate) warning: Option<String>,
}

impl Invocation {
    pub(crate) fn new(exec: &Exec, launch: &Launch, files: &GuestFiles) -> Result<Self, Problem> {
        validate_exec(exec)?;
        let accounts = Accounts::read(|path| files.read_text(path));
        let account = find_account(exec.user.as_deref().unwrap_or("0"), &accounts)?;
        let is_usable = !NO_LOGIN_SHELLS
            .iter()
            .any(|name| account.shell.ends_with(name));
        let shell = if is_usable && files.is_program(account.shell) {
            account.shell
        } else {
            FALLBACK_SHELL
        };
        let home = if account.home.is_empty() {
            "/"
        } else {
            account.home
        };
        let account_variables = [
            ("HOME", home),
            ("USER", account.name),
            ("LOGNAME", account.name),
            ("SHELL", shell),
        ];
        // The image's own values of these variables are meant for the image's user.
        let is_set_by_image = |name: &str| {
            account.uid == launch.uid
                && launch
                    .environment
                    .iter()
                    .any(|text| text.split('=').next() == Some(name))
        };
        let default_variables = account_variables
            .into_iter()
            .filter(|(name, _)| !is_set_by_image(name));
        let default_variables =
            default_variables.chain(exec.terminal.map(|_| ("TERM", "xterm-256color")));
        let variables = default_variables
            .map(|(name, value)| format!("{name}={value}"))
            .chain(exec.env.clone())
            .collect();
        let arguments = match exec.command.as_slice() {
            [] if files.is_program(FALLBACK_SHELL) => {
                to_strings(&[FALLBACK_SHELL, "-c", LOGIN_SCRIPT, shell])
            }
            [] => to_strings(&[shell, "-l"]),
            command => command.to_vec(),
        };
        let mut invocation = Self {
            uid: account.uid,
            gid: account.gid,
            final_uid: account.uid,
            variables,
            words: arguments,
            warning: None,
        };
        if account.uid != 0 {
            invocation.add_groups(&account, &accounts, files);
        }
        Ok(invocation)
    }

    /// Gives the command the user's supplementary groups, which `lxc-attach` cannot set. The
    /// command starts as the container's root, and a program in the container switches to the user.
    fn add_groups(&mut self, account: &Account<'_>, accounts: &Accounts, files: &GuestFiles) {
        let mut groups = accounts.groups_of(account.name);
        groups.retain(|gid| *gid < IDS && *gid != account.gid);
        groups.truncate(MAX_GROUPS);
        if groups.is_empty() {
            return;
        }
        let is_busybox =
            |path: &str| files.is_same_file(Path::new(path), Path::new("/bin/busybox"));
        // The `setpriv` of busybox cannot change users.
        let setpriv = ["/usr/bin/setpriv", "/bin/setpriv"]
            .into_iter()
            .find(|path| files.is_program(path) && !is_busybox(path));
        let prefix = if let Some(setpriv) = setpriv {
            let groups: Vec<String> = [account.gid]
                .iter()
                .chain(&groups)
                .map(u32::to_string)
                .collect();
            let uid = account.uid.to_string();
            let gid = account.gid.to_string();
            to_strings(&[
                setpriv,
                "--reuid",
                &uid,
                "--regid",
                &gid,
                "--groups",
                &groups.join(","),
                "--",
            ])
        } else if files.is_program("/bin/busybox") && files.is_program(FALLBACK_SHELL) {
            to_strings(&[
                "/bin/busybox",
                "su",
                "-m",
                "-s",
                FALLBACK_SHELL,
                "-c",
                r#"exec "$@""#,
                "--",
                account.name,
                "sh",
            ])
        } else {
            self.warning = Some(format!(
                "the command runs without the supplementary groups of {}, since the server has neither \
                 setpriv nor busybox",
                quoted(account.name.escape_debug())
            ));
            return;
        };
        self.uid = 0;
        self.gid = 0;
        self.words.splice(..0, prefix);
    }
}

fn to_strings(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

fn validate_exec(exec: &Exec) -> Result<(), Problem> {
    let mut texts = exec.command.iter().chain(&exec.env);
    if texts.clone().map(|text| text.len() + 1).sum::<usize>() > MAX_BYTES {
        return Err(invalid(
            "the command and its variables are longer than 100 KiB; put them into a file",
        ));
    }
    if texts.any(|text| text.contains('\0')) {
        return Err(invalid(
            "a word or a variable of the command contains a zero byte",
        ));
    }
    if exec.command.first().is_some_and(String::is_empty) {
        return Err(invalid(
            "the command's first word is empty; name a program, such as ls",
        ));
    }
    match exec
        .env
        .iter()
        .find(|text| text.find('=').is_none_or(|index| index == 0))
    {
        Some(text) => Err(invalid(format!(
            "{} is not a variable; write it as NAME=value",
            quoted(text)
        ))),
        None => Ok(()),
    }
}

/// Finds a user whose ids exist in a container. Root and numbers need no line in `/etc/passwd`.
fn find_account<'a>(user: &'a str, accounts: &'a Accounts) -> Result<Account<'a>, Problem> {
    let unlisted = |uid: u32| {
        let (name, home) = if uid == 0 {
            ("root", "/root")
        } else {
            (user, "/")
        };
        Account {
            name,
            uid,
            gid: uid,
            home,
            shell: "",
        }
    };
    let mut candidates = accounts
        .user(user)
        .into_iter()
        .chain(uid_of(user).map(unlisted));
    candidates.find(|account| account.uid.max(account.gid) < IDS).ok_or_else(|| {
        missing(format!(
            "the server has no user {}; give a name from its /etc/passwd, or a number below {IDS}",
            quoted(user)
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_is_found_by_name_or_number_and_never_outside_the_container() {
        let passwd = "broken\n0:x:5:5::/:\nbig:x:70000:1::/:\npbx:x:101:102::/var/pbx:/bin/ash\n";
        let accounts = Accounts::read(|_| passwd.to_owned());
        let ids = |user: &str| {
            find_account(user, &accounts)
                .ok()
                .map(|account| (account.uid, account.gid))
        };
        assert_eq!(
            ["pbx", "101", "7", "0", "root"].map(ids),
            [(101, 102), (101, 102), (7, 7), (0, 0), (0, 0)].map(Some)
        );
        assert_eq!(["big", "70000", "-1", ""].map(ids), [None; 4]);
    }
}
