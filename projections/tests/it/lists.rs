//! A file of each form in `golden/lists`, and what is read from it in `golden/lists.expected`.

#![expect(clippy::disallowed_methods, reason = "reads and writes golden files")]

use std::fmt::Write as _;
use std::fs;

use log_format::event::AddressList;
use projections::lists::feeds::fuzzing;
use projections::lists::formats::{End, Entry, Wanted, read};
use proptest::prelude::*;
use proptest::sample::Index;

const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/golden");
const DENY: Wanted<'_> = Wanted {
    list: AddressList::Deny,
    set: None,
    is_plain: false,
};

#[test]
fn each_form_has_its_result() {
    let actual: String = samples()
        .iter()
        .map(|(name, text)| format!("== {name}\n{}\n", describe_parsed(text.as_bytes(), DENY)))
        .collect();
    let path = format!("{GOLDEN}/lists.expected");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&path, &actual).unwrap();
    }
    let expected = fs::read_to_string(path).unwrap();
    for (line, expected) in actual.lines().zip(expected.lines()) {
        assert_eq!(line, expected);
    }
    assert_eq!(actual.len(), expected.len());
}

#[test]
fn encodings_and_line_ends_change_nothing() {
    for (name, text) in samples() {
        let windows = text.replace('\n', "\r\n");
        let marked = format!("\u{feff}{windows}");
        let saved: [Vec<u8>; 5] = [
            marked.clone().into(),
            text.replace('\n', "\r").into(),
            text.replace("192.0.2", "\u{200b}\u{1b}[1m192.0.2").into(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ];
        for bytes in saved {
            assert_eq!(
                describe_parsed(&bytes, DENY),
                describe_parsed(text.as_bytes(), DENY),
                "{name}"
            );
        }
    }
}

#[test]
fn a_file_in_another_encoding_gives_its_addresses_and_says_how_to_save_it() {
    assert_eq!(
        describe_parsed(b"network;note\n192.0.2.7\xa0;B\xfcro\n", DENY),
        "2: 192.0.2.7/32 # B\u{fffd}ro\nCSV with semicolons\n\
         ! line 2: it is not UTF-8, perhaps Windows-1252 (ANSI); save the file as UTF-8\n"
    );
    let unmarked = Vec::from_iter("192.0.2.7\n".encode_utf16().flat_map(u16::to_le_bytes));
    let read = describe_parsed(&unmarked, DENY);
    assert!(
        read.starts_with("1: 192.0.2.7/32") && read.contains("! line 1: it has zero bytes"),
        "{read}"
    );
}

#[test]
fn the_allowlist_gets_what_a_file_allows_and_a_set_can_be_chosen() {
    let taken = |name: &str, wanted| {
        let read = describe_parsed(&fs::read(format!("{GOLDEN}/lists/{name}")).unwrap(), wanted);
        let words = read.lines().filter_map(|line| line.split(' ').nth(1));
        words
            .filter(|word| word.contains('/'))
            .collect::<Vec<_>>()
            .join(" ")
    };
    let allow = Wanted {
        list: AddressList::Allow,
        ..DENY
    };
    assert_eq!(taken("ufw.txt", allow), "198.51.100.0/24");
    assert_eq!(taken("fail2ban-banned.txt", allow), "");
    assert_eq!(
        taken(
            "ipset-save.txt",
            Wanted {
                set: Some("whitelist"),
                ..DENY
            }
        ),
        "192.0.2.8/32"
    );
    let missing = describe_parsed(
        b"add a 192.0.2.7\n",
        Wanted {
            set: Some("b"),
            ..DENY
        },
    );
    assert_eq!(missing, "the file has no set 'b'; it has a (1)\n");
}

#[test]
fn other_files_are_refused_with_their_kind() {
    for (file, expected_text) in [
        (&b"PK\x03\x04\x14\0"[..], "save the sheet as CSV"),
        (b"<!DOCTYPE html>\n192.0.2.7", "a web page"),
        (
            b"{\"errors\": [{\"detail\": \"no key\", \"ip\": \"192.0.2.7\"}]}",
            "an error message",
        ),
        (&[3; 100], "not text"),
    ] {
        assert!(
            describe_parsed(file, DENY).contains(expected_text),
            "{expected_text}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    /// Runs the fuzzer's check on samples that are mixed with pieces of other samples and with
    /// random bytes.
    #[test]
    fn damaged_files_are_read_or_refused(
        base in any::<Index>(),
        edits in prop::collection::vec((any::<[Index; 3]>(), 0..24_usize, 0..8_usize, any::<Option<u8>>()), 1..6),
    ) {
        let samples = samples();
        let mut file = base.get(samples).1.clone().into_bytes();
        for ([position, other, from], taken, removed, byte) in edits {
            let other = other.get(samples).1.as_bytes();
            let position = position.index(file.len() + 1);
            let piece = other[from.index(other.len())..].iter().copied().take(taken).chain(byte);
            file.splice(position..file.len().min(position + removed), piece);
        }
        fuzzing::check_list_properties(&file);
    }
}

fn samples() -> &'static [(String, String)] {
    static SAMPLES: std::sync::OnceLock<Vec<(String, String)>> = std::sync::OnceLock::new();
    SAMPLES.get_or_init(|| {
        let files = fs::read_dir(format!("{GOLDEN}/lists"))
            .unwrap()
            .map(Result::unwrap);
        let mut samples: Vec<_> = files
            .map(|file| {
                (
                    file.file_name().into_string().unwrap(),
                    fs::read_to_string(file.path()).unwrap(),
                )
            })
            .collect();
        samples.sort();
        samples
    })
}

/// A line for each entry and each skipped line, then the form and the remarks; or the refusal.
fn describe_parsed(file: &[u8], wanted: Wanted<'_>) -> String {
    let mut text = String::new();
    let summary = read(file, wanted, &mut |line, found| {
        writeln!(
            text,
            "{line}: {}",
            found.map_or_else(|skip| format!("- {skip}"), |entry| format_entry(&entry))
        )
        .unwrap();
    });
    match summary {
        Ok(summary) => summary
            .remarks
            .iter()
            .fold(text + &summary.form + "\n", |text, remark| {
                text + "! " + remark + "\n"
            }),
        Err(unreadable) => format!("{unreadable}\n"),
    }
}

fn format_entry(
    Entry {
        range,
        end,
        note,
        is_end_assumed: _,
    }: &Entry<'_>,
) -> String {
    let networks: Vec<String> = range
        .networks()
        .map(|network| network.to_string())
        .collect();
    let host = range
        .host()
        .map(|host| format!(" written as {host}"))
        .unwrap_or_default();
    let end = if *end == End::Unsaid {
        String::new()
    } else {
        format!(" {end:?}")
    };
    let note = note
        .filter(|note| !note.is_empty())
        .map(|note| format!(" # {}", note.replace('\n', "\\n")));
    format!(
        "{}{host}{end}{}",
        networks.join(" "),
        note.unwrap_or_default()
    )
}
