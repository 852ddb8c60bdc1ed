//! Tests of `share::members`.

use kraftig_replay::share::members::{Members, Unresponded};
use kraftig_replay::share::messages::Served;
use kraftig_spec::share::session;
use kraftig_spec::share::state::Key;
use kraftig_spec::types::TopicId;

#[test]
fn a_late_response_does_not_answer_the_same_epoch_of_a_later_session() {
    let session = session::Key::new("group".into(), "member".into());
    let mut members = Members::default();
    members.served.insert((session.clone(), 1), vec![10, 20]);
    let acquired = vec![Key::new("group".into(), TopicId::default(), 0)];
    let request = Unresponded { position: 20, is_alone: true, acquired };
    members.unresponded.insert(session.clone(), request);
    let (acknowledged, acquired, failed) = Default::default();
    let without_records = Served { session, epoch: 1, acknowledged, acquired, failed, lock_ms: 0 };
    assert!(members.responded(&without_records, &[], 9).is_ok());
    let deviation = members.responded(&without_records, &[], 19).unwrap_err();
    assert!(format!("{deviation:?}").contains("lacks acquired records"));
}
