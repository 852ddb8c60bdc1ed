//! Tests of `cluster::workloads::transactions::outcomes`.

use std::collections::BTreeMap;
use std::time::Duration;

use kraftig_refinement::cluster::workloads::transactions::history::Outcome::{Aborted, Committed};
use kraftig_refinement::cluster::workloads::transactions::history::{History, Outcome};
use kraftig_refinement::cluster::workloads::transactions::logs::{Content, Entry, Log};
use kraftig_refinement::cluster::workloads::transactions::outcomes::Outcomes;
use kraftig_spec::transaction::Producer;

/// The transactions of a copier, and two partitions.
#[derive(Default)]
struct Example {
    history: History,
    logs: BTreeMap<i32, Log>,
}

impl Example {
    /// Adds an acknowledged commit that copies one input to each partition. These get the
    /// `markers`.
    fn copy(mut self, first_input: i64, markers: [Option<Outcome>; 2]) -> Self {
        let index = self.history.add_producer(&"id".into(), Duration::ZERO);
        let number = self.history.begin("copier", index);
        let producer = Producer { id: 7, epoch: 0 };
        for (partition, marker) in (0..).zip(markers) {
            let input = Some(first_input + i64::from(partition));
            let id = self.history.write(number, partition, input);
            let log = self.logs.entry(partition).or_default();
            self.history.acknowledge(id, log.end()).unwrap();
            let record = Content::Record { id, sequence: 0 };
            for content in [record].into_iter().chain(marker.map(Content::Marker)) {
                log.0.insert(log.end(), Entry { producer, content });
            }
        }
        self.history.send_offset(number, ("group".into(), first_input + 2));
        self.history.request_commit(number);
        self.history.end(number, Committed).unwrap();
        self
    }

    /// Returns the rule that is broken if the group ends with this offset.
    fn broken_rule(&self, offset: i64) -> Option<String> {
        let offsets = BTreeMap::from([("group".into(), Some(offset))]);
        let outcomes = Outcomes::new(&self.history, &self.logs);
        Some(outcomes.and_then(|it| it.check(&offsets)).err()?.rule)
    }
}

const BOTH: [Option<Outcome>; 2] = [Some(Committed); 2];

#[test]
fn each_partition_needs_the_acknowledged_marker() {
    for (markers, rule) in [
        (BOTH, None),
        ([Some(Committed), Some(Aborted)], Some("NoTornTransaction")),
        ([Some(Aborted); 2], Some("OutcomeIsAsAcknowledged")),
        ([Some(Committed), None], Some("NoHangingTransaction")),
    ] {
        assert_eq!(Example::default().copy(0, markers).broken_rule(2).as_deref(), rule);
    }
    let merged = Example::default().copy(0, [Some(Committed), None]).copy(2, BOTH);
    assert_eq!(merged.broken_rule(4).unwrap(), "MarkersSeparateTransactions");
}

#[test]
fn copies_and_offsets_continue_each_other() {
    let twice = |second| Example::default().copy(0, BOTH).copy(second, BOTH);
    assert_eq!(twice(2).broken_rule(4), None);
    assert_eq!(twice(2).broken_rule(2).unwrap(), "OffsetsMatchRecords");
    assert_eq!(twice(1).broken_rule(3).unwrap(), "CopiedExactlyOnce");
    assert_eq!(twice(3).broken_rule(5).unwrap(), "CopiedExactlyOnce");
}

#[test]
fn an_outdated_offset_excuses_only_repeated_inputs() {
    let outdated = |input, markers| {
        let mut example = Example::default().copy(0, BOTH);
        example.history.mark_outdated("copier");
        example.copy(input, markers).broken_rule(input + 2)
    };
    assert_eq!([outdated(0, BOTH), outdated(2, BOTH)], [None, None]);
    assert_eq!(outdated(3, BOTH).unwrap(), "CopiedExactlyOnce");
    assert_eq!(outdated(0, [Some(Committed), Some(Aborted)]).unwrap(), "NoTornTransaction");
}

#[test]
fn an_ambiguous_transaction_excuses_only_itself() {
    let torn = || {
        let mut example = Example::default().copy(0, [Some(Committed), Some(Aborted)]);
        example.history.mark_ambiguous("copier", "a late marker");
        example
    };
    assert_eq!(torn().copy(2, BOTH).broken_rule(4), None);
    assert_eq!(torn().copy(3, BOTH).broken_rule(5).unwrap(), "CopiedExactlyOnce");
    let continued = torn().copy(0, BOTH);
    assert_eq!(continued.broken_rule(2), None);
    assert_eq!(continued.copy(0, BOTH).broken_rule(2).unwrap(), "CopiedExactlyOnce");
}
