//! Reads the logs of unchanged controllers of Apache Kafka into steps.
//!
//! Logs are no trace: they lack flushes, and may lack lines. So all of them are read once before
//! the first step is taken, and no rule is said to be broken in logs that show a gap.

mod files;
mod line;
mod node;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use kraftig_spec::types::NodeId;

use super::lines::{Line, TextFile};
use super::path::Extent;
use super::run::{Evidence, Replica, Run, Steps};
use super::step::Step;
use crate::runs::{NotFollowed, Place};
pub use files::is_log_of_quorum;
use line::{Logged, UnknownForm};
use node::{Facts, NO_BEGINNING, Reader, WRONG_LEVEL};

const ASSUMPTIONS: [&str; 3] = [
    "each record is flushed once its append is logged, and each vote is stored",
    "a write that a kill has kept from being logged is what the next start has found",
    "records with the same offset and epoch have the same content",
];

/// Reads the logs at these paths, which are files or directories.
pub fn read(paths: &[PathBuf]) -> Result<Run, NotFollowed> {
    let mut logs = files::by_node(paths)?;
    let mut surveys: BTreeMap<_, _> = logs.iter().map(|(id, it)| (*id, survey(*id, it))).collect();
    let known = surveys.values().flatten().flat_map(|(facts, _)| &facts.voters);
    let voters: BTreeSet<NodeId> = known.copied().collect();
    if voters.is_empty() {
        let why = "no file has the start of a voter. In directories, those with `.log` in their \
                   name are read; the lines must be of Kafka 4, in the pattern `[%d] %p %m (%c)%n`";
        let error = surveys.into_values().find_map(Result::err);
        return Err(error.unwrap_or_else(|| NotFollowed::Unmapped(why.to_owned())));
    }

    let (mut all, mut extent, mut replicas) = (Vec::new(), Extent::default(), Vec::new());
    for &number in &voters {
        let (Some(survey), Some(files)) = (surveys.remove(&number), logs.remove(&number)) else {
            return Err(NotFollowed::Unmapped(format!(
                "the log of voter {number} is missing; each voter must be a controller of Kafka"
            )));
        };
        let (facts, own) = survey?;
        extent.merge(&own);
        all.push(facts);
        let steps = move || -> Steps { Box::new(NodeLog::new(number, files.clone())) };
        replicas.push(Replica { number, steps: Box::new(steps) });
    }
    let first_voters = agreed_first_voters(&all, &voters)?;

    let releases: BTreeSet<_> = all.iter().flat_map(|facts| facts.releases.clone()).collect();
    let releases: Vec<_> = releases.into_iter().collect();
    let mut assumptions =
        vec![format!("the lines mean what they do in Kafka {}", releases.join(" and "))];
    assumptions.extend(ASSUMPTIONS.map(str::to_owned));
    assumptions
        .extend(logs.keys().map(|id| format!("node {id} is no voter, so its log is omitted")));
    Ok(Run { first_voters, extent, replicas, evidence: Evidence::MayEndEarly, assumptions })
}

/// Requires that the logs are of one run, in which each voter has one disk.
fn agreed_first_voters(
    all: &[Facts],
    voters: &BTreeSet<NodeId>,
) -> Result<BTreeSet<NodeId>, NotFollowed> {
    for voter in voters {
        let directories = all.iter().filter_map(|facts| facts.directories.get(voter)).flatten();
        if directories.collect::<BTreeSet<_>>().len() > 1 {
            return Err(NotFollowed::Unmapped(format!(
                "voter {voter} has two directory ids: its disk was replaced, or the logs are of \
                 different runs"
            )));
        }
    }
    // A controller that joins later begins without voters.
    let mut firsts = all.iter().flat_map(|facts| &facts.first_voters).filter(|it| !it.is_empty());
    match firsts.next() {
        Some(first) if firsts.all(|other| other == first) => Ok(first.clone()),
        _ => Err(NotFollowed::Unmapped("the nodes do not begin with the same voters".to_owned())),
    }
}

/// Reads all lines of a node, and requires that they are complete.
fn survey(id: NodeId, files: &[TextFile]) -> Result<(Facts, Extent), NotFollowed> {
    let unmapped =
        |why: &str| NotFollowed::Unmapped(format!("{}: node {id} {why}", files[0].path.display()));
    // The lines of another release would fail in a way that hides this cause.
    let release = |text: &str| match line::parse(text) {
        Ok(Some(Logged::Release(release))) => Some(release),
        _ => None,
    };
    let mut releases = files.iter().map(|file| files::first(file, usize::MAX, release));
    if let Some(release) = releases.find_map(Result::transpose).transpose()? {
        node::require_known(&release).map_err(|why| unmapped(&why))?;
    }

    let (mut log, mut extent) = (NodeLog::new(id, files.to_vec()), Extent::default());
    for step in log.by_ref() {
        extent.add(&step?.1);
    }
    match log.reader.facts {
        Facts { first_voters: None, .. } => Err(unmapped(NO_BEGINNING)),
        Facts { has_traced: false, .. } => Err(unmapped(WRONG_LEVEL)),
        facts if facts.releases.is_empty() => {
            Err(unmapped("does not name its release: give its lines at INFO too"))
        }
        facts => Ok((facts, extent)),
    }
}

/// The steps in the files of a node.
struct NodeLog {
    files: std::vec::IntoIter<TextFile>,
    lines: Box<dyn Iterator<Item = Result<Line, NotFollowed>>>,
    /// The last line that was read.
    place: Place,
    reader: Reader,
}

impl NodeLog {
    fn new(node: NodeId, files: Vec<TextFile>) -> Self {
        let (lines, place) =
            (Box::new(std::iter::empty()), Place { node, file: PathBuf::new(), line: 0 });
        Self { files: files.into_iter(), lines, place, reader: Reader::new(node) }
    }

    fn read(&mut self, Line { number, text }: Line) -> Result<(), NotFollowed> {
        self.place.line = number;
        // No line of the quorum is too long.
        let Some(text) = text else { return Ok(()) };
        let checked = match (line::node(&text), line::parse(&text)) {
            (Some(other), _) if other != self.place.node => {
                Err(format!("shares its file with node {other}: give each node its own"))
            }
            (_, Ok(logged)) => logged.map_or(Ok(()), |logged| self.reader.read(logged)),
            (_, Err(UnknownForm)) => Err("has a line of an unknown form".to_owned()),
        };
        checked.map_err(|why| NotFollowed::Unmapped(format!("{} {why}", self.place)))
    }
}

impl Iterator for NodeLog {
    type Item = Result<(Place, Step), NotFollowed>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(step) = self.reader.steps.pop_front() {
                return Some(Ok((self.place.clone(), step)));
            }
            if let Some(line) = self.lines.next() {
                if let Err(error) = line.and_then(|line| self.read(line)) {
                    return Some(Err(error));
                }
            } else {
                let file = self.files.next()?;
                (self.lines, self.place.file) = (Box::new(file.lines()), file.path);
            }
        }
    }
}
