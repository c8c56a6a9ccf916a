//! The shell scripts that run on an old machine, and the command line that carries one there.

pub(super) const FACTS: &str = include_str!("scripts/facts.sh");
pub(super) const STATE: &str = include_str!("scripts/state.sh");
pub(super) const SIP_PORTS: &str = include_str!("scripts/sip-ports.sh");
pub(super) const NEIGHBOURS: &str = include_str!("scripts/neighbours.sh");
pub(super) const RELAY: &str = include_str!("scripts/relay.sh");
pub(super) const GUARD: &str = include_str!("scripts/guard.sh");
pub(super) const BELL: &str = include_str!("scripts/bell.sh");
/// The folder on the old machine in which the guard script keeps its state and receives commands.
pub(super) const GUARD_FOLDER: &str = "/run/palisade-move";

/// Quotes a text as one word for a shell.
pub(super) fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Joins scripts, after the assignments of their variables.
pub(super) fn with_variables(variables: &[(&str, String)], scripts: &[&str]) -> String {
    let assignments = variables
        .iter()
        .map(|(name, value)| format!("{name}={}\n", quoted(value)));
    format!(
        "PATH=$PATH:/usr/sbin:/sbin\n{}{}",
        String::from_iter(assignments),
        scripts.join("\n")
    )
}

/// The command that runs a script as root. It is one line, without the characters that the login
/// shells csh and fish would change even between single quotes.
pub(super) fn as_root(script: &str) -> String {
    let mut escaped = String::new();
    for character in format!("PATH=$PATH:/usr/sbin:/sbin; export LC_ALL=C\n{script}").chars() {
        match character {
            '\n' | '\\' | '\'' | '!' => {
                escaped.push_str(&format!("\\0{:03o}", u32::from(character)))
            }
            _ => escaped.push(character),
        }
    }
    let start =
        r#"s=$(printf %b "$0"); [ "$(id -u)" = 0 ] && exec sh -c "$s"; exec sudo -n sh -c "$s""#;
    format!("sh -c '{start}' '{escaped}'")
}
