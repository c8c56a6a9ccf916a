//! `alerts.md`, from the table of the kinds of alerts.

use log_format::event::Severity;
use log_format::time::format_seconds;
use projections::common::AlertKind;

use super::doc_comments::{comment_of, members};
use super::{check_page, table_head};

#[test]
fn the_page_has_every_kind_of_alert() {
    let rows = members("projections/src/common/alert_kinds.rs", "\nkinds!");
    let mut generated = String::new();
    for severity in Severity::ALL {
        generated.push_str(&format!("\n## {severity:?}\n"));
        generated.push_str(&table_head(&["kind", "title", "meaning", "delay"]));
        for kind in AlertKind::ALL
            .iter()
            .filter(|kind| kind.severity() == severity)
        {
            let meaning = comment_of(&rows, &format!("{kind:?}"));
            generated.push_str(&row(*kind, meaning));
        }
    }
    check_page("alerts.md", &generated);
}

fn row(kind: AlertKind, meaning: &str) -> String {
    let dismissal = if kind.is_dismissible() {
        " You can dismiss it."
    } else {
        ""
    };
    let delay = match kind.patience() {
        None => "set-up".to_owned(),
        Some(patience) if patience.is_zero() => "none".to_owned(),
        Some(patience) => format_seconds(patience.as_secs()),
    };
    format!(
        "| `{}` | {} | {meaning}{dismissal} | {delay} |\n",
        kind.name(),
        kind.title()
    )
}
