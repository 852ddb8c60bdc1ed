//! Finds the files of each node, and puts them into their order.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use kraftig_spec::types::NodeId;

use super::line;
use crate::runs::NotFollowed;
use crate::runs::proof::lines::{TextFile, files_at};

/// A file without a time in this number of first lines is no log. A script may print some before.
const MAX_PREAMBLE: usize = 1000;

/// Returns the files of each node that has lines of the quorum, the oldest first.
pub(super) fn by_node(paths: &[PathBuf]) -> Result<BTreeMap<NodeId, Vec<TextFile>>, NotFollowed> {
    // A rotated file need not name its node, so it goes with the others of its name.
    let mut by_name = BTreeMap::<PathBuf, Vec<(String, TextFile)>>::new();
    for path in paths {
        for file in files_at(path, is_log)? {
            if let Some(time) = first(&file, MAX_PREAMBLE, |it| line::time(it).map(str::to_owned))?
            {
                by_name.entry(name_before_rotation(&file.path)).or_default().push((time, file));
            }
        }
    }
    let mut by_node = BTreeMap::<NodeId, Vec<(String, TextFile)>>::new();
    for files in by_name.into_values() {
        let mut nodes = files.iter().map(|(_, file)| first(file, usize::MAX, line::node));
        if let Some(node) = nodes.find_map(Result::transpose).transpose()? {
            by_node.entry(node).or_default().extend(files);
        }
    }
    by_node.into_iter().map(|(node, files)| Ok((node, ordered(node, files)?))).collect()
}

/// Compressed files cannot be read. That is an error only for the log that has the quorum's lines.
fn is_log(name: &str) -> bool {
    let is_compressed = Path::new(name).extension().is_some_and(|extension| extension == "gz");
    name.contains(".log") && (!is_compressed || name.starts_with("server"))
}

/// Whether this path is a file that begins like a log of Kafka with lines of the quorum.
pub fn is_log_of_quorum(path: &Path) -> bool {
    TextFile::open(path)
        .is_ok_and(|file| matches!(first(&file, MAX_PREAMBLE, line::node), Ok(Some(_))))
}

fn ordered(node: NodeId, mut files: Vec<(String, TextFile)>) -> Result<Vec<TextFile>, NotFollowed> {
    files.sort_by(|(one, _), (other, _)| one.cmp(other));
    if let Some([(_, one), (_, other)]) = files.windows(2).find(|pair| pair[0].0 == pair[1].0) {
        let (one, other) = (one.path.display(), other.path.display());
        return Err(NotFollowed::Unmapped(format!(
            "{one} and {other} of node {node} begin at the same time: give only one copy of a log"
        )));
    }
    Ok(files.into_iter().map(|(_, file)| file).collect())
}

/// `server.log.2000-01-01-00` was `server.log`.
fn name_before_rotation(path: &Path) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    path.with_file_name(name.split_inclusive(".log").next().unwrap_or_default())
}

/// Returns the first value that `find` has for one of the first lines of a file.
pub(super) fn first<T>(
    file: &TextFile,
    max_lines: usize,
    find: impl Fn(&str) -> Option<T>,
) -> Result<Option<T>, NotFollowed> {
    let found = file.lines().take(max_lines).map(|line| Ok(line?.text.and_then(|it| find(&it))));
    found.into_iter().find_map(Result::transpose).transpose()
}
