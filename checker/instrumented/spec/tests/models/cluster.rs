//! Tests of the model `cluster`.

use kraftig_spec_instrumented::model::cluster::*;
use kraftig_spec_instrumented::model::partition::Faults;

use super::count;

#[test]
fn counts() {
    let bounds = Bounds {
        brokers: 2,
        length: 0,
        faults: Faults::Unclean,
        epochs: None,
        with: Switches::NONE,
    };
    assert_eq!(count::<Cluster>(bounds), 856);
}
