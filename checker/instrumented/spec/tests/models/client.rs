//! Tests of the model `client`.

use kraftig_spec_instrumented::model::client::*;

use super::count;

#[test]
fn counts() {
    let bounds = Bounds {
        brokers: 2,
        min_isr: 1,
        records: 0,
        transactions: 1,
        elections: 1,
        crashes: 1,
        with: Switches::of(&[Switch::PowerLoss, Switch::Snapshots]),
    };
    assert_eq!(count::<Clients>(bounds), 6876);
}
