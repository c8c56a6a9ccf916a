//! `hosts.deny` and `hosts.allow`: `DAEMONS : CLIENTS [: OPTIONS]`.

use super::range::network_starting_with;
use super::sink::{Facts, Sink, Skip};
use super::verdict::{Verdict, is_among};
use super::words::{begins_with_range, head, is_comment, joined_lines};

const DAEMONS: &str =
    "sshd vsftpd proftpd in.tftpd in.telnetd asterisk sendmail portmap rpcbind snmpd";

pub(super) fn is_line(line: &str) -> bool {
    let daemons = line.split_once(':').map_or("", |(daemons, _)| daemons);
    daemons
        .split([',', ' '])
        .next()
        .is_some_and(|first| first == "ALL" || is_among(first, DAEMONS))
}

pub(super) fn read(text: &str, sink: &mut Sink<'_>) {
    // Both files have the same syntax, but distributions put the file's name in its first comment.
    let verdict_of_file =
        head(text, 128)
            .split_whitespace()
            .find_map(|word| match word.trim_end_matches(':') {
                "/etc/hosts.allow" | "hosts.allow" => Some(Verdict::Allow),
                "/etc/hosts.deny" | "hosts.deny" => Some(Verdict::Deny),
                _ => None,
            });
    for line in joined_lines(text, |last, _| last.ends_with('\\'))
        .filter(|line| !line.is_empty() && !is_comment(line))
    {
        let (rule, note) = line
            .split_once('#')
            .map_or((line, None), |(rule, note)| (rule, Some(note.trim())));
        let mut is_bracketed = false;
        let mut fields = rule.split(|character| {
            is_bracketed = character == '[' || (is_bracketed && character != ']');
            character == ':' && !is_bracketed
        });
        let clients = if begins_with_range(line) {
            None
        } else {
            fields.nth(1)
        };
        let Some(clients) = clients else {
            sink.skip(line, Skip::Stray);
            continue;
        };
        let verdict = fields
            .last()
            .and_then(Verdict::of_action)
            .or(verdict_of_file);
        let clients =
            clients.split(|character: char| character.is_whitespace() || ",\\".contains(character));
        if clients.clone().any(|client| client == "EXCEPT") {
            sink.skip(line, Skip::Excepted);
            continue;
        }
        for client in clients.filter(|client| !client.is_empty()) {
            let facts = Facts {
                verdict,
                note: note.map(Into::into),
                ..Facts::default()
            };
            match client.strip_suffix('.').and_then(network_starting_with) {
                Some(range) => sink.add_range(client, range, facts),
                None => sink.add_word(client, client, facts),
            }
        }
    }
}
