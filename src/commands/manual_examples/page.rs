//! Finds commands in a page of the manual. It knows only as much of the shell as the manual uses.

const PROGRAM: &str = "palisade ";
/// Words behind which a command may begin.
const BEFORE_COMMAND: [&str; 9] = [
    "$", "!", "do", "else", "if", "sudo", "then", "until", "watch",
];
/// Words behind which a command may begin after one argument, as in `ssh HOST` and `sudo -u USER`.
const WITH_ARGUMENT: [&str; 2] = ["ssh", "-u"];

/// The arguments of each `palisade` command in the code blocks.
pub(super) fn commands(text: &str) -> Vec<Vec<String>> {
    let mut commands = Vec::new();
    for block in text.split("```").skip(1).step_by(2) {
        let block = block.replace("\\\n", " ");
        for line in block.lines().map(without_comment) {
            for (start, _) in line.match_indices(PROGRAM) {
                let before = &line[..start];
                if !begins_command(before) {
                    continue;
                }
                let mut arguments = &line[start + PROGRAM.len()..];
                // In `ssh HOST 'palisade status'`, the command ends with its quotation.
                if let Some(quote) = before
                    .chars()
                    .last()
                    .filter(|last| matches!(last, '\'' | '"'))
                {
                    arguments = arguments.split(quote).next().unwrap();
                }
                commands.push(shell_words(arguments));
            }
        }
    }
    commands
}

/// The code spans outside of code blocks.
pub(super) fn inline_code(text: &str) -> Vec<String> {
    let prose = text.split("```").step_by(2);
    let spans = prose.flat_map(|part| part.split('`').skip(1).step_by(2));
    spans.map(|span| span.replace('\n', " ")).collect()
}

/// The words of a command, up to a pipe, a redirection or the next command.
pub(super) fn shell_words(command: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    // The character that ends the present quotation or `$(…)`.
    let mut closing = None;
    for character in command.chars() {
        match character {
            _ if closing == Some(character) => closing = None,
            _ if closing.is_some() => word.get_or_insert_default().push(character),
            '\'' | '"' => {
                closing = Some(character);
                word.get_or_insert_default();
            }
            '(' => closing = Some(')'),
            '>' if word.as_deref() == Some("2") => return words,
            '|' | ';' | '&' | ')' | '<' | '>' => break,
            ' ' | '\t' => words.extend(word.take()),
            _ => word.get_or_insert_default().push(character),
        }
    }
    words.extend(word);
    words
}

fn without_comment(line: &str) -> &str {
    if line.starts_with('#') {
        return "";
    }
    line.split_once(" #").map_or(line, |(command, _)| command)
}

/// Whether the word behind this beginning of a line names a program, and not a package or a unit.
fn begins_command(before: &str) -> bool {
    let prefix = before
        .rsplit(['|', ';', '&', '(', '\'', '"'])
        .next()
        .unwrap();
    if !prefix.is_empty() && !prefix.ends_with(' ') {
        return false;
    }
    let mut words = prefix.split_whitespace();
    while let Some(word) = words.next() {
        let is_assignment = word.contains('=');
        let leads_to_command = if WITH_ARGUMENT.contains(&word) {
            words.next().is_some()
        } else {
            is_assignment || BEFORE_COMMAND.contains(&word)
        };
        if !leads_to_command {
            return false;
        }
    }
    true
}

#[test]
fn commands_are_found_among_the_shells_syntax() {
    for (block, expected) in [
        ("palisade a 'b c' '' # palisade d", vec!["a,b c,"]),
        (
            "palisade a \\\n  --b | jq . && palisade c 2>&1",
            vec!["a,--b", "c"],
        ),
        ("sudo -u palisade palisade a > file", vec!["a"]),
        (
            "ssh host1 palisade a; ssh host2 'palisade b' c",
            vec!["a", "b"],
        ),
        ("for x in y; do X=1 palisade a \"$x\"; done", vec!["a,$x"]),
        ("x=$(palisade a $(cat b))", vec!["a,$cat b"]),
        (
            "journalctl -u palisade -f\nls /etc/palisade a\n# a; palisade b",
            vec![],
        ),
    ] {
        let found = commands(&format!("palisade prose\n```sh\n{block}\n```\n"));
        assert_eq!(
            Vec::from_iter(found.iter().map(|words| words.join(","))),
            expected,
            "{block}"
        );
    }
}
