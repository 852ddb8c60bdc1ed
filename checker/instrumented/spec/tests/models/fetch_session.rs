//! Tests of the model `fetch-session`.

use kraftig_spec_instrumented::model::fetch_session::*;

use super::count;

#[test]
fn counts() {
    assert_eq!(count::<FetchSession>(Bounds { records: 1 }), 26_658);
}
