//! Tests of `cluster::world::bucket`.

use std::time::Duration;

use bytes::Bytes;
use fastrand::Rng;
use kraftig_host::sync::lock;
use kraftig_refinement::cluster::world::bucket::{
    Bucket, MAX_STORE_DELAY, StoreFault, Symptom, Write,
};

#[test]
fn a_late_write_of_one_node_can_follow_the_removal_by_another() {
    let survives = |seed: u64| {
        let bucket = Bucket::new(Rng::with_seed(seed));
        bucket.add_fault(StoreFault { symptom: Symptom::Late, node: Some(1) });
        let mut state = lock(&bucket.0);
        let put = Write::Put("a".to_owned(), Bytes::new());
        assert!(!state.begin(1, Some(put), Duration::ZERO).succeeds);
        let remove = Write::Remove(vec!["a".to_owned()]);
        assert!(state.begin(2, Some(remove), MAX_STORE_DELAY / 2).succeeds);
        state.advance(MAX_STORE_DELAY);
        assert!(state.pending.is_empty());
        state.objects.contains_key("a")
    };
    assert!((0..100).any(survives) && !(0..100).all(survives));
}
