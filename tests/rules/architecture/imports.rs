//! Finds circles among the modules of a package, and uses that run against their order.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::module::{Module, ModulePath};

/// The source files of a module and everything below it, by place.
#[derive(Debug, Default)]
pub(super) struct Modules(BTreeMap<ModulePath, Module>);

impl Modules {
    /// Reads `source/name.rs` and the folder `source/name`.
    pub(super) fn read(source: &Path, name: &str) -> Self {
        let mut modules = Self::default();
        modules.read_file(
            &source.join(name).with_extension("rs"),
            vec![name.to_owned()],
        );
        modules
    }

    /// Reads `source/lib.rs` and all its modules.
    pub(super) fn read_package(source: &Path) -> Self {
        let mut modules = Self::default();
        modules.read_file(&source.join("lib.rs"), Vec::new());
        modules
    }

    fn read_file(&mut self, path: &Path, place: ModulePath) {
        self.add(
            &place,
            &std::fs::read_to_string(path).expect("read a module"),
        );
        let is_in_its_folder = path.ends_with("lib.rs") || path.ends_with("mod.rs");
        let folder = if is_in_its_folder {
            path.with_file_name("")
        } else {
            path.with_extension("")
        };
        for name in self.0[&place].children.clone() {
            let files = [
                folder.join(&name).with_extension("rs"),
                folder.join(&name).join("mod.rs"),
            ];
            let file = files
                .iter()
                .find(|file| file.exists())
                .expect("a module has a file");
            self.read_file(file, [place.clone(), vec![name]].concat());
        }
    }

    /// Adds a module's text; `place` is its path from the crate's root on.
    pub(super) fn add(&mut self, place: &[impl ToString], text: &str) {
        let place = ModulePath::from_iter(place.iter().map(ToString::to_string));
        let file = syn::parse_file(text).unwrap_or_else(|error| panic!("{place:?}: {error}"));
        let module = Module::read(&place, &file);
        self.0.insert(place, module);
    }

    /// Circles of imports between files, then between what stands directly below the first module,
    /// folders with all that is in them. Each is written like `a -> b -> a`.
    pub(super) fn circles(&self) -> Vec<String> {
        let mut files: Graph = BTreeMap::new();
        let mut folders: Graph = BTreeMap::new();
        for (place, module) in &self.0 {
            for import in module.paths().filter_map(|path| self.module_of(path)) {
                files
                    .entry(place.join("::"))
                    .or_default()
                    .insert(import.join("::"));
                let [from, to] =
                    [place, import].map(|place| place[..place.len().min(2)].join("::"));
                folders.entry(from).or_default().insert(to);
            }
        }
        let mut found: Vec<String> = [files, folders].iter().filter_map(circle).collect();
        found.dedup();
        found
    }

    /// A circle between the modules directly below one, each with all that is in its folder. What
    /// that module itself imports and passes on counts as the module that it comes from.
    pub(super) fn circle_below(&self, top: &[&str]) -> Option<String> {
        let top = ModulePath::from_iter(top.iter().map(ToString::to_string));
        let child = |path: &[String]| path.strip_prefix(top.as_slice())?.first().cloned();
        let passed_on = self.0[&top].paths();
        let origins = BTreeMap::from_iter(
            passed_on.filter_map(|path| Some((path.last()?.clone(), child(path)?))),
        );
        let mut folders: Graph = BTreeMap::new();
        for (place, module) in &self.0 {
            let Some(from) = child(place) else { continue };
            for to in module.paths().filter_map(|path| child(path)) {
                let is_module = self
                    .0
                    .contains_key(&[top.clone(), vec![to.clone()]].concat());
                let to = if is_module {
                    Some(to)
                } else {
                    origins.get(&to).cloned()
                };
                folders.entry(from.clone()).or_default().extend(to);
            }
        }
        circle(&folders)
    }

    /// What breaks the order of a package's top-level modules, in which each may use only those
    /// before it: a use of a later module, and a module that the order lacks. So does an inherent
    /// `impl` of another module's type, since its methods can be called without an import. Test
    /// code is exempt.
    pub(super) fn breaches_of_order(&self, order: &[&str]) -> Vec<String> {
        let rank = |name: &String| order.iter().position(|listed| listed == name);
        let mut found = BTreeSet::new();
        for (place, module) in &self.0 {
            let Some(top) = place.first() else { continue };
            if self.is_test(place) {
                continue;
            }
            let Some(own_rank) = rank(top) else {
                found.insert(format!("{top} has no place in the order"));
                continue;
            };
            let name = place.join("::");
            for path in &module.product_paths {
                let used = self.past_the_root(path);
                if used.first().and_then(rank) > Some(own_rank) {
                    found.insert(format!("{name} uses {}", used.join("::")));
                }
            }
            for path in &module.extended_types {
                let definition = self.definition(path);
                if definition.len() > 1 && definition[0] != *top {
                    found.insert(format!("{name} adds methods to {}", definition.join("::")));
                }
            }
        }
        Vec::from_iter(found)
    }

    /// Whether a module, or one above it, is compiled for tests only.
    fn is_test(&self, place: &[String]) -> bool {
        let Some((name, above)) = place.split_last() else {
            return false;
        };
        let parent = self.0.get(above);
        name == "tests"
            || parent.is_some_and(|parent| parent.test_children.contains(name))
            || self.is_test(above)
    }

    /// Where a path leads if the crate's root only passes its first name on.
    fn past_the_root(&self, path: &[String]) -> ModulePath {
        if self.module_of(path).is_some_and(Vec::is_empty)
            && let Some(target) = self.imported_as(path)
        {
            return target;
        }
        path.to_vec()
    }

    /// Where an item is defined, however many modules pass it on by its name. The search ends at a
    /// module that has it from a `*`.
    fn definition(&self, path: &[String]) -> ModulePath {
        match self.imported_as(path) {
            Some(target) => self.definition(&target),
            None => path.to_vec(),
        }
    }

    /// The path with its imported name replaced by what that stands for, if it has one.
    fn imported_as(&self, path: &[String]) -> Option<ModulePath> {
        let place = self.module_of(path)?;
        self.0[place].imports.iter().find_map(|(name, target)| {
            let rest = path.strip_prefix(name.as_slice())?;
            Some([target.as_slice(), rest].concat())
        })
    }

    /// The module that a path leads to or into.
    fn module_of(&self, path: &[String]) -> Option<&ModulePath> {
        let prefixes = (0..=path.len()).rev().map(|length| &path[..length]);
        prefixes
            .into_iter()
            .find_map(|prefix| self.0.get_key_value(prefix))
            .map(|(place, _)| place)
    }
}

type Graph = BTreeMap<String, BTreeSet<String>>;

/// A circle that is in a graph, if there is one. What imports itself is none.
fn circle(graph: &Graph) -> Option<String> {
    let mut done = BTreeSet::new();
    graph
        .keys()
        .find_map(|start| follow(graph, start, &mut Vec::new(), &mut done))
}

fn follow<'a>(
    graph: &'a Graph,
    at: &'a str,
    way: &mut Vec<&'a str>,
    done: &mut BTreeSet<&'a str>,
) -> Option<String> {
    if let Some(begin) = way.iter().position(|passed| *passed == at) {
        return Some([&way[begin..], &[at]].concat().join(" -> "));
    }
    if !done.contains(at) {
        way.push(at);
        for next in graph
            .get(at)
            .into_iter()
            .flatten()
            .filter(|next| *next != at)
        {
            let found = follow(graph, next, way, done);
            if found.is_some() {
                return found;
            }
        }
        way.pop();
        done.insert(at);
    }
    None
}
