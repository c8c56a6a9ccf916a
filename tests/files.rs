//! Lists the files below a folder.

#![cfg(test)]

use std::fs;
use std::path::{Path, PathBuf};

/// Folders without hand-written files.
const SKIPPED: &[&str] = &[
    "target",
    "node_modules",
    "dist",
    ".git",
    ".svelte-check",
    "test-results",
];

pub(crate) fn files(folder: &Path, extensions: &[&str], found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("list a folder of the project") {
        let path = entry.expect("read a folder's entry").path();
        let name = path
            .file_name()
            .and_then(|name| name.to_str())
            .unwrap_or_default()
            .to_owned();
        if path.is_dir() && !SKIPPED.contains(&name.as_str()) {
            files(&path, extensions, found);
        } else if path
            .extension()
            .and_then(|extension| extension.to_str())
            .is_some_and(|extension| extensions.contains(&extension))
        {
            found.push(path);
        }
    }
}
