//! Tests of `shrink`.

use std::sync::Arc;

use kraftig_checker::catalog;
use kraftig_checker::catalog::Changes;
use kraftig_checker::erased::AnyModel;
use kraftig_checker::shrink::shrink;
use kraftig_engine::{Limits, Stop};

#[test]
fn a_needless_crash_is_removed() {
    let flags = catalog::named("quorum").flags.parse_line("--epochs 1 --values 0").unwrap();
    let changes = Changes { mutants: vec!["grants-twice"], without: Vec::new() };
    let model: Arc<dyn AnyModel> = flags.instantiate(&changes).unwrap().model.into();
    let violation = model.search(&Limits::of(1), &mut |_| {}).unwrap().violations.remove(0);
    let (shortest, start) = (model.indices(&violation), Arc::clone(&model).start());
    // A node times out, and its crash restores the initial state.
    let after_timeout = start.next().remove(0).next();
    let crash = after_timeout.iter().position(|it| it.fingerprint == start.fingerprint);
    let detour = [vec![0, crash.unwrap()], shortest.clone()].concat();
    let shrunk = shrink(start, &detour, violation.property, &Stop::default());
    assert_eq!(shrunk.len(), shortest.len());
}
