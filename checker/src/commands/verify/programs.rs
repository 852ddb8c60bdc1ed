//! Finds the programs for the real run.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Why there is no real run, and the solution.
pub(super) const MISSING: &str = "the program kraftig is neither beside kraftig-check nor on PATH; \
    build it with `cargo build --release`, or name it with --server";

/// The programs of a run, with absolute paths.
pub(super) struct Programs {
    /// `kraftig`: the tools, and the node.
    pub(super) server: PathBuf,
    /// `kraftig-node` and the name of a known bug, if the nodes are to have one.
    pub(super) faulty_node: Option<(PathBuf, String)>,
}

impl Programs {
    /// Finds the programs. Returns `None` if there is no server, and no flag asks for one.
    pub(super) fn find(server: Option<&Path>, bug: Option<&str>) -> Result<Option<Self>, String> {
        let server = match server {
            Some(path) => Some(absolute(path).ok_or_else(|| {
                let path = path.display();
                format!("--server {path}: no such file. `cargo build --release` builds kraftig")
            })?),
            None => search("kraftig", None),
        };
        let faulty_node = bug.map(|bug| faulty_node(bug, server.as_deref())).transpose()?;
        let Some(server) = server else {
            return if bug.is_some() { Err(format!("--mutant: {MISSING}")) } else { Ok(None) };
        };
        if !output(&server, "--version")?.starts_with("kraftig ") {
            return Err(format!("{} is not the program kraftig", server.display()));
        }
        Ok(Some(Self { server, faulty_node }))
    }

    /// Returns the program of the nodes.
    pub(super) fn node(&self) -> &Path {
        self.faulty_node.as_ref().map_or(self.server.as_path(), |(program, _)| program.as_path())
    }

    /// Returns the arguments of that program before the file of a node.
    pub(super) fn node_arguments(&self) -> [&str; 2] {
        self.faulty_node.as_ref().map_or(["server", "start"], |(_, bug)| ["--mutant", bug.as_str()])
    }
}

/// Returns `kraftig-node` and the name of a bug, which must be one of its known bugs.
fn faulty_node(bug: &str, server: Option<&Path>) -> Result<(PathBuf, String), String> {
    let unknown =
        format!("--mutant {bug} is no known bug of a core (`kraftig-check mutants MODEL --list`)");
    let Some(program) = search("kraftig-node", server) else {
        return Err(format!(
            "{unknown}. Those of drivers need the program kraftig-node: \
             build it with `cargo build --release -p kraftig-refinement`"
        ));
    };
    if !output(&program, "--list")?.lines().any(|line| line == bug) {
        return Err(format!("{unknown}, nor of a driver (`{} --list`)", program.display()));
    }
    Ok((program, bug.to_owned()))
}

/// Searches for a program beside `other`, beside this one, and on PATH.
fn search(name: &str, other: Option<&Path>) -> Option<PathBuf> {
    let own = env::current_exe().and_then(std::fs::canonicalize).ok();
    let beside = other.into_iter().chain(own.as_deref()).map(|it| it.with_file_name(name));
    let path = env::var_os("PATH").unwrap_or_default();
    let on_path = env::split_paths(&path).filter(|it| it.is_absolute()).map(|it| it.join(name));
    beside.chain(on_path).find_map(|file| absolute(&file))
}

/// Returns the absolute path of a file, if it exists.
fn absolute(file: &Path) -> Option<PathBuf> {
    std::path::absolute(file).ok().filter(|file| file.is_file())
}

/// Returns what a program prints for a flag.
fn output(program: &Path, flag: &str) -> Result<String, String> {
    let output = Command::new(program).arg(flag).output();
    let output = output.map_err(|error| format!("cannot run {}: {error}", program.display()))?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
