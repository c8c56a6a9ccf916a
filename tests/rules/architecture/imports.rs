//! Reads what the modules of a folder import from each other.
//!
//! It knows as much of Rust as that needs: comments, strings, `use` trees, paths in code, inline
//! modules. Macros that make paths are beyond it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// A module's place, from the crate's root on: `["runtime", "firewall", "worker"]`.
type ModulePath = Vec<String>;

/// The source files of a module and everything below it, by place.
#[derive(Debug, Default)]
pub(super) struct Modules(BTreeMap<ModulePath, Vec<String>>);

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
        for name in Vec::from_iter(children(&self.0[&place]).into_iter().map(str::to_owned)) {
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
        self.0.insert(
            place.iter().map(ToString::to_string).collect(),
            tokens(text),
        );
    }

    /// Circles of imports between files, then between what stands directly below the first module,
    /// folders with all that is in them. Each is written like `a -> b -> a`.
    pub(super) fn circles(&self) -> Vec<String> {
        let mut files: Graph = BTreeMap::new();
        let mut folders: Graph = BTreeMap::new();
        for (place, tokens) in &self.0 {
            for import in paths(tokens, place)
                .iter()
                .filter_map(|path| self.module_of(path))
            {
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
        let passed_on = paths(&self.0[&top], &top).into_iter();
        let origins = BTreeMap::from_iter(
            passed_on.filter_map(|path| Some((path.last()?.clone(), child(&path)?))),
        );
        let mut folders: Graph = BTreeMap::new();
        for (place, tokens) in &self.0 {
            let Some(from) = child(place) else { continue };
            for to in paths(tokens, place).iter().filter_map(|path| child(path)) {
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

    /// The module that a path leads to or into.
    fn module_of(&self, path: &[String]) -> Option<&ModulePath> {
        let prefixes = (1..=path.len()).rev().map(|length| &path[..length]);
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

/// Names, numbers, `::`, `->` and single signs; no comments, texts and lifetimes.
fn tokens(text: &str) -> Vec<String> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut found = Vec::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let length = if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with("/*") {
            rest.find("*/").map_or(rest.len(), |end| end + 2)
        } else if let Some(length) = literal(rest) {
            length
        } else if first == '\'' {
            1 + rest[1..].find(|c| !is_word(c)).unwrap_or(rest.len() - 1)
        } else if first.is_whitespace() {
            first.len_utf8()
        } else {
            let length = match rest.find(|c| !is_word(c)) {
                Some(0) if rest.starts_with("::") || rest.starts_with("->") => 2,
                Some(0) => first.len_utf8(),
                length => length.unwrap_or(rest.len()),
            };
            found.push(rest[..length].to_owned());
            length
        };
        rest = &rest[length..];
    }
    found
}

/// The length of a string or character at the beginning of a text.
fn literal(text: &str) -> Option<usize> {
    let body = text.trim_start_matches(['b', 'c']);
    let prefix = text.len() - body.len();
    let raw = body
        .strip_prefix('r')
        .map(|raw| (raw, raw.len() - raw.trim_start_matches('#').len()));
    if let Some((raw, marks)) = raw.filter(|(raw, marks)| raw[*marks..].starts_with('"')) {
        let end = format!("\"{}", "#".repeat(marks));
        let length = raw[marks + 1..]
            .find(&end)
            .map(|at| marks + 1 + at + end.len());
        return Some(prefix + 1 + length.unwrap_or(raw.len()));
    }
    let quote = body.chars().next().filter(|quote| "\"'".contains(*quote))?;
    let mut characters = body.char_indices().skip(1);
    while let Some((at, character)) = characters.next() {
        match character {
            '\\' => drop(characters.next()),
            _ if character == quote => return Some(prefix + at + 1),
            // A lifetime: only one character, or an escape, stands between two of these.
            _ if quote == '\''
                && !body[at + character.len_utf8()..].starts_with('\'')
                && !body.starts_with("'\\") =>
            {
                return None;
            }
            _ => {}
        }
    }
    None
}

fn is_name(token: &str) -> bool {
    token.starts_with(|c: char| c.is_alphabetic() || c == '_')
}

/// The modules that a module declares and that have files of their own.
fn children(tokens: &[String]) -> BTreeSet<&str> {
    let declared = tokens
        .windows(3)
        .filter(|found| found[0] == "mod" && found[2] == ";");
    declared.map(|found| found[1].as_str()).collect()
}

/// Every path to something of this crate, from its root on, whether imported or written out.
fn paths(tokens: &[String], place: &ModulePath) -> Vec<ModulePath> {
    let children = children(tokens);
    let mut found = Vec::new();
    let mut here = place.clone();
    let mut depth = 0;
    let mut inline = Vec::new();
    let mut at = 0;
    while let Some(token) = tokens.get(at) {
        let before = at
            .checked_sub(1)
            .map_or("", |before| tokens[before].as_str());
        match token.as_str() {
            "{" => {
                depth += 1;
                if at > 1 && tokens[at - 2] == "mod" {
                    here.push(before.to_owned());
                    inline.push(depth);
                }
            }
            "}" => {
                if inline.pop_if(|opened| *opened == depth).is_some() {
                    here.pop();
                }
                depth -= 1;
            }
            "use" => {
                let length = tokens[at..]
                    .iter()
                    .position(|token| token == ";")
                    .unwrap_or(tokens.len() - at);
                let tree = &tokens[at + 1..at + length];
                let imported = branches(tree).into_iter();
                found.extend(imported.filter_map(|path| absolute(&path, &here, &children)));
                at += length;
            }
            _ if is_name(token) && !["::", "in"].contains(&before) => {
                let mut path = vec![token.clone()];
                while tokens.get(at + 1).is_some_and(|next| next == "::")
                    && let Some(next) = tokens.get(at + 2).filter(|next| is_name(next))
                {
                    path.push(next.clone());
                    at += 2;
                }
                if path.len() > 1 {
                    found.extend(absolute(&path, &here, &children));
                }
            }
            _ => {}
        }
        at += 1;
    }
    found
}

/// The paths of a `use` tree: `a::{b, c::{self, d}}` has three.
fn branches(tree: &[String]) -> Vec<ModulePath> {
    let Some(open) = tree.iter().position(|token| token == "{") else {
        let names = tree
            .iter()
            .take_while(|token| *token != "as")
            .filter(|token| is_name(token));
        return vec![names.cloned().collect()];
    };
    let stem: ModulePath = tree[..open]
        .iter()
        .filter(|token| is_name(token))
        .cloned()
        .collect();
    let inner = &tree[open + 1..tree.len() - 1];
    let inner = split(inner)
        .into_iter()
        .filter(|part| !part.is_empty())
        .flat_map(branches);
    inner
        .map(|mut path| {
            path.retain(|name| name != "self" || stem.is_empty());
            [stem.clone(), path].concat()
        })
        .collect()
}

/// A path from the crate's root on; `None`: it leads to another crate, or to a name of this
/// module's own.
fn absolute(path: &[String], here: &ModulePath, children: &BTreeSet<&str>) -> Option<ModulePath> {
    let (first, rest) = path.split_first()?;
    match first.as_str() {
        "crate" => Some(rest.to_vec()),
        "self" => Some([here, rest].concat()),
        "super" => {
            let ups = path.iter().take_while(|name| *name == "super").count();
            let above = here.get(..here.len().checked_sub(ups)?)?;
            Some([above, &path[ups..]].concat())
        }
        child if children.contains(child) => Some([here, path].concat()),
        _ => None,
    }
}

/// The parts between commas that stand in no bracket.
fn split(tokens: &[String]) -> Vec<&[String]> {
    let mut depth = 0;
    tokens
        .split(|token| {
            match token.as_str() {
                "(" | "[" | "{" | "<" => depth += 1,
                ")" | "]" | "}" | ">" => depth -= 1,
                _ => {}
            }
            depth == 0 && token == ","
        })
        .collect()
}
