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

/// The words of an identifier in any case: `MaxCount` and `MAX_COUNT` have `max` and `count`.
/// As in serde, each capital of a name in camel case begins a word, and a digit does not.
pub(super) fn words_of(identifier: &str) -> Vec<String> {
    let is_camel_case = identifier.contains(char::is_lowercase);
    let mut snake_case = String::new();
    for letter in identifier.chars() {
        if is_camel_case && letter.is_uppercase() && !snake_case.is_empty() {
            snake_case.push('_');
        }
        snake_case.push(letter.to_ascii_lowercase());
    }
    snake_case.split('_').map(str::to_owned).collect()
}

/// The condition of a `#[cfg(…)]` without its spaces, such as `test` or `bug="name"`.
pub(super) fn condition_of(attribute: &syn::Attribute) -> Option<String> {
    if !attribute.path().is_ident("cfg") {
        return None;
    }
    let arguments = &attribute.meta.require_list().ok()?.tokens;
    Some(arguments.to_string().replace(' ', ""))
}

/// Writes the methods of a visitor that keep its field `conditions: Vec<String>` filled with the
/// [conditions](condition_of) of the code that it visits.
///
/// Syn visits a node's attributes before its content, and each kind of node that can have a `cfg`
/// drops its conditions at its end.
macro_rules! track_conditions {
    () => {
        fn visit_attribute(&mut self, attribute: &syn::Attribute) {
            self.conditions
                .extend($crate::syntax::condition_of(attribute));
            syn::visit::visit_attribute(self, attribute);
        }

        track_conditions!(visit_item, Item);
        track_conditions!(visit_impl_item, ImplItem);
        track_conditions!(visit_trait_item, TraitItem);
        track_conditions!(visit_field, Field);
        track_conditions!(visit_variant, Variant);
        track_conditions!(visit_fn_arg, FnArg);
        track_conditions!(visit_stmt, Stmt);
        track_conditions!(visit_expr, Expr);
        track_conditions!(visit_arm, Arm);
        track_conditions!(visit_field_value, FieldValue);
        track_conditions!(visit_field_pat, FieldPat);
    };
    ($method:ident, $node:ident) => {
        fn $method(&mut self, node: &syn::$node) {
            let outer_count = self.conditions.len();
            syn::visit::$method(self, node);
            self.conditions.truncate(outer_count);
        }
    };
}
pub(super) use track_conditions;
