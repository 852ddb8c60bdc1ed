//! Tests of `recording::merge`.

use kraftig_checker::recording::merge::{NodeStep, Recording, message};
use kraftig_spec::model::{Drawing, Transit};
use kraftig_spec::types::NodeId;

#[test]
fn a_message_is_received_after_it_was_sent() {
    let step = |action: &str| NodeStep { action: action.to_owned(), ..NodeStep::default() };
    let mut recording = Recording::default();
    recording.start(NodeId(1));
    recording.push(step("starts"));
    let drawing = message(NodeId(7), NodeId(1), "Vote".to_owned(), false);
    recording.push(NodeStep { receives: Some(5), drawing, ..step("receives") });
    recording.end();
    recording.push(NodeStep { sends: vec![6], ..step("is not shown") });
    recording.start(NodeId(7));
    recording.push(step("starts"));
    recording.push(NodeStep { sends: vec![5], rank: (1, 0), ..step("sends") });
    recording.push(NodeStep { receives: Some(6), rank: (-1, 0), ..step("follows the violation") });

    let steps = recording.draw("", "").unwrap().path.steps;
    let actions: Vec<_> = steps.iter().map(|(step, _)| step.action.as_str()).collect();
    assert_eq!(actions, ["start", "sends", "receives"]);
    assert_eq!(steps[2].1, Drawing::default().request(1, 0, "Vote", Transit::Delivered));
}
