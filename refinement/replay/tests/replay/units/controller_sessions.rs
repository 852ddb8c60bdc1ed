//! Tests of `controller::sessions`.

use kraftig_replay::controller::sessions::BrokerSessions;

#[test]
fn a_session_may_outlast_two_records_after_its_timeout() {
    let mut sessions = BrokerSessions::new(100);
    let session = r#"{"epoch":1,"lastContactMs":0,"metadataOffset":0,"hasEnded":false}"#;
    let current = format!(r#"{{"timeoutMs":100,"brokers":{{"1":{session}}},"stopped":{{}}}}"#);
    sessions.current = serde_json::from_str(&current).unwrap();
    let accepted = [50, 100, 5000, 5500, 6000].map(|ms| sessions.require_expiry(ms).is_ok());
    assert_eq!(accepted, [true, true, true, true, false]);
}
