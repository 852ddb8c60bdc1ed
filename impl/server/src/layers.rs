//! Checks that the top-level modules of this crate form layers: each uses only those before it.

use std::collections::BTreeSet;
use std::path::Path;

/// The modules, the lowest layer first. `ARCHITECTURE.md` lists them in this order.
const LAYERS: &str = "config loggers summary warnings trace threads net quorum controller quotas storage \
                      broker tiering replication repair coordinator share telemetry api metrics \
                      documentation signals node dev";

/// Returns the top-level modules that a file imports. `depth` is the depth of its own module below
/// the root, and thus the number of `super::` that lead to the root.
fn imported(source: &str, depth: usize) -> BTreeSet<&'static str> {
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
                    found.extend(LAYERS.split(' ').find(|layer| *layer == &path[at..at + end]));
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

/// Calls `each` with the path, the depth and the text of every file below `dir`.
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
fn modules_use_only_lower_layers() {
    let src = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let layer = |module: &str| LAYERS.split(' ').position(|layer| layer == module).expect(module);
    let mut imports = BTreeSet::new();
    read(&src, 0, &mut |path, depth, source| {
        let file = path.strip_prefix(&src).unwrap().to_str().unwrap();
        let from = file.split(['/', '.']).next().unwrap();
        if ["lib", "layers", "mutant"].contains(&from) {
            return;
        }
        for to in imported(source, depth) {
            let starts_test_node = to == "dev" && file.contains("/tests/");
            assert!(
                layer(to) <= layer(from) || starts_test_node,
                "{file} uses the higher layer {to}"
            );
            imports.insert((from.to_owned(), to));
        }
    });
    assert!(imports.contains(&("api".to_owned(), "broker")), "{imports:#?}");
}

#[test]
fn imports_are_found_as_they_are_written() {
    let found = |source, depth| Vec::from_iter(imported(source, depth));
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
