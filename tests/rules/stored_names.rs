//! Serde and tracing turn Rust's identifiers into names that others read: in saved states, files,
//! requests to the engine service and to other hosts, the API, and a host's own log.
//!
//! `golden/stored_names.txt` holds those names, one line for each type and each field of a log
//! message, so that a rename in the code cannot change them unnoticed. The lines do not say which
//! type they describe, since a type's own name is not stored.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: this one reads the project"
)]

use std::collections::BTreeSet;
use std::{env, fs};

use proc_macro2::{TokenStream, TokenTree};
use syn::punctuated::Punctuated;
use syn::visit::{self, Visit};
use syn::{Attribute, Expr, Fields, Ident, Lit, Meta, Token};

use super::syntax::{rust_files, words_of};
use super::tidy::workspace_root;

/// The enums of commands are sent only as bincode, which has no names.
/// `projections/golden/commands` has their bytes. The structs beside them are pinned, since some
/// also travel to a site as JSON.
const COMMANDS: &[&str] = &[
    "projections/src/customers/command.rs",
    "projections/src/inventory/report.rs",
    "projections/src/model/compute/command",
    "projections/src/networks/command.rs",
    "projections/src/servers/command.rs",
    "projections/src/tasks/command.rs",
];
const LOG_MACROS: &[&str] = &[
    "error",
    "warn",
    "info",
    "debug",
    "trace",
    "debug_span",
    "info_span",
];

#[test]
fn no_stored_name_changes() {
    let mut names = StoredNames::default();
    for file in rust_files() {
        let has_names = ["Serialize", "Deserialize", "tracing"]
            .iter()
            .any(|word| file.text.contains(word));
        if has_names && !file.is_test() {
            names.skips_enums = COMMANDS.iter().any(|start| file.path.starts_with(start));
            names.visit_file(&file.parse());
        }
    }

    let path = workspace_root().join("tests/rules/golden/stored_names.txt");
    if env::var_os("UPDATE_GOLDEN").is_some() {
        let text: String = names.lines.iter().map(|line| format!("{line}\n")).collect();
        fs::write(&path, text).unwrap();
    }
    let golden = fs::read_to_string(&path).unwrap();
    let golden: BTreeSet<String> = golden.lines().map(str::to_owned).collect();
    let lost: Vec<_> = golden.difference(&names.lines).collect();
    let new: Vec<_> = names.lines.difference(&golden).collect();
    assert!(
        lost.is_empty() && new.is_empty(),
        "gone: {lost:#?}\nnew: {new:#?}\n\
         Keep a released name with #[serde(rename)]. UPDATE_GOLDEN=1 records an addition."
    );
}

