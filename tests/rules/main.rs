//! The rules that no compiler checks. Any file can break them, so `make quick` always runs them.

mod architecture;
#[path = "../files.rs"]
mod files;
mod idiom;
mod manual;
mod stored_names;
mod syntax;
mod tidy;
mod words;
