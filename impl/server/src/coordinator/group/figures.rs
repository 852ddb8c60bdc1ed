//! Reads all groups for metrics, without waiting for a disk or for a commit.

use kraftig_spec::group::{Group, Text};
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::list_groups_response::ListedGroup;

use super::Coordinator;
use super::list_groups::listed;

impl Coordinator {
    /// Calls `visit` with each group, while its partition is locked. Returns `false` if some groups
    /// are missing, as they are while they are being loaded.
    pub(crate) fn visit_groups(&self, visit: &mut dyn FnMut(&Text, &Group)) -> bool {
        let mut is_complete = true;
        for shard in self.partitions.current() {
            let read = shard.read(|groups| {
                for (id, group) in groups.store.groups() {
                    visit(id, group);
                }
            });
            is_complete &= matches!(read, Ok(()) | Err(ErrorCode::NOT_COORDINATOR));
        }
        is_complete
    }

    /// Returns the type and the state of each group, or `None` if some groups are missing.
    pub(crate) fn listed_groups(&self) -> Option<Vec<ListedGroup>> {
        let mut groups = Vec::new();
        let is_complete = self.visit_groups(&mut |id, group| groups.extend(listed(id, group)));
        is_complete.then_some(groups)
    }
}
