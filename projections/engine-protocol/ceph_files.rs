//! Reads Ceph's configuration file and keyring. Only monitors and key are taken: other options
//! would make Ceph's programs, which run as root, write files and load libraries.

use log_format::event::CephPool;

use crate::Password;

const MAX_FILE_BYTES: usize = 32 << 10;
const MAX_MONITORS_BYTES: usize = 1_024;
const MAX_NAME_BYTES: usize = 64;
const KEY_BYTES: std::ops::RangeInclusive<usize> = 40..=128;

/// The name of a request's invalid field, and the reason, which never quotes a key.
pub type CephConfigError = (&'static str, String);

/// Reads the pool and the key from Ceph's files. A keyring with one client needs no `user`.
pub fn read_ceph_files(
    config: &str,
    keyring: &str,
    pool: &str,
    user: Option<&str>,
) -> Result<(CephPool, Password), CephConfigError> {
    let mut keys = option_values("ceph_keyring", keyring, "key")?;
    let wanted_section =
        user.map(|name| format!("client.{}", name.strip_prefix("client.").unwrap_or(name)));
    keys.retain(|(name, _)| {
        wanted_section
            .as_ref()
            .map_or(name.starts_with("client."), |wanted_section| {
                name == wanted_section
            })
    });
    let (client, key) = match keys.as_slice() {
        [only] => only,
        [] => {
            let name = wanted_section
                .as_deref()
                .unwrap_or("a client")
                .escape_debug();
            let advice = "give what `ceph auth get client.palisade` prints";
            return Err((
                "ceph_keyring",
                format!("the keyring has no key of {name}; {advice}"),
            ));
        }
        _ => {
            return Err((
                "ceph_user",
                "the keyring has several keys; name one user, such as palisade".to_owned(),
            ));
        }
    };
    let monitor_entries = option_values("ceph_config", config, "mon_host")?;
    let monitor_entry = [client, "client", "global", ""]
        .into_iter()
        .find_map(|name| monitor_entries.iter().rfind(|entry| entry.0 == name));
    let advice = "the file has no mon_host; give what `ceph config generate-minimal-conf` prints";
    let (_, monitors) = monitor_entry
        .cloned()
        .ok_or_else(|| ("ceph_config", advice.to_owned()))?;
    let user = client.strip_prefix("client.").unwrap_or(client).to_owned();
    let pool = CephPool {
        monitors,
        pool: pool.to_owned(),
        user,
    };
    let key = Password(key.clone());
    check_ceph_pool(&pool, &key).map(|()| (pool, key))
}

/// Refuses values that could inject options into a file or a command of Ceph.
pub fn check_ceph_pool(
    CephPool {
        monitors,
        pool,
        user,
    }: &CephPool,
    key: &Password,
) -> Result<(), CephConfigError> {
    let has_only = |text: &str, extra_characters: &str| {
        text.chars()
            .all(|text| text.is_ascii_alphanumeric() || extra_characters.contains(text))
    };
    for (field, text, extra_characters, max_bytes, expected) in [
        (
            "ceph_config",
            monitors,
            ".-_:,/[] ",
            MAX_MONITORS_BYTES,
            "monitors, such as 192.0.2.1,192.0.2.2",
        ),
        (
            "path",
            pool,
            ".-_",
            MAX_NAME_BYTES,
            "a pool of Ceph, such as pbx",
        ),
        (
            "ceph_user",
            user,
            ".-_",
            MAX_NAME_BYTES,
            "a user of Ceph, such as palisade",
        ),
    ] {
        if !has_only(text, extra_characters)
            || !(1..=max_bytes).contains(&text.len())
            || text.starts_with('-')
        {
            return Err((
                field,
                format!("{:?} does not name {expected}", format!("{text:.80}")),
            ));
        }
    }
    let advice = "the key is damaged; give what `ceph auth get` prints";
    let is_key = has_only(&key.0, "+/=") && KEY_BYTES.contains(&key.0.len());
    if is_key {
        Ok(())
    } else {
        Err(("ceph_keyring", advice.to_owned()))
    }
}

/// Returns the values of an option as pairs of section and value.
fn option_values(
    field: &'static str,
    text: &str,
    option: &str,
) -> Result<Vec<(String, String)>, CephConfigError> {
    if text.len() > MAX_FILE_BYTES {
        return Err((
            field,
            "the file has more than 32 KiB; leave out what clients do not need".to_owned(),
        ));
    }
    let text = user_text::decode(text.as_bytes()).text.replace("\\\n", "");
    let mut section = "";
    let mut values = Vec::new();
    for line in text
        .lines()
        .filter_map(|line| line.split(['#', ';']).next())
        .map(str::trim)
    {
        if let Some(name) = line
            .strip_prefix('[')
            .and_then(|rest| rest.strip_suffix(']'))
        {
            section = name.trim();
        } else if let Some((name, value)) = line.split_once('=')
            && name
                .split([' ', '\t', '_', '-'])
                .filter(|word| !word.is_empty())
                .eq(option.split('_'))
        {
            let words = Vec::from_iter(value.trim().trim_matches(['"', '\'']).split_whitespace());
            values.push((section.to_owned(), words.join(" ")));
        }
    }
    Ok(values)
}