#[test]
fn a_rename_shows_unless_the_name_is_kept() {
    let released = lines_of("#[derive(Serialize)] struct Old { old: u8 }");
    assert_eq!(released, ["{ old }"]);
    assert_ne!(
        lines_of("#[derive(Serialize)] struct New { new: u8 }"),
        released
    );
    assert_eq!(
        lines_of(r#"#[derive(Serialize)] struct New { #[serde(rename = "old")] new: u8 }"#),
        released
    );

    let released = lines_of(r#"fn f() { tracing::warn!(%old, "text {}", other); }"#);
    assert_eq!(released, ["log field old"]);
    assert_ne!(
        lines_of(r#"fn f() { tracing::warn!(%new, "text"); }"#),
        released
    );
    assert_eq!(
        lines_of(r#"fn f() { tracing::warn!(old = %new, "text"); }"#),
        released
    );
}

#[derive(Default)]
struct StoredNames {
    skips_enums: bool,
    lines: BTreeSet<String>,
}

impl Visit<'_> for StoredNames {
    fn visit_item_mod(&mut self, module: &syn::ItemMod) {
        if module.ident != "tests" {
            visit::visit_item_mod(self, module);
        }
    }

    fn visit_item_struct(&mut self, item: &syn::ItemStruct) {
        if derives_serde(&item.attrs) {
            self.lines.extend(field_names(&item.fields));
        }
    }

    fn visit_item_enum(&mut self, item: &syn::ItemEnum) {
        if self.skips_enums || !derives_serde(&item.attrs) {
            return;
        }
        let case = serde_value(&item.attrs, "rename_all");
        let mut variants = Vec::new();
        for variant in &item.variants {
            let name = serde_value(&variant.attrs, "rename")
                .unwrap_or_else(|| in_case(&variant.ident, case.as_deref()));
            match field_names(&variant.fields) {
                Some(fields) => variants.push(format!("{name} {fields}")),
                None => variants.push(name),
            }
        }
        self.lines.insert(variants.join(" | "));
    }

    fn visit_macro(&mut self, call: &syn::Macro) {
        let name = &call.path.segments.last().unwrap().ident;
        if name == "named"
            && let Ok(declaration) = call.parse_body::<syn::ItemEnum>()
        {
            self.visit_item_enum(&declaration);
        } else if name == "with_options"
            && let Ok(declarations) = call.parse_body::<syn::File>()
        {
            self.visit_file(&declarations);
        } else if LOG_MACROS.iter().any(|level| name == level) {
            let fields = log_fields(call.tokens.clone());
            self.lines
                .extend(fields.iter().map(|field| format!("log field {field}")));
        }
    }
}

/// The arguments of all attributes with this name, such as `Debug` in `#[derive(Debug)]`.
fn arguments_of(attributes: &[Attribute], name: &str) -> Vec<Meta> {
    attributes
        .iter()
        .filter(|attribute| attribute.path().is_ident(name))
        .flat_map(|attribute| {
            attribute
                .parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated)
                .unwrap()
        })
        .collect()
}

fn derives_serde(attributes: &[Attribute]) -> bool {
    arguments_of(attributes, "derive").iter().any(|derived| {
        let name = &derived.path().segments.last().unwrap().ident;
        name == "Serialize" || name == "Deserialize"
    })
}

/// The text in `#[serde(key = "text")]`.
fn serde_value(attributes: &[Attribute], key: &str) -> Option<String> {
    for argument in arguments_of(attributes, "serde") {
        if let Meta::NameValue(pair) = argument
            && pair.path.is_ident(key)
            && let Expr::Lit(value) = pair.value
            && let Lit::Str(text) = value.lit
        {
            return Some(text.value());
        }
    }
    None
}

fn field_names(fields: &Fields) -> Option<String> {
    let Fields::Named(fields) = fields else {
        return None;
    };
    let mut names = Vec::new();
    for field in &fields.named {
        let options = arguments_of(&field.attrs, "serde");
        let has_no_name = options
            .iter()
            .any(|option| option.path().is_ident("skip") || option.path().is_ident("flatten"));
        if !has_no_name {
            let identifier = field.ident.as_ref().unwrap();
            names.push(
                serde_value(&field.attrs, "rename").unwrap_or_else(|| identifier.to_string()),
            );
        }
    }
    Some(format!("{{ {} }}", names.join(", ")))
}

/// A variant's name as `rename_all` writes it.
fn in_case(variant: &Ident, case: Option<&str>) -> String {
    let separator = match case {
        None => return variant.to_string(),
        Some("lowercase") => "",
        Some("snake_case") => "_",
        Some("kebab-case") => "-",
        Some(other) => panic!("this test does not know the case {other:?}"),
    };
    words_of(&variant.to_string()).join(separator)
}

/// The names in `name = value`, `"name" = value` and `%name`, up to the message.
fn log_fields(arguments: TokenStream) -> Vec<String> {
    let is_sign = |token: &TokenTree, sign| matches!(token, TokenTree::Punct(punct) if punct.as_char() == sign);
    let tokens: Vec<TokenTree> = arguments.into_iter().collect();
    let mut names = Vec::new();
    for argument in tokens.split(|token| is_sign(token, ',')) {
        if let [TokenTree::Literal(_)] = argument {
            break;
        }
        let name: String = argument
            .iter()
            .take_while(|token| !is_sign(token, '='))
            .map(ToString::to_string)
            .collect();
        names.push(name.trim_matches(['%', '?', '"']).to_owned());
    }
    names
}

fn lines_of(source: &str) -> Vec<String> {
    let mut names = StoredNames::default();
    names.visit_file(&syn::parse_file(source).unwrap());
    names.lines.into_iter().collect()
}
