//! Traces the records about remote segments that this broker has read.

use kraftig_spec::partition::trace::TraceRecord;
use kraftig_spec::tiering::Record;

use crate::storage::hosting::ReplicaManager;
use crate::storage::shared::Key;

impl ReplicaManager {
    /// Traces a record that has changed the catalog of a partition, before that is published.
    pub(crate) fn trace_remote_record(&self, (topic_id, partition): Key, record: &Record) {
        if let Some(tracer) = self.cluster.tracer.get() {
            tracer.write([TraceRecord::Catalog { topic_id, partition, change: record.clone() }]);
        }
    }
}
