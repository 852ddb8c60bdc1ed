//! Tests of `cluster::workloads::transactions::epochs`.

use std::time::Duration;

use kraftig_refinement::cluster::workloads::transactions::epochs::{Grant, Grants};
use kraftig_spec::transaction::Producer;

fn grant(id: &str, epoch: i16, requested_at_s: u64) -> Grant {
    let requested_at = Duration::from_secs(requested_at_s);
    Grant {
        transactional_id: Some(id.into()),
        producer: Producer { id: 7, epoch },
        former: None,
        requested_at,
        responded_at: requested_at + Duration::from_secs(2),
    }
}

#[test]
fn only_concurrent_requests_get_their_epochs_in_any_order() {
    let mut grants = Grants::default();
    grants.add(grant("a", 5, 0));
    assert!(grants.check_epoch(&grant("a", 4, 1)).is_ok());
    assert!(grants.check_epoch(&grant("a", 5, 1)).is_err());
    assert!(grants.check_epoch(&grant("a", 4, 3)).is_err());
    assert!(grants.check_epoch(&grant("a", 6, 3)).is_ok());
    assert!(grants.check_id(&grant("a", 6, 3)).is_ok());
    assert!(grants.check_id(&grant("b", 6, 3)).is_err());
}
