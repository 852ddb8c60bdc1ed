//! Reads the traces of the quorum.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

use kraftig_replay::quorum::{group, parse_line};
use kraftig_replay::{ReplayError, Traces};
use kraftig_spec::quorum::Config;
use kraftig_spec::quorum::trace::TraceRecord;

use super::{NotFollowed, Place};

/// Neither the model nor the proof has these.
pub(super) const ACCIDENT: &str = "a disk that has lost data, or a node of another history";

/// The traces of a node.
pub(super) struct NodeTrace {
    /// The configuration at its first start.
    pub(super) config: Config,
    /// The files, the oldest first.
    files: Vec<PathBuf>,
}

impl NodeTrace {
    /// Returns the traces of each node below these paths, at least one.
    pub(super) fn find(paths: &[PathBuf]) -> Result<Vec<Self>, NotFollowed> {
        let unreadable = |error: ReplayError| NotFollowed::Unreadable(error.to_string());
        let nodes = group(&Traces::find(paths).map_err(unreadable)?.quorum).map_err(unreadable)?;
        if nodes.is_empty() {
            return Err(NotFollowed::Unmapped("there is no trace of the quorum".to_owned()));
        }
        nodes
            .into_iter()
            .map(|files| Ok(Self { config: first_config(&files[0])?, files }))
            .collect()
    }

    /// Returns the first line.
    pub(super) fn beginning(&self) -> Place {
        Place { node: self.config.local.id, file: self.files[0].clone(), line: 1 }
    }

    /// Passes each complete line to `visit`. The first one is a start.
    pub(super) fn read(
        &self,
        mut visit: impl FnMut(Place, TraceRecord<u32>) -> Result<(), NotFollowed>,
    ) -> Result<(), NotFollowed> {
        let mut torn = None;
        for file in &self.files {
            for (line, text) in (1..).zip(lines(file)?) {
                let place = Place { node: self.config.local.id, file: file.clone(), line };
                // Only a crash leaves an incomplete line, so a start follows it.
                match (parse_line(&text.map_err(|error| unreadable(file, &error))?), torn.take()) {
                    (Ok(record @ TraceRecord::Start { .. }), _) | (Ok(record), None) => {
                        visit(place, record)?;
                    }
                    (_, Some(why)) => return Err(NotFollowed::Unreadable(why)),
                    (Err(error), None) => torn = Some(format!("{place}: {error}")),
                }
            }
        }
        Ok(())
    }
}

pub(super) fn unmapped(place: &Place, what: &str) -> NotFollowed {
    NotFollowed::Unmapped(format!("{place}: there is no mapping for {what}"))
}

fn first_config(file: &Path) -> Result<Config, NotFollowed> {
    let line = lines(file)?.next().transpose().map_err(|error| unreadable(file, &error))?;
    match parse_line(&line.unwrap_or_default()) {
        Ok(TraceRecord::Start { config, .. }) => Ok(config),
        _ => Err(NotFollowed::Unmapped(format!("{} does not begin with a start", file.display()))),
    }
}

fn lines(file: &Path) -> Result<io::Split<BufReader<File>>, NotFollowed> {
    let opened = File::open(file).map_err(|error| unreadable(file, &error))?;
    Ok(BufReader::new(opened).split(b'\n'))
}

fn unreadable(file: &Path, error: &io::Error) -> NotFollowed {
    NotFollowed::Unreadable(format!("{}: {error}", file.display()))
}
