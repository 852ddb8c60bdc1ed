//! Tests of `commands::verify::load`.

use kraftig_checker::commands::verify::load::{first_lost, records};

#[test]
fn a_missing_or_replaced_record_is_lost() {
    let written = records(
        r#"{"name":"producer_send_success","offset":0,"value":"0"}
           {"name":"producer_send_error","value":"1"}
           {"name":"producer_send_success","offset":2,"value":"2"}
           {"name":"producer_send_succ"#,
    );
    let lost = |values: &[u8]| {
        let line = |(offset, value)| format!(r#"{{"offset":{offset},"value":"{value}"}}"#);
        first_lost(&written, &values.iter().enumerate().map(line).collect::<Vec<_>>().join("\n"))
    };
    assert_eq!([lost(&[0, 1, 2]), lost(&[0, 1]), lost(&[0, 1, 3])], [None, Some(2), Some(2)]);
}
