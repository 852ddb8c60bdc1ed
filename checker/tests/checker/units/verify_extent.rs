//! Tests of `commands::verify::extent`.

use kraftig_checker::commands::verify::extent::includes;

#[test]
fn only_larger_bounds_of_the_same_system_include_a_search() {
    let search = "--nodes 3 --epochs 2 --values 1";
    assert!(includes("--nodes 3 --epochs 3 --values 1", search));
    for other in [
        "--nodes 3 --epochs 4 --values 0",
        "--nodes 5 --epochs 2 --values 1",
        "--nodes 3 --epochs 2 --values 1 --assume-pre-votes",
        "",
    ] {
        assert!(!includes(other, search), "{other}");
    }
}
