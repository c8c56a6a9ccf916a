//! `events.md` is written by hand, since the fields that an event shows depend on its values.

use std::fs;

use log_format::event::Kind;
use projections::protection::incidents::IncidentKind;

use super::{ROOT, page};

#[test]
fn the_row_of_an_event_has_its_fields() {
    let page = page("events.md");
    for file in fs::read_dir(format!("{ROOT}/log-format/golden")).unwrap() {
        let path = file.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        let newest = |kind: &Kind| name.starts_with(&format!("{}-{}", kind.name(), kind.schema()));
        let Some(kind) = Kind::ALL.into_iter().find(newest) else {
            continue;
        };
        if path.extension().unwrap() != "txt" {
            continue;
        }
        let row = page
            .lines()
            .find(|line| line.starts_with(&format!("| `{}` ", kind.name())))
            .unwrap();
        let text = fs::read_to_string(&path).unwrap();
        // Untrusted text is always between quotes, and contains none itself.
        let words = text.split('"').step_by(2).flat_map(str::split_whitespace);
        for field in words
            .filter_map(|word| word.split_once('='))
            .map(|(field, _)| field)
        {
            assert!(
                row.contains(&format!("`{field}`")),
                "docs/reference/events.md: {} lacks {field}",
                kind.name()
            );
        }
    }
}

#[test]
fn each_event_and_each_type_of_incident_has_a_row() {
    let page = page("events.md");
    let events = Kind::ALL.map(|kind| kind.name());
    let incidents = IncidentKind::ALL.map(IncidentKind::name);
    for kind in events.into_iter().chain(incidents) {
        assert!(
            page.contains(&format!("\n| `{kind}` |")),
            "docs/reference/events.md lacks {kind}"
        );
    }
}
