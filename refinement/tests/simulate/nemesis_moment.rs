//! Tests of `cluster::nemesis::moment`.

use kraftig_refinement::cluster::nemesis::moment::Traffic;
use kraftig_wire::Api;

#[test]
fn each_name_is_that_of_an_api() {
    use Traffic::*;
    let known: Vec<&str> = (0..100).filter_map(Api::by_key).map(|api| api.name).collect();
    let clients = [Produce, Offsets, Membership, TransactionStart, TransactionEnd, Deliveries];
    let nodes = [Markers, ShareState, MetadataChange, IsrChange, Heartbeat, Registration, Vote];
    for name in clients.iter().chain(&nodes).flat_map(|traffic| traffic.apis()) {
        assert!(known.contains(name), "{name}");
    }
}
