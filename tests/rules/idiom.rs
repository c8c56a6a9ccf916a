//! The code uses the manual's words, and does one thing in each statement.

#![cfg(test)]

use proc_macro2::{TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{Expr, FnArg, Pat, Type};

use super::syntax::{rust_files, words_of};

/// Words that the API and stored formats still use, each with the word for it in the code.
const RETIRED_WORDS: &[(&str, &str)] = &[
    ("vps", "server"),
    ("partition", "customer"),
    ("partitions", "customers"),
    ("card", "nic"),
    ("cards", "nics"),
];

/// Identifiers about the partitions of a disk, a network or a slice.
const EXEMPT_IDENTIFIERS: &[&str] = &[
    "ACTIVE_PARTITION_FLAG",
    "MBR_PARTITION_TABLE",
    "draw_partition",
    "has_efi_partition",
    "mbr_partitions",
    "partition_point",
    "pauses_partitions_and_losses_lose_no_acknowledged_event",
];

/// The folder in which `partition` alone is part of a disk.
const DISKS: &str = "src/engines/qemu/";

#[test]
fn no_identifier_has_a_retired_word() {
    let mut problems = Vec::new();
    for file in rust_files() {
        let text = file.text.to_lowercase();
        if !RETIRED_WORDS.iter().any(|(word, _)| text.contains(word)) {
            continue;
        }
        for (identifier, better) in retired_words(file.text.parse().unwrap()) {
            let is_of_a_disk = identifier == "partition" && file.path.starts_with(DISKS);
            if !is_of_a_disk {
                problems.push(format!("{}: {identifier}: write {better}", file.path));
            }
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn no_statement_is_packed() {
    let mut problems = Vec::new();
    for file in rust_files() {
        for finding in packed_forms(&file.parse()) {
            problems.push(format!("{}: {finding}", file.path));
        }
    }
    assert!(
        problems.is_empty(),
        "{} places:\n{}",
        problems.len(),
        problems.join("\n")
    );
}

#[test]
fn retired_words_are_found_in_identifiers_only() {
    let count = |source: &str| retired_words(source.parse().unwrap()).len();
    assert_eq!(
        count("fn f(id: VpsId) { assert!(is_of_partition(MAX_CARDS)); }"),
        3
    );
    assert_eq!(
        count(r#"#[serde(rename = "vps")] fn discard() { all.iter().partition(is_odd); }"#),
        0
    );
}

#[test]
fn packed_forms_are_found() {
    let count = |source: &str| packed_forms(&syn::parse_file(source).unwrap()).len();
    for source in [
        "fn f((one, other): Pair) {}",
        "impl A { fn f(&self, range: &(u8, u8)) {} }",
        "fn f() { let (one, other) = (g(), h()); }",
        "fn f() { g(value.filter(|_| is_wanted)); }",
    ] {
        assert_eq!(count(source), 1, "{source}");
    }
    for source in [
        "fn f(pairs: &[(u8, u8)], nothing: ()) -> (u8, u8) { (0, 0) }",
        "impl From<(u8, u8)> for A { fn from(pair: (u8, u8)) -> Self { A } }",
        "fn f() { let (sender, receiver) = channel(); }",
        "fn f() { let (Some(one), Some(other)) = (g(), h()) else { return }; }",
        "fn f() { g(value.filter(|value| value.is_wanted)); }",
    ] {
        assert_eq!(count(source), 0, "{source}");
    }
}

/// Each identifier with a retired word, and the word to use.
fn retired_words(tokens: TokenStream) -> Vec<(String, &'static str)> {
    let mut found = Vec::new();
    let mut follows_dot = false;
    for token in tokens {
        match &token {
            TokenTree::Group(group) => found.extend(retired_words(group.stream())),
            TokenTree::Ident(identifier) => {
                let identifier = identifier.to_string();
                let is_iterator_method = follows_dot && identifier == "partition";
                if !is_iterator_method && !EXEMPT_IDENTIFIERS.contains(&identifier.as_str()) {
                    let words = words_of(&identifier);
                    for (retired, better) in RETIRED_WORDS {
                        let is_retired =
                            |word: &String| word.trim_end_matches(char::is_numeric) == *retired;
                        if words.iter().any(is_retired) {
                            found.push((identifier.clone(), *better));
                        }
                    }
                }
            }
            TokenTree::Punct(_) | TokenTree::Literal(_) => {}
        }
        follows_dot = matches!(&token, TokenTree::Punct(sign) if sign.as_char() == '.');
    }
    found
}

fn packed_forms(file: &syn::File) -> Vec<String> {
    let mut search = PackedForms::default();
    search.visit_file(file);
    search.findings
}

#[derive(Default)]
struct PackedForms {
    /// The name of the function that is being read.
    function: String,
    /// A trait dictates the parameters of its methods.
    is_in_trait_impl: bool,
    findings: Vec<String>,
}

impl PackedForms {
    fn report(&mut self, advice: &str) {
        self.findings.push(format!("{}: {advice}", self.function));
    }
}

impl Visit<'_> for PackedForms {
    fn visit_item_impl(&mut self, block: &syn::ItemImpl) {
        self.is_in_trait_impl = block.trait_.is_some();
        visit::visit_item_impl(self, block);
        self.is_in_trait_impl = false;
    }

    fn visit_signature(&mut self, signature: &syn::Signature) {
        self.function = signature.ident.to_string();
        if !self.is_in_trait_impl && signature.inputs.iter().any(is_tuple_parameter) {
            self.report("pass single parameters or a struct, not a tuple");
        }
    }

    fn visit_local(&mut self, binding: &syn::Local) {
        if let Some(value) = &binding.init
            && value.diverge.is_none()
            && matches!(
                (&binding.pat, &*value.expr),
                (Pat::Tuple(_), Expr::Tuple(_))
            )
        {
            self.report("give each binding its own `let`");
        }
        visit::visit_local(self, binding);
    }

    fn visit_expr_method_call(&mut self, call: &syn::ExprMethodCall) {
        if (call.method == "filter" || call.method == "take_while")
            && let Some(Expr::Closure(condition)) = call.args.first()
            && let Some(Pat::Wild(_)) = condition.inputs.first()
        {
            self.report("a condition that ignores the item is an `if`");
        }
        visit::visit_expr_method_call(self, call);
    }
}

fn is_tuple_parameter(parameter: &FnArg) -> bool {
    let FnArg::Typed(parameter) = parameter else {
        return false;
    };
    matches!(*parameter.pat, Pat::Tuple(_)) || is_tuple_type(&parameter.ty)
}

fn is_tuple_type(declared: &Type) -> bool {
    if let Type::Reference(reference) = declared {
        return is_tuple_type(&reference.elem);
    }
    matches!(declared, Type::Tuple(tuple) if !tuple.elems.is_empty())
}
