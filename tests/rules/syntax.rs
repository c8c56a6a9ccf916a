//! Reads the project's Rust files for the rules that need more than their lines.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: this one reads the project"
)]

use std::fs;

use super::files::files;
use super::tidy::workspace_root;

pub(super) struct RustFile {
    /// Relative to the workspace.
    pub(super) path: String,
    pub(super) text: String,
}

impl RustFile {
    pub(super) fn parse(&self) -> syn::File {
        syn::parse_file(&self.text).unwrap_or_else(|error| panic!("{}: {error}", self.path))
    }

    pub(super) fn is_test(&self) -> bool {
        self.path
            .split('/')
            .any(|part| part == "tests" || part == "tests.rs")
    }
}

pub(super) fn rust_files() -> Vec<RustFile> {
    let root = workspace_root();
    let mut paths = Vec::new();
    files(&root, &["rs"], &mut paths);
    paths.sort();
    paths
        .iter()
        .map(|path| RustFile {
            path: path.strip_prefix(&root).unwrap().display().to_string(),
            text: fs::read_to_string(path).unwrap(),
        })
        .collect()
}
