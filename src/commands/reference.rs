//! Generates the pages of `docs/reference`, and fails if one is old. `make reference` writes them.
//!
//! A page begins with a written introduction. The rest comes from the place where each thing is
//! declared. The package `api` generates `api.md` and `metrics.md` in the same way.

#![expect(
    clippy::disallowed_methods,
    reason = "reads and writes the pages, and reads the source"
)]

mod alerts;
mod commands;
mod configuration;
mod defaults;
mod doc_comments;
mod events;
mod settings;

use std::fs;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
/// The end of the HTML comment after which a page's generated part begins.
const MARK: &str = "make reference -->\n";

/// Reads a file of the project.
fn read(path: &str) -> String {
    fs::read_to_string(format!("{ROOT}/{path}"))
        .unwrap_or_else(|error| panic!("read {path}: {error}"))
}

fn page(name: &str) -> String {
    read(&format!("docs/reference/{name}"))
}

/// Compares the generated part of a page, or writes it if `UPDATE_GOLDEN` is set.
fn check_page(name: &str, generated: &str) {
    let page = page(name);
    let (introduction, written) = page.split_once(MARK).unwrap();
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        let page = format!("{introduction}{MARK}{generated}");
        return fs::write(format!("{ROOT}/docs/reference/{name}"), page).unwrap();
    }
    assert!(
        written == generated,
        "docs/reference/{name} is old: make reference"
    );
}

/// The head of a table, after an empty line.
fn table_head(columns: &[&str]) -> String {
    format!(
        "\n| {} |\n{}|\n",
        columns.join(" | "),
        "|---".repeat(columns.len())
    )
}
