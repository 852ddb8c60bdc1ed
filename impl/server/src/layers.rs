//! Checks that the top-level modules of this crate form layers: no two of them depend on each other, directly or indirectly.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Returns the top-level modules that a file imports. `depth` is the depth of its own module below the root, and thus the number of
/// `super::` that lead to the root.
fn imported<'a>(source: &str, depth: usize, modules: &'a BTreeSet<String>) -> BTreeSet<&'a str> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let code: String = source.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    let from_parent = "super::".repeat(depth);
    let mut found = BTreeSet::new();
    for root in ["crate::", &from_parent] {
        for (at, _) in code.match_indices(root) {
            if code[..at].ends_with(|c| is_word(c) || c == '$') {
                continue;
            }
            let path = code[at + root.len()..].trim_start_matches("super::");
            let mut inside = 0;
            // A name counts on its own, or as the first one of a path in braces.
            let mut begins = true;
            for (at, c) in path.char_indices() {
                match c {
                    '{' => inside += 1,
                    '}' => inside -= 1,
                    _ => {}
                }
                if begins && is_word(c) {
                    let end = path[at..].find(|c| !is_word(c)).unwrap_or(path.len() - at);
                    found.extend(modules.get(&path[at..at + end]).map(String::as_str));
                }
                begins = inside == 1 && (c == ',' || c == '{' || begins && c.is_whitespace());
                if inside <= 0 {
                    break;
                }
            }
        }
    }
    found
}

fn read(dir: &Path, depth: usize, each: &mut impl FnMut(&Path, usize, &str)) {
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            read(&path, depth + 1, each);
        } else {
            let below = usize::from(!path.ends_with("mod.rs"));
            each(&path, depth + below, &std::fs::read_to_string(&path).unwrap());
        }
    }
}

#[test]
fn modules_have_no_circular_dependencies() {
    let src = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let module_of = |path: &Path| {
        let first = path.strip_prefix(&src).unwrap().iter().next().unwrap();
        Path::new(first).file_stem().unwrap().to_string_lossy().into_owned()
    };
    let mut modules = BTreeSet::new();
    read(&src, 0, &mut |path, _, _| {
        modules.insert(module_of(path));
    });
    modules.remove("lib");
    // The dependencies between modules, each with an example file.
    let mut arrows = BTreeMap::new();
    read(&src, 0, &mut |path, depth, source| {
        let from = module_of(path);
        for to in imported(source, depth, &modules).into_iter().filter(|to| *to != from) {
            arrows.insert((from.clone(), to.to_owned()), path.to_owned());
        }
    });
    arrows.retain(|(from, _), _| modules.contains(from));
    assert!(arrows.contains_key(&("api".to_owned(), "broker".to_owned())), "{arrows:#?}");
    loop {
        let before = arrows.len();
        let importing: BTreeSet<String> = arrows.keys().map(|(from, _)| from.clone()).collect();
        arrows.retain(|(_, to), _| importing.contains(to));
        if arrows.len() == before {
            break;
        }
    }
    assert!(arrows.is_empty(), "these rooms import each other: {arrows:#?}");
}

#[test]
fn imports_are_found_as_they_are_written() {
    let modules = ["net", "quorum", "config"].map(str::to_owned).into();
    let found = |source, depth| Vec::from_iter(imported(source, depth, &modules));
    assert_eq!(found("use crate::net::client::{Connection, quorum};", 2), ["net"]);
    assert_eq!(
        found("use crate::{Node, config::{Config, net},\n    quorum};", 2),
        ["config", "quorum"]
    );
    assert_eq!(found("let c = crate::config::of(x, net);", 2), ["config"]);
    assert_eq!(found("use kraftig_spec::quorum::State;\n// See crate::net.", 2), [""; 0]);
    assert_eq!(found("use super::net; use super::super::quorum;", 2), ["quorum"]);
    assert_eq!(found("use super::super::super::quorum;", 2), ["quorum"]);
}

/// Checks the steps in `ARCHITECTURE.md`. Each begins with its number, a file and a function.
#[test]
fn architecture_names_existing_functions() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let page = std::fs::read_to_string(root.join("ARCHITECTURE.md")).unwrap();
    let mut steps = 0;
    for line in page.lines() {
        let parts: Vec<&str> = line.split('`').collect();
        let [number, file, " ", function, ..] = parts[..] else { continue };
        if !number.ends_with(". ") {
            continue;
        }
        let source = std::fs::read_to_string(root.join(file));
        let source = source.unwrap_or_else(|error| panic!("{file}: {error}"));
        let is_defined = |next: char| source.contains(&format!("fn {function}{next}"));
        assert!(is_defined('(') || is_defined('<'), "{file} has no function {function}");
        steps += 1;
    }
    assert!(steps >= 15, "found only {steps} steps");
}

/// Checks the tables in `docs/quorum.md`. Known bugs and settings have hyphens and dots, so all other names are functions.
#[test]
fn rules_of_the_quorum_name_existing_functions() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut core = String::new();
    read(&root.join("spec/src/quorum"), 0, &mut |_, _, source| core += source);
    let page = std::fs::read_to_string(root.join("docs/quorum.md")).unwrap();
    let names = page
        .lines()
        .filter(|line| line.starts_with('|'))
        .flat_map(|row| row.split('`').skip(1).step_by(2));
    let functions: BTreeSet<&str> =
        names.filter(|name| name.chars().all(|c| c.is_ascii_lowercase() || c == '_')).collect();
    assert!(functions.len() >= 30, "found only {functions:?}");
    for function in functions {
        let is_defined = |next: char| core.contains(&format!("fn {function}{next}"));
        assert!(is_defined('(') || is_defined('<'), "spec/src/quorum has no function {function}");
    }
}
