//! Traces the files of a clean shutdown as they are on the disk.

use std::path::Path;

use kraftig_log::checkpoint::read_clean_shutdown;
use kraftig_spec::broker::Directory;
use kraftig_spec::broker::trace::{Line, Moment};
use kraftig_spec::types::DirectoryId;

use crate::storage::hosting::ReplicaManager;
use crate::trace::BrokerTrace;

/// Reads the file of each log directory, if there is a trace.
pub(crate) fn trace_shutdown_files<'a>(
    trace: &BrokerTrace,
    moment: Moment,
    directories: impl Iterator<Item = (DirectoryId, &'a Path)>,
) {
    let read = |(id, path)| Some(Directory { id, clean_shutdown: read_clean_shutdown(path).ok()? });
    trace.lifecycle(|| Line::Files { moment, directories: directories.filter_map(read).collect() });
}

impl ReplicaManager {
    /// Returns the log directories that are online.
    pub(crate) fn online_directories(&self) -> impl Iterator<Item = (DirectoryId, &Path)> {
        let online = self.directories.iter().filter(|directory| !directory.is_offline());
        online.map(|directory| (directory.id, &*directory.path))
    }

    pub(crate) fn trace_shutdown_files(&self, moment: Moment) {
        trace_shutdown_files(&self.trace(), moment, self.online_directories());
    }

    pub(in crate::storage::hosting) fn trace_logs_opened(&self) {
        let unchecked = self.directories.iter().filter(|it| it.was_clean).map(|it| it.id);
        self.trace().lifecycle(|| Line::LogsOpened { unchecked: unchecked.collect() });
    }

    pub(in crate::storage::hosting) fn trace_logs_closed(
        &self,
        directories: impl Iterator<Item = DirectoryId>,
    ) {
        self.trace_shutdown_files(Moment::Closed);
        self.trace().lifecycle(|| Line::LogsClosed { directories: directories.collect() });
    }
}
