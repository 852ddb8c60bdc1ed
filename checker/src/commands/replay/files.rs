//! Finds traces that are empty, cut, doubled or absent. Their replay can fail like a faulty node.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};

use kraftig_replay::Traces;
use kraftig_replay::quorum::parse_line;
use kraftig_spec::quorum::trace::TraceRecord;

/// Returns a line of the report for each such trace.
pub(super) fn notes(traces: &Traces) -> Vec<String> {
    let Traces { quorum, controllers, brokers } = traces;
    let mut notes: Vec<_> = quorum.iter().filter_map(|file| about(file, controllers)).collect();
    notes.extend([quorum, controllers, brokers].into_iter().flat_map(|files| copies(files)));
    notes.into_iter().map(|note| format!("{:<12} {note}", "note")).collect()
}

/// `file` is a trace of the quorum, or of no known kind.
fn about(file: &Path, controllers: &[PathBuf]) -> Option<String> {
    let name = file.display();
    let Some(line) = BufReader::new(File::open(file).ok()?).split(b'\n').next() else {
        return Some(format!("{name} is empty"));
    };
    let Ok(TraceRecord::Start { config, restored }) = parse_line(&line.ok()?) else {
        return Some(format!("{name} does not begin with the start of a node"));
    };
    let voters = restored.log.voters.last().map_or(&config.voters, |last| &last.voters);
    let lacks_controller = voters.has(config.local.id)
        && !controllers.is_empty()
        && controllers.iter().all(|other| other.parent() != file.parent());
    lacks_controller.then(|| format!("{name} is of a voter, but no controller.jsonl is beside it"))
}

fn copies(files: &[PathBuf]) -> impl Iterator<Item = String> {
    let length = |file: &Path| Some(fs::metadata(file).ok()?.len()).filter(|length| *length > 0);
    files.iter().enumerate().filter_map(move |(index, file)| {
        let own = length(file)?;
        let mut earlier = files[..index].iter().filter(|other| length(other) == Some(own));
        let original = earlier.find(|other| fs::read(other).ok() == fs::read(file).ok())?;
        Some(format!("{} is a copy of {}", file.display(), original.display()))
    })
}
