//! Reads what one source file uses of its own crate.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{Item, Type, UseTree};

use crate::syntax::track_conditions;

/// The place of a module or an item, from the crate's root on: `["runtime", "firewall", "worker"]`.
pub(super) type ModulePath = Vec<String>;

/// A source file with its inline modules.
#[derive(Debug, Default)]
pub(super) struct Module {
    /// The modules that it declares and that have files of their own.
    pub(super) children: BTreeSet<String>,
    /// Those of `children` behind `#[cfg(test)]`.
    pub(super) test_children: BTreeSet<String>,
    /// The paths outside test code, whether imported or written out.
    pub(super) product_paths: Vec<ModulePath>,
    test_paths: Vec<ModulePath>,
    /// The place of each name imported outside test code, and what it stands for.
    pub(super) imports: BTreeMap<ModulePath, ModulePath>,
    /// The types of the inherent `impl` blocks outside test code.
    pub(super) extended_types: Vec<ModulePath>,
}

impl Module {
    pub(super) fn read(place: &[String], file: &syn::File) -> Self {
        let mut reader = Reader {
            here: place.to_vec(),
            conditions: Vec::new(),
            module: Self::default(),
        };
        // An import may stand above the declaration of the module that it names.
        for item in &file.items {
            if let Item::Mod(child) = item
                && child.content.is_none()
            {
                reader.module.children.insert(child.ident.to_string());
            }
        }
        reader.visit_file(file);
        reader.module
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = &ModulePath> {
        self.product_paths.iter().chain(&self.test_paths)
    }
}

struct Reader {
    /// The file's place, or that of the inline module that is being read.
    here: ModulePath,
    conditions: Vec<String>,
    module: Module,
}

impl Reader {
    fn is_in_test(&self) -> bool {
        self.conditions.iter().any(|condition| condition == "test")
    }

    /// A path from the crate's root on; `None` if it leads to another crate, or begins with a name
    /// of this module's own.
    fn absolute(&self, path: &[String]) -> Option<ModulePath> {
        let here = self.here.as_slice();
        let (first, rest) = path.split_first()?;
        match first.as_str() {
            "crate" => Some(rest.to_vec()),
            "self" => Some([here, rest].concat()),
            "super" => {
                let ups = path.iter().take_while(|name| *name == "super").count();
                let above = here.get(..here.len().checked_sub(ups)?)?;
                Some([above, &path[ups..]].concat())
            }
            child if self.module.children.contains(child) => Some([here, path].concat()),
            _ => None,
        }
    }

    fn record(&mut self, path: &[String]) {
        let path = self.absolute(path);
        if self.is_in_test() {
            self.module.test_paths.extend(path);
        } else {
            self.module.product_paths.extend(path);
        }
    }

    /// A single name in code is no path into a module, even if a module has the same name.
    fn record_written_out(&mut self, path: &[String]) {
        if path.len() > 1 {
            self.record(path);
        }
    }

    fn record_import(&mut self, stem: &[String], name: &syn::Ident, alias: Option<&syn::Ident>) {
        let mut path = stem.to_vec();
        if name != "self" {
            path.push(name.to_string());
        }
        self.record(&path);
        if !self.is_in_test()
            && let Some(target) = self.absolute(&path)
            && let Some(local_name) = alias.map(ToString::to_string).or(path.pop())
        {
            let place = [self.here.as_slice(), &[local_name]].concat();
            self.module.imports.insert(place, target);
        }
    }

    fn read_use_tree(&mut self, stem: &[String], tree: &UseTree) {
        match tree {
            UseTree::Path(step) => {
                let stem = [stem, &[step.ident.to_string()]].concat();
                self.read_use_tree(&stem, &step.tree);
            }
            UseTree::Group(group) => {
                for branch in &group.items {
                    self.read_use_tree(stem, branch);
                }
            }
            UseTree::Name(leaf) => self.record_import(stem, &leaf.ident, None),
            UseTree::Rename(leaf) => self.record_import(stem, &leaf.ident, Some(&leaf.rename)),
            UseTree::Glob(_) => self.record(stem),
        }
    }

    /// Finds the paths in the arguments of a macro or an attribute, which syn does not parse.
    /// `stem` is what stands before the braces of `a::{b, c}`.
    fn read_tokens(&mut self, stem: &[String], tokens: TokenStream) {
        let mut path = Vec::new();
        let mut colons = 0;
        for token in tokens {
            if matches!(&token, TokenTree::Punct(sign) if sign.as_char() == ':') {
                colons += 1;
                continue;
            }
            let continues_path = colons == 2;
            colons = 0;
            match token {
                TokenTree::Ident(name) if continues_path => path.push(name.to_string()),
                TokenTree::Group(group)
                    if continues_path && group.delimiter() == Delimiter::Brace =>
                {
                    self.read_tokens(&path, group.stream());
                    path.clear();
                }
                TokenTree::Ident(name) => {
                    self.record_written_out(&path);
                    path = [stem, &[name.to_string()]].concat();
                }
                TokenTree::Group(group) => {
                    self.record_written_out(&path);
                    path.clear();
                    self.read_tokens(&[], group.stream());
                }
                TokenTree::Punct(_) | TokenTree::Literal(_) => {
                    self.record_written_out(&path);
                    path.clear();
                }
            }
        }
        self.record_written_out(&path);
    }
}

impl Visit<'_> for Reader {
    track_conditions!();

    fn visit_item_mod(&mut self, child: &syn::ItemMod) {
        let name = child.ident.to_string();
        self.here.push(name.clone());
        visit::visit_item_mod(self, child);
        self.here.pop();
        if child.content.is_none() && self.is_in_test() {
            self.module.test_children.insert(name);
        }
    }

    fn visit_item_impl(&mut self, block: &syn::ItemImpl) {
        visit::visit_item_impl(self, block);
        if block.trait_.is_none()
            && !self.is_in_test()
            && let Type::Path(extended) = &*block.self_ty
        {
            let path = names_of(&extended.path);
            let in_this_module = [self.here.as_slice(), &path].concat();
            let place = self.absolute(&path).unwrap_or(in_this_module);
            self.module.extended_types.push(place);
        }
    }

    fn visit_use_tree(&mut self, tree: &UseTree) {
        self.read_use_tree(&[], tree);
    }

    fn visit_path(&mut self, path: &syn::Path) {
        self.record_written_out(&names_of(path));
        visit::visit_path(self, path);
    }

    /// The path in `pub(in path)` uses nothing.
    fn visit_vis_restricted(&mut self, _: &syn::VisRestricted) {}

    fn visit_macro(&mut self, call: &syn::Macro) {
        self.visit_path(&call.path);
        self.read_tokens(&[], call.tokens.clone());
    }

    fn visit_meta_list(&mut self, list: &syn::MetaList) {
        self.read_tokens(&[], list.tokens.clone());
    }
}

fn names_of(path: &syn::Path) -> Vec<String> {
    let segments = path.segments.iter();
    segments.map(|segment| segment.ident.to_string()).collect()
}
