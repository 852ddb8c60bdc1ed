//! Tests of `cluster::batch::shrink`.

use kraftig_refinement::cluster::batch::shrink::minimize;

#[test]
fn only_the_necessary_items_remain() {
    for needed in [vec![], vec![0], vec![3, 4, 19], (0..20).collect()] {
        let fails = |items: &[u32]| Ok(needed.iter().all(|item| items.contains(item)));
        for threads in [1, 3] {
            assert_eq!(minimize((0..20).collect(), threads, fails).as_ref(), Ok(&needed));
        }
    }
}

#[test]
fn an_item_is_removed_after_the_one_that_needs_it() {
    let fails =
        |items: &[u32]| Ok(items.contains(&1) && (items.contains(&2) || !items.contains(&0)));
    assert_eq!(minimize(vec![0, 1, 2], 1, fails), Ok(vec![1]));
}
