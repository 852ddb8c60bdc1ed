//! Tests of `cluster::workloads::metadata::replicated`.

use kraftig_refinement::cluster::workloads::metadata::replicated::{End, add, between};
use kraftig_wire::batch::BatchBuilder;

#[test]
fn only_the_batches_that_lead_to_an_end_fill_its_gap() {
    // The record at offset 2 of epoch 1 is truncated, and that at offset 4 is never sent.
    for (previous, epoch) in [((1, 1), 1), ((2, 1), 1), ((2, 1), 2), ((3, 2), 2), ((5, 2), 2)] {
        let mut batch = BatchBuilder::new(previous.0, epoch, 0);
        batch.push(None, None);
        add(previous, batch.build());
    }
    let epochs = |from: End, to: End| -> Option<Vec<i32>> {
        Some(between(from, to)?.iter().map(|batch| batch.header().leader_epoch).collect())
    };
    assert_eq!(epochs((0, 0), (4, 2)), Some(vec![1, 2, 2]));
    assert_eq!(epochs((2, 1), (4, 2)), Some(vec![2, 2]));
    assert_eq!(epochs((3, 1), (4, 2)), None);
    assert_eq!(epochs((4, 2), (6, 2)), None);
}
