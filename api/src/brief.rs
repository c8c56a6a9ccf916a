//! Messages for a client that has forms and buttons, where the command line has commands.

/// The message without the clauses that advise a command or an option; `None` if it has none. The
/// first clause says what is wrong, and stays.
pub(crate) fn without_shell_advice(message: &str) -> Option<String> {
    let mut clauses = message.split("; ").flat_map(|part| part.split_inclusive(". ")).map(str::trim_end);
    let mut brief = clauses.next()?.to_owned();
    let (advice, kept): (Vec<_>, Vec<_>) = clauses.partition(|clause| is_shell_advice(clause));
    for clause in kept {
        brief.push_str(if brief.ends_with('.') { " " } else { "; " });
        brief.push_str(clause);
    }
    (!advice.is_empty()).then_some(brief)
}

/// A clause that begins with "run" is about what only a shell can do.
fn is_shell_advice(clause: &str) -> bool {
    let is_option =
        |word: &str| word.strip_prefix("--").is_some_and(|name| name.starts_with(char::is_lowercase));
    let has_command = clause.contains("`palisade ") || clause.contains("`sudo palisade ");
    !clause.starts_with("run ") && (has_command || clause.split([' ', '`']).any(is_option))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advice_for_the_shell_is_left_out() {
        for (message, brief) in [
            ("'x' is no host; `palisade cluster status` shows them", "'x' is no host"),
            ("it is not on btrfs; for a pool in a file, add `--loop 8G`", "it is not on btrfs"),
            ("It is left as it is. Take it with `sudo palisade storage adopt`", "It is left as it is."),
            ("it runs; add --force; or stop it. That ends calls", "it runs; or stop it. That ends calls"),
        ] {
            assert_eq!(without_shell_advice(message).as_deref(), Some(brief));
        }
    }

    #[test]
    fn the_fault_and_what_only_a_shell_can_do_stay() {
        for message in [
            "",
            "--live needs a machine",
            "it has no engine service; run `palisade storage init` there",
            "no UEFI; install it with `apt-get install ovmf`",
        ] {
            assert_eq!(without_shell_advice(message), None);
        }
    }
}
