//! Tests of `commands::explore`.

use kraftig_checker::commands::explore::indices;

#[test]
fn an_address_is_a_path() {
    assert_eq!(indices("/"), Some(vec![]));
    assert_eq!(indices("/0/31"), Some(vec![0, 31]));
    for other in ["", "0", "//", "/0/", "/-1", "/favicon.ico", "/99999999999999999999999"] {
        assert_eq!(indices(other), None, "{other}");
    }
}
