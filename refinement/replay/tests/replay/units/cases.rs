//! Tests of `cases`.

use kraftig_replay::cases::{Cases, RuleCases};

#[test]
fn the_cases_of_inner_work_are_also_those_of_the_outer() {
    let (inner, outer) = Cases::of(|| {
        Cases::count(|cases| cases.add_checked("A", 2));
        let work = || {
            Cases::count(|cases| cases.add_checked("A", 3));
            Cases::count(|cases| cases.add_excused("A", "a gap", 1));
        };
        Cases::of(work).1
    });
    assert_eq!((inner.get("A").checked, inner.get("A").excused_per_mille()), (3, 250));
    assert_eq!((outer.get("A").checked, outer.get("A").excused_per_mille()), (5, 167));
    assert_eq!(outer.get("B"), RuleCases::default());
    assert_eq!(
        outer.to_string(),
        "rule    checked    excused\nA             5          1  16.7 %: a gap (1)\n"
    );
}
