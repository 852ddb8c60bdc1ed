//! Tests of `quorum::excerpt`.

use std::collections::{BTreeMap, BTreeSet};

use kraftig_replay::quorum::excerpt::Excerpt;
use kraftig_spec::quorum::properties::{Entry, NodeView, Violations, violations};
use kraftig_spec::quorum::{Role, VoterSet};
use kraftig_spec::types::{DirectoryId, Epoch, NodeId, Offset};

type Log = Vec<Entry<u8>>;

/// Node 1 leads epoch 2, and node 2 takes itself for the leader of `epoch`.
fn violated(logs: [&Log; 2], epoch: i32, committed: &Log) -> Violations {
    let (progress, heard, acknowledged) = (BTreeMap::new(), BTreeSet::new(), BTreeSet::new());
    let role = Role::Leader { epoch_start: Offset(0), progress, heard, acknowledged };
    let views = [(1, 2, logs[0]), (2, epoch, logs[1])].map(|(id, epoch, log)| NodeView {
        id: NodeId(id),
        directory: DirectoryId::ABSENT,
        may_campaign: true,
        role: Some(&role),
        epoch: Epoch(epoch),
        leader: None,
        log,
        log_start: Offset(0),
        latest_snapshot: Offset(0),
        flushed: Offset(7),
        high_watermark: Some(Offset(3)),
    });
    violations(&[VoterSet::from([NodeId(1), NodeId(2)])], &views, committed)
}

#[test]
fn excerpts_violate_the_same_properties() {
    let entry = |end: i64| {
        let leader = (end == 1).then_some(NodeId(1));
        Entry { end: Offset(end), epoch: Epoch(1), value: 0, leader }
    };
    let committed: Log = (1..=6).map(entry).collect();
    let mut logs: Vec<Log> = (0..=7).map(|length| (1..=length).map(entry).collect()).collect();
    for log in logs.clone() {
        for index in 0..log.len() {
            let [mut other_value, mut other_epoch] = [log.clone(), log.clone()];
            other_value[index].value = 1;
            other_epoch[index].epoch = Epoch(2);
            logs.extend([other_value, other_epoch]);
        }
    }
    let tail =
        |log: &Log| log.iter().zip(&committed).take_while(|(a, b)| a == b).count()..log.len();
    let mut found = 0;
    for (one, other) in logs.iter().flat_map(|one| logs.iter().map(move |other| (one, other))) {
        let excerpt = Excerpt::new(committed.len(), &[0], [tail(one), tail(other)].into_iter());
        let [a, b, short] = [one, other, &committed].map(|log| excerpt.of(log));
        assert!(*one != committed || *other != committed || short.len() == 2);
        for epoch in [0, 1] {
            let expected = violated([one, other], epoch, &committed);
            assert_eq!(violated([&a, &b], epoch, &short), expected, "{one:?}, {other:?}");
            found |= expected;
        }
    }
    assert_eq!(found.count_ones(), 5, "each property that reads logs is violated");
}
