//! The catalogs that a process may have had for a partition.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use kraftig_spec::tiering::{Catalog, Lineage, Record, RemoteSegment, SegmentId};

/// The results of each prefix of the traced records.
#[derive(Default)]
pub struct Catalogs {
    /// The oldest one that explains all decisions so far. No later decision has an older one.
    oldest: Catalog,
    /// The records after it. `None` where the loading begins again.
    later: VecDeque<Option<Record>>,
    latest: Catalog,
    /// The segments that were added since the loading began.
    added: HashSet<SegmentId>,
    /// The segments that were finished at any time.
    finished: Vec<Arc<RemoteSegment>>,
}

impl Catalogs {
    pub fn add(&mut self, record: &Record) {
        // A segment is added only once.
        if let Record::Added(segment) = record
            && !self.added.insert(segment.id)
        {
            (self.latest, self.added) = (Catalog::default(), HashSet::from([segment.id]));
            self.later.push_back(None);
        }
        self.later.push_back(Some(record.clone()));
        self.latest.apply(record.clone());
        if let Record::Changed { id, .. } = record {
            self.finished.extend(self.latest.get(*id).filter(|it| it.is_finished()).cloned());
        }
    }

    /// Returns whether a catalog `explains` a decision, and drops those before it.
    pub fn find(&mut self, explains: &dyn Fn(&Catalog) -> bool) -> bool {
        while !explains(&self.oldest) {
            match self.later.pop_front() {
                Some(Some(record)) => _ = self.oldest.apply(record),
                Some(None) => self.oldest = Catalog::default(),
                None => return false,
            }
        }
        true
    }

    pub(super) fn latest(&self) -> &Catalog {
        &self.latest
    }

    /// Whether any catalog has had a finished segment of `log` that ends with it. A bootstrap
    /// chooses it before its download, and so before other decisions.
    pub(super) fn has_had_end(&self, log: Lineage<'_>) -> bool {
        self.finished.iter().any(|it| it.offsets.end == log.end && log.includes(it))
    }
}
