//! Tests the verification of an index of aborted transactions after a compaction.

use std::path::PathBuf;

use kraftig_log::{Known, Log, MANIFEST, disk};

use super::{append, batches, compact, end, write};
use crate::common::{Replica, small};

/// The index of the second segment.
const INDEX: &str = "00000000000000000003.txnindex";

/// Appends three segments. A transaction has its batch in the first, and its marker in the second.
fn fill(log: &mut Log) {
    let large = "x".repeat(600);
    append(log, 0, &[("a", Some(&large))]);
    write(log, 1, 0, ("a", Some("aborted"))); // 1
    append(log, 0, &[("b", Some("small"))]);
    append(log, 0, &[("c", Some(&large))]); // 3
    end(log, 1, false); // 4
    append(log, 0, &[("d", Some(&large))]);
}

/// Removes the batch of the transaction, and then its entry in the index.
fn compact_twice(log: &mut Log) {
    log.expire_producers(i64::MAX);
    compact(log, None, 1000);
    compact(log, None, 1000);
}

/// Verifies the second segment without a manifest, and returns the files that were rebuilt.
fn rebuilt(replica: &Replica) -> Vec<PathBuf> {
    disk::remove(&replica.file(MANIFEST)).unwrap();
    let (mut log, _) = replica.open(Known { clean: true, ..Known::default() });
    let verified = log.verification(3).unwrap().unwrap().run(&mut |_| true).unwrap();
    log.verified(verified.unwrap(), 0).unwrap().rebuilt
}

#[test]
fn an_index_may_lack_a_transaction_without_batches() {
    let replica = Replica::new(small());
    let mut log = replica.create();
    fill(&mut log);
    compact_twice(&mut log);
    log.close(0).unwrap();
    assert!(!replica.file(INDEX).exists());
    assert_eq!(rebuilt(&replica), Vec::<PathBuf>::new());
}

#[test]
fn an_index_needs_a_transaction_that_only_the_leader_has_compacted() {
    let (leader, follower) = (Replica::new(small()), Replica::new(small()));
    let (mut log, mut copy) = (leader.create(), follower.create());
    fill(&mut log);
    for batch in &batches(&mut log)[..4] {
        copy.append(batch.bytes(), 0).unwrap();
    }
    compact_twice(&mut log);
    let rest = batches(&mut log).split_off(3);
    assert!(rest[0].header().delete_horizon().is_some());
    for batch in &rest {
        copy.append(batch.bytes(), 0).unwrap();
    }
    copy.close(0).unwrap();
    std::fs::remove_file(follower.file(INDEX)).unwrap();
    assert_eq!(rebuilt(&follower), [follower.file(INDEX)]);
}
