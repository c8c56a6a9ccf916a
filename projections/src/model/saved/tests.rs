#![expect(clippy::disallowed_methods, reason = "reads and writes golden files")]

use std::fs;
use std::path::PathBuf;

use super::form::Form;
use super::*;
use crate::protection::attacks::Outline;

/// The newest form that a release has written. Its golden files, and those before, never change.
const RELEASED_FORM: u32 = 1;

fn golden(form: u32, ending: &str) -> PathBuf {
    PathBuf::from(format!(
        "{}/golden/states/form-{form}.{ending}",
        env!("CARGO_MANIFEST_DIR")
    ))
}

/// The form as text, and a state in which every field has a value.
fn traced() -> (String, ReadModels) {
    let mut form = Form::default();
    let model = form.trace();
    let mut folded: ReadModels = form.trace();
    folded.model = model;
    form.trace::<Outline>();
    (
        form.lines.iter().flat_map(|line| [line, "\n"]).collect(),
        folded,
    )
}

#[test]
fn the_form_changes_only_with_its_number_and_every_earlier_form_opens() {
    let (text, folded) = traced();
    let frames = ["model", "views"];
    if std::env::var_os("UPDATE_GOLDEN").is_some() && RELEASED_FORM.checked_add(1) == Some(FORM) {
        fs::write(golden(FORM, "txt"), &text).unwrap();
        for (ending, frame) in frames.into_iter().zip(folded.hashed_frames().unwrap()) {
            fs::write(golden(FORM, ending), frame).unwrap();
        }
    }
    let golden_text = fs::read_to_string(golden(FORM, "txt")).unwrap_or_default();
    let lines_only_in = |one: &str, other: &str| {
        Vec::from_iter(
            one.lines()
                .filter(|line| other.lines().all(|other| other != *line))
                .map(str::to_owned),
        )
    };
    assert!(
        text == golden_text,
        "the form of saved states has changed: see docs/internals/states.md\nnew: {:#?}\ngone: {:#?}",
        lines_only_in(&text, &golden_text),
        lines_only_in(&golden_text, &text),
    );
    for form in 1..=FORM {
        let opened =
            ReadModels::from_frames(&frames.map(|ending| fs::read(golden(form, ending)).unwrap()));
        opened.unwrap_or_else(|error| panic!("form {form} needs a migration: {error}"));
    }
}

#[test]
fn a_state_is_read_back_as_it_was() {
    let (text, folded) = traced();
    // MessagePack encodes all of these as the same nil.
    let unclear = text
        .lines()
        .find(|line| line.contains("optional optional") || line.contains("optional nil"));
    assert_eq!(unclear, None);
    let frames = folded.hashed_frames().unwrap();
    let (read, _) = ReadModels::from_frames(&frames).unwrap();
    assert!(read.hashed_frames().unwrap() == frames);
}
